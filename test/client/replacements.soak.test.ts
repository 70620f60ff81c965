/**
 * Tests clients of a real cluster whose nodes are replaced one after another. Open operations are
 * the watches, scans, transactions, leases and locks of fixtures/open-work.ts. A call is pinned if
 * its `node` option names the node to use. `peek()` is a synchronous read from the nodes' shared
 * memory.
 */
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import type { ExecutionContext } from 'ava';
import { type Cluster, type ClusterOptions, connect, createCluster } from '../../src/index.ts';
import type { Peeked } from '../cluster/fixtures/peeking-thread.ts';
import { soak } from '../support/soak.ts';
import { until } from '../support/until.ts';
import { jobs, openWork, patient, type WorkReport } from './fixtures/open-work.ts';

const range = (count: number): number[] => Array.from({ length: count }, (_, at) => at);
const idsOf = (cluster: Cluster): string[] => cluster.status().nodes.map(({ id }) => id);
/**
 * With a short history and log, a new node needs a snapshot that includes the retained revisions.
 */
const usual = {
  requestTimeoutMs: patient.timeoutMs,
  historyBytes: 2 ** 14,
  entryBytesMax: 2 ** 16,
  checkpointBytes: 2 ** 16,
};

/** Replaces the oldest node again and again, under a client that runs and one that is blocked. */
async function replaceUnderWork(
  t: ExecutionContext,
  options: ClusterOptions,
  rounds: number,
): Promise<void> {
  await using cluster = await createCluster({ ...usual, ...options });
  await cluster.setMany(range(jobs).map((at) => [`job/${at}`, 'old']));
  const gate = await cluster.lock('gate');
  const port = await cluster.port();
  await using client = await connect(port);
  const word = new Int32Array(new SharedArrayBuffer(4));
  const fixture = new URL('fixtures/blocked-thread.ts', import.meta.url);
  const thread = new Worker(fixture, { workerData: { port, word } });
  t.teardown(() => thread.terminate());
  await once(thread, 'message');
  const ask = async (value: number): Promise<unknown> => {
    const response = once(thread, 'message');
    Atomics.store(word, 0, value);
    Atomics.notify(word, 0);
    return (await response)[0];
  };
  const writeMuch = async (): Promise<void> => {
    for (const _ of range(4)) await client.set('other', new Uint8Array(2 ** 14));
  };
  // Nobody else holds the history that the blocked thread needs.
  await writeMuch();
  const finish = await openWork(client, 'running');
  await cluster.delete({ prefix: 'job/' });

  const ids = idsOf(cluster);
  let count = 0;
  for (let round = 1; round <= rounds; round += 1) {
    await writeMuch();
    let isReplacing = true;
    const replacing = cluster.replaceNode(ids.shift() as string, patient).finally(() => {
      isReplacing = false;
    });
    const writing = async (): Promise<void> => {
      // The limit keeps the history of a slow run within a snapshot.
      for (let left = 100; left > 0 && isReplacing; left -= 1) {
        await client.increment('count');
        count += 1;
      }
    };
    ids.push((await Promise.all([replacing, writing()]))[0]);
    t.is(await ask(round), count, 'a blocked thread peeks at the present');
  }
  await using late = await connect(port);
  await late.set('quiet', 'first');
  await gate.release();

  const expected: WorkReport = {
    counts: range(count).map((at) => at + 1),
    quiet: 'first',
    oldJobs: jobs,
    read: ['old', 'old'],
    increments: [1, 2],
    isHolding: true,
  };
  t.deepEqual(await Promise.all([finish(count), ask(-count)]), [expected, expected]);
  t.deepEqual(await late.getMany(['leased/running', 'leased/blocked']), [true, true]);
  t.like(client.counters, { readers: 0 });
  await thread.terminate();
  await using _lock = await late.lock('blocked');
  await until(async () => (await late.get('leased/blocked')) === undefined);
  t.true(await late.get('leased/running'));
}

