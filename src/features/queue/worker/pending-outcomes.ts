/**
 * A job queue worker's buffer of attempt outcomes (completed, failed, snoozed or requeued) that are
 * not committed yet.
 *
 * The worker's main loop (`claim-loop.ts`) takes outcomes with `next`, packs them into a batch, and
 * sends it through `commit`. When a commit succeeds, its outcomes leave the buffer and their events
 * are emitted.
 *
 * Most of this file handles a full store. After a rejection, the commit is retried with less detail
 * about each job (`full-store.ts`), and then with one job per commit. An outcome that still does
 * not fit is _parked_: it stays in memory while its job stays active in the store, and is retried
 * later.
 */

import { type MoveResult, outcomeClaimedBy } from '../../../for-features.ts';
import {
  type Batch,
  checkSuccessors,
  commitAll,
  growsPermanently,
  isFailure,
  isStoreFull,
  movedAsIs,
  noReserve,
  permanentReserve,
  reserve,
  reserveFor,
} from '../changes.ts';
import type { JobStore, StoredJob } from '../job-store.ts';
import { observedCommit } from '../simulation-hooks.ts';
import { type Detail, fullStoreError, losesResult, withDetail } from './full-store.ts';
import type { Outcome } from './outcome.ts';
import type { Presence } from './presence.ts';

interface OutcomeCallbacks {
  /** Called when a job is no longer active. */
  readonly onLeave: (job: StoredJob) => void;
  /** Called when the store has space for parked outcomes again. */
  readonly onSpace: () => void;
}

export class PendingOutcomes {
  /** The outcomes to commit, oldest first. */
  pending: Outcome[] = [];
  /**
   * The outcomes that do not fit even into the store's reserved space. Their jobs stay active, but
   * do not count against the worker's `concurrency`.
   */
  parked: Outcome[] = [];
  /** How many commits a full store has rejected. */
  rejections = 0;
  /**
   * Whether the worker is closing. Outcomes that are parked from then on are left to crash recovery
   * by another worker.
   */
  #isClosing = false;
  readonly #jobStore: JobStore;
  readonly #presence: Presence;
  readonly #events: OutcomeCallbacks;
  /** The keys of jobs that were part of a commit whose outcome is unknown. */
  readonly #inDoubt = new Set<string>();
  /**
   * How much detail the next commit stores: `whole` is everything, `short` drops results and
   * progress and shortens errors, and `bare` may shorten errors further. A `bare` commit has only
   * one outcome, so that the store counts it as a small write, which may use more of the reserved
   * space.
   */
  #detail: Detail = 'whole';
  /**
   * How many more single-job commits to make before returning to full detail. The detail stays
   * `bare` for all jobs of the rejected commit.
   */
  #singlesLeft = 0;
  /** The store's error that caused the detail to be reduced. */
  #rejection: unknown;
  /** Whether outcomes were parked and reported, and some of them are still uncommitted. */
  #isWaitingForSpace = false;

  constructor(jobStore: JobStore, presence: Presence, events: OutcomeCallbacks) {
    this.#jobStore = jobStore;
    this.#presence = presence;
    this.#events = events;
  }

  /** The maximum number of outcomes in the next commit, and of jobs that it may claim. */
  get limit(): number {
    return this.#detail === 'bare' ? 1 : Infinity;
  }

  /** The number of outcomes that are waiting for space, including those that are being retried. */
  get waitingForSpace(): number {
    return this.#isWaitingForSpace
      ? this.parked.length + this.pending.filter(needsSpace).length
      : 0;
  }

