/** Tests the basics of a real cluster: elections, reads and writes, events, status and waits. */

import { setEnvironmentData } from 'node:worker_threads';
import { deletion } from '../../src/api/basic-store.ts';
import { createCluster } from '../../src/index.ts';
import { soak, test } from '../support/soak.ts';
import { until } from '../support/until.ts';

const quick = { electionTimeout: { minMs: 100, maxMs: 200 }, heartbeatMs: 30 };

test.serial('three nodes elect a leader and serve set and get at each of them', async (t) => {
  await using cluster = await createCluster(quick);
  const leader = await cluster.waitForLeader();

  t.true(cluster.nodes.includes(leader));
  for (const node of cluster.nodes) {
    const { index } = await cluster.set(`at ${node}`, { by: node }, { node });
    t.true(index > 0);
  }
  for (const node of cluster.nodes) {
    for (const other of cluster.nodes) {
      t.deepEqual(await cluster.get(`at ${other}`, { node }), { by: other });
    }
  }
  t.is(await cluster.get('nobody wrote this'), undefined);
});

soak(
  'a leader is elected without waiting for the election timeout, both at startup and after a crash',
  async (t) => {
    await using cluster = await createCluster({
      electionTimeout: { minMs: 600_000, maxMs: 1_200_000 },
    });
    const patient = { timeoutMs: 60_000 };

    await cluster.set('k', 'at the start', patient);
    await cluster.crash(await cluster.waitForLeader(), { restart: false });

    t.is(await cluster.get('k', patient), 'at the start');
  },
);

test.serial(
  'cas and delete report whether they took effect, and setMany and getMany round-trip values',
  async (t) => {
    await using cluster = await createCluster({ ...quick, threads: 0 });

    t.true((await cluster.cas('k', undefined, 1)).succeeded);
    t.false((await cluster.cas('k', undefined, 2)).succeeded);
    t.true((await cluster.cas('k', 1, 2)).succeeded);
    t.is(await cluster.get('k'), 2);
    t.true((await cluster.delete('k')).existed);
    t.false((await cluster.delete('k')).existed);
    t.true((await cluster.cas('lock', undefined, 'mine')).succeeded);
    t.false((await cluster.cas('lock', 'yours', deletion)).succeeded);
    t.true((await cluster.cas('lock', 'mine', deletion)).succeeded);
    t.true((await cluster.cas('lock', undefined, 'yours')).succeeded);

    const first = await cluster.setMany([
      ['a', 'one'],
      ['b', new Map([['x', 1n]])],
      ['c', new Uint8Array([1, 2, 3])],
    ]);
    t.true(first.index > 0);
    t.deepEqual(await cluster.getMany(['a', 'b', 'c', 'd']), [
      'one',
      new Map([['x', 1n]]),
      new Uint8Array([1, 2, 3]),
      undefined,
    ]);
  },
);

for (const size of [1, 2, 5, 7]) {
  soak(
    `a ${size}-node cluster serves writes, and all nodes end up with the same hash of their data`,
    async (t) => {
      await using cluster = await createCluster({ ...quick, size });

      await Promise.all(Array.from({ length: 200 }, (_, at) => cluster.set(`k${at % 50}`, at)));
      const { lastApplied, digest } = await cluster.waitForConverged();

      t.true(lastApplied > 0);
      const inspections = await Promise.all(cluster.nodes.map((node) => cluster.inspect(node)));
      t.deepEqual(new Set(inspections.map((seen) => seen.digest)), new Set([digest]));
      t.deepEqual(new Set(inspections.map(({ keys }) => keys)), new Set([50]));
    },
  );
}

test.serial("reads with the consistency 'lease' or 'stale' return the written value", async (t) => {
  await using cluster = await createCluster({ ...quick, threads: 0 });
  const { index } = await cluster.set('k', 'v');
  await cluster.waitForApplied(index);
  const leader = await cluster.waitForLeader();

  t.is(await cluster.get('k', { consistency: 'lease', node: leader }), 'v');
  for (const node of cluster.nodes) {
    t.is(await cluster.get('k', { consistency: 'stale', node }), 'v');
  }
});

test.serial(
  'transferLeadership() makes the named node the leader (dissertation §3.10)',
  async (t) => {
    await using cluster = await createCluster({ ...quick, threads: 0 });
    const leader = await cluster.waitForLeader();
    await cluster.set('k', 1);
    const target = cluster.nodes.find((node) => node !== leader) as string;

    await cluster.transferLeadership(target);

    t.is(cluster.leaderId, target);
    await cluster.set('k', 2);
    t.is(await cluster.get('k'), 2);
    await t.throwsAsync(cluster.transferLeadership('n9'), { code: 'RAFT_UNKNOWN_NODE' });
  },
);

