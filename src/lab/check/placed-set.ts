/**
 * The set of operations that the linearizability search (`search.ts`) has placed so far. The search
 * adds and removes operations as it advances and backtracks, and uses `keyWith` to look up the set
 * in its cache of dead ends.
 *
 * A history can have millions of operations, so the key cannot list them all. Required operations
 * are numbered in invocation order and placed in nearly that order, so their bits look like this:
 *
 *     1111111111111111 1101101001000100 0000000000000000
 *     all placed       the active part  none placed
 *
 * The key holds only the active part, whose length depends on how many operations are concurrent.
 */
import { BitSet, fullWord, wordIndexOf } from '../../base/memory/bit-set.ts';

export class PlacedSet {
  readonly #requiredCount: number;
  readonly #required: BitSet;
  /** By the number of an operation less `#requiredCount`. Usually few of them are placed. */
  readonly #optional: BitSet;
  /** Every word of `#required` before this index is full. */
  #firstActiveWord = 0;
  /** Every word of `#required` after this index is empty. Never less than `#firstActiveWord`. */
  #lastActiveWord = 0;

  /** The operations are numbered from 0 to `count - 1`, and the first `required` are required. */
  constructor(count: number, required: number) {
    this.#requiredCount = required;
    // The active part always has a word, even if there is no required operation.
    this.#required = new BitSet(Math.max(1, required));
    this.#optional = new BitSet(count - required);
  }

  add(operation: number): void {
    if (operation >= this.#requiredCount) {
      this.#optional.add(operation - this.#requiredCount);
      return;
    }
    this.#required.add(operation);
    this.#lastActiveWord = Math.max(this.#lastActiveWord, wordIndexOf(operation));
  }

  remove(operation: number): void {
    if (operation >= this.#requiredCount) {
      this.#optional.delete(operation - this.#requiredCount);
      return;
    }
    this.#required.delete(operation);
    this.#firstActiveWord = Math.min(this.#firstActiveWord, wordIndexOf(operation));
  }

  /** Returns a string that identifies this set together with a state of the search. */
  keyWith(state: number): string {
    this.#narrowActivePart();
    const first = this.#firstActiveWord;
    const last = this.#lastActiveWord;
    let key = textOf(state) + textOf(first) + String.fromCharCode(last - first);
    for (let at = first; at <= last; at++) key += textOf(this.#required.words[at] as number);
    const optionalWords = this.#optional.words;
    for (let at = 0; at < optionalWords.length; at++) {
      const word = optionalWords[at] as number;
      if (word !== 0) key += textOf(at) + textOf(word);
    }
    return key;
  }

  #narrowActivePart(): void {
    const { words } = this.#required;
    let first = this.#firstActiveWord;
    let last = this.#lastActiveWord;
    while (first < last && words[first] === fullWord) first += 1;
    while (last > first && words[last] === 0) last -= 1;
    this.#firstActiveWord = first;
    this.#lastActiveWord = last;
  }
}

/** Encodes a 32-bit number as two characters: its low 16 bits and its high 16 bits. */
function textOf(word: number): string {
  return String.fromCharCode(word & 0xffff, word >>> 16);
}
