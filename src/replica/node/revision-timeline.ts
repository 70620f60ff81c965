/**
 * A ring buffer in shared memory that maps times to a node's store revisions. It covers the last
 * few thousand loop iterations that changed the revision.
 *
 * A watch must deliver all changes that begin after it was called, but a client in another process
 * cannot read the revision at that moment. The client instead reads the monotonic clock, which all
 * processes on a machine share, and the gateway (the actor that serves those clients) looks up the
 * revision here.
 *
 *     0       4              8               16                   24
 *     | count | has last run | last run: end | last run: revision | time, revision … |
 *     | i32   | i32          | f64           | f64                | f64,  f64        |
 *
 * Each row is a time and a revision. At that time, the node was at that revision, and had read its
 * incoming messages but not yet applied anything. The next revision therefore contains only changes
 * that had begun by that time. Only the node writes to the timeline.
 */

import type { EndedRun } from '../../state-machine/state.ts';
import type { StateMachine } from '../../state-machine/state-machine.ts';

const rowsMax = 2 ** 12;
/** Readers skip this many of the oldest rows, which the node may be overwriting concurrently. */
const rowsSpare = 2 ** 8;
const firstRow = 3;

export function allocateTimeline(): SharedArrayBuffer {
  return new SharedArrayBuffer(8 * (firstRow + 2 * rowsMax));
}

export class RevisionTimeline {
  readonly #count: Int32Array;
  readonly #numbers: Float64Array;

  constructor(memory: SharedArrayBuffer) {
    this.#count = new Int32Array(memory, 0, 2);
    this.#numbers = new Float64Array(memory);
  }

  /**
   * The end time and final revision of the cluster's previous run (its previous lifetime, from
   * start to stop), once the node has applied all of it.
   */
  get lastRun(): EndedRun | undefined {
    if (Atomics.load(this.#count, 1) === 0) return undefined;
    return { endMs: this.#numbers[1] ?? 0, revision: this.#numbers[2] ?? 0 };
  }

  recordLastRun({ endMs, revision }: EndedRun): void {
    if (this.#count[1] !== 0) return;
    this.#numbers.set([endMs, revision], 1);
    Atomics.store(this.#count, 1, 1);
  }

  /**
   * Records the state machine's revision and, once its time belongs to the current `run`, the end
   * of the previous run. Call it at the same point as `record`.
   */
  recordTurn(nowMs: number, { revision, lastRun, time }: StateMachine, run: string): void {
    this.record(nowMs, revision);
    if (lastRun !== undefined && time.run === run) this.recordLastRun(lastRun);
  }

  /**
   * Records the current revision. Call it after reading the mailbox and before applying entries.
   */
  record(nowMs: number, revision: number): void {
    const numbers = this.#numbers;
    let count = this.#count[0] ?? 0;
    if (count === 0 || numbers[rowAt(count - 1) + 1] !== revision) {
      numbers[rowAt(count) + 1] = revision;
      // The count wraps around, but never to a value that would suggest that the ring is not full.
      count = count === 2 * rowsMax ? rowsMax + 1 : count + 1;
    }
    numbers[rowAt(count - 1)] = nowMs;
    Atomics.store(this.#count, 0, count);
  }

  /**
   * Returns the newest revision that provably contains no change begun after `atMs`, or 0 if the
   * rows do not reach back that far. `present` is a revision that the node published before this
   * call.
   */
  revisionAt(atMs: number, present: number): number {
    const count = Atomics.load(this.#count, 0);
    let revision = present;
    for (let row = count - 1; row >= Math.max(0, count - rowsMax + rowsSpare); row -= 1) {
      if ((this.#numbers[rowAt(row)] ?? 0) <= atMs) return revision;
      revision = this.#numbers[rowAt(row) + 1] ?? 0;
    }
    return 0;
  }
}

function rowAt(row: number): number {
  return firstRow + 2 * (row & (rowsMax - 1));
}
