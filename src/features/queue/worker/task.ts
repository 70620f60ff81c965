/** A step that runs when it is woken, one run at a time, and again after an error. */

import { ExponentialBackoff } from '../../../base/time/backoff.js';
import { after, afterReal, type Cancel, nowMs, pause } from '../../shared/ambient.js';
import { isStoreFull } from '../changes.js';

/** A long wait checks the wall clock at this interval, because that may jump. It calls no store. */
const glanceMs = 60_000;
const dayMs = 86_400_000;

const pauses = { min: 50, max: 5_000 } as const;

/** No event announces free space, so a write that a full store rejected is retried this often. */
export const fullStoreRetryMs = 500;

/** What the tasks of a worker share. */
export interface Scope {
  /** Ends all of them. */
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
  noteFailure(error: unknown): boolean {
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
  readonly #scope: Scope;
  readonly #retries = new Retries();
  #isWanted = false;
  #isRunning = false;
  #soon: Cancel | undefined;
  #deadline: Cancel | undefined;
  #alarms: Cancel[] = [];

  constructor(scope: Scope, step: () => Promise<void>) {
    this.#step = step;
    this.#scope = scope;
    scope.signal.addEventListener('abort', () => {
      this.#soon?.();
      this.#deadline?.();
      for (const cancel of this.#alarms) cancel();
    });
  }

  /** The step begins after this call: at once, or within about `delayMs`. */
  wake(delayMs = 0): void {
    if (this.#scope.signal.aborted) return;
    if (delayMs > 0) {
      this.#soon ??= afterReal(delayMs, () => this.wake());
      return;
    }
    this.#isWanted = true;
    if (!this.#isRunning) void this.#run();
  }

  /** Wakes it at a time of the program's clock, and no longer at the time given before. */
  wakeAt(timeMs: number): void {
    for (const cancel of this.#alarms) cancel();
    if (this.#scope.signal.aborted || timeMs === Infinity) return;
    const leftMs = timeMs - nowMs();
    const look = (): void => this.wakeAt(timeMs);
    // The real one also outlasts fake timers that are removed.
    if (leftMs > 0)
      this.#alarms = [after(leftMs, look), afterReal(Math.min(leftMs, glanceMs), look)];
    else this.wake();
  }

  /** The same, but a clock that is set back meanwhile does not lengthen the wait. */
  wakeBy(timeMs: number): void {
    this.wakeAt(timeMs);
    const leftMs = Math.min(timeMs - nowMs(), dayMs);
    this.#deadline?.();
    if (leftMs > 0 && !this.#scope.signal.aborted) {
      this.#deadline = afterReal(leftMs, () => nowMs() < timeMs && this.wake());
    }
  }

  async #run(): Promise<void> {
    const { signal, report } = this.#scope;
    this.#isRunning = true;
    // Handlers that end together get one commit.
    await undefined;
    while (this.#isWanted && !signal.aborted) {
      this.#isWanted = false;
      this.#soon?.();
      this.#soon = undefined;
      try {
        await this.#step();
        this.#retries.reset();
      } catch (error) {
        if (this.#retries.noteFailure(error) && !signal.aborted) report(error);
        this.#isWanted = true;
        await this.#retries.pause(signal);
      }
    }
    this.#isRunning = false;
  }
}

/** Repeats a step until it has succeeded, or the scope has ended. Never rejects. */
export async function persist(
  { signal, report }: Scope,
  step: () => Promise<unknown>,
): Promise<void> {
  const retries = new Retries();
  do {
    try {
      await step();
      return;
    } catch (error) {
      if (retries.noteFailure(error) && !signal.aborted) report(error);
      await retries.pause(signal);
    }
  } while (!signal.aborted);
}
