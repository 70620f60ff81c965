/**
 * The hash table that maps the bytes of a key to its address. It lives in the store's shared
 * memory, so that readers in other threads can use it too. Only the node's own thread writes to it.
 *
 * The table has 256 _parts_, each for a range of hashes. A part grows and shrinks independently, so
 * no write has to rehash all keys. Each part uses open addressing with linear probing, and a slot
 * is a pair of words: the hash and the address of a key. Removal leaves no tombstone, but shifts
 * later keys back (Knuth, TAOCP 6.4, algorithm R).
 *
 *     part    | sequence | address of slots | log2 of slot count | key count |
 *     key     | newest version | key length | published version | key, zero-padded to 8 bytes |
 *
 * `sequence` is a seqlock. It is odd while keys are being moved, and readers check it before and
 * after they use a part.
 *
 * Invariant: `keysOfTable` finds every key, even if the thread is killed between any two memory
 * writes. A node that runs in memory has no other copy of its keys
 * (`snapshot/partial-snapshot.ts`).
 */
import { advanceSequence } from '../../base/memory/fences.ts';
import type { Address, MemoryView, Pages } from '../memory/memory.ts';
import { publishResize, resizedFrom } from '../memory/published.ts';
import type { Slab } from '../memory/slab.ts';

/** A caller's buffer that contains a key. */
export interface ByteSource {
  readonly bytes: Buffer;
  /** A view of the same memory as `bytes`. */
  readonly view: DataView;
}

const partBits = 8;
export const parts: number = 1 << partBits;
const partShift = 32 - partBits;
export const wordsOfPart = 4;
const slotBitsMin = 2;
/** A part with at most 2 to the power of this many slots does not shrink. */
const slotBitsKept = 6;
const slotBitsMax = 32 - partBits;
/**
 * A table with up to this many keys fits into the CPU caches, so `addBuffered` adds them
 * immediately.
 */
const laterMin = 4_096;
/**
 * The words that buffer the pending keys of one part. A power of two would cause cache conflicts.
 */
const waitingWords = 528;

/** Returns the index of the first word of the part that covers `hash`, in the table at `root`. */
export function partOf(root: Address, hash: number): number {
  return 2 * root + wordsOfPart * (hash >>> partShift);
}

/**
 * Returns the address of the key with these bytes, or 0. Other threads may call this, but the
 * result may then be wrong, so they must check the part's sequence number afterwards.
 */
export function findKey(
  { words }: MemoryView,
  part: number,
  hash: number,
  source: ByteSource,
  start: number,
  end: number,
): Address {
  const slots = 2 * (words[part + 1] ?? 0);
  const bits = (words[part + 2] ?? 0) & 31;
  const mask = (1 << bits) - 1;
  let at = homeOf(hash, bits);
  for (let steps = 0; steps <= mask; steps += 1) {
    const key = words[slots + 2 * at + 1] ?? 0;
    if (key === 0) return 0;
    if (words[slots + 2 * at] === hash && isKey(words, key, source, start, end)) return key;
    at = (at + 1) & mask;
  }
  return 0;
}

/**
 * Returns all keys in the table at `root`, whose writer thread has exited. A key that was being
 * moved at that moment may appear twice.
 */
export function keysOfTable(memory: MemoryView, root: Address): Uint32Array {
  const { words } = memory;
  const places = Array.from({ length: parts }, (_, at) => {
    const part = 2 * root + wordsOfPart * at;
    const [slots = 0, bits = 0] = resizedFrom(memory, part) ?? words.subarray(part + 1, part + 3);
    return words.subarray(2 * slots, 2 * slots + 2 * 2 ** bits);
  });
  const keys = new Uint32Array(places.reduce((sum, { length }) => sum + length / 2, 0));
  let count = 0;
  for (const slots of places) {
    for (let at = 1; at < slots.length; at += 2)
      if (slots[at] !== 0) keys[count++] = slots[at] ?? 0;
  }
  return keys.subarray(0, count);
}

/** The writer's side of the table, which adds and removes keys. Lookups use `findKey`. */
export class KeyTable {
  readonly root: Address;
  readonly #pages: Pages;
  readonly #slab: Slab;
  /**
   * The keys buffered by `addBuffered`. Each part has a row: the offset of its last pair, an unused
   * word, and pairs of hash and address.
   */
  #waiting: Int32Array | undefined;
  /** The number of `addBuffered` calls since the last `flush`. */
  #bufferedCallCount = 0;

