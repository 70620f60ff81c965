/**
 * Tests the documented behavior in cases where etcd's guarantees are weaker than one might expect,
 * and scenarios from bug reports against other etcd clients. The tests run on the simulated etcd.
 *
 * For example, an etcd leader that hangs and then resumes can briefly act on its outdated state: it
 * may revoke leases that were renewed in the meantime, or return old values.
 */
import type { Lock } from '../../src/api/store.ts';
import { codeOf, inShort } from '../api/suite/stage.ts';
import { soak, test } from '../support/soak.ts';
import { DrivenEtcd } from './simulated/driven.ts';
import type { Weaknesses } from './simulated/etcd.ts';

/** Two clients, each with a store. */
async function twoStores(weak: Partial<Weaknesses> = {}, seed = 1) {
  const etcd = new DrivenEtcd(weak, seed);
  const [client, second] = [1, 2].map(() => etcd.client({ latencyMsMax: 2 }));
  const [store, other] = await etcd.until(Promise.all([client.open(), second.open()]));
  return { etcd, client, store, other };
}

/** Holds a lock while the leader hangs for 20 s, from just before a renewal, and then resumes. */
async function holdThroughHang(ttlMs: number, seed: number) {
  const { etcd, store } = await twoStores({ revokesOnWake: true }, seed);
  const lock: Lock = await etcd.until(store.lock('l', { ttlMs }));
  await etcd.pass(ttlMs / 3 - 100);
  const wake = etcd.takeOut(etcd.leader, 'hung');
  await etcd.pass(20_000);
  const hasOutlived = !lock.signal.aborted;
  wake();
  await etcd.pass(200);
  const fenced = await etcd.until(codeOf(() => store.set('a', 1, { lock })));
  return { hasOutlived, fenced, isAborted: lock.signal.aborted };
}

soak(
  "if a hung leader resumes and revokes a lock, the lock's signal aborts and its fenced writes fail",
  async (t) => {
    for (let seed = 1; seed <= 5; seed += 1) {
      const lost = { hasOutlived: true, fenced: 'RAFT_LEASE_ENDED', isAborted: true };
      t.deepEqual(await holdThroughHang(10_000, seed), lost);
      t.deepEqual(await holdThroughHang(27_000, seed), lost);
      t.like(await holdThroughHang(31_000, seed), { fenced: 'done', isAborted: false });
    }
  },
);

soak(
  'a lease holder is notified within a second that a hung leader has revoked the lease',
  async (t) => {
    const { etcd, store } = await twoStores({ revokesOnWake: true });
    const lease = await etcd.until(store.lease({ ttlMs: 30_000 }));
    const wake = etcd.takeOut(etcd.leader, 'hung');
    await etcd.pass(32_000);
    t.false(lease.signal.aborted);

    wake();
    await etcd.pass(1_200);

    t.true(lease.signal.aborted);
  },
);

soak(
  'keys that are written while the old leader hangs do not expire early when it resumes',
  async (t) => {
    const { etcd, store, other } = await twoStores({ revokesOnWake: true });
    const ttlMs = 100_000;
    await etcd.until(store.set('gone', 1, { ttlMs }));
    await etcd.until(store.delete('gone'));
    await etcd.pass(20_000);
    const wake = etcd.takeOut(etcd.leader, 'hung');
    await etcd.pass(10_000);
    await etcd.until(store.has('next'));
    await etcd.until(other.has('new'));
    await etcd.until(store.set('next', 1, { ttlMs }));
    await etcd.until(other.set('new', 1, { ttlMs }));
    await etcd.pass(75_000);

    wake();
    await etcd.pass(200);

    t.deepEqual(await etcd.until(store.getMany(['next', 'new'])), [1, 1]);
  },
);

soak(
  'if a member resumes after a hang and returns an old value, watches fail as if etcd had been restored from a backup',
  async (t) => {
    const { etcd, store } = await twoStores({ readsStaleOnWake: true });
    await etcd.until(store.set('a', 'old'));
    const wake = etcd.takeOut(etcd.leader, 'hung');
    await etcd.pass(3_000);
    await etcd.until(store.get('a'));
    await etcd.until(store.set('a', 'new'));
    const next = store.watch('a').next();
    const reading = store.get('a', { node: 'a1:2379' });
    await etcd.pass(10);

    wake();

    t.is(await etcd.until(reading), 'old');
    t.like(await t.throwsAsync(etcd.until(next)), {
      code: 'RAFT_COMPACTED',
      details: { isRestored: true },
    });
  },
);

soak(
  'a corrupt etcd serves reads, rejects writes, and expires no lease until it is repaired',
  async (t) => {
    const { etcd, store } = await twoStores();
    const patient = etcd.client().store({ retry: true });
    await etcd.until(store.set('a', 1, { ttlMs: 2_000 }));
    await etcd.until(store.set('kept', 1));
    const mend = etcd.corrupt();
    await etcd.pass(10_000);

    const calls = [() => patient.set('b', 1), () => store.lock('l'), () => store.delete('a')];
    for (const call of calls) t.is(await etcd.until(codeOf(call)), 'RAFT_STORAGE_CORRUPT');
    t.deepEqual(await etcd.until(store.getMany(['a', 'kept'])), [undefined, 1]);
    t.truthy(etcd.keys.get('a'));
    mend();
    await etcd.pass(1_000);

    t.falsy(etcd.keys.get('a'));
  },
);

