/**
 * The scheduling primitive behind a job queue worker's main loop (`claim-loop.ts`) and its
 * background work.
 *
 * A `Task` wraps an async step, and runs it when woken, either immediately or on a timer. Runs
 * never overlap, and any wake-ups during a run cause exactly one more. If the step throws, the
 * error is reported and the step is retried with backoff. `retryUntilDone` gives a one-off
 * operation the same retries. Both stop when the signal of their `TaskScope` aborts.
 */

import { ExponentialBackoff } from '../../../base/time/backoff.ts';
import { type Cancel, nowMs, pause, startRealTimer, startTimer } from '../../shared/ambient.ts';
import { isStoreFull } from '../changes.ts';

/**
 * A long wait re-reads the wall clock at this interval, because the clock may jump. The check does
 * not call the store.
 */
const clockCheckMs = 60_000;
const dayMs = 86_400_000;

const pauses = { min: 50, max: 5_000 } as const;

/** No event announces free space, so a write that a full store rejected is retried this often. */
export const fullStoreRetryMs = 500;

/** The lifetime and error reporting that the tasks of a worker share. */
export interface TaskScope {
  /** Stops all the tasks when aborted. */
  readonly signal: AbortSignal;
  readonly report: (error: unknown) => void;
}

/**
 * The pauses between the attempts of a failing step. While the store is full, the pause stays
 * short so that work resumes promptly, and only the first rejection is reported.
 */
export class Retries {
  readonly #backoff = new ExponentialBackoff(pauses);
  #isStoreFull = false;

  /** Records a failure, and returns whether to report it. */
  recordFailure(error: unknown): boolean {
    const wasStoreFull = this.#isStoreFull;
    this.#isStoreFull = isStoreFull(error);
    return !(wasStoreFull && this.#isStoreFull);
  }

  pause(signal: AbortSignal): Promise<void> {
    const pauseMs = this.#backoff.next();
    return pause(this.#isStoreFull ? Math.min(pauseMs, fullStoreRetryMs) : pauseMs, signal);
  }

  reset(): void {
    this.#backoff.reset();
    this.#isStoreFull = false;
  }
}

export class Task {
  readonly #step: () => Promise<void>;
  readonly #scope: TaskScope;
  readonly #retries = new Retries();
  #isWanted = false;
  #isRunning = false;
  #cancelTimer: Cancel | undefined;
  #deadline: Cancel | undefined;
  #alarms: Cancel[] = [];

  constructor(scope: TaskScope, step: () => Promise<void>) {
    this.#step = step;
    this.#scope = scope;
    scope.signal.addEventListener('abort', () => {
      this.cancelDelayedWake();
      this.#deadline?.();
      for (const cancel of this.#alarms) cancel();
    });
  }

  /**
   * Requests a run that starts after this call: immediately, or within about `delayMs`. If a
   * delayed wake-up is already pending, that one is kept.
   */
  wake(delayMs = 0): void {
    if (this.#scope.signal.aborted) return;
    if (delayMs > 0) {
      this.#cancelTimer ??= startRealTimer(delayMs, () => this.wake());
      return;
    }
    this.#isWanted = true;
    if (!this.#isRunning) void this.#run();
  }

  /** Cancels the delayed wake-up, if one is pending. */
  cancelDelayedWake(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
  }

  /**
   * Wakes the task at a wall-clock time, replacing any time that was set before. `Infinity` only
   * cancels.
   */
  wakeAt(timeMs: number): void {
    for (const cancel of this.#alarms) cancel();
    if (this.#scope.signal.aborted || timeMs === Infinity) return;
    const leftMs = timeMs - nowMs();
    const recheck = (): void => this.wakeAt(timeMs);
    // The first timer follows fake timers in a user's tests. The real one still fires if those are
    // removed.
    if (leftMs > 0)
      this.#alarms = [
        startTimer(leftMs, recheck),
        startRealTimer(Math.min(leftMs, clockCheckMs), recheck),
      ];
    else this.wake();
  }

  /** Like `wakeAt`, but the wait does not get longer if the clock is set back in the meantime. */
  wakeBy(timeMs: number): void {
    this.wakeAt(timeMs);
    const leftMs = Math.min(timeMs - nowMs(), dayMs);
    this.#deadline?.();
    if (leftMs > 0 && !this.#scope.signal.aborted) {
      this.#deadline = startRealTimer(leftMs, () => nowMs() < timeMs && this.wake());
    }
  }

  async #run(): Promise<void> {
    const { signal, report } = this.#scope;
    this.#isRunning = true;
    // Yield once, so that wake-ups in the same tick share a run. Handlers that finish together then
    // get one commit.
    await undefined;
    while (this.#isWanted && !signal.aborted) {
      this.#isWanted = false;
      this.cancelDelayedWake();
      try {
        await this.#step();
        this.#retries.reset();
      } catch (error) {
        if (this.#retries.recordFailure(error) && !signal.aborted) report(error);
        this.#isWanted = true;
        await this.#retries.pause(signal);
      }
    }
    this.#isRunning = false;
  }
}

/** Retries `step` with backoff until it succeeds or the scope's signal aborts. Never rejects. */
export async function retryUntilDone(
  { signal, report }: TaskScope,
  step: () => Promise<unknown>,
): Promise<void> {
  const retries = new Retries();
  do {
    try {
      await step();
      return;
    } catch (error) {
      if (retries.recordFailure(error) && !signal.aborted) report(error);
      await retries.pause(signal);
    }
  } while (!signal.aborted);
}
