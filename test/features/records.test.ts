/**
 * Tests that what the real queue, cache and adapters store stays out of the application's ranges,
 * and that an application is warned if its own keys are under the prefix of the Level adapter.
 * `test/api/suite/records.ts` tests the ranges themselves on every kind of store.
 */

import { simulate } from '../../src/lab/test/simulate.js';
import test from 'ava';
import { RateLimitStore } from '../../src/features/adapters/express-rate-limit.js';
import { SessionStore } from '../../src/features/adapters/express-session.js';
import { KeyvStore } from '../../src/features/adapters/keyv.js';
import { BalsaLevel } from '../../src/features/adapters/level/index.js';
import balsaDriver from '../../src/features/adapters/unstorage/index.js';
import { openCache } from '../../src/features/cache/index.js';
import { openQueue } from '../../src/features/queue/index.js';
import { createCluster } from '../../src/index.js';
import { reservedPrefixes } from '../../src/protocol/reserved-keys.js';
import { scannedKeyCount } from '../../src/state-machine/queries/range-read.js';
import { countAll } from '../support/whole-store.js';

const namespace = 'site';
const options = { size: 1, threads: 0 };

const warnings: string[] = [];
process.removeAllListeners('warning');
process.on('warning', ({ code }) => warnings.push(code));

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
  t.deepEqual(warnings, []);
});

test.serial("an application's key under level/ is readable, and causes one warning", async (t) => {
  await using store = await createCluster(options);
  await store.set('levels/1', 1);
  await store.count();
  t.deepEqual(warnings, []);

  await store.set('level/1', 1);
  await store.set('level/2', 1, { ifAbsent: true });

  t.deepEqual(await Array.fromAsync(store.keys({ prefix: 'level/' })), ['level/1', 'level/2']);
  t.deepEqual(warnings, ['BALSA_RESERVED_PREFIX']);
});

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
