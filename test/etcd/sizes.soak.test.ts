/**
 * Tests a store on a real etcd with bursts, large values and an exhausted storage quota, and checks
 * that finished watches, locks and leases free their memory.
 */

import { setImmediate } from 'node:timers/promises';
import { queryObjects } from 'node:v8';
import { onceRange } from '../../src/api/once-records.ts';
import type { RevisionChanges } from '../../src/api/store.ts';
import { EtcdLease } from '../../src/etcd/leases/lease.ts';
import { LockQueue } from '../../src/etcd/locks/wait-queue.ts';
import { openEtcdStore } from '../../src/etcd/store.ts';
import { Watch } from '../../src/etcd/watches/watch.ts';
import { WatchStream } from '../../src/etcd/watches/watch-stream.ts';
import type { RaftError } from '../../src/index.ts';
import { all, until } from '../api/suite/stage.ts';
import { ask, etcdOfFile, quickEtcd, urlOf, withEtcd } from './members.ts';
import { type Exchange, Relay } from './relay.ts';

const etcd = etcdOfFile(quickEtcd);
const patient = { requestTimeoutMs: 60_000 };

function countOf(revisions: readonly RevisionChanges[]): number {
  return revisions.reduce((sum, { changes }) => sum + changes.length, 0);
}

withEtcd('a watch delivers every change in a burst of 400 large values', async (t) => {
  await using store = await openEtcdStore(urlOf(await etcd()), { ...patient, prefix: 'large/' });
  const count = 400;
  const seen = until(store.watch({}), 'end');

  const value = new Uint8Array(300_000);
  await Promise.all(Array.from({ length: count }, (_, at) => store.set(`${at}`, value)));
  await store.set('end', 1);

  t.is(countOf(await seen), count + 1);
});

withEtcd(
  'a watch receives a delete of many keys in one revision, even with a lock in the range',
  async (t) => {
    await using store = await openEtcdStore(urlOf(await etcd()), { ...patient, prefix: 'many/' });
    const count = 20_000;
    for (let at = 0; at < count; at += 100) {
      await store.setMany(Array.from({ length: 100 }, (_, one) => [`at/${2e12 + at + one}`, 1]));
    }
    await using _ = await store.lock('at');
    const watch = store.watch({});

    t.is(await store.count(), count);
    t.like(await store.delete({ prefix: '' }), { deleted: count });

    t.is(countOf([(await watch.next()).value]), count);
  },
);

/** Opens a store behind a proxy that measures the largest response in MiB. */
async function measured(t, prefix: string) {
  const relay = await Relay.before(t, (await etcd()).addresses);
  const exchanges: Exchange[] = [];
  relay.handler = (one) => exchanges.push(one) && one.pass();
  const store = await openEtcdStore(relay.url, { ...patient, prefix, codec: 'bytes' });
  t.teardown(() => store.close());
  const longestMib = () => Math.max(...exchanges.map((one) => one.responseBytes)) / 2 ** 20;
  return { store, longestMib };
}

withEtcd('no page of a scan exceeds 8 MiB when large values follow small ones', async (t) => {
  const { store, longestMib } = await measured(t, 'mixed/');
  const keys = Array.from({ length: 180 }, (_, at) => `${100 + at}`);
  for (const [at, key] of keys.entries()) {
    await store.set(key, new Uint8Array(at >= 80 && at < 100 ? 2 ** 20 : 1));
  }
  const read = async (reverse) => (await all(store.entries({}, { reverse }))).map(({ key }) => key);

  t.deepEqual([await read(false), await read(true)], [keys, keys.toReversed()]);
  t.true(longestMib() <= 8, `${longestMib()} MiB`);
});

withEtcd(
  'no response exceeds 8 MiB when large values have keys that resemble lock keys',
  async (t) => {
    const { store, longestMib } = await measured(t, 'alike/');
    await using lease = await store.lease({ ttlMs: 600_000 });
    for (let at = 10; at < 50; at += 1) {
      await store.set(`${at}/${lease.id}`, new Uint8Array((at % 2) * 2 ** 20), {
        leaseId: lease.id,
      });
    }

    t.deepEqual([await store.count(), (await store.locks()).length], [20, 20]);
    t.true(longestMib() <= 8, `${longestMib()} MiB`);
  },
);

const small = etcdOfFile({ size: 1, flags: [...quickEtcd.flags, '--quota-backend-bytes=2000000'] });

withEtcd('a full etcd can be recovered by following the steps in the error message', async (t) => {
  const members = await small();
  await using store = await openEtcdStore(urlOf(members), patient);
  const [kept] = [await store.lock('a', { ttlMs: 600_000 }), await store.lock('b')];
  await store.set('0', 1, { once: 'first' });
  let error: RaftError | undefined;
  for (let at = 0; error === undefined; at += 1) {
    await store.set(`big/${at}`, new Uint8Array(20_000)).catch((one) => {
      error = one;
    });
  }

  t.regex(error.message, /delete .* compact .* defrag .* disarm.*delete\(onceRange\)/);
  await using other = await openEtcdStore(urlOf(members), patient);
  const count = await other.count();
  t.true(await other.breakLock('b'));
  t.is(await other.count(onceRange), 1);
  t.like(await other.delete(onceRange), { deleted: 1 });
  const { deleted, revision } = await other.delete({ prefix: '' });
  await other.compact(revision);
  await ask(members, 'maintenance/defragment', {});
  const { header } = await ask(members, 'maintenance/status', {});
  const alarm = { action: 'DEACTIVATE', alarm: 'NOSPACE', memberID: header.member_id };
  await ask(members, 'maintenance/alarm', alarm);

  t.is(deleted, count);
  t.like(await store.set('again', 1), { succeeded: true });
  t.deepEqual(await store.locks(), [{ name: 'a', token: kept.token, waiters: 0 }]);
});

withEtcd('a store retains no state for finished watches, locks and leases', async (t) => {
  await using store = await openEtcdStore(urlOf(await etcd()), { ...patient, prefix: 'ended/' });
  const { signal } = new AbortController();

  for (let at = 0; at < 50; at += 1) {
    const watch = store.watch({}, { signal });
    await using lease = await store.lease({ signal, ttlMs: 60_000 + 1_000 * at });
    await using _ = await store.lock(`${at}`, { signal });
    await store.set('key', at, { leaseId: lease.id, signal });
    await watch.next();
    await watch.return?.();
  }
  await store.get('key');

  for (const kind of [Watch, WatchStream, EtcdLease, LockQueue]) {
    const count = queryObjects(kind, { format: 'count' });
    t.true(count < 10, `${count} of ${kind.name}`);
  }
});

withEtcd(
  "close() frees a watch's unread changes even if the application still references the watch",
  async (t) => {
    const store = await openEtcdStore(urlOf(await etcd()), { ...patient, prefix: 'unread/' });
    const [unread, read] = [store.watch({}), store.watch({})];
    await store.set('key', 1);
    await Promise.all([unread.next(), read.next()]);
    await store.set('end', 1);
    await read.next();

    await store.close();

    await t.throwsAsync(read.next(), { code: 'RAFT_STOPPED' });
    while (queryObjects(WatchStream, { format: 'count' }) > 0) await setImmediate();
    await t.throwsAsync(unread.next(), { code: 'RAFT_STOPPED' });
  },
);
