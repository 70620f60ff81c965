/**
 * Finds what takes up the space in a store, for the hint in a full-store error
 * (`full-store-hint.ts`). An _occupant_ is either the jobs in one state across all job queues, or
 * the keys with one prefix. Sizes are estimated from a sample of the keys.
 *
 * A key may be a secret, such as a session id, so only its first segment is ever reported. Prefixes
 * are strings with one character per byte (latin1).
 */

import { afterPrefix } from '../../protocol/prefix.ts';
import { reservedPrefixes } from '../../protocol/reserved-keys.ts';
import { storeBytesDefault } from '../capacity.ts';
import type { Contents } from '../contents.ts';
import type { Records } from '../keys/records.ts';
import type { Address } from '../memory/memory.ts';
import { type KeyCount, sampleKeys } from './key-sample.ts';

/** A queue's keys continue with `NAME/STATE/` after this prefix (docs/internals/formats.md). */
const queuesPrefix = `${reservedPrefixes.queue}v1/`;
const jobStates = ['failed', 'completed', 'waiting', 'blocked', 'delayed', 'active'] as const;
export type StoredJobState = (typeof jobStates)[number];

/** An occupant that takes less than this fraction of the space is not reported. */
const namedShare = 1 / 5;
const segmentBytesMax = 64;
const [slash, colon] = [0x2f, 0x3a];

/**
 * A group of keys and its `share` of the store's limit, from 0 to 1. `queues` is sorted largest
 * first.
 */
export type Occupant = { readonly share: number } & (
  | { readonly kind: 'jobs'; readonly state: StoredJobState; readonly queues: readonly string[] }
  | { readonly kind: 'prefix'; readonly prefix: string }
);

/**
 * Returns the significant occupants, largest first. `byteLength` is the size of the whole store,
 * including leases and custom state machines.
 */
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

/**
 * Estimates the size of each group. Queue keys get their own sample, however many other keys there
 * are.
 */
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

/**
 * Returns a key up to and including its first `/` or `:`, or an empty string if it has no short
 * first segment.
 */
function segmentOf(records: Records, key: Address): string {
  const { bytes } = records.memory;
  const start = records.keyStart(key);
  const end = start + Math.min(segmentBytesMax, records.keyBytes(key) - 1);
  for (let at = start; at < end; at += 1) {
    if (bytes[at] === slash || bytes[at] === colon) return bytes.toString('latin1', start, at + 1);
  }
  return '';
}

/** Returns a queue key up to and including the slash after the job state. */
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

/**
 * Adds a proportional share of a queue's `id/` keys to the jobs in one state, because those keys
 * are removed along with the jobs.
 */
function withIds(groups: Map<string, KeyCount>, name: string, jobs: KeyCount): KeyCount {
  const ids = groups.get(`${queuesPrefix}${name}/id/`);
  if (ids === undefined) return jobs;
  const keysOf = (state: string): number =>
    groups.get(`${queuesPrefix}${name}/${state}/`)?.keys ?? 0;
  const part = jobs.keys / jobStates.reduce((sum, state) => sum + keysOf(state), 0);
  return { keys: jobs.keys + part * ids.keys, bytes: jobs.bytes + part * ids.bytes };
}

/**
 * Returns a function that converts a group's size to a share of the nearest limit, on bytes or on
 * keys. Shares are not relative to what is stored, because even a nearly empty store rejects an
 * import that is too large, or a write to a full disk.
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
