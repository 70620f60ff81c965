/**
 * The time that a test skips, with fake timers that otherwise advance by themselves. Vitest and
 * Sinon call them `shouldAdvanceTime`, Jest `advanceTimers`. Other fake timers are left alone.
 */
import type { Cancel } from './real-timers.js';

/** What all three keep in their fake `setTimeout`. */
interface FakeClock {
  /** The real timer that advances it. */
  readonly attachedInterval?: unknown;
  hrtime(): [number, number];
  setTimeout(callback: () => void, delayMs: number): unknown;
  clearTimeout(timeout: unknown): void;
}

/** By default, such a clock catches up with the real one in steps of this length. */
const stepMs = 20;

function advancingClock(): FakeClock | undefined {
  const { clock } = globalThis.setTimeout as { readonly clock?: FakeClock };
  return clock?.attachedInterval === undefined ? undefined : clock;
}

/** Whether a test has replaced a global timer that other packages may need. */
export function areTimersFake(): boolean {
  const timers = [globalThis.setTimeout, globalThis.setImmediate, process.nextTick];
  // The marks of Sinon, of Jest's legacy timers, and of node:test.
  const isFake = (timer: { readonly name: string }): boolean =>
    'clock' in timer || '_isMockFunction' in timer || timer.name.startsWith('bound #');
  return timers.some((timer) => timer !== undefined && isFake(timer));
}

export class FakeTime {
  #clock: FakeClock | undefined;
  #fakeMs = 0;
  #realMs = 0;
  /** Real time that the fake clock has yet to catch up with. That is no skip. */
  #behindMs = 0;

  /** Whether such a clock is installed now. */
  get isActive(): boolean {
    return advancingClock() !== undefined;
  }

  /** How much time was skipped since the last call. `realMs` is the real time. */
  takeSkippedMs(realMs: number): number {
    const clock = advancingClock();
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

  /** Calls back when the fake clock has advanced so far, if there is one. */
  afterDelay(delayMs: number, callback: () => void): Cancel | undefined {
    const clock = advancingClock();
    const timeout = clock?.setTimeout(callback, Math.min(Math.ceil(delayMs), 2 ** 31 - 1));
    return clock && (() => clock.clearTimeout(timeout));
  }
}
