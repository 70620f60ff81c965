/** Quiescence: when a cluster needs no heartbeats, and how that ends. */
import test from 'ava';
import { heartbeat, only, preVote } from './harness/messages.js';
import { TestNetwork } from './harness/network.js';
import { follower } from './harness/roles.js';

const calm = { isAwaited: false };

/** Three nodes that have something in their logs and are quiescent. */
function quiescent(): TestNetwork {
  const net = new TestNetwork({ size: 3, checkQuorum: true });
  net.elect('n1');
  net.propose('n1', 'x');
  for (let i = 0; i < 100; i += 1) pass(net, 1);
  return net;
}

/** Lets time pass for the nodes that have something to do then. Returns how many messages came. */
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

test('a cluster falls silent when nobody waits and every node has every entry', (t) => {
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

test('when a caller is waiting, the leader resumes contact and is not deposed', (t) => {
  const net = quiescent();
  for (const { raft } of net.running) raft.elapse(10_000);

  for (let i = 0; i < 100; i += 1) pass(net, 1, true);

  t.is(net.leader?.id, 'n1');
  t.is(net.leader?.raft.currentTerm, 1);
});

test('a leader that is gone when somebody waits is replaced within two election timeouts', (t) => {
  const net = quiescent();
  net.node('n1').crash();
  let ticks = 0;

  while (net.leader === undefined && ticks < 100) {
    pass(net, 1, true);
    ticks += 1;
  }

  t.true(ticks <= 2 * 19, `${ticks}`);
});

test('a leader that has slept has no lease', (t) => {
  const net = quiescent();
  const { raft } = net.node('n1');

  raft.elapse(10);

  t.is(raft.leaseReadIndex(), undefined);
});

test('a lease expires if enough time has passed since the clock was read', (t) => {
  const net = new TestNetwork({ size: 3, checkQuorum: true, leaseDriftTicks: 0 });
  net.elect('n1');
  net.tick(3);
  const { raft } = net.node('n1');

  t.is(raft.leaseReadIndex(), 1);
  t.is(raft.leaseReadIndex(10), undefined);
});

test('a quiescent follower wakes up when another node asks for votes', (t) => {
  const node = follower();
  node.step(heartbeat({ term: 1, isResting: true }));
  t.is(node.raft.dueTicks, Number.POSITIVE_INFINITY);

  node.step(preVote({ term: 2, from: 'n3' }));

  t.true(node.raft.dueTicks < Number.POSITIVE_INFINITY);
});

test('a follower sleeps for at most one heartbeat interval, and a stall counts as no more', (t) => {
  const node = follower({ electionTicksMin: 10, electionTicksMax: 10, heartbeatTicks: 2 });
  node.step(heartbeat({ term: 1 }));

  t.is(node.raft.dueTicks, 2);
  for (let i = 0; i < 4; i += 1) node.raft.tick(1_000, calm);

  t.is(node.raft.role, 'follower');
  t.is(only(node.sent(), 'request-vote').length, 0);
  node.raft.tick(1_000, calm);
  t.is(node.raft.role, 'candidate');
});

test('a write that nobody has to wait for returns to quiescence after one round of heartbeats', (t) => {
  const net = quiescent();
  net.propose('n1', 'y');

  t.is(pass(net, 1), 4);

  t.deepEqual(dueTicks(net), [Infinity, Infinity, Infinity]);
  for (const { texts } of net.running) t.deepEqual(texts, ['x', 'y']);
});

test('a leader that is woken sends its heartbeats immediately', (t) => {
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

test('a late copy of an append wakes a follower, and the leader sends it to sleep again', (t) => {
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
