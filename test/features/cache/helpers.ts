/** What the tests of the cache share. */
import { openCache } from '../../../src/features/cache/index.js';
import { openStore } from '../../../src/index.js';
import { simulate } from '../../../src/lab/test/index.js';
import { codecs } from '../../../src/protocol/codecs.js';

export const mebibyte = 2 ** 20;

/** The wait of `getOrLoad` must not end because the machine is busy. */
export const patient = { storeWaitMs: 60_000 };

export function cacheOf(store, bytesMax = mebibyte, options = {}) {
  return openCache(store, 'c', { bytesMax, ...patient, ...options });
}

/** A store in this thread, which closes with its test. */
export async function storeOf(t, options = {}) {
  const store = await openStore({ size: 1, threads: 0, requestTimeoutMs: 60_000, ...options });
  t.teardown(() => store.close());
  return store;
}

/** What the keys of all caches add to `storeBytes`, at one revision. It asks no cache. */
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

/** How many of these keys are hits. */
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
