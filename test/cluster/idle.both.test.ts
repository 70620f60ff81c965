/**
 * Tests quiescence: an idle cluster sends no heartbeats and its nodes do no work, but it still
 * responds to calls and faults. A cluster in this state is called quiescent.
 */
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import type { Cluster } from '../../src/index.ts';
import { createCluster } from '../../src/index.ts';
import { directoryOf } from '../support/directory.ts';
import { soak, test } from '../support/soak.ts';
import { quiescence } from './quiescence.ts';

const quick = { electionTimeout: { minMs: 100, maxMs: 200 }, heartbeatMs: 30 };

test.serial(
  'an idle cluster becomes quiescent, and serves the next call without an election',
  async (t) => {
    await using cluster = await createCluster(quick);
    await cluster.set('k', 1);
    const { currentTerm } = cluster.status();

    await quiescence(cluster);

    t.is(await cluster.get('k'), 1);
    t.is(await cluster.get('k', { node: 'n3', consistency: 'stale' }), 1);
    await quiescence(cluster);
    t.is(cluster.status().currentTerm, currentTerm);
  },
);

soak('a cluster becomes quiescent after membership changes', async (t) => {
  await using cluster = await createCluster(quick);
  await cluster.replaceNode('leader');
  await cluster.addNode('reader', { learner: true });
  await cluster.removeNode('random follower');

  await quiescence(cluster);

  t.is(await cluster.increment('k'), 1);
});

for (const [how, hurt] of [
  ['killed', (cluster: Cluster) => cluster.crash('leader', { restart: false })],
  ['paused', (cluster: Cluster) => cluster.pause('leader')],
  ['cut off', (cluster: Cluster) => cluster.isolate('leader')],
] as const) {
  soak(`a leader that is ${how} while the cluster is quiescent is replaced`, async (t) => {
    await using cluster = await createCluster(quick);
    await cluster.set('k', 1);
    await quiescence(cluster);
    const { leaderId, currentTerm: afterTerm } = cluster.status();

    await hurt(cluster);

    t.not(await cluster.waitForLeader({ afterTerm }), leaderId);
    t.is(await cluster.get('k'), 1);
  });
}

soak(
  'a client thread that was killed with calls in flight does not prevent quiescence',
  async (t) => {
    await using cluster = await createCluster(quick);
    const worker = new Worker(new URL('fixtures/dies-with-client.ts', import.meta.url), {
      workerData: await cluster.port(),
    });
    t.deepEqual(await once(worker, 'message'), ['written']);
    await worker.terminate();

    await t.notThrowsAsync(quiescence(cluster));
  },
);

soak('a cluster is quiescent again when a fault is healed and a node is back', async (t) => {
  await using cluster = await createCluster(quick);
  await cluster.set('k', 1);
  const fault = cluster.isolate('random follower');
  await cluster.set('k', 2);
  fault.release();
  await cluster.crash(await cluster.waitForLeader());

  await t.notThrowsAsync(quiescence(cluster));
  t.is(await cluster.get('k'), 2);
});

// The disk check must coincide with a message from the leader, so this tries many clusters.
soak(
  'a disk failure that an idle node finds during its periodic disk check does not crash the process',
  async (t) => {
    const shrink = async () => {
      const options = { threads: 0, requestTimeoutMs: 60_000, dataDir: directoryOf(t) };
      await using cluster = await createCluster(options);
      await cluster.set('a', 1);
      await cluster.waitForConverged({ timeoutMs: 60_000 });
      const leader = await cluster.waitForLeader();
      const failing = cluster.nodes.find((id) => id !== leader);
      await cluster.disk(failing, { fullChance: 1 });
      await quiescence(cluster);

      t.false((await cluster.resize(2)).includes(failing));
    };
    for (let wave = 0; wave < 10; wave += 1) await Promise.all([shrink(), shrink(), shrink()]);
  },
);
