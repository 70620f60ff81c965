/**
 * Tests `MicrotaskDelay`, whose `wait()` resolves after a given number of microtasks. Concurrent
 * callers share one promise to save allocations, but no caller may resume before the microtasks
 * that it has queued itself have run.
 */
import test from 'ava';
import { MicrotaskDelay } from '../../../src/base/runtime/microtask-delay.js';

async function afterMicrotasks<T>(count: number, code: () => T): Promise<T> {
  for (let left = count; left > 0; left -= 1) await undefined;
  return code();
}

for (const microtasks of [1, 2, 16]) {
  test(`wait() resolves only after the caller's chains of ${microtasks} microtasks finish, whenever it is called`, async (t) => {
    const delay = new MicrotaskDelay(microtasks);
    const caller = async (): Promise<number> => {
      let finished = 0;
      void afterMicrotasks(microtasks, () => (finished += 1));
      const waiting = delay.wait();
      void afterMicrotasks(microtasks, () => (finished += 1));
      await waiting;
      return finished;
    };
    // Three callers arrive in each of 20 consecutive rounds of microtasks.
    const arrivals = Array.from({ length: 60 }, (_, at) => at % 20);

    const results = await Promise.all(arrivals.map((round) => afterMicrotasks(round, caller)));

    t.deepEqual(new Set(results), new Set([2]));
  });
}

test('calls to wait() share one promise only until its first microtask has run', async (t) => {
  const delay = new MicrotaskDelay(16);
  const first = delay.wait();

  t.is(delay.wait(), first);
  await undefined;
  t.not(delay.wait(), first);
});
