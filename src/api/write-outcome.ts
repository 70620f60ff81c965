/**
 * Determines the outcome (`details.outcome`) that a failed write reports to its caller. Both
 * engines, balsa's own cluster and etcd, use this one rule.
 *
 * The outcome is `rejected` only if there is proof that the write cannot have been applied: it was
 * never sent, or the store itself rejected every attempt before it had any effect. Otherwise the
 * outcome is `unknown`.
 *
 * An error alone is not proof. It may come from a proxy, an abort signal or another request, and
 * then its outcome and its `settle` describe something else. Each engine therefore counts a write's
 * attempts in `Attempts`, and passes every error through `failureOf` before it reaches the caller.
 */
import { type FailedOutcome, isRaftError, RaftError, type Settled } from '../base/errors.ts';

/** Finds out whether a write was applied. If it was not, ensures that it never will be. */
export type Settle = () => Promise<Settled>;

/**
 * Counts the attempts of one write that are in doubt. An attempt is in doubt from the moment it is
 * sent until it is proven to have had no effect.
 */
export class Attempts {
  #inDoubt = 0;

  /** Records an attempt. Call this before the attempt leaves the thread. */
  sent(): void {
    this.#inDoubt += 1;
  }

  /** Records proof that one attempt had no effect and never will. */
  rejected(): void {
    this.#inDoubt = Math.max(0, this.#inDoubt - 1);
  }

  /** Records proof that no attempt so far had an effect or ever will. */
  rejectedAll(): void {
    this.#inDoubt = 0;
  }

  /** The outcome to report if the write fails now. */
  get outcome(): FailedOutcome {
    return this.#inDoubt > 0 ? 'unknown' : 'rejected';
  }
}

/**
 * Returns the error to report for a write that failed with `reason`. `outcome` comes from the
 * write's `Attempts`.
 *
 * A `RaftError` keeps its code and gets this write's outcome. Any other reason is returned
 * unchanged, because applications compare it with their signal's reason. Such a reason has no
 * outcome, so it promises nothing. If it does claim an outcome that may be wrong, it becomes the
 * cause of a `RAFT_STOPPED` error instead.
 */
export function failureOf(
  reason: unknown,
  outcome: FailedOutcome,
  settle?: Settle,
  what: 'write' | 'change' = 'write',
): unknown {
  const claimed = outcomeClaimedBy(reason);
  if (outcome === 'rejected' && claimed === 'rejected') return reason;
  const subject = what === 'write' ? 'The write' : 'The membership change';
  const known = outcome === 'unknown' ? 'may or may not have been applied' : 'was not applied';
  if (!isRaftError(reason)) {
    if (claimed === undefined) return reason;
    const options = { cause: reason, details: { outcome }, settle };
    const message = `${subject} was aborted and ${known}. The reason is in this error's 'cause'.`;
    return new RaftError('RAFT_STOPPED', message, options);
  }
  const details = { ...reason.details, outcome };
  if (claimed === outcome) {
    const { code, message, cause } = reason;
    return new RaftError(code, message, { ...(cause !== undefined && { cause }), details, settle });
  }
  const message =
    claimed === 'unknown'
      ? `This call ${known}, because another request failed: ${reason.message}`
      : `${subject} ${known}. ${reason.message}`;
  return new RaftError(reason.code, message, { cause: reason, details, settle });
}

/**
 * Returns the outcome that a thrown value claims, if any. The claim may be about a different write.
 */
export function outcomeClaimedBy(reason: unknown): unknown {
  return (reason as Partial<RaftError> | null | undefined)?.details?.outcome;
}

/** Implements `settle` for a commit that is still in flight, by waiting for its result. */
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

/** Whether a commit was rejected because it had too many bytes or too many operations. */
export function isRejectedForSize(error: unknown): boolean {
  if (outcomeClaimedBy(error) !== 'rejected') return false;
  if (!isRaftError(error, 'RAFT_INVALID_OPTION')) return isRaftError(error, 'RAFT_VALUE_TOO_LARGE');
  const { option } = error.details;
  // The error from the etcd server itself does not name an option.
  if (option === undefined) return error.message.includes('too many operations');
  return option === 'reads' || option === 'writes';
}
