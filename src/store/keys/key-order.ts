/**
 * Keys of a store in some order: a list of blocks with the addresses of keys.
 *
 * Readers in other threads do not use it, so it is not in the shared memory.
 */
import type { Address } from '../memory/memory.js';

const blockMax = 512;
/** Neighbours with fewer keys together become one. */
const blockMin = blockMax / 2;

interface Block {
  readonly keys: Uint32Array;
  count: number;
}

/** A position between two keys. It is good until a key is added or removed. */
export interface KeyPosition {
  block: number;
  at: number;
}

export class KeyOrder {
  readonly #compare: (a: Address, b: Address) => number;
  readonly #blocks: Block[] = [];

  /** `compare` is negative if the first key comes first. */
  constructor(compare: (a: Address, b: Address) => number) {
    this.#compare = compare;
  }

  /** The position before the first key that is not less than this one. */
  seek(key: Address): KeyPosition {
    return this.seekBy((other) => this.#compare(other, key) < 0);
  }

  /**
   * The position before the first key for which `isLess` is false. It is true for all before that.
   */
  seekBy(isLess: (key: Address) => boolean): KeyPosition {
    const blocks = this.#blocks;
    let block = 0;
    for (let high = blocks.length; block < high; ) {
      const middle = (block + high) >>> 1;
      const { keys, count } = blocks[middle] as Block;
      if (isLess(keys[count - 1] ?? 0)) block = middle + 1;
      else high = middle;
    }
    const found = blocks[block];
    let at = 0;
    for (let high = found?.count ?? 0; at < high; ) {
      const middle = (at + high) >>> 1;
      if (isLess(found?.keys[middle] ?? 0)) at = middle + 1;
      else high = middle;
    }
    return { block, at };
  }

  /** The position before the first key. */
  get start(): KeyPosition {
    return { block: 0, at: 0 };
  }

  /** The position after the last key. */
  get end(): KeyPosition {
    return { block: this.#blocks.length, at: 0 };
  }

  /** Returns the key after a position and moves the position behind it; 0 at the end. */
  next(position: KeyPosition): Address {
    const block = this.#blocks[position.block];
    if (block === undefined) return 0;
    const key = block.keys[position.at] ?? 0;
    position.at += 1;
    if (position.at < block.count) return key;
    position.block += 1;
    position.at = 0;
    return key;
  }

  /** Returns the key before a position and moves the position before it; 0 at the beginning. */
  previous(position: KeyPosition): Address {
    if (position.at === 0) {
      if (position.block === 0) return 0;
      position.block -= 1;
      position.at = this.#blocks[position.block]?.count ?? 0;
    }
    position.at -= 1;
    return this.#blocks[position.block]?.keys[position.at] ?? 0;
  }

  /** Adds a key that is not there. */
  add(key: Address): void {
    const position = this.seek(key);
    // A key after all others goes into the last block: keys often come in their order.
    const isLast = position.block === this.#blocks.length && position.block > 0;
    const index = isLast ? position.block - 1 : position.block;
    let block = this.#blocks[index];
    let at = isLast ? (block?.count ?? 0) : position.at;
    if (block === undefined || (block.count === blockMax && at === blockMax)) {
      block = emptyBlock();
      this.#blocks.push(block);
      at = 0;
    } else if (block.count === blockMax) {
      const half = emptyBlock();
      half.keys.set(block.keys.subarray(blockMax / 2));
      half.count = blockMax / 2;
      block.count = blockMax / 2;
      this.#blocks.splice(index + 1, 0, half);
      if (at > block.count) {
        at -= block.count;
        block = half;
      }
    }
    block.keys.copyWithin(at + 1, at, block.count);
    block.keys[at] = key;
    block.count += 1;
  }

  remove(key: Address): void {
    const { block: index, at } = this.seek(key);
    const block = this.#blocks[index] as Block;
    block.keys.copyWithin(at, at + 1, block.count);
    block.count -= 1;
    if (block.count === 0) this.#blocks.splice(index, 1);
    else if (!this.#join(index)) this.#join(index - 1);
  }

  /** Makes one block of this one and the next, if they are small. */
  #join(index: number): boolean {
    const block = index < 0 ? undefined : this.#blocks[index];
    const next = this.#blocks[index + 1];
    if (block === undefined || next === undefined) return false;
    if (block.count + next.count >= blockMin) return false;
    block.keys.set(next.keys.subarray(0, next.count), block.count);
    block.count += next.count;
    this.#blocks.splice(index + 1, 1);
    return true;
  }
}

export function isBefore(a: KeyPosition, b: KeyPosition): boolean {
  return a.block < b.block || (a.block === b.block && a.at < b.at);
}

function emptyBlock(): Block {
  return { keys: new Uint32Array(blockMax), count: 0 };
}

/** Negative if the key at `a` is less than that at `b`, by unsigned bytes. */
export function compareKeys(words: Int32Array, a: Address, b: Address): number {
  const aBytes = words[2 * a + 1] ?? 0;
  const bBytes = words[2 * b + 1] ?? 0;
  const count = (Math.min(aBytes, bBytes) + 3) >> 2;
  for (let at = 3; at < count + 3; at += 1) {
    const one = words[2 * a + at] ?? 0;
    const other = words[2 * b + at] ?? 0;
    if (one !== other) return bigEndian(one) - bigEndian(other);
  }
  // Zeros follow each key, so a key is less than a longer one that begins with it.
  return aBytes - bBytes;
}

/** The first byte counts most. */
function bigEndian(word: number): number {
  const turned = (word << 24) | ((word & 0xff00) << 8) | ((word >>> 8) & 0xff00) | (word >>> 24);
  return turned >>> 0;
}
