/**
 * The shared memory in which a node keeps the store's keys and values, and its page allocator.
 *
 * The memory is a growable `SharedArrayBuffer` that the node writes and any thread may read
 * (`reader.ts`). It grows on demand, up to 4 GiB, and is divided into pages of 64 KiB. `MemoryView`
 * provides typed views of it, and `Pages` hands out pages, which `slab.ts` divides into smaller
 * allocations.
 */
import { RaftError } from '../../base/errors.ts';
import { growMemory, reserveMemory } from '../../base/memory/lazy-memory.ts';
import { FreeRuns } from './free-runs.ts';

/** The location of an allocation in the memory, in units of 8 bytes. 0 is the null address. */
export type Address = number;

export const unitBytes = 8;
/** Address `a` lies in page `a >>> pageBits`. */
export const pageBits = 13;
export const pageUnits: number = 1 << pageBits;
export const pageBytes: number = pageUnits * unitBytes;
export const memoryBytesMax: number = 2 ** 32;
/** The initial size, which is enough for an empty store. */
const memoryBytesMin = 4 * pageBytes;

export function reserveStoreMemory(byteLengthMax: number = memoryBytesMax): SharedArrayBuffer {
  return reserveMemory(byteLengthMax, Math.min(byteLengthMax, memoryBytesMin));
}

/** Several typed views of the same memory. They cover only its size at the last `refresh`. */
export class MemoryView {
  readonly shared: SharedArrayBuffer;
  bytes!: Buffer;
  view!: DataView;
  /** The first 32-bit word at address `a` is `words[2 * a]`. */
  words!: Int32Array;
  /** The 64-bit float at address `a` is `floats[a]`. */
  floats!: Float64Array;
  /**
   * A sink for loops that read memory only to prefetch it into the CPU caches. Without it, the
   * compiler would eliminate the unused reads.
   */
  prefetched = 0;

  constructor(shared: SharedArrayBuffer) {
    this.shared = shared;
    this.refresh();
  }

  /** Recreates the views so that they cover the memory's current size. */
  refresh(): void {
    const { byteLength } = this.shared;
    this.bytes = Buffer.from(this.shared, 0, byteLength);
    this.view = new DataView(this.shared, 0, byteLength);
    this.words = new Int32Array(this.shared, 0, byteLength / 4);
    this.floats = new Float64Array(this.shared, 0, byteLength / 8);
  }
}

/** The page allocator. Page 0 is reserved for the header that readers use (`published.ts`). */
export class Pages extends MemoryView {
  readonly #free = new FreeRuns();
  /** The first page that has never been used. */
  #next = 1;

  /** The number of pages in use. */
  get count(): number {
    return this.#next - this.#free.pages;
  }

  /**
   * The number of pages that have ever been used. They are never returned to the operating system.
   */
  get touchedCount(): number {
    return this.#next;
  }

  /** The bytes of the pages in use. */
  get usedBytes(): number {
    return this.count * pageBytes;
  }

  /** The free bytes in contiguous stretches that are long enough for any value. */
  get contiguousFreeBytes(): number {
    return this.shared.maxByteLength - (this.#next - this.#free.longPages) * pageBytes;
  }

  /**
   * Allocates `count` consecutive pages, and returns the first one. Throws `RAFT_OVERLOADED` if
   * there is no space. The leader rejects new data long before that happens
   * (`replica/usage-monitor.ts`).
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
        `The store has used up the ${this.shared.maxByteLength} bytes of memory reserved for it. ` +
          'If the process has an address space limit ("ulimit -v"), raise it.',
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