  constructor(pages: Pages, slab: Slab) {
    this.#pages = pages;
    this.#slab = slab;
    publishResize(pages, undefined);
    this.root = slab.allocate(parts * wordsOfPart * 4);
    for (let part = 2 * this.root; part < 2 * this.root + parts * wordsOfPart; part += 4) {
      const slots = this.#emptySlots(slotBitsMin);
      pages.words.set([0, slots, slotBitsMin, 0], part);
    }
  }

  /**
   * Replaces each of the first `count` hashes with the address of the first key that has this hash,
   * or with 0. The bytes of the keys are not compared, so each result is only a guess.
   */
  guessKeys(hashes: Int32Array, count: number): void {
    const { root } = this;
    const { words } = this.#pages;
    let sum = 0;
    // Prefetch the slots. No branch depends on these reads, so the CPU overlaps their cache misses.
    for (let next = 0; next < count; next += 1) {
      const hash = hashes[next] ?? 0;
      const part = partOf(root, hash);
      sum ^= words[2 * ((words[part + 1] ?? 0) + homeOf(hash, words[part + 2] ?? 0))] ?? 0;
    }
    this.#pages.prefetched = sum;
    for (let next = 0; next < count; next += 1) {
      const hash = hashes[next] ?? 0;
      const part = partOf(root, hash);
      const slots = 2 * (words[part + 1] ?? 0);
      const bits = words[part + 2] ?? 0;
      let at = homeOf(hash, bits);
      // A part is never full, so this loop terminates.
      while (words[slots + 2 * at] !== hash && words[slots + 2 * at + 1] !== 0) {
        at = (at + 1) & ((1 << bits) - 1);
      }
      hashes[next] = words[slots + 2 * at + 1] ?? 0;
    }
  }

  /** Adds a key that is not in the table yet. */
  add(hash: number, key: Address): void {
    const part = partOf(this.root, hash);
    const { words } = this.#pages;
    // Write the address last, so that a reader that sees it also sees the hash.
    Atomics.store(words, takeSlot(words, part, hash), key);
    this.#countKey(part, hash);
  }

  /**
   * Like `add`, but for bulk loading a table that no reader uses yet. The key may not be found
   * until `flush` is called. Keys are buffered and inserted one part at a time, because nearby
   * slots are much faster to reach.
   */
  addBuffered(hash: number, key: Address): void {
    this.#bufferedCallCount += 1;
    if (this.#bufferedCallCount <= laterMin) {
      this.add(hash, key);
      return;
    }
    this.#waiting ??= new Int32Array(parts * waitingWords);
    const waiting = this.#waiting;
    const row = (hash >>> partShift) * waitingWords;
    const end = (waiting[row] ?? 0) + 2;
    waiting[row] = end;
    waiting[row + end] = hash;
    waiting[row + end + 1] = key;
    if (end + 2 === waitingWords) this.#addRow(waiting, row);
  }

  /** Inserts all keys that `addBuffered` has buffered. */
  flush(): void {
    const waiting = this.#waiting;
    this.#waiting = undefined;
    this.#bufferedCallCount = 0;
    if (waiting === undefined) return;
    for (let row = 0; row < waiting.length; row += waitingWords) this.#addRow(waiting, row);
  }

  remove(hash: number, key: Address): void {
    const part = partOf(this.root, hash);
    const { words } = this.#pages;
    const slots = 2 * (words[part + 1] ?? 0);
    const bits = words[part + 2] ?? 0;
    const mask = (1 << bits) - 1;
    let hole = homeOf(hash, bits);
    while (words[slots + 2 * hole + 1] !== key) hole = (hole + 1) & mask;
    advanceSequence(words, part);
    for (let at = (hole + 1) & mask; words[slots + 2 * at + 1] !== 0; at = (at + 1) & mask) {
      const home = homeOf(words[slots + 2 * at] ?? 0, bits);
      // A key can move into the hole unless its home slot lies between the hole and its current
      // slot.
      if (((at - home) & mask) < ((at - hole) & mask)) continue;
      words.copyWithin(slots + 2 * hole, slots + 2 * at, slots + 2 * at + 2);
      hole = at;
    }
    words[slots + 2 * hole + 1] = 0;
    const count = (words[part + 3] ?? 0) - 1;
    words[part + 3] = count;
    advanceSequence(words, part);
    if (bits > slotBitsKept && count * 16 < mask) this.#resize(part, bits - 2);
  }

