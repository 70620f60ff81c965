/**
 * Tests that caches written by earlier releases, in key layout 1, keep their entries and their size
 * limit when they are converted to the current layout. The conversion deletes the page directory,
 * the index that layout 1 used to track sizes. A large value is split into chunks.
 *
 * `fixtures/stored/` contains the stored values for each codec, encoded as Latin-1.
 */
import { readFileSync } from 'node:fs';
import { usageOf } from '../../../src/api/store-usage.ts';
import { shrinkCaches } from '../../../src/features/cache/capacity/store-share.ts';
import { UsageCounters } from '../../../src/features/cache/format/usage-counters.ts';
import { openCache } from '../../../src/features/cache/index.ts';
import { readConvertedCounters } from '../../../src/features/cache/old-layout.ts';
import { spaceOf } from '../../../src/features/cache/overview.ts';
import { codecs } from '../../../src/protocol/codecs.ts';
import { soak, test } from '../../support/soak.ts';
import { cacheOf, hitsOf, keysOf, setAll, storedBytes, storeOf } from './helpers.ts';

const path = new URL('../../../test/features/cache/fixtures/stored/v1.json', import.meta.url);
const writtenAtMs = 1_800_000_000_000;

const values = {
  string: 'é\n',
  json: { a: [1] },
  buffer: Buffer.from('ab'),
  bytes: new Uint8Array([1]),
  date: new Date(5),
  '\ud800': 1,
  chunks: 'x'.repeat(1_100),
};

for (const [codec, keys] of Object.entries(JSON.parse(readFileSync(path, 'utf8')))) {
  const register = codec === 'balsa' ? test.serial : soak;

  async function inherit(t) {
    const { now } = Date;
    t.teardown(() => Object.assign(Date, { now }));
    const store = await storeOf(t, { codec });
    for (const [key, text] of Object.entries(keys)) {
      await store.set(key, codecs[codec].decode(Buffer.from(text, 'latin1')));
    }
    Date.now = () => writtenAtMs + 3_599_999;
    return { store, cache: openCache(store, 'pages/eu', { bytesMax: 20_000 }) };
  }

  register(`entries stored in layout 1 keep their values, TTLs and tags (${codec})`, async (t) => {
    const { store, cache } = await inherit(t);

    t.like(await cache.stats(), { entries: 7, hits: 1 });
    t.deepEqual(
      await Promise.all(Object.keys(values).map((key) => cache.get(key))),
      Object.values(values),
    );
    Date.now = () => writtenAtMs + 3_600_000;
    await cache.invalidate('x'.repeat(201));
    t.deepEqual([await cache.get('string'), await cache.get('json')], [undefined, undefined]);
    await setAll(cache, keysOf('new', 80));
    t.true((await storedBytes(store)) <= 20_000);
  });

  // An entry that was just read may outlast a burst, so this test reads none.
  register(`chunks stored in layout 1 are evicted (${codec})`, async (t) => {
    const { store, cache } = await inherit(t);
    const countChunks = () => store.count({ prefix: 'balsa-cache/v1/pages%2Feu/c/' });
    t.is(await countChunks(), 2);

    await setAll(cache, keysOf('new', 80));

    t.is(await countChunks(), 0);
  });

  register(
    `the first write deletes the page directory and keeps all entries (${codec})`,
    async (t) => {
      const { store, cache } = await inherit(t);
      const space = spaceOf(store, 'pages/eu');
      t.is(await countDirectory(space), 9);

      await cache.set('new', 1);

      t.is(await countDirectory(space), 0);
      t.like(await cache.stats(), { entries: 8, evictions: 0 });
      t.true((await UsageCounters.read(space)).allocatedBytes >= (await storedBytes(store)));
    },
  );
}

async function countDirectory({ store, keys }): Promise<number> {
  const count = (path: string) => store.count({ prefix: keys.prefix + path });
  return (await count('o/')) + (await count('p/')) + (await count('x/'));
}

