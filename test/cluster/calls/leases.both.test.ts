/**
 * Tests that a thread's locks and leased keys last as long as the thread: they survive while it is
 * blocked, and are released when it dies.
 */
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import type { ExecutionContext } from 'ava';
import { type Cluster, createCluster, type Store } from '../../../src/index.ts';
import { directoryOf } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';
import type { HolderData } from '../fixtures/holding-thread.ts';

const quick = {
  electionTimeout: { minMs: 100, maxMs: 200 },
  heartbeatMs: 30,
  requestTimeoutMs: 60_000,
};
const dayMs = 86_400_000;

/** Resolves when another thread has the lock, and blocks. */
async function holder(t: ExecutionContext, cluster: Cluster, ttlMs: number): Promise<Worker> {
  const workerData: HolderData = { port: await cluster.port(), ttlMs };
  const worker = new Worker(new URL('../fixtures/holding-thread.ts', import.meta.url), {
    workerData,
  });
  t.teardown(() => worker.terminate());
  t.deepEqual(await once(worker, 'message'), ['holds']);
  return worker;
}

/** Resolves when the key is deleted, or was deleted before. */
async function isGone(store: Store, key: string): Promise<void> {
  const watch = store.watch(key);
  if ((await store.get(key)) === undefined) return;
  for await (const { changes } of watch) if (changes.at(-1)?.type === 'delete') return;
}

soak('a blocked thread keeps its lock and leased key beyond their ttlMs', async (t) => {
  await using cluster = await createCluster(quick);
  await holder(t, cluster, 100);

  await cluster.set('clock', 1, { ttlMs: 1_000 });
  await isGone(cluster, 'clock');

  t.is(await cluster.get('holder'), 'lives');
  await t.throwsAsync(cluster.lock('report', { timeoutMs: 50 }), { code: 'RAFT_TIMEOUT' });
});

for (const [what, hurt] of [
  ['', async () => undefined],
  [
    ' together with the leader',
    async (cluster: Cluster) => cluster.crash(await cluster.waitForLeader()),
  ],
] as const) {
  test.serial(
    `a thread that dies${what} loses its lock and its keys immediately @slow`,
    async (t) => {
      await using cluster = await createCluster(quick);
      const worker = await holder(t, cluster, dayMs);
      const next = cluster.lock('report', { ttlMs: dayMs });

      await Promise.all([worker.terminate(), hurt(cluster)]);

      await using lock = await next;
      t.is(lock.name, 'report');
      await isGone(cluster, 'holder');
    },
  );
}

soak('locks and keys held by a thread of an earlier run expire with its lease', async (t) => {
  const dataDir = directoryOf(t);
  {
    await using cluster = await createCluster({ ...quick, dataDir });
    await holder(t, cluster, 500);
  }
  await using cluster = await createCluster({ ...quick, dataDir });

  await isGone(cluster, 'holder');

  await using lock = await cluster.lock('report');
  t.false(lock.signal.aborted);
});

soak(
  'a lock whose release timed out without a quorum is free once the quorum is back',
  async (t) => {
    await using cluster = await createCluster({ ...quick, requestTimeoutMs: 300 });
    const lock = await cluster.lock('report');
    const lost = cluster.nodes.slice(1);
    await cluster.crash(lost, { restart: false });

    await t.throwsAsync(lock.release(), { code: 'RAFT_TIMEOUT' });
    await cluster.restart(lost);

    await using next = await cluster.lock('report');
    t.true(next.token > lock.token);
  },
);
