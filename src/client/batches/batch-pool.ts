/**
 * A pool of the buffers into which the store client encodes its batches of calls.
 *
 * A limited number of free buffers of the standard size is always kept. All other free buffers are
 * referenced weakly. V8 collects the buffers of a burst late, so without the pool the next burst
 * would allocate its own on top of them. With weak references they are reused while they still
 * exist, and are freed by the same garbage collection that would have freed them anyway.
 */

import { type ClientBounds, clientBounds } from '../bounds.ts';
import type { Batch } from './batch.ts';

/** Smaller buffers are not pooled, because Node.js allocates them from its own slab. */
const leastBytes = 2 ** 12;
/**
 * A batch that fills no more than this fraction of its buffer is copied into a buffer that matches
 * its size.
 */
const movedShare = 3 / 4;

/** Lends out buffers with `take`, and gets them back for reuse with `release`. */
export class BatchPool {
  readonly #free: Buffer[] = [];
  /** All other free buffers, by their length. */
  readonly #spare = new Map<number, WeakRef<Buffer>[]>();
  readonly #bounds: ClientBounds;
  /** The number of pooled buffers that are in use. */
  #lent = 0;

  constructor(bounds: ClientBounds = clientBounds) {
    this.#bounds = bounds;
  }

  /**
   * Returns an uninitialized buffer of the standard size, or a larger one if `byteLength` needs it.
   */
  take(byteLength = 0): Buffer {
    const { pooledBytes } = this.#bounds;
    return this.#take(byteLength > pooledBytes ? lengthFor(byteLength) : pooledBytes);
  }

  release(memory: Buffer): void {
    const { length } = memory;
    if (length < leastBytes) return;
    this.#lent = Math.max(0, this.#lent - 1);
    if (length === this.#bounds.pooledBytes && this.#free.length < this.#bounds.freeBuffersMax) {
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

  /**
   * Copies a batch into a smaller buffer if it fills too little of its current one. This saves
   * memory when thousands of batches are waiting.
   */
  shrinkToFit(batch: Batch): void {
    const { memory, byteLength } = batch;
    const { unmovedBuffersMax } = this.#bounds;
    if (this.#lent <= unmovedBuffersMax || byteLength > movedShare * memory.length) return;
    batch.memory =
      byteLength < leastBytes ? Buffer.allocUnsafe(byteLength) : this.#take(lengthFor(byteLength));
    memory.copy(batch.memory, 0, 0, byteLength);
    this.release(memory);
  }

  #take(length: number): Buffer {
    this.#lent += 1;
    let memory = length === this.#bounds.pooledBytes ? this.#free.pop() : undefined;
    const spare = memory ? undefined : this.#spare.get(length);
    while (memory === undefined && spare?.length) memory = spare.pop()?.deref();
    return memory ?? Buffer.allocUnsafeSlow(length);
  }
}

/**
 * Rounds up to one of eight size classes between consecutive powers of two, so that buffers can be
 * reused.
 */
function lengthFor(byteLength: number): number {
  const step = 2 ** (28 - Math.clz32(byteLength));
  return step * Math.ceil(byteLength / step);
}
