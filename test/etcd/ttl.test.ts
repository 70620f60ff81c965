/** Keys with `ttlMs` hang on leases of etcd. No lease stays behind without a key. */
import type { ExecutionContext } from 'ava';
import { type EtcdStore, openEtcdStore } from '../../src/etcd/store.js';
import { codeOf, inShort, until } from '../store/suite/stage.js';
import { until as eventually } from '../until.js';
import { etcdOfFile, leasesOf, quickEtcd, urlOf, withEtcd } from './members.js';
import { Relay } from './relay.js';

const etcd = etcdOfFile(quickEtcd);
const long = { ttlMs: 600_000 };
const patient = { requestTimeoutMs: 60_000 };

async function open(t: ExecutionContext, url?: string): Promise<EtcdStore> {
  const store = await openEtcdStore(url ?? urlOf(await etcd()), { ...patient, prefix: t.title });
  t.teardown(() => store.close());
  return store;
}

/** Resolves when etcd has no other leases than these. They end beside the calls. */
async function leasesAre(expected: readonly (string | undefined)[]): Promise<void> {
  await eventually(async () => (await leasesOf(await etcd())).every((id) => expected.includes(id)));
}

withEtcd('an increment gives its time to a key that it creates, and to no other', async (t) => {
  const store = await open(t);
  await store.set('old', 5);
  await store.increment('kept', 1, long);
  const { leaseId } = (await store.entry('kept')) ?? {};
  const watch = store.watch({});

  t.is(await store.increment('old', 1, { ttlMs: 1 }), 6);
  t.is(await store.increment('kept', 1, { ttlMs: 1 }), 2);
  await store.atomic().increment('new', 1, { ttlMs: 1_000 }).commit();

  await until(watch, 'new');
  t.deepEqual((await until(watch, 'new')).map(inShort), ['-new']);
  t.like(await store.entry('old'), { value: 6, leaseId: undefined });
  t.like(await store.entry('kept'), { value: 2, leaseId });
  t.truthy(leaseId);
  await store.delete('kept');
});

withEtcd('of many increments that create one key, one lease stays', async (t) => {
  const stores = await Promise.all(Array.from({ length: 8 }, () => open(t)));

  await Promise.all(stores.map((store) => store.increment('hits', 1, long)));

  const entry = await stores[0]?.entry('hits');
  await leasesAre([entry?.leaseId]);
  t.is(entry?.value, 8);
  await stores[0]?.delete('hits');
});

withEtcd('a write that replaces a key, or fails, leaves no lease behind', async (t) => {
  const [store, other] = [await open(t), await open(t)];
  for (let at = 0; at < 20; at += 1) await store.set('renewed', at, long);
  for (const key of ['set', 'deleted', 'swapped']) await store.set(key, 'text', long);
  await store.atomic().set('one', 1, long).set('two', 2, long).commit();

  await store.set('set', 1);
  await other.delete('deleted');
  await store.cas('swapped', 'text', 'new');
  await store.delete('one');
  await store.set('set', 2, { ...long, ifAbsent: true });
  const tooLong = store
    .atomic()
    .set('a', 1, long)
    .set('b', 1, { ttlMs: 2 ** 52 });
  t.is(await codeOf(() => tooLong.commit()), 'RAFT_INVALID_OPTION');
  t.is(await codeOf(() => store.set('a', 'x'.repeat(1_600_000), long)), 'RAFT_VALUE_TOO_LARGE');

  const [renewed, two] = [await store.entry('renewed'), await store.entry('two')];
  await leasesAre([renewed?.leaseId, two?.leaseId]);
  await store.close();
  t.deepEqual(await other.getMany(['renewed', 'two']), [19, 2]);
  await other.atomic().delete('renewed').delete('two').commit();
});

withEtcd('a lease of the program outlives its last key', async (t) => {
  const [store, owner] = [await open(t), await open(t)];
  const lease = await owner.lease(long);
  await store.set('key', 1, { leaseId: lease.id });

  await store.delete('key');
  await store.close();

  t.true((await leasesOf(await etcd())).includes(lease.id));
});

withEtcd('a lease whose answer is lost does not stay behind', async (t) => {
  const relay = await Relay.before(t, (await etcd()).addresses);
  const store = await open(t, relay.url);
  void relay.next(/LeaseGrant/, async (exchange) => {
    await exchange.apply();
    exchange.fail(14, 'upstream reset');
  });

  await store.set('key', 1, long);

  const entry = await store.entry('key');
  await leasesAre([entry?.leaseId]);
  t.truthy(entry?.leaseId);
});
