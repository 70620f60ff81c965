/**
 * Tests that a cluster is not affected when the caller mutates an object that it passed or
 * received.
 */
import test from 'ava';
import { createCluster } from '../../src/index.ts';
import { virtually } from '../features/queue/helpers.ts';

test.serial('modifying the array of cluster.nodes does not affect the cluster', async (t) => {
  await using cluster = await createCluster({ threads: 0 });

  cluster.nodes.reverse().pop();

  t.deepEqual(cluster.nodes, ['n1', 'n2', 'n3']);
});

test.serial(
  'mutating the options after calling has() does not affect a read that is still pending @slow',
  async (t) => {
    await using cluster = await createCluster({ threads: 0 });
    const { revision } = await cluster.set('other', 0);
    await cluster.set('a', 1);
    await cluster.crash(cluster.nodes, { restart: false });
    const options = { timeoutMs: 60_000 };

    // This many reads exceed the read budget, so the last ones are delayed and must ask a node.
    const reads = Array.from({ length: 5_000 }, () => cluster.has('a', options));
    options.revision = revision;
    await cluster.restart(cluster.nodes);

    t.false((await Promise.all(reads)).includes(false));
  },
);

test.serial('modifying the array of sim.cluster.nodes does not affect a simulated cluster', (t) =>
  virtually(({ sim }) => {
    sim.cluster.nodes.reverse();

    t.deepEqual(sim.cluster.nodes, ['n1', 'n2', 'n3']);
  }),
);
