/**
 * Limits the memory of a linearizability search, so that a history that is too hard gets the
 * verdict `unknown` instead of exhausting the heap.
 *
 * The heap is measured rather than estimated, because most of it can be taken by the states of a
 * user's model, whose size is unknown.
 */
import { getHeapSpaceStatistics, getHeapStatistics } from 'node:v8';

/** The range of the number of search steps between two measurements. */
const stepsBetween = { min: 16, max: 1_024 };

/**
 * The memory that all searches of one check may use together: a quarter of Node.js's heap limit.
 * The rest is for the history itself, for garbage, and for hash tables that double in size.
 */
export function searchBytesMax(): number {
  return getHeapStatistics().heap_size_limit / 4;
}

/**
 * Returns a function to call at each step of a search. The function returns true once this thread's
 * heap has grown by `bytesMax`, or by half of the space that was free at first.
 */
export function memoryGauge(bytesMax: number): () => boolean {
  let allowed: number | undefined;
  let least = Number.POSITIVE_INFINITY;
  let previous = 0;
  let steps = stepsBetween.min;
  let stepsLeft = steps;
  return () => {
    stepsLeft -= 1;
    if (stepsLeft > 0) return false;
    const used = retainedBytes();
    allowed ??= Math.min(bytesMax, (getHeapStatistics().heap_size_limit - used) / 2);
    // The first measurement may include garbage that is collected later.
    least = Math.min(least, used);
    // Measure less often while the heap grows slowly.
    const isSlow = used - previous < allowed / 64;
    steps = isSlow ? Math.min(2 * steps, stepsBetween.max) : stepsBetween.min;
    stepsLeft = steps;
    previous = used;
    return used - least >= allowed;
  };
}

/** The size of the heap without its young generation, which is mostly garbage. */
function retainedBytes(): number {
  return getHeapSpaceStatistics()
    .filter(({ space_name }) => !space_name.startsWith('new_'))
    .reduce((sum, { space_used_size }) => sum + space_used_size, 0);
}
