/**
 * Defines `Clock`, the injectable source of time and timers, and its real implementations.
 *
 * All code that waits or measures time takes a `Clock`. The simulator passes a virtual clock that
 * advances only on command, which makes runs reproducible. There are two real clocks:
 *
 * - `systemClock` reads the machine's monotonic time.
 * - `timeoutClock` is for timeouts. It excludes periods in which the process was frozen (by
 *   SIGSTOP, a debugger or a suspended machine), so that a freeze does not make calls time out.
 *
 * Both ignore the fake timers of test frameworks.
 */
import { Freezes } from './freezes.ts';
import { onAbort } from './on-abort.ts';
import { afterDelay, afterInput, type Cancel } from './real-timers.ts';
import { monotonicMs } from './thread-time.ts';

export { afterInput, type Cancel, mainProcess, nextTick, throwLater } from './real-timers.ts';

/**
 * A source of monotonic time and timers. Functions that have a `clock` option, such as those of
 * `balsa/actor`, accept your own implementation, for example to control time in a test.
 */
export interface Clock {
  /**
   * Returns the monotonic time in milliseconds, with a fractional part. The origin is arbitrary but
   * shared by all threads of a process, so times from different threads are comparable. Changes to
   * the wall clock do not affect it.
   */
  nowMs(): number;

  /**
   * Calls `callback` once, after at least `delayMs` milliseconds. The delay can be fractional or
   * zero, and has no upper limit.
   *
   * A pending timer keeps the process alive unless `keepsAlive` is false. Disposing the timer
   * cancels the callback, and is also allowed after it has fired. Throws a `RangeError` if the
   * delay is negative or not a number.
   */
  setTimer(delayMs: number, callback: () => void, options?: TimerOptions): Timer;

  /**
   * A second clock that keeps counting while the process is suspended. A process can be suspended
   * by SIGSTOP or a debugger, for example. Some clocks leave out that time, including the one with
   * which balsa measures timeouts. Only such clocks should have this property.
   */
  readonly steady?: Clock;
}

/** The options of `Clock.setTimer()`, which schedules a callback like `setTimeout`. */
export interface TimerOptions {
  /**
   * Whether the timer keeps the process alive until it fires, like `ref()` on a Node.js timer. Such
   * a timer also does not count time during which the process is suspended, for example by SIGSTOP
   * or a debugger. Default: true.
   */
  readonly keepsAlive?: boolean | undefined;
  /**
   * Whether the timer only drives a periodic check that guards against a lost notification. In a
   * simulation, balsa's virtual clock fires such timers less often. The real clock ignores this
   * option. Default: false.
   */
  readonly isPoll?: boolean | undefined;
}

/**
 * The handle that `Clock.setTimer()` returns, which cancels the timer when disposed. Disposing it
 * twice is allowed.
 */
export type Timer = Disposable;

/** Returns the wall clock time in milliseconds since 1970. It can jump forwards or backwards. */
export function wallClockMs(): number {
  return Date.now();
}

/** The conditions that end a `sleep` early. */
export interface SleepOptions {
  readonly signal?: AbortSignal | undefined;
  /** Ends the sleep when it resolves. This promise must not reject. */
  readonly until?: Promise<unknown> | undefined;
}

/**
 * Waits for `delayMs`, or until `signal` is aborted or `until` resolves. Resolves to true only if
 * `until` ended the wait. Never rejects.
 */
export function sleep(
  clock: Clock,
  delayMs: number,
  { signal, until }: SleepOptions = {},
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

/**
 * The longest delay that `setTimeout` supports (24.8 days). With a longer delay, it fires
 * immediately.
 */
const timeoutMsMax = 2 ** 31 - 1;

/** The real monotonic clock. Fake timers do not affect it. */
export const systemClock: Clock = {
  nowMs: monotonicMs,

  setTimer(delayMs: number, callback: () => void, options: TimerOptions = {}): Timer {
    if (!(delayMs >= 0))
      throw new RangeError(`A timer's delay must be 0 ms or more, but got ${delayMs}.`);
    return new SystemTimer(delayMs, callback, options.keepsAlive ?? true);
  },
};

/** Tracks how long this thread has been frozen, as measured by `systemClock`. */
export const freezes: Freezes = new Freezes(systemClock.nowMs);

/**
 * The clock for timeouts, which stops while the process is frozen. Its readings are not comparable
 * across threads.
 */
export const timeoutClock: Clock = {
  nowMs(): number {
    const nowMs = systemClock.nowMs();
    return nowMs - freezes.frozenMs(nowMs);
  },
  setTimer: systemClock.setTimer,
  steady: systemClock,
};

/** Resolves after the event loop has polled for I/O, like `setImmediate`. */
export function nextTurn(): Promise<void> {
  return new Promise((resolve) => void afterInput(resolve));
}

class SystemTimer implements Disposable {
  readonly #callback: () => void;
  readonly #keepsAlive: boolean;
  readonly #clock: Clock;
  readonly #dueMs: number;
  /** Cancels the underlying timeout. `undefined` once the timer has fired or been disposed. */
  #cancel: Cancel | undefined;

  constructor(delayMs: number, callback: () => void, keepsAlive: boolean) {
    this.#callback = callback;
    this.#keepsAlive = keepsAlive;
    this.#clock = keepsAlive ? timeoutClock : systemClock;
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
    // Round up, because setTimeout truncates fractional delays.
    const timeoutMs = Math.min(Math.ceil(delayMs), timeoutMsMax);
    this.#cancel = afterDelay(timeoutMs, () => this.#fire(), { ref: this.#keepsAlive });
  }

  #fire(): void {
    // setTimeout counts from the last whole millisecond, so it can fire almost 1 ms early.
    const leftMs = this.#dueMs - this.#clock.nowMs();
    if (leftMs > 0) {
      this.#arm(leftMs);
      return;
    }
    this.#end();
    this.#callback();
  }
}
