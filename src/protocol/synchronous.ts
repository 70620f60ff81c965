/** Enforces the rule that the factory and the methods of a custom state machine are synchronous. */
import { isPromise } from 'node:util/types';
import { RaftError } from '../base/errors.ts';
import { isThenable } from '../base/runtime/promises.ts';

/** The functions that the module of a state machine provides. */
export type MachineFunction = 'createStateMachine' | 'apply' | 'query' | 'snapshot' | 'restore';

/**
 * The outcome that nodes store when `apply` returns a promise. Idempotency records contain this
 * text, so every release must write the same words. The client reports `mustBeSynchronous` instead.
 */
export const storedPromiseResult =
  'value cannot be stored: a Promise has hidden state and cannot be cloned';

/** Returns the error message for a function that is asynchronous. */
export function mustBeSynchronous(name: MachineFunction, problem = 'returned a promise'): string {
  return (
    `${name}() must be synchronous, but it ${problem}. Use only synchronous calls in it. ` +
    'If a library needs asynchronous setup, await it at the top level of the module ' +
    '(see docs/guide/state-machines.md#asynchronous-setup).'
  );
}

/** Returns the result of a state machine's function. Throws `RAFT_MACHINE_FAILED` for a promise. */
export function requireSynchronous<T>(name: MachineFunction, result: T): T {
  if (discardIfPromise(result)) throw new RaftError('RAFT_MACHINE_FAILED', mustBeSynchronous(name));
  return result;
}

/**
 * Returns whether `result` is a promise or another thenable. The caller reports that as an error,
 * so a later rejection is ignored instead of crashing the thread as an unhandled rejection.
 */
export function discardIfPromise(result: unknown): boolean {
  try {
    if (!isThenable(result)) return false;
  } catch {
    // Reading `then` throws on a revoked proxy, such as a finished Immer draft.
    return false;
  }
  // Calling `then` on any other thenable, such as a query builder, could start its work.
  if (isPromise(result)) result.catch(() => {});
  return true;
}
