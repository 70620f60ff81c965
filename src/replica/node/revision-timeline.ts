/**
 * Which revision a node had at which time, for the last few thousand turns that changed it.
 *
 * A watch gets the changes that begin after its call. A client in another process cannot look at
 * the revision at that moment. So it reads the clock, which all processes of a machine share, and
 * the gateway looks the revision up here.
 *
 *     0       8             16                 24
 *     | count | last run: end | last run: revision | time, revision … |
 *     | i32   | f64           | f64                | f64,  f64        |
 *
 * A row says: at this time, the node had read its mail and had not applied it, and had this
 * revision. So the next revision consists of changes that had begun by then. Only the node writes.
 */

import type { EndedRun } from '../../state-machine/state.js';
import type { StateMachine } from '../../state-machine/state-machine.js';

const rowsMax = 2 ** 12;
/** Rows that the node may write over while a reader looks at the others. */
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

  /** The run before this one, once the node has applied all of it. */
  get lastRun(): EndedRun | undefined {
    if (Atomics.load(this.#count, 1) === 0) return undefined;
    return { endMs: this.#numbers[1] ?? 0, revision: this.#numbers[2] ?? 0 };
  }

  noteLastRun({ endMs, revision }: EndedRun): void {
    if (this.#count[1] !== 0) return;
    this.#numbers.set([endMs, revision], 1);
    Atomics.store(this.#count, 1, 1);
  }

  /** Notes both of a node in this `run`. Call it as `note`. */
  noteTurn(nowMs: number, { revision, lastRun, time }: StateMachine, run: string): void {
    this.note(nowMs, revision);
    if (lastRun !== undefined && time.run === run) this.noteLastRun(lastRun);
  }

  /** Call it between reading the mail and applying it. */
  note(nowMs: number, revision: number): void {
    const numbers = this.#numbers;
    let count = this.#count[0] ?? 0;
    if (count === 0 || numbers[rowAt(count - 1) + 1] !== revision) {
      numbers[rowAt(count) + 1] = revision;
      // It goes round, but never back to a count that says that there are few rows.
      count = count === 2 * rowsMax ? rowsMax + 1 : count + 1;
    }
    numbers[rowAt(count - 1)] = nowMs;
    Atomics.store(this.#count, 0, count);
  }

  /**
   * A revision without any change that began after `atMs`: the newest one that the rows prove, or
   * 0. `present` is a revision that the node had published before this call.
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
