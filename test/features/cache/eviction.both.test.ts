/**
 * Tests that a cache stays within its size limit, and which entries it evicts to do so. A handle is
 * one result of `openCache`, and usually represents a separate process.
 */

import { StoreCache } from '../../../src/features/cache/cache.ts';
import { openCache } from '../../../src/features/cache/index.ts';
import { cacheLimits } from '../../../src/features/cache/limits.ts';
import { soak, test } from '../../support/soak.ts';
import { until } from '../../support/until.ts';
import { countAll } from '../../support/whole-store.ts';
import { freezeWallClock, hourMs } from '../adapters/stores.ts';
import { codeOf } from '../queue/helpers.ts';
import { cacheOf, hitsOf, keysOf, mebibyte, setAll, storedBytes, storeOf } from './helpers.ts';

const bytesMax = 200_000;

/** Writes `count` entries in small bursts, as an application would. */
async function flood(cache, prefix: string, count: number, options = {}): Promise<void> {
  for (const part of keysOf(prefix, count / 10))
    await setAll(cache, keysOf(`${part}/`, 10), 1_000, options);
}

test.serial(
  'entries that another handle reads often survive a flood of entries that are never read @slow',
  async (t) => {
    const store = await storeOf(t);
    const [writer, reader] = [cacheOf(store, bytesMax), cacheOf(store, bytesMax)];
    const [popular, unread] = [keysOf('popular', 20), keysOf('unread', 20)];
    await setAll(writer, popular, 1_000, { tags: ['shop'] });
    await setAll(writer, unread);
    await flood(writer, 'before', 100);

    for (const _ of [1, 2, 3]) {
      await hitsOf(reader, popular);
      await reader.stats();
    }
    await flood(writer, 'scan', 250);

    t.deepEqual([await hitsOf(writer, popular), await hitsOf(writer, unread)], [20, 0]);
  },
);

soak(
  'entries that are no longer read are eventually evicted, even if they were once popular',
  async (t) => {
    const cache = cacheOf(await storeOf(t), bytesMax / 4);
    const old = keysOf('old', 30);
    await setAll(cache, old);
    for (const _ of [1, 2, 3, 4]) await hitsOf(cache, old).then(() => cache.stats());

    await flood(cache, 'new', 160);

    t.is(await hitsOf(cache, old), 0);
    t.is(await hitsOf(cache, keysOf('new15/', 10)), 10);
  },
);

const garbage = {
  replaced: (cache, keys) => setAll(cache, keys),
  deleted: (cache, keys) =>
    setAll(cache, keys).then(() => Promise.all(keys.map((key) => cache.delete(key)))),
  expired: (cache, keys, round, pass) =>
    setAll(
      cache,
      keys.map((key) => key + round),
      1_000,
      { ttlMs: hourMs },
    ).then(() => pass(hourMs)),
};

for (const [name, write] of Object.entries(garbage)) {
  test.serial(
    `the space that ${name} entries occupied does not cause live entries to be evicted`,
    async (t) => {
      const pass = freezeWallClock(t);
      const cache = cacheOf(await storeOf(t), bytesMax);
      const cold = keysOf('cold', 40);
      await setAll(cache, cold);

      for (const round of keysOf('/', 8)) await write(cache, keysOf('hot', 50), round, pass);

      t.is(await hitsOf(cache, cold), cold.length);
      t.like(await cache.stats(), { evictions: 0 });
    },
  );
}

const large = {
  'an overwrite by a handle that exits immediately': async (store, value) => {
    let isOpen = true;
    const closing = new Proxy(store, {
      get: (_, name) => (isOpen ? store[name].bind(store) : () => new Promise(() => {})),
    });
    await cacheOf(closing, bytesMax).set('large', value);
    isOpen = false;
  },
  async 'a delete in a slow transaction'(store, value, cache) {
    await cache.set('large', value);
    await store.transaction(async (tx) => {
      await cache.delete('large', { tx });
      await cache.stats();
    });
  },
};

for (const [name, replace] of Object.entries(large)) {
  test.serial(`the space of a large value is freed after ${name}`, async (t) => {
    const store = await storeOf(t, { valueBytesMax: 16_384 });
    const cache = cacheOf(store, bytesMax);
    const cold = keysOf('cold', 20);
    await setAll(cache, cold);

    for (const round of keysOf('r', 8)) await replace(store, round.padEnd(30_000), cache);

    t.is(await hitsOf(cache, cold), cold.length);
  });
}

test.serial(
  'a lowered size limit applies from the first write, also to older handles @slow',
  async (t) => {
    const store = await storeOf(t);
    const old = cacheOf(store, bytesMax);
    await flood(old, 'old', 150);

    await cacheOf(store, 20_000).set('new', 1);

    t.true((await storedBytes(store)) <= 20_000);
    await flood(old, 'more', 50);
    t.true((await storedBytes(store)) <= 20_000);
    t.false(await old.set('large', 'x'.repeat(15_000)));
    t.like(await old.stats(), { bytesMax: 20_000 });
    await flood(cacheOf(store, bytesMax), 'raised', 100);
    t.true((await storedBytes(store)) > 100_000);
  },
);

