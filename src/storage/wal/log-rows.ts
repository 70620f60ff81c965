/**
 * The in-memory index of an on-disk Raft log. It has one row per entry, which says where the
 * payload is in the segment files and in the payload cache. A log can hold 262,144 entries by
 * default, so the rows are packed into one flat array of numbers instead of being objects.
 */
import { asInteger } from '../../base/memory/integer.ts';
import { footprint } from '../memory/layout.ts';
import type { PayloadPlace } from './wal-record.ts';

/**
 * The columns of a row. `sequence` is the number of the segment file, and `start` is the payload's
 * offset in it. `bytesBefore` is a running total of the sizes of all earlier payloads, from an
 * arbitrary origin, so the size of a range is a subtraction.
 */
const column = { sequence: 0, start: 1, byteLength: 2, bytesBefore: 3, cached: 4 } as const;
const columns = 5;

/** The index rows. Row 0 describes the first entry that the log holds. */
export class LogRows {
  readonly #cells: number[] = [];

  get length(): number {
    return this.#cells.length / columns;
  }

  /** Appends a row. `cached` is the payload's address in the `PayloadCache`. */
  add({ sequence, start, byteLength }: PayloadPlace, cached: number): void {
    this.#cells.push(sequence, start, byteLength, this.#bytesThrough(this.length - 1), cached);
  }

  placeOf(row: number): PayloadPlace {
    return {
      sequence: this.#cell(row, column.sequence),
      start: this.#cell(row, column.start),
      byteLength: this.byteLengthOf(row),
    };
  }

  setPlace(row: number, { sequence, start }: PayloadPlace): void {
    this.#cells[columns * row + column.sequence] = sequence;
    this.#cells[columns * row + column.start] = start;
  }

  byteLengthOf(row: number): number {
    return this.#cell(row, column.byteLength);
  }

  cachedOf(row: number): number {
    return this.#cell(row, column.cached);
  }

  /** The total padded size of the first `count` payloads. */
  bytesOf(count: number): number {
    if (count <= 0 || count > this.length) return 0;
    return this.#bytesThrough(count - 1) - this.#cell(0, column.bytesBefore);
  }

  keepFirst(count: number): void {
    if (count < this.length) this.#cells.length = columns * count;
  }

  dropFirst(count: number): void {
    this.#cells.splice(0, columns * count);
  }

  #bytesThrough(row: number): number {
    return row < 0 ? 0 : this.#cell(row, column.bytesBefore) + footprint(this.byteLengthOf(row));
  }

  #cell(row: number, at: number): number {
    return asInteger(this.#cells[columns * row + at] ?? 0);
  }
}
