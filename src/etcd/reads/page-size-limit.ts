/**
 * Limits the size in bytes of a page that the etcd-backed store reads from a range. etcd limits a
 * page only by its number of keys, and does not reveal its size in advance. However, a response
 * begins with its length, so gRPC can reject an oversized one at that point. `readPageThatFits`
 * then requests the page again with fewer keys.
 *
 * grpc-js supports that size limit only for a whole connection, and other responses cannot be
 * split. Large pages therefore use a separate connection (`connection/member.ts`).
 */
import { isRaftError } from '../../base/errors.ts';
import type { Outgoing, Received } from '../protobuf/messages.ts';

/**
 * The largest pages that need no size limit. With etcd's default write limit, such a page is at
 * most 6 MiB.
 */
const shortPage = { entries: 4, bareKeys: 1_000 } as const;
/** Shrink quickly, because etcd has already done the work of building each rejected response. */
const shrinkFactor = 8;

/**
 * Whether a request is subject to the size limit, and must therefore go through `readPageThatFits`.
 */
export function isLongPage({ limit = 0, keysOnly }: Outgoing<'RangeRequest'>): boolean {
  return limit > (keysOnly ? shortPage.bareKeys : shortPage.entries);
}

/**
 * Reads a page, lowering `limit` until the response fits. Resolves to the page and the limit used.
 */
export async function readPageThatFits(
  { limit, keysOnly }: { readonly limit: number; readonly keysOnly?: boolean | undefined },
  read: (limit: number) => Promise<Received<'RangeResponse'>>,
): Promise<Received<'RangeResponse'> & { readonly limit: number }> {
  try {
    return { ...(await read(limit)), limit };
  } catch (error) {
    if (limit <= 1 || !isRaftError(error, 'RAFT_VALUE_TOO_LARGE')) throw error;
    const fewer = Math.min(Math.ceil(limit / shrinkFactor), keysOnly ? limit : shortPage.entries);
    return await readPageThatFits({ limit: fewer, keysOnly }, read);
  }
}
