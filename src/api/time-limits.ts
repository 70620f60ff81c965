/**
 * Time limits that nearly always end before they are due. Setting and clearing a timer of Node.js
 * for each would be a large part of a short call. So one timer looks at all of them every few ms,
 * as long as there are any.
 */
import type { Clock, Timer } from '../time/clock.js';

/** The process lives at most this much longer than its last limit. */
const lookMs = 5;

export class TimeLimits implements Pick<Clock, 'setTimer'>, Disposable {
  readonly #clock: Clock;
  readonly #limits = new Set<Limit>();
  #timer: Timer | undefined;
  /** When the timer is due. */
  #lookAtMs = Number.POSITIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** As `Clock.setTimer`. It keeps the process alive. */
  setTimer(delayMs: number, callback: () => void): Timer {
    const nowMs = this.#clock.nowMs();
    const limit = new Limit(this.#limits, nowMs + delayMs, callback);
    this.#limits.add(limit);
    this.#lookWithin(delayMs, nowMs);
    return limit;
  }

  /** Drops all limits. */
  [Symbol.dispose](): void {
    this.#limits.clear();
    this.#timer?.[Symbol.dispose]();
    this.#lookAtMs = Number.POSITIVE_INFINITY;
  }

  #lookWithin(delayMs: number, nowMs: number): void {
    const waitMs = Math.min(delayMs, lookMs);
    if (nowMs + waitMs >= this.#lookAtMs) return;
    this.#lookAtMs = nowMs + waitMs;
    this.#timer?.[Symbol.dispose]();
    this.#timer = this.#clock.setTimer(waitMs, this.#look);
  }

  readonly #look = (): void => {
    const nowMs = this.#clock.nowMs();
    this.#lookAtMs = Number.POSITIVE_INFINITY;
    let nextMs = Number.POSITIVE_INFINITY;
    for (const limit of this.#limits) {
      if (limit.dueMs > nowMs) nextMs = Math.min(nextMs, limit.dueMs);
      else if (this.#limits.delete(limit)) limit.callback();
    }
    if (nextMs < Number.POSITIVE_INFINITY) this.#lookWithin(Math.ceil(nextMs - nowMs), nowMs);
  };
}

class Limit implements Timer {
  readonly dueMs: number;
  readonly callback: () => void;
  readonly #all: Set<Limit>;

  constructor(all: Set<Limit>, dueMs: number, callback: () => void) {
    this.#all = all;
    this.dueMs = dueMs;
    this.callback = callback;
  }

  [Symbol.dispose](): void {
    this.#all.delete(this);
  }
}
