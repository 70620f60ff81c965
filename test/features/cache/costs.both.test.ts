/**
 * Tests the costs of a cache: the bytes that it writes, how long callers wait, contention between
 * handles, and the space that it takes from other data in the store.
 *
 * A handle is one result of `openCache`. Handles usually represent separate processes. A load is a
 * call of the function passed to `getOrLoad()`. Writers reserve bytes of the cache's limit before
 * they write, and caches shrink automatically when the store fills up.
 */
import assert from 'node:assert';
import { setTimeout as sleep } from 'node:timers/promises';
import { writtenBytes } from '../../../benchmarks/jobs/cache-writes.ts';
import { usageOf } from '../../../src/api/store-usage.ts';
import { shrinkCaches } from '../../../src/features/cache/capacity/store-share.ts';
import { UsageCounters } from '../../../src/features/cache/format/usage-counters.ts';
import { openCache } from '../../../src/features/cache/index.ts';
import { cacheOverviewOf, spaceOf } from '../../../src/features/cache/overview.ts';
import { connect, openStore } from '../../../src/index.ts';
import { directoryOf } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';
import { until } from '../../support/until.ts';
import { freezeWallClock, hourMs } from '../adapters/stores.ts';
import {
  cacheOf,
  hitsOf,
  keysOf,
  mebibyte,
  setAll,
  storedBytes,
  storeOf,
  virtually,
} from './helpers.ts';

test.serial(
  'a miss writes at most three times the bytes of a plain set(), and a hit at most a tenth @slow',
  async (t) => {
    const store = await storeOf(t);

    const { plain, miss, hit } = await writtenBytes(store, cacheOf(store, 2 ** 17), 500);

    t.true(miss <= 3 * plain && hit <= plain / 10, `${[plain, miss, hit]}`);
  },
);

const troubles = {
  'is invalidated': { result: () => 1, change: (cache) => cache.invalidate('t') },
  'is deleted': { result: () => 1, change: (cache) => cache.delete('k') },
  'returns undefined': { result: () => undefined },
  throws: { result: () => Promise.reject(new Error('down')) },
};

for (const [name, { result, change }] of Object.entries(troubles)) {
  soak(`if every load ${name}, getOrLoad() waits for at most two loads`, (t) =>
    virtually(async ({ on, cache }) => {
      await cache.set('first', 1);
      const call = async (own, afterMs: number) => {
        const startMs = await sleep(afterMs).then(Date.now);
        await own.getOrLoad('k', () => sleep(1_000).then(result), { tags: ['t'] }).catch(() => {});
        return Date.now() - startMs;
      };
      const calls = (own) => Promise.all(keysOf('', 12).map((at) => call(own, 310 * at)));
      const all = Promise.all(keysOf('p', 4).map((process) => on(process, calls)));

      for (const _ of keysOf('', 5)) await sleep(900).then(() => change?.(cache));

      const longestMs = Math.max(...(await all).flat());
      t.true(longestMs < 2_400, `${longestMs}`);
    }),
  );
}

soak('when eight handles write to a full cache, fewer than 10% of their commits conflict', (t) =>
  virtually(async ({ store }) => {
    const outcomes = [];
    const atomic = () => {
      const write = store.atomic();
      const commit = write.commit.bind(write);
      write.commit = async (options) => {
        const result = await sleep(10).then(() => commit(options));
        outcomes.push(result.succeeded);
        return result;
      };
      return write;
    };
    const slow = new Proxy(
      {},
      { get: (_, name) => (name === 'atomic' ? atomic : store[name]?.bind(store)) },
    );
    const visit = async (name: string) => {
      const cache = cacheOf(slow, mebibyte / 2);
      for (const key of keysOf(name, 80)) {
        for (const _ of ['miss', 'hit']) await cache.getOrLoad(key, () => key.padEnd(1_000));
      }
    };

    await Promise.all(keysOf('p', 8).map(visit));

    const lost = outcomes.filter((succeeded) => !succeeded).length;
    t.true(lost < outcomes.length / 10, `${lost} of ${outcomes.length}`);
  }),
);

