/**
 * The size of the store, as the leader has last measured it, in memory that all clients share. It is
 * only advice, so the two numbers may come from different turns.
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

  /** `undefined` until there has been a leader. */
  read(): StoreSize | undefined {
    const [storeBytes = 0, storeFreeBytes = 0] = this.#values;
    return storeBytes + storeFreeBytes > 0 ? { storeBytes, storeFreeBytes } : undefined;
  }
}
