/**
 * Tests locks on a real etcd: which keys count as holders and waiters, how locks are listed and
 * broken, and how many requests waiting costs.
 *
 * Each holder or waiter has a key named LOCK/LEASE_ID. These keys sort among the application's
 * keys, unless the `separateLocks` option moves them elsewhere.
 */
import { once } from 'node:events';
import type { ExecutionContext } from 'ava';
import type { Lease } from '../../src/api/store.ts';
import type { EtcdOptions } from '../../src/etcd/options.ts';
import { type EtcdStore, openEtcdStore } from '../../src/etcd/store.ts';
import { all, codeOf } from '../api/suite/stage.ts';
import { times } from '../support/soak.ts';
import {
  ask,
  etcdOfFile,
  leasesOf,
  quickEtcd,
  soakWithEtcd,
  urlOf,
  waitersAre,
  withEtcd,
} from './members.ts';
import { Relay } from './relay.ts';

const etcd = etcdOfFile(quickEtcd);
const long = { ttlMs: 600_000 };

/** Opens a store whose prefix is the test's title. */
async function open(t: ExecutionContext, options?: EtcdOptions, url?: string): Promise<EtcdStore> {
  const all = { requestTimeoutMs: 60_000, prefix: `${t.title}/`, ...options };
  const store = await openEtcdStore(url ?? urlOf(await etcd()), all);
  t.teardown(() => store.close());
  return store;
}

soakWithEtcd(
  "data keys and other locks under a lock's name do not count as holders of that lock",
  async (t) => {
    const [store, other] = [await open(t), await open(t)];
    await using lease = await store.lease();
    await store.setMany(Array.from({ length: 100 }, (_, at) => [`user/${at}`, at]));
    await store.set(`user/${lease.id}`, 'an address', { leaseId: lease.id });
    await using _longer = await store.lock('user/ann');

    const first = await store.lock('user');
    await store.setMany(Array.from({ length: 100 }, (_, at) => [`user/a${at}`, at]));
    const second = other.lock('user');

    await waitersAre(store, 'user', 1);
    t.is(await codeOf(() => other.lock('user', { timeoutMs: 300 })), 'RAFT_TIMEOUT');
    await first.release();
    t.true((await second).token > first.token);
  },
);

for (const separateLocks of [false, true]) {
  withEtcd(
    `locks() lists locks and breakLock() releases them (separateLocks: ${separateLocks})`,
    async (t) => {
      const [store, other] = [await open(t, { separateLocks }), await open(t, { separateLocks })];
      const [b, ab, a] = [await store.lock('b'), await store.lock('a-b'), await store.lock('a')];
      const next = store.lock('b');
      await waitersAre(other, 'b', 1);
      const lost = once(b.signal, 'abort');

      t.deepEqual(await other.locks(), [
        { name: 'a', token: a.token, waiters: 0 },
        { name: 'a-b', token: ab.token, waiters: 0 },
        { name: 'b', token: b.token, waiters: 1 },
      ]);
      t.false(await other.breakLock('c'));
      t.false(await other.breakLock('b', { token: a.token }));
      t.true(await other.breakLock('b', { token: b.token }));
      t.true(await store.breakLock('a'));

      t.true(a.signal.aborted);
      await lost;
      t.true((await next).token > b.token);
      t.like(await store.delete({ prefix: '' }), { deleted: 0 });
      t.is((await store.locks()).length, 2);
    },
  );
}

withEtcd(
  'a lock taken with separateLocks is invisible to keys() and to a store without that option',
  async (t) => {
    const [apart, other] = [await open(t, { separateLocks: true }), await open(t)];

    await using _ = await apart.lock('job');

    t.deepEqual(await other.locks(), []);
    t.deepEqual(await all(apart.keys()), []);
  },
);

withEtcd(
  'a waiter whose key was deleted fails with RAFT_LEASE_ENDED instead of acquiring the lock',
  async (t) => {
    const members = await etcd();
    const store = await open(t);
    const first = await store.lock('l');
    const before = await leasesOf(members);
    const second = codeOf(() => store.lock('l'));
    await waitersAre(store, 'l', 1);
    const id = (await leasesOf(members)).find((one) => !before.includes(one));
    const third = store.lock('l');
    await waitersAre(store, 'l', 2);

    t.like(await store.delete(`l/${id}`), { deleted: 1 });
    await first.release();

    await using _held = await third;
    t.is(await second, 'RAFT_LEASE_ENDED');
  },
);

