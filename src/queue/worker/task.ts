/** A step that runs when it is woken, one run at a time, and again after an error. */

import { after, afterReal, type Cancel, nowMs, pause } from '../../feature/ambient.js';
import { ExponentialBackoff } from '../../time/backoff.js';

/** A long wait checks the wall clock at this interval, because that may jump. It calls no store. */
const glanceMs = 60_000;
const dayMs = 86_400_000;

export const pauses = { min: 50, max: 5_000 } as const;

/** What the tasks of a worker share. */
export interface Scope {
  /** Ends all of them. */
  readonly signal: AbortSignal;
  readonly report: (error: unknown) => void;
}

export class Task {
  readonly #step: () => Promise<void>;
  readonly #scope: Scope;
  readonly #backoff = new ExponentialBackoff(pauses);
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
        this.#backoff.reset();
      } catch (error) {
        if (!signal.aborted) report(error);
        this.#isWanted = true;
        await pause(this.#backoff.next(), signal);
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
  const backoff = new ExponentialBackoff(pauses);
  do {
    try {
      await step();
      return;
    } catch (error) {
      if (!signal.aborted) report(error);
      await pause(backoff.next(), signal);
    }
  } while (!signal.aborted);
}
