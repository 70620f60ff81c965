/** Reads and counts the keys of a range that are no lock keys. */

import { type EtcdSpan, spanFrom } from '../key-space.js';
import type { EtcdLimits } from '../limits.js';
import type { Given, Received } from '../protobuf/messages.js';
import {
  despiteCompaction,
  isLockKey,
  keyPages,
  locksAmong,
  type RangeReader,
} from './lock-keys.js';

export type PageRequest = Given<'RangeRequest'> &
  EtcdSpan & { readonly limit: number; readonly revision: number };
type Response = Received<'RangeResponse'>;

export interface PageSource {
  /** Reads a page in the order that the caller wants. */
  readonly page: (request: PageRequest) => Promise<Response>;
  /** Reads anything else. */
  readonly read: RangeReader;
  readonly isReverse: boolean;
  /** The most keys of a page. */
  readonly limitMax: number;
}

/** The page is empty only at the end of the range. Its header has the revision that was read. */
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

/** Stops when it has counted `limit` keys. Revision 0 stands for the present. */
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
  return revision === 0 ? despiteCompaction(scan) : scan();
}
