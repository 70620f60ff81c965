/**
 * Tests keys with `ttlMs` on a real etcd: they share leases and never expire early, and leases
 * without keys are revoked. etcd expires keys only through leases, so the store requests ("grants")
 * a lease for each group of keys that expire at about the same time.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { loadEnvironment } from '../../src/etcd/environment.ts';
import { leaseIdOf, windowAround } from '../../src/etcd/leases/expiry-window.ts';
import { resolveEtcdOptions } from '../../src/etcd/options.ts';
import { decode, encode } from '../../src/etcd/protobuf/wire.ts';
import { EtcdStore, openEtcdStore } from '../../src/etcd/store.ts';
import { codeOf, inShort, until } from '../api/suite/stage.ts';
import { until as eventually } from '../support/until.ts';
import {
  ask,
  etcdOfFile,
  leaseNamed,
  leasesOf,
  quickEtcd,
  soakWithEtcd,
  urlOf,
  withEtcd,
} from './members.ts';
import { type Exchange, Relay } from './relay.ts';

const etcd = etcdOfFile(quickEtcd);
const long = { ttlMs: 600_000 };

async function open(t, url?: string, options = {}) {
  const all = { requestTimeoutMs: 60_000, prefix: t.title, ...options };
  const store = await openEtcdStore(url ?? urlOf(await etcd()), all);
  t.teardown(() => store.close());
  return store;
}

async function behindRelay(t, options = {}) {
  const relay = await Relay.before(t, (await etcd()).addresses);
  const grants = () => relay.methods.filter((method) => method === 'LeaseGrant').length;
  return { relay, grants, store: await open(t, relay.url, options) };
}

const leaseOf = async (store, key) => (await store.entry(key)).leaseId;
const exists = async (id) => (await leasesOf(await etcd())).includes(id);
const revoke = async (id) => await ask(await etcd(), 'lease/revoke', leaseNamed(id));

soakWithEtcd('increment() applies ttlMs only when it creates the key', async (t) => {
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

withEtcd(
  'keys and idempotency records that expire at about the same time share leases',
  async (t) => {
    const { store, grants } = await behindRelay(t);
    const keys = Array.from({ length: 50 }, (_, at) => `k${at}`);

    await Promise.all(keys.map((key) => store.set(key, 1, { ...long, once: key })));
    await store.set('later', 1, { ttlMs: 2 * long.ttlMs });

    t.true(grants() < 20, `${grants()} leases`);
    const minutesOf = async (key) => Math.round((await store.ttl(key)) / 60_000);
    t.deepEqual(
      [await minutesOf('k0'), await minutesOf('k49'), await minutesOf('later')],
      [10, 10, 20],
    );
  },
);

soakWithEtcd('new keys get another lease once a lease has hundreds of keys', async (t) => {
  const store = await open(t);
  const batchOf = (name) => Array.from({ length: 100 }, (_, at) => [`${name}${at}`, 1] as const);

  await Promise.all([...'abcd'].map((name) => store.setMany(batchOf(name), long)));

  t.not(await leaseOf(store, 'd0'), await leaseOf(store, 'a0'));
});

soakWithEtcd(
  'aborting a write does not fail another write that waits for the same lease grant',
  async (t) => {
    const { relay, store } = await behindRelay(t);
    const stop = new AbortController();
    const held = relay.next(/LeaseGrant/, (one) => one.hold());

    const first = store.set('a', 1, { ...long, signal: stop.signal });
    const second = store.set('b', 1, long);
    await held;
    stop.abort();

    t.like(await Promise.allSettled([first, second]), [
      { status: 'rejected' },
      { status: 'fulfilled' },
    ]);
  },
);

for (const exactlyOnce of [false, true]) {
  soakWithEtcd(
    `a write gets a new lease if the lease for its TTL was revoked (exactlyOnce: ${exactlyOnce})`,
    async (t) => {
      const store = await open(t, undefined, { exactlyOnce });
      await using named = await store.lease();
      const both = () =>
        store.atomic().set('a', 2, long).set('b', 2, { leaseId: named.id }).commit();
      await store.set('a', 1, long);

      await revoke(await leaseOf(store, 'a'));
      t.is(await store.increment('a', 1, long), 1);
      await revoke(await leaseOf(store, 'a'));
      t.like(await both(), { succeeded: true });
      t.false(named.signal.aborted);
      await revoke(named.id);

      t.is(await codeOf(both), 'RAFT_LEASE_ENDED');
      t.true(named.signal.aborted);
    },
  );
}

soakWithEtcd('a key expires on time even though restarting etcd renews its lease', async (t) => {
  const [members, store] = [await etcd(), await open(t)];
  const ttlMs = 8_000;
  await store.set('token', 'valid', { ttlMs });
  const expired = sleep(ttlMs);
  const { port } = await members.leader();
  await sleep(ttlMs - 1_000);
  await members.kill(port);
  await members.restart(port);
  await expired;

  t.deepEqual([await store.get('token'), await store.count()], [undefined, 0]);
  t.like(await store.set('token', 'new', { ifAbsent: true }), { succeeded: true });
});

soakWithEtcd(
  "etcd's clock lets a store replace another store's expired key, but not a live one",
  async (t) => {
    const [members, writer] = [await etcd(), await open(t)];
    const environment = await loadEnvironment();
    const wallOffsetMs = () => environment.wallOffsetMs() + 86_400_000;
    const options = resolveEtcdOptions({ prefix: t.title, requestTimeoutMs: 60_000 });
    await using ahead = new EtcdStore({ ...environment, wallOffsetMs }, members.addresses, options);
    await writer.set('live', 1, long);
    // A lease that long outlasts its window, as it does after an election.
    const id = leaseIdOf(windowAround(Date.now(), 4), 0);
    await ask(members, 'lease/grant', { ...leaseNamed(id), TTL: 600 });
    await writer.set('expired', 5, { leaseId: id });

    t.is(await codeOf(() => ahead.increment('live')), 'RAFT_CLOCK_SKEW');
    t.deepEqual([await writer.get('live'), await writer.increment('expired')], [1, 1]);
  },
);

/** Omits the keys of a lease, as etcd 3.4 and 3.5 do while a put is in progress. */
function listingNoKeys(one: Exchange): unknown {
  if (one.method !== 'LeaseTimeToLive') return one.pass();
  return one.rewrite((response) => {
    const { key: _, ...rest } = decode('LeaseTimeToLiveResponse', response);
    return encode('LeaseTimeToLiveResponse', rest);
  });
}

