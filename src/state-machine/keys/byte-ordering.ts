/**
 * The usual order of keys: lexicographic, by unsigned bytes. It reads the keys in shared memory
 * (`key-table.ts` shows their layout) a 32-bit word at a time, and relies on two facts:
 *
 * - The bytes of a key start at a word boundary, and its last word is padded with zeros.
 * - Words are little-endian, so the first of their four bytes is the least significant. Two words
 *   compare like their bytes only after `bigEndian` has reversed them.
 *
 * An address counts 8-byte units, so twice the address is an index into `words`.
 */
import type { Address, MemoryView } from '../memory/memory.ts';
import type { Ordering } from './key-block.ts';
import { keyWord } from './key-view.ts';

// Local constants are faster to read than the properties of an import.
const { length: lengthWord, text: textWord } = keyWord;

export class ByteOrdering implements Ordering {
  readonly #memory: MemoryView;

  constructor(memory: MemoryView) {
    this.#memory = memory;
  }

  compare(a: Address, b: Address): number {
    return compareKeys(this.#memory.words, a, b);
  }

  sharedBytes(a: Address, b: Address, bytesMax: number): number {
    const { words } = this.#memory;
    const aBytes = words[2 * a + lengthWord] ?? 0;
    const bBytes = words[2 * b + lengthWord] ?? 0;
    const end = Math.min(bytesMax, Math.max(aBytes, bBytes));
    for (let offset = 0, word = textWord; offset < end; offset += 4, word += 1) {
      const one = offset < aBytes ? (words[2 * a + word] ?? 0) : 0;
      const other = offset < bBytes ? (words[2 * b + word] ?? 0) : 0;
      if (one !== other) return Math.min(bytesMax, offset + firstDifferentByte(one, other));
    }
    return bytesMax;
  }

  headOf(key: Address, offset: number): number {
    const { words } = this.#memory;
    const skippedBytes = offset & 3; // The remainder of a division by 4.
    const word = 2 * key + textWord + (offset >>> 2);
    // The bytes of the key from that word on. A key counts as zeros past its end.
    const bytesLeft = (words[2 * key + lengthWord] ?? 0) - (offset - skippedBytes);
    const first = bytesLeft > 0 ? (words[word] ?? 0) : 0;
    if (skippedBytes === 0) return bigEndian(first);
    // The four bytes straddle two words. Shift the skipped bytes out of the first one, and fill the
    // space from the start of the second.
    const second = bytesLeft > 4 ? (words[word + 1] ?? 0) : 0;
    const skippedBits = 8 * skippedBytes;
    return bigEndian((first >>> skippedBits) | (second << (32 - skippedBits)));
  }
}

/** Compares two keys by unsigned bytes. Returns a negative number if `a` sorts before `b`. */
export function compareKeys(words: Int32Array, a: Address, b: Address): number {
  const aBytes = words[2 * a + lengthWord] ?? 0;
  const bBytes = words[2 * b + lengthWord] ?? 0;
  const commonBytes = Math.min(aBytes, bBytes);
  for (let offset = 0, word = textWord; offset < commonBytes; offset += 4, word += 1) {
    const one = words[2 * a + word] ?? 0;
    const other = words[2 * b + word] ?? 0;
    if (one !== other) return bigEndian(one) - bigEndian(other);
  }
  // Keys are padded with zeros, so if all words match, the shorter key is a prefix and sorts first.
  return aBytes - bBytes;
}

/** Returns the position, from 0 to 3, of the first byte in which two different words differ. */
function firstDifferentByte(one: number, other: number): number {
  const differentBits = one ^ other;
  // In two's complement, a number and its negation share only their lowest set bit.
  const lowestBit = 31 - Math.clz32(differentBits & -differentBits);
  return lowestBit >>> 3; // Divides by 8.
}

/** Reverses the four bytes of a word. The result is unsigned, so it can be compared with `<`. */
function bigEndian(word: number): number {
  const turned = (word << 24) | ((word & 0xff00) << 8) | ((word >>> 8) & 0xff00) | (word >>> 24);
  return turned >>> 0;
}
