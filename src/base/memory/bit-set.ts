/** A set of small non-negative integers, which takes one bit for each possible member. */

const bitsPerWord = 32;

/** A word in which all 32 numbers are members. */
export const fullWord = 0xffff_ffff;

export class BitSet {
  /** The number `n` is a member if bit `n % 32` of the word at `wordIndexOf(n)` is set. */
  readonly words: Uint32Array;

  /** Creates an empty set for the numbers from 0 to `size - 1`. */
  constructor(size: number) {
    this.words = new Uint32Array(Math.ceil(size / bitsPerWord));
  }

  has(number: number): boolean {
    return ((this.words[wordIndexOf(number)] as number) & maskOf(number)) !== 0;
  }

  add(number: number): void {
    const at = wordIndexOf(number);
    this.words[at] = (this.words[at] as number) | maskOf(number);
  }

  delete(number: number): void {
    const at = wordIndexOf(number);
    this.words[at] = (this.words[at] as number) & ~maskOf(number);
  }

  clear(): void {
    this.words.fill(0);
  }
}

/** Divides by 32 and rounds down. */
export function wordIndexOf(number: number): number {
  return number >> 5;
}

/** Returns a word in which only the number's own bit is set. */
function maskOf(number: number): number {
  return 1 << (number % bitsPerWord);
}
