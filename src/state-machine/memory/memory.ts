/**
 * The memory of a node's store. It is shared: the node writes, and every thread may read
 * (`reader.ts`). It grows as it is used, up to 4 GiB, and consists of pages of 64 KiB.
 */
import { RaftError } from '../../base/errors.js';
import { growMemory, reserveMemory } from '../../base/memory/lazy-memory.js';
import { FreeRuns } from './free-runs.js';

/** The place of a record, in units of 8 bytes. 0 is nowhere. */
export type Address = number;

export const unitBytes = 8;
/** The number of the page of an address `a` is `a >>> pageBits`. */
export const pageBits = 13;
export const pageUnits: number = 1 << pageBits;
export const pageBytes: number = pageUnits * unitBytes;
export const memoryBytesMax: number = 2 ** 32;
/** Enough for an empty store. */
const memoryBytesMin = 4 * pageBytes;

export function reserveStoreMemory(byteLengthMax: number = memoryBytesMax): SharedArrayBuffer {
  return reserveMemory(byteLengthMax, Math.min(byteLengthMax, memoryBytesMin));
}

/** The same bytes in several ways. They cover what was usable when they were made. */
export class MemoryView {
  readonly shared: SharedArrayBuffer;
  bytes!: Buffer;
  view!: DataView;
  /** The first word at an address `a` is `words[2 * a]`. */
  words!: Int32Array;
  /** The number at an address `a` is `floats[a]`. */
  floats!: Float64Array;
  /**
   * A loop that reads memory only to get it into the caches leaves its sum here. The compiler would
   * drop reads that nobody uses.
   */
  prefetched = 0;

  constructor(shared: SharedArrayBuffer) {
    this.shared = shared;
    this.refresh();
  }

  /** Covers what is usable by now. */
  refresh(): void {
    const { byteLength } = this.shared;
    this.bytes = Buffer.from(this.shared, 0, byteLength);
    this.view = new DataView(this.shared, 0, byteLength);
    this.words = new Int32Array(this.shared, 0, byteLength / 4);
    this.floats = new Float64Array(this.shared, 0, byteLength / 8);
  }
}

/** Gives pages to whoever keeps records in them. Page 0 belongs to the header. */
export class Pages extends MemoryView {
  readonly #free = new FreeRuns();
  /** The first page that was never used. */
  #next = 1;

  /** Pages in use. */
  get count(): number {
    return this.#next - this.#free.pages;
  }

  /** Pages that were ever in use. The operating system does not get them back. */
  get touchedCount(): number {
    return this.#next;
  }

  /** Bytes of the pages in use. */
  get usedBytes(): number {
    return this.count * pageBytes;
  }

  /** Free bytes in stretches that are long enough for any record. */
  get wideBytes(): number {
    return this.shared.maxByteLength - (this.#next - this.#free.longPages) * pageBytes;
  }

  /**
   * Takes `count` pages that lie together, and returns the first one. Throws `RAFT_OVERLOADED` if
   * there are none. The leader refuses new data long before that (`replica/usage-monitor.ts`).
   */
  take(count: number): number {
    return this.#free.take(count) || this.#takeNew(count);
  }

  give(page: number, count: number): void {
    this.#free.give(page, count);
  }

  #takeNew(count: number): number {
    const page = this.#next;
    const end = (page + count) * pageBytes;
    if (end > this.shared.maxByteLength) {
      throw new RaftError(
        'RAFT_OVERLOADED',
        `the store needs more than its ${this.shared.maxByteLength} bytes of memory; ` +
          'if the process has a limit on its address space (ulimit -v), raise it',
      );
    }
    if (end > this.shared.byteLength) {
      growMemory(this.shared, end);
      this.refresh();
    }
    this.#next += count;
    return page;
  }
}
