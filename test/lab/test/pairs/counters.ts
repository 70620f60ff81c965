/** Provides pairs of buggy and correct programs that maintain counters. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  hourMs,
  minuteMs,
  onEach,
  onEtcd,
  type Pair,
  persist,
  repeatOn,
  restarting,
} from './pair.ts';

const expiredBetweenCalls: Pair = {
  name: 'a rate limit expires between the check and the increment',
  source: 'https://github.com/scttcper/koa-simple-ratelimit/issues/34',
  options: { retry: true },
  symptom: /counter never expires/,
  async test(sim, count) {
    await sim.run('api', async (store) => {
      for (let request = 0; request < 4; request += 1) {
        if ((await count(store, 'requests/ann')) <= 100) await store.get('profile/ann');
        await sleep(minuteMs);
      }
    });
    assert.notEqual(await sim.cluster.ttl('requests/ann'), Infinity, 'The counter never expires.');
  },
  async wrong(store, key) {
    if (await store.has(key)) return await store.increment(key);
    await store.set(key, 1, { ttlMs: hourMs });
    return 1;
  },
  correct: (store, key) => store.increment(key, 1, { ttlMs: hourMs }),
};

const hiddenCommit: Pair = {
  name: 'a writer looks for its uncertain commit only at the head of the history',
  source: 'https://github.com/MaterializeInc/materialize/pull/38333',
  symptom: /batch was counted twice/,
  async test(sim, isCommitted) {
    await sim.cluster.set('table', { rows: 0, commits: [] });
    async function append(store, id) {
      for (;;) {
        const { value, revision } = await store.entry('table');
        if (isCommitted(value.commits, id)) return;
        const next = { rows: value.rows + 10, commits: [...value.commits, id] };
        if ((await store.set('table', next, { ifRevision: revision })).succeeded) return;
      }
    }
    await onEach(sim, ['a', 'b'], async (store, name) => {
      for (const batch of [1, 2]) await persist(() => append(store, `${name}/${batch}`));
    });
    assert.equal((await sim.cluster.get('table')).rows, 40, 'A batch was counted twice.');
  },
  wrong: (commits, id) => commits.at(-1) === id,
  correct: (commits, id) => commits.includes(id),
};

const leakedSlot: Pair = {
  name: 'a count of running tasks is decremented only in a finally block',
  source: 'https://github.com/discord/semaphore/issues/2',
  options: { retry: true, faults: 'all' },
  symptom: /slot is still taken/,
  async test(sim, { track, count }) {
    const convert = (name) =>
      restarting(sim, name, (store) =>
        track(store, async () => {
          await store.get(`upload/${name}`);
          await sleep(2_000);
          await store.set(`thumbnail/${name}`, 'ready');
        }),
      );
    await Promise.all(['a', 'b'].map(convert));
    await sleep(hourMs);
    assert.equal(await count(sim.cluster), 0, 'A slot is still taken an hour after the last task.');
  },
  wrong: {
    count: (store) => store.get('running'),
    async track(store, task) {
      await store.increment('running');
      try {
        await task();
      } finally {
        await store.increment('running', -1);
      }
    },
  },
  correct: {
    count: (store) => store.count({ prefix: 'running/' }),
    track: (store, task) =>
      repeatOn('RAFT_LEASE_ENDED', async () => {
        await using lease = await store.lease();
        await store.set(`running/${randomUUID()}`, true, { leaseId: lease.id });
        await task();
      }),
  },
};

const lateWrite: Pair = {
  name: 'a failed write is repeated after a read that overtook it',
  source: 'https://github.com/MystenLabs/MemWal/issues/477',
  symptom: /vote was counted twice/,
  async test(sim, vote, balsa) {
    const etcd = { sim, balsa, retry: false };
    await onEtcd(etcd, 'poll', async (store) => {
      for (const voter of ['ann', 'bob', 'eve']) await persist(() => vote(store, `voted/${voter}`));
      await sleep(minuteMs);
      assert.equal(await persist(() => store.get('votes')), 3, 'A vote was counted twice.');
    });
  },
  async wrong(store, key) {
    if (!(await store.has(key))) await store.atomic().set(key, true).increment('votes').commit();
  },
  correct: (store, key) => store.atomic().check({ key }).set(key, true).increment('votes').commit(),
};

export const counters = [expiredBetweenCalls, hiddenCommit, leakedSlot, lateWrite];
