/**
 * Tests the client during membership changes, in which a new node may reuse the actor id and the
 * slot (position in the member table) of a removed one. A call is pinned if its `node` option names
 * the node to use. `error.settle()` asks the nodes whether a failed write was applied. A learner is
 * a member that receives the log but does not vote. A stale read (`consistency: 'stale'`) may be
 * served by any node, even one that lags.
 */
import test from 'ava';
import type { RaftError } from '../../src/base/errors.ts';
import { createMemberTable, publishMembership } from '../../src/base/memory/member-table.ts';
import { Routing } from '../../src/client/routing/routing.ts';
import { reactions, ready, writes } from './conversation.ts';
import type { FakeCluster } from './fake-cluster.ts';
import { messageOf, watch } from './watch.ts';

const fourth = { id: 'n4', actor: 4, slot: 3 };

/** Replaces a node with n4, which reuses its slot, actor id and incarnation number. */
function replace(cluster: FakeCluster, id: string): void {
  cluster.add({ ...cluster.remove(id), id: 'n4' })();
}

test('a write applied by a removed node is retried elsewhere immediately and takes effect once', async (t) => {
  await using cluster = await ready();
  reactions(cluster, 'lose-response');
  const call = watch(cluster.client.increment('count'));
  await cluster.settle();

  replace(cluster, 'n1');
  cluster.client.turn();
  await cluster.settle();

  t.is(call.value, 1);
  t.deepEqual(writes(cluster), ['n1 2+1', 'n2 2+1']);
});

test('a call pinned to a removed node fails, and never reaches the node that reuses its slot', async (t) => {
  await using cluster = await ready();
  reactions(cluster, 'lose-response');
  const sent = watch(cluster.client.set('k', 1, { node: 'n2' }));
  await cluster.settle();
  const unsent = watch(cluster.client.set('k', 2, { node: 'n2' }));

  replace(cluster, 'n2');
  const late = watch(cluster.client.set('k', 3, { node: 'n2' }));
  await cluster.settle();

  t.deepEqual(
    [sent.summary, unsent.summary, late.summary],
    ['RAFT_NODE_DOWN unknown', 'RAFT_NODE_DOWN rejected', 'RAFT_UNKNOWN_NODE rejected'],
  );
  t.is(
    messageOf(sent),
    "n2 was removed from the cluster. No other node was tried, because the call's 'node' option selects this one.",
  );
  t.deepEqual(writes(cluster), ['n2 1+1']);
});

test('a pinned call and watch fail when their node is removed, even if a new node has the same name', async (t) => {
  await using cluster = await ready();
  cluster.reaction = () => 'lose';
  cluster.add(fourth)();
  const changes = watch(cluster.client.watch('k', { node: 'n4' }).next());
  const call = watch(cluster.client.get('first', { node: 'n4' }));
  await cluster.settle();

  cluster.add({ ...cluster.remove('n4'), actor: 5 })();
  await cluster.settle();

  t.deepEqual([call.summary, changes.summary], new Array(2).fill('RAFT_NODE_DOWN rejected'));
});

test('error.settle() asks another node for the outcome of a write pinned to a removed node', async (t) => {
  await using cluster = await ready();
  reactions(cluster, 'lose-response');
  const call = watch(cluster.client.set('k', 1, { node: 'n2' }));
  await cluster.settle();
  cluster.remove('n2');
  await cluster.settle();

  const settled = watch((call.error as RaftError).settle());
  await cluster.settle();

  t.is(settled.value?.done, true);
});

test('a call and a watch pinned to a new node wait until the client is connected to it', async (t) => {
  await using cluster = await ready();
  cluster.reaction = () => 'lose';
  const link = cluster.add(fourth);
  const changes = watch(cluster.client.watch('k', { node: 'n4' }).next());
  const call = watch(cluster.client.get('first', { node: 'n4' }));
  await cluster.advance(20);
  t.deepEqual([call.summary, changes.summary, cluster.requests], ['pending', 'pending', []]);

  link();
  await cluster.advance(20);
  const kinds = new Set(cluster.requests.map(({ node }) => node));
  t.deepEqual([...kinds], ['n4']);
  t.true(cluster.requests.length >= 2);

  cluster.remove('n4');
  await cluster.settle();
  t.deepEqual([call.summary, changes.summary], new Array(2).fill('RAFT_NODE_DOWN rejected'));
  t.is(cluster.client.counters.readers, 0);
});

test('when the client connects to a new node, it tells that node which old revisions it still needs', async (t) => {
  await using cluster = await ready();
  using _hold = cluster.client.hold(0);
  await cluster.advance(100);
  const link = cluster.add(fourth);
  await cluster.settle();

  link();
  cluster.client.turn();
  await cluster.settle();

  t.is(cluster.node('n4').holdFrames, 1);
});

test('without a leader, a stale read goes to a voter, not to a new and possibly empty learner (etcd #10537)', async (t) => {
  await using cluster = await ready();
  replace(cluster, 'n1');

  const call = watch(cluster.client.get('first', { consistency: 'stale' }));
  await cluster.settle();

  t.is(call.value, 0);
  t.like(cluster.requests, [{ node: 'n2' }]);
});

test('during a membership change, hasLivingMajority is true only if majorities of both the old and the new voters are running', (t) => {
  const table = createMemberTable([...'abcde'].map((id, actor) => ({ id, actor })));
  let living = '';
  const incarnation = (actor: number): number => Number(living.includes('abcde'.charAt(actor)));
  const routing = new Routing(table, { incarnation }, () => true);
  const cases = [
    ['abc', '', 'ab', true],
    ['abc', '', 'ade', false],
    ['ade', 'abc', 'abc', false],
    ['ade', 'abc', 'ade', false],
    ['ade', 'abc', 'abd', true],
  ] as const;

  for (const [voters, outgoing, running, expected] of cases) {
    const configuration = { voters: [...voters], outgoing: [...outgoing], learners: [] };
    publishMembership(table.memory, { members: table.all, configuration });
    living = running;

    t.is(routing.hasLivingMajority, expected, `${voters} ${outgoing} ${running}`);
  }
});
