/**
 * Tests race conditions between cache calls that the randomized tests in test/generated/ have
 * found.
 *
 * A load is a call of the function passed to `getOrLoad()`, and a load lock is the placeholder
 * entry that is stored meanwhile. An eviction pass scans the cache and deletes entries to free
 * space.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { openCache } from '../../../src/features/cache/index.ts';
import { simulate } from '../../../src/lab/test/index.ts';
import { storedBytes } from './helpers.ts';

const quietly = { seed: 1, size: 1, faults: 'none', shrink: false } as const;

/** The same store, but the result of each range read arrives only after `meanwhile` has finished. */
function delayed(store, meanwhile: () => unknown) {
  async function* later(...args) {
    const entries = [];
    for await (const entry of store.entries(...args)) entries.push(entry);
    await meanwhile();
    yield* entries;
  }
  return new Proxy(
    {},
    { get: (_, name) => (name === 'entries' ? later : store[name]?.bind(store)) },
  );
}

test.serial(
  'set() succeeds even if another writer takes the space that it was freeing',
  async (t) => {
    await simulate(quietly, async ({ cluster }) => {
      const open = (store) => openCache(store, 'c', { bytesMax: 1_500 });
      const value = 'x'.repeat(100);
      for (const key of 'abcd') await open(cluster).set(key, value);
      let rival: Promise<boolean>;
      const overtake = () => {
        rival ??= open(cluster).set('e', 1);
        return rival;
      };
      const cache = open(delayed(cluster, overtake));

      t.true(await cache.set('z', value));

      t.true(await rival);
    });
  },
);

test.serial(
  "a write that is aborted before it is sent rejects with the signal's reason",
  async (t) => {
    await simulate(quietly, async ({ cluster }) => {
      const cache = openCache(cluster, 'c', { bytesMax: 10_000 });
      const controller = new AbortController();
      const { signal } = controller;

      const calls = [cache.set('k', 1, { signal }), cache.clear({ signal })];
      controller.abort(new Error('enough'));

      await Promise.all(calls.map((call) => t.throwsAsync(call, { is: signal.reason })));
    });
  },
);

test.serial(
  'a caller that joins a slow load waits only loadWaitMs before it loads the value itself',
  async (t) => {
    await simulate(quietly, async ({ cluster }) => {
      const cache = openCache(cluster, 'c', { bytesMax: 10_000, loadWaitMs: 200 });

      const first = cache.getOrLoad('k', () => sleep(2_000, 'first'));

      t.is(await cache.getOrLoad('k', () => 'second'), 'second');
      await first;
    });
  },
);

test.serial(
  'the result of a second load with an additional tag is invalidated by that tag',
  async (t) => {
    await simulate(quietly, async ({ cluster }) => {
      const cache = openCache(cluster, 'c', { bytesMax: 10_000, loadWaitMs: 200 });
      const first = cache.getOrLoad('k', () => sleep(2_000, 'first'), { tags: ['a'] });
      await sleep(100);
      t.is(await cache.getOrLoad('k', () => 'second', { tags: ['a', 'b'] }), 'second');

      await cache.invalidate('b');

      t.is(await cache.get('k'), undefined);
      await first;
    });
  },
);

test.serial(
  'in a very small cache, set() finds space for a key that getOrLoad() has just loaded',
  async (t) => {
    await simulate(quietly, async ({ cluster }) => {
      const errors = [];
      const onError = (error) => errors.push(error);
      const cache = openCache(cluster, 'pages', { bytesMax: 1_024, onError });

      await cache.getOrLoad('k', () => 'x'.repeat(100));

      t.deepEqual([await cache.set('k', 1), errors], [true, []]);
    });
  },
);

test.serial(
  'concurrent writers that all see the same free space do not exceed the size limit @slow',
  async (t) => {
    await simulate(quietly, async ({ cluster }) => {
      const caches = [...'abcdef'].map(() => openCache(cluster, 'c', { bytesMax: 10_000 }));
      await caches[0].set('first', 1);

      await Promise.all(caches.map((cache, at) => cache.set(`${at}`, 'x'.repeat(2_000))));

      t.true((await storedBytes(cluster)) <= 10_000);
    });
  },
);

test.serial(
  "an entry that reuses a tag during an eviction pass survives, although the pass evicts the tag's old entry @slow",
  async (t) => {
    await simulate(quietly, async ({ cluster }) => {
      const open = (store) => openCache(store, 'c', { bytesMax: 25_000 });
      let isStored = false;
      async function* entries(range) {
        yield* cluster.entries(range);
        if (range.gt?.endsWith('/e') && !isStored)
          isStored = await other.set('new', 1, { tags: ['t'] });
      }
      const get = (_, name) => (name === 'entries' ? entries : cluster[name]?.bind(cluster));
      const [other, cache] = [open(cluster), open(new Proxy({}, { get }))];
      await other.set('old', 1, { tags: ['t'] });

      for (let at = 0; (await other.stats()).evictions === 0; at += 1) {
        await cache.set(`${at}`, 'x'.repeat(500));
        await sleep(100);
      }

      t.deepEqual([await cache.get('old'), await cache.get('new')], [undefined, 1]);
    });
  },
);