soak('a handle that only reads also lowers the size limit', async (t) => {
  const store = await storeOf(t);
  await flood(cacheOf(store, bytesMax), 'old', 150);

  await cacheOf(store, 20_000).get('missing');

  await t.notThrowsAsync(until(async () => (await storedBytes(store)) <= 20_000));
});

test.serial(
  'a cache shrinks as other data grows, so that the store does not fill up',
  async (t) => {
    const store = await storeOf(t, { storeBytesMax: bytesMax });
    const cache = cacheOf(store, 32 * mebibyte);

    for (const round of keysOf('round', 15)) {
      await flood(cache, round, 20);
      await store.set(`order/${round}`, 'x'.repeat(10_000));
    }

    t.true((await storedBytes(store)) < 50_000);
    t.is(await hitsOf(cache, keysOf('round141/', 10)), 10);
  },
);

test.serial(
  'in a full store, removals work, and getOrLoad() returns values without caching them',
  async (t) => {
    const store = await storeOf(t, { storeBytesMax: 50_000 });
    const errors = [];
    // Hide the store's size from the cache, as on etcd.
    const blind = new Proxy(store, {
      get: (_, name) =>
        ['status', 'storeSize'].includes(name) ? undefined : store[name].bind(store),
    });
    const cache = cacheOf(blind, mebibyte, { onError: ({ code }) => errors.push(code) });
    await setAll(cache, ['a', 'b', 'c'], 10, { tags: ['t'] });
    await store.atomic().set('order', 'x'.repeat(55_000)).commit({ reserveBytes: 60_000 });

    const [refused, ...others] = [cache.set('d', 1), cache.stats(), cache.delete('a')];

    t.is(await codeOf(refused), 'RAFT_OVERLOADED');
    t.like(await Promise.all(others), { 1: true });
    t.is(await cache.getOrLoad('e', () => 'loaded'), 'loaded');
    t.deepEqual([await hitsOf(cache, ['a', 'd', 'e']), errors.at(-1)], [0, 'RAFT_OVERLOADED']);
    await cache.invalidate('t');
    t.is(await hitsOf(cache, ['b', 'c']), 0);
    await cache.clear();
    t.is(await countAll(store), 1);
  },
);

test.serial(
  'set() fails with RAFT_OVERLOADED when too many bytes are queued, but delete() still works',
  async (t) => {
    const limits = { ...cacheLimits, waitingBytesMax: 10_000 };
    const cache = new StoreCache(await storeOf(t), 'c', { bytesMax }, limits);

    const writes = keysOf('k', 10).map((key) => codeOf(cache.set(key, 'x'.repeat(1_000))));

    t.true(await cache.delete('k0'));
    t.deepEqual(new Set(await Promise.all(writes)), new Set([undefined, 'RAFT_OVERLOADED']));
    t.true(await cache.set('k9', 1));
  },
);

soak('a cache works with very small store limits and with very long names and keys', async (t) => {
  const store = await storeOf(t, { entryBytesMax: 8_192, valueBytesMax: 2_048 });
  const cache = openCache(store, '/'.repeat(128), { bytesMax: 100_000 });
  const keys = keysOf('€'.repeat(100), 300);

  t.true((await setAll(cache, keys, 500)).every(Boolean));
  await Promise.all(keys.slice(0, -1).map((key) => cache.delete(key)));

  t.is(await hitsOf(cache, keys), 1);
  t.true((await storedBytes(store)) <= 100_000);
});

soak(
  "with long keys, evicting or deleting many entries does not exceed the store's size limit for one write",
  async (t) => {
    const store = await storeOf(t, { entryBytesMax: 65_536 });
    const keys = keysOf('€'.repeat(190), 1_500);
    const cache = cacheOf(store, 4 * mebibyte);
    await setAll(cache, keys, 1);

    await Promise.all(keys.slice(1_000).map((key) => cache.delete(key)));
    await cacheOf(store, 10_000).set('a', 1);

    t.true((await storedBytes(store)) <= 10_000);
  },
);

soak('a cache reclaims the space of manually deleted entries', async (t) => {
  const store = await storeOf(t);
  await flood(cacheOf(store, bytesMax), 'old', 200);
  await store.delete({ prefix: 'balsa-cache/v1/c/e/' });

  const cache = cacheOf(store, bytesMax);
  await flood(cache, 'new', 100);

  t.is(await hitsOf(cache, keysOf('new0/', 10)), 10);
});

soak("100 handles that each write one entry do not tie up the cache's capacity", async (t) => {
  const store = await storeOf(t);
  const keys = keysOf('k', 100);

  for (const key of keys) await setAll(cacheOf(store, bytesMax), [key]);

  t.is(await hitsOf(cacheOf(store, bytesMax), keys), keys.length);
});
