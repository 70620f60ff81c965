/**
 * Tests `crash(who, { announce: false })`, after which the other nodes are not notified, so that
 * only an election timeout can start an election.
 */
import test from 'ava';
import { type Cluster, createCluster } from '../../../src/index.ts';
import { simulate } from '../../../src/lab/test/index.ts';
import { quiescence } from '../quiescence.ts';

/** No election timeout expires during a test. */
const electionTimeout = { minMs: 3_600_000, maxMs: 7_200_000 };

/**
 * Returns the nodes' terms. A node handles calls in order, so it has seen any crash notification.
 */
async function termsOf(cluster: Cluster): Promise<number[]> {
  await cluster.metrics();
  await cluster.set('probe', 1, { timeoutMs: 30 }).catch(() => undefined);
  await cluster.metrics();
  return [...new Set(cluster.status().nodes.map(({ currentTerm }) => currentTerm))];
}

for (const threads of [0, 1, 3]) {
  for (const restart of [false, true]) {
    const title = `threads: ${threads}, restart: ${restart}`;

    test(`no node starts an election before its timeout (${title})${threads ? ' @slow' : ''}`, async (t) => {
      await using cluster = await createCluster({ size: 3, threads, electionTimeout });
      await cluster.set('k', 1);
      const started = restart && cluster.once('node-started');

      await cluster.crash('leader', { announce: false, restart });
      await started;

      t.deepEqual(await termsOf(cluster), [1]);
      t.is(cluster.status().leaderId, undefined);
    });
  }
}

test('after an unannounced crash and a restart, a normal crash of the same node is still announced', async (t) => {
  await using cluster = await createCluster({ size: 3, threads: 0, electionTimeout });
  await cluster.set('k', 1);
  await cluster.crash('n2', { announce: false, restart: false });
  await cluster.crash('n2', { announce: false, restart: false });
  await cluster.restart('n2');
  await cluster.transferLeadership('n2');

  await cluster.crash('n2', { restart: false });

  t.not(await cluster.waitForLeader({ afterTerm: 2 }), 'n2');
});

test('crashing a node again while it restarts does not announce its earlier unannounced crash @slow', async (t) => {
  await using cluster = await createCluster({ size: 3, threads: 3, electionTimeout });
  await cluster.set('k', 1);
  await cluster.crash('n1', { announce: false, restart: false });
  const starting = cluster.restart('n1').catch(() => undefined);
  await new Promise(setImmediate);

  await cluster.crash('n1', { restart: false });
  await starting;

  t.deepEqual(await termsOf(cluster), [1]);
});

test('an idle cluster detects an unannounced leader crash without any client call @slow', async (t) => {
  await using cluster = await createCluster({ size: 3, threads: 0 });
  for (const restart of [true, false]) {
    await quiescence(cluster);
    const elected = cluster.once('leader-elected', { signal: AbortSignal.timeout(60_000) });

    await cluster.crash('leader', { announce: false, restart });

    await t.notThrowsAsync(elected);
  }
});

test('increments around an unannounced crash all succeed and are applied exactly once @slow', async (t) => {
  await using cluster = await createCluster({ size: 3, requestTimeoutMs: 60_000 });
  await cluster.set('n', 0);
  const calls = () => Array.from({ length: 50 }, () => cluster.increment('n'));

  for (const restart of [true, false]) {
    const before = calls();
    await cluster.crash('leader', { announce: false, restart });
    await Promise.all([...before, ...calls(), cluster.get('n')]);
  }

  t.is(await cluster.get('n'), 200);
});

test('a link delay slows a read with the node option, but not a plain read from shared memory', async (t) => {
  await using cluster = await createCluster({ size: 3, threads: 0, electionTimeout });
  await cluster.set('k', 1);
  const node = await cluster.waitForLeader();
  await cluster.get('k');
  cluster.link({ delayMs: 60_000 });

  t.is(await cluster.get('k'), 1);
  await t.throwsAsync(cluster.get('k', { node, timeoutMs: 20 }), { code: 'RAFT_TIMEOUT' });
});

test.serial(
  'in simulate(), failover after an unannounced crash takes an election timeout @slow',
  async (t) => {
    const shortestMs = async (announce: boolean): Promise<number> => {
      const times: number[] = [];
      await simulate({ seeds: 8, faults: [], checkRepeat: false }, async ({ cluster, seed }) => {
        await cluster.set('k', 1);
        if (seed % 4 < 2) await new Promise((resolve) => setTimeout(resolve, 2_000));
        const beganMs = Date.now();
        await cluster.crash('leader', { announce, restart: seed % 2 === 0 });
        await cluster.set('k', 2);
        times.push(Date.now() - beganMs);
      });
      return Math.min(...times);
    };

    // The shortest timeout is 150 ms, and the last heartbeat is at most 50 ms old.
    t.true((await shortestMs(false)) >= 100);
    t.true((await shortestMs(true)) < 100);
  },
);
