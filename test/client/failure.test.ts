/**
 * Tests how the client behaves when nodes fail permanently, for example because of a full disk. The
 * failure board is the shared memory in which such failures are published to clients. A stale read
 * (`consistency: 'stale'`) may be served by any node, even one that lags.
 */
import test from 'ava';
import { createMemberTable } from '../../src/base/memory/member-table.ts';
import { allocateFailures, FailureBoard } from '../../src/client/routing/failure-board.ts';
import { reactions, ready, writes } from './conversation.ts';
import type { FakeCluster } from './fake-cluster.ts';
import { causeCode, messageOf, watch } from './watch.ts';

const full = { code: 'RAFT_STORAGE_FAILED', message: 'ENOSPC: no space left' };

/** Fails nodes permanently, as a full disk would. */
function fail(cluster: FakeCluster, ...ids: readonly string[]): void {
  for (const nodeId of ids) {
    cluster.failures.set({ nodeId, ...full });
    cluster.node(nodeId).die();
  }
}

test('the failure board reports permanently failed nodes once no majority is possible', (t) => {
  const ids = ['n1', 'n2', 'n3', 'n4'];
  const members = createMemberTable(ids.map((id, at) => ({ id, actor: at + 1 })));
  const memory = allocateFailures(ids.length);
  const written = new FailureBoard(memory, members);
  const read = new FailureBoard(memory, members);

  written.set({ nodeId: 'n4', code: 'RAFT_STORAGE_LOST', message: 'gone' });
  t.is(read.lostMajority(), undefined);
  const long = {
    nodeId: 'n2',
    code: 'RAFT_STORAGE_FAILED',
    message: `two\nlines ${'é'.repeat(9_999)}`,
  };
  written.set(long);

  // Two of four nodes are not a majority (§5.1).
  const [second, fourth] = read.lostMajority() ?? [];
  t.deepEqual(fourth, { nodeId: 'n4', code: 'RAFT_STORAGE_LOST', message: 'gone' });
  t.is(second?.code, long.code);
  t.true((second?.message.length ?? 0) > 2_000);
  t.true(long.message.startsWith(second?.message ?? '?'));
  written.set({ nodeId: 'n2', code: 'RAFT_STORAGE_LOST', message: 'short' });
  t.is(read.lostMajority()?.[0]?.message, 'short');
  written.clear('n2');
  t.is(read.lostMajority(), undefined);
});

test('after a majority has failed permanently, calls are never sent, and fail promptly with RAFT_NO_QUORUM and the cause', async (t) => {
  await using cluster = await ready();
  fail(cluster, 'n1', 'n2');

  const calls = [
    watch(cluster.client.set('k', 1)),
    watch(cluster.client.get('k')),
    watch(cluster.client.set('k', 1, { node: 'n3' })),
    watch(cluster.client.get('k', { consistency: 'lease' })),
  ];
  await cluster.settle();
  // The rejection is delayed, so that a retry loop cannot starve the event loop.
  t.deepEqual([...new Set(calls.map(({ summary }) => summary))], ['pending']);
  await cluster.advance(10);

  for (const call of calls) {
    t.is(call.summary, 'RAFT_NO_QUORUM rejected');
    t.is(causeCode(call), 'RAFT_STORAGE_FAILED');
    t.regex(
      messageOf(call),
      /no majority, because n1, n2 failed\. .* never sent\. .* n1 failed with: ENOSPC/,
    );
  }
  t.deepEqual(cluster.requests, []);
  t.is(cluster.client.counters.pendingCalls, 0);
});

test('a write in flight when the majority fails permanently gets RAFT_NO_QUORUM with an unknown outcome', async (t) => {
  await using cluster = await ready();
  reactions(cluster, 'hold');
  const sent = watch(cluster.client.set('sent', 1));
  const read = watch(cluster.client.get('k'));
  await cluster.settle();
  t.is(sent.summary, 'pending');

  fail(cluster, 'n1', 'n2', 'n3');
  await cluster.advance(10);

  t.is(sent.summary, 'RAFT_NO_QUORUM unknown');
  t.true(['done', 'RAFT_NO_QUORUM rejected'].includes(read.summary));
});

test('a surviving node serves stale reads without a majority', async (t) => {
  await using cluster = await ready();
  fail(cluster, 'n1', 'n2');

  const read = watch(cluster.client.get('first', { consistency: 'stale' }));
  await cluster.advance(20);

  t.is(read.summary, 'done');
  t.is(read.value, 0);
  fail(cluster, 'n3');
  const late = watch(cluster.client.get('first', { consistency: 'stale' }));
  await cluster.advance(20);
  t.is(late.summary, 'RAFT_NO_QUORUM rejected');
});

test('restarted nodes serve calls again, even though earlier calls were rejected', async (t) => {
  await using cluster = await ready();
  fail(cluster, 'n1', 'n2');
  const refused = watch(cluster.client.set('k', 1));
  await cluster.advance(10);
  t.is(refused.summary, 'RAFT_NO_QUORUM rejected');

  cluster.failures.clear('n1');
  cluster.node('n1').start();
  const served = watch(cluster.client.set('k', 2));
  await cluster.advance(50);

  t.is(served.summary, 'done');
  t.is(writes(cluster).length, 1);
});

test('if all nodes crash without failing permanently, a call waits and succeeds after they restart', async (t) => {
  await using cluster = await ready();
  for (const { id } of cluster.nodes) cluster.node(id).die();
  const call = watch(cluster.client.set('k', 1));
  await cluster.advance(1_000);
  t.is(call.summary, 'pending');

  for (const node of cluster.nodes) node.start();
  await cluster.advance(200);

  t.is(call.summary, 'done');
});
