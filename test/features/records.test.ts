/**
 * Tests that what the real queue, cache and adapters store stays out of the application's ranges.
 * `test/api/suite/records.ts` tests the ranges themselves on every kind of store.
 */

import test from 'ava';
import { RateLimitStore } from '../../src/features/adapters/express-rate-limit.ts';
import { SessionStore } from '../../src/features/adapters/express-session.ts';
import { KeyvStore } from '../../src/features/adapters/keyv.ts';
import { BalsaLevel } from '../../src/features/adapters/level/index.ts';
import balsaDriver from '../../src/features/adapters/unstorage/index.ts';
import { openCache } from '../../src/features/cache/index.ts';
import { openQueue } from '../../src/features/queue/index.ts';
import { createCluster } from '../../src/index.ts';
import { simulate } from '../../src/lab/test/simulate.ts';
import { reservedPrefixes } from '../../src/protocol/reserved-keys.ts';
import { scannedKeyCount } from '../../src/state-machine/queries/range-read.ts';
import { countAll } from '../support/whole-store.ts';

const namespace = 'site';
const options = { size: 1, threads: 0 };

test.serial('a range neither lists nor deletes jobs, cached values or adapter data', async (t) => {
  await using store = await createCluster(options);
  const [queue, cache] = [openQueue(store, 'mails'), openCache(store, 'pages', { bytesMax: 1e6 })];
  const limiter = new RateLimitStore(store, { namespace });
  limiter.init({ windowMs: 3_600_000 });
  const level = new BalsaLevel(store, { namespace });
  await queue.add('job');
  await cache.set('k', 'v');
  await limiter.increment('k');
  await new SessionStore(store, { namespace }).set('k', { cookie: {} });
  await new KeyvStore(store, { namespace: 'default' }).set('k', 'v');
  await balsaDriver({ store, namespace }).setItem('k', 'v');
  await level.put('a', 'v');
  await level.batch([...'bc'].map((key) => ({ type: 'put', key, value: 'v' })));
  await level.batch([{ type: 'del', key: 'c' }]);
  await level.clear({ lt: 'b' });
  const records = await countAll(store);
  await store.set('reading/2025', 1);

  t.deepEqual(await Array.fromAsync(store.keys()), ['reading/2025']);
  t.like(await store.delete({ prefix: '' }), { deleted: 1 });
  t.is(await countAll(store), records);
  t.like(await queue.counts(), { waiting: 1 });
  t.deepEqual([await cache.get('k'), ...(await level.getMany(['b']))], ['v', 'v']);
  t.deepEqual(await level.keys().all(), ['b']);
});

test.serial(
  'only a Level database writes under level/, also if its calls are delayed',
  async (t) => {
    await simulate({ seeds: 3 }, async ({ cluster: store }) => {
      const level = new BalsaLevel(store, { namespace, timeoutMs: 600_000 });
      await level.open();
      const refused = store.set(`level/${namespace}/a`, 'own').catch(({ code }) => code);
      const written = [level.put('a', 'v'), level.batch().put('b', 'v').del('c').write()];

      t.is(await refused, 'RAFT_INVALID_OPTION');
      for (const { reason } of (await Promise.allSettled(written)) as PromiseRejectedResult[])
        t.not(reason?.code, 'RAFT_INVALID_OPTION');
    });
  },
);

test.serial('a range does not scan the records that it skips', async (t) => {
  await simulate({ seed: 1, faults: [] }, async ({ cluster: store }) => {
    await store.setMany(Array.from({ length: 2_000 }, (_, at) => [`keyv/n/${at}`, at]));
    await store.setMany(['a', 'z'].map((key) => [key, 1]));
    const before = scannedKeyCount();

    t.deepEqual([await store.count(), await Array.fromAsync(store.keys())], [2, ['a', 'z']]);
    // Each of the two reads finds each key twice: once for the revision, and once for the result.
    t.is(scannedKeyCount() - before, 8);
  });
});

test.serial('a page that ends before any reserved prefix reads only its own keys', async (t) => {
  await simulate({ seed: 1, faults: [] }, async ({ cluster: store }) => {
    await store.setMany(['a1', 'a2', 'c', 'f', 'm', 't', 'z1', 'z2'].map((key) => [key, 1]));
    const costOf = async (range) => {
      const before = scannedKeyCount();
      return [
        await Array.fromAsync(store.keys({ ...range, limit: 2 })),
        scannedKeyCount() - before,
      ];
    };

    t.deepEqual(await costOf({ gte: 'a' }), await costOf({ prefix: 'a' }));
    t.deepEqual(await costOf({ reverse: true }), await costOf({ prefix: 'z', reverse: true }));
  });
});

test.serial('a range delete across records frees space in a full store', async (t) => {
  await using store = await createCluster({ ...options, storeBytesMax: 2 ** 16 });
  await store.set('keyv/n/1', 1);
  await t.throwsAsync(
    async () => {
      for (let at = 0; at < 1_000; at += 1) await store.set(`a${at}`, 'x'.repeat(2_000));
    },
    { code: 'RAFT_OVERLOADED' },
  );

  t.true((await store.delete({ prefix: '' })).existed);
  t.is(await countAll(store), 1);
});

test('the reserved prefixes are listed in key order, on which splitting a range relies', (t) => {
  const prefixes = Object.values(reservedPrefixes);
  t.deepEqual(prefixes, prefixes.toSorted());
});
