/**
 * The one timer with which a thread's `Loop` meets the deadlines of all its actors. The loop calls
 * `set` after every run with the earliest deadline, and checks which actors are due when it fires.
 *
 * The timer never fires late, but it may fire early. Deadlines mostly move forward, and firing once
 * in vain is cheaper than moving the timer on every run.
 */
import type { Clock, Timer } from '../base/time/clock.ts';

/** The deadline of an actor that has none. */
export const never: number = Number.POSITIVE_INFINITY;

export class DeadlineTimer {
  readonly #clock: Clock;
  readonly #onFire: () => void;
  /** The time at which `#timer` fires, or `never` if it has fired or was cancelled. */
  #firesAtMs = never;
  #timer: Timer | undefined;

  constructor(clock: Clock, onFire: () => void) {
    this.#clock = clock;
    this.#onFire = onFire;
  }

  /** Makes the timer fire at `dueMs` or earlier. `never` cancels it. */
  set(dueMs: number): void {
    if (dueMs === never) {
      if (this.#firesAtMs !== never) this.#cancel();
    } else if (dueMs < this.#firesAtMs) {
      this.#cancel();
      this.#firesAtMs = dueMs;
      const delayMs = Math.max(0, dueMs - this.#clock.nowMs());
      this.#timer = this.#clock.setTimer(delayMs, this.#fire, { keepsAlive: false });
    }
  }

  #cancel(): void {
    this.#timer?.[Symbol.dispose]();
    this.#firesAtMs = never;
  }

  readonly #fire = (): void => {
    this.#firesAtMs = never;
    this.#onFire();
  };
}
