/** A set of small non-negative integers, which takes one bit for each possible member. */

const bitsPerWord = 32;
/** Shifting a number right by this many bits divides it by `bitsPerWord`. */
const indexShift = 5;

/** A word in which all 32 numbers are members. */
export const fullWord = 0xffff_ffff;

/** JavaScript takes the count of a shift modulo 32, so `1 << number` is the bit of a number. */
export class BitSet {
  /** The number `n` is a member if bit `n % 32` of the word at `wordIndexOf(n)` is set. */
  readonly words: Uint32Array;

  /** Creates an empty set for the numbers from 0 to `size - 1`. */
  constructor(size: number) {
    this.words = new Uint32Array(Math.ceil(size / bitsPerWord));
  }

  has(number: number): boolean {
    return ((this.words[number >> indexShift] as number) & (1 << number)) !== 0;
  }

  add(number: number): void {
    const at = number >> indexShift;
    this.words[at] = (this.words[at] as number) | (1 << number);
  }

  delete(number: number): void {
    const at = number >> indexShift;
    this.words[at] = (this.words[at] as number) & ~(1 << number);
  }

  clear(): void {
    this.words.fill(0);
  }
}

/** Divides by 32 and rounds down. */
export function wordIndexOf(number: number): number {
  return number >> indexShift;
}
