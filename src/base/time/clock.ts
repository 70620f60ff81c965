/**
 * Time, as something that is handed in.
 *
 * Whoever waits or measures takes a `Clock`. On threads that is `systemClock`; under virtual time
 * it is one that moves only when told to, which is what makes a run repeatable.
 */
import { Freezes } from './freezes.js';
import { onAbort } from './on-abort.js';
import { afterDelay, afterInput, type Cancel } from './real-timers.js';
import { monotonicMs } from './thread-time.js';

export { afterInput, type Cancel, mainProcess, nextTick, throwLater } from './real-timers.js';

/** A source of time and timers. */
export interface Clock {
  /**
   * Monotonic time in ms, with a fraction. Its zero means nothing, but all threads of one process
   * share it, so times of different threads compare. It never follows a change of the wall clock.
   */
  nowMs(): number;

  /**
   * Calls `callback` once, after at least `delayMs` (ms >= 0, fractions allowed, no upper limit).
   *
   * A pending timer keeps the process alive unless `keepsAlive` is false. Disposing it, also after
   * it fired, means that `callback` is not called any more. Throws a `RangeError` for a delay that
   * is negative or not a number.
   */
  setTimer(delayMs: number, callback: () => void, options?: TimerOptions): Timer;

  /** A variant of a timeout clock that also runs while the process is frozen. */
  readonly steady?: Clock;
}

/** How a timer behaves. */
export interface TimerOptions {
  /**
   * Whether the process stays alive to let the timer fire. Default: true. Somebody waits for such a
   * timer, so it does not count the time in which the process is frozen.
   */
  readonly keepsAlive?: boolean;
  /**
   * Whether it only polls for news that a fault may have lost. A simulation then fires it less
   * often. Default false.
   */
  readonly isPoll?: boolean;
}

/** A timer that was set. Disposing it twice is allowed. */
export type Timer = Disposable;

/** The time of the calendar, in ms since 1970. It may jump. */
export function wallClockMs(): number {
  return Date.now();
}

/** What ends a sleep early. */
export interface Alarms {
  readonly signal?: AbortSignal;
  /** It must not reject. */
  readonly until?: Promise<unknown> | undefined;
}

/** Lets time pass. Never rejects. Resolves to true if `until` came before the end. */
export function sleep(
  clock: Clock,
  delayMs: number,
  { signal, until }: Alarms = {},
): Promise<boolean> {
  if (signal?.aborted) return Promise.resolve(false);
  return new Promise((resolve) => {
    const end = (came: boolean): void => {
      timer[Symbol.dispose]();
      listener?.[Symbol.dispose]();
      resolve(came);
    };
    const interrupt = (): void => end(false);
    const timer = clock.setTimer(delayMs, interrupt);
    const listener = signal && onAbort(signal, interrupt);
    void until?.then(() => end(true));
  });
}

/** The longest delay that `setTimeout` honours; above it, it fires at once (24.8 days). */
const timeoutMsMax = 2 ** 31 - 1;

/** The clock of the machine. Fake timers do not change it. */
export const systemClock: Clock = {
  nowMs: monotonicMs,

  setTimer(delayMs: number, callback: () => void, options: TimerOptions = {}): Timer {
    if (!(delayMs >= 0)) throw new RangeError(`a timer of ${delayMs} ms; expected ms >= 0`);
    return new SystemTimer(delayMs, callback, options.keepsAlive ?? true);
  },
};

/** The freezes of this thread, in the time of `systemClock`. */
export const freezes: Freezes = new Freezes(systemClock.nowMs);

/**
 * The clock for time limits: it stands still while the process is frozen. Its times do not compare
 * with those of other threads.
 */
export const limitClock: Clock = {
  nowMs(): number {
    const nowMs = systemClock.nowMs();
    return nowMs - freezes.frozenMs(nowMs);
  },
  setTimer: systemClock.setTimer,
  steady: systemClock,
};

/** Resolves after the event loop has looked for input. */
export function nextTurn(): Promise<void> {
  return new Promise((resolve) => void afterInput(resolve));
}

class SystemTimer implements Disposable {
  readonly #callback: () => void;
  readonly #keepsAlive: boolean;
  readonly #clock: Clock;
  readonly #dueMs: number;
  /** Absent once the timer has ended. */
  #cancel: Cancel | undefined;

  constructor(delayMs: number, callback: () => void, keepsAlive: boolean) {
    this.#callback = callback;
    this.#keepsAlive = keepsAlive;
    this.#clock = keepsAlive ? limitClock : systemClock;
    this.#dueMs = this.#clock.nowMs() + delayMs;
    if (keepsAlive) freezes.waits += 1;
    this.#arm(delayMs);
  }

  [Symbol.dispose](): void {
    this.#cancel?.();
    this.#end();
  }

  #end(): void {
    if (this.#keepsAlive && this.#cancel !== undefined) freezes.waits -= 1;
    this.#cancel = undefined;
  }

  #arm(delayMs: number): void {
    // setTimeout drops the fraction of a delay.
    const timeoutMs = Math.min(Math.ceil(delayMs), timeoutMsMax);
    this.#cancel = afterDelay(timeoutMs, () => this.#fire(), { ref: this.#keepsAlive });
  }

  #fire(): void {
    // setTimeout counts in whole ms from the last whole ms, so it may be early by almost one.
    const leftMs = this.#dueMs - this.#clock.nowMs();
    if (leftMs > 0) {
      this.#arm(leftMs);
      return;
    }
    this.#end();
    this.#callback();
  }
}
