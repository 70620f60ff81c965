/**
 * A shared memory budget for the in-flight calls of all store clients in a process. It applies only
 * if the process has a memory limit, as in a container. When the budget is exhausted, further calls
 * fail with `RAFT_OVERLOADED` (`client-limits.ts`).
 *
 * All clients in a thread add to the same counters, whichever store they belong to. Clients of the
 * same cluster also report their usage to other threads, but only in 64 KiB steps, so that a
 * typical call touches no shared memory.
 *
 * The budget normally counts encoded bytes. When a full store or the application has left the
 * process short of memory, the budget is "tight": it shrinks, and also counts the calls' heap
 * overhead.
 */
import { callBytesFor, memoryLeft, memoryLimitBytes } from '../base/memory/process-limit.ts';

/** Reads and writes are counted separately, so that a burst of writes does not make reads fail. */
export type CallKind = 'reads' | 'writes';

export interface CallBudget {
  readonly bytesMax: number;
  /** Shares usage with clients in other threads. Default: other threads are not counted. */
  readonly threads?: OtherThreads;
}

export interface OtherThreads {
  /** Publishes the number of bytes that this client has in flight. */
  publish(kind: CallKind, bytes: number): void;
  /** Returns the total that clients in other threads have published. */
  sum(kind: CallKind): number;
}

/**
 * Returns the budget for this process, or `undefined` if there is no memory limit or the
 * application has set `outstandingBytesMax` explicitly.
 */
export function callBudgetOf(given: {
  readonly outstandingBytesMax?: number | undefined;
}): CallBudget | undefined {
  const limitBytes = given.outstandingBytesMax == null ? memoryLimitBytes() : undefined;
  return limitBytes === undefined ? undefined : { bytesMax: callBytesFor(limitBytes) };
}

/**
 * The granularity at which usage is reported to other threads. A client with less than this in
 * flight is never rejected.
 */
const stepBytes = 2 ** 16;

/**
 * The tight budget, which applies while the process has less free memory than the full budget: this
 * fraction of the full budget, but at least `bytesMin`.
 */
const tight = { share: 1 / 4, bytesMin: 2 ** 23 } as const;

/**
 * The heap overhead of a thread's calls is limited to this multiple of the budget. V8 would allow
 * little more.
 */
const heapFactor = 3;

const threadUsage: Record<CallKind, { bytes: number; heapBytes: number }> = {
  reads: { bytes: 0, heapBytes: 0 },
  writes: { bytes: 0, heapBytes: 0 },
};

/** Tracks how much of the budget one client's reads, or its writes, are using. */
export class BudgetShare {
  readonly #fullBytes: number;
  readonly #tightBytes: number;
  readonly #threads: OtherThreads | undefined;
  readonly #kind: CallKind;
  #bytes = 0;
  #heapBytes = 0;
  /** `#bytes` plus `#heapBytes`, in units of `stepBytes`, at the last report to other threads. */
  #steps = 0;
  /** The bytes in flight in other threads, as of the last `#refresh`. */
  #otherBytes = 0;
  #isTight = false;

  constructor({ bytesMax, threads }: CallBudget, kind: CallKind) {
    this.#fullBytes = bytesMax;
    this.#tightBytes = Math.min(bytesMax, Math.max(tight.bytesMin, tight.share * bytesMax));
    this.#threads = threads;
    this.#kind = kind;
  }

  /** The budget that currently applies, as of the last `#refresh`. */
  get bytesMax(): number {
    return this.#isTight ? this.#tightBytes : this.#fullBytes;
  }

  /**
   * Returns whether the budget admits another call. `ownBytes` is the part of the counted bytes
   * that belongs to that call itself.
   */
  hasCapacity(ownBytes: number): boolean {
    if (this.#bytes + this.#heapBytes - ownBytes < stepBytes) return true;
    const { bytes, heapBytes } = threadUsage[this.#kind];
    if (heapBytes >= heapFactor * this.#fullBytes) return false;
    const leftBytes = this.bytesMax + ownBytes - bytes - (this.#isTight ? heapBytes : 0);
    if (this.#otherBytes >= leftBytes && leftBytes > 0) this.#refresh();
    return this.#otherBytes < leftBytes;
  }

  /** Adjusts the counts of encoded bytes and heap overhead. Negative values release them. */
  count(change: number, heapChange: number): void {
    this.#bytes += change;
    this.#heapBytes += heapChange;
    threadUsage[this.#kind].bytes += change;
    threadUsage[this.#kind].heapBytes += heapChange;
    const steps = Math.floor((this.#bytes + this.#heapBytes) / stepBytes);
    if (steps === this.#steps) return;
    this.#steps = steps;
    this.#threads?.publish(this.#kind, this.#bytes - (this.#bytes % stepBytes));
    if (change > 0) this.#refresh();
  }

  /** Refreshes the usage of other threads, and checks whether the tight budget applies. */
  #refresh(): void {
    this.#otherBytes = this.#threads?.sum(this.#kind) ?? 0;
    const { bytes, heapBytes } = threadUsage[this.#kind];
    // Querying the free memory takes a few µs, so it is done only during a large burst.
    const isLarge = this.#otherBytes + bytes + heapBytes >= this.#tightBytes;
    this.#isTight = isLarge && memoryLeft() < this.#fullBytes;
  }
}
