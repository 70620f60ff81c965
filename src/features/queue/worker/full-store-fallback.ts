/**
 * How a job queue worker stores the outcomes of its attempts after a full store has rejected them.
 *
 * Each rejection makes the next commit smaller, by lowering its level of detail (`full-store.ts`):
 *
 *     whole ── rejected ──> short ── rejected ──> bare ── rejected ──> whole, with outcomes parked
 *
 * A successful commit leads back to `whole`. An outcome that does not fit even as `bare` is
 * _parked_: it stays in memory while its job stays active in the store. One parked outcome is
 * retried periodically, and once one fits, all the others are retried too.
 */

import {
  growsPermanently,
  isFailure,
  movedAsIs,
  permanentReserve,
  reserveFor,
} from '../changes.ts';
import type { JobStore } from '../job-store.ts';
import type { ClaimLoop } from './claim-loop.ts';
import type { Commit, CommitResult } from './commit.ts';
import { fullStoreError, losesResult, withDetail } from './full-store.ts';
import type { Outcome } from './outcome.ts';
import type { Presence } from './presence.ts';
import { fullStoreRetryMs, Task } from './task.ts';

/** The level of detail of the next commit. `rejection` is the store's error that lowered it. */
type Level =
  | { readonly detail: 'whole' }
  | { readonly detail: 'short'; readonly rejection: unknown }
  /**
   * A commit stores one outcome and claims one job at most, so that the store counts it as a small
   * write, which may use more of its reserved space. The level lasts for `commitsLeft` commits, one
   * for each outcome that was pending at the rejection.
   */
  | { readonly detail: 'bare'; readonly rejection: unknown; readonly commitsLeft: number };

interface FallbackParts {
  readonly jobStore: JobStore;
  readonly presence: Presence;
  readonly closing: AbortSignal;
}

const whole: Level = { detail: 'whole' };

export class FullStoreFallback {
  level: Level = whole;
  /**
   * True from when outcomes are parked until no outcome that needs space is left. The worker reports
   * one error for each such period. Invariant: true whenever an outcome is parked.
   */
  isWaitingForSpace = false;
  readonly #parts: FallbackParts;
  readonly #loop: ClaimLoop;
  readonly #retry: Task;

  constructor(parts: FallbackParts, loop: ClaimLoop) {
    this.#parts = parts;
    this.#loop = loop;
    this.#retry = new Task(parts.presence, async () => {
      loop.outcomes.unpark(1);
      loop.requestStep();
    });
  }

  /** The number of outcomes that are waiting for space, including those that are being retried. */
  get waitingCount(): number {
    const { parked, pending } = this.#loop.outcomes;
    return this.isWaitingForSpace ? parked.length + pending.filter(needsSpace).length : 0;
  }

  /** Returns the outcomes for the next commit, reduced to its level of detail. */
  nextOutcomes(): Outcome[] {
    const { detail } = this.level;
    const { pending } = this.#loop.outcomes;
    const next = detail === 'bare' ? pending.sort(byUrgency).slice(0, 1) : pending;
    return next.map((outcome) => withDetail(outcome, detail));
  }

  /** Lets a reduced commit use the store's reserved space, and records its success. */
  async commit(commit: Commit, send: () => Promise<CommitResult>): Promise<CommitResult> {
    const { batch, claim } = commit;
    const { detail } = this.level;
    if (detail === 'short' && batch.bytes > 0) commit.options = permanentReserve;
    if (detail === 'bare') commit.options = reserveFor(batch, claim.outcomes);
    const result = await send();
    if (result.kind === 'committed') {
      this.#raiseLevel(result.stored);
      if (this.isWaitingForSpace) this.#resume(result.stored);
    }
    return result;
  }

  /** Lowers the level of detail after a full store's `rejection`, or parks outcomes at the lowest. */
  handleRejection(rejection: unknown): void {
    const commitsLeft = this.#loop.outcomes.pending.length;
    switch (this.level.detail) {
      case 'whole':
        this.level = { detail: 'short', rejection };
        break;
      case 'short':
        this.level = { detail: 'bare', rejection, commitsLeft };
        break;
      case 'bare':
        this.reset();
        this.#park(rejection);
    }
  }

  /** Makes the next commit try to store everything again. */
  reset(): void {
    this.level = whole;
  }

  /** Schedules the retry of one parked outcome. No event announces that the store has space. */
  scheduleRetry(): void {
    this.#retry.wake(fullStoreRetryMs);
  }

  /** Moves back towards `whole` after a successful commit, and reports any result that it lost. */
  #raiseLevel(stored: readonly Outcome[]): void {
    const { level } = this;
    if (level.detail === 'whole') return;
    if (stored.some((outcome) => losesResult(outcome, level.detail)))
      this.#report('result', level.rejection);
    const staysBare = level.detail === 'bare' && level.commitsLeft > 1;
    this.level = staysBare ? { ...level, commitsLeft: level.commitsLeft - 1 } : whole;
  }

  /** Parks the outcomes that need space. Throws if there is none, because parking cannot help. */
  #park(rejection: unknown): void {
    const { outcomes } = this.#loop;
    if (!outcomes.pending.some(needsSpace)) throw rejection;
    if (!this.isWaitingForSpace) this.#report('attempts', rejection);
    this.isWaitingForSpace = true;
    // A closing worker leaves its parked outcomes to crash recovery by another worker.
    if (this.#parts.closing.aborted) outcomes.pending = outcomes.pending.map(withoutSnooze);
    outcomes.park(needsSpace);
  }

  /** Retries all parked outcomes if the store had space for one of the `stored` ones. */
  #resume(stored: readonly Outcome[]): void {
    const { outcomes } = this.#loop;
    if (stored.some(needsSpace)) {
      outcomes.unpark();
      this.#loop.wake();
    }
    this.isWaitingForSpace = outcomes.parked.length > 0 || outcomes.pending.some(needsSpace);
  }

  #report(consequence: 'result' | 'attempts', rejection: unknown): void {
    const { jobStore, presence } = this.#parts;
    presence.report(fullStoreError(jobStore, consequence, rejection));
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
 * Sorts the outcomes that need no space first, so that those that free space do not wait behind
 * one that does not fit. Among equals, completed jobs go first.
 */
function byUrgency(a: Outcome, b: Outcome): number {
  if (needsSpace(a) !== needsSpace(b)) return needsSpace(a) ? 1 : -1;
  if (!a.isCompleted === !b.isCompleted) return 0;
  return a.isCompleted ? -1 : 1;
}