  /** Returns the first pending outcomes, reduced to the level of detail for the next commit. */
  next(): Outcome[] {
    // Outcomes that free space must not wait behind one that needs space.
    if (this.#detail === 'bare') this.pending.sort((a, b) => commitOrderOf(a) - commitOrderOf(b));
    return this.pending.slice(0, this.limit).map((one) => withDetail(one, this.#detail));
  }

  /**
   * Commits a batch that was built from `changes`, which must come from `next`. Resolves to
   * `undefined` if the store is full, in which case the caller should retry, because a smaller
   * commit may fit.
   */
  async commit(
    batch: Batch,
    changes: readonly Outcome[],
  ): Promise<Partial<MoveResult> | undefined> {
    const { write, count } = batch;
    let result: Partial<MoveResult>;
    try {
      const commit = write.commit(this.#reserveFor(batch, changes));
      result = await observedCommit(this.#jobStore, { changes, count }, commit);
    } catch (error) {
      if (outcomeClaimedBy(error) !== 'rejected') {
        for (const { job } of changes.slice(0, count)) this.#inDoubt.add(job.key);
      }
      this.#reduce(error);
      return undefined;
    }
    if (!result.succeeded) return result;
    const done = this.pending.splice(0, count);
    if (done.some((one) => losesResult(one, this.#detail)))
      this.#presence.report(fullStoreError(this.#jobStore, 'result', this.#rejection));
    if (this.#detail !== 'bare' || --this.#singlesLeft <= 0) this.#detail = 'whole';
    if (this.#isWaitingForSpace) this.#resumeAfter(done);
    for (const { job, onCommit } of done) {
      this.#events.onLeave(job);
      onCommit?.();
    }
    return result;
  }

  /**
   * Moves `count` parked outcomes back to the pending ones, to be retried. If one of them fits, all
   * the others are unparked too.
   */
  unpark(count: number = Infinity): void {
    this.pending.push(...this.parked.splice(0, count));
  }

  beginClosing(): void {
    this.#isClosing = true;
    this.unpark();
  }

  /**
   * Drops the outcomes whose job is not among the `owned` keys, and emits their events. Applies
   * `update` to the rest.
   */
  async keepOnly(owned: ReadonlySet<string>, update: (one: Outcome) => Outcome): Promise<void> {
    this.#detail = 'whole';
    const gone = this.pending.filter(({ job }) => !owned.has(job.key));
    this.pending = this.pending.filter(({ job }) => owned.has(job.key)).map(update);
    for (const { job } of gone) this.#events.onLeave(job);
    const events = gone.map(({ job, onGone }) => onGone?.(this.#inDoubt.has(job.key)));
    this.#inDoubt.clear();
    await Promise.all(events);
  }

  /**
   * Tries to commit all outcomes after the worker has lost its lease. The commit fails if another
   * worker takes the jobs over first.
   */
  async abandon(): Promise<void> {
    this.unpark();
    const outcomes = this.pending.splice(0);
    await commitAll(this.#jobStore, outcomes.map(await checkSuccessors(this.#jobStore, outcomes)));
  }

  #reserveFor(batch: Batch, changes: readonly Outcome[]): typeof reserve {
    if (batch.bytes === 0) return reserve;
    if (this.#detail === 'whole') return noReserve;
    if (this.#detail === 'short') return permanentReserve;
    return reserveFor(batch, changes);
  }

  /**
   * Handles a failed commit. If the store is full, lowers the detail by one level, or parks the
   * outcomes if it is already at the lowest. Rethrows any other error.
   */
  #reduce(error: unknown): void {
    const detail = this.#detail;
    this.#detail = 'whole';
    if (!isStoreFull(error)) throw error;
    this.#rejection = error;
    this.rejections += 1;
    this.#singlesLeft = this.pending.length;
    if (detail === 'bare') this.#park(error);
    else this.#detail = detail === 'whole' ? 'short' : 'bare';
  }

  #park(rejection: unknown): void {
    if (!this.pending.some(needsSpace)) throw rejection;
    if (!this.#isWaitingForSpace)
      this.#presence.report(fullStoreError(this.#jobStore, 'attempts', rejection));
    this.#isWaitingForSpace = true;
    if (this.#isClosing) this.pending = this.pending.map(withoutSnooze);
    this.parked.push(...this.pending.filter(needsSpace));
    this.pending = this.pending.filter((one) => !needsSpace(one));
  }

  #resumeAfter(done: readonly Outcome[]): void {
    if (done.some(needsSpace)) {
      this.unpark();
      this.#events.onSpace();
    }
    this.#isWaitingForSpace = this.parked.length > 0 || this.pending.some(needsSpace);
  }
}

/** Whether an outcome grows the store even in its shortest form. */
function needsSpace(outcome: Outcome): boolean {
  return growsPermanently(withDetail(outcome, 'bare'));
}

/**
 * Turns a snooze that needs space into a plain requeue, for a closing worker. Crash recovery would
 * count an attempt, which a snooze must not do. The job may then run early.
 */
function withoutSnooze(outcome: Outcome): Outcome {
  const isSnooze = needsSpace(outcome) && !isFailure(outcome) && !outcome.isCompleted;
  return isSnooze ? { ...outcome, ...movedAsIs(outcome.job, 'waiting') } : outcome;
}

/**
 * A sort key that puts outcomes that need no space first, and completions first within each kind.
 */
function commitOrderOf(outcome: Outcome): number {
  return 2 * Number(needsSpace(outcome)) + Number(!outcome.isCompleted);
}