soak(
  '2,000 keys with the same TTL are deleted promptly, although etcd expires leases slowly',
  async (t) => {
    const { etcd, store } = await twoStores();
    const set = (_, at: number) => store.set(`k${at}`, 1, { ttlMs: 2_000 });
    await etcd.until(Promise.all(Array.from({ length: 2_000 }, set)));

    await etcd.pass(2_000 + 1_400 + 500);

    t.is(etcd.leases.all.size, 1, 'only the lease of the idempotency keys is left');
  },
);

test.serial(
  'a TTL counts from the time of the call, but restarts if the write arrives after its lease expired',
  async (t) => {
    for (const [lateMs, leftMs] of [
      [500, 1_500],
      [4_000, 2_000],
    ]) {
      const { etcd, client } = await twoStores();
      // Otherwise the store would resend the write after a second.
      const store = await etcd.until(client.open({ exactlyOnce: false }));
      let writes = 0;
      client.hazards.add((way, method) => {
        if (way !== 'request' || method !== 'txn') return 0;
        writes += 1;
        return writes === 1 ? lateMs : 0;
      });

      await etcd.until(store.set('a', 1, { ttlMs: 2_000 }));

      t.is(Math.round((await etcd.until(store.ttl('a'))) / 100) * 100, leftMs);
    }
  },
);

soak(
  'a waiter whose lease was revoked does not acquire the lock (etcd-io/etcd #11456)',
  async (t) => {
    const { etcd, client, store, other } = await twoStores();
    const held = await etcd.until(other.lock('l'));
    const waiting = codeOf(() => store.lock('l', { ttlMs: 60_000 }));
    await etcd.pass(1_000);
    // The waiter sees the release before it notices that its own lease is gone.
    client.hazards.add((_, method) => (method === 'leaseKeepAlive' ? Infinity : 0));
    etcd.revoke([...etcd.leases.all.keys()].at(-1));

    await etcd.until(held.release());

    t.is(await etcd.until(waiting), 'RAFT_LEASE_ENDED');
  },
);

soak(
  'after lock() times out, its lease is no longer renewed and expires (projecteru2/core #399)',
  async (t) => {
    const { etcd, client, store } = await twoStores();
    const hazard = (way: string, method: string) =>
      method === 'leaseRevoke' || (way === 'response' && method === 'txn') ? Infinity : 0;
    client.hazards.add(hazard);

    const code = await etcd.until(
      codeOf(() => store.lock('l', { ttlMs: 5_000, timeoutMs: 2_000 })),
    );
    t.deepEqual([code, etcd.leases.all.size], ['RAFT_TIMEOUT', 1]);
    await etcd.pass(6_000);

    t.is(etcd.leases.all.size, 0);
  },
);

soak(
  'a lease survives the failure of the member through which it was renewed (etcd-io/etcd #13156)',
  async (t) => {
    for (const outage of ['hung', 'isolated', 'down'] as const) {
      const { etcd, store } = await twoStores();
      const lease = await etcd.until(store.lease({ ttlMs: 10_000 }));

      etcd.takeOut(etcd.leader, outage);
      await etcd.pass(30_000);

      t.deepEqual([lease.signal.aborted, etcd.leases.all.size], [false, 1], outage);
    }
  },
);

soak(
  'a watch moves to another member when its member is isolated (etcd-io/etcd #13822)',
  async (t) => {
    const { etcd, store, other } = await twoStores();
    const watch = store.watch('a');
    await etcd.pass(500);
    etcd.takeOut(etcd.leader, 'isolated');
    await etcd.pass(3_000);
    await etcd.until(other.get('a'));

    await etcd.until(other.set('a', 1));

    t.is(inShort((await etcd.until(watch.next())).value), 'a=1');
  },
);

soak(
  'a watch fails instead of skipping a delete at the compacted revision (etcd-io/etcd #19179)',
  async (t) => {
    const { etcd, client, store, other } = await twoStores();
    const { revision } = await etcd.until(store.set('a', 1));
    const watch = store.watch('a', { since: revision });
    await etcd.pass(500);
    client.breakConnections();

    etcd.compact((await etcd.until(other.delete('a'))).revision);
    await etcd.until(other.set('a', 2));

    t.is(await etcd.until(codeOf(() => watch.next())), 'RAFT_COMPACTED');
  },
);

soak(
  'an idle watch survives a reconnection if 20 minutes of history are kept (etcd-io/etcd #8668)',
  async (t) => {
    const { etcd, client, store, other } = await twoStores();
    const watch = store.watch('a');
    const next = watch.next();
    await etcd.until(other.set('a', 0));
    await etcd.until(next);
    const pending = watch.next();
    await etcd.pass(1_000);
    for (const value of [1, 2, 3]) await etcd.until(other.set('b', value));
    const { revision } = etcd.keys;
    await etcd.pass(1_200_000);
    etcd.compact(revision);

    client.breakConnections();
    await etcd.pass(1_000);
    await etcd.until(other.set('a', 1));

    t.is(inShort((await etcd.until(pending)).value), 'a=1');
  },
);
