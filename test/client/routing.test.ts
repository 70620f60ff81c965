/**
 * Tests how the client chooses a node, follows leader hints and avoids unresponsive nodes. A write
 * is pinned if its `node` option names the node to use. A leader hint is a node's message that
 * tells a client which node is the leader.
 */
import test from 'ava';
import { isRegistration, reactions, ready, writes } from './conversation.ts';
import { messageOf, watch } from './watch.ts';

test('a rejection that names the leader redirects the request immediately', async (t) => {
  await using cluster = await ready();
  reactions(cluster, { refuse: 'not-leader', leader: 'n3' });

  const call = watch(cluster.client.set('k', 1));
  await cluster.settle();

  t.is(call.summary, 'done');
  t.deepEqual(writes(cluster), ['n1 2+1', 'n3 2+1']);
  t.is(cluster.client.leaderId, 'n3');
});

test('the client backs off if two nodes each name the other as the leader', async (t) => {
  await using cluster = await ready();
  cluster.reaction = ({ node }) => ({ refuse: 'not-leader', leader: node === 'n1' ? 'n2' : 'n1' });

  const call = watch(cluster.client.set('k', 1));
  await cluster.advance(1_000);

  const rounds = cluster.requests.length;
  t.true(rounds > 5 && rounds < 40, `${rounds} attempts in a second`);
  cluster.reaction = () => 'respond';
  await cluster.advance(200);
  t.is(call.summary, 'done');
});

test('a client that cannot reach the leader waits only once, and then sends directly to other nodes', async (t) => {
  await using cluster = await ready();
  cluster.reaction = ({ node }) => (node === 'n1' ? 'lose' : 'respond');

  const first = watch(cluster.client.set('k', 1));
  await cluster.advance(495);
  t.is(first.summary, 'pending');
  await cluster.advance(10);
  t.is(first.summary, 'done');
  const second = watch(cluster.client.set('k', 2));
  await cluster.settle();
  t.is(second.summary, 'done');
});

test('an unresponsive leader is retried with only one request at a time, and is used normally once it responds again', async (t) => {
  await using cluster = await ready();
  cluster.reaction = ({ node }) => (node === 'n1' ? 'lose' : 'respond');
  void cluster.client.set('k', 1);
  await cluster.advance(1_600);
  cluster.requests.length = 0;

  const probe = watch(cluster.client.set('probe', 1));
  await cluster.settle();
  const other = watch(cluster.client.set('other', 1));
  await cluster.settle();
  t.deepEqual([probe.summary, other.summary], ['pending', 'done']);
  await cluster.advance(510);
  t.is(probe.summary, 'done');
  await cluster.advance(1_000);
  cluster.reaction = () => 'respond';
  void cluster.client.set('again', 1);
  await cluster.settle();
  void cluster.client.set('again', 2);
  await cluster.settle();

  t.deepEqual(
    cluster.requests.map(({ node }) => node),
    ['n1', 'n2', 'n2', 'n1', 'n1'],
  );
});

test('the client ignores a higher term that names no leader, and a leader hint from an older term', async (t) => {
  await using cluster = await ready();

  cluster.node('n3').hint(undefined, 99);
  await cluster.settle();

  t.is(cluster.client.leaderId, 'n1');
  cluster.node('n2').hint('n2', 2);
  await cluster.settle();
  t.is(cluster.client.leaderId, 'n2');
  cluster.node('n1').hint('n1', 1);
  await cluster.settle();
  t.is(cluster.client.leaderId, 'n2');
});

test('a pinned write is retried only on its own node, until it times out', async (t) => {
  await using cluster = await ready();
  cluster.reaction = (request) =>
    isRegistration(request) ? 'respond' : { refuse: 'not-leader', leader: 'n1' };

  const call = watch(cluster.client.set('k', 1, { node: 'n2', timeoutMs: 400 }));
  await cluster.advance(410);

  t.is(call.summary, 'RAFT_TIMEOUT rejected');
  t.true(cluster.requests.length > 3);
  t.deepEqual(new Set(cluster.requests.map(({ node }) => node)), new Set(['n2']));
});

test('a pinned write fails immediately if its node is down or dies during the write', async (t) => {
  await using cluster = await ready();
  cluster.node('n3').die();
  reactions(cluster, 'lose-response');

  const down = watch(cluster.client.set('k', 1, { node: 'n3' }));
  const dies = watch(cluster.client.set('k', 1, { node: 'n2' }));
  await cluster.settle();
  t.is(down.summary, 'RAFT_NODE_DOWN rejected');
  t.is(dies.summary, 'pending');
  cluster.node('n2').die();
  cluster.client.peerDown();
  await cluster.settle();

  t.is(dies.summary, 'RAFT_NODE_DOWN unknown');
  t.regex(messageOf(dies), /n2 went down before it responded/);
});

test('a write is retried elsewhere if its node is stopping, even if that node names itself as the leader', async (t) => {
  await using cluster = await ready();
  reactions(cluster, { refuse: 'stopping', leader: 'n1' });

  void cluster.client.set('k', 1);
  await cluster.advance(20);

  t.deepEqual(writes(cluster), ['n1 2+1', 'n2 2+1']);
});

test("a follower's leader hint does not override the hint that the leader sent about itself", async (t) => {
  await using cluster = await ready();
  reactions(cluster, { refuse: 'not-leader', leader: 'n3' });

  void cluster.client.set('k', 1, { node: 'n2' });
  await cluster.advance(20);

  t.is(cluster.client.leaderId, 'n1');
});

test('a rejected pinned write backs off before it retries its node, even if the rejection names a leader', async (t) => {
  await using cluster = await ready();
  reactions(cluster, { refuse: 'not-leader', leader: 'n1' });

  const call = watch(cluster.client.set('k', 1, { node: 'n2' }));
  await cluster.settle();
  t.deepEqual(writes(cluster), ['n2 1+1']);
  await cluster.advance(10);

  t.is(call.summary, 'done');
});

test('a pinned write fails with RAFT_NODE_DOWN instead of being resent after its node restarts', async (t) => {
  await using cluster = await ready();
  reactions(cluster, 'lose');
  const call = watch(cluster.client.set('k', 1, { node: 'n2' }));
  await cluster.settle();

  cluster.node('n2').die();
  cluster.node('n2').start();
  await cluster.advance(10);

  t.is(call.summary, 'RAFT_NODE_DOWN unknown');
});

test('unresponsive nodes are retried if the only node that responds knows no leader', async (t) => {
  await using cluster = await ready();
  const refusal = { refuse: 'no-leader' };
  cluster.reaction = ({ node }) => (node === 'n1' ? refusal : 'lose');
  const call = watch(cluster.client.set('k', 1));
  await cluster.advance(1_500);

  cluster.reaction = ({ node }) => (node === 'n1' ? refusal : 'respond');
  await cluster.advance(2_000);

  t.is(call.summary, 'done');
});

test('an empty setMany() with the once option is resent after a node has rejected it', async (t) => {
  await using cluster = await ready();
  reactions(cluster, { refuse: 'no-leader' });

  const call = watch(cluster.client.setMany([], { once: { session: 's', serial: 1 } }));
  await cluster.advance(200);

  t.is(call.summary, 'done');
  t.deepEqual(
    cluster.requests.map(({ kind }) => kind),
    ['read', 'read'],
  );
});
