/**
 * A sorted index of the store's keys, used for range operations and for finding the keys of a
 * lease.
 *
 * The index is a two-level structure: a list of sorted blocks of key addresses (`key-block.ts`),
 * and one more block that holds the first key of each. The order is pluggable, and
 * `byte-ordering.ts` has the usual one. Readers in other threads use only the hash table, so this
 * index lives on the node's heap and not in shared memory.
 */
import type { Address } from '../memory/memory.ts';
import { KeyBlock, type Ordering } from './key-block.ts';

/** A position between two keys. It is valid until a key is added or removed. */
export interface KeyPosition {
  block: number;
  at: number;
}

/** Access to the keys by their rank, starting at 0. It is valid until a key is added or removed. */
export interface NumberedKeys {
  readonly count: number;
  readonly numberOf: (position: KeyPosition) => number;
  readonly keyAt: (number: number) => Address;
}

export class KeyOrder {
  readonly #ordering: Ordering;
  readonly #blockMax: number;
  /** Invariant: no block is empty. */
  readonly #blocks: KeyBlock[] = [];
  /** The first key of each block. */
  #firsts: KeyBlock;
  /** Whether a block was ever marked as deleted. */
  #hasMarks = false;
  /** The index of the block that the last search found. */
  #recent = 0;

  /**
   * A block holds at most `blockMax` keys. Neighbors with fewer than half that many in total are
   * merged.
   */
  constructor(ordering: Ordering, blockMax: number) {
    this.#blockMax = blockMax;
    this.#ordering = ordering;
    this.#firsts = new KeyBlock(ordering, 8);
  }

  /** Returns the position before the first key that is not less than `key`. */
  seek(key: Address): KeyPosition {
    const block = this.#blockOf(key);
    return this.#position(block, this.#blocks[block]?.rankOf(key) ?? 0);
  }

