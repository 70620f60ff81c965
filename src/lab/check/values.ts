/**
 * Interns the JSON values of a history for the linearizability checker. Each distinct value gets a
 * small integer, so that the search can compare numbers instead of JSON.
 */
import { invalidHistory } from './event.ts';
import { canonicalJson, type Json } from './json.ts';

/** The number that represents a missing value (null or undefined). */
export const absent = 0;

export class ValueTable {
  readonly #list: Json[] = [null];
  readonly #numbers = new Map<string, number>([[canonicalJson(null), absent]]);
  readonly #simple = new Map<string | number, number>();

  get count(): number {
    return this.#list.length;
  }

  /** Returns the number of a value, assigning the next free one if the value is new. */
  of(value: Json | undefined): number {
    if (value === undefined || value === null) return absent;
    // Fast path: most values are short strings or small integers, which need no canonical form.
    if (typeof value !== 'string' && !Number.isSafeInteger(value)) return this.#numberOf(value);
    const known = this.#simple.get(value as string | number);
    if (known !== undefined) return known;
    const number = this.#numberOf(value);
    this.#simple.set(value as string | number, number);
    return number;
  }

  /** Returns the value that a number represents. */
  at(number: number): Json {
    return this.#list[number] ?? null;
  }

  /**
   * Runs `translate`, which interns the values on one line of the history. Converts a stack
   * overflow from a deeply nested value into `RAFT_INVALID_HISTORY`.
   */
  numbering<T>(line: number, translate: () => T): T {
    try {
      return translate();
    } catch (error) {
      if (error instanceof RangeError)
        throw invalidHistory(line, 'has a value that is nested too deeply to check.');
      throw error;
    }
  }

  #numberOf(value: Json): number {
    const text = canonicalJson(value);
    const known = this.#numbers.get(text);
    if (known !== undefined) return known;
    this.#numbers.set(text, this.#list.length);
    this.#list.push(value);
    return this.#list.length - 1;
  }
}
