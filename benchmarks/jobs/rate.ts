/**
 * The loop that the multi-process benchmarks use to measure the throughput of a call during one
 * short time slice.
 */

import { systemClock } from '../../src/base/time/clock.ts';
import { stopwatch } from '../../src/lab/measure/stopwatch.ts';

/**
 * Keeps `loops` calls in flight for `sliceMs`, and returns the calls per second. The keys `'0'` to
 * `keys - 1` are used round-robin, and each loop makes at least one call. Throws if a call resolves
 * to a falsy value, which indicates a missing key.
 */
export async function rateOf(
  call: (key: string) => Promise<unknown>,
  { loops, keys, sliceMs }: Readonly<Record<'loops' | 'keys' | 'sliceMs', number>>,
): Promise<number> {
  const elapsed = stopwatch();
  const endMs = systemClock.nowMs() + sliceMs;
  let calls = 0;
  const loop = async (): Promise<void> => {
    do {
      const key = `${calls % keys}`;
      calls += 1;
      if (!(await call(key)))
        throw new Error(`The key '${key}' is missing, although the benchmark wrote it earlier.`);
    } while (systemClock.nowMs() < endMs);
  };
  await Promise.all(Array.from({ length: loops }, loop));
  return (1_000 * calls) / elapsed().ms;
}