test.serial(
  'a leader crash emits node-down, followed by leader-elected and node-started',
  async (t) => {
    // On a busy machine a thread may take longer to end than a short election timeout.
    await using cluster = await createCluster({
      electionTimeout: { minMs: 10_000, maxMs: 20_000 },
    });
    const leader = await cluster.waitForLeader();
    const seen: string[] = [];
    using _ = cluster.onAny((event) => {
      seen.push('nodeId' in event ? `${event.kind} ${event.nodeId}` : event.kind);
    });

    const elected = cluster.once('leader-elected', { when: ({ nodeId }) => nodeId !== leader });
    const back = cluster.once('node-started', { when: ({ nodeId }) => nodeId === leader });
    await cluster.crash(await cluster.waitForLeader());
    const { nodeId, term } = await elected;
    const { incarnation } = await back;

    t.not(nodeId, leader);
    t.true(term > 1);
    t.is(incarnation, 2);
    t.true(seen.includes(`node-down ${leader}`));
    t.true(seen.indexOf(`leader-elected ${nodeId}`) > seen.indexOf(`node-down ${leader}`));
    t.true(seen.indexOf(`node-started ${leader}`) > seen.indexOf(`node-down ${leader}`));
  },
);

test.serial('status shows a paused node, and metrics count what happened @slow', async (t) => {
  await using cluster = await createCluster(quick);
  const leader = await cluster.waitForLeader();
  await cluster.set('k', 1);

  await cluster.pause(leader);
  const next = await cluster.waitForLeader({ among: cluster.nodes.filter((id) => id !== leader) });
  t.is(cluster.status().nodes.find(({ id }) => id === leader)?.state, 'paused');
  await cluster.set('k', 2);
  cluster.resume(leader);

  await cluster.waitForConverged();
  t.is(cluster.status().nodes.find(({ id }) => id === leader)?.state, 'running');
  const metrics = await cluster.metrics();
  t.true(metrics.elections >= 2);
  t.true((metrics.nodes[next]?.commandsApplied ?? 0) >= 2);
  t.true(metrics.rssBytes > 0);
});

test.serial('status() does not show a restarted node as the leader of its old term', async (t) => {
  // A node publishes its role only on a tick or a message, so slow ticks would expose a stale role.
  const slow = { tickMs: 200, heartbeatMs: 200, electionTimeout: { minMs: 400, maxMs: 600 } };
  await using cluster = await createCluster({ ...slow, size: 1 });
  await cluster.waitForLeader();
  const { currentTerm } = cluster.status();
  const back = cluster.once('node-started').then(() => cluster.status());

  await cluster.crash(await cluster.waitForLeader());
  const { nodes } = await back;

  t.false(nodes[0]?.role === 'leader' && nodes[0].currentTerm === currentTerm);
});

test.serial(
  'waitForApplied() rejects an unknown node, and times out if no node is running',
  async (t) => {
    await using cluster = await createCluster({ ...quick, threads: 0 });
    const { index } = await cluster.set('k', 1);

    await cluster.waitForApplied(index, { nodes: cluster.nodes });
    await t.throwsAsync(cluster.waitForApplied(index, { nodes: ['n9'] }), {
      code: 'RAFT_UNKNOWN_NODE',
    });
    await cluster.crash([...cluster.nodes], { restart: false });
    await t.throwsAsync(cluster.waitForApplied(index + 1, { timeoutMs: 20 }), {
      code: 'RAFT_TIMEOUT',
    });
  },
);

soak('a leadership transfer times out on schedule even if the leader hangs', async (t) => {
  const source = `import { getEnvironmentData } from 'node:worker_threads';
  export function createStateMachine() {
    return {
      apply() {},
      query() {
        const gate = getEnvironmentData('stands still');
        Atomics.store(gate, 0, 1);
        Atomics.wait(gate, 0, 1);
      },
      snapshot: () => new Uint8Array(),
      restore() {},
    };
  }`;
  const gate = new Int32Array(new SharedArrayBuffer(4));
  setEnvironmentData('stands still', gate);
  // The long timeout prevents an election while the leader hangs.
  const electionTimeout = { minMs: 600_000, maxMs: 1_200_000 };
  const stateMachine = new URL(`data:text/javascript,${encodeURIComponent(source)}`);
  await using cluster = await createCluster({ electionTimeout, stateMachine });
  const leader = await cluster.waitForLeader({ timeoutMs: 60_000 });
  const target = cluster.nodes.find((id) => id !== leader) as string;
  const still = cluster.query(0, { node: leader, consistency: 'stale', timeoutMs: 60_000 });
  await until(() => Atomics.load(gate, 0) === 1);

  await t.throwsAsync(cluster.transferLeadership(target, { timeoutMs: 100 }), {
    code: 'RAFT_TIMEOUT',
  });

  t.is(cluster.leaderId, leader);
  Atomics.store(gate, 0, 0);
  Atomics.notify(gate, 0);
  await still;
});
