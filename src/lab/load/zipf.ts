/**
 * Generates Zipf-distributed key numbers, so that a benchmark load has a few hot keys. Key k is
 * picked with a probability proportional to 1 / (k + 1) ^ exponent, by binary search in a table of
 * cumulative weights.
 */
import type { Prng } from '../../base/prng.ts';

/** Returns a function that picks a random key number from 0 to `keys` - 1. */
export function zipfKeys(keys: number, exponent: number, prng: Prng): () => number {
  const cumulative = new Float64Array(keys);
  let total = 0;
  for (let key = 0; key < keys; key += 1) {
    total += (key + 1) ** -exponent;
    cumulative[key] = total;
  }
  return () => {
    const drawn = prng.next() * total;
    let low = 0;
    for (let high = keys - 1; low < high;) {
      const middle = (low + high) >>> 1;
      if ((cumulative[middle] ?? 0) > drawn) high = middle;
      else low = middle + 1;
    }
    return low;
  };
}
