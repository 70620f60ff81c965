/**
 * Measures how much time a test skips with fake timers, so that balsa, whose own clock is real, can
 * follow those jumps.
 *
 * This applies only to fake timers that also advance automatically with real time
 * (`shouldAdvanceTime` in Vitest and Sinon, `advanceTimers` in Jest). Other fake timers are
 * ignored. Skipped time is the amount by which the fake clock has advanced further than the real
 * one.
 */
import type { Cancel } from './real-timers.ts';

/** The clock object that Vitest, Sinon and Jest all attach to their fake `setTimeout`. */
interface FakeClock {
  /** The real interval timer that advances the fake clock automatically. */
  readonly attachedInterval?: unknown;
  hrtime(): [number, number];
  setTimeout(callback: () => void, delayMs: number): unknown;
  clearTimeout(timeout: unknown): void;
}

/** By default, an auto-advancing fake clock catches up with real time in steps of this length. */
const stepMs = 20;

function advancingClock(): FakeClock | undefined {
  const { clock } = globalThis.setTimeout as { readonly clock?: FakeClock };
  return clock?.attachedInterval === undefined ? undefined : clock;
}

/** Whether a test has replaced a global timer that other packages may need. */
export function areTimersFake(): boolean {
  const timers = [globalThis.setTimeout, globalThis.setImmediate, process.nextTick];
  // These are the markers of Sinon, Jest's legacy timers and node:test, respectively.
  const isFake = (timer: { readonly name: string }): boolean =>
    'clock' in timer || '_isMockFunction' in timer || timer.name.startsWith('bound #');
  return timers.some((timer) => timer !== undefined && isFake(timer));
}

export class FakeTime {
  #clock: FakeClock | undefined;
  #fakeMs = 0;
  #realMs = 0;
  /**
   * The real time that the fake clock has not caught up with yet. Catching up does not count as
   * skipping.
   */
  #behindMs = 0;

  /** Whether an auto-advancing fake clock is currently installed. */
  get isActive(): boolean {
    return advancingClock() !== undefined;
  }

  /**
   * Returns the milliseconds skipped since the previous call. `realMs` is the current real time.
   */
  takeSkippedMs(realMs: number): number {
    // Every reading of the time comes here, and the timers are nearly always real.
    const clock = 'clock' in globalThis.setTimeout ? advancingClock() : undefined;
    const isKnown = clock === this.#clock;
    this.#clock = clock;
    if (clock === undefined) return 0;
    const [seconds, nanoseconds] = clock.hrtime();
    const fakeMs = seconds * 1_000 + nanoseconds / 1_000_000;
    const aheadMs = fakeMs - this.#fakeMs - (realMs - this.#realMs) - this.#behindMs;
    this.#fakeMs = fakeMs;
    this.#realMs = realMs;
    this.#behindMs = isKnown ? Math.min(Math.max(0, -aheadMs), stepMs) : 0;
    return isKnown ? Math.max(0, aheadMs) : 0;
  }

  /**
   * Sets a timer on the fake clock. Returns `undefined` if no auto-advancing fake clock is
   * installed.
   */
  afterDelay(delayMs: number, callback: () => void): Cancel | undefined {
    const clock = advancingClock();
    const timeout = clock?.setTimeout(callback, Math.min(Math.ceil(delayMs), 2 ** 31 - 1));
    return clock && (() => clock.clearTimeout(timeout));
  }
}
