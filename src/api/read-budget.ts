/**
 * Keeps store reads that are served from shared memory from starving the event loop.
 *
 * Such a read resolves immediately, so a loop of them would run as microtasks forever. `ReadBudget`
 * limits them to two time slices per event-loop iteration. After the first slice it schedules a
 * callback for the next iteration. If the second slice runs out before that callback runs, further
 * reads wait for it:
 *
 *     'free' ── one slice ──> 'ordered' (callback scheduled) ── one slice ──> 'spent' (reads wait)
 *
 * All clients in a thread share one budget. Waiting reads resume in FIFO order, one per microtask,
 * so that the time the application spends on a result is counted before the next read resumes.
 * While reads from an earlier iteration are waiting, only a few new reads may overtake each of them.
 */
import { afterInput, type Clock, systemClock } from '../base/time/clock.ts';

/**
 * The length of a slice. A timer can be delayed by up to four slices: two before the scheduled
 * callback, and two within it.
 */
const sliceMs = 1.5;
/**
 * Reading the clock would add noticeably to the cost of a `get`, so up to `reads` reads share one
 * clock reading while the readings are less than `withinMs` apart.
 */
const quick = { reads: 16, withinMs: 0.1 } as const;
/** Decoding 256 bytes (`2 ** readBits`) counts as one read. */
const readBits = 8;
/**
 * The time charged per read in a simulation, where code takes no time. Two slices are then 6,000
 * reads.
 */
const simulatedReadMs = 0.0005;

interface EventLoop {
  /** Returns the current time. `reads` is the number of reads since the previous call. */
  readonly nowMs: (reads: number) => number;
  readonly afterTurn: (callback: () => void) => void;
}

interface WaitingRead {
  readonly owner: object | undefined;
  readonly resume: (result: never) => void;
  readonly result: unknown;
}

export class ReadBudget {
  /** The budget shared by all clients in this thread. Fake timers do not affect it. */
  static readonly ofThread: ReadBudget = new ReadBudget({
    nowMs: systemClock.nowMs,
    afterTurn: afterInput,
  });

  /**
   * Creates a budget for the simulator. It counts reads instead of real time, and lets virtual time
   * advance when it is spent.
   */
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
  /**
   * Invariant: while any read is waiting, `#resumeWaiting` is either scheduled or resuming reads.
   */
  #state: 'free' | 'ordered' | 'spent' = 'free';
  /** Whether `#resumeWaiting` has yet to resume reads from an earlier iteration. */
  #hasBacklog = false;
  /** How many more new reads may overtake the backlog before its next read resumes. */
  #overtaking = 0;
  #sliceBeganMs = 0;
  #checkedMs = 0;
  /**
   * The number of reads since the clock was last read, and the number at which it is read again.
   */
  #reads = 0;
  #readsMax = 0;
  /**
   * The waiting reads, as a queue made of two stacks. The oldest read is at the end of `#leaving`.
   */
  #arriving: WaitingRead[] = [];
  #leaving: WaitingRead[] = [];

  constructor(loop: EventLoop) {
    this.#loop = loop;
  }

  /** Counts the first read of a call, and returns true if the call must wait for its turn. */
  mustWait(): boolean {
    return (this.#hasBacklog && this.#overtaking <= 0) || this.isSpent();
  }

  /** Counts a further read of a call that has had its turn, and returns true if it must wait. */
  isSpent(): boolean {
    this.#reads += 1;
    if (this.#hasBacklog) this.#overtaking -= 1;
    return this.#reads >= this.#readsMax && (this.#state === 'spent' || this.#check());
  }

  countBytes(byteLength: number): void {
    this.#reads += byteLength >> readBits;
    if (this.#hasBacklog) this.#overtaking -= byteLength >> readBits;
  }

  /**
   * Calls `resume` when it is this read's turn. Call this only after `mustWait` or `isSpent`
   * returned true. `resume` must not throw.
   */
  defer(resume: () => void, owner?: object): void {
    this.#arriving.push({ owner, resume, result: undefined });
  }

  /** Like `defer`, but returns a promise that resolves to `result`. */
  wait<T = void>(result?: T): Promise<T> {
    return new Promise((resume) => this.#arriving.push({ owner: undefined, resume, result }));
  }

  /** The number of waiting reads. */
  get waiting(): number {
    return this.#leaving.length + this.#arriving.length;
  }

  /** Immediately resumes all reads that were deferred with this owner. */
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
    this.#loop.afterTurn(() => void this.#resumeWaiting());
    return false;
  }

  async #resumeWaiting(): Promise<void> {
    this.#state = 'free';
    this.#reads = 0;
    this.#sliceBeganMs = this.#loop.nowMs(0);
    for (let backlog = this.waiting; this.waiting > 0 && !this.isSpent(); backlog -= 1) {
      this.#hasBacklog = backlog > 1;
      this.#overtaking = overtakingReads(this.waiting);
      if (this.#leaving.length === 0) this.#leaving = this.#arriving.splice(0).reverse();
      resume(this.#leaving.pop() as WaitingRead);
      await undefined;
    }
    this.#hasBacklog = false;
  }
}

/**
 * How many new reads may run for each waiting read that resumes: 2 while 1,024 are waiting, and 19
 * while 10,000 are. Without a limit, the first loops to resume would use up the budget, and the
 * others would wait for many iterations. The limit grows with the queue, because a long queue never
 * empties, and a read that goes through it costs several times as much as one that does not.
 */
function overtakingReads(waiting: number): number {
  return waiting >> 9;
}

function resume(read: WaitingRead): void {
  read.resume(read.result as never);
}
