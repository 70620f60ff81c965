/**
 * Tests the workload of the transaction benchmark, which increments counters in balsa or Redis and
 * then verifies their sum.
 */
import test from 'ava';
import {
  Counters,
  countersInBalsa,
  countersInRedis,
  redisConnections,
} from '../../benchmarks/jobs/counters.ts';
import { createCluster } from '../../src/index.ts';

async function committed(store, { keys, atOnce }): Promise<Counters> {
  const counters = new Counters(store, keys);
  await counters.create();
  await Promise.all(Array.from({ length: atOnce }, () => counters.commitOne()));
  return counters;
}

test('transactions increment the counters in round-robin order', async (t) => {
  const cluster = await createCluster({ size: 1, threads: 0 });
  t.teardown(() => cluster.close());

  const counters = await committed(countersInBalsa(cluster), { keys: 2, atOnce: 5 });

  t.deepEqual(await cluster.getMany(['counter:0', 'counter:1']), [3, 2]);
  await t.notThrowsAsync(counters.verify());
});

test('verify() fails if an increment was lost or applied twice', async (t) => {
  for (const [value, sum] of [
    [1, 2],
    [2, 4],
  ]) {
    const store = { create: () => {}, addOne: () => {}, read: () => value };

    const counters = await committed(store, { keys: 2, atOnce: 3 });

    const message = `The counters add up to ${sum}, but 3 increments were committed.`;
    await t.throwsAsync(counters.verify(), { message });
  }
});

test('on Redis, each transaction uses a dedicated connection and retries a failed EXEC', async (t) => {
  const values = new Map<string, string>();
  let failures = 0;
  // As in Redis, EXEC clears the connection's WATCH, and always succeeds if nothing is watched.
  const connect = () => {
    const watched = new Map<string, string>();
    const set = async (key, value) => values.set(key, String(value));
    const exec = async (key, value) => {
      const hasChanged = [...watched].some(([name, seen]) => values.get(name) !== seen);
      watched.clear();
      if (hasChanged) failures += 1;
      return hasChanged ? null : [await set(key, value)];
    };
    return {
      set,
      get: async (key) => values.get(key),
      watch: async (key) => watched.set(key, values.get(key)),
      multi: () => ({ set: (key, value) => ({ exec: () => exec(key, value) }) }),
    };
  };
  const atOnce = 3 * redisConnections;

  await committed(countersInRedis(connect), { keys: 1, atOnce });

  t.deepEqual([...values], [['counter:0', String(atOnce)]]);
  t.true(failures > 0);
});