soak(
  '32 handles that compete for the free space of a cache all succeed without evicting other entries',
  (t) =>
    virtually(async ({ store }) => {
      const [bytesMax, keys] = [mebibyte / 32, keysOf('k', 21)];
      await setAll(cacheOf(store, bytesMax), keys);
      const overwrite = async (): Promise<void> => {
        const cache = cacheOf(store, bytesMax);
        for (const _ of keysOf('', 8)) await cache.set('hot', 'x'.repeat(bytesMax / 10));
      };

      await t.notThrowsAsync(Promise.all(keysOf('', 32).map(overwrite)));

      t.is(await hitsOf(cacheOf(store, bytesMax), keys), keys.length);
    }),
);

test.serial(
  'if caches that nobody has open fill the store, the error explains how to clear them, and opening any cache shrinks them @slow',
  async (t) => {
    const [earlier, store] = [await storeOf(t), await storeOf(t, { storeBytesMax: 200_000 })];
    for (const name of 'ab')
      await setAll(openCache(earlier, name, { bytesMax: mebibyte }), keysOf('k', 60));
    for await (const { key, value } of earlier.entries({ prefix: 'balsa-cache/' }))
      await store.set(key, value);
    const fill = async () => {
      for (const key of keysOf('order/', 100)) await store.set(key, 'x'.repeat(5_000));
    };
    await t.throwsAsync(fill, { code: 'RAFT_OVERLOADED', message: /"balsa cache clear NAME"/ });

    cacheOf(store);

    await until(async () => (await storedBytes(store)) < 105_000);
    await until(() => store.status().nodes[0].storeFreeBytes > 10_000);
    await t.notThrowsAsync(store.set('login', 'x'.repeat(5_000)));
  },
);

/**
 * Each leaves reclaimable bytes in a cache, and returns the size of the data that then fills the
 * store.
 */
const deadBytes = {
  async overwrites(other, store) {
    const paidBytes = async () =>
      (await UsageCounters.read(spaceOf(store, 'other'))).allocatedBytes;
    // The caches occupy 110 kB, but their usage counters report 300 kB.
    while ((await paidBytes()) < 190_000) await setAll(other, ['hot'], 2_000);
    // This leaves 50 kB free, which is more than a third of the first figure, but not of the second.
    return 235_000;
  },
  async 'deleted entries and a running eviction pass'(other, store) {
    const [space, keys] = [spaceOf(store, 'other'), keysOf('k', 100)];
    await setAll(other, keys);
    await Promise.all(keys.map((key) => other.delete(key)));
    // Another process is evicting, and the last complete pass counted the deleted entries.
    await (await UsageCounters.read(space))
      .withEviction({ aliveAt: Date.now(), keptBytes: 110_000 })
      .commit();
    return 235_000;
  },
  async 'invalidated entries'(other) {
    await setAll(other, keysOf('k', 100), 1_000, { tags: ['all'] });
    await other.invalidate('all');
    return 150_000;
  },
};

for (const [name, leave] of Object.entries(deadBytes)) {
  test.serial(`${name} in one cache do not make another cache shrink @slow`, async (t) => {
    // Fill the caches in another store, so that their own handles start no eviction pass.
    const [earlier, store] = [await storeOf(t), await storeOf(t, { storeBytesMax: 400_000 })];
    await setAll(openCache(earlier, 'idle', { bytesMax: mebibyte }), keysOf('k', 100));
    const orderBytes = await leave(openCache(earlier, 'other', { bytesMax: mebibyte }), earlier);
    for await (const { key, value } of earlier.entries({ prefix: 'balsa-cache/' }))
      await store.set(key, value);
    await store.set('order', 'x'.repeat(orderBytes));
    await until(async () => (await usageOf(store)).storeBytes > 300_000);

    await until(async () => shrinkCaches(store, await usageOf(store)));

    t.true((await UsageCounters.read(spaceOf(store, 'other'))).allocatedBytes < 10_000);
    t.like(await cacheOverviewOf(store, 'idle'), { entries: 100, evictions: 0 });
  });
}

const clients = {
  'connect()': async (t, options) => connect(await (await storeOf(t, options)).port()),
  async 'a client of a shared store'(t, options) {
    const shared = { ...options, size: 1, shared: true, dataDir: directoryOf(t) };
    const host = await openStore(shared);
    t.teardown(() => host.close());
    return openStore(shared);
  },
};