soakWithEtcd('a lease is revoked when its last key is gone, and not before', async (t) => {
  const [{ relay, store }, other] = [await behindRelay(t), await open(t)];
  relay.handler = listingNoKeys;
  const hours = (count) => ({ ttlMs: count * 3_600_000 });
  const keys = ['kept', 'replaced', 'range/deleted'];
  for (const [at, key] of keys.entries()) await store.set(key, 1, hours(at + 1));
  await store.set('gone beside kept', 1, hours(1));
  const [kept, replaced, deleted] = await Promise.all(keys.map((key) => leaseOf(store, key)));

  await other.set('replaced', 2);
  await other.delete({ prefix: 'range/' });
  await other.delete('gone beside kept');

  await eventually(async () => !(await exists(replaced)) && !(await exists(deleted)));
  await store.close();
  t.true(await exists(kept));
  t.deepEqual(await other.getMany(keys), [1, 2, undefined]);
});

for (const [where, isWithin] of [
  ['within the prefix, though etcd lists no keys', true],
  ['out of the prefix', false],
] as const) {
  soakWithEtcd(`a frequently written key keeps its lease after it is moved ${where}`, async (t) => {
    const { relay, store } = await behindRelay(t);
    const other = await open(t, undefined, { prefix: '' });
    const to = isWithin ? `${t.title}to/` : 'beyond/';
    if (isWithin) relay.handler = listingNoKeys;
    await store.set('from/key', 0, long);
    await other
      .atomic()
      .move({ prefix: `${t.title}from/`, limit: 1 }, to)
      .commit();
    await store.set('gone', 1, { ttlMs: 2 * long.ttlMs });
    const empty = await leaseOf(store, 'gone');
    await store.delete('gone');
    let count = 0;

    await eventually(async () => {
      await other.increment(`${to}key`);
      count += 1;
      return !(await exists(empty));
    });
    await store.close();

    t.is(await other.get(`${to}key`), count);
  });
}

soakWithEtcd(
  'close() revokes empty leases, except one that a delayed write may still use',
  async (t) => {
    const { relay, store } = await behindRelay(t, { exactlyOnce: false });
    const before = await leasesOf(await etcd());
    await store.set('taken', 1);
    await store.set('taken', 2, { ...long, ifAbsent: true });
    await store.set('deleted', 1, { ttlMs: 3 * long.ttlMs });
    await store.delete('deleted');
    const held = relay.next(/Txn/, async (one) => {
      const deliver = await one.hold();
      one.fail(14, 'upstream reset');
      return deliver;
    });
    await t.throwsAsync(store.set('late', 1, { ttlMs: 2 * long.ttlMs }));

    await store.close();
    await (await held)();

    const left = (await leasesOf(await etcd())).filter((id) => !before.includes(id));
    t.deepEqual(left, [await leaseOf(await open(t), 'late')]);
  },
);

soakWithEtcd(
  'a TTL that is too long for etcd fails with RAFT_INVALID_OPTION and writes nothing',
  async (t) => {
    const store = await open(t);

    const tooLong = store
      .atomic()
      .set('a', 1, long)
      .set('b', 1, { ttlMs: 2 ** 52 });

    t.is(await codeOf(() => tooLong.commit()), 'RAFT_INVALID_OPTION');
    t.is(await store.count(), 0);
  },
);

soakWithEtcd(
  'a lease from store.lease() is not revoked when its last key is deleted',
  async (t) => {
    const [store, owner] = [await open(t), await open(t)];
    const lease = await owner.lease(long);
    await store.set('key', 1, { leaseId: lease.id });

    await store.delete('key');
    await store.close();

    t.true((await leasesOf(await etcd())).includes(lease.id));
  },
);
