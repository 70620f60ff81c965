/** Provides the stores, caches and measurements that the cache tests share. */
import { openCache } from '../../../src/features/cache/index.ts';
import { openStore } from '../../../src/index.ts';
import { simulate } from '../../../src/lab/test/index.ts';
import { codecs } from '../../../src/protocol/codecs.ts';

export const mebibyte = 2 ** 20;

/**
 * A long `storeWaitMs`, so that `getOrLoad` doesn't stop waiting just because the machine is busy.
 */
export const patient = { storeWaitMs: 60_000 };

export function cacheOf(store, bytesMax = mebibyte, options = {}) {
  return openCache(store, 'c', { bytesMax, ...patient, ...options });
}

/** Opens a store on this thread, and closes it after the test. */
export async function storeOf(t, options = {}) {
  const store = await openStore({ size: 1, threads: 0, requestTimeoutMs: 60_000, ...options });
  t.teardown(() => store.close());
  return store;
}

/** Measures how much all caches add to `storeBytes` at one revision, without asking any cache. */
export async function storedBytes(store): Promise<number> {
  const { encode } = codecs[store.info().codec];
  let bytes = 0;
  for await (const { key, value } of store.entries({ prefix: 'balsa-cache/' })) {
    bytes += Buffer.byteLength(key) + encode(value).length + 40;
  }
  return bytes;
}

export function keysOf(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, at) => `${prefix}${at}`);
}

export function setAll(cache, keys: string[], bytes = 1_000, options = {}): Promise<boolean[]> {
  return Promise.all(keys.map((key) => cache.set(key, key.padEnd(bytes, '.'), options)));
}

/** Returns how many of the keys are cache hits. */
export async function hitsOf(cache, keys: string[]): Promise<number> {
  const values = await Promise.all(keys.map((key) => cache.get(key)));
  return values.filter((value) => value !== undefined).length;
}

/** Runs a test under virtual time, without random faults. `on` runs code as another process. */
export async function virtually(run, options = {}): Promise<void> {
  await simulate({ seed: 1, faults: 'none', shrink: false }, (sim) => {
    const open = (store) => openCache(store, 'c', { bytesMax: mebibyte, ...options });
    const on = (name: string, work) => sim.run(name, (store) => work(open(store), store));
    return run({ sim, on, store: sim.cluster, cache: open(sim.cluster) });
  });
}
