/**
 * Numbers all keys that appear in a history in the store's sort order (by UTF-8 bytes). The
 * whole-store linearizability checker can then treat a key as an integer, and a key range as an
 * interval of integers.
 */
import { reservedPrefixes } from '../../../protocol/reserved-keys.ts';
import type { SeenRange } from '../fields.ts';
import type { KeyNumbers } from './steps.ts';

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

  /** Returns the number of a key, or -1 if it does not appear in the history. */
  of(key: string): number {
    return this.#numbers.get(key) ?? -1;
  }

  /** Returns the numbers of the keys in a range. Results are cached. */
  spanOf(range: SeenRange): KeyNumbers {
    const name = JSON.stringify(range);
    return this.#spans.getOrInsertComputed(name, () => this.#find(range));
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
    const end = Math.max(first, Math.min(...ends));
    const lower = [prefix, gte, gt].map((bound) => Buffer.from(bound ?? ''));
    const start = lower.sort(Buffer.compare).at(-1) as Buffer;
    const skipped = new Set<number>();
    for (const reserved of Object.values(reservedPrefixes)) {
      if (Buffer.compare(start, Buffer.from(reserved)) >= 0) continue;
      const last = Math.min(end, this.#after(reserved, reserved.length));
      for (let key = this.#from(reserved); key < last; key += 1) skipped.add(key);
    }
    return skipped.size > 0 ? { first, end, skipped } : { first, end };
  }

  /** Returns the number of the first key that is greater than or equal to `text`. */
  #from(text: string): number {
    const bound = Buffer.from(text);
    return this.#firstOf((key) => Buffer.compare(key, bound) >= 0);
  }

  /** Returns the number of the first key greater than `text`, comparing at most `length` bytes. */
  #after(text: string, length?: number): number {
    const bound = Buffer.from(text);
    return this.#firstOf((key) => Buffer.compare(key.subarray(0, length), bound) > 0);
  }

  /** Binary search for the first key that passes a test. All later keys must pass it too. */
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
