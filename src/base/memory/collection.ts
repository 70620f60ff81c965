/**
 * Triggers a garbage collection after a thread drops its references to a large amount of shared
 * memory, such as the memory of a node that was removed.
 *
 * V8 does not count `SharedArrayBuffer` memory when it decides whether to collect, so an
 * application that allocates little would hold on to that memory indefinitely. Callers report how
 * many bytes they have released. Once enough has accumulated, `collector` provokes a collection by
 * allocating a large ordinary buffer, which V8 does count.
 */
import { type Clock, systemClock, type Timer } from '../time/clock.ts';
import { addressSpaceLeft } from './lazy-memory.ts';

/** Below this many released bytes, the memory is left for the next regular collection. */
const collectFromBytes = 2 ** 26;
/** Once this many released bytes are uncollected, the next release collects immediately. */
const uncollectedBytesMax = 2 ** 29;
/**
 * A thread counts as idle if it was busy for less than this fraction of the last `checkIntervalMs`.
 */
const idleShare = 0.05;
const checkIntervalMs = 1_000;
const checksMax = 60;

/** The thread facilities that a `Collector` depends on. */
export interface CollectorHost {
  readonly clock: Pick<Clock, 'setTimer'>;
  /** Returns the total time in milliseconds for which the thread's event loop has been busy. */
  workedMs(): number;
  /**
   * Whether the address space is limited. Reserved memory counts fully against that limit, even if
   * little of it is used.
   */
  isAddressSpaceLimited(): boolean;
  collect(): void;
}

/** Tracks the shared memory that a thread has released, and decides when to force a collection. */
export class Collector {
  readonly #thread: CollectorHost;
  /** The number of bytes released since the last forced collection. */
  #bytes = 0;
  #check: Timer | undefined;

  constructor(thread: CollectorHost) {
    this.#thread = thread;
  }

  /**
   * Records released bytes, and collects immediately if enough have accumulated or the address
   * space is limited.
   */
  collectNow(freedBytes: number): void {
    this.#bytes += freedBytes;
    if (this.#bytes < collectFromBytes && !this.#thread.isAddressSpaceLimited()) return;
    this.#bytes = 0;
    this.#check?.[Symbol.dispose]();
    this.#check = undefined;
    this.#thread.collect();
  }

  /**
   * Records released bytes, and collects once the thread is idle, because a collection pauses an
   * application with a large heap for 100 ms or more. Waits at most a minute, and does not wait at
   * all if released memory is piling up or the address space is limited.
   */
  collectWhenIdle(freedBytes: number): void {
    if (this.#bytes >= uncollectedBytesMax || this.#thread.isAddressSpaceLimited()) {
      this.collectNow(freedBytes);
      return;
    }
    this.#bytes += freedBytes;
    if (this.#bytes >= collectFromBytes && this.#check === undefined)
      this.#scheduleCheck(checksMax);
  }

  #scheduleCheck(checksLeft: number): void {
    const thread = this.#thread;
    const beforeMs = thread.workedMs();
    const check = (): void => {
      const isIdle = thread.workedMs() - beforeMs < idleShare * checkIntervalMs;
      if (isIdle || checksLeft === 1) this.collectNow(0);
      else this.#scheduleCheck(checksLeft - 1);
    };
    this.#check = thread.clock.setTimer(checkIntervalMs, check, { keepsAlive: false });
  }
}

/** The current thread's collector. */
export const collector: Collector = new Collector({
  clock: systemClock,
  // Load the module lazily: most threads never need it, and it takes over a millisecond to load.
  workedMs: () =>
    process.getBuiltinModule('node:perf_hooks').performance.eventLoopUtilization().active,
  isAddressSpaceLimited: () => addressSpaceLeft() < Number.POSITIVE_INFINITY,
  collect: () => {
    try {
      // V8 counts this buffer as memory pressure, yet it uses no physical memory because it is
      // never touched. The size, 192 MiB, is empirical: one large buffer prompts a collection,
      // whereas three small ones sometimes do not.
      Buffer.allocUnsafeSlow(3 * collectFromBytes);
    } catch {
      // The process is out of address space, in which case V8 has just collected all it could.
    }
  },
});
