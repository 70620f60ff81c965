/**
 * The memory in which a client encodes its batches.
 *
 * V8 collects the buffers of a burst late, so the next burst would add its own to them. The pool
 * refers to them weakly instead. They are used again if they are still there, and are freed by the
 * same collection that would have freed them anyway.
 */

import { type ClientBounds, clientBounds } from '../bounds.js';
import type { Batch } from './batch.js';

/** Node.js cuts shorter buffers from a slab. */
const leastBytes = 2 ** 12;
/** A batch that fills no more than this share of its memory is moved to memory of its size. */
const movedShare = 3 / 4;

/** Buffers to encode in, used again and again. */
export class BatchPool {
  readonly #free: Buffer[] = [];
  /** All other free buffers, by their length. */
  readonly #spare = new Map<number, WeakRef<Buffer>[]>();
  readonly #bounds: ClientBounds;
  #lent = 0;

  constructor(bounds: ClientBounds = clientBounds) {
    this.#bounds = bounds;
  }

  take(byteLength = 0): Buffer {
    const { pooledBytes } = this.#bounds;
    return this.#take(byteLength > pooledBytes ? lengthFor(byteLength) : pooledBytes);
  }

  give(memory: Buffer): void {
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

  /** Replaces a buffer that is too large for its content, because thousands of batches may wait. */
  fit(batch: Batch): void {
    const { memory, byteLength } = batch;
    const { unmovedBuffersMax } = this.#bounds;
    if (this.#lent <= unmovedBuffersMax || byteLength > movedShare * memory.length) return;
    batch.memory =
      byteLength < leastBytes ? Buffer.allocUnsafe(byteLength) : this.#take(lengthFor(byteLength));
    memory.copy(batch.memory, 0, 0, byteLength);
    this.give(memory);
  }

  #take(length: number): Buffer {
    this.#lent += 1;
    let memory = length === this.#bounds.pooledBytes ? this.#free.pop() : undefined;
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
