/**
 * One block of the store's sorted key index (`key-order.ts`): a sorted array of key addresses that
 * can be searched almost without reading the keys themselves.
 *
 * In a large store, every key that is read is a cache miss. The block therefore records the length
 * of the prefix that all its keys share, and stores the next four bytes of each key, called its
 * _head_, next to its address. A search compares heads, and compares full keys only if their heads
 * are equal.
 *
 *     user:17 0412      shared: 7 bytes
 *     user:17 0498ab    heads:  0412, 0498, 2
 *     user:17 2
 */
import type { Address } from '../memory/memory.ts';

/**
 * Defines an order of keys. `sharedBytes` and `headOf` treat a key as padded with endless zeros.
 */
export interface Ordering {
  /** Returns a negative number if `a` sorts before `b`. */
  compare(a: Address, b: Address): number;
  /** Returns the length of the common prefix of two keys, at most `bytesMax`. */
  sharedBytes(a: Address, b: Address, bytesMax: number): number;
  /**
   * Returns the four bytes of a key at `offset` as a number. If two keys agree before `offset`, the
   * one with the lower number sorts first.
   */
  headOf(key: Address, offset: number): number;
}

/** The longest common prefix that a block skips. */
const sharedBytesMax = 1_024;

export class KeyBlock {
  count = 0;
  /** If true, all keys in the block are deleted. False does not imply that any key is live. */
  isDeleted = false;
  readonly #ordering: Ordering;
  /** The head and the address of each key, interleaved. */
  #pairs: Uint32Array;
  /** Invariant: all keys that have a head agree in this many bytes, and their heads start there. */
  #shared = 0;
  /** The number of keys at the end whose heads have not been computed yet. */
  #headless = 0;

  /** The block starts with space for `capacity` keys, and grows if necessary. */
  constructor(ordering: Ordering, capacity: number) {
    this.#ordering = ordering;
    this.#pairs = new Uint32Array(2 * capacity);
  }

  keyAt(at: number): Address {
    return this.#pairs[2 * at + 1] ?? 0;
  }

  /** Returns the number of keys in the block that are less than `key`. */
  rankOf(key: Address): number {
    if (this.#headless > 0) this.#addHeads();
    const ordering = this.#ordering;
    const shared = this.#shared;
    if (this.count === 0) return 0;
    const first = this.keyAt(0);
    if (ordering.sharedBytes(key, first, shared) < shared) {
      return ordering.compare(key, first) < 0 ? 0 : this.count;
    }
    return this.#search(key, ordering.headOf(key, shared));
  }

  /** Like `rankOf`, for a key that has the shared prefix, followed by `head`. */
  #search(key: Address, head: number): number {
    const ordering = this.#ordering;
    const pairs = this.#pairs;
    let low = 0;
    for (let high = this.count; low < high;) {
      const middle = (low + high) >>> 1;
      const other = pairs[2 * middle] ?? 0;
      const isLess = other === head ? ordering.compare(this.keyAt(middle), key) < 0 : other < head;
      if (isLess) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Returns the number of keys for which `isLess` is true. Those keys must come first. */
  rankBy(isLess: (key: Address) => boolean): number {
    let low = 0;
    for (let high = this.count; low < high;) {
      const middle = (low + high) >>> 1;
      if (isLess(this.keyAt(middle))) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /**
   * Appends a key that sorts after all others. The block must have space. The head is computed
   * lazily.
   */
  push(key: Address): void {
    this.#pairs[2 * this.count + 1] = key;
    this.count += 1;
    this.#headless += 1;
    this.isDeleted = false;
  }

  /** Inserts a key, and returns its rank. Pass `rank` if it is known, which saves the search. */
  insert(key: Address, rank?: number): number {
    if (this.#headless > 0) this.#addHeads();
    const { count } = this;
    if (2 * count === this.#pairs.length) this.#grow();
    const head = this.#admit(key);
    const at = rank ?? this.#search(key, head);
    const pairs = this.#pairs;
    if (at < count) pairs.copyWithin(2 * at + 2, 2 * at, 2 * count);
    pairs[2 * at] = head;
    pairs[2 * at + 1] = key;
    this.count = count + 1;
    this.isDeleted = false;
    return at;
  }

  /** Replaces the key at position `at`. The new key must have the same rank. */
  replace(at: number, key: Address): void {
    this.#addHeads();
    this.#pairs[2 * at] = this.#admit(key);
    this.#pairs[2 * at + 1] = key;
  }

  remove(at: number): void {
    this.#addHeads();
    this.#pairs.copyWithin(2 * at, 2 * at + 2, 2 * this.count);
    this.count -= 1;
  }

  /** Moves the upper half of the keys to a new block. */
  split(): KeyBlock {
    this.#addHeads();
    const upper = new KeyBlock(this.#ordering, this.#pairs.length / 2);
    const half = this.count >>> 1;
    upper.#pairs.set(this.#pairs.subarray(2 * half, 2 * this.count));
    upper.#shared = this.#shared;
    upper.count = this.count - half;
    this.count = half;
    this.#shareMore();
    upper.#shareMore();
    return upper;
  }

  #addHeads(): void {
    const { count } = this;
    const first = count - this.#headless;
    if (first === count) return;
    this.#headless = 0;
    if (first === 0) this.#shared = sharedBytesMax;
    // The keys are sorted, so the last one has the shortest common prefix with the first.
    this.#admit(this.keyAt(count - 1));
    for (let at = first; at < count; at += 1) {
      this.#pairs[2 * at] = this.#ordering.headOf(this.keyAt(at), this.#shared);
    }
  }

  /**
   * Returns the head of a new key. If the key shortens the shared prefix, the other heads are
   * adjusted.
   */
  #admit(key: Address): number {
    const ordering = this.#ordering;
    if (this.count === 0) this.#shared = ordering.sharedBytes(key, key, sharedBytesMax);
    else this.#shareLess(ordering.sharedBytes(key, this.keyAt(0), this.#shared));
    return ordering.headOf(key, this.#shared);
  }

  /**
   * Shortens the shared prefix. The bytes that shift into the heads are the same in all keys, so
   * only the first key is read.
   */
  #shareLess(shared: number): void {
    if (shared === this.#shared) return;
    const pairs = this.#pairs;
    const bits = 8 * (this.#shared - shared);
    const first = this.#ordering.headOf(this.keyAt(0), shared);
    for (let at = 0; at < 2 * this.count; at += 2) {
      pairs[at] = bits >= 32 ? first : (first & ~(-1 >>> bits)) | ((pairs[at] ?? 0) >>> bits);
    }
    this.#shared = shared;
  }

  #shareMore(): void {
    const ordering = this.#ordering;
    const shared = ordering.sharedBytes(this.keyAt(0), this.keyAt(this.count - 1), sharedBytesMax);
    if (shared === this.#shared) return;
    for (let at = 0; at < this.count; at += 1) {
      this.#pairs[2 * at] = ordering.headOf(this.keyAt(at), shared);
    }
    this.#shared = shared;
  }

  #grow(): void {
    const pairs = new Uint32Array(2 * this.#pairs.length);
    pairs.set(this.#pairs);
    this.#pairs = pairs;
  }
}
