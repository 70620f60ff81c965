/**
 * The one rule for what a failed write tells its caller, in both engines.
 *
 * `rejected` needs a proof that the write cannot have happened: it was never sent, or the store
 * itself has refused every attempt before it had an effect. Without a proof it is `unknown`.
 *
 * An error is no proof. It may come from a proxy, from a signal, or from another request, and then
 * its outcome and its `settle` are about something else. So each engine counts the attempts of a
 * write in `Attempts`, and passes every error through `failureOf` on its way to the caller.
 */
import { type FailedOutcome, isRaftError, RaftError, type Settled } from '../base/errors.js';

/** Finds out whether a write was done, and makes sure that it never will be if not. */
export type Settle = () => Promise<Settled>;

/** The attempts of one write. Each one is in doubt from the moment it is sent. */
export class Attempts {
  #inDoubt = 0;

  /** Call it before the attempt leaves this thread. */
  sent(): void {
    this.#inDoubt += 1;
  }

  /** There is a proof that one attempt had no effect, and never will. */
  refused(): void {
    this.#inDoubt = Math.max(0, this.#inDoubt - 1);
  }

  /** There is a proof that no attempt so far had an effect, or ever will. */
  refusedAll(): void {
    this.#inDoubt = 0;
  }

  /** What is known if the write ends now, without a result. */
  get outcome(): FailedOutcome {
    return this.#inDoubt > 0 ? 'unknown' : 'rejected';
  }
}

/**
 * What the caller of a write gets when `reason` ends it. `outcome` is that of its `Attempts`.
 *
 * An error of balsa keeps its code and gets the outcome of this write. Any other reason stays the
 * same object, because programs compare it with that of their signal. It has no outcome, and so it
 * promises nothing. If it claims one all the same, it becomes the cause of `RAFT_STOPPED`.
 */
export function failureOf(
  reason: unknown,
  outcome: FailedOutcome,
  settle?: Settle,
  what: 'write' | 'change' = 'write',
): unknown {
  const said = outcomeSaidBy(reason);
  if (outcome === 'rejected' && said === 'rejected') return reason;
  const known = outcome === 'unknown' ? 'may have been done' : 'was not done';
  if (!isRaftError(reason)) {
    if (said === undefined) return reason;
    const options = { cause: reason, details: { outcome }, settle };
    return new RaftError('RAFT_STOPPED', `the call was ended; this ${what} ${known}`, options);
  }
  const details = { ...reason.details, outcome };
  if (said === outcome) {
    const { code, message, cause } = reason;
    return new RaftError(code, message, { ...(cause !== undefined && { cause }), details, settle });
  }
  const message =
    said === 'unknown'
      ? `this call ${known}, because another request failed: ${reason.message}`
      : `${reason.message}; this ${what} ${known}`;
  return new RaftError(reason.code, message, { cause: reason, details, settle });
}

/** The outcome that anything which was thrown claims to have. It may be that of another write. */
export function outcomeSaidBy(reason: unknown): unknown {
  return (reason as Partial<RaftError> | null | undefined)?.details?.outcome;
}

/** A commit that is still under way tells what happened. */
export async function settledBy(
  commit: Promise<{ readonly succeeded: boolean; readonly revision: number }>,
): Promise<Settled> {
  try {
    const { succeeded, revision } = await commit;
    return { done: succeeded, revision: succeeded ? revision : undefined };
  } catch (error) {
    if (error instanceof RaftError) return await error.settle();
    throw error;
  }
}

/** Whether a commit was refused for its bytes, or for its number of operations. */
export function isRefusedForSize(error: unknown): boolean {
  if (outcomeSaidBy(error) !== 'rejected') return false;
  if (!isRaftError(error, 'RAFT_INVALID_OPTION')) return isRaftError(error, 'RAFT_VALUE_TOO_LARGE');
  const { option } = error.details;
  // etcd's own refusal names no option.
  if (option === undefined) return error.message.includes('too many operations');
  return option === 'reads' || option === 'writes';
}
