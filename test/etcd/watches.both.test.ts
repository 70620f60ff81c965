/**
 * Tests that a watch on a real etcd either delivers every change or fails with an error when etcd's
 * history is compacted or restored from a backup.
 */

import { cpSync, renameSync, rmSync } from 'node:fs';
import type { ExecutionContext } from 'ava';
import type { RevisionChanges, Store } from '../../src/api/store.ts';
import { systemClock } from '../../src/base/time/clock.ts';
import { loadEnvironment } from '../../src/etcd/environment.ts';
import { resolveEtcdOptions } from '../../src/etcd/options.ts';
import { EtcdStore } from '../../src/etcd/store.ts';
import { openStore } from '../../src/index.ts';
import { inShort } from '../api/suite/stage.ts';
import { refusingAddress } from '../support/refusing-address.ts';
import { ask, base64, etcdOfFile, quickEtcd, soakWithEtcd, urlOf, withEtcd } from './members.ts';
import { Balancer, Relay } from './relay.ts';

const etcd = etcdOfFile(quickEtcd);
const otherEtcd = etcdOfFile(quickEtcd);
const patient = { requestTimeoutMs: 60_000 };

/** Returns a summary of the watch's next changes, or the error code. */
function nextOf(watch: AsyncIterator<RevisionChanges>): Promise<string> {
  return watch.next().then(
    ({ value }) => inShort(value),
    (error) => error.code,
  );
}

async function compactAt(revision: number | string): Promise<void> {
  await ask(await etcd(), 'kv/compaction', { revision, physical: true });
}

withEtcd(
  'a watch fails with RAFT_COMPACTED instead of skipping a delete at the compacted revision',
  async (t) => {
    const members = await etcd();
    await using store = await openStore(urlOf(members), patient);
    const { revision: since } = await store.set('a/1', 1);
    // The store doesn't see this delete, so its watch doesn't know that it is behind.
    const { header } = await ask(members, 'kv/deleterange', { key: base64('a/1') });
    await compactAt(header.revision);

    const unaware = store.watch({ prefix: 'a/' }, { since });
    await store.set('a/2', 2);
    const aware = store.watch({ prefix: 'a/' }, { since });

    t.deepEqual([await nextOf(unaware), await nextOf(aware)], ['RAFT_COMPACTED', 'RAFT_COMPACTED']);
  },
);

withEtcd(
  'a new watch skips no changes if they are compacted before its request reaches etcd',
  async (t) => {
    const relay = await Relay.before(t, (await etcd()).addresses);
    await using store = await openStore(relay.url, patient);
    const holding = relay.next(/Watch/, (one) => one);
    const watch = store.watch('b');
    const held = await holding;

    await store.set('b', 1);
    await compactAt((await store.set('b', 2)).revision);
    await store.set('b', 3);
    held.pass();

    t.true(['b=1', 'RAFT_COMPACTED'].includes(await nextOf(watch)));
  },
);

soakWithEtcd(
  'a client that was idle during a compaction can start a watch, unless its thread blocks before the watch opens',
  async (t) => {
    const members = await etcd();
    // Time passes only when the test says so.
    let nowMs = 0;
    const clock = { ...systemClock, nowMs: () => nowMs };
    const options = resolveEtcdOptions(patient);
    const environment = { ...(await loadEnvironment()), clock };
    await using store = new EtcdStore(environment, members.addresses, options);
    const nextAfter = async (blockedMs: number): Promise<string> => {
      await store.set('idle', 1);
      await ask(members, 'kv/put', { key: base64('other') });
      await compactAt((await ask(members, 'kv/put', { key: base64('other') })).header.revision);
      const watch = store.watch('idle');
      nowMs += blockedMs;
      await store.set('idle', 2);
      return await nextOf(watch);
    };

    t.is(await nextAfter(0), 'idle=2');
    t.is(await nextAfter(50), 'RAFT_COMPACTED');
  },
);

withEtcd(
  'compact() does not discard changes that a watch of the same store has yet to receive',
  async (t) => {
    const members = await etcd();
    await using store = await openStore(urlOf(members), patient);
    await ask(members, 'kv/put', { key: base64('other') });

    const watch = store.watch('c');
    await store.set('c', 1);
    await store.compact((await store.set('c', 2)).revision);

    t.is(await nextOf(watch), 'c=1');
  },
);

