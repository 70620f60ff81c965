/** Keys of which a few are hot: key k is drawn in proportion to 1 / (k + 1) ^ exponent. */
import type { Prng } from '../../base/prng.js';

/** Returns what draws a key, from 0 to `keys` - 1. */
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
    for (let high = keys - 1; low < high; ) {
      const middle = (low + high) >>> 1;
      if ((cumulative[middle] ?? 0) > drawn) high = middle;
      else low = middle + 1;
    }
    return low;
  };
}
