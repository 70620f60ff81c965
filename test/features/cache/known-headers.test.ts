/**
 * Tests the scan with which a cache chooses entries to evict. The scan remembers the header (the
 * metadata) of each stored entry, or record, so the next scan reads only the records that changed.
 * It must still find the same sizes and invalid entries as a scan that reads everything.
 *
 * Processes tell each other which entries they have read through access reports, which list hashes
 * of the keys.
 */
import test from 'ava';
import { StoreCache } from '../../../src/features/cache/cache.ts';
import { EvictionScan } from '../../../src/features/cache/capacity/eviction-scan.ts';
import { KnownHeaders } from '../../../src/features/cache/capacity/known-headers.ts';
import { CacheKeys } from '../../../src/features/cache/format/keys.ts';
import { CacheSpace } from '../../../src/features/cache/format/space.ts';
import { cacheLimits } from '../../../src/features/cache/limits.ts';
import { traitsOf } from '../../../src/features/shared/traits.ts';
import { cacheOf, keysOf, mebibyte, setAll, storedBytes, storeOf } from './helpers.ts';

/** Wraps a store, and records the entries whose values a scan or `entry` returns. */
function observed(store, { dropsArguments = false } = {}) {
  const read: string[] = [];
  const note = (entry) => {
    if (entry?.value !== undefined && entry.key.includes('/e/'))
      read.push(entry.key.split('/').at(-1));
    return entry;
  };
  const methods = {
    entry: async (key) => note(await store.entry(key)),
    async *entries(...args) {
      for await (const one of store.entries(...args.slice(0, dropsArguments ? 2 : 3)))
        yield note(one);
    },
  };
  return {
    read,
    wrapper: new Proxy({}, { get: (_, name) => methods[name] ?? store[name]?.bind(store) }),
  };
}

/** Returns a function that scans the cache, with or without the headers from its earlier calls. */
function scannerOf(store, { limits = {}, dropsArguments = false } = {}) {
  const { read, wrapper } = observed(store, { dropsArguments });
  const space = new CacheSpace(wrapper, 'c', traitsOf(store), {
    ...cacheLimits,
    pageRecords: 7,
    ...limits,
  });
  const known = new KnownHeaders(space);
  return async ({ remembers = true } = {}) => {
    const epoch = (await store.atomic().commit()).revision + 1;
    const headers = remembers ? known : undefined;
    const scan = new EvictionScan(space, { epoch, capacity: mebibyte, hits: [], headers });
    for await (const _ of scan.run());
    const victims = (await scan.candidates.victims(Infinity, 0)).map(({ key }) => key);
    return { read: read.splice(0), found: { bytes: scan.bytes, garbage: scan.garbage, victims } };
  };
}

for (const codec of ['balsa', 'json', 'bytes']) {
  test(`a second scan reads only the changed records, and finds what a full scan does (${codec})`, async (t) => {
    const store = await storeOf(t, { codec });
    const [cache, scan] = [cacheOf(store), scannerOf(store)];
    await setAll(cache, keysOf('k', 20));
    await setAll(cache, ['invalid', 'renewed'], 1_000, { tags: ['é'] });
    await cache.set('bytes', Buffer.alloc(1_000), { tags: ['kept'] });
    await scan();
    await cache.invalidate('é');
    await setAll(cache, ['k3', 'new', 'renewed'], 3_000);
    await cache.delete('k4');

    const { read, found } = await scan();

    t.deepEqual(read, ['k3', 'new', 'renewed']);
    t.deepEqual(
      found.garbage.map(({ key }) => key),
      ['balsa-cache/v1/c/e/invalid'],
    );
    t.deepEqual(await scan(), { read: [], found });
    t.deepEqual((await scan({ remembers: false })).found, found);
  });
}

const cases = {
  'the records are small': { bytes: 100 },
  // Twenty headers take about 5 kB.
  'the headers exceed their memory limit': { bytes: 1_000, limits: { headerBytesMax: 4_000 } },
  'a wrapper drops the request for keys only': { bytes: 1_000, dropsArguments: true },
};

for (const [name, { bytes, ...options }] of Object.entries(cases)) {
  test(`each scan reads all records again if ${name}`, async (t) => {
    const store = await storeOf(t);
    const scan = scannerOf(store, options);
    await setAll(cacheOf(store), keysOf('k', 20), bytes);

    const [first, second] = [await scan(), await scan()];

    t.is(second.read.length, 20);
    t.deepEqual(second, first);
  });
}

test('a full cache of large values reads each value at most about once, and stays within its size limit @slow', async (t) => {
  const store = await storeOf(t);
  const { read, wrapper } = observed(store);
  const cache = new StoreCache(wrapper, 'c', { bytesMax: 200_000 });
  const keys = keysOf('k', 300);

  for (const [at, key] of keys.entries()) {
    await setAll(cache, [key], 4_000);
    // Without a delete, the only writer would need no second scan.
    if (at % 10 === 9) await cache.delete(key);
  }

  // An entry that is written during a scan is remembered too, so none is read twice.
  t.true(read.length > 200 && read.length <= keys.length, `${read.length}`);
  t.true((await storedBytes(store)) <= 200_000);
});

test('the hash in an access report is the FNV-1a hash of the whole store key', (t) => {
  const keys = new CacheKeys('pages');

  // Processes of other releases read the reports, so the hash must not change.
  t.is(keys.accessHash(keys.entry('é/1')), 28_893_022);
});