  #addRow(waiting: Int32Array, row: number): void {
    const pages = this.#pages;
    const last = row + (waiting[row] ?? 0);
    for (let at = row + 2; at <= last; at += 2) {
      const hash = waiting[at] ?? 0;
      const part = partOf(this.root, hash);
      pages.words[takeSlot(pages.words, part, hash)] = waiting[at + 1] ?? 0;
      this.#countKey(part, hash);
    }
    waiting[row] = 0;
  }

  /**
   * Counts a new key, and grows its part if necessary. All parts fill at the same rate, so each has
   * its own maximum load, from 9/16 to 13/16. Otherwise they would all grow at the same time.
   */
  #countKey(part: number, hash: number): void {
    const { words } = this.#pages;
    const count = (words[part + 3] ?? 0) + 1;
    words[part + 3] = count;
    const bits = words[part + 2] ?? 0;
    const loadMax = 9 / 16 + (hash >>> partShift) / (4 * parts);
    if (count > (1 << bits) * loadMax && bits < slotBitsMax) this.#resize(part, bits + 1);
  }

  #resize(part: number, bits: number): void {
    const target = this.#emptySlots(bits);
    const { words } = this.#pages;
    const old = words[part + 1] ?? 0;
    const end = 2 * old + (2 << (words[part + 2] ?? 0));
    publishResize(this.#pages, part);
    advanceSequence(words, part);
    words[part + 1] = target;
    words[part + 2] = bits;
    for (let slot = 2 * old; slot < end; slot += 2) {
      const key = words[slot + 1] ?? 0;
      if (key !== 0) words[takeSlot(words, part, words[slot] ?? 0)] = key;
    }
    advanceSequence(words, part);
    publishResize(this.#pages, undefined);
    this.#slab.free(old);
  }

  #emptySlots(bits: number): Address {
    const slots = this.#slab.allocate(8 << bits);
    this.#pages.words.fill(0, 2 * slots, 2 * slots + (2 << bits));
    return slots;
  }
}

/** Writes a hash into a free slot. Returns the index of the word for the key's address. */
function takeSlot(words: Int32Array, part: number, hash: number): number {
  const slots = 2 * (words[part + 1] ?? 0);
  const bits = words[part + 2] ?? 0;
  const mask = (1 << bits) - 1;
  let at = homeOf(hash, bits);
  while (words[slots + 2 * at + 1] !== 0) at = (at + 1) & mask;
  words[slots + 2 * at] = hash;
  return slots + 2 * at + 1;
}

/**
 * Returns the slot where probing starts. The top bits of a hash select the part, and the next ones
 * the slot.
 */
function homeOf(hash: number, bits: number): number {
  return (hash << partBits) >>> (32 - bits);
}

/** Returns whether the key at this address has the given bytes. */
export function isKey(
  words: Int32Array,
  key: Address,
  { bytes, view }: ByteSource,
  start: number,
  end: number,
): boolean {
  if (words[2 * key + 1] !== end - start) return false;
  let word = 2 * key + 2;
  const whole = start + ((end - start) & ~3);
  let at = start;
  for (; at < whole; at += 4) if (words[++word] !== view.getInt32(at, true)) return false;
  if (at === end) return true;
  let tail = 0;
  for (let shift = 0; at < end; at += 1, shift += 8) tail |= (bytes[at] ?? 0) << shift;
  return words[word + 1] === tail;
}

export function hashOf({ bytes, view }: ByteSource, start: number, end: number): number {
  const whole = start + ((end - start) & ~3);
  let hash = end - start;
  let at = start;
  for (; at < whole; at += 4) {
    hash = Math.imul(hash ^ view.getInt32(at, true), 0x9e3779b1);
    hash ^= hash >>> 15;
  }
  let tail = 0;
  for (; at < end; at += 1) tail = (tail << 8) | (bytes[at] ?? 0);
  // The finalizer of MurmurHash3: every bit influences the high bits, which select the slot.
  hash = Math.imul(hash ^ tail, 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return hash ^ (hash >>> 16);
}
