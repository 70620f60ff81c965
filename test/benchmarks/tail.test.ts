/**
 * Tests the tail latency benchmark, which sends writes at a fixed rate and measures their latency.
 */
import test from 'ava';
import { latenciesAtRate, noStore } from '../../benchmarks/jobs/loads.ts';
import type { LoadTarget } from '../../src/lab/load/load-options.ts';

const input = { keys: 10, rate: 1_000, seconds: 0.2, seed: 1 };

/** Calls `onSet` during the first measured write. The 200 writes before it are the warm-up. */
function storeWith(onSet: () => Promise<void>): LoadTarget {
  let sets = 0;
  return {
    ...noStore,
    set: async (key, value) => {
      sets += 1;
      if (sets === 201) await onSet();
      return await noStore.set(key, value);
    },
  };
}

test('a stall that blocks the event loop adds to the latency of every write that was due during the stall', async (t) => {
  const stall = async (): Promise<void> => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 300);
  };

  const { p50 } = await latenciesAtRate(storeWith(stall), input);

  t.true(p50 >= 190_000, `${p50}`);
});

test('a tail latency measurement fails if one of its writes fails', async (t) => {
  const store = storeWith(() => Promise.reject(new Error('full')));

  await t.throwsAsync(latenciesAtRate(store, input), {
    message: "Some of the benchmark's writes failed with Error: full.",
  });
});
