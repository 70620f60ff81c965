/**
 * Tests `transferLeadership()` to a node that is down, unreachable or behind (dissertation §3.10).
 */
import test from 'ava';
import { type Cluster, createCluster } from '../../../src/index.ts';
import { hangMs } from '../../support/hang.ts';

/** No election timeout expires during a test, so a transfer in progress would block all writes. */
const patient = { threads: 0, electionTimeout: { minMs: 3_600_000, maxMs: 7_200_000 } };
const limit = { timeoutMs: hangMs };

async function followerOf(cluster: Cluster): Promise<string> {
  await cluster.set('k', 1, limit);
  return cluster.nodes.find((id) => id !== cluster.leaderId) as string;
}

test('a transfer to a node that is down fails with RAFT_NODE_DOWN, and does not block writes', async (t) => {
  await using cluster = await createCluster(patient);
  const nodeId = await followerOf(cluster);
  await cluster.crash(nodeId, { restart: false });

  const error = await t.throwsAsync(cluster.transferLeadership(nodeId));

  t.like(error, { code: 'RAFT_NODE_DOWN', details: { outcome: 'rejected', nodeId } });
  await t.notThrowsAsync(cluster.set('k', 2, limit));
});

test('a transfer fails with RAFT_NODE_DOWN if its target crashes', async (t) => {
  await using cluster = await createCluster(patient);
  const to = await followerOf(cluster);
  await cluster.pause(to);
  const transfer = t.throwsAsync(cluster.transferLeadership(to), { code: 'RAFT_NODE_DOWN' });

  await cluster.crash(to, { restart: false });

  await transfer;
});

for (const fault of ['pause', 'isolate']) {
  test(`after ${fault}() of the target, a transfer is abandoned after one election timeout and writes resume`, async (t) => {
    const electionTimeout = { minMs: 60, maxMs: 120 };
    await using cluster = await createCluster({ threads: 0, electionTimeout, heartbeatMs: 15 });
    const nodeId = await followerOf(cluster);
    await cluster[fault](nodeId);

    const error = await t.throwsAsync(cluster.transferLeadership(nodeId), {
      code: 'RAFT_TIMEOUT',
      message: /was abandoned, because n\d did not take over within an election timeout/,
    });

    t.like(error, { details: { outcome: 'unknown', nodeId } });
    await t.notThrowsAsync(cluster.set('k', 2, limit));
  });
}

test('a transfer that exceeds timeoutMs fails with RAFT_TIMEOUT, and the message gives the timeout', async (t) => {
  await using cluster = await createCluster(patient);
  const to = await followerOf(cluster);
  await cluster.pause('leader');

  await t.throwsAsync(cluster.transferLeadership(to, { timeoutMs: 50 }), {
    code: 'RAFT_TIMEOUT',
    message: `Timed out after 50 ms waiting for ${to} to become the leader.`,
  });
});

test('writes continue while the target of a transfer is catching up', async (t) => {
  await using cluster = await createCluster(patient);
  const to = await followerOf(cluster);
  const held = cluster.rule({ between: { to }, effect: { kind: 'hold' } });
  await cluster.set('missed', 1, limit);

  const transfer = cluster.transferLeadership(to, limit);
  await cluster.metrics();
  await cluster.set('meanwhile', 1);
  held.release();
  await transfer;

  t.is(cluster.leaderId, to);
});

test('writes continue while the target of a transfer is behind and paused', async (t) => {
  await using cluster = await createCluster(patient);
  const to = await followerOf(cluster);
  await cluster.pause(to);
  await cluster.set('missed', 1, limit);

  const transfer = cluster.transferLeadership(to, limit);
  await cluster.metrics();
  await cluster.set('meanwhile', 1);
  await cluster.resume(to);
  await transfer;

  t.is(cluster.leaderId, to);
});

test('a transfer continues with the next leader if the first one is replaced', async (t) => {
  await using cluster = await createCluster(patient);
  const to = await followerOf(cluster);
  const next = cluster.nodes.find((id) => id !== cluster.leaderId && id !== to) as string;
  await cluster.get('k', { ...limit, node: to });
  const held = cluster.rule({ between: { to }, effect: { kind: 'hold' } });

  const transfer = cluster.transferLeadership(to);
  await cluster.metrics();
  await cluster.transferLeadership(next, limit);
  held.release();
  await transfer;

  t.is(cluster.leaderId, to);
});

test('a transfer waits for a node that restarts automatically', async (t) => {
  await using cluster = await createCluster(patient);
  const to = await followerOf(cluster);
  await cluster.crash(to);

  await cluster.transferLeadership(to, limit);

  t.is(cluster.leaderId, to);
});
