/**
 * Sorts many keys at once, four bytes at a time: first all keys by their first four, then those
 * that agree by their next four, and so on. The runtime sorts plain numbers much faster than it
 * calls a comparison, and each key is read only once for each step.
 */
import { compareKeys } from './key-order.js';
import type { KeyView } from './key-view.js';

/** So few keys are sorted by comparing them. */
const comparedMax = 16;

/** Keys from `start` to `end` that agree in their first `offset` bytes. */
type Run = readonly [start: number, end: number, offset: number];

/** Sorts the addresses of keys in place, and returns them without repeats. */
export function sortKeys(view: KeyView, keys: Uint32Array): Uint32Array {
  // The upper half of each number has four bytes of a key, and the lower half its address.
  const numbers = new BigUint64Array(keys.length);
  const halves = new Uint32Array(numbers.buffer);
  const runs: Run[] = [[0, keys.length, 0]];
  for (let run = runs.pop(); run !== undefined; run = runs.pop()) {
    const [start, end, offset] = run;
    if (end - start <= comparedMax || !readDigits(view, keys, halves, run)) {
      sortByComparing(view, keys, run);
      continue;
    }
    numbers.subarray(start, end).sort();
    for (let at = start, first = start; at < end; at += 1) {
      keys[at] = halves[2 * at] ?? 0;
      if (at + 1 < end && halves[2 * at + 3] === halves[2 * at + 1]) continue;
      if (at > first) runs.push([first, at + 1, offset + 4]);
      first = at + 1;
    }
  }
  let count = 0;
  for (const key of keys) if (key !== keys[count - 1]) keys[count++] = key;
  return keys.subarray(0, count);
}

/** Fills the numbers of a run. False if all its keys have ended. Zeros follow each key. */
function readDigits(view: KeyView, keys: Uint32Array, halves: Uint32Array, run: Run): boolean {
  const [start, end, offset] = run;
  let hasMore = false;
  for (let at = start; at < end; at += 1) {
    const key = keys[at] ?? 0;
    const isLonger = view.keyBytes(key) > offset;
    halves[2 * at] = key;
    halves[2 * at + 1] = isLonger ? view.memory.view.getUint32(view.keyStart(key) + offset) : 0;
    hasMore ||= isLonger;
  }
  return hasMore;
}

function sortByComparing({ memory }: KeyView, keys: Uint32Array, [start, end]: Run): void {
  for (let next = start + 1; next < end; next += 1) {
    const key = keys[next] ?? 0;
    let at = next;
    for (; at > start && compareKeys(memory.words, keys[at - 1] ?? 0, key) > 0; at -= 1) {
      keys[at] = keys[at - 1] ?? 0;
    }
    keys[at] = key;
  }
}
