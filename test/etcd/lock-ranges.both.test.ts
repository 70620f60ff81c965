/**
 * Tests that range reads, counts, deletes and watches on a real etcd skip the keys that implement
 * locks, and no other keys. Each holder or waiter has a key named LOCK/LEASE_ID, which sorts among
 * the application's keys.
 */
import type { ExecutionContext } from 'ava';
import type { Lock } from '../../src/api/store.ts';
import type { EtcdOptions } from '../../src/etcd/options.ts';
import { type EtcdStore, openEtcdStore } from '../../src/etcd/store.ts';
import { all, inShort, until } from '../api/suite/stage.ts';
import { etcdOfFile, quickEtcd, soakWithEtcd, urlOf, waitersAre, withEtcd } from './members.ts';
import { type Exchange, Relay } from './relay.ts';

const etcd = etcdOfFile(quickEtcd);
const long = { ttlMs: 600_000 };
let prefixes = 0;

/** Returns a function that opens stores with the same new prefix. */
function opener(t: ExecutionContext, options?: EtcdOptions): (url?: string) => Promise<EtcdStore> {
  const shared = { requestTimeoutMs: 60_000, prefix: `${++prefixes}:`, ...options };
  return async (url) => {
    const store = await openEtcdStore(url ?? urlOf(await etcd()), shared);
    t.teardown(() => store.close());
    return store;
  };
}

soakWithEtcd(
  'range reads skip the keys of 80 lock waiters in both directions, with limits and at past revisions',
  async (t) => {
    const store = await opener(t)();
    const keys = ['job/0', 'job/x', 'job/y', 'job/z'];
    await store.setMany(keys.map((key) => [key, 1]));
    await store.lock('job', long);
    for (let at = 0; at < 80; at += 1) store.lock('job', long).catch(() => undefined);
    await waitersAre(store, 'job', 80);
    const { revision } = await store.atomic().commit();

    for (const past of [{}, { revision }]) {
      for (const reverse of [false, true]) {
        for (const limit of [1, 2, 4, 100]) {
          const options = { ...past, reverse, limit };
          const expected = (reverse ? keys.toReversed() : keys).slice(0, limit);
          const entries = await all(store.entries({}, options));
          t.deepEqual(await all(store.keys({}, options)), expected);
          t.deepEqual(
            entries.map(({ key }) => key),
            expected,
          );
          t.is(await store.count({}, options), expected.length);
        }
      }
    }
  },
);

withEtcd('keys that merely resemble lock keys are read, watched and deleted', async (t) => {
  const store = await opener(t, { codec: 'bytes' })();
  await using lease = await store.lease();
  const [leaseId, empty] = [lease.id, new Uint8Array(0)];
  await store.set(`a/${leaseId}`, Uint8Array.of(1), { leaseId });
  await store.set(`b/${leaseId}`, empty);
  await store.set('c/694d5a1f3c8e0a07', empty, { leaseId });
  await store.set(`d-${leaseId}`, empty, { leaseId });
  const keys = [`a/${leaseId}`, `b/${leaseId}`, 'c/694d5a1f3c8e0a07', `d-${leaseId}`];
  await using _ = await store.lock('a');
  const watch = store.watch({});

  t.deepEqual(await all(store.keys()), keys);
  t.is((await all(store.entries())).length, 4);
  t.is(await store.count(), 4);
  t.is((await store.locks()).length, 1);
  t.like(await store.delete({ prefix: '' }), { deleted: 4 });
  t.is(inShort((await watch.next()).value), keys.map((key) => `-${key}`).join(' '));
});

withEtcd(
  'a watch reports no changes to lock keys, even for a lock that was acquired before the watch began',
  async (t) => {
    const store = await opener(t)();
    const older = await store.lock('job');
    const watch = store.watch({});

    await older.release();
    await (await store.lock('job')).release();
    await store.set('end', 1);

    t.deepEqual((await until(watch, 'end')).map(inShort), ['end=1']);
  },
);

withEtcd(
  'after a compaction, a watch still reports the deletion of a key that resembles a lock key',
  async (t) => {
    const store = await opener(t)();
    await store.set('at/1700000000000', 1);
    const [watch, ahead] = [store.watch({}), store.watch({})];
    await store.set('start', 1);
    await Promise.all([until(watch, 'start'), until(ahead, 'start')]);

    const { revision } = await store.delete('at/1700000000000');
    await ahead.next();
    await store.compact(revision);

    t.is(inShort((await watch.next()).value), '-at/1700000000000');
  },
);

for (const exactlyOnce of [false, true]) {
  soakWithEtcd(
    `a range delete removes 200 keys in one revision and keeps the locks between them (exactlyOnce: ${exactlyOnce})`,
    async (t) => {
      const store = await opener(t, { exactlyOnce })();
      const names = Array.from({ length: 200 }, (_, at) => `user/${at}`);
      await Promise.all(names.map((name) => store.set(`${name}/profile`, 1)));
      await Promise.all(names.map((name) => store.lock(name, long)));
      const watch = store.watch({});

      const { deleted, revision } = await store.delete({ prefix: 'user/' });

      const { value } = await watch.next();
      t.deepEqual([deleted, value.changes.length, value.revision], [200, 200, revision]);
      t.is((await store.locks()).length, 200);
    },
  );
}

soakWithEtcd(
  'a range delete keeps locks that are acquired just before each of its attempts',
  async (t) => {
    const relay = await Relay.before(t, (await etcd()).addresses);
    const open = opener(t);
    const [store, other] = [await open(relay.url), await open()];
    const names = Array.from({ length: 20 }, (_, at) => `job/${String.fromCharCode(97 + at)}`);
    await other.setMany(names.flatMap((name) => [[`${name}/0`, 1] as const, [`${name}/z`, 1]]));
    const locks: Lock[] = [];
    relay.handler = async (exchange: Exchange) => {
      const name = exchange.method === 'Txn' && locks.length < 12 ? names[locks.length] : undefined;
      if (name) locks.push(await other.lock(name, long));
      exchange.pass();
    };

    t.like(await store.delete({ prefix: 'job/' }), { deleted: 40 });

    t.is(await other.count(), 0);
    t.is((await other.locks()).length, 12);
  },
);

soakWithEtcd(
  'a delete of a range that contains a lock returns its count even if the response is lost',
  async (t) => {
    const relay = await Relay.before(t, (await etcd()).addresses);
    const store = await opener(t, { exactlyOnce: true })(relay.url);
    await store.setMany(Object.entries({ 'job/0': 1, 'job/z': 1 }));
    await using _ = await store.lock('job');
    void relay.next(/Txn/, (exchange) => exchange.pass());
    void relay.next(/Txn/, async (exchange) => {
      await exchange.apply();
      exchange.fail(14, 'upstream reset');
    });

    t.like(await store.delete({ prefix: '' }), { deleted: 2 });
    t.is((await store.locks()).length, 1);
  },
);