soak(
  "a client's open operations survive the replacement of all three nodes, even in a blocked thread",
  (t) => replaceUnderWork(t, { size: 3, threads: 1 }, 3),
);

soak("a client's open operations survive repeated replacement of the only node", (t) =>
  replaceUnderWork(t, { size: 1, threads: 0 }, 5),
);

soak(
  "a client's open operations survive the replacement of nodes that run on its own thread",
  (t) => replaceUnderWork(t, { size: 3, threads: 0 }, 4),
);

soak("a client's open operations survive 40 node replacements", (t) =>
  replaceUnderWork(t, { size: 3, threads: 1 }, 40),
);

soak(
  'a lock whose thread died before the new leader joined the cluster is released, and other locks are kept',
  async (t) => {
    await using cluster = await createCluster({ ...usual, size: 1 });
    const own = await cluster.lock('own');
    const fixture = new URL('../cluster/fixtures/holding-thread.ts', import.meta.url);
    const workerData = { port: await cluster.port(), ttlMs: 600_000 };
    const thread = new Worker(fixture, { workerData });
    await once(thread, 'message');
    await cluster.replaceNode('n1', patient);

    const replacing = cluster.replaceNode('n2', patient);
    await thread.terminate();
    await replacing;

    await until(async () => (await cluster.get('holder')) === undefined);
    t.like(await cluster.locks(), [{ name: 'own', token: own.token }]);
  },
);

soak(
  'a watch pinned to a node fails when it is removed, and a new node is usable immediately',
  async (t) => {
    await using cluster = await createCluster(usual);
    await using client = await connect(await cluster.port());
    const ended = t.throwsAsync(client.watch('k', { node: 'n2' }).next(), {
      code: 'RAFT_NODE_DOWN',
    });

    await cluster.removeNode('n2', patient);
    const node = await cluster.addNode(undefined, patient);

    await ended;
    const changes = client.watch('k', { node });
    await client.set('k', 1, { node });
    t.like((await changes.next()).value, { changes: [{ value: 1 }] });
    await t.throwsAsync(client.get('k', { node: 'n2' }), { code: 'RAFT_UNKNOWN_NODE' });
  },
);

soak(
  'after a resize from three to five nodes, an existing client does not read from a deposed leader',
  async (t) => {
    await using cluster = await createCluster(usual);
    await using reader = await connect(await cluster.port());
    await cluster.set('k', 'old');
    t.is(await reader.get('k'), 'old');
    const ids = await cluster.resize(5, patient);
    const leader = await cluster.waitForLeader(patient);
    const follower = ids.find((id) => id !== leader) as string;

    await cluster.pause([leader, follower]);
    await cluster.set('k', 'new');

    t.is(await reader.get('k'), 'new');
  },
);

soak(
  'a thread that calls peek() in a tight loop sees no stale value while the members change',
  async (t) => {
    await using cluster = await createCluster({ ...usual, threads: 2 });
    const words = new Int32Array(new SharedArrayBuffer(8));
    const fixture = new URL('../cluster/fixtures/peeking-thread.ts', import.meta.url);
    const thread = new Worker(fixture, { workerData: { port: await cluster.port(), words } });
    t.teardown(() => thread.terminate());
    await once(thread, 'message');
    const write = async (): Promise<void> => {
      while (Atomics.load(words, 1) === 0)
        Atomics.store(words, 0, await cluster.increment('count'));
    };
    const writing = write();
    const report = once(thread, 'message');

    for (const size of [5, 2, 4, 1, 3]) {
      await cluster.resize(size, patient);
      await cluster.replaceNode(await cluster.waitForLeader(patient), patient);
    }

    Atomics.store(words, 1, 1);
    await writing;
    const [{ read, stale }] = (await report) as [Peeked];
    t.deepEqual(stale, []);
    t.true(read > 0);
  },
);
