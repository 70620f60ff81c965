/**
 * Tests eviction passes, in which a cache scans its entries and deletes some to free space. The
 * caches here have far more entries than a pass reads in one page or keeps in its pool of eviction
 * candidates.
 *
 * A handle is one result of `openCache()`. A large value is split into chunks. A load lock is the
 * placeholder entry that `getOrLoad()` stores while it loads a value.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { StoreCache } from '../../../src/features/cache/cache.ts';
import { isEvictionRunning } from '../../../src/features/cache/capacity/eviction-pass.ts';
import { EvictionScan } from '../../../src/features/cache/capacity/eviction-scan.ts';
import {
  UsageCounters,
  usageCountersBytes,
} from '../../../src/features/cache/format/usage-counters.ts';
import { cacheLimits } from '../../../src/features/cache/limits.ts';
import { spaceOf } from '../../../src/features/cache/overview.ts';
import { until } from '../../support/until.ts';
import { cacheOf, hitsOf, keysOf, setAll, storeOf, virtually } from './helpers.ts';

const bytesMax = 500_000;
const limits = { ...cacheLimits, pageRecords: 10, poolRecords: 40 };
const orders = { rising: (at) => `${1_000 + at}`, falling: (at) => `${9_000 - at}` };

function withEntries(store, entries) {
  const get = (_, name) => (name === 'entries' ? entries : store[name]?.bind(store));
  return new Proxy({}, { get });
}

/**
 * Fills a cache. With 900 entries, it is just short of its first eviction pass. Scans pause after
 * `scans.allowed` records.
 */
async function filled(t, keyOf = orders.rising, count = 900) {
  const store = await storeOf(t);
  const scans = { read: 0, passes: 0, allowed: Infinity, isHanging: false };
  t.teardown(() => Object.assign(scans, { allowed: Infinity, isHanging: false }));
  async function* entries(range) {
    if (range.gt?.endsWith('/e')) scans.passes += 1;
    if (scans.isHanging) await until(() => !scans.isHanging);
    for await (const entry of store.entries(range)) {
      if (range.gt && ++scans.read > scans.allowed) await until(() => scans.read <= scans.allowed);
      yield entry;
    }
  }
  const cache = new StoreCache(withEntries(store, entries), 'c', { bytesMax }, limits);
  const keys = Array.from({ length: count }, (_, at) => keyOf(at));
  for (let at = 0; at < count; at += 20) await setAll(cache, keys.slice(at, at + 20), 420);
  return { store, cache, keys, scans };
}

for (const [order, keyOf] of Object.entries(orders)) {
  test(`an eviction pass evicts the oldest entries, even if they exceed its candidate pool (${order} keys) @slow`, async (t) => {
    const { cache, keys } = await filled(t, keyOf);

    for (const key of keysOf('k', 4)) await setAll(cache, [key], 4_500).then(() => cache.stats());

    t.true((await cache.stats()).evictions > 2 * limits.poolRecords);
    t.deepEqual(
      [await hitsOf(cache, keys.slice(0, 60)), await hitsOf(cache, keys.slice(140))],
      [0, 760],
    );
  });
}

