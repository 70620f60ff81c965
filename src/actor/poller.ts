/**
 * Polls for work for a moment before a thread blocks, because waking a sleeping core takes longer
 * than a node needs to handle a message.
 *
 * Polling in vain wastes CPU time, and on a busy machine it keeps the core from the very thread that
 * would send the message. Each failure therefore adds to a debt, and each success repays half as
 * much. A small debt is free. Beyond that, every failure skips exponentially more polls, up to 256.
 */
import { monotonicMs } from '../base/time/thread-time.js';

const pollMs = 0.1;
/** Reading the clock costs more than a check for work. */
const checksPerClockReading = 20;
/** `free` is the debt from which polls are skipped. Their number doubles every `perDoubling`. */
const debts = { perFailure: 2, perSuccess: 1, free: 12, perDoubling: 4, highest: 40 } as const;

export class Poller {
  readonly #hasWork: () => boolean;
  readonly #nowMs: () => number;
  #debt = 0;
  #pollsToSkip = 0;

  /** `nowMs` must be a real clock, which advances while the thread polls. */
  constructor(hasWork: () => boolean, nowMs: () => number = monotonicMs) {
    this.#hasWork = hasWork;
    this.#nowMs = nowMs;
  }

  /** Returns true as soon as there is work, or false if the thread should block instead. */
  poll(): boolean {
    // Work that is already there says nothing about whether polling pays.
    if (this.#hasWork()) return true;
    if (this.#pollsToSkip > 0) {
      this.#pollsToSkip -= 1;
      return false;
    }
    if (this.#findsWorkInTime()) {
      this.#debt = Math.max(0, this.#debt - debts.perSuccess);
      return true;
    }
    this.#debt = Math.min(this.#debt + debts.perFailure, debts.highest);
    const doublings = Math.floor((this.#debt - debts.free) / debts.perDoubling);
    if (doublings >= 0) this.#pollsToSkip = 2 << doublings;
    return false;
  }

  #findsWorkInTime(): boolean {
    const untilMs = this.#nowMs() + pollMs;
    do {
      for (let checks = 0; checks < checksPerClockReading; checks += 1) {
        if (this.#hasWork()) return true;
      }
    } while (this.#nowMs() < untilMs);
    return false;
  }
}
