/**
 * Provides pairs of buggy and correct programs that need mutual exclusion, using either balsa's
 * locks or homemade ones.
 */

import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { deletion } from '../../../../src/api/basic-store.ts';
import { ignoreOutage, minuteMs, onEach, type Pair, persist, repeatOn } from './pair.ts';

const foreignRelease: Pair = {
  name: 'a release checks the owner and deletes the lock in two calls',
  source: 'https://github.com/nammayatri/nammayatri/pull/16185',
  options: { retry: true },
  symptom: /lock vanished long before its TTL/,
  async test(sim, release) {
    await onEach(sim, ['a', 'b'], async (store, name) => {
      for (let done = 0; done < 3; await sleep(4_000)) {
        const startMs = performance.now();
        if (!(await store.set('lock', name, { ifAbsent: true, ttlMs: 30_000 })).succeeded) continue;
        await sleep(10_000);
        const isHeld = (await store.get('lock')) === name;
        const isEarly = performance.now() - startMs < 20_000;
        assert.ok(isHeld || !isEarly, 'The lock vanished long before its TTL.');
        await release(store, name);
        done += 1;
      }
    });
  },
  async wrong(store, name) {
    if ((await store.get('lock')) === name) await store.delete('lock');
  },
  correct: (store, name) => store.cas('lock', name, deletion),
};

const staleTakeover: Pair = {
  name: 'two processes both remove the lock of a dead owner',
  source: 'https://github.com/npm/lockfile/issues/4',
  options: { retry: true },
  symptom: /exactly one process must get the lock/i,
  async test(sim, removeStale) {
    await sim.cluster.set('lock', 'old');
    await sim.cluster.set('exited/old', true);
    const claim = (store, name) => store.set('lock', name, { ifAbsent: true });
    const results = await onEach(sim, ['a', 'b', 'c'], async (store, name) => {
      await sleep(Math.random() * 200);
      const { succeeded, entry } = await claim(store, name);
      if (succeeded) return true;
      if (!(await store.has(`exited/${entry.value}`))) return false;
      await removeStale(store, entry);
      return (await claim(store, name)).succeeded;
    });
    assert.equal(results.filter(Boolean).length, 1, 'Exactly one process must get the lock.');
  },
  wrong: (store) => store.delete('lock'),
  correct: (store, { revision }) => store.delete('lock', { ifRevision: revision }),
};

const checkedButUnfenced: Pair = {
  name: 'a holder checks its lock before a write instead of fencing the write',
  source: 'https://jepsen.io/analyses/etcd-3.4.3',
  options: { retry: true },
  symptom: /acknowledged element is missing/,
  async test(sim, write) {
    await sim.cluster.set('set', []);
    await onEach(sim, ['a', 'b', 'c'], (store, name) =>
      repeatOn('RAFT_LEASE_ENDED', async () => {
        await using lock = await store.lock('set', { ttlMs: 2_000 });
        const elements = await store.get('set');
        await sleep(100);
        await write(store, lock, [...elements, name]);
      }),
    );
    const elements = (await sim.cluster.get('set')).sort();
    assert.deepEqual(elements, ['a', 'b', 'c'], 'An acknowledged element is missing.');
  },
  async wrong(store, lock, elements) {
    if (lock.signal.aborted) throw Object.assign(new Error('lost'), { code: 'RAFT_LEASE_ENDED' });
    await store.set('set', elements);
  },
  correct: (store, lock, elements) => store.set('set', elements, { lock }),
};

const orphanedLock: Pair = {
  name: 'the cleanup after a failed attempt to lock is tried only once',
  source: 'https://github.com/apache/curator/issues/835',
  symptom: /lock is held although nobody is running/,
  async test(sim, tryLock) {
    await sim.run('cron', async (store) => {
      for (const run of ['run/1', 'run/2', 'run/3']) {
        if (await tryLock(store, run)) {
          await store.set(`report/${run}`, 'done').catch(ignoreOutage);
          await persist(() => store.cas('lock', run, deletion));
        }
        await sleep(10 * minuteMs);
      }
    });
    assert.ok(!(await sim.cluster.has('lock')), 'The lock is held although nobody is running.');
  },
  async wrong(store, run) {
    try {
      return (await store.set('lock', run, { ifAbsent: true })).succeeded;
    } catch (error) {
      ignoreOutage(error);
      await store.cas('lock', run, deletion).catch(ignoreOutage);
      return false;
    }
  },
  correct: async (store, run) =>
    (await persist(() => store.set('lock', run, { ifAbsent: true, once: run }))).succeeded,
};

const confirmedRelease: Pair = {
  name: 'a release is confirmed by checking that nobody holds the lock',
  source: 'https://github.com/symfony/symfony/pull/59557',
  options: { retry: true },
  symptom: /release was reported as failed/,
  async test(sim, release) {
    await onEach(sim, ['a', 'b'], async (store, name) => {
      while (!(await store.set('lock', name, { ifAbsent: true })).succeeded) await sleep(250);
      await store.set(`invoice/${name}`, await sleep(300, 'rendered'));
      assert.ok(await release(store, name), 'A successful release was reported as failed.');
    });
  },
  async wrong(store, name) {
    await store.cas('lock', name, deletion);
    return !(await store.has('lock'));
  },
  correct: async (store, name) => (await store.cas('lock', name, deletion)).succeeded,
};

export const locks = [
  foreignRelease,
  staleTakeover,
  checkedButUnfenced,
  orphanedLock,
  confirmedRelease,
];
