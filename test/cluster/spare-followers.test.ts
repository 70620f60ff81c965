/**
 * Tests that a real cluster sends entries in bulk to a follower that no majority needs, unless its
 * network is configured. `lab/sim/spare-followers.test.ts` checks the exact limits.
 */
import test from 'ava';
import { type Cluster, createCluster } from '../../src/index.ts';

const writes = 50;

/** Makes sequential writes, and returns the fewest messages that the leader sent to a follower. */
async function fewestMessages(cluster: Cluster): Promise<number> {
  const leader = await cluster.waitForLeader();
  const sent = () => cluster.traffic().filter(({ source }) => source === leader);
  const before = sent();
  for (let at = 0; at < writes; at += 1) await cluster.set('k', at);
  await cluster.waitForConverged();
  return Math.min(...sent().map(({ messages }, at) => messages - before[at].messages));
}

const patient = { electionTimeout: { minMs: 5_000, maxMs: 10_000 }, heartbeatMs: 500 };

test.serial('one follower gets fewer messages than there are sequential writes', async (t) => {
  await using cluster = await createCluster({ ...patient, threads: 0 });
  const signal = AbortSignal.timeout(60_000);
  // The leader starts to hold entries back at one of its ticks. No event reports that, so repeat.
  while (!signal.aborted && (await fewestMessages(cluster)) >= writes);
  t.false(signal.aborted);
});

test.serial(
  'with a configured network, every follower gets a message for each write',
  async (t) => {
    await using cluster = await createCluster({ ...patient, threads: 0 });
    using _delay = cluster.link({ delayMs: 1 });
    await fewestMessages(cluster);

    t.true((await fewestMessages(cluster)) >= writes);
  },
);
