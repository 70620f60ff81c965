/**
 * Scans ranges in etcd and distinguishes lock keys from application data. The two share a key space
 * by default, and the etcd-backed store must hide lock keys from range operations. A lock key has
 * the form that `etcdctl lock` writes:
 *
 *     report/694d5a1f3c8e0a07   ends with a slash and the id of the lease it is attached to,
 *                               and has an empty value
 *
 * etcd cannot filter for such keys, so ranges are first read keys-only. That yields only
 * candidates, since it omits the values and, from etcd 3.7 on, the leases too. The candidates'
 * range is then read again, sorted by value, up to the first non-empty value.
 */

import { bufferOf } from '../../protocol/bytes.ts';
import { etcdErrorIn } from '../failure.ts';
import { type EtcdSpan, nameOf, spanFrom } from '../key-space.ts';
import type { EtcdLimits } from '../limits.ts';
import type { Outgoing, Received } from '../protobuf/messages.ts';
import { readPageThatFits } from '../reads/page-size-limit.ts';

export type KeyValue = Received<'KeyValue'>;
export type RangeReader = (request: Outgoing<'RangeRequest'>) => Promise<Received<'RangeResponse'>>;

const anyLeaseId = /^[1-9a-f][\da-f]{0,15}$/;
/** Sorts by value in ascending order, so that the keys with empty values come first. */
const emptyFirst = { sortOrder: 1, sortTarget: 4 } as const;
/** How many times a scan restarts after a compaction has removed its revision. */
export const restartsMax = 8;

/** Whether `kv` is a lock key. It must have been read with its value. */
export function isLockKey(kv: KeyValue): boolean {
  return kv.value.length === 0 && endsWithLeaseId(kv);
}

/** Splits a key at its last slash. */
export function partsOf(key: Uint8Array): { readonly stem: Buffer; readonly last: string } {
  const bytes = bufferOf(key);
  const at = bytes.lastIndexOf('/');
  const last = at < 0 ? '' : bytes.toString('latin1', at + 1);
  return { stem: bytes.subarray(0, Math.max(0, at)), last };
}

/**
 * Whether `kv` could be a lock key, given that it was read without its value and perhaps its lease.
 * A lease of '0' means that the key has none, or that etcd omitted it.
 */
export function mayBeLockKey(kv: KeyValue): boolean {
  return kv.lease === '0' ? anyLeaseId.test(partsOf(kv.key).last) : endsWithLeaseId(kv);
}

function endsWithLeaseId({ key, lease }: KeyValue): boolean {
  return lease !== '0' && partsOf(key).last === lease;
}

/**
 * Returns the lock keys among `kvs`, which must be consecutive keys from a keys-only read at
 * `revision`.
 */
export async function locksAmong(
  read: RangeReader,
  kvs: readonly KeyValue[],
  revision: number,
): Promise<ReadonlySet<KeyValue>> {
  const hasLeases = kvs.some(({ lease }) => lease !== '0');
  const candidates = kvs.filter(hasLeases ? endsWithLeaseId : mayBeLockKey);
  if (candidates.length === 0) return new Set();
  // Sort the two ends, because the page may be in descending order.
  const ends = [candidates[0], candidates.at(-1)].map((kv) => (kv as KeyValue).key);
  const span = spanFrom(...(ends.sort(Buffer.compare) as [Uint8Array, Uint8Array]));
  for (let limit = hasLeases ? candidates.length + 1 : 1; ; limit *= 2) {
    const request = { ...span, ...emptyFirst, revision };
    const page = await readPageThatFits({ ...request, limit }, (fewer) =>
      read({ ...request, limit: fewer }),
    );
    const { kvs: found, more } = page;
    if (more && found.at(-1)?.value.length === 0) {
      if (page.limit === limit) continue;
      // A larger page would be too big, and a read sorted by value cannot be continued. Split the
      // candidates in half instead.
      const halves = [candidates.splice(candidates.length >> 1), candidates];
      const locks = await Promise.all(halves.map((half) => locksAmong(read, half, revision)));
      return new Set(locks.flatMap((some) => [...some]));
    }
    const names = new Set(found.filter(isLockKey).map(({ key }) => nameOf(key)));
    return new Set(candidates.filter(({ key }) => names.has(nameOf(key))));
  }
}

/** A page of keys without their values. */
export interface KeyPage {
  readonly revision: number;
  readonly kvs: readonly KeyValue[];
  readonly locks: ReadonlySet<KeyValue>;
}

/** Like `keysOnlyPages`, but also identifies the lock keys in each page. */
export async function* keyPages(
  read: RangeReader,
  span: EtcdSpan,
  atRevision: number,
  limits: EtcdLimits,
): AsyncGenerator<KeyPage> {
  for await (const page of keysOnlyPages(read, span, atRevision, limits)) {
    yield { ...page, locks: await locksAmong(read, page.kvs, page.revision) };
  }
}

/**
 * Yields all keys of a span in keys-only pages, at a single revision (0 for the current one).
 * Always yields at least one page.
 */
export async function* keysOnlyPages(
  read: RangeReader,
  span: EtcdSpan,
  atRevision: number,
  limits: EtcdLimits,
): AsyncGenerator<Omit<KeyPage, 'locks'>> {
  let revision = atRevision;
  let limit = limits.pageKeys;
  let limitMax = Number.POSITIVE_INFINITY;
  for (let { key } = span; ;) {
    const request = { ...span, key, revision, keysOnly: true };
    const page = await readPageThatFits({ ...request, limit }, (fewer) =>
      read({ ...request, limit: fewer }),
    );
    const { header, kvs, more, count } = page;
    if (page.limit < limit) limitMax = page.limit;
    revision ||= header?.revision ?? 0;
    yield { revision, kvs };
    const last = kvs.at(-1);
    if (!more || last === undefined) return;
    key = spanFrom(last.key, last.key).rangeEnd;
    limit = Math.min(limitMax, Math.max(limit, Math.ceil(count / limits.scanPagesMax)));
  }
}

/** Returns the lock keys in a span, oldest first, and the revision that was read. */
export async function lockKeysIn(
  read: RangeReader,
  span: EtcdSpan,
  atRevision: number,
  limits: EtcdLimits,
): Promise<{ readonly revision: number; readonly locks: KeyValue[] }> {
  const locks: KeyValue[] = [];
  let revision = atRevision;
  for await (const page of keyPages(read, span, atRevision, limits)) {
    revision = page.revision;
    for (const kv of page.locks) locks.push(kv);
  }
  return { revision, locks: locks.sort((a, b) => a.createRevision - b.createRevision) };
}

/**
 * Runs a scan of the current revision, and restarts it if that revision is compacted before it
 * finishes.
 */
export async function retryOnCompaction<T>(scan: () => Promise<T>): Promise<T> {
  for (let restarts = 0; ; restarts += 1) {
    try {
      return await scan();
    } catch (error) {
      if (etcdErrorIn(error) !== 'compacted' || restarts === restartsMax) throw error;
    }
  }
}
