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
import { type FailedOutcome, isRaftError, RaftError, type Settled } from '../errors.js';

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

  /** What is known if the write ends now, without a result. */
  get outcome(): FailedOutcome {
    return this.#inDoubt > 0 ? 'unknown' : 'rejected';
  }
}

/**
 * What the caller of a write gets when `reason` ends it. `outcome` is that of its `Attempts`.
 *
 * An error of balsa keeps its code and gets the outcome of this write. Any other reason, such as
 * that of a signal, stays the same object: it has no outcome, and so it promises nothing.
 */
export function failureOf(reason: unknown, outcome: FailedOutcome, settle?: Settle): unknown {
  if (!isRaftError(reason)) return reason;
  const said = reason.details?.outcome;
  if (outcome === 'rejected' && said === 'rejected') return reason;
  const details = { ...reason.details, outcome };
  if (said === outcome) {
    const { code, message, cause } = reason;
    return new RaftError(code, message, { ...(cause !== undefined && { cause }), details, settle });
  }
  const known = outcome === 'unknown' ? 'was sent and may have been done' : 'was not done';
  const message = `${reason.message}; this write ${known}`;
  return new RaftError(reason.code, message, { cause: reason, details, settle });
}
