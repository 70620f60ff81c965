/**
 * The memory in which a client encodes its batches.
 *
 * V8 collects the buffers of a burst late, so the next burst would add its own to them. The pool
 * refers to them weakly instead. They are used again if they are still there, and are freed by the
 * same collection that would have freed them anyway.
 */
import type { Batch } from './batch.js';

/** Bytes of the memory that batches are encoded in; a longer one gets memory of its own. */
export const pooledBytes: number = 2 ** 16;
/** Free buffers of that length that outlast a collection: 4 MiB. */
const freeMax = 64;
/** Node.js cuts shorter buffers from a slab. */
const leastBytes = 2 ** 12;
/** A batch that fills no more than this share of its memory is moved to memory of its size. */
const movedShare = 3 / 4;
/** Batches are moved only while more buffers than this are in use. */
const unmovedMax = 4;

/** Buffers to encode in, used again and again. */
export class BatchPool {
  readonly #free: Buffer[] = [];
  /** All other free buffers, by their length. */
  readonly #spare = new Map<number, WeakRef<Buffer>[]>();
  #lent = 0;

  take(byteLength = 0): Buffer {
    return this.#take(byteLength > pooledBytes ? lengthFor(byteLength) : pooledBytes);
  }

  give(memory: Buffer): void {
    const { length } = memory;
    if (length < leastBytes) return;
    this.#lent = Math.max(0, this.#lent - 1);
    if (length === pooledBytes && this.#free.length < freeMax) {
      this.#free.push(memory);
      return;
    }
    const spare = this.#spare.get(length);
    if (spare) spare.push(new WeakRef(memory));
    else this.#spare.set(length, [new WeakRef(memory)]);
  }

  clear(): void {
    this.#free.length = 0;
    this.#spare.clear();
  }

  /** Replaces a buffer that is too large for its content, because thousands of batches may wait. */
  fit(batch: Batch): void {
    const { memory, byteLength } = batch;
    if (this.#lent <= unmovedMax || byteLength > movedShare * memory.length) return;
    batch.memory =
      byteLength < leastBytes ? Buffer.allocUnsafe(byteLength) : this.#take(lengthFor(byteLength));
    memory.copy(batch.memory, 0, 0, byteLength);
    this.give(memory);
  }

  #take(length: number): Buffer {
    this.#lent += 1;
    let memory = length === pooledBytes ? this.#free.pop() : undefined;
    const spare = memory ? undefined : this.#spare.get(length);
    while (memory === undefined && spare?.length) memory = spare.pop()?.deref();
    return memory ?? Buffer.allocUnsafeSlow(length);
  }
}

/** Rounds up to one of eight lengths between two powers of two, so that buffers fit again. */
function lengthFor(byteLength: number): number {
  const step = 2 ** (28 - Math.clz32(byteLength));
  return step * Math.ceil(byteLength / step);
}
