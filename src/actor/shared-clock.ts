/**
 * The clock that all actors of a supervisor share. It normally shows the system's monotonic time.
 * It can also be slowed down, for the cluster's slow-motion mode, or follow a test's fake timers
 * when they skip ahead.
 *
 * The clock's rate and offset (its `Pace`) are in shared memory, protected by a sequence lock with
 * a single writer. All threads therefore switch pace at the same moment. Otherwise their clocks
 * would drift apart, and Raft's read leases would be unsafe (`raft/reads/lease.ts`).
 */

import { advanceSequence, isSequenceUnchanged } from '../base/memory/fences.ts';
import {
  type Cancel,
  type Clock,
  freezes,
  systemClock,
  type Timer,
  type TimerOptions,
} from '../base/time/clock.ts';
import { FakeTime } from '../base/time/fake-time.ts';

const sequenceBytes = 8;

/**
 * The mapping from system time to this clock's time. At system time `sinceMs` the clock showed
 * `shownMs`, and it has run `slowness` times slower since then.
 */
interface Pace {
  readonly sinceMs: number;
  readonly shownMs: number;
  readonly slowness: number;
}

/**
 * The longest that a timer sleeps on a slowed clock before rechecking, as the clock may speed up.
 */
const recheckMs = 50;

export function allocateClock(): SharedArrayBuffer {
  return new SharedArrayBuffer(sequenceBytes + 3 * Float64Array.BYTES_PER_ELEMENT);
}

export class SharedClock implements Clock {
  /** The sequence lock: odd while the pace is being changed, and 0 if it has never changed. */
  readonly #sequence: Int32Array;
  readonly #values: Float64Array;
  #fakeTime: FakeTime | undefined;
  /** The system time at which `nowMs` was last called. */
  #systemMs = 0;
  /** The total time that this thread has been frozen, in system time and in this clock's time. */
  readonly #frozen = { realMs: 0, shownMs: 0 };

  /**
   * A variant of this clock for timeouts, which stops while the process is frozen, for example by a
   * debugger. It corresponds to `timeoutClock` for the system clock.
   */
  readonly forLimits: Clock = {
    nowMs: () => {
      const shownMs = this.nowMs();
      const frozen = this.#frozen;
      const realMs = freezes.frozenMs(this.#systemMs);
      if (realMs > frozen.realMs) frozen.shownMs += (realMs - frozen.realMs) / this.slowness;
      frozen.realMs = realMs;
      return shownMs - frozen.shownMs;
    },
    setTimer: (delayMs, callback, options) => this.setTimer(delayMs, callback, options),
    steady: this,
  };

  constructor(memory: SharedArrayBuffer) {
    this.#sequence = new Int32Array(memory, 0, 1);
    this.#values = new Float64Array(memory, sequenceBytes);
  }

  /** How many times slower than the system clock this clock runs. */
  get slowness(): number {
    return this.#pace().slowness;
  }

  /**
   * Sets the slowdown factor, which must be at least 1. Only the supervisor's thread may call this.
   */
  slowDown(slowness: number): void {
    const sinceMs = systemClock.nowMs();
    this.#change({ sinceMs, shownMs: shownAt(sinceMs, this.#pace()), slowness });
  }

  /**
   * Makes this clock advance when a test skips time with fake timers. Only the supervisor's thread
   * may call this, and only if the actors run in that thread, because other threads could not keep
   * up.
   */
  followFakeTime(): void {
    this.#fakeTime = new FakeTime();
  }

  /** Whether a test's fake timers can currently skip time on this clock. */
  get canSkip(): boolean {
    return this.#fakeTime?.isActive ?? false;
  }

  nowMs(): number {
    const nowMs = systemClock.nowMs();
    this.#systemMs = nowMs;
    const skippedMs = this.#fakeTime?.takeSkippedMs(nowMs) ?? 0;
    if (skippedMs > 0) {
      const pace = this.#pace();
      this.#change({ ...pace, shownMs: pace.shownMs + skippedMs / pace.slowness });
    }
    return Atomics.load(this.#sequence, 0) === 0 ? nowMs : shownAt(nowMs, this.#pace());
  }

  setTimer(delayMs: number, callback: () => void, options?: TimerOptions): Timer {
    return new SharedTimer({ clock: this, fakeTime: this.#fakeTime, delayMs, callback, options });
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
      const isConsistent = (before & 1) === 0 && isSequenceUnchanged(this.#sequence, 0, before);
      if (isConsistent) return { sinceMs, shownMs, slowness };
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

/**
 * A timer on a `SharedClock`. It sets system timers until the shared clock reaches the due time.
 */
class SharedTimer implements Disposable {
  readonly #setup: SharedTimerSetup;
  readonly #clock: Clock;
  readonly #dueMs: number;
  #timer: Timer | undefined;
  /** Cancels the duplicate of `#timer` on the test's fake clock. Whichever fires first is used. */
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
    const delayMs = slowness === 1 ? leftMs : Math.min(leftMs * slowness, recheckMs);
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
