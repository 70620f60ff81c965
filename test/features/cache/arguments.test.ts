/**
 * Tests how a cache validates its arguments, and how it behaves with a wrapped store, a closed
 * store and an aborted call.
 */

import test from 'ava';
import { openCache } from '../../../src/features/cache/index.ts';
import { countAll } from '../../support/whole-store.ts';
import { codeOf } from '../queue/helpers.ts';
import { cacheOf, keysOf, storeOf } from './helpers.ts';

const bytesMax = 10_000;

test.serial(
  'an invalid argument fails with an error that names it, and nothing is written',
  async (t) => {
    const [store, other] = [await storeOf(t), await storeOf(t)];
    const cache = cacheOf(store);
    const wrong = [
      ['store', () => openCache(Promise.resolve(store), 'c', { bytesMax })],
      ['name', () => openCache(store, '', { bytesMax })],
      ['bytesMax', () => openCache(store, 'c')],
      ['bytesMax', () => openCache(store, 'c', { bytesMax: 1_023 })],
      ['bytesMax', () => openCache(store, 'c', { bytesMax: '32mb' })],
      ['ttl', () => openCache(store, 'c', { bytesMax, ttl: 5 })],
      ['key', () => cache.get(7)],
      ['value', () => cache.set('k', undefined)],
      ['options', () => cache.set('k', 1, 60_000)],
      ['ttlMs', () => cache.set('k', 1, { ttlMs: 0 })],
      ['tags', () => cache.set('k', 1, { tags: 'product' })],
      ['tags[0]', () => cache.getOrLoad('k', String, { tags: [7] })],
      ['tags', () => cache.set('k', 1, { tags: keysOf('t', 129) })],
      ['load', () => cache.getOrLoad('k', 'value')],
      ['tags', () => cache.invalidate()],
      ['tx', () => cache.invalidate('t', { tx: store })],
      ['tx', () => other.transaction((tx) => cache.invalidate('t', { tx }))],
    ];

    for (const [option, call] of wrong) {
      const error = await t.throwsAsync(async () => call(), { code: 'RAFT_INVALID_OPTION' });
      t.is(error.details.option, option);
    }

    t.is(await codeOf(cache.set('k', { run() {} })), 'RAFT_VALUE_NOT_CLONEABLE');
    t.is(await countAll(store), 0);
    t.true(await cache.set('k', 1, { tags: [...keysOf('t', 128), 't0'] }));
  },
);

test.serial(
  'the error for a misnamed option such as maxBytes or ttl suggests the correct name',
  async (t) => {
    const store = await storeOf(t);
    const code = 'RAFT_INVALID_OPTION';

    t.throws(() => openCache(store, 'c', { maxBytes: bytesMax }), {
      code,
      message: "Unknown option 'maxBytes'. Did you mean 'bytesMax'?",
    });
    for (const target of [cacheOf(store), store]) {
      await t.throwsAsync(target.set('k', 1, { ttl: 60_000 }), {
        code,
        message: "Unknown option 'ttl'. Did you mean 'ttlMs'?",
      });
    }
  },
);

test.serial('a cache works on a store wrapper that makes its methods asynchronous', async (t) => {
  const store = await storeOf(t);
  const wrapper = new Proxy(store, {
    get: (_, name) =>
      ['atomic', 'keys', 'entries'].includes(name)
        ? store[name].bind(store)
        : async (...args) => store[name](...args),
  });
  const cache = cacheOf(wrapper);

  await cache.getOrLoad('k', () => 1);

  t.deepEqual([await cache.get('k'), await cache.get('other')], [1, undefined]);
});

test.serial(
  'a cache evicts through a tracing proxy that also wraps scans and their properties',
  async (t) => {
    const traced = (target) =>
      new Proxy(target, {
        get(_, name) {
          const value = target[name];
          if (typeof value !== 'function') return value instanceof Object ? traced(value) : value;
          return (...args) => {
            const result = value.apply(target, args);
            return result?.[Symbol.asyncIterator] ? traced(result) : result;
          };
        },
      });
    const cache = openCache(traced(await storeOf(t)), 'c', { bytesMax: 200_000 });

    for (let at = 0; at < 120; at += 1) await cache.set(`k${at}`, 'x'.repeat(3_000));

    t.is(await cache.get('k119'), 'x'.repeat(3_000));
  },
);

test.serial(
  'after the store is closed, calls fail with RAFT_STOPPED, but getOrLoad() still loads the value',
  async (t) => {
    const store = await storeOf(t);
    const cache = cacheOf(store, bytesMax, { onError: () => Promise.reject(new Error('no log')) });
    await cache.set('k', 1);

    await store.close();

    const calls = [
      cache.get('k'),
      cache.set('k', 2),
      cache.delete('k'),
      cache.clear(),
      cache.stats(),
    ];
    t.deepEqual(await Promise.all(calls.map(codeOf)), Array(5).fill('RAFT_STOPPED'));
    t.is(await cache.getOrLoad('k', () => 3), 3);
  },
);

test.serial('a set() that is aborted before it is sent writes nothing', async (t) => {
  const cache = cacheOf(await storeOf(t));
  const controller = new AbortController();

  const write = cache.set('k', 1, { signal: controller.signal });
  controller.abort(new Error('gone'));

  await t.throwsAsync(write, { message: 'gone' });
  t.false(await cache.delete('k'));
});

test.serial('a tight loop of cache hits does not starve timers', async (t) => {
  const cache = cacheOf(await storeOf(t));
  await cache.set('k', 1);
  let hasRun = false;
  setTimeout(() => {
    hasRun = true;
  });

  for (let hits = 0; !hasRun && hits < 1e7; hits += 1) await cache.get('k');

  t.true(hasRun);
});
