/**
 * Tests quiescence, in which an idle Raft cluster stops sending heartbeats and pauses its election
 * timers, and tests what wakes it up again.
 *
 * A caller is a client that waits for a response. The leader's lease is the time during which it
 * may serve reads without contacting its followers, and `leaseReadIndex()` returns the index for
 * such a read. A tick is the unit of time for a node's timers.
 */
import test from 'ava';
import { heartbeat, only, preVote } from './harness/messages.ts';
import { TestNetwork } from './harness/network.ts';
import { follower } from './harness/roles.ts';

const calm = { isAwaited: false };

/** Returns a quiescent three-node cluster with one committed write. */
function quiescent(): TestNetwork {
  const net = new TestNetwork({ size: 3, checkQuorum: true });
  net.elect('n1');
  net.propose('n1', 'x');
  for (let i = 0; i < 100; i += 1) pass(net, 1);
  return net;
}

/** Advances time on the nodes that are not asleep, and returns the number of messages delivered. */
function pass(net: TestNetwork, ticks: number, isAwaited = false): number {
  let messages = 0;
  net.onArrival = () => {
    messages += 1;
  };
  for (const node of net.running) {
    if (!isAwaited && node.raft.dueTicks === Number.POSITIVE_INFINITY) continue;
    node.raft.tick(ticks, { isAwaited });
    node.run();
  }
  net.settle();
  return messages;
}

const dueTicks = (net: TestNetwork): number[] => net.running.map(({ raft }) => raft.dueTicks);

test('a cluster stops sending messages when no caller is waiting and every node has every entry', (t) => {
  const net = quiescent();

  t.deepEqual(dueTicks(net), [Infinity, Infinity, Infinity]);
  t.deepEqual(
    net.running.map(({ texts }) => texts),
    [['x'], ['x'], ['x']],
  );
  t.is(pass(net, 1), 0);
});

test('a leader is not quiescent while a node lacks an entry or does not respond', (t) => {
  const net = new TestNetwork({ size: 3, checkQuorum: true });
  net.elect('n1');
  net.isolate('n3');
  net.propose('n1', 'x');
  for (let i = 0; i < 100; i += 1) pass(net, 1);

  t.true(net.node('n1').raft.dueTicks < Number.POSITIVE_INFINITY);

  net.heal();
  for (let i = 0; i < 100; i += 1) pass(net, 1);
  t.deepEqual(dueTicks(net), [Infinity, Infinity, Infinity]);
});

test('when a caller starts waiting after a long idle period, the leader resumes heartbeats and is not deposed', (t) => {
  const net = quiescent();
  for (const { raft } of net.running) raft.elapse(10_000);

  for (let i = 0; i < 100; i += 1) pass(net, 1, true);

  t.is(net.leader?.id, 'n1');
  t.is(net.leader?.raft.currentTerm, 1);
});

test('a leader that crashed during quiescence is replaced within two election timeouts once a caller waits', (t) => {
  const net = quiescent();
  net.node('n1').crash();
  let ticks = 0;

  while (net.leader === undefined && ticks < 100) {
    pass(net, 1, true);
    ticks += 1;
  }

  t.true(ticks <= 2 * 19, `${ticks}`);
});

test("a leader's lease expires during quiescence", (t) => {
  const net = quiescent();
  const { raft } = net.node('n1');

  raft.elapse(10);

  t.is(raft.leaseReadIndex(), undefined);
});

test('leaseReadIndex() returns no index if the time elapsed since the last tick exceeds the lease', (t) => {
  const net = new TestNetwork({ size: 3, checkQuorum: true, leaseDriftTicks: 0 });
  net.elect('n1');
  net.tick(3);
  const { raft } = net.node('n1');

  t.is(raft.leaseReadIndex(), 1);
  t.is(raft.leaseReadIndex(10), undefined);
});

test('a quiescent follower wakes up when another node requests a pre-vote', (t) => {
  const node = follower();
  node.step(heartbeat({ term: 1, isResting: true }));
  t.is(node.raft.dueTicks, Number.POSITIVE_INFINITY);

  node.step(preVote({ term: 2, from: 'n3' }));

  t.true(node.raft.dueTicks < Number.POSITIVE_INFINITY);
});

test('a follower that is not quiescent sleeps for at most one heartbeat interval, and a longer stall advances its election timer by only that much', (t) => {
  const node = follower({ electionTicksMin: 10, electionTicksMax: 10, heartbeatTicks: 2 });
  node.step(heartbeat({ term: 1 }));

  t.is(node.raft.dueTicks, 2);
  for (let i = 0; i < 4; i += 1) node.raft.tick(1_000, calm);

  t.is(node.raft.role, 'follower');
  t.is(only(node.sent(), 'request-vote').length, 0);
  node.raft.tick(1_000, calm);
  t.is(node.raft.role, 'candidate');
});

test('after a write, a cluster with no waiting caller is quiescent again after one round of heartbeats', (t) => {
  const net = quiescent();
  net.propose('n1', 'y');

  t.is(pass(net, 1), 4);

  t.deepEqual(dueTicks(net), [Infinity, Infinity, Infinity]);
  for (const { texts } of net.running) t.deepEqual(texts, ['x', 'y']);
});

test('a quiescent leader sends heartbeats immediately when it is woken', (t) => {
  t.is(pass(quiescent(), 0, true), 4);
});

test('a quiescent follower waits for its full election timeout after it wakes up', (t) => {
  const node = follower({ electionTicksMin: 10, electionTicksMax: 10, heartbeatTicks: 2 });
  node.step(heartbeat({ term: 1, isResting: true }));
  for (let i = 0; i < 10; i += 1) node.raft.tick(1_000, calm);

  node.raft.tick(0);
  for (let i = 0; i < 9; i += 1) node.raft.tick(1);

  t.is(node.raft.role, 'follower');
  node.raft.tick(1);
  t.is(node.raft.role, 'candidate');
});

test('after a delayed duplicate AppendEntries wakes a follower, the cluster becomes quiescent again', (t) => {
  const net = quiescent();
  const appends = [];
  net.onArrival = (message) => {
    if (message.kind === 'append-entries') appends.push(message);
  };
  net.propose('n1', 'y');
  pass(net, 1);

  net.node(appends[0].to).step(appends[0]);
  net.settle();
  pass(net, 1);

  t.deepEqual(dueTicks(net), [Infinity, Infinity, Infinity]);
});
