/**
 * A job queue worker's buffer of attempt outcomes (completed, failed, snoozed or requeued) that are
 * not stored yet. The job of such an outcome is still active in the store.
 *
 * The worker's main loop (`claim-loop.ts`) adds an outcome when an attempt ends, and stores the
 * oldest ones with each commit. Every outcome is in exactly one of two lists:
 *
 *     add ──> pending ── commit ──> stored
 *              │   ^
 *         park v   │ unpark
 *              parked
 *
 * An outcome is _parked_ only if a full store has no space for it (`full-store-fallback.ts`).
 */

import { type MoveResult, outcomeClaimedBy } from '../../../for-features.ts';
import { checkSuccessors, commitAll } from '../changes.ts';
import type { JobStore } from '../job-store.ts';
import { observedCommit } from '../simulation-hooks.ts';
import type { Commit } from './commit.ts';
import type { Outcome } from './outcome.ts';

/** The store's response to a commit, and the outcomes that the commit has stored. */
export interface SentCommit {
  readonly response: Partial<MoveResult>;
  readonly stored: readonly Outcome[];
}

/** An outcome whose job is gone. `wasSent` means that this worker's commit may have stored it. */
interface GoneOutcome {
  readonly outcome: Outcome;
  readonly wasSent: boolean;
}

export class PendingOutcomes {
  /**
   * The outcomes to store, oldest first. A commit contains the first ones, so they must stay in
   * place until its response arrives.
   */
  pending: Outcome[] = [];
  /** The outcomes that commits leave out. They do not count against the worker's `concurrency`. */
  readonly parked: Outcome[] = [];
  readonly #jobStore: JobStore;
  /** The keys of the jobs in commits that threw, but that the store may have applied. */
  readonly #inDoubt = new Set<string>();

  constructor(jobStore: JobStore) {
    this.#jobStore = jobStore;
  }

  add(outcome: Outcome): void {
    this.pending.push(outcome);
  }

  /** Returns the outcomes for the next commit. */
  next(): Outcome[] {
    return [...this.pending];
  }

  /** Sends a commit. If it succeeds, its outcomes leave the buffer. */
  async commit({ claim, batch, options }: Commit): Promise<SentCommit> {
    const { write, count } = batch;
    const changes = claim.outcomes;
    try {
      const response = await observedCommit(
        this.#jobStore,
        { changes, count },
        write.commit(options),
      );
      return { response, stored: response.succeeded ? this.pending.splice(0, count) : [] };
    } catch (error) {
      if (outcomeClaimedBy(error) !== 'rejected')
        for (const { job } of changes.slice(0, count)) this.#inDoubt.add(job.key);
      throw error;
    }
  }

  /** Parks the pending outcomes that match. No commit may be in flight. */
  park(matches: (outcome: Outcome) => boolean): void {
    this.parked.push(...this.pending.filter(matches));
    this.pending = this.pending.filter((outcome) => !matches(outcome));
  }

  /** Makes the first `count` parked outcomes pending again. */
  unpark(count: number = Infinity): void {
    this.pending.push(...this.parked.splice(0, count));
  }

  /**
   * Removes and returns the pending outcomes whose job is not among the `owned` keys, and applies
   * `update` to the others. No earlier commit may still be applied after `owned` was read.
   */
  keepOnly(owned: ReadonlySet<string>, update: (outcome: Outcome) => Outcome): GoneOutcome[] {
    const gone = this.pending
      .filter(({ job }) => !owned.has(job.key))
      .map((outcome) => ({ outcome, wasSent: this.#inDoubt.has(outcome.job.key) }));
    this.pending = this.pending.filter(({ job }) => owned.has(job.key)).map(update);
    this.#inDoubt.clear();
    return gone;
  }

  /**
   * Tries to store all outcomes after the worker has lost its lease. The commit fails if another
   * worker takes the jobs over first.
   */
  async abandon(): Promise<void> {
    this.unpark();
    const outcomes = this.pending.splice(0);
    await commitAll(this.#jobStore, outcomes.map(await checkSuccessors(this.#jobStore, outcomes)));
  }
}
