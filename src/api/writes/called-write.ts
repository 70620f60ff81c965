/**
 * The type that a store engine (balsa's own cluster, or etcd) receives in its `write` method: the
 * preconditions and operations of one call (a `Write`), together with that call's options.
 */
import type { WriteCall } from '../call-options.ts';
import type { StoreOperation } from '../operation.ts';
import { lockNotHeld } from '../store-errors.ts';
import type { IdempotentCall } from './once.ts';
import type { Write } from './write.ts';

export interface CalledWrite extends Write {
  readonly call: WriteCall;
  /** The idempotency state of the call, if `once` is an idempotency key. */
  readonly use: IdempotentCall | undefined;
  /**
   * Whether this is a transaction's commit, whose result need not include the current values if a
   * check fails. Default false.
   */
  readonly isOfTransaction?: boolean | undefined;
}

/**
 * Returns the guards for the call's `lock` option. Throws if a lock is already known to be lost.
 */
export function fencesOf({ lock: locks = [] }: WriteCall): StoreOperation[] {
  const lost = locks.find(({ signal }) => signal.aborted);
  if (lost) throw lockNotHeld(lost.name);
  return locks.map((lock) => ({ kind: 'lock', lock }));
}
