/** The memory in which a client encodes its batches. */
import type { Batch } from './batch.js';

/** Bytes of the memory that batches are encoded in; a longer one gets memory of its own. */
export const pooledBytes: number = 2 ** 16;
/** Free buffers that are kept: 4 MiB. */
const freeMax = 64;
/** A batch below this share of its memory is moved to memory of its size. */
const movedShare = 4;
/** Small batches are moved only while more buffers than this are in use. */
const unmovedMax = 4;

/** Buffers to encode in, used again and again. */
export class BatchPool {
  readonly #free: Buffer[] = [];
  #lent = 0;

  take(byteLength = 0): Buffer {
    if (byteLength > pooledBytes) return Buffer.allocUnsafeSlow(byteLength);
    this.#lent += 1;
    return this.#free.pop() ?? Buffer.allocUnsafeSlow(pooledBytes);
  }

  give(memory: Buffer): void {
    if (memory.length !== pooledBytes) return;
    this.#lent = Math.max(0, this.#lent - 1);
    if (this.#free.length < freeMax) this.#free.push(memory);
  }

  clear(): void {
    this.#free.length = 0;
  }

  /**
   * Replaces a buffer that is far too large for its content, because thousands of small batches may
   * wait.
   */
  fit(batch: Batch): void {
    const { memory, byteLength } = batch;
    const isSpare = memory.length === pooledBytes && this.#lent <= unmovedMax;
    if (isSpare || byteLength * movedShare > memory.length) return;
    batch.memory = Buffer.from(memory.subarray(0, byteLength));
    this.give(memory);
  }
}
