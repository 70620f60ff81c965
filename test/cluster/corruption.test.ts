/**
 * Tests the corruption check, which periodically compares hashes of the nodes' data, and stops a
 * node that has diverged from the majority.
 */
import { join } from 'node:path';
import test from 'ava';
import { type Cluster, createCluster } from '../../src/index.ts';
import { balsaHere } from '../cli/in-process.ts';
import { directoryOf } from '../support/directory.ts';
import { until } from '../support/until.ts';

let modules = 0;

function optionsOf(others: object = {}) {
  const url = `./fixtures/sum-machine.ts?version=1&module=${++modules}`;
  return {
    stateMachine: new URL(url, import.meta.url),
    threads: 0,
    corruptionCheckMs: 20,
    ...others,
  };
}

/**
 * Makes `wrong` nodes diverge, starting with the leader, and writes until `events` are reported.
 */
async function damage(cluster: Cluster, { wrong, events, isStopped = true }) {
  const seen = [];
  // Until the healthy nodes' digests arrive, a divergence may be reported without a majority.
  cluster.on('node-diverged', (event) => event.isStopped === isStopped && seen.push(event));
  await cluster.submit({ wrong });
  while (seen.length < events) await cluster.increment('writes');
  return seen;
}

test.serial(
  'a diverged leader is stopped, serves no reads and cannot restart, but can be replaced',
  async (t) => {
    await using cluster = await createCluster(optionsOf());
    const node = await cluster.waitForLeader();

    const [event] = await damage(cluster, { wrong: 1, events: 1 });

    t.like(event, { nodeId: node, isStopped: true });
    t.is(await cluster.query('sum'), 0);
    await t.throwsAsync(cluster.get('writes', { node, consistency: 'stale', timeoutMs: 100 }));
    await t.throwsAsync(cluster.restart(node), { code: 'RAFT_STORAGE_CORRUPT' });
    t.true((await cluster.prometheus()).includes(`balsa_node_diverged{node="${node}"} 1`));
    await cluster.replaceNode(node);
    await cluster.waitForConverged();
    t.is((await cluster.metrics()).divergedNodes, 0);
  },
);

test.serial('two diverged nodes out of five are both stopped', async (t) => {
  await using cluster = await createCluster(optionsOf({ size: 5 }));

  await damage(cluster, { wrong: 2, events: 2 });

  t.is(cluster.status().nodes.filter(({ state }) => state === 'running').length, 3);
  t.is(await cluster.query('sum'), 0);
});

test.serial(
  'a divergence on disk is detected at startup, and the node stays down until it is rebuilt @slow',
  async (t) => {
    const dataDir = directoryOf(t);
    const options = optionsOf({ dataDir, corruptionCheckMs: 0 });
    const status = async () => (await balsaHere(['status', '--data-dir', dataDir])).stdout;
    {
      await using unchecked = await createCluster(options);
      await unchecked.submit({ wrong: 1 });
    }
    const checked = await createCluster({ ...options, threads: 3, corruptionCheckMs: 86_400_000 });
    await until(() => checked.status().nodes.some(({ failure }) => failure));
    const { id } = checked.status().nodes.find(({ isDiverged }) => isDiverged);
    t.regex(await status(), new RegExp(`is running and unhealthy.*${id} has diverged`, 's'));
    await checked.close();
    t.regex(await status(), new RegExp(`is closed and unhealthy.*${id} has diverged`, 's'));
    {
      await using later = await createCluster(options);
      t.like(
        later.status().nodes.find((node) => node.id === id),
        { state: 'down', isDiverged: true },
      );
    }

    const paths = [...new Set([id, 'n1', 'n2', 'n3'])].map((name) => join(dataDir, name));
    t.is((await balsaHere(['log', 'rebuild', ...paths])).stderr, '');

    await using repaired = await createCluster(options);
    t.is(await repaired.query('sum', { node: id }), 0);
  },
);

test.serial(
  'if no majority agrees on one state, all nodes are reported as diverged but keep running @slow',
  async (t) => {
    const [dataDir, file] = [directoryOf(t), join(directoryOf(t), 'export')];
    await using cluster = await createCluster(optionsOf({ dataDir }));

    const events = await damage(cluster, { wrong: 3, events: 3, isStopped: false });

    t.deepEqual(events.map(({ nodeId }) => nodeId).sort(), cluster.nodes);
    t.true(cluster.status().nodes.every(({ state }) => state === 'running'));
    t.regex(
      (await balsaHere(['status', '--data-dir', dataDir])).stdout,
      /no majority agrees on one state/,
    );
    await cluster.exportSnapshot(file);
    await using restored = await createCluster(optionsOf({ restoreFrom: file }));
    await restored.waitForConverged();
  },
);

test.serial(
  'compaction, restarts, snapshots and a new node cause no false alarm @slow',
  async (t) => {
    await using cluster = await createCluster(
      optionsOf({ entryBytesMax: 2 ** 17, checkpointBytes: 2 ** 19 }),
    );
    let writes = 0;
    const steps = [
      () => cluster.restart('n2'),
      () => cluster.addNode(),
      () => cluster.restart('n1'),
    ];

    for (const step of [() => {}, ...steps]) {
      await step();
      const { corruptionChecks } = await cluster.metrics();
      while ((await cluster.metrics()).corruptionChecks < corruptionChecks + 3) {
        const { revision } = await cluster.set(`${++writes % 50}`, 'x'.repeat(20_000), {
          ttlMs: 200,
        });
        await cluster.compact(revision);
      }
    }

    t.is((await cluster.metrics()).divergedNodes, 0);
  },
);
