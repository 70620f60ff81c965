/**
 * Connects the calls of the queue and the cache to the transaction that they are made in. A call
 * with `{ tx }` becomes part of the transaction even if it is not awaited, and a write without
 * `{ tx }` is rejected if the transaction's callback awaits it.
 */

import type { TransactionWork } from '../../api/activity.js';
import { enclosing, thread } from '../../api/nesting.js';
import { reportedInfoOf } from '../../api/write-limits.js';
import { tryOrUndefined } from '../../base/errors.js';
import type { StoreTraits } from './traits.js';

/** Makes a call. If its unvalidated `options` have a `tx`, that transaction waits for the call. */
export function withinTransaction<T>(options: unknown, call: () => Promise<T>): Promise<T> {
  if (options === undefined) return call();
  // If reading the options throws, the call reports the error.
  return tryOrUndefined(() => workOf(Object(options).tx))?.include(call) ?? call();
}

/** Waits for the calls on `tx` that have not been awaited, and rejects if one of them failed. */
export async function settle(tx: object): Promise<void> {
  const work = workOf(tx);
  await work?.settle();
}

/**
 * Whether a transaction or `withLock` callback may be running on this store, in which case a call
 * must keep its async stack trace intact (`api/nesting.ts`).
 */
export function mayBeInCallback({ client }: StoreTraits): boolean {
  return thread.clients.get(client)?.isIdle === false;
}

/**
 * Makes a write that is not part of a transaction. Rejects if a transaction's callback awaits it,
 * with `advice` on what to do instead.
 */
export function outsideTransactions<T>(
  { client }: StoreTraits,
  advice: string,
  write: () => Promise<T>,
): Promise<T> {
  const outside = thread.clients.get(client);
  return outside === undefined || outside.isIdle ? write() : outside.featureWrite(advice, write);
}

/**
 * Removes cache keys for a call without `{ tx }`. If the call is inside a transaction, the commit
 * deletes the keys again, because another caller could cache the old data in the meantime.
 */
export function removeOutside<T>(
  { client }: StoreTraits,
  keys: readonly string[],
  remove: () => Promise<T>,
): Promise<T> {
  const outside = thread.clients.get(client);
  if (outside === undefined) return remove();
  const run = outside.findRun();
  if (run) for (const key of keys) run.delete(key);
  return outside.inOrder(remove);
}

function workOf(tx: object | undefined): TransactionWork | undefined {
  if (tx === undefined || tx === null) return undefined;
  const { work } = tx as { readonly work?: TransactionWork };
  if (typeof work?.include === 'function') return work;
  // `tx` is a wrapper, so the call belongs to the enclosing transaction.
  return enclosingWork(reportedInfoOf(tx)?.client);
}

function enclosingWork(client: object | undefined): TransactionWork | undefined {
  const transactions = enclosing().filter((one) => one.kind === 'transaction');
  return transactions.find((one) => one.client === (client ?? one.client))?.run.work;
}
