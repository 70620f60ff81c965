/** The speed of a call during one slice of time. */

import { systemClock } from '../../src/base/time/clock.js';
import { stopwatch } from '../../src/lab/measure/stopwatch.js';

/** Calls a second. The loops take the keys in turn, and each makes at least one call. */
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
      if (!(await call(key))) throw new Error(`the key ${key} is missing`);
    } while (systemClock.nowMs() < endMs);
  };
  await Promise.all(Array.from({ length: loops }, loop));
  return (1_000 * calls) / elapsed().ms;
}
