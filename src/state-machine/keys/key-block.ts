/**
 * A sorted list of keys that can be searched almost without reading them.
 *
 * In a large store every key that is read is a wait for memory. So the list notes how many bytes
 * all its keys share, and keeps the next four bytes of each key beside its address: its head. Only
 * keys with equal heads are compared.
 *
 *     user:17 0412      shared: 7 bytes
 *     user:17 0498ab    heads:  0412, 0498, 2
 *     user:17 2
 */
import type { Address } from '../memory/memory.js';

/** An order of keys. For its bytes, a key counts as if zeros followed it without end. */
export interface Ordering {
  /** Negative if the first key comes first. */
  compare(a: Address, b: Address): number;
  /** How many bytes two keys share at their beginning, up to `bytesMax`. */
  sharedBytes(a: Address, b: Address, bytesMax: number): number;
  /** Four bytes of a key. If two keys share all before them, the lower number comes first. */
  headOf(key: Address, offset: number): number;
}

/** A longer beginning is not skipped. */
const sharedBytesMax = 1_024;

export class KeyBlock {
  count = 0;
  /** If true, all its keys are deleted. The reverse need not hold. */
  isDeleted = false;
  readonly #ordering: Ordering;
  /** Head and address of each key. */
  #pairs: Uint32Array;
  /** Invariant: all keys with a head agree in so many bytes, and their heads begin there. */
  #shared = 0;
  /** So many keys at the end have no head yet. */
  #headless = 0;

  /** It has room for `capacity` keys, and grows if it must. */
  constructor(ordering: Ordering, capacity: number) {
    this.#ordering = ordering;
    this.#pairs = new Uint32Array(2 * capacity);
  }

  keyAt(at: number): Address {
    return this.#pairs[2 * at + 1] ?? 0;
  }

  /** How many keys are less than this one. */
  rankOf(key: Address): number {
    if (this.#headless > 0) this.#addHeads();
    const ordering = this.#ordering;
    const pairs = this.#pairs;
    const shared = this.#shared;
    if (this.count === 0) return 0;
    if (ordering.sharedBytes(key, this.keyAt(0), shared) < shared) {
      return ordering.compare(key, this.keyAt(0)) < 0 ? 0 : this.count;
    }
    const head = ordering.headOf(key, shared);
    let low = 0;
    for (let high = this.count; low < high; ) {
      const middle = (low + high) >>> 1;
      const other = pairs[2 * middle] ?? 0;
      const isLess = other === head ? ordering.compare(this.keyAt(middle), key) < 0 : other < head;
      if (isLess) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** For how many keys `isLess` is true. Those must come first. */
  rankBy(isLess: (key: Address) => boolean): number {
    let low = 0;
    for (let high = this.count; low < high; ) {
      const middle = (low + high) >>> 1;
      if (isLess(this.keyAt(middle))) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Adds a key after all others, where there is room. It gets its head when that is needed. */
  push(key: Address): void {
    this.#pairs[2 * this.count + 1] = key;
    this.count += 1;
    this.#headless += 1;
    this.isDeleted = false;
  }

  /** Adds a key at its rank. */
  insert(at: number, key: Address): void {
    this.#addHeads();
    const { count } = this;
    if (2 * count === this.#pairs.length) this.#grow();
    const head = this.#admit(key);
    const pairs = this.#pairs;
    if (at < count) pairs.copyWithin(2 * at + 2, 2 * at, 2 * count);
    pairs[2 * at] = head;
    pairs[2 * at + 1] = key;
    this.count = count + 1;
    this.isDeleted = false;
  }

  /** Puts a key in the place of another one. It must have the same rank. */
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
    // No key shares less with the first one than the last one does.
    this.#admit(this.keyAt(count - 1));
    for (let at = first; at < count; at += 1) {
      this.#pairs[2 * at] = this.#ordering.headOf(this.keyAt(at), this.#shared);
    }
  }

  /** Returns the head of a new key. If it shares less than the others, their heads move forward. */
  #admit(key: Address): number {
    const ordering = this.#ordering;
    if (this.count === 0) this.#shared = ordering.sharedBytes(key, key, sharedBytesMax);
    else this.#shareLess(ordering.sharedBytes(key, this.keyAt(0), this.#shared));
    return ordering.headOf(key, this.#shared);
  }

  /** The bytes that enter the heads are alike in all keys, so only the first key is read. */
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
