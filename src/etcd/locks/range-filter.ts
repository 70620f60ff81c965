/**
 * Reads and counts the keys of a range in etcd, skipping lock keys. Locks are stored as keys among
 * the application's data (see `lock-keys.ts`), and `PageReader` uses these functions to hide them
 * from `entries`, `keys` and `count`.
 */

import { type EtcdSpan, spanFrom } from '../key-space.js';
import type { EtcdLimits } from '../limits.js';
import type { Outgoing, Received } from '../protobuf/messages.js';
import {
  isLockKey,
  keyPages,
  locksAmong,
  type RangeReader,
  retryOnCompaction,
} from './lock-keys.js';

export type PageRequest = Outgoing<'RangeRequest'> &
  EtcdSpan & { readonly limit: number; readonly revision: number };
type Response = Received<'RangeResponse'>;

export interface PageSource {
  /** Reads a page in the caller's order. */
  readonly page: (request: PageRequest) => Promise<Response>;
  /** Makes the additional reads that identify lock keys. */
  readonly read: RangeReader;
  readonly isReverse: boolean;
  /** The maximum number of keys in a page. */
  readonly limitMax: number;
}

/**
 * Reads a page without lock keys, continuing past pages that contain nothing else. The result is
 * empty only at the end of the range. Its header has the revision that was read.
 */
export async function pageWithoutLocks(source: PageSource, first: PageRequest): Promise<Response> {
  for (let request = first; ; ) {
    const page = await source.page(request);
    const revision = request.revision || (page.header?.revision ?? 0);
    const locks = request.keysOnly
      ? await locksAmong(source.read, page.kvs, revision)
      : new Set(page.kvs.filter(isLockKey));
    const kvs = page.kvs.filter((kv) => !locks.has(kv));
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
 * Counts the keys other than lock keys, and stops after the page that reaches `limit`. Revision 0
 * means the current revision.
 */
export function countWithoutLocks(
  read: RangeReader,
  { key, rangeEnd, revision, limit }: PageRequest,
  limits: EtcdLimits,
): Promise<{ readonly revision: number; readonly count: number }> {
  const scan = async () => {
    const counted = { revision, count: 0 };
    for await (const page of keyPages(read, { key, rangeEnd }, revision, limits)) {
      counted.revision = page.revision;
      counted.count += page.kvs.length - page.locks.size;
      if (counted.count >= limit) break;
    }
    return counted;
  };
  return revision === 0 ? retryOnCompaction(scan) : scan();
}
