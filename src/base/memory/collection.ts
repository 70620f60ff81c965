/**
 * Prompts a garbage collection after a thread has let go of shared memory. V8 does not count that
 * memory, so a program that allocates little would keep it.
 */
import { type Clock, systemClock, type Timer } from '../time/clock.js';
import { addressSpaceLeft } from './lazy-memory.js';

/** Less than this may wait until the program needs a collection anyway. */
const collectFromBytes = 2 ** 26;
/** With so much uncollected memory, the next release collects at once. */
const pileBytes = 2 ** 29;
/** A thread is at rest if it has worked for less than this share of `lookMs`. */
const restShare = 0.05;
const lookMs = 1_000;
const looksMax = 60;

/** What a collector needs of its thread. */
export interface CollectorHost {
  readonly clock: Pick<Clock, 'setTimer'>;
  /** The ms for which it has worked so far. */
  workedMs(): number;
  /** Whether the address space is limited. Even memory that is hardly used counts fully there. */
  isTight(): boolean;
  collect(): void;
}

export class Collector {
  readonly #thread: CollectorHost;
  /** What was let go of since the last collection. */
  #bytes = 0;
  #look: Timer | undefined;

  constructor(thread: CollectorHost) {
    this.#thread = thread;
  }

  /** Collects at once, if that is worth it. */
  now(freedBytes: number): void {
    this.#bytes += freedBytes;
    if (this.#bytes < collectFromBytes && !this.#thread.isTight()) return;
    this.#bytes = 0;
    this.#look?.[Symbol.dispose]();
    this.#look = undefined;
    this.#thread.collect();
  }

  /**
   * Collects when the thread is at rest, because that stops a program with a large heap for 100 ms
   * or more. It waits a minute at most, and not at all if memory piles up.
   */
  atRest(freedBytes: number): void {
    if (this.#bytes >= pileBytes || this.#thread.isTight()) {
      this.now(freedBytes);
      return;
    }
    this.#bytes += freedBytes;
    if (this.#bytes >= collectFromBytes && this.#look === undefined) this.#lookLater(looksMax);
  }

  #lookLater(looksLeft: number): void {
    const thread = this.#thread;
    const beforeMs = thread.workedMs();
    const look = (): void => {
      const isAtRest = thread.workedMs() - beforeMs < restShare * lookMs;
      if (isAtRest || looksLeft === 1) this.now(0);
      else this.#lookLater(looksLeft - 1);
    };
    this.#look = thread.clock.setTimer(lookMs, look, { keepsAlive: false });
  }
}

/** The collector of this thread. */
export const collector: Collector = new Collector({
  clock: systemClock,
  // Most threads never need this module, and it takes more than a ms to load.
  workedMs: () =>
    process.getBuiltinModule('node:perf_hooks').performance.eventLoopUtilization().active,
  isTight: () => addressSpaceLeft() < Number.POSITIVE_INFINITY,
  collect: () => {
    try {
      // V8 does count this buffer, which takes no real memory while nobody touches it.
      Buffer.allocUnsafeSlow(3 * collectFromBytes);
    } catch {
      // The process is short of address space. Then V8 has just collected what it could.
    }
  },
});
