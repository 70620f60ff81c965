/**
 * The entry index of the in-memory Raft log. It is a ring of fixed-size rows in shared memory, one
 * row per entry, which gives constant-time access to an entry's term, kind and payload location by
 * its log index.
 */

import { asInteger } from '../../base/memory/integer.ts';
import type { EntryHeader } from '../../raft/index.ts';
import { entryKinds } from '../format.ts';
import { rowCells } from './layout.ts';
import type { SharedMemory } from './shared-memory.ts';

/** One row: the metadata of an entry, and where its payload starts. */
export interface Row extends EntryHeader {
  readonly start: number;
}

/**
 * An entry's kind is packed into the same cell as its length, which leaves space for four kinds.
 */
const kindsMax = 4;

/** The rows of the stored entries. Rows outside the log's current index range are meaningless. */
export class IndexTable {
  readonly #memory: SharedMemory;
  readonly #entriesMax: number;
  /**
   * The term of the row that was written last. Invariant: every row of the log from `firstIndex` on
   * has this term.
   */
  readonly #newest = { term: 0, firstIndex: Number.POSITIVE_INFINITY };

  constructor(memory: SharedMemory) {
    this.#memory = memory;
    this.#entriesMax = memory.buffers.entriesMax;
  }

  /**
   * Reads the row in the position for `index`. Its `index` differs if the row holds another entry.
   */
  read(index: number): Row {
    const { rows } = this.#memory;
    const at = this.#rowAt(index);
    const lengthAndKind = asInteger(rows[at + 3] ?? 0);
    return {
      index: asInteger(rows[at] ?? 0),
      term: asInteger(rows[at + 1] ?? 0),
      start: asInteger(rows[at + 2] ?? 0),
      byteLength: Math.floor(lengthAndKind / kindsMax),
      kind: entryKinds[lengthAndKind % kindsMax] ?? 'command',
    };
  }

  /**
   * Points `cursor` at an entry's payload. This is a hot path: every entry is read this way once
   * per follower, and again to be applied.
   */
  locate(index: number, cursor: { start: number; end: number }): void {
    const { rows } = this.#memory;
    const at = this.#rowAt(index);
    // A log has at most 2 GiB, so an offset and a length fit into 31 bits.
    cursor.start = (rows[at + 2] ?? 0) | 0;
    cursor.end = cursor.start + (((rows[at + 3] ?? 0) / kindsMax) | 0);
  }

  /** Reads only an entry's term, which is needed much more often than the rest of the row. */
  termAt(index: number): number {
    if (index >= this.#newest.firstIndex) return this.#newest.term;
    return asInteger(this.#memory.rows[this.#rowAt(index) + 1] ?? 0);
  }

  /** Writes the row of the entry that becomes the last one of the log. */
  write({ index, term, start, byteLength, kind }: Row): void {
    const newest = this.#newest;
    if (term !== newest.term || index < newest.firstIndex) {
      newest.term = term;
      newest.firstIndex = index;
    }
    const lengthAndKind = byteLength * kindsMax + entryKinds.indexOf(kind);
    this.#memory.write(this.#memory.rows, this.#rowAt(index), [index, term, start, lengthAndKind]);
  }

  /** Uses a remainder rather than a bit mask, because indexes can exceed 2^32. */
  #rowAt(index: number): number {
    return (index % this.#entriesMax) * rowCells;
  }
}
