/**
 * Sorts a large array of the store's keys in byte order. A restarted node uses this to rebuild a
 * snapshot from the unordered hash table in its memory (`snapshot/partial-snapshot.ts`).
 *
 * The sort works on four bytes at a time, like an MSD radix sort: it orders all keys by their first
 * four bytes, then each group that ties by the next four, and so on. The runtime sorts a typed
 * array of numbers much faster than it calls a comparison function, and each key is read only once
 * per round.
 */
import { compareKeys } from './byte-ordering.ts';
import type { KeyView } from './key-view.ts';

/** A run of at most this many keys is sorted by insertion sort. */
const comparedMax = 16;

/** Keys from `start` to `end` that agree in their first `offset` bytes. */
type Run = readonly [start: number, end: number, offset: number];

/** Sorts key addresses in place, and returns them without duplicates. */
export function sortKeys(view: KeyView, keys: Uint32Array): Uint32Array {
  // The upper half of each number holds four bytes of a key, and the lower half holds its address.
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

/**
 * Fills in the numbers to sort for a run. Returns false if no key of the run has any bytes left.
 * Keys are padded with zeros, so four bytes can always be read.
 */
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
