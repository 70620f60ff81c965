/**
 * Tests that idempotency records (the `once` option) have the same bytes as in release 0.3.0, so
 * that every release recognizes a retry of another's write.
 */

import { readFileSync } from 'node:fs';
import { mock } from 'node:test';
import test from 'ava';
import { deletion } from '../../src/api/basic-store.ts';
import { createCluster } from '../../src/index.ts';
import { recordKeyOf } from '../../src/protocol/once-keys.ts';

/** What 0.3.0 has stored for the calls below, in base64. */
const records = JSON.parse(readFileSync('test/releases/fixtures/once-records.json', 'utf8'));

const calls = {
  set: (store, once) => store.set('a', 1, { once, ifRevision: 2 }),
  'set that fails': (store, once) => store.set('a', 1, { once, ifAbsent: true }),
  setMany: (store, once) => store.setMany(Object.entries({ c: 3, d: 4 }), { once }),
  cas: (store, once) => store.cas('a', 1, 2, { once }),
  'cas that deletes': (store, once) => store.cas('d', 4, deletion, { once }),
  increment: (store, once) => store.increment('a', 0.5, { once }),
  expire: (store, once) => store.expire('a', 60_000, { once }),
  persist: (store, once) => store.persist('a', { once }),
  delete: (store, once) => store.delete('b', { once }),
  'range delete': (store, once) => store.delete({ gte: 'c' }, { once }),
  deleteMany: (store, once) => store.deleteMany(['a', 'b'], { once }),
};

test.serial('each kind of write stores the same idempotency record as release 0.3.0', async (t) => {
  // The records contain revisions. With a clock before 2025, a new store counts them from 1.
  const now = mock.method(Date, 'now', () => 0);
  t.teardown(() => now.mock.restore());
  await using store = await createCluster({ threads: 0 });
  await store.setMany(Object.entries({ a: 1, b: 2 }));

  for (const [name, call] of Object.entries(calls)) {
    await call(store, name);
    t.is(Buffer.from(await store.get(recordKeyOf(name))).toString('base64'), records[name], name);
  }
});

test('an idempotency key whose atomic write failed in 0.3.0 can be used again', async (t) => {
  await using store = await createCluster({ threads: 0 });
  const record = Buffer.from(records['atomic that fails'], 'base64');
  await store.setMany(['one', 'two'].map((name) => [recordKeyOf(name), record]));

  const write = store.atomic().check({ key: 'a' }).set('z', 1);

  t.true((await write.commit({ once: 'one' })).succeeded);
  t.is(
    await store.transaction((tx) => tx.get('z'), { once: { key: 'two', fingerprint: null } }),
    1,
  );
});

test('a retry of an atomic write that 0.3.0 recorded returns the recorded result and writes nothing', async (t) => {
  await using store = await createCluster({ threads: 0 });
  await store.set(recordKeyOf('old'), Buffer.from(records.atomic, 'base64'));

  const retry = store.atomic().check({ key: 'a', revision: 7 }).set('a', 2);

  t.true((await retry.commit({ once: 'old' })).succeeded);
  t.false(await store.has('a'));
});

test('a transaction that was recorded without a fingerprint is not run again', async (t) => {
  await using store = await createCluster({ threads: 0 });
  await store.set(recordKeyOf('old'), Buffer.from(records.transaction, 'base64'));

  const once = { key: 'old', fingerprint: { amount: 30 } };

  t.is(await store.transaction(() => t.fail(), { once }), 'paid');
});
