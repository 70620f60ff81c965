/**
 * Under a memory limit, the calls in flight of all clients share one budget.
 *
 * The clients of a thread count in one variable, whichever store they belong to. Those of a cluster
 * also tell each other across threads, in steps, so that a call touches no shared memory.
 *
 * Near the limit the budget is smaller, because a full store or the program has taken its room.
 */
import { callBytesFor, memoryLeft, memoryLimitBytes } from '../memory/process-limit.js';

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

const ofThread: Record<CallKind, number> = { reads: 0, writes: 0 };

/** What the reads, or the writes, of one client take of the budget. */
export class BudgetShare {
  /** The budget, at the last look. */
  bytesMax: number;
  readonly #wholeBytes: number;
  readonly #threads: OtherThreads | undefined;
  readonly #kind: CallKind;
  #bytes = 0;
  #toldBytes = 0;
  /** Of the other threads, at the last look. */
  #otherBytes = 0;

  constructor({ bytesMax, threads }: CallBudget, kind: CallKind) {
    this.bytesMax = bytesMax;
    this.#wholeBytes = bytesMax;
    this.#threads = threads;
    this.#kind = kind;
  }

  /** `ownBytes` are counted already, and belong to the call that asks. */
  hasRoom(ownBytes: number): boolean {
    if (this.#bytes - ownBytes < stepBytes) return true;
    const leftBytes = this.bytesMax + ownBytes - ofThread[this.#kind];
    if (this.#otherBytes >= leftBytes && leftBytes > 0) this.#look();
    return this.#otherBytes < leftBytes;
  }

  count(change: number): void {
    this.#bytes += change;
    ofThread[this.#kind] += change;
    const toldBytes = this.#bytes - (this.#bytes % stepBytes);
    if (toldBytes === this.#toldBytes) return;
    this.#toldBytes = toldBytes;
    this.#threads?.tell(this.#kind, toldBytes);
    if (change > 0) this.#look();
  }

  #look(): void {
    this.#otherBytes = this.#threads?.sum(this.#kind) ?? 0;
    const wholeBytes = this.#wholeBytes;
    const tightBytes = Math.min(wholeBytes, Math.max(tight.bytesMin, tight.share * wholeBytes));
    // Asking the system takes some µs, so only a large burst does it.
    if (this.#otherBytes + ofThread[this.#kind] < tightBytes) return;
    this.bytesMax = memoryLeft() < wholeBytes ? tightBytes : wholeBytes;
  }
}
