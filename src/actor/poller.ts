/**
 * Busy-polls for work for up to `pollMs` before a thread blocks, because waking a sleeping core
 * takes longer than a node needs to handle a message.
 *
 * Unsuccessful polling wastes CPU time, and on a busy machine it takes the core away from the
 * thread that would send the message. The poller therefore backs off. Each failed poll increases a
 * counter, the _debt_, and each successful one reduces it by half as much. Above a threshold, every
 * failure causes exponentially more of the following polls to be skipped, up to 256.
 */
import { monotonicMs } from '../base/time/thread-time.ts';

const pollMs = 0.1;
/** A new thread skips this many polls. Its code is slow, and V8's compilers need the cores. */
const coldPolls = 4_096;
/** Reading the clock costs more than a check for work. */
const checksPerClockReading = 20;
/**
 * Polls are skipped once the debt reaches `free`. The number of skipped polls doubles each time the
 * debt grows by `perDoubling`.
 */
const debts = { perFailure: 2, perSuccess: 1, free: 12, perDoubling: 4, highest: 40 } as const;

export class Poller {
  readonly #hasWork: () => boolean;
  readonly #nowMs: () => number;
  #debt = 0;
  #pollsToSkip: number = coldPolls;

  /** `nowMs` must be a real clock, which advances while the thread polls. */
  constructor(hasWork: () => boolean, nowMs: () => number = monotonicMs) {
    this.#hasWork = hasWork;
    this.#nowMs = nowMs;
  }

  /** Returns true as soon as there is work, or false if the thread should block instead. */
  poll(): boolean {
    // Work that is already waiting does not show whether polling is useful, so leave the debt
    // alone.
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
