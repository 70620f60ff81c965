/**
 * Virtual time: it stands still while something happens and jumps to what comes next.
 *
 * Timers that are due at the same moment run in the order in which they were set. The simulator has
 * no other clock.
 */
import { type Clock, nextTick, type Timer } from '../../base/time/clock.js';
import { DueHeap } from '../../base/time/due-heap.js';

class Appointment implements Disposable {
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
  readonly #heap = new DueHeap<Appointment>();
  #nowMs = 0;
  #sequence = 0;

  nowMs(): number {
    return this.#nowMs;
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    if (!(delayMs >= 0)) throw new RangeError(`a timer of ${delayMs} ms; expected ms >= 0`);
    const appointment = new Appointment(this.#nowMs + delayMs, this.#sequence, callback);
    this.#sequence += 1;
    this.#heap.push(appointment);
    return appointment;
  }

  /** When something is due next; `Infinity` if nothing is. */
  get nextMs(): number {
    for (;;) {
      const first = this.#heap.first;
      if (first === undefined) return Number.POSITIVE_INFINITY;
      if (first.run !== undefined) return first.dueMs;
      this.#heap.pop();
    }
  }

  /** Lets time pass up to `ms`, but not beyond what is due next. */
  advanceTo(ms: number): void {
    if (ms > this.#nowMs) this.#nowMs = ms;
  }

  /** Does the one thing that is due next, at its time. False if nothing is set. */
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

/** The clock of one node: it may run too fast or too slow, and it may jump. */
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

  /** The true time that passes while this clock counts `ms`. */
  trueMs(ms: number): number {
    return ms / this.#rate;
  }
}

/** Resolves when no promise is left that can settle: ticks of Node.js come after all of these. */
export function untilSettled(): Promise<void> {
  return new Promise((resolve) => {
    nextTick(resolve);
  });
}
