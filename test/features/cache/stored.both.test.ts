/** The keys of a cache are stored data. `fixtures/stored/` has each value in Latin-1, by codec. */
import { readFileSync } from 'node:fs';
import { EvictionPass } from '../../../src/features/cache/capacity/eviction-pass.js';
import {
  UsageCounters,
  usageCountersBytes,
} from '../../../src/features/cache/format/usage-counters.js';
import {
  hasLegacyPages,
  isSharedWithVersion1,
  replaceDirectory,
} from '../../../src/features/cache/format/version-1.js';
import { openCache } from '../../../src/features/cache/index.js';
import { spaceOf } from '../../../src/features/cache/overview.js';
import { codecs } from '../../../src/protocol/codecs.js';
import { soak, test } from '../../support/soak.js';
import { keysOf, setAll, storedBytes, storeOf } from './helpers.js';

const path = new URL('../../../../test/features/cache/fixtures/stored/v1.json', import.meta.url);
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

  register(`keys of version 1 keep their meaning (${codec})`, async (t) => {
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
  register(`the chunks of version 1 are evicted (${codec})`, async (t) => {
    const { store, cache } = await inherit(t);
    const countChunks = () => store.count({ prefix: 'balsa-cache/v1/pages%2Feu/c/' });
    t.is(await countChunks(), 2);

    await setAll(cache, keysOf('new', 80));

    t.is(await countChunks(), 0);
  });
}

for (const [length, bytesMax] of [
  [1, 1_024],
  [60, 1_024],
  [60, 1_500],
  [128, 2_048],
]) {
  test.serial(
    `a limit of ${bytesMax} bytes holds alongside version 1, with a name of length ${length} @slow`,
    async (t) => {
      const store = await storeOf(t);
      const name = 'c'.repeat(length);
      const cache = openCache(store, name, { bytesMax });
      const stored = [];
      for (let bytes = 0; bytes < bytesMax / 4; bytes += 40) {
        stored.push(await cache.set('k', 'v'.repeat(bytes)));
        t.true((await storedBytes(store)) <= bytesMax);
        // A process of version 1 has stored a record.
        await store.set(`balsa-cache/v1/${name}/o/00000000001-000000001`, '');
      }

      const isCramped = length === 60 && bytesMax === 1_024;
      t.deepEqual(stored.slice(0, 4), [true, ...Array(3).fill(!isCramped)]);
    },
  );
}

/** A process of version 1 that counts these bytes has written, and the next write sweeps. */
async function besideVersion1(t, options) {
  const store = await storeOf(t, options);
  const cache = openCache(store, 'c', { bytesMax: 100_000, onError: () => {} });
  await cache.set('k', 1);
  const [prefix, key] = ['balsa-cache/v1/c/', 'balsa-cache/v1/c/state'];
  await store.set(key, (await store.get(key)).replace(/^\d+/, '90000'));
  await store.set(`${prefix}o/00000000001-000000001`, '');
  const countedBytes = async () => Number.parseInt(await store.get(key), 10);
  return { store, space: spaceOf(store, 'c'), countedBytes };
}

// Version 1 would try to evict those bytes for ever, and all its writes would wait.
test.serial('a full store leaves version 1 no count of pages that are gone @slow', async (t) => {
  const { store, space, countedBytes } = await besideVersion1(t, { storeBytesMax: 8_000 });
  await t.throwsAsync(
    async () => {
      for (let key = 0; key < 1_000; key += 1) await store.set(`${key}`, 0);
    },
    { code: 'RAFT_OVERLOADED' },
  );

  await replaceDirectory(space);

  t.deepEqual([await hasLegacyPages(space), await countedBytes()], [false, 0]);
});

test.serial(
  "an eviction pass interrupted at any step leaves no count for version 1's deleted pages @slow",
  async (t) => {
    for (let calls = 0, hasEnded = false; !hasEnded; calls += 1) {
      const { store, space, countedBytes } = await besideVersion1(t);
      const page = 'balsa-cache/v1/c/p/000000001';
      await store.set(page, '');
      let left = calls;
      const dying = new Proxy(store, {
        get: (_, name) => (left-- > 0 ? store[name].bind(store) : undefined),
      });

      hasEnded = await replaceDirectory(Object.create(space, { store: { value: dying } })).then(
        () => true,
        () => false,
      );

      t.true((await store.has(page)) || (await countedBytes()) < 90_000, `after ${calls} calls`);
      t.is(await hasLegacyPages(space), !hasEnded, 'the next sweep finishes the work');
      if (calls > 20) throw new Error('the sweep does not end');
    }
  },
);

// Otherwise each short process would give version 1 new room, and end before it has freed any.
test.serial(
  'an eviction pass evicts entries before it removes the pages of version 1 @slow',
  async (t) => {
    const store = await storeOf(t);
    const prefix = 'balsa-cache/v1/c/';
    await setAll(openCache(store, 'c', { bytesMax: 100_000 }), keysOf('old', 10));
    const record = await store.get(`${prefix}e/old0`);
    await store.setMany(keysOf(`${prefix}e/unpaid`, 200).map((key) => [key, record]));
    await store.set(`${prefix}o/00000000001-000000001`, '');
    const watch = store.watch({ prefix }, { signal: AbortSignal.timeout(60_000) });

    await openCache(store, 'c', { bytesMax: 100_000 }).set('k', 1);

    let evictions = 0;
    for await (const { changes } of watch) {
      const deleted = changes.filter(({ type }) => type === 'delete');
      if (deleted.some(({ key }) => key.startsWith(`${prefix}o/`))) break;
      evictions += deleted.length;
    }
    t.true(evictions > 110, `${evictions}`);
  },
);

test.serial(
  'pages left by a failed first eviction pass do not halve the size limit @slow',
  async (t) => {
    const { store, space } = await besideVersion1(t);
    const failing = new Proxy(store, {
      get: (_, name) => (name === 'keys' ? undefined : store[name].bind(store)),
    });
    const sweepIn = async (own) => {
      const sweep = new EvictionPass(own, await UsageCounters.read(space), {
        hasLegacyPages: true,
      });
      await sweep.begin();
      await sweep.run({ capacityOf: () => 100_000 });
    };

    await t.throwsAsync(sweepIn(Object.create(space, { store: { value: failing } })));
    await sweepIn(space);

    t.deepEqual(
      [await hasLegacyPages(space), isSharedWithVersion1(await UsageCounters.read(space))],
      [false, false],
    );
  },
);

test.serial(
  'removing the directory of version 1 frees space, so no entry is evicted @slow',
  async (t) => {
    const store = await storeOf(t);
    const [prefix, space] = ['balsa-cache/v1/c/', spaceOf(store, 'c')];
    await setAll(openCache(store, 'c', { bytesMax: 100_000 }), keysOf('old', 60));
    await store.set(`${prefix}p/000000001`, '0'.repeat(30_000));
    await store.set(`${prefix}o/00000000001-000000001`, '');
    const sweep = new EvictionPass(space, await UsageCounters.read(space), {
      hasLegacyPages: true,
    });

    await sweep.begin();
    await sweep.run({ capacityOf: () => 100_000 });

    const { allocatedBytes, eviction: last } = await UsageCounters.read(space);
    const unpaidBytes = (await storedBytes(store)) - allocatedBytes;
    t.is(await store.count({ prefix: `${prefix}e/` }), 60);
    t.is(last.keptBytes, allocatedBytes);
    t.true(unpaidBytes > 0 && unpaidBytes <= usageCountersBytes(space), `${unpaidBytes}`);
  },
);