withEtcd(
  'if the response to lock() is lost, the retry keeps its position in the wait queue',
  async (t) => {
    const relay = await Relay.before(t, (await etcd()).addresses);
    const store = await open(t, {}, relay.url);
    const { revision } = await store.atomic().commit();
    void relay.next(/Txn/, async (exchange) => {
      await exchange.apply();
      exchange.fail(14, 'upstream reset');
    });

    await using lock = await store.lock('l');

    t.deepEqual(await store.locks(), [{ name: 'l', token: revision + 1, waiters: 0 }]);
    t.is(lock.token, revision + 1);
  },
);

soakWithEtcd(
  'each waiter in a long wait queue costs a few requests and reads a few keys',
  async (t) => {
    const count = times(100, 3_000);
    const relay = await Relay.before(t, (await etcd()).addresses);
    const stores = [await open(t, {}, relay.url), await open(t, {}, relay.url)];
    const direct = await open(t);
    const first = await direct.lock('l', long);
    const tokens: number[] = [];
    const holders = Array.from({ length: count }, async (_, at) => {
      await using lock = await (stores[at % 2] as EtcdStore).lock('l', long);
      tokens.push(lock.token);
    });
    await waitersAre(direct, 'l', count);

    await first.release();
    await Promise.all(holders);

    t.deepEqual(
      tokens,
      tokens.toSorted((a, b) => a - b),
    );
    t.true(relay.methods.length < 12 * count, `${relay.methods.length} requests`);
    t.true(relay.responseBytes < 3_000 * count, `${relay.responseBytes} bytes`);
  },
);

soakWithEtcd(
  'a single waiter at the end of a long wait queue does not read the whole queue',
  async (t) => {
    const relay = await Relay.before(t, (await etcd()).addresses);
    const [many, single] = [await open(t), await open(t, {}, relay.url)];
    const first = await many.lock('l', long);
    const holders = Array.from({ length: 300 }, async () => (await many.lock('l', long)).release());
    await waitersAre(many, 'l', 300);
    const last = single.lock('l', long);
    await waitersAre(many, 'l', 301);

    await first.release();
    await Promise.all([...holders, last]);

    t.true(relay.responseBytes < 10_000, `${relay.responseBytes} bytes`);
  },
);

soakWithEtcd(
  'leases are renewed in groups, and a revoked lease does not affect the others',
  async (t) => {
    const relay = await Relay.before(t, (await etcd()).addresses);
    const store = await open(t, {}, relay.url);
    const leases = await Promise.all(
      Array.from({ length: 50 }, () => store.lease({ ttlMs: 6_000 })),
    );
    const [ended, ...others] = leases as [Lease, ...Lease[]];

    await ask(await etcd(), 'lease/revoke', { ID: BigInt(`0x${ended.id}`).toString() });
    await once(ended.signal, 'abort');

    t.false(others.some(({ signal }) => signal.aborted));
    t.true(relay.methods.filter((method) => method === 'LeaseKeepAlive').length < 25);
  },
);

withEtcd(
  'a holder whose fenced write is rejected is notified of the lost lock through its signal',
  async (t) => {
    const relay = await Relay.before(t, (await etcd()).addresses);
    // Block the watch, which would otherwise also report the loss, only later.
    relay.handler = (one) => one.method === 'Watch' || one.pass();
    const [holder, other] = [await open(t, {}, relay.url), await open(t)];
    const lock = await holder.lock('l', long);
    await other.breakLock('l');

    t.is(await codeOf(() => holder.set('a', 1, { lock })), 'RAFT_LEASE_ENDED');
    t.true(lock.signal.aborted);
  },
);

withEtcd('close() waits for a lock release that the caller did not await', async (t) => {
  const relay = await Relay.before(t, (await etcd()).addresses);
  const [holder, other] = [await open(t, {}, relay.url), await open(t)];
  const lock = await holder.lock('l', long);
  const lost = relay.next(/LeaseRevoke/, (one) => one.hold());
  lock.release().catch(() => undefined);
  await lost;

  await holder.close();

  t.deepEqual(await other.locks(), []);
});
