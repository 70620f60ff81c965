/**
 * Bounds the bytes of a page. etcd limits a page only by its keys, and tells no size in advance. But
 * an answer begins with its length, and gRPC can refuse it there. The page is then asked for again,
 * with fewer keys.
 *
 * grpc-js has that bound only for a whole connection, and other answers cannot be divided. So long
 * pages have a connection of their own (`connection/member.ts`).
 */
import { isRaftError } from '../../base/errors.js';
import type { Given, Received } from '../protobuf/messages.js';

/** With etcd's default limit of a write, a page of so many has at most 6 MiB. */
const shortPage = { entries: 4, bareKeys: 1_000 } as const;
/** etcd has built each answer that is refused, so there should be few of them. */
const shrinkFactor = 8;

/** Whether the answer has a bound in bytes. Such a request needs `fittingPage`. */
export function isLongPage({ limit = 0, keysOnly }: Given<'RangeRequest'>): boolean {
  return limit > (keysOnly ? shortPage.bareKeys : shortPage.entries);
}

/** Resolves to the page, with the limit at which it has fitted. */
export async function fittingPage(
  { limit, keysOnly }: { readonly limit: number; readonly keysOnly?: boolean | undefined },
  read: (limit: number) => Promise<Received<'RangeResponse'>>,
): Promise<Received<'RangeResponse'> & { readonly limit: number }> {
  try {
    return { ...(await read(limit)), limit };
  } catch (error) {
    if (limit <= 1 || !isRaftError(error, 'RAFT_VALUE_TOO_LARGE')) throw error;
    const fewer = Math.min(Math.ceil(limit / shrinkFactor), keysOnly ? limit : shortPage.entries);
    return await fittingPage({ limit: fewer, keysOnly }, read);
  }
}
