/**
 * Tests the basic behavior of a cache on each kind of store and with each codec. Entries can have
 * tags, and `invalidate()` removes all entries with a given tag. A load is a call of the function
 * passed to `getOrLoad()`, and a handle is one result of `openCache()`.
 */

import { openCache } from '../../../src/features/cache/index.ts';
import { countAll } from '../../support/whole-store.ts';
import {
  freezeWallClock,
  hourMs,
  nestedNamespaces,
  oddKeys,
  onEachStore,
} from '../adapters/stores.ts';
import { gate } from '../queue/helpers.ts';
import { cacheOf, hitsOf, keysOf, mebibyte, setAll, storedBytes } from './helpers.ts';

const shared = { a: 1 };
const values = [
  ...['', 'a\n"b"', '€', '\ud800', 0, -0, Number.NaN, 1n, false, null, new Date(5)],
  // biome-ignore lint/suspicious/noSparseArray: JSON would fill the hole.
  ...[[1, , 3], [undefined], Object.assign([1], { more: 2 }), { a: undefined }, [-0], [Infinity]],
  ...[{ a: [1, 'b', { c: null }] }, JSON.parse('{"__proto__":1}'), new Map([[1, new Set([2])]])],
  ...[Buffer.from('abc'), Buffer.alloc(0), new Uint8Array([1, 2]), new Float64Array([1.5])],
];

onEachStore(
  'values of many types are read back unchanged, and any string works as a key or tag',
  async (t, store) => {
    const [cache, other] = [cacheOf(store), cacheOf(store)];
    const changed = { list: [1], bytes: Buffer.from('a') };

    const writes = [
      ...values.map((value, at) => cache.set(`value/${at}`, value)),
      ...oddKeys.map((key, at) => cache.set(key, at, { tags: [key] })),
      ...[cache.set('list', changed.list), cache.set('bytes', changed.bytes)],
      cache.set('twice', [shared, shared]),
    ];
    changed.list.push(2);
    changed.bytes.fill(0);
    await Promise.all(writes);

    t.deepEqual(await Promise.all(values.map((_, at) => other.get(`value/${at}`))), values);
    t.deepEqual([await other.get('list'), await other.get('bytes')], [[1], Buffer.from('a')]);
    const [first, second] = await other.get('twice');
    t.is(first, second);
    await other.invalidate(oddKeys.filter((_, at) => at % 2 === 1));
    t.deepEqual(
      await Promise.all(oddKeys.map((key) => other.get(key))),
      oddKeys.map((_, at) => (at % 2 === 0 ? at : undefined)),
    );
  },
);

onEachStore(
  'a cache stays within its size limit, and evicts nothing outside the cache @slow',
  async (t, store) => {
    const bytesMax = 100_000;
    const handles = [cacheOf(store, bytesMax), cacheOf(store, bytesMax)];
    await store.set('login', store.info().codec === 'bytes' ? Buffer.from('ann') : 'ann');

    let bytesMost = 0;
    for (const round of keysOf('round', 5)) {
      const writes = handles.map((cache, at) =>
        setAll(cache, keysOf(`${round}/"${at}\n€`, 30), 1_000, { tags: [round], ttlMs: hourMs }),
      );
      t.true((await Promise.all(writes)).flat().every(Boolean));
      bytesMost = Math.max(bytesMost, await storedBytes(store));
    }

    t.true(bytesMost <= bytesMax && bytesMost > 0.6 * bytesMax, `${bytesMost}`);
    t.true(await store.has('login'));
    const { bytes, evictions } = await handles[0].stats();
    t.true(bytes >= (await storedBytes(store)) && bytes <= bytesMax && evictions > 200);
    await handles[1].clear();
    t.is(await countAll(store), 1);
  },
);

onEachStore(
  'a large value is stored in chunks, which are deleted together with it',
  async (t, store) => {
    const cache = cacheOf(store, 8 * mebibyte);
    const [text, bytes] = ['€'.repeat(300_000), Buffer.alloc(900_000, 'abc')];

    await cache.set('text', text, { tags: ['t'] });
    await cache.getOrLoad('bytes', () => bytes);

    t.true((await cache.get('text')) === text && bytes.equals(await cache.get('bytes')));
    t.false(await cache.set('text', 'x'.repeat(2 * mebibyte)));
    t.is(await cache.get('text'), undefined);
    t.true(await cache.delete('bytes'));
    t.like(await cache.stats(), { entries: 0 });
    t.true((await storedBytes(store)) < 2_000);
  },
);