for (const [name, open] of Object.entries(clients)) {
  soak(
    `an idle cache that was opened through ${name} shrinks when the store fills up`,
    async (t) => {
      const store = await open(t, { storeBytesMax: 200_000 });
      t.teardown(() => store.close());
      await setAll(cacheOf(store), keysOf('k', 110));

      await store.set('order', 'x'.repeat(70_000));

      await t.notThrowsAsync(until(async () => (await storedBytes(store)) < 100_000));
    },
  );
}

for (const [name, open] of Object.entries({ 'the cluster': storeOf, ...clients })) {
  const register = name === 'the cluster' ? test.serial : soak;
  register(
    `cache.set() succeeds immediately after a delete frees space in the store, through ${name}`,
    async (t) => {
      const store = await open(t, { storeBytesMax: 200_000 });
      t.teardown(() => store.close());
      const cache = cacheOf(store);

      for (let round = 0; round < 5; round += 1) {
        await store.set('upload', 'x'.repeat(197_000));
        await until(async () => !(await cache.set('page', 'x'.repeat(5_000)).catch(() => true)));
        await store.delete('upload');

        t.true(await cache.set('page', 'x'.repeat(5_000)));
        await cache.clear();
      }
    },
  );
}

test.serial(
  'the tags of expired entries do not cause live entries to be evicted @slow',
  async (t) => {
    const pass = freezeWallClock(t);
    const cache = cacheOf(await storeOf(t), 40_000);
    const lasting = keysOf('lasting', 12);
    await setAll(cache, lasting);

    for (const key of keysOf('k', 40)) {
      await cache.set(key, 1, { ttlMs: hourMs, tags: keysOf(`${key}/`, 10) });
      pass(hourMs);
    }

    t.is(await hitsOf(cache, lasting), lasting.length);
  },
);

test.serial(
  'overwrites by short-lived processes do not cause other entries to be evicted @slow',
  (t) =>
    virtually(
      async ({ cache, store }) => {
        const lasting = keysOf('lasting', 30);
        await setAll(cache, lasting);

        for (const _ of keysOf('', 12)) {
          let isOpen = true;
          const get = (_, name) => (isOpen ? store[name]?.bind(store) : () => assert.fail('ended'));
          await setAll(cacheOf(new Proxy({}, { get }), 100_000), keysOf('hot', 10));
          isOpen = false;
        }

        t.is(await hitsOf(cache, lasting), lasting.length);
      },
      { bytesMax: 100_000 },
    ),
);

test.serial(
  "a script's smaller bytesMax applies only once it stores a value, and lapses after the script stops @slow",
  (t) =>
    virtually(async ({ cache, store }) => {
      const keys = keysOf('k', 20);
      await setAll(cache, [...keys, 'gone']);

      await cacheOf(store, 4_000).delete('gone');
      await sleep(1_000);
      t.is(await hitsOf(cache, keys), keys.length);
      await cacheOf(store, 4_000).set('script', 1);
      await sleep(6_000);

      await setAll(cache, keys);
      t.is(await hitsOf(cache, keys), keys.length);
    }),
);

test.serial(
  'reads through an older handle with a smaller bytesMax do not lower a size limit that a newer handle has raised @slow',
  (t) =>
    virtually(async ({ store }) => {
      const [old, keys] = [cacheOf(store, 4_000), keysOf('k', 20)];
      await old.set('first', 1);
      const raised = cacheOf(store);
      await setAll(raised, keys);

      for (const _ of ['in use', 'idle']) await old.get('first').then(() => sleep(6_000));

      t.is(await hitsOf(raised, keys), keys.length);
    }),
);

soak(
  'writers that are waiting for space release their reserved bytes, so the others are not delayed',
  async (t) => {
    const write = async (cache, name: string) => {
      for (const key of keysOf(name, 6)) await setAll(cache, [key], 4_500);
    };

    await virtually(
      async ({ on }) => {
        const startMs = Date.now();
        await Promise.all(keysOf('p', 9).map((name) => on(name, (cache) => write(cache, name))));
        t.true(Date.now() - startMs < 1_250, `${Date.now() - startMs} ms of virtual time`);
      },
      { bytesMax: 20_000 },
    );
  },
);
