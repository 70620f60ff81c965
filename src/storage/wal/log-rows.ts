/**
 * Where the payloads of a log on disk are. A log may have 262,144 entries, so their rows are
 * numbers in one array, and no objects.
 */
import { asInteger } from '../../base/memory/integer.js';
import { footprint } from '../memory/layout.js';
import type { PayloadPlace } from './wal-record.js';

/** `bytesBefore`: those of all earlier payloads, from any beginning. */
const column = { sequence: 0, start: 1, byteLength: 2, bytesBefore: 3, cached: 4 } as const;
const columns = 5;

/** Rows are counted from the first entry that the log holds. */
export class LogRows {
  readonly #cells: number[] = [];

  get length(): number {
    return this.#cells.length / columns;
  }

  /** `cached` is the place in the `PayloadCache`. */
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

  /** Bytes of the first `count` payloads. */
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
