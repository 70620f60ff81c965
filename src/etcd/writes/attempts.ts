/**
 * Tracks the attempts of one write to etcd, to determine the outcome that its error reports:
 * `rejected` (certainly not applied) or `unknown` (possibly applied).
 *
 * A write may involve many requests: reading counters, granting leases, and checking what happened
 * to an earlier attempt. Their errors say nothing about whether the write was applied. Only the
 * attempts to send the write itself do, and `WriteAttempts` counts those.
 */
import { Attempts, failureOf, type Settle } from '../../api/write-outcome.ts';
import { isRaftError, RaftError } from '../../base/errors.ts';
import type { AttemptEffect } from '../failure.ts';

export class WriteAttempts {
  /** Whether it is safe to retry while an earlier attempt is in doubt. */
  isRepeatable = false;
  /**
   * Whether the write is retried after one of its leases has expired, in which case it must first
   * find out whether an earlier attempt was applied.
   */
  outlastsLeases = false;
  /** Determines whether the write was applied. Undefined if there is no way to find out. */
  settle: Settle | undefined;
  #attempts = new Attempts();
  #open = 0;

  /** Whether the write may have been applied, or may still be. */
  get isInDoubt(): boolean {
    return this.#attempts.outcome === 'unknown';
  }

  /** Whether an attempt may still reach etcd. */
  get mayStillArrive(): boolean {
    return this.#open > 0;
  }

  sent(): void {
    this.#attempts.sent();
    this.#open += 1;
  }

  /** Records that an attempt failed, with what is known about its effect. */
  ended(effect: AttemptEffect): void {
    if (effect === 'none') this.#attempts.rejected();
    if (effect !== 'open') this.#open -= 1;
  }

  /** Records that no attempt so far was applied, and that none of them can be any more. */
  notDone(): void {
    this.#attempts = new Attempts();
    this.#open = 0;
    this.settle = undefined;
  }

  /**
   * Records that the write was applied. A later failure still has the outcome `unknown`, and
   * `settle` then reports success.
   */
  done(revision: number): void {
    this.settle = async () => ({ done: true, revision });
  }

  /** Returns the error for the caller when the write fails with `reason`. */
  failure(reason: unknown): unknown {
    const { outcome } = this.#attempts;
    return failureOf(reason, outcome, this.settle ?? unknowableSettle(reason, this.isRepeatable));
  }
}

/** Runs a write, and gives any error it throws the outcome that its attempts imply. */
export async function withAttempts<T>(write: (attempts: WriteAttempts) => Promise<T>): Promise<T> {
  const attempts = new WriteAttempts();
  try {
    return await write(attempts);
  } catch (reason) {
    throw attempts.failure(reason);
  }
}

/**
 * Returns a `settle` function that always rejects, because etcd does not record which client made a
 * write.
 */
function unknowableSettle(reason: unknown, isRepeatable: boolean): Settle {
  const code = isRaftError(reason) ? reason.code : 'RAFT_STOPPED';
  const advice = isRepeatable
    ? 'It is safe to retry the call.'
    : 'To make that possible for future writes, open the store without exactlyOnce: false.';
  return async () => {
    const details = { outcome: 'unknown' } as const;
    throw new RaftError(
      code,
      `settle() cannot determine whether the write was applied. ${advice}`,
      { details },
    );
  };
}