for (const [length, bytesMax] of [
  [1, 1_024],
  [60, 1_024],
  [60, 1_500],
  [128, 2_048],
]) {
  test.serial(
    `a cache stays within a limit of ${bytesMax} bytes with a name of length ${length} @slow`,
    async (t) => {
      const store = await storeOf(t);
      const cache = openCache(store, 'c'.repeat(length), { bytesMax });
      const stored = [];
      for (let bytes = 0; bytes < bytesMax / 4; bytes += 40) {
        stored.push(await cache.set('k', 'v'.repeat(bytes)));
        t.true((await storedBytes(store)) <= bytesMax);
      }

      // With its key, the fourth value can take more than the quarter of the limit that an entry may.
      const isCramped = length === 60 && bytesMax === 1_024;
      t.deepEqual(stored.slice(0, 4), [true, true, true, !isCramped]);
    },
  );
}

/**
 * Creates a cache as two releases left it after a rolling upgrade. It has usage counters, and also
 * 60 entries of about 1 kB that only the page directory accounts for.
 */
async function withBothLayouts(t, options = {}) {
  const [earlier, store] = [await storeOf(t), await storeOf(t, options)];
  const space = spaceOf(store, 'c');
  const { prefix, state } = space.keys;
  // The cache is filled elsewhere, so that its handle does not convert it.
  await setAll(cacheOf(earlier, 100_000), ['k']);
  for await (const { key, value } of earlier.entries({ prefix: 'balsa-cache/' }))
    await store.set(key, value);
  const record = await store.get(`${prefix}e/k`);
  await store.setMany(keysOf(`${prefix}e/old`, 60).map((key) => [key, record]));
  await store.setMany(['o/1-1', 'p/1', 'x/1-1'].map((path) => [prefix + path, '']));
  await store.set(state, (await store.get(state)).replace(/^\d+/, '70000'));
  return { store, space };
}

test.serial(
  'entries that only the page directory accounts for count toward the limit @slow',
  async (t) => {
    const { store, space } = await withBothLayouts(t);
    const cache = cacheOf(store, 100_000);

    for (const key of keysOf('new', 60)) {
      await setAll(cache, [key]);
      t.true((await storedBytes(store)) <= 100_000);
    }

    t.is(await countDirectory(space), 0);
  },
);

test.serial(
  "no entry is evicted just because the page directory overstates the cache's size @slow",
  async (t) => {
    const { store, space } = await withBothLayouts(t);
    await store.set(
      space.keys.state,
      (await store.get(space.keys.state)).replace(/^\d+/, '200000'),
    );
    const cache = cacheOf(store, 100_000);

    t.true(await cache.set('new', 1));

    t.is(await hitsOf(cache, keysOf('old', 60)), 60);
  },
);

test.serial(
  'shrinkCaches() converts and shrinks a cache in a full store, without the cache being opened @slow',
  async (t) => {
    const { store, space } = await withBothLayouts(t, { storeBytesMax: 80_000 });
    const fill = async () => {
      for (const key of keysOf('', 1_000)) await store.set(key, 0);
    };
    await t.throwsAsync(fill, { code: 'RAFT_OVERLOADED' });

    await shrinkCaches(store, await usageOf(store));

    const entries = await store.count({ prefix: `${space.keys.prefix}e/` });
    t.true(entries > 30 && entries < 60, `${entries}`);
    t.is(await countDirectory(space), 0);
  },
);

test.serial(
  'a conversion that is interrupted at any step is completed exactly once @slow',
  async (t) => {
    for (let calls = 0, hasEnded = false; !hasEnded; calls += 1) {
      const { store, space } = await withBothLayouts(t);
      const { allocatedBytes } = await UsageCounters.read(space);
      let left = calls;
      const dying = new Proxy(store, {
        get: (_, name) => (left-- > 0 ? store[name].bind(store) : undefined),
      });
      hasEnded = await readConvertedCounters(
        Object.create(space, { store: { value: dying } }),
      ).then(
        () => true,
        () => false,
      );

      const both = await Promise.all([readConvertedCounters(space), readConvertedCounters(space)]);

      for (const counters of both) t.is(counters.allocatedBytes, allocatedBytes + 70_000);
      t.is(await countDirectory(space), 0);
      if (calls > 20) throw new Error('The conversion does not end.');
    }
  },
);
