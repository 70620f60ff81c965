/**
 * Provides pairs of buggy and correct programs that watch for changes, and must end up with the
 * store's state.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { currentRevision, list, type Pair, persist, repeatOn, restarting } from './pair.ts';

const deletedWhileAway: Pair = {
  name: 'a reload after a compaction keeps the keys that were deleted',
  source: 'https://github.com/kubernetes/kubernetes/issues/115658',
  options: { retry: true },
  symptom: /deleted pod is still listed/,
  async test(sim, reload) {
    await sim.cluster.setMany(['pod/1', 'pod/2'].map((key) => [key, 'running']));
    const informer = sim.run('informer', async (store) => {
      let pods = new Set();
      await repeatOn('RAFT_COMPACTED', async () => {
        const revision = await currentRevision(store);
        const keys = (await list(store, 'pod/', { revision })).map(({ key }) => key);
        pods = reload(pods, keys);
        if (pods.has('pod/4')) return;
        for await (const { changes } of store.watch({ prefix: 'pod/' }, { since: revision })) {
          for (const { type, key } of changes) type === 'set' ? pods.add(key) : pods.delete(key);
          if (pods.has('pod/4')) return;
        }
      });
      assert.deepEqual([...pods].sort(), ['pod/3', 'pod/4'], 'A deleted pod is still listed.');
    });
    const rollout = sim.run('rollout', async (store) => {
      for (const old of [1, 2]) {
        await sleep(1_000);
        await store.delete(`pod/${old}`);
        await store.set(`pod/${old + 2}`, 'running');
      }
    });
    await Promise.all([informer, rollout]);
  },
  wrong: (pods, keys) => new Set([...pods, ...keys]),
  correct: (_pods, keys) => new Set(keys),
};

const copy = (store, { key, value }) => store.set(`copy/${key}`, value);

/** Copies all orders, and resolves to the revision from which to watch for more. */
function copyAll(store) {
  return repeatOn('RAFT_COMPACTED', async () => {
    const revision = await currentRevision(store);
    for (const entry of await list(store, 'order/', { revision })) await copy(store, entry);
    return revision;
  });
}

/** Passes the changes after `since` to `handle`, up to the shop's last write. */
async function followOrders(store, since, handle) {
  const last = await store.entry('order/last');
  if (last && last.revision <= since) return;
  try {
    for await (const batch of store.watch({ prefix: 'order/' }, { since })) {
      await handle(batch);
      if (batch.changes.some(({ key }) => key === 'order/last')) return;
    }
  } catch (error) {
    if (error.code !== 'RAFT_COMPACTED') throw error;
    await followOrders(store, await copyAll(store), handle);
  }
}

/** Stores each list of orders in one write, and checks that `mirror` has copied them all. */
async function mirrorOrders(sim, writes, mirror) {
  const start = await currentRevision(sim.cluster);
  const shop = restarting(sim, 'shop', async (store) => {
    for (const ids of writes) {
      const entries = ids.map((id) => [`order/${id}`, id]);
      await sleep(200);
      await persist(() => store.setMany(entries, { once: `orders/${ids}` }));
    }
  });
  await Promise.all([shop, mirror(start)]);
  const copies = await sim.cluster.count({ prefix: 'copy/' });
  assert.equal(copies, writes.flat().length, 'The mirror missed an order.');
}

const checkpointInsideRevision: Pair = {
  name: 'a checkpoint is saved after the first of several changes in one revision',
  source: 'https://github.com/kragniz/python-etcd3/issues/729',
  options: { retry: true, faults: 'all' },
  symptom: /mirror missed an order/,
  test: (sim, handle) =>
    mirrorOrders(sim, [[1], [2, 3], [4], ['last']], (start) =>
      restarting(sim, 'mirror', async (store) => {
        const since = (await store.get('checkpoint')) ?? start;
        await followOrders(store, since, (batch) => handle(store, batch));
      }),
    ),
  async wrong(store, { revision, changes }) {
    for (const change of changes) {
      await copy(store, change);
      await store.set('checkpoint', revision);
    }
  },
  async correct(store, { revision, changes }) {
    for (const change of changes) await copy(store, change);
    await store.set('checkpoint', revision);
  },
};

const restartedFromNow: Pair = {
  name: 'a watcher that failed starts again from the current revision',
  source: 'https://github.com/sensu/sensu-go/issues/3101',
  symptom: /mirror missed an order/,
  test: (sim, resumeFrom) =>
    mirrorOrders(sim, [[1], [2], [3], ['last']], (start) =>
      sim.run('mirror', (store) => {
        let handled = start;
        let attempts = 0;
        return persist(async () => {
          attempts += 1;
          const since = attempts === 1 ? start : await resumeFrom(store, handled);
          await followOrders(store, since, async ({ revision, changes }) => {
            for (const change of changes) await copy(store, change);
            handled = revision;
          });
        });
      }),
    ),
  wrong: (store) => currentRevision(store),
  correct: (_store, handled) => handled,
};

const backInTime: Pair = {
  name: 'an agent loads its initial state from a node that may be behind',
  source: 'https://github.com/kubernetes/kubernetes/issues/59848',
  options: { retry: true },
  symptom: /agent started a pod that has moved/,
  async test(sim, readOptions) {
    for (const [at, host] of ['a', 'b', 'a', 'b'].entries()) {
      await sim.run('scheduler', (store) => store.set('pod', host));
      await sleep(1_000);
      // The other host restarts, and a load balancer chooses the node that it reads from.
      const other = host === 'a' ? 'b' : 'a';
      const assigned = await sim.run(other, (store) =>
        store.get('pod', readOptions(`n${1 + (at % 3)}`)),
      );
      assert.notEqual(assigned, other, 'An agent started a pod that has moved to another host.');
    }
  },
  wrong: (node) => ({ consistency: 'stale', node }),
  correct: () => ({}),
};

export const watches = [deletedWhileAway, checkpointInsideRevision, restartedFromNow, backInTime];
