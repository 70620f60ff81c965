/**
 * Tests node faults that select the leader, such as `crash('leader')`. They wait for an election,
 * but only if one can succeed.
 */
import test from 'ava';
import { type Cluster, type ClusterOptions, createCluster } from '../../../src/index.ts';
import { until } from '../../support/until.ts';

const noLeader = { code: 'RAFT_NO_LEADER' };
/** Longer than a test may take. */
const requestTimeoutMs = 3_600_000;

/** Three nodes that run, and have no leader until they are healed. */
async function leaderless(options: ClusterOptions = {}): Promise<Cluster> {
  const nodes = ['n1', 'n2', 'n3'];
  const cluster = await createCluster({ nodes, threads: 0, requestTimeoutMs, ...options });
  cluster.rule({ effect: { kind: 'drop' } });
  await cluster.restart('all');
  return cluster;
}

test('during an election, crash, pause, restart and disk wait for the new leader and then apply to it', async (t) => {
  await using cluster = await leaderless();
  const elected: string[] = [];
  cluster.on('leader-elected', ({ nodeId }) => elected.push(nodeId));
  const faults = [
    () => cluster.crash('leader'),
    () => cluster.pause(['minority with the leader']),
    () => cluster.restart('leader'),
    // Without a `dataDir`, this is rejected with an error that names the selected node.
    () => cluster.disk('leader', {}).catch(({ details }) => [details.nodeId]),
  ];

  for (const fault of faults) {
    elected.length = 0;
    t.is(cluster.status().leaderId, undefined);
    const hitting = fault();
    cluster.heal();
    const [victim, ...others] = await hitting;

    t.deepEqual(others, []);
    await until(() => elected.includes(victim));
    cluster.rule({ effect: { kind: 'drop' } });
    await cluster.restart('all');
  }
});

test('if the leader is known, pause() takes effect synchronously', async (t) => {
  await using cluster = await createCluster({ size: 1 });
  await cluster.waitForLeader();

  const pausing = cluster.pause('leader');

  t.is(cluster.status().nodes[0]?.state, 'paused');
  t.deepEqual(await pausing, ['n1']);
});

test('without a running, connected majority, a fault on the leader fails with RAFT_NO_LEADER instead of waiting', async (t) => {
  await using cluster = await leaderless();

  const waiting = t.throwsAsync(cluster.crash('leader'), noLeader);
  await Promise.all([cluster.pause('n1'), cluster.crash('n2', { restart: false })]);
  await waiting;
  await t.throwsAsync(cluster.restart('majority without the leader'), noLeader);

  await cluster.restart('all');
  cluster.partition({ kind: 'one-way', from: ['n1', 'n2'], to: ['n2', 'n3'] });
  await t.throwsAsync(cluster.pause('leader'), noLeader);
});

test('waiting for a leader fails after the request timeout', async (t) => {
  await using cluster = await leaderless({ requestTimeoutMs: 30 });

  await t.throwsAsync(cluster.crash('leader'), { ...noLeader, message: /within 30 ms/ });

  t.true(cluster.status().nodes.every(({ state }) => state === 'running'));
});

test('waiting for a leader is cancelled when the cluster closes', async (t) => {
  await using cluster = await leaderless();

  const waiting = t.throwsAsync(cluster.crash('leader'), { code: 'RAFT_STOPPED' });
  await cluster.close();

  await waiting;
});

test("an unknown node, a node named 'leader' and the role 'followers' do not wait for an election", async (t) => {
  await using cluster = await leaderless({ nodes: ['a', 'b', 'leader'] });

  await t.throwsAsync(cluster.crash(['minority with the leader', 'n9']), {
    code: 'RAFT_UNKNOWN_NODE',
  });
  t.deepEqual(await cluster.pause('leader'), ['leader']);
  t.deepEqual(await cluster.pause('followers'), ['a', 'b', 'leader']);
});