soakWithEtcd(
  'the liveness checks of an idle watch of all keys produce no change events',
  async (t) => {
    await using store = await openStore(urlOf(await etcd()), { ...patient, exactlyOnce: true });
    await store.set('first', 1);
    const watch = store.watch({});
    // Waiting for this key to expire leaves the watch idle for a while.
    await store.set('alarm', 1, { ttlMs: 1_000 });
    t.deepEqual([await nextOf(watch), await nextOf(watch)], ['alarm=1', '-alarm']);

    for (let at = 0; at < 50; at += 1) {
      await store.set('e', at);
      t.is(await nextOf(watch), `e=${at}`);
    }
  },
);

soakWithEtcd(
  'a watch whose consumer falls far behind delivers every revision exactly once',
  async (t) => {
    await using store = await openStore(urlOf(await etcd()), patient);
    const watch = store.watch({ prefix: 'd/' });
    const { revision: since } = await store.set('d/large', 0);
    for (let at = 0; at < 12; at += 1) await store.set('d/large', 'x'.repeat(2 ** 20));
    await Promise.all(Array.from({ length: 1_200 }, (_, at) => store.set(`d/${at}`, at)));
    const { revision: last } = await store.delete({ prefix: 'd/' });

    for (const [one, first] of [
      [watch, since],
      [store.watch({ prefix: 'd/' }, { since: since + 12 }), since + 13],
    ] as const) {
      const seen: number[] = [];
      while (seen.at(-1) !== last) seen.push((await one.next()).value.revision);
      t.deepEqual(
        seen,
        Array.from({ length: last - first + 1 }, (_, at) => first + at),
      );
    }
  },
);

/**
 * Opens a store that writes after a backup of etcd is taken. `restore` restores the backup, and
 * lets another client write before the store can reconnect.
 */
async function backedUp(t: ExecutionContext) {
  const members = await etcd();
  const { port } = await members.leader();
  const directory = members.dataDirectoryOf(port);
  await members.kill(port);
  cpSync(directory, `${directory}.backup`, { recursive: true });
  await members.restart(port);
  const direct = (): string => `127.0.0.1:${port}`;
  const balancer = await Balancer.before(t, direct);
  const store: Store = await openStore(balancer.url, { ...patient, exactlyOnce: true });
  t.teardown(() => store.close());
  for (let at = 0; at < 10; at += 1) await store.set('counter', at);
  const nowhere = await refusingAddress(t);
  const restore = async (writes: number): Promise<void> => {
    balancer.choose = () => nowhere;
    await members.kill(port);
    rmSync(directory, { recursive: true });
    renameSync(`${directory}.backup`, directory);
    await members.restart(port);
    for (let at = 0; at < writes; at += 1) await ask(members, 'kv/put', { key: base64('counter') });
    balancer.choose = direct;
  };
  return { store, restore };
}

const wasRestored = { code: 'RAFT_COMPACTED', details: { isRestored: true } };

soakWithEtcd(
  'after etcd is restored from a backup, existing watches and locks fail, and a new watch works',
  async (t) => {
    const { store, restore } = await backedUp(t);
    const lock = await store.lock('job', { ttlMs: 600_000 });
    const lost = new Promise((resolve) => lock.signal.addEventListener('abort', resolve));
    const watch = store.watch('config');

    await restore(0);

    t.like(await t.throwsAsync(watch.next()), wasRestored);
    await lost;
    t.like(await t.throwsAsync(store.watch('config', { since: lock.token }).next()), wasRestored);
    const next = store.watch('config');
    await store.set('config', 2);
    t.is(await nextOf(next), 'config=2');
  },
);

soakWithEtcd(
  "a watch fails after a restore even if etcd's revision has already passed the old one",
  async (t) => {
    const { store, restore } = await backedUp(t);
    const watch = store.watch('config');

    await restore(20);

    t.like(await t.throwsAsync(watch.next()), wasRestored);
  },
);

soakWithEtcd(
  'a watch fails with RAFT_COMPACTED if it reconnects to a different etcd cluster',
  async (t) => {
    const [[young = ''], [old = '']] = [(await otherEtcd()).addresses, (await etcd()).addresses];
    const balancer = await Balancer.before(t, () => young);
    await using store = await openStore(balancer.url, patient);
    const watch = store.watch('config');

    balancer.choose = () => old;
    balancer.cut();

    t.like(await t.throwsAsync(watch.next()), wasRestored);
  },
);
