/**
 * The rules for a call that is made inside one of the application's callbacks, which
 * `base/runtime/scope.ts` tracks:
 *
 *     inside             a call                               is
 *     a transaction      on the same store, without `tx`      refused
 *     `withLock`         that writes keys of the same store   fenced with the lock
 *     `withLock`         for the same lock                    refused
 *     a cache's load     that loads the same key              refused (`load-context.ts`)
 *     a job's handler    that waits for the same worker       refused (`worker.ts`)
 *
 * balsa's own work belongs to no caller. The queue, the cache and the adapters therefore leave the
 * context when they are called, and so does all code that calls a listener.
 */
import { callback, checkOption, optionError } from '../base/options/options.ts';
import { activitiesIn, currentScope, unscoped } from '../base/runtime/scope.ts';
import type { WriteCall } from './call-options.ts';
import type { Lock } from './store.ts';
import { isSameStore } from './store-info.ts';

/** A running callback. `client` is that of the store's `info()`. */
export type Activity<Run = object> =
  | { readonly kind: 'transaction'; readonly client: object; readonly run: Run }
  | HeldLock
  | Load
  | { readonly kind: 'handler'; readonly worker: object }
  /** The queue's or the cache's own work for a call that takes `{ tx }`. */
  | { readonly kind: 'joined' };

export interface HeldLock {
  readonly kind: 'lock';
  readonly client: object;
  readonly lock: Lock;
  /** The fenced writes in flight. The lock is released only after they have settled. */
  readonly writes: Set<Promise<unknown>>;
}

export interface Load {
  readonly kind: 'load';
  readonly client: object;
  /** The store key of the cache entry. */
  readonly key: string;
  /** Whether the load has read through a transaction that did not begin inside it. */
  hasUsedTransaction: boolean;
}

/**
 * Runs `code` as if no transaction, `withLock` callback, cache load or job handler were running, and
 * returns its result. The same goes for all asynchronous work that `code` starts.
 *
 * Use it for a call that need not be part of the transaction, such as counting a metric, reading a
 * setting or drawing an id. Such a read is not checked for conflicts. Such a write is not fenced,
 * remains if the transaction fails, and is repeated if the transaction runs again.
 *
 * @example
 * await store.transaction(async (tx) => {
 *   const id = await outside(() => store.increment('last-order-id'));
 *   tx.set(`order/${id}`, order);
 * });
 */
export function outside<T>(code: () => T): T {
  checkOption(callback, 'code', code);
  return unscoped(code);
}

/** Returns the callbacks that the running code belongs to, innermost first. */
export function enclosing(): Activity[] {
  return activitiesIn(currentScope());
}

/**
 * Returns the `tx` of the enclosing transaction on the client's store. Like the rest of a cache read, a load is
 * not part of the transaction around it.
 */
export function transactionOn(client: object | undefined): object | undefined {
  if (currentScope() === undefined) return undefined;
  for (const one of enclosing()) {
    if (one.kind === 'load') break;
    if (one.kind === 'transaction' && isSameStore(one.client, client)) return one.run;
  }
  return undefined;
}

/**
 * Throws if a transaction on the client's store encloses the call. `advice` is what to write
 * instead, and is needed only if `tx` has no method of the same name.
 */
export function refuseInTransaction(client: object, call: string, advice?: string): void {
  const run = transactionOn(client);
  if (run === undefined) return;
  const name = call.replace('store.', '');
  const isOnTx = name !== call && typeof Reflect.get(run, name) === 'function';
  const instead = advice ?? (isOnTx ? `Use tx.${name}()` : 'Move it out of the callback');
  throw optionError(
    'transaction',
    `${call}() was called inside a transaction on the same store, but would not be part of it. ` +
      `${instead}, or write outside(() => ${call}(…)) if the call is independent of the transaction.`,
  );
}

/** Returns the locks that enclosing `withLock` calls hold on the client's store. */
export function locksOn(client: object): HeldLock[] {
  return enclosing().filter(
    (one): one is HeldLock => one.kind === 'lock' && isSameStore(one.client, client),
  );
}

/** Whether a write may be refused or fenced. If not, it can take a fast path. */
export function mayAffect(client: object): boolean {
  if (currentScope() === undefined) return false;
  return transactionOn(client) !== undefined || locksOn(client).length > 0;
}

/** Sends a write, fenced with the enclosing locks unless it has its own `lock` option. */
export function sendFenced<Call extends WriteCall, T>(
  client: object,
  call: Call,
  send: (call: Call) => Promise<T>,
): Promise<T> {
  const held = call.lock === undefined && currentScope() ? locksOn(client) : undefined;
  if (!held?.length) return send(call);
  return whileHeld(held, send({ ...call, lock: held.map(({ lock }) => lock) }));
}

/** Keeps `withLock` from releasing the locks until the write has settled. */
export async function whileHeld<T>(held: readonly HeldLock[], write: Promise<T>): Promise<T> {
  for (const { writes } of held) writes.add(write);
  try {
    return await write;
  } finally {
    for (const { writes } of held) writes.delete(write);
  }
}
