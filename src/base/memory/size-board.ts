/**
 * Publishes the store's used and free bytes in shared memory. The leader writes its latest
 * measurement, and clients in any thread read it without sending a request.
 *
 * The values are only advisory and are not synchronized, so the two numbers may come from different
 * measurements.
 */

export interface StoreSize {
  readonly storeBytes: number;
  readonly storeFreeBytes: number;
}

export function allocateSize(): SharedArrayBuffer {
  return new SharedArrayBuffer(16);
}

export class SizeBoard {
  readonly #values: Float64Array;

  constructor(memory: SharedArrayBuffer = allocateSize()) {
    this.#values = new Float64Array(memory);
  }

  write({ storeBytes = 0, storeFreeBytes = 0 }: Partial<StoreSize>): void {
    this.#values[0] = storeBytes;
    this.#values[1] = storeFreeBytes;
  }

  /** Returns the latest measurement, or `undefined` if no leader has written one yet. */
  read(): StoreSize | undefined {
    const [storeBytes = 0, storeFreeBytes = 0] = this.#values;
    return storeBytes + storeFreeBytes > 0 ? { storeBytes, storeFreeBytes } : undefined;
  }
}