  /**
   * Returns the position before the first key for which `isLess` is false. `isLess` must be true
   * for all earlier keys.
   */
  seekBy(isLess: (key: Address) => boolean): KeyPosition {
    const block = Math.max(0, this.#firsts.rankBy(isLess) - 1);
    return this.#position(block, this.#blocks[block]?.rankBy(isLess) ?? 0);
  }

  /** The position before the first key. */
  get start(): KeyPosition {
    return { block: 0, at: 0 };
  }

  /** The position after the last key. */
  get end(): KeyPosition {
    return { block: this.#blocks.length, at: 0 };
  }

  /** Returns a view of the keys by rank. Building it visits every block, but reads no key. */
  numbered(): NumberedKeys {
    const blocks = this.#blocks;
    const starts = new Int32Array(blocks.length + 1);
    for (let at = 0; at < blocks.length; at += 1) {
      starts[at + 1] = (starts[at] as number) + (blocks[at] as KeyBlock).count;
    }
    const numberOf = ({ block, at }: KeyPosition): number => (starts[block] as number) + at;
    const keyAt = (number: number): Address => {
      let low = 0;
      for (let high = blocks.length; high - low > 1;) {
        const middle = (low + high) >>> 1;
        if ((starts[middle] as number) <= number) low = middle;
        else high = middle;
      }
      return (blocks[low] as KeyBlock).keyAt(number - (starts[low] as number));
    };
    return { count: numberOf(this.end), numberOf, keyAt };
  }

  /** Returns the key after `position` and advances the position past it. Returns 0 at the end. */
  next(position: KeyPosition): Address {
    const block = this.#blocks[position.block];
    if (block === undefined) return 0;
    const key = block.keyAt(position.at);
    position.at += 1;
    if (position.at < block.count) return key;
    position.block += 1;
    position.at = 0;
    return key;
  }

  /**
   * Returns the key before `position` and moves the position back over it. Returns 0 at the start.
   */
  previous(position: KeyPosition): Address {
    if (position.at === 0) {
      if (position.block === 0) return 0;
      position.block -= 1;
      position.at = this.#blocks[position.block]?.count ?? 0;
    }
    position.at -= 1;
    return this.#blocks[position.block]?.keyAt(position.at) ?? 0;
  }

  /**
   * Advances `position` past deleted keys, which stay in the index until their history is
   * discarded. The position may move beyond `end`. One call scans at most one block, and returns
   * false if it has to be called again.
   *
   * A block that holds only deleted keys is marked and then skipped, so its keys are read only
   * once, however often the first key of a range is requested.
   */
  skipDeleted(
    position: KeyPosition,
    end: KeyPosition,
    isDeleted: (key: Address) => boolean,
  ): boolean {
    const blocks = this.#blocks;
    while (position.block < end.block && blocks[position.block]?.isDeleted) {
      position.block += 1;
      position.at = 0;
    }
    const block = blocks[position.block];
    if (block === undefined || !isBefore(position, end)) return true;
    const isWhole = position.at === 0;
    for (; position.at < block.count; position.at += 1) {
      if (!isDeleted(block.keyAt(position.at))) return true;
    }
    if (isWhole) block.isDeleted = true;
    this.#hasMarks ||= isWhole;
    position.block += 1;
    position.at = 0;
    return false;
  }

  /** Clears the deleted mark of a key's block. Call it when a deleted key gets a value again. */
  revive(key: Address): void {
    if (this.#hasMarks) (this.#blocks[this.seek(key).block] as KeyBlock).isDeleted = false;
  }

  /** Adds a key if it sorts after all others, which is common. Returns false if it does not. */
  append(key: Address): boolean {
    const blocks = this.#blocks;
    const last = blocks.length === 0 ? undefined : blocks[blocks.length - 1];
    if (last && this.#ordering.compare(last.keyAt(last.count - 1), key) >= 0) return false;
    if (last && last.count < this.#blockMax) {
      last.push(key);
      return true;
    }
    const block = new KeyBlock(this.#ordering, this.#blockMax);
    block.push(key);
    this.#addBlock(blocks.length, block);
    return true;
  }

  /** Adds a key that is not in the index yet. */
  add(key: Address): void {
    if (this.append(key)) return;
    const index = this.#blockOf(key);
    let block = this.#blocks[index] as KeyBlock;
    if (block.count === this.#blockMax) {
      const upper = block.split();
      this.#addBlock(index + 1, upper);
      if (this.#ordering.compare(upper.keyAt(0), key) < 0) block = upper;
    }
    // A key that goes into the upper half follows the first key of that half.
    if (block.insert(key) === 0) this.#firsts.replace(index, key);
  }

  remove(key: Address): void {
    // Expiring keys are removed from the front, which needs no search.
    const { block: index, at } = key === this.#firsts.keyAt(0) ? this.start : this.seek(key);
    const block = this.#blocks[index] as KeyBlock;
    block.remove(at);
    if (block.count === 0) {
      this.#removeBlock(index);
      return;
    }
    if (at === 0) this.#firsts.replace(index, block.keyAt(0));
    if (!this.#join(index)) this.#join(index - 1);
  }

  clear(): void {
    this.#blocks.length = 0;
    this.#firsts = new KeyBlock(this.#ordering, 8);
  }

  /**
   * Returns the index of the last block that begins before `key`, or 0 if there is none. The block
   * of the previous search is tried first: keys that contain a counter or a timestamp tend to be
   * near the previous one, and then no other block has to be fetched from memory.
   */
  #blockOf(key: Address): number {
    const firsts = this.#firsts;
    const recent = this.#recent;
    const isThere =
      recent < firsts.count &&
      this.#ordering.compare(firsts.keyAt(recent), key) < 0 &&
      (recent + 1 === firsts.count || this.#ordering.compare(firsts.keyAt(recent + 1), key) >= 0);
    if (!isThere) this.#recent = Math.max(0, firsts.rankOf(key) - 1);
    return this.#recent;
  }

  /** Normalizes a position: the end of a block is represented as the start of the next one. */
  #position(block: number, at: number): KeyPosition {
    return at === this.#blocks[block]?.count ? { block: block + 1, at: 0 } : { block, at };
  }

  /** Merges a block with the next one if both are small. Returns whether it did. */
  #join(index: number): boolean {
    const block = index < 0 ? undefined : this.#blocks[index];
    const next = this.#blocks[index + 1];
    if (block === undefined || next === undefined) return false;
    if (block.count + next.count >= this.#blockMax >> 1) return false;
    for (let at = 0; at < next.count; at += 1) block.push(next.keyAt(at));
    this.#removeBlock(index + 1);
    return true;
  }

  #addBlock(index: number, block: KeyBlock): void {
    this.#blocks.splice(index, 0, block);
    this.#firsts.insert(block.keyAt(0), index);
  }

  #removeBlock(index: number): void {
    this.#blocks.splice(index, 1);
    this.#firsts.remove(index);
  }
}

export function isBefore(a: KeyPosition, b: KeyPosition): boolean {
  return a.block < b.block || (a.block === b.block && a.at < b.at);
}
