/**
 * Notices that this thread was frozen: by SIGSTOP, by a debugger, or with its whole machine.
 *
 * While somebody waits, a timer looks at the clock now and then. If a look comes far too late, and
 * the process has not computed meanwhile, it stood still. While nobody waits, there is no timer.
 */
import { afterDelay, type Cancel, mainProcess } from './real-timers.js';

const lookEveryMs = 100;
/** A look that is later than this is taken for the end of a freeze. */
const lateMsMax = 50;
/** Reading the CPU time needs a system call, so a reading is used for this long. */
const cpuReadingMs = 20;

const { cpuUsage } = mainProcess;

export class Freezes {
  /** Timers that somebody waits for. While there is one, the looks go on. */
  waits = 0;
  readonly #nowMs: () => number;
  #frozenMs = 0;
  #seenMs = 0;
  #cpu = { usedMs: 0, atMs: Number.NEGATIVE_INFINITY };
  /** When the next look is due. Infinity: there is none. */
  #dueMs = Number.POSITIVE_INFINITY;
  #cancel: Cancel | undefined;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /**
   * How long all noticed freezes before `nowMs` have lasted. The caller may be about to wait, so a
   * freeze that begins soon afterwards is noticed, too.
   */
  frozenMs(nowMs: number): number {
    this.#note(nowMs);
    if (this.#dueMs === Number.POSITIVE_INFINITY) this.#lookLater(nowMs);
    return this.#frozenMs;
  }

  #note(nowMs: number): void {
    if (nowMs >= this.#cpu.atMs + cpuReadingMs) {
      const { user, system } = cpuUsage();
      const usedMs = (user + system) / 1_000;
      if (nowMs > this.#dueMs + lateMsMax) {
        this.#frozenMs += Math.max(0, nowMs - this.#seenMs - (usedMs - this.#cpu.usedMs));
        this.#lookLater(nowMs);
      }
      this.#cpu = { usedMs, atMs: nowMs };
    }
    this.#seenMs = nowMs;
  }

  #lookLater(nowMs: number): void {
    this.#cancel?.();
    this.#dueMs = nowMs + lookEveryMs;
    this.#cancel = afterDelay(lookEveryMs, this.#look, { ref: false });
  }

  readonly #look = (): void => {
    const nowMs = this.#nowMs();
    this.#note(nowMs);
    if (this.waits > 0) this.#lookLater(nowMs);
    else this.#dueMs = Number.POSITIVE_INFINITY;
  };
}
