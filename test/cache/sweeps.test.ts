/** A sweep of a cache that is far larger than its pages and its pool. */
import test from 'ava';
import { StoreCache } from '../../src/cache/cache.js';
import { cacheLimits } from '../../src/cache/limits.js';
import { until } from '../until.js';
import { hitsOf, keysOf, setAll, storedBytes, storeOf } from './helpers.js';

const bytesMax = 500_000;
const limits = { ...cacheLimits, pageRecords: 10, poolRecords: 40 };
const orders = { rising: (at) => `${1_000 + at}`, falling: (at) => `${9_000 - at}` };

/** A cache of 900 entries, just before its first sweep. Scans stop after `scans.allowed` records. */
async function nearlyFull(t, keyOf = orders.rising) {
  const store = await storeOf(t);
  const scans = { read: 0, allowed: Infinity };
  t.teardown(() => Object.assign(scans, { allowed: Infinity }));
  async function* entries(range) {
    for await (const entry of store.entries(range)) {
      if (range.gt && ++scans.read > scans.allowed) await until(() => scans.read <= scans.allowed);
      yield entry;
    }
  }
  const get = (_, name) => (name === 'entries' ? entries : store[name]?.bind(store));
  const cache = new StoreCache(new Proxy({}, { get }), 'c', { bytesMax }, limits);
  const keys = Array.from({ length: 900 }, (_, at) => keyOf(at));
  for (let at = 0; at < 900; at += 20) await setAll(cache, keys.slice(at, at + 20), 420);
  return { store, cache, keys, scans };
}

for (const [order, keyOf] of Object.entries(orders)) {
  test(`a writer gets room before a sixth of the cache is read (${order} keys) @slow`, async (t) => {
    const { store, cache, scans } = await nearlyFull(t, keyOf);
    scans.allowed = 150;

    t.true(await cache.set('large', 'x'.repeat(55_000), { timeoutMs: 20_000 }));

    t.true((await storedBytes(store)) <= bytesMax);
  });

  test(`a sweep evicts the oldest entries, also beyond its pool (${order} keys) @slow`, async (t) => {
    const { cache, keys } = await nearlyFull(t, keyOf);

    for (const key of keysOf('k', 4)) await setAll(cache, [key], 4_500).then(() => cache.stats());

    t.true((await cache.stats()).evictions > 2 * limits.poolRecords);
    t.deepEqual(
      [await hitsOf(cache, keys.slice(0, 60)), await hitsOf(cache, keys.slice(140))],
      [0, 760],
    );
  });
}

test('removals pass a set that waits for room, unless they concern it @slow', async (t) => {
  const { cache, keys, scans } = await nearlyFull(t);
  const options = { timeoutMs: 20_000 };
  scans.allowed = 0;

  const sets = [setAll(cache, ['k0'], 55_000, { tags: ['own'] }), setAll(cache, ['k1'])];
  const behind = [cache.invalidate('own'), cache.delete('k1')];
  await cache.invalidate('other', options);
  t.true(await cache.delete(keys[0], options));
  scans.allowed = Infinity;

  t.deepEqual(await Promise.all([...sets, ...behind]), [[true], [true], undefined, true]);
  t.is(await hitsOf(cache, keysOf('k', 2)), 0);
});
