/**
 * Under a memory limit, the calls in flight of all clients share one budget.
 *
 * The clients of a thread count in one variable, whichever store they belong to. Those of a cluster
 * also tell each other across threads, in steps, so that a call touches no shared memory.
 *
 * The budget counts encoded bytes. Near the limit it is smaller, and counts the heap of the calls,
 * too, because a full store or the program has taken its room.
 */
import { callBytesFor, memoryLeft, memoryLimitBytes } from '../base/memory/process-limit.js';

/** Reads are counted apart, so that a burst of writes does not make them fail. */
export type CallKind = 'reads' | 'writes';

export interface CallBudget {
  readonly bytesMax: number;
  /** Default: the clients of other threads are out of reach. */
  readonly threads?: OtherThreads;
}

export interface OtherThreads {
  /** Tells them what this client has in flight. */
  tell(kind: CallKind, bytes: number): void;
  /** What their clients have told. */
  sum(kind: CallKind): number;
}

/** `undefined` without a memory limit, and if the program states `outstandingBytesMax`. */
export function callBudgetOf(given: {
  readonly outstandingBytesMax?: number;
}): CallBudget | undefined {
  const limitBytes = given.outstandingBytesMax == null ? memoryLimitBytes() : undefined;
  return limitBytes === undefined ? undefined : { bytesMax: callBytesFor(limitBytes) };
}

/** Other threads hear of a change of this size. A client with less is never refused. */
const stepBytes = 2 ** 16;

/** While the process has less free memory than the budget, only this much of it may be used. */
const tight = { share: 1 / 4, bytesMin: 2 ** 23 } as const;

/** The heap of a thread's calls may be so many times the budget. V8 allows little more. */
const heapFactor = 3;

const ofThread: Record<CallKind, { bytes: number; heapBytes: number }> = {
  reads: { bytes: 0, heapBytes: 0 },
  writes: { bytes: 0, heapBytes: 0 },
};

/** What the reads, or the writes, of one client take of the budget. */
export class BudgetShare {
  readonly #wholeBytes: number;
  readonly #tightBytes: number;
  readonly #threads: OtherThreads | undefined;
  readonly #kind: CallKind;
  #bytes = 0;
  #heapBytes = 0;
  /** Both together, in steps, when the other threads were last told. */
  #steps = 0;
  /** Of the other threads, at the last look. */
  #otherBytes = 0;
  #isTight = false;

  constructor({ bytesMax, threads }: CallBudget, kind: CallKind) {
    this.#wholeBytes = bytesMax;
    this.#tightBytes = Math.min(bytesMax, Math.max(tight.bytesMin, tight.share * bytesMax));
    this.#threads = threads;
    this.#kind = kind;
  }

  /** The budget, at the last look. */
  get bytesMax(): number {
    return this.#isTight ? this.#tightBytes : this.#wholeBytes;
  }

  /** `ownBytes` are counted already, and belong to the call that asks. */
  hasCapacity(ownBytes: number): boolean {
    if (this.#bytes + this.#heapBytes - ownBytes < stepBytes) return true;
    const { bytes, heapBytes } = ofThread[this.#kind];
    if (heapBytes >= heapFactor * this.#wholeBytes) return false;
    const leftBytes = this.bytesMax + ownBytes - bytes - (this.#isTight ? heapBytes : 0);
    if (this.#otherBytes >= leftBytes && leftBytes > 0) this.#look();
    return this.#otherBytes < leftBytes;
  }

  count(change: number, heapChange: number): void {
    this.#bytes += change;
    this.#heapBytes += heapChange;
    ofThread[this.#kind].bytes += change;
    ofThread[this.#kind].heapBytes += heapChange;
    const steps = Math.floor((this.#bytes + this.#heapBytes) / stepBytes);
    if (steps === this.#steps) return;
    this.#steps = steps;
    this.#threads?.tell(this.#kind, this.#bytes - (this.#bytes % stepBytes));
    if (change > 0) this.#look();
  }

  #look(): void {
    this.#otherBytes = this.#threads?.sum(this.#kind) ?? 0;
    const { bytes, heapBytes } = ofThread[this.#kind];
    // Asking the system takes some µs, so only a large burst does it.
    const isLarge = this.#otherBytes + bytes + heapBytes >= this.#tightBytes;
    this.#isTight = isLarge && memoryLeft() < this.#wholeBytes;
  }
}
