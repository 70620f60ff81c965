/** All keys of a history in the order of the store: by their bytes in UTF-8. */
import type { SeenRange } from '../fields.js';
import type { KeyNumbers } from './store-model.js';

export class NumberedKeys {
  readonly keys: readonly string[];
  readonly #bytes: readonly Buffer[];
  readonly #numbers: ReadonlyMap<string, number>;
  readonly #spans = new Map<string, KeyNumbers>();

  constructor(keys: Iterable<string>) {
    const sorted = Array.from(new Set(keys), (key) => ({ key, bytes: Buffer.from(key) })).sort(
      (a, b) => Buffer.compare(a.bytes, b.bytes),
    );
    this.keys = sorted.map(({ key }) => key);
    this.#bytes = sorted.map(({ bytes }) => bytes);
    this.#numbers = new Map(this.keys.map((key, number) => [key, number]));
  }

  /** The number of a key; -1 if the history does not have it. */
  of(key: string): number {
    return this.#numbers.get(key) ?? -1;
  }

  /** The keys of a range. */
  spanOf(range: SeenRange): KeyNumbers {
    const name = JSON.stringify(range);
    const known = this.#spans.get(name) ?? this.#find(range);
    this.#spans.set(name, known);
    return known;
  }

  #find({ prefix, gt, gte, lt, lte }: SeenRange): KeyNumbers {
    const firsts = [0];
    const ends = [this.keys.length];
    if (typeof gte === 'string') firsts.push(this.#from(gte));
    if (typeof gt === 'string') firsts.push(this.#after(gt));
    if (typeof lt === 'string') ends.push(this.#from(lt));
    if (typeof lte === 'string') ends.push(this.#after(lte));
    if (typeof prefix === 'string') {
      firsts.push(this.#from(prefix));
      ends.push(this.#after(prefix, Buffer.byteLength(prefix)));
    }
    const first = Math.max(...firsts);
    return { first, end: Math.max(first, Math.min(...ends)) };
  }

  /** The first key that is not before a text. */
  #from(text: string): number {
    const bound = Buffer.from(text);
    return this.#firstOf((key) => Buffer.compare(key, bound) >= 0);
  }

  /** The first key that is behind a text. Only so many bytes of each key are compared. */
  #after(text: string, length?: number): number {
    const bound = Buffer.from(text);
    return this.#firstOf((key) => Buffer.compare(key.subarray(0, length), bound) > 0);
  }

  /** The first key that passes a test, which all after it pass, too. */
  #firstOf(passes: (key: Buffer) => boolean): number {
    let [low, high] = [0, this.#bytes.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (passes(this.#bytes[middle] as Buffer)) high = middle;
      else low = middle + 1;
    }
    return low;
  }
}
