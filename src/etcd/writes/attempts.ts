/**
 * Tracks the attempts of one write, from the call to its end.
 *
 * A write may take many requests: it reads counters, opens leases, and asks what has happened.
 * Their errors say nothing about the write. Only its own attempts do, and they are counted here.
 */
import { Attempts, failureOf, type Settle } from '../../api/write-outcome.js';
import { isRaftError, RaftError } from '../../base/errors.js';
import type { AttemptEffect } from '../failure.js';

export class WriteAttempts {
  /** Whether a second attempt does no harm while the first one is in doubt. */
  isRepeatable = false;
  /** Whether it goes on after a lease of it has ended, and so has to know what was done before. */
  outlastsLeases = false;
  /** Absent if nobody can find out what has happened. */
  settle: Settle | undefined;
  #attempts = new Attempts();
  #open = 0;

  /** Whether it may have been done, or may still be. */
  get isInDoubt(): boolean {
    return this.#attempts.outcome === 'unknown';
  }

  /** Whether an attempt may still reach etcd. */
  get mayLand(): boolean {
    return this.#open > 0;
  }

  sent(): void {
    this.#attempts.sent();
    this.#open += 1;
  }

  /** An attempt has ended. */
  ended(effect: AttemptEffect): void {
    if (effect === 'none') this.#attempts.refused();
    if (effect !== 'open') this.#open -= 1;
  }

  /** No attempt was done, and none can be any more. */
  notDone(): void {
    this.#attempts = new Attempts();
    this.#open = 0;
    this.settle = undefined;
  }

  /** It was done. A failure from now on stays `unknown`, and `settle` tells the rest. */
  done(revision: number): void {
    this.settle = async () => ({ done: true, revision });
  }

  /** What the caller gets if `reason` ends the write. */
  failure(reason: unknown): unknown {
    const { outcome } = this.#attempts;
    return failureOf(reason, outcome, this.settle ?? nobodyKnows(reason, this.isRepeatable));
  }
}

/** Runs a write, and gives each of its errors the outcome of its attempts. */
export async function withAttempts<T>(write: (attempts: WriteAttempts) => Promise<T>): Promise<T> {
  const attempts = new WriteAttempts();
  try {
    return await write(attempts);
  } catch (reason) {
    throw attempts.failure(reason);
  }
}

/** etcd does not remember who wrote what. */
function nobodyKnows(reason: unknown, isRepeatable: boolean): Settle {
  const code = isRaftError(reason) ? reason.code : 'RAFT_STOPPED';
  const advice = isRepeatable
    ? 'it does no harm to repeat the call'
    : 'a store that is opened with exactlyOnce: true can find out';
  return async () => {
    const details = { outcome: 'unknown' } as const;
    throw new RaftError(code, `the outcome stays unknown; ${advice}`, { details });
  };
}