test('delete() and invalidate() wait for a set() that is waiting for space only if they affect its entry @slow', async (t) => {
  const { cache, keys, scans } = await filled(t);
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

// Each entry takes about 520 bytes, so the cache is 26%, 62% or 78% full.
for (const count of [250, 600, 750]) {
  test(`overwrites and reloads evict nothing from a cache with ${count} entries @slow`, async (t) => {
    const { store, cache, keys } = await filled(t, orders.rising, count);
    const [others, hot] = [[cacheOf(store, bytesMax), cacheOf(store, bytesMax)], keys.slice(-90)];
    const reload = async (key) => {
      await cache.delete(key);
      await cache.getOrLoad(key, () => key.padEnd(420));
    };

    for (let round = 0; round < 12; round += 1) {
      await Promise.all([cache, ...others].map((handle) => setAll(handle, hot, 420)));
      await Promise.all(hot.map(reload));
    }

    t.is(await hitsOf(cache, keys), keys.length);
    t.like(await cache.stats(), { evictions: 0 });
  });
}

test('overwrites of a large value evict nothing from a cache that is 60% full @slow', async (t) => {
  const { cache, keys } = await filled(t, orders.rising, 460);

  for (let round = 0; round < 20; round += 1) await setAll(cache, ['large'], 60_000);

  t.is(await hitsOf(cache, keys), keys.length);
});

test('a large write gets space while other handles keep overwriting their keys @slow', (t) =>
  virtually(
    async ({ on, cache }) => {
      // The cache is 78% full, so the other handles' eviction passes evict nothing.
      await setAll(cache, keysOf('cold', 62), 900);
      let isDone = false;
      const overwrite = (name) =>
        on(name, async (own) => {
          while (!isDone) await setAll(own, keysOf(`${name}/`, 4), 900);
        });
      const others = keysOf('p', 4).map(overwrite);
      await sleep(200);

      t.true(await cache.set('large', 'x'.repeat(24_000), { timeoutMs: 3_000 }));

      isDone = true;
      await Promise.all(others);
    },
    { bytesMax: 100_000 },
  ));

test('an eviction pass that resumes after another handle took over evicts no live entries @slow', async (t) => {
  const { store, cache, keys, scans } = await filled(t, orders.rising, 50);
  const other = cacheOf(store, bytesMax);
  scans.allowed = 0;
  while (scans.read === 0) await setAll(cache, ['k'], 5_000);
  scans.isHanging = true;

  for (let turn = 0; turn < 20; turn += 1) await setAll(other, ['k'], 30_000);
  Object.assign(scans, { allowed: Infinity, isHanging: false });
  await cache.stats();

  t.is(await hitsOf(cache, keys), keys.length);
});

test('if a large write is waiting for space, one eviction pass frees enough without a second scan @slow', async (t) => {
  const { store, cache, scans } = await filled(t, orders.falling);

  await setAll(cache, ['0'], 55_000);
  await until(async () => !isEvictionRunning(await UsageCounters.read(spaceOf(store, 'c'))));

  t.is(scans.passes, 1);
});

for (const codec of ['balsa', 'json', 'bytes']) {
  test(`an eviction pass counts chunks exactly, and reads only a damaged value's chunks (${codec}) @slow`, async (t) => {
    const store = await storeOf(t, { codec, valueBytesMax: 4_096 });
    const [cache, read] = [cacheOf(store), []];
    await setAll(cache, keysOf('k', 3), 10_000);
    for await (const key of store.keys({ prefix: 'balsa-cache/v1/c/c/', limit: 1 }))
      await store.delete(key);
    const entries = (range) => read.push(range.gt) && store.entries(range);
    const space = spaceOf(withEntries(store, entries), 'c');
    const epoch = (await store.atomic().commit()).revision + 1;
    const census = new EvictionScan(space, { epoch, capacity: bytesMax, hits: [] });

    for await (const _ of census.run());

    t.is(census.bytes + usageCountersBytes(space), (await cache.stats()).bytes);
    t.is(read.filter((gt) => gt.includes('/c/c/')).length, 1);
  });
}

test('in a burst of getOrLoad() misses, storing the load locks causes few evictions @slow', async (t) => {
  const cache = new StoreCache(await storeOf(t), 'c', { bytesMax: 20_000, storeWaitMs: 60_000 });
  const keys = keysOf('k', 500);

  t.deepEqual(await Promise.all(keys.map((key) => cache.getOrLoad(key, () => key))), keys);

  const { entries, evictions } = await cache.stats();
  t.true(entries > 100, `${entries} entries`);
  // An eviction pass frees space for the values that are waiting, which may evict a few load locks.
  t.true(evictions < entries / 10, `${evictions} evictions`);
});

test('a burst of misses that nearly fills the cache is cached completely @slow', async (t) => {
  const [cache, keys] = [cacheOf(await storeOf(t), 100_000), keysOf('k', 530)];

  await Promise.all(keys.map((key, at) => cache.getOrLoad(key, () => at)));

  t.is(await hitsOf(cache, keys), keys.length);
});

test('a set() that finds no space returns false, even with a removal queued behind it @slow', async (t) => {
  const cache = cacheOf(await storeOf(t, { storeBytesMax: 2 ** 20 }), 2 ** 24, {
    timeoutMs: 10_000,
  });

  for (const remove of [() => cache.delete('k'), () => cache.invalidate('tag')]) {
    await cache.set('k', 'old');
    const [sets] = await Promise.all([setAll(cache, ['k'], 450_000, { tags: ['tag'] }), remove()]);

    t.deepEqual([sets, await cache.get('k')], [[false], undefined]);
  }
});
