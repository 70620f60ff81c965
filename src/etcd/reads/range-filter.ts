/**
 * Reads and counts the keys of a range in etcd, skipping those that the application must not see:
 * the lock keys among its data (`locks/lock-keys.ts`), and expired keys that etcd has not deleted
 * yet (`leases/expiry.ts`).
 */

import { type EtcdSpan, nameOf, spanFrom } from '../key-space.ts';
import type { Expiry, ReadKeys } from '../leases/expiry.ts';
import type { EtcdLimits } from '../limits.ts';
import {
  isLockKey,
  type KeyValue,
  keysOnlyPages,
  locksAmong,
  type RangeReader,
} from '../locks/lock-keys.ts';
import type { Outgoing, Received } from '../protobuf/messages.ts';

export type PageRequest = Outgoing<'RangeRequest'> &
  EtcdSpan & { readonly limit: number; readonly revision: number };
type Response = Received<'RangeResponse'>;

export interface Filter {
  readonly hidesLocks: boolean;
  /** Undefined for a read of a past revision, which returns all keys that existed then. */
  readonly expiry: Expiry | undefined;
  /** Makes the additional reads that identify lock keys. */
  readonly read: RangeReader;
}

export interface PageSource {
  /** Reads a page in the caller's order. */
  readonly page: (request: PageRequest) => Promise<Response>;
  readonly isReverse: boolean;
  /** The maximum number of keys in a page. */
  readonly limitMax: number;
}

/**
 * Reads a page without hidden keys, continuing past pages that contain nothing else. The result is
 * empty only at the end of the range. Its header has the revision that was read.
 */
export async function visiblePage(
  source: PageSource,
  first: PageRequest,
  filter: Filter,
): Promise<Response> {
  for (let request = first; ;) {
    const page = await source.page(request);
    const revision = request.revision || (page.header?.revision ?? 0);
    const read = { kvs: page.kvs, revision, keysOnly: request.keysOnly === true };
    // Most reads are of one key that has not expired.
    if (request === first && !filter.hidesLocks && !filter.expiry?.mayHaveDue(read)) return page;
    const kvs = await visibleIn(read, filter);
    const last = page.kvs.at(-1)?.key;
    if (kvs.length > 0 || !page.more || last === undefined) {
      const header = page.header && { ...page.header, revision };
      const more = page.more || kvs.length > first.limit;
      return { ...page, header, kvs: kvs.slice(0, first.limit), more };
    }
    const rest = source.isReverse ? { rangeEnd: last } : { key: spanFrom(last, last).rangeEnd };
    request = {
      ...request,
      ...rest,
      revision,
      limit: Math.min(4 * request.limit, source.limitMax),
    };
  }
}

/**
 * Counts the keys that are not hidden, and stops after the page that reaches `limit`. Revision 0
 * means the current revision.
 */
export async function visibleCount(
  { key, rangeEnd, revision, limit }: PageRequest,
  filter: Filter,
  limits: EtcdLimits,
): Promise<{ readonly revision: number; readonly count: number }> {
  const counted = { revision, count: 0 };
  for await (const page of keysOnlyPages(filter.read, { key, rangeEnd }, revision, limits)) {
    counted.revision = page.revision;
    counted.count += (await visibleIn({ ...page, keysOnly: true }, filter)).length;
    if (counted.count >= limit) break;
  }
  return counted;
}

async function visibleIn(
  page: ReadKeys,
  { hidesLocks, expiry, read }: Filter,
): Promise<readonly KeyValue[]> {
  let { kvs } = page;
  if (hidesLocks) {
    const locks = page.keysOnly ? await locksAmong(read, kvs, page.revision) : undefined;
    kvs = kvs.filter((kv) => !(locks ? locks.has(kv) : isLockKey(kv)));
  }
  if (!expiry?.mayHaveDue(page)) return kvs;
  const expired = await expiry.expiredIn(page);
  return kvs.filter(({ key }) => !expired.has(nameOf(key)));
}