onEachStore(
  'invalidate() and delete() with tx take effect only if the transaction commits',
  async (t, store) => {
    const cache = cacheOf(store);
    await setAll(cache, ['a', 'b'], 10, { tags: ['product', 'shop'] });
    await setAll(cache, ['c', 'd'], 10, { tags: ['shop'] });
    const change = (isWrong) =>
      store.transaction(async (tx) => {
        await cache.invalidate('product', { tx });
        t.true(await cache.delete('c', { tx }));
        t.is(await hitsOf(cache, ['a', 'b', 'c', 'd']), 4);
        if (isWrong) throw new Error('no stock');
      });

    await t.throwsAsync(change(true), { message: 'no stock' });
    await change(false);

    t.deepEqual([await hitsOf(cache, ['a', 'b', 'c']), await hitsOf(cache, ['d'])], [0, 1]);
    await cache.set('b', 'new', { tags: ['product'] });
    t.deepEqual([await cache.get('a'), await cache.get('b')], [undefined, 'new']);
  },
);

onEachStore(
  'a load that started before a delete, invalidation or clear is neither cached nor shared with later callers',
  async (t, store) => {
    const [cache, other] = [cacheOf(store), cacheOf(store)];
    const changes = {
      delete: (key) => other.delete(key),
      invalidate: (key) => other.invalidate(key),
      transaction: (key) => store.transaction((tx) => other.invalidate(key, { tx })),
      clear: () => other.clear(),
    };

    for (const [name, change] of Object.entries(changes)) {
      for (const isLoadedAgain of [false, true]) {
        const key = `${name}/${isLoadedAgain}`;
        const [began, old] = [gate(), gate<string>()];
        const first = cache.getOrLoad(key, () => began.open() ?? old, { tags: [key] });
        await began;
        await change(key);
        if (isLoadedAgain) t.is(await cache.getOrLoad(key, () => 'new', { tags: [key] }), 'new');
        old.open('old');

        t.is(await first, 'old');
        t.is(await other.get(key), isLoadedAgain ? 'new' : undefined, key);
      }
    }
  },
);

onEachStore('the writes of one cache handle are applied in call order', async (t, store) => {
  const cache = cacheOf(store, 8 * mebibyte);
  const large = 'x'.repeat(800_000);

  await Promise.all([
    ...[cache.set('cleared', 1), cache.clear(), cache.set('a', large), cache.set('a', 2)],
    ...[cache.set('b', 1), cache.delete('b'), cache.delete('c'), cache.set('c', 3)],
    ...[
      cache.set('d', 1, { tags: ['t'] }),
      cache.invalidate('t'),
      cache.set('e', 4, { tags: ['t'] }),
    ],
  ]);

  const found = await Promise.all(['cleared', ...'abcde'].map((key) => cache.get(key)));
  t.deepEqual(found, [undefined, 2, undefined, 3, undefined, 4]);
});

onEachStore(
  'an entry expires after its TTL, even if the store deletes it late',
  async (t, store) => {
    const pass = freezeWallClock(t);
    const cache = cacheOf(store, mebibyte, { ttlMs: hourMs });
    await cache.set('default', 1);
    await cache.getOrLoad('longer', () => 1, { ttlMs: 2 * hourMs });
    await cache.set('endless', 1, { ttlMs: Infinity });

    pass(hourMs - 1);
    t.is(await hitsOf(cache, ['default', 'longer', 'endless']), 3);
    pass(1);

    t.is(await hitsOf(cache, ['longer', 'endless']), 2);
    t.is(await cache.getOrLoad('default', () => 2), 2);
    pass(hourMs);
    t.deepEqual([await cache.delete('longer'), await cache.delete('endless')], [false, true]);
  },
);

onEachStore('caches whose names share a prefix do not affect each other', async (t, store) => {
  const caches = nestedNamespaces.map((name) => openCache(store, name, { bytesMax: mebibyte }));
  await Promise.all(caches.map((cache) => cache.set('k', cache.name, { tags: ['t'] })));

  await caches[0].clear();
  await caches[1].invalidate('t');

  const found = await Promise.all(caches.map((cache) => cache.get('k')));
  t.deepEqual(found, [undefined, undefined, ...nestedNamespaces.slice(2)]);
});
