/**
 * The simulator's clock and event queue. Virtual time does not advance while code runs; instead it
 * jumps straight to the next timer that is due. The simulator uses no real clock.
 *
 * Timers that are due at the same time fire in the order in which they were set, which keeps runs
 * deterministic.
 */
import type { Clock, Timer } from '../../base/time/clock.ts';
import { DueHeap } from '../../base/time/due-heap.ts';

/**
 * A scheduled timer. Disposing of it clears `run`, and the heap drops it when it reaches the top.
 */
class ScheduledTimer implements Disposable {
  readonly dueMs: number;
  readonly sequence: number;
  run: (() => void) | undefined;

  constructor(dueMs: number, sequence: number, run: () => void) {
    this.dueMs = dueMs;
    this.sequence = sequence;
    this.run = run;
  }

  [Symbol.dispose](): void {
    this.run = undefined;
  }
}

export class VirtualTime implements Clock {
  readonly #heap = new DueHeap<ScheduledTimer>();
  #nowMs = 0;
  #sequence = 0;

  nowMs(): number {
    return this.#nowMs;
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    if (!(delayMs >= 0))
      throw new RangeError(`A timer's delay must be at least 0 ms, but was ${delayMs}.`);
    const timer = new ScheduledTimer(this.#nowMs + delayMs, this.#sequence, callback);
    this.#sequence += 1;
    this.#heap.push(timer);
    return timer;
  }

  /** The time at which the next timer is due, or `Infinity` if there is none. */
  get nextMs(): number {
    for (;;) {
      const first = this.#heap.first;
      if (first === undefined) return Number.POSITIVE_INFINITY;
      if (first.run !== undefined) return first.dueMs;
      this.#heap.pop();
    }
  }

  /** Moves the clock forward to `ms` without firing timers. The caller must not pass `nextMs`. */
  advanceTo(ms: number): void {
    if (ms > this.#nowMs) this.#nowMs = ms;
  }

  /** Advances to the next timer and fires it. Returns false if no timer is set. */
  runNext(): boolean {
    if (this.nextMs === Number.POSITIVE_INFINITY) return false;
    const next = this.#heap.pop();
    if (next === undefined) return false;
    this.advanceTo(next.dueMs);
    const { run } = next;
    next.run = undefined;
    run?.();
    return true;
  }
}

/** The clock of one node, derived from virtual time. It can run fast or slow, and it can jump. */
export class LocalClock {
  readonly #time: VirtualTime;
  readonly #rate: number;
  #jumpedMs = 0;

  constructor(time: VirtualTime, rate: number) {
    this.#time = time;
    this.#rate = rate;
  }

  nowMs(): number {
    return this.#time.nowMs() * this.#rate + this.#jumpedMs;
  }

  jump(byMs: number): void {
    this.#jumpedMs += byMs;
  }

  /** Converts a duration on this clock to virtual time. */
  trueMs(ms: number): number {
    return ms / this.#rate;
  }
}
