/**
 * Limits how many jobs a job queue worker starts while many others are stuck in a full store. A job
 * is stuck if there is no space to record its outcome, such as a failure, so that it stays active.
 *
 * Starting jobs at full speed would leave the whole backlog active during an outage that makes them
 * fail. Starting none would stall the queue after the outage, because only a completed job frees
 * space. The worker therefore starts one job at a growing interval, and two more for each job that
 * frees its space.
 */

import { ExponentialBackoff } from '../../../base/time/backoff.ts';
import { type Cancel, startRealTimer } from '../../shared/ambient.ts';

/** The throttle applies when this many jobs are waiting for space. */
const stuckJobs = 32;

/**
 * The range of the interval between starts. The maximum is long because each job that stays active
 * takes a few bytes of the store's reserved space.
 */
const intervalsMs = { min: 1_000, max: 300_000 } as const;

interface ThrottleOptions {
  readonly concurrency: number;
  readonly signal: AbortSignal;
  /** Called when the interval has passed, and a job may start. */
  readonly onDue: () => void;
}

export class Throttle {
  /** How many jobs may start. `Infinity` while the throttle does not apply. */
  starts: number = Infinity;
  readonly #options: ThrottleOptions;
  readonly #intervals = new ExponentialBackoff(intervalsMs);
  #cancelTimer: Cancel | undefined;

  constructor(options: ThrottleOptions) {
    this.#options = options;
    options.signal.addEventListener('abort', () => this.#cancelTimer?.());
  }

  /** Returns how many jobs may start now. If that is 0, `onDue` is called later. */
  allowance(jobsWaitingForSpace: number): number {
    if (jobsWaitingForSpace < stuckJobs) this.#release();
    else if (this.starts === Infinity) this.starts = 0;
    if (this.starts === 0 && !this.#options.signal.aborted) {
      this.#cancelTimer ??= startRealTimer(this.#intervals.next(), () => {
        this.#cancelTimer = undefined;
        this.starts ||= 1;
        this.#options.onDue();
      });
    }
    return this.starts;
  }

  recordStart(): void {
    this.starts = Math.max(0, this.starts - 1);
  }

  /** Records a job that has freed its space while the throttle applies, which lets two more start. */
  recordFreedSpace(): void {
    this.starts = Math.min(this.starts + 2, Math.max(stuckJobs, this.#options.concurrency));
  }

  #release(): void {
    this.starts = Infinity;
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    this.#intervals.reset();
  }
}
