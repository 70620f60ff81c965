/**
 * The index of the log: one row for each entry, in a ring, so that an entry is found by its number.
 */

import { asInteger } from '../../base/memory/integer.js';
import type { EntryHeader } from '../../raft/index.js';
import { entryKinds } from '../format.js';
import { rowCells } from './layout.js';
import type { SharedMemory } from './shared-memory.js';

/** One row: the metadata of an entry, and where its payload starts. */
export interface Row extends EntryHeader {
  readonly start: number;
}

/** The number of a kind shares a cell with the length, so four are the limit. */
const kindsMax = 4;

/** The rows of the held entries. A row outside the current bounds has no meaning. */
export class IndexTable {
  readonly #memory: SharedMemory;
  readonly #entriesMax: number;

  constructor(memory: SharedMemory) {
    this.#memory = memory;
    this.#entriesMax = memory.buffers.entriesMax;
  }

  /** The row at the place of entry `index`; its `index` differs if it is another entry's. */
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

  /** Points a cursor at the payload. Every entry is read so for each follower, and to be applied. */
  locate(index: number, cursor: { start: number; end: number }): void {
    const { rows } = this.#memory;
    const at = this.#rowAt(index);
    cursor.start = asInteger(rows[at + 2] ?? 0);
    cursor.end = cursor.start + asInteger(Math.floor((rows[at + 3] ?? 0) / kindsMax));
  }

  /** Only the term, which is needed much more often than the rest. */
  termAt(index: number): number {
    return asInteger(this.#memory.rows[this.#rowAt(index) + 1] ?? 0);
  }

  write({ index, term, start, byteLength, kind }: Row): void {
    const { rows } = this.#memory;
    const at = this.#rowAt(index);
    this.#memory.write(rows, at, index);
    this.#memory.write(rows, at + 1, term);
    this.#memory.write(rows, at + 2, start);
    this.#memory.write(rows, at + 3, byteLength * kindsMax + entryKinds.indexOf(kind));
  }

  /** A remainder, not a bit mask, because indexes exceed 2^32. */
  #rowAt(index: number): number {
    return (index % this.#entriesMax) * rowCells;
  }
}
