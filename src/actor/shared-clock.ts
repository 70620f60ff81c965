/**
 * The time of all actors of a process. It is that of the machine, until somebody slows it down.
 *
 * The pace is in shared memory. So all actors change it at the same moment, and their clocks never
 * drift apart, which leases count on (`raft/reads/lease.ts`).
 */

import { advanceSequence, isSequenceKept } from '../base/memory/fences.js';
import {
  type Cancel,
  type Clock,
  freezes,
  systemClock,
  type Timer,
  type TimerOptions,
} from '../base/time/clock.js';
import { FakeTime } from '../base/time/fake-time.js';

const sequenceBytes = 8;

/** When the pace began, what this clock showed then, and how many times slower it has run since. */
interface Pace {
  readonly sinceMs: number;
  readonly shownMs: number;
  readonly slowness: number;
}

/** Waits of a slow clock are cut into pieces of this length, because it may get faster. */
const lookEveryMs = 50;

export function allocateClock(): SharedArrayBuffer {
  return new SharedArrayBuffer(sequenceBytes + 3 * Float64Array.BYTES_PER_ELEMENT);
}

export class SharedClock implements Clock {
  /** Counts changes: odd while one is under way, and 0 as long as there was none. */
  readonly #sequence: Int32Array;
  readonly #values: Float64Array;
  #fakeTime: FakeTime | undefined;
  /** The freezes of this thread so far, by the clock of the machine and by this one. */
  readonly #frozen = { realMs: 0, shownMs: 0 };

  /** The same clock for time limits, as `limitClock` is for the machine. */
  readonly forLimits: Clock = {
    nowMs: () => {
      const nowMs = systemClock.nowMs();
      const frozen = this.#frozen;
      const realMs = freezes.frozenMs(nowMs);
      if (realMs > frozen.realMs) frozen.shownMs += (realMs - frozen.realMs) / this.slowness;
      frozen.realMs = realMs;
      return this.#shownAt(nowMs) - frozen.shownMs;
    },
    setTimer: (delayMs, callback, options) => this.setTimer(delayMs, callback, options),
    steady: this,
  };

  constructor(memory: SharedArrayBuffer) {
    this.#sequence = new Int32Array(memory, 0, 1);
    this.#values = new Float64Array(memory, sequenceBytes);
  }

  /** How many times slower than the machine's clock it runs. */
  get slowness(): number {
    return this.#pace().slowness;
  }

  /** Only the thread that made the space calls this. `slowness` is 1 or more. */
  slowDown(slowness: number): void {
    const sinceMs = systemClock.nowMs();
    this.#change({ sinceMs, shownMs: shownAt(sinceMs, this.#pace()), slowness });
  }

  /**
   * From now on, the time that a test skips passes on this clock, too. Only the thread that made
   * the space calls this, and only if the actors live in it: others could not keep up.
   */
  followFakeTime(): void {
    this.#fakeTime = new FakeTime();
  }

  /** Whether a test can skip time on this clock now. */
  get canSkip(): boolean {
    return this.#fakeTime?.isActive ?? false;
  }

  nowMs(): number {
    return this.#shownAt(systemClock.nowMs());
  }

  setTimer(delayMs: number, callback: () => void, options?: TimerOptions): Timer {
    return new SharedTimer({ clock: this, fakeTime: this.#fakeTime, delayMs, callback, options });
  }

  #shownAt(nowMs: number): number {
    const skippedMs = this.#fakeTime?.takeSkippedMs(nowMs) ?? 0;
    if (skippedMs > 0) {
      const pace = this.#pace();
      this.#change({ ...pace, shownMs: pace.shownMs + skippedMs / pace.slowness });
    }
    return Atomics.load(this.#sequence, 0) === 0 ? nowMs : shownAt(nowMs, this.#pace());
  }

  #change({ sinceMs, shownMs, slowness }: Pace): void {
    advanceSequence(this.#sequence, 0);
    this.#values.set([sinceMs, shownMs, slowness]);
    advanceSequence(this.#sequence, 0);
  }

  #pace(): Pace {
    for (;;) {
      const before = Atomics.load(this.#sequence, 0);
      if (before === 0) return fullSpeed;
      const [sinceMs = 0, shownMs = 0, slowness = 1] = this.#values;
      const isWhole = (before & 1) === 0 && isSequenceKept(this.#sequence, 0, before);
      if (isWhole) return { sinceMs, shownMs, slowness };
    }
  }
}

const fullSpeed: Pace = { sinceMs: 0, shownMs: 0, slowness: 1 };

function shownAt(nowMs: number, { sinceMs, shownMs, slowness }: Pace): number {
  return shownMs + (nowMs - sinceMs) / slowness;
}

interface SharedTimerSetup {
  readonly clock: SharedClock;
  readonly fakeTime: FakeTime | undefined;
  readonly delayMs: number;
  readonly callback: () => void;
  readonly options: TimerOptions | undefined;
}

class SharedTimer implements Disposable {
  readonly #setup: SharedTimerSetup;
  readonly #clock: Clock;
  readonly #dueMs: number;
  #timer: Timer | undefined;
  /** The same timer on a fake clock. The first of the two counts. */
  #cancelFake: Cancel | undefined;

  constructor(setup: SharedTimerSetup) {
    const { clock, delayMs, options } = setup;
    this.#setup = setup;
    this.#clock = options?.keepsAlive === false ? clock : clock.forLimits;
    this.#dueMs = this.#clock.nowMs() + delayMs;
    this.#wait(delayMs);
  }

  [Symbol.dispose](): void {
    this.#timer?.[Symbol.dispose]();
    this.#cancelFake?.();
  }

  #wait(leftMs: number): void {
    const { clock, fakeTime, options } = this.#setup;
    const { slowness } = clock;
    const delayMs = slowness === 1 ? leftMs : Math.min(leftMs * slowness, lookEveryMs);
    this.#timer = systemClock.setTimer(delayMs, this.#fire, options);
    this.#cancelFake = fakeTime?.afterDelay(delayMs, this.#fire);
  }

  readonly #fire = (): void => {
    if (this.#cancelFake !== undefined) this[Symbol.dispose]();
    const leftMs = this.#dueMs - this.#clock.nowMs();
    if (leftMs > 0) this.#wait(leftMs);
    else this.#setup.callback();
  };
}
