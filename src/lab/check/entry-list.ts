/**
 * Tracks which operations the linearizability search may place next without violating real-time
 * order. To *place* an operation is to append it to the candidate linearization.
 *
 * All invocations and returns are kept in time order in a doubly linked list. Placing an operation
 * unlinks its two entries, and backtracking links them again (Lowe, "Testing for linearizability",
 * 2017). The candidates are the operations invoked before the first remaining return:
 *
 *     call 0   call 1   return 0   call 2   return 1   return 2
 *     `-------------'
 *      these may be placed next: none of them begins after the return of another
 *
 * Operations are identified by their index, from 0.
 */
import type { Nanoseconds } from './event.ts';
import { compareTimes } from './operation.ts';

/** When an operation was invoked and returned. Without a return, it stays open forever. */
export interface Span {
  readonly invokedAt: Nanoseconds;
  readonly returnedAt: Nanoseconds | undefined;
}

/** By operation, the position of its invocation and its return in the time order of all events. */
export interface Positions {
  readonly calls: Int32Array;
  /** `never` for an operation that never returns. */
  readonly returns: Int32Array;
}

export const never: number = 2 ** 31 - 1;

/**
 * Sorts all events by time and returns their positions. At equal times invocations come before
 * returns, so such operations count as concurrent.
 */
export function positionsOf(spans: readonly Span[]): Positions {
  const times: Nanoseconds[] = [];
  // The invocation of operation n is event 2n, its return is event 2n + 1.
  const events: number[] = [];
  for (const [at, { invokedAt, returnedAt }] of spans.entries()) {
    times.push(invokedAt, returnedAt ?? invokedAt);
    events.push(2 * at);
    if (returnedAt !== undefined) events.push(2 * at + 1);
  }
  events.sort((a, b) => {
    const order = compareTimes(times[a] as Nanoseconds, times[b] as Nanoseconds);
    return order || (a & 1) - (b & 1) || a - b;
  });
  const calls = new Int32Array(spans.length);
  const returns = new Int32Array(spans.length).fill(never);
  for (const [position, event] of events.entries()) {
    (event & 1 ? returns : calls)[event >> 1] = position;
  }
  return { calls, returns };
}

/** The linked list of the invocations and returns of the first `count` operations. */
export class EntryList {
  /** The operations that may be placed next, in invocation order. Filled by `gather`. */
  readonly open: number[] = [];
  readonly #calls: Int32Array;
  readonly #returns: Int32Array;
  readonly #count: number;
  // An entry is a position plus one. Entry 0 is the sentinel of the circular list.
  readonly #next: Int32Array;
  readonly #previous: Int32Array;
  readonly #operations: Int32Array;

  /** The positions may have gaps. */
  constructor({ calls, returns }: Positions, count: number) {
    this.#calls = calls;
    this.#returns = returns;
    this.#count = count;
    const size = lastOf(calls, returns) + 2;
    this.#next = new Int32Array(size);
    this.#previous = new Int32Array(size);
    this.#operations = new Int32Array(size).fill(-1);
    this.#fill();
  }

  /**
   * Fills `open` and returns the position of the first remaining return, or `never` if there is
   * none. Operations invoked after that position cannot be placed yet.
   */
  gather(): number {
    this.open.length = 0;
    for (let entry = this.#at(0); entry !== 0; entry = this.#at(entry)) {
      const operation = this.#operations[entry] as number;
      if (this.#returns[operation] === entry - 1) return entry - 1;
      this.open.push(operation);
    }
    return never;
  }

  /** Returns the operation whose invocation or return is at this position. */
  operationAt(position: number): number {
    return this.#operations[position + 1] as number;
  }

  /** Removes an operation from the list because it has been placed. */
  lift(operation: number): void {
    this.#unlink((this.#calls[operation] as number) + 1);
    const end = this.#returns[operation] as number;
    if (end !== never) this.#unlink(end + 1);
  }

  /** Undoes a `lift`. Lifts must be undone in reverse order. */
  unlift(operation: number): void {
    const end = this.#returns[operation] as number;
    if (end !== never) this.#link(end + 1);
    this.#link((this.#calls[operation] as number) + 1);
  }

  #at(entry: number): number {
    return this.#next[entry] as number;
  }

  #unlink(entry: number): void {
    const next = this.#next[entry] as number;
    const previous = this.#previous[entry] as number;
    this.#next[previous] = next;
    this.#previous[next] = previous;
  }

  #link(entry: number): void {
    this.#next[this.#previous[entry] as number] = entry;
    this.#previous[this.#next[entry] as number] = entry;
  }

  #fill(): void {
    for (let operation = 0; operation < this.#count; operation++) {
      this.#operations[(this.#calls[operation] as number) + 1] = operation;
      const end = this.#returns[operation] as number;
      if (end !== never) this.#operations[end + 1] = operation;
    }
    let last = 0;
    for (let entry = 1; entry < this.#operations.length; entry++) {
      if (this.#operations[entry] === -1) continue;
      this.#next[last] = entry;
      this.#previous[entry] = last;
      last = entry;
    }
    this.#next[last] = 0;
    this.#previous[0] = last;
  }
}

/**
 * Finds where a search got stuck. Returns the required operations (those numbered below `required`)
 * that real-time order allows after the partial linearization `order`. The one that returns
 * earliest comes first, because it blocks everything invoked later. The result is empty if no
 * unplaced required operation has a return.
 */
export function stuckAfter(
  positions: Positions,
  required: number,
  order: Iterable<number>,
): number[] {
  const list = new EntryList(positions, required);
  for (const operation of order) if (operation < required) list.lift(operation);
  const firstReturn = list.gather();
  if (firstReturn === never) return [];
  const urgent = list.operationAt(firstReturn);
  return [urgent, ...list.open.filter((operation) => operation !== urgent)];
}

function lastOf(calls: Int32Array, returns: Int32Array): number {
  let last = 0;
  for (const position of calls) last = Math.max(last, position);
  for (const position of returns) if (position !== never) last = Math.max(last, position);
  return last;
}
