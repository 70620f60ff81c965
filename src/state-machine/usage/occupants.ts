/**
 * What takes the room of a store: the jobs of its queues in one state, or the keys of a prefix.
 *
 * A key may be a secret, such as the id of a session. So only its first segment is ever named.
 * Prefixes are strings with one character for each byte (latin1).
 */
import { afterPrefix } from '../../protocol/prefix.js';
import { storeBytesDefault } from '../capacity.js';
import type { Contents } from '../contents.js';
import type { Records } from '../keys/records.js';
import type { Address } from '../memory/memory.js';
import { type KeyCount, sampleKeys } from './key-sample.js';

/** The keys of a queue go on with `NAME/STATE/` (docs/formats.md). */
const queuesPrefix = 'balsa-queue/v1/';
const jobStates = ['failed', 'completed', 'waiting', 'blocked', 'delayed', 'active'] as const;
export type StoredJobState = (typeof jobStates)[number];

/** What takes less of the room is no cause. */
const namedShare = 1 / 5;
const segmentBytesMax = 64;
const [slash, colon] = [0x2f, 0x3a];

/** `share` is from 0 to 1. `queues` begins with the one that has most. */
export type Occupant = { readonly share: number } & (
  | { readonly kind: 'jobs'; readonly state: StoredJobState; readonly queues: readonly string[] }
  | { readonly kind: 'prefix'; readonly prefix: string }
);

/** The largest comes first. `byteLength` is that of the whole store, with leases and machines. */
export function occupantsOf(contents: Contents, byteLength: number): Occupant[] {
  const groups = groupsOf(contents.records);
  const shareOf = measureOf(contents, byteLength);
  const found: Occupant[] = [];
  const jobs = new Map(jobStates.map((state) => [state, [] as [string, number][]]));
  for (const [group, count] of groups) {
    const [, , name = '', state] = group.split('/');
    if (state === undefined) found.push({ kind: 'prefix', prefix: group, share: shareOf(count) });
    else jobs.get(state as StoredJobState)?.push([name, shareOf(withIds(groups, name, count))]);
  }
  for (const [state, rows] of jobs) {
    const share = rows.reduce((sum, [, part]) => sum + part, 0);
    const queues = rows.sort((a, b) => b[1] - a[1]).map(([name]) => name);
    found.push({ kind: 'jobs', state, queues, share });
  }
  return found
    .filter((one) => one.share >= namedShare && (one.kind === 'jobs' || one.prefix !== ''))
    .sort((a, b) => b.share - a.share);
}

/** The queues get a sample of their own, however many other keys there are. */
function groupsOf(records: Records): Map<string, KeyCount> {
  const groups = new Map<string, KeyCount>();
  const keys = records.order.numbered();
  const first = Buffer.from(queuesPrefix);
  const numberOf = (key: Uint8Array): number => keys.numberOf(records.from(Buffer.from(key)).start);
  const [start, end] = [numberOf(first), numberOf(afterPrefix(first) as Uint8Array)];
  const ofUser = (key: Address): string => segmentOf(records, key);
  const ofQueue = (key: Address): string => stateOf(records, key);
  sampleKeys(records, { keys, start: 0, end: start, groupOf: ofUser }, groups);
  sampleKeys(records, { keys, start, end, groupOf: ofQueue }, groups);
  sampleKeys(records, { keys, start: end, end: keys.count, groupOf: ofUser }, groups);
  return groups;
}

/** Up to the first `/` or `:`. Empty if the key has no short first segment. */
function segmentOf(records: Records, key: Address): string {
  const { bytes } = records.memory;
  const start = records.keyStart(key);
  const end = start + Math.min(segmentBytesMax, records.keyBytes(key) - 1);
  for (let at = start; at < end; at += 1) {
    if (bytes[at] === slash || bytes[at] === colon) return bytes.toString('latin1', start, at + 1);
  }
  return '';
}

/** Up to the slash after the state. */
function stateOf(records: Records, key: Address): string {
  const { bytes } = records.memory;
  const start = records.keyStart(key);
  const end = start + records.keyBytes(key);
  for (let at = start + queuesPrefix.length, slashes = 0; at < end; at += 1) {
    if (bytes[at] === slash) slashes += 1;
    if (slashes === 2) return bytes.toString('latin1', start, at + 1);
  }
  return '';
}

/** The keys `id/` of a queue go away with its jobs, so each state gets its part of them. */
function withIds(groups: Map<string, KeyCount>, name: string, jobs: KeyCount): KeyCount {
  const ids = groups.get(`${queuesPrefix}${name}/id/`);
  if (ids === undefined) return jobs;
  const keysOf = (state: string): number =>
    groups.get(`${queuesPrefix}${name}/${state}/`)?.keys ?? 0;
  const part = jobs.keys / jobStates.reduce((sum, state) => sum + keysOf(state), 0);
  return { keys: jobs.keys + part * ids.keys, bytes: jobs.bytes + part * ids.bytes };
}

/**
 * Shares of the limit that is nearest: bytes or keys. They are not shares of what is stored, because
 * a store that is nearly empty also refuses an import that is too large, or a write to a full disk.
 */
function measureOf(contents: Contents, byteLength: number): (count: KeyCount) => number {
  const { records, quota, keysMax } = contents;
  const usedBytes = byteLength + quota.keyBytes * records.size;
  const availableBytes = Math.max(usedBytes, Math.min(quota.bytesMax, storeBytesDefault));
  if (records.size / keysMax > usedBytes / availableBytes) {
    return ({ keys }) => keys / Math.max(keysMax, records.size);
  }
  return ({ keys, bytes }) => (bytes + quota.keyBytes * keys) / availableBytes;
}
