/** What the two caches of flags share: how they load, and their test. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Store } from 'balsa';
import type { Sim } from 'balsa/test';
import { retry } from './retry.ts';

export type Flags = Map<string, unknown>;

/** Keeps `flags` equal to the range in the store, until the signal is aborted. */
type Follow = (store: Store, flags: Flags, signal: AbortSignal) => Promise<void>;

export const range = { prefix: 'flag/' };

/** Reads all flags. Resolves to the revision at which they were read. */
export async function load(store: Store, flags: Flags): Promise<number> {
  const { revision } = await store.atomic().commit();
  for await (const { key, value } of store.entries(range, { revision })) flags.set(key, value);
  return revision;
}

export async function check(sim: Sim, follow: Follow): Promise<void> {
  const flags: Flags = new Map();
  const stop = new AbortController();
  const cache = sim.run('cache', (store) =>
    follow(store, flags, stop.signal).catch((error) => assert.equal(error, stop.signal.reason)),
  );

  const keys = ['flag/a', 'flag/b', 'flag/c', 'flag/d', 'flag/e'];
  await sim.run('admin', async (store) => {
    for (const key of keys) {
      await retry(() => store.set(key, true));
      await sleep(Math.random() * 100);
    }
  });
  // Changes come in order. So a cache that has a later flag must have all the earlier ones.
  while (!flags.has('flag/last')) {
    await sim.cluster.set('flag/last', true);
    await sleep(1000);
  }
  stop.abort();
  await cache;

  const missing = keys.filter((key) => !flags.has(key));
  assert.deepEqual(missing, [], 'The cache missed a flag that is in the store.');
}
