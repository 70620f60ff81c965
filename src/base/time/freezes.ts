/**
 * Detects and measures periods in which this thread was frozen: by SIGSTOP, by a debugger, or
 * because the whole machine was suspended. `timeoutClock` subtracts them, so that a freeze does not
 * cause timeouts.
 *
 * While any caller is waiting for a timer, a background timer checks the clock periodically. If a
 * check runs much too late, the elapsed time that the process did not spend on the CPU counts as
 * frozen. The background timer stops when nobody is waiting.
 */
import { afterDelay, type Cancel, mainProcess } from './real-timers.ts';

const checkIntervalMs = 100;
/** A check that is late by more than this is treated as the end of a freeze. */
const lateMsMax = 50;
/** How long a CPU time reading is reused, because each reading needs a system call. */
const cpuReadingMs = 20;

const { cpuUsage } = mainProcess;

export class Freezes {
  /**
   * The number of pending timers that callers are waiting for. Checks continue while it is
   * positive.
   */
  waits = 0;
  readonly #nowMs: () => number;
  #frozenMs = 0;
  #seenMs = 0;
  #cpu = { usedMs: 0, atMs: Number.NEGATIVE_INFINITY };
  /** When the next check is due, or Infinity if none is scheduled. */
  #dueMs = Number.POSITIVE_INFINITY;
  #cancel: Cancel | undefined;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /**
   * Returns the total duration of all freezes detected up to `nowMs`. Also schedules a check,
   * because the caller may be about to wait and a freeze could begin soon afterwards.
   */
  frozenMs(nowMs: number): number {
    this.#detectFreeze(nowMs);
    if (this.#dueMs === Number.POSITIVE_INFINITY) this.#scheduleCheck(nowMs);
    return this.#frozenMs;
  }

  #detectFreeze(nowMs: number): void {
    if (nowMs >= this.#cpu.atMs + cpuReadingMs) {
      const { user, system } = cpuUsage();
      const usedMs = (user + system) / 1_000;
      if (nowMs > this.#dueMs + lateMsMax) {
        this.#frozenMs += Math.max(0, nowMs - this.#seenMs - (usedMs - this.#cpu.usedMs));
        this.#scheduleCheck(nowMs);
      }
      this.#cpu = { usedMs, atMs: nowMs };
    }
    this.#seenMs = nowMs;
  }

  #scheduleCheck(nowMs: number): void {
    this.#cancel?.();
    this.#dueMs = nowMs + checkIntervalMs;
    this.#cancel = afterDelay(checkIntervalMs, this.#check, { ref: false });
  }

  readonly #check = (): void => {
    const nowMs = this.#nowMs();
    this.#detectFreeze(nowMs);
    if (this.waits > 0) this.#scheduleCheck(nowMs);
    else this.#dueMs = Number.POSITIVE_INFINITY;
  };
}
