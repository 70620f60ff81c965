/**
 * How long reads from memory may keep the event loop of their thread from running.
 *
 * Such a read resolves at once, so loops of them would run as microtasks for ever.
 *
 *     a turn ── one slice ──> the next turn is ordered ── one slice ──> reads wait for that turn
 *
 * All clients of a thread share one budget. Those that wait go on in their order, one in each
 * microtask, so that what the program does with a result counts before the next one begins.
 */
import { afterInput, type Clock, systemClock } from '../base/time/clock.js';

/** A timer may have to wait for four slices: two before the turn, and two in it. */
const sliceMs = 1.5;
/** Reading the clock would show in the cost of a `get`. So quick reads share one reading. */
const quick = { reads: 16, withinMs: 0.1 } as const;
/** Decoding 256 bytes counts as a read. */
const readBits = 8;
/** Simulated code takes no time. This makes two slices 6,000 reads. */
const simulatedReadMs = 0.0005;

interface EventLoop {
  /** `reads`: how many there were since the last call. */
  readonly nowMs: (reads: number) => number;
  readonly afterTurn: (callback: () => void) => void;
}

interface WaitingRead {
  readonly owner: object | undefined;
  readonly resume: (result: never) => void;
  readonly result: unknown;
}

export class ReadBudget {
  /** Fake timers do not change it. */
  static readonly ofThread: ReadBudget = new ReadBudget({
    nowMs: systemClock.nowMs,
    afterTurn: afterInput,
  });

  /** Counts reads instead of real time, and lets virtual time pass. */
  static simulated(clock: Clock): ReadBudget {
    let all = 0;
    return new ReadBudget({
      nowMs: (reads) => {
        all += reads;
        return all * simulatedReadMs;
      },
      afterTurn: (callback) => clock.setTimer(1, callback),
    });
  }

  readonly #loop: EventLoop;
  /** Invariant: while reads wait, a turn is ordered or is resuming them. */
  #state: 'free' | 'ordered' | 'spent' = 'free';
  #sliceBeganMs = 0;
  #checkedMs = 0;
  /** Since the clock was read, and until it is read again. */
  #reads = 0;
  #readsMax = 0;
  /** A queue of two stacks: the oldest read is the last one of `#leaving`. */
  #arriving: WaitingRead[] = [];
  #leaving: WaitingRead[] = [];

  constructor(loop: EventLoop) {
    this.#loop = loop;
  }

  /** Counts a read. If this is true, it has to wait. */
  isSpent(): boolean {
    this.#reads += 1;
    return this.#reads >= this.#readsMax && (this.#state === 'spent' || this.#check());
  }

  countBytes(byteLength: number): void {
    this.#reads += byteLength >> readBits;
  }

  /** Calls `resume` in a later turn. Only after `isSpent` was true; `resume` must not throw. */
  defer(resume: () => void, owner?: object): void {
    this.#arriving.push({ owner, resume, result: undefined });
  }

  /** The same as a promise, which resolves to `result`. */
  wait<T = void>(result?: T): Promise<T> {
    return new Promise((resume) => this.#arriving.push({ owner: undefined, resume, result }));
  }

  /** How many reads wait. */
  get waiting(): number {
    return this.#leaving.length + this.#arriving.length;
  }

  /** Resumes all reads of one owner now. */
  flush(owner: object): void {
    const all = this.#leaving.reverse().concat(this.#arriving);
    this.#leaving = [];
    this.#arriving = all.filter((read) => read.owner !== owner);
    for (const read of all) if (read.owner === owner) resume(read);
  }

  #check(): boolean {
    const nowMs = this.#loop.nowMs(this.#reads);
    const isQuick = nowMs - this.#checkedMs < quick.withinMs;
    this.#readsMax = isQuick ? Math.min(this.#readsMax + 1, quick.reads) : 0;
    this.#reads = 0;
    this.#checkedMs = nowMs;
    if (nowMs - this.#sliceBeganMs < sliceMs) return false;
    if (this.#state === 'ordered') {
      this.#state = 'spent';
      this.#readsMax = 0;
      return true;
    }
    this.#state = 'ordered';
    this.#sliceBeganMs = nowMs;
    this.#loop.afterTurn(() => void this.#turn());
    return false;
  }

  async #turn(): Promise<void> {
    this.#state = 'free';
    this.#reads = 0;
    this.#sliceBeganMs = this.#loop.nowMs(0);
    while (this.waiting > 0 && !this.isSpent()) {
      if (this.#leaving.length === 0) this.#leaving = this.#arriving.splice(0).reverse();
      resume(this.#leaving.pop() as WaitingRead);
      await undefined;
    }
  }
}

function resume(read: WaitingRead): void {
  read.resume(read.result as never);
}
