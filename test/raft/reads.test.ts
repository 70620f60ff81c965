/**
 * Tests ReadIndex, the protocol for linearizable reads. The leader confirms a batch of reads with
 * one round of heartbeats, and a follower asks the leader for the index to read at. A learner is a
 * member that receives the log but does not vote. With CheckQuorum, a leader steps down if a
 * majority stops responding. A lease lets a leader skip the heartbeats for a short time. Names in
 * parentheses are similar tests in other projects. A "pitfall" is a numbered category of bugs in
 * docs/internals/mutation-tests.md.
 */
import test from 'ava';
import {
  append,
  appended,
  heartbeat,
  heartbeatResponse,
  only,
  readIndex,
  readIndexResponse,
} from './harness/messages.ts';
import { TestNetwork } from './harness/network.ts';
import type { TestNode } from './harness/node.ts';
import { candidate, follower, leader } from './harness/roles.ts';

/** A leader that has committed the noop of its term. */
function settled(options: Parameters<typeof leader>[0] = {}): TestNode {
  const node = leader(options);
  const { currentTerm: term, lastLogIndex: matchIndex } = node.raft;
  for (const from of ['n2', 'n3']) node.step(appended({ term, matchIndex, from }));
  node.sent();
  return node;
}

const roundsOf = (node: TestNode): number[] => [
  ...new Set(
    only(node.sent(), 'heartbeat')
      .map(({ readId }) => readId)
      .filter((id) => id > 0),
  ),
];

test('a read on any node is confirmed with the current commit index (etcd TestReadOnlyOptionSafe)', (t) => {
  const net = new TestNetwork({ size: 3 });
  net.elect('n1');

  for (const [i, id] of ['n1', 'n2', 'n3', 'n1', 'n2', 'n3'].entries()) {
    for (let j = 0; j < 10; j += 1) net.propose('n1', `${i}.${j}`);
    const readId = net.at(id, (node) => node.read());
    net.settle();
    t.is(net.node(id).reads.get(readId), 11 + 10 * i, `read ${i} at ${id}`);
  }
});

test('a learner can read, but its heartbeat responses do not confirm reads (etcd TestReadOnlyWithLearner)', (t) => {
  const net = new TestNetwork({ voters: ['n1'], learners: ['n2'] });
  net.elect('n1');
  for (let i = 0; i < 10; i += 1) net.propose('n1', `${i}`);

  const asked = net.at('n2', (node) => node.read());
  net.settle();
  t.is(net.node('n2').reads.get(asked), 11);

  const node = settled({ voters: ['n1', 'n2', 'n3'], learners: ['n4', 'n5'] });
  const readId = node.read();
  const [round = 0] = roundsOf(node);
  for (const from of ['n4', 'n5']) node.step(heartbeatResponse({ term: 1, readId: round, from }));
  t.is(node.reads.get(readId), undefined);
});

test('pitfall 29: a new leader confirms reads only after it has committed in its term (etcd TestReadOnlyForNewLeader)', (t) => {
  const net = new TestNetwork({ size: 3, each: () => ({ terms: [1, 1] }) });
  net.drop = ({ kind }) => kind === 'append-entries';
  net.tick(10);
  net.until(() => net.leader !== undefined, 30);
  const head = net.leader;
  if (head === undefined) return t.fail();

  const readId = net.at(head.id, (node) => node.read());
  net.tick(3);
  t.is(head.reads.get(readId), undefined);
  t.is(head.raft.leaseReadIndex(), undefined, 'nor by lease');
  net.heal();
  net.tick(3);

  t.is(head.reads.get(readId), 3);
});

test('pitfall 29: a restarted single-node cluster also confirms reads only after its first commit', (t) => {
  const node = follower({ voters: ['n1'], terms: [1, 1] });
  node.isDiskSlow = true;
  node.tick(10);
  node.flush(1);
  t.is(node.raft.role, 'leader');

  const readId = node.read();
  t.is(node.reads.get(readId), undefined);
  node.flush();

  t.is(node.reads.get(readId), 3);
});

test('pitfall 30: a read that starts during a heartbeat round waits for the next round (etcd-io/raft#397)', (t) => {
  const node = settled();
  const first = node.read();
  const [round = 0] = roundsOf(node);
  const second = node.read();
  t.deepEqual(roundsOf(node), [], 'one round at a time');

  node.step(heartbeatResponse({ term: 1, readId: round }));
  t.is(node.reads.get(first), 1);
  t.is(node.reads.get(second), undefined);
  const [next = 0] = roundsOf(node);
  node.step(heartbeatResponse({ term: 1, readId: round, from: 'n3' }));
  t.is(node.reads.get(second), undefined, 'answers to the old round count for nothing');
  node.step(heartbeatResponse({ term: 1, readId: next, from: 'n3' }));

  t.is(node.reads.get(second), 1);
});

test('pitfall 30: the ids of reads and heartbeat rounds are never reused, even after a restart', (t) => {
  const node = settled();
  const seen = new Set<number>();
  for (let i = 0; i < 20; i += 1) {
    seen.add(node.read());
    const [round = 0] = roundsOf(node);
    seen.add(round);
    node.step(heartbeatResponse({ term: 1, readId: round }));
  }
  t.is(seen.size, 40);

  const other = follower();
  const ask = (): number => {
    other.step(append({ term: 1 }));
    const readId = other.read();
    const [request] = only(other.sent(), 'read-index');
    return request?.readId ?? readId;
  };
  const before = ask();
  other.crash();
  other.restart();
  t.true(ask() > before);
});

test('pitfall 30: the response to a request that was sent before a read started does not confirm that read', (t) => {
  const node = follower();
  node.step(append({ term: 1 }));
  const first = node.read();
  const [request] = only(node.sent(), 'read-index');
  const second = node.read();

  const response = readIndexResponse({ term: 1, readId: request?.readId ?? 0, readIndex: 3 });
  node.step(response, response);

  t.is(node.reads.get(first), 3);
  t.is(node.reads.get(second), undefined);
  t.is(only(node.sent(), 'read-index').length, 1, 'the second is asked for now');
});

test('a follower retries an overdue ReadIndex request with a new id, and accepts a response to either', (t) => {
  const node = follower();
  node.step(append({ term: 1 }));
  const first = node.read();
  const second = node.read();
  node.tick(4);
  const ids = only(node.sent(), 'read-index').map(({ readId }) => readId);
  t.is(new Set(ids).size, 3);

  // The leader is slow, so each response arrives after the next retry.
  node.step(readIndexResponse({ term: 1, readId: ids[0] ?? 0, readIndex: 3 }));
  t.is(node.reads.get(first), 3);
  t.is(node.reads.get(second), undefined);
  node.step(readIndexResponse({ term: 1, readId: ids[2] ?? 0, readIndex: 4 }));

  t.is(node.reads.get(second), 4, 'the repetition asked for both');
});

test('pitfall 30: responses to heartbeats that were sent before a read started do not confirm it', (t) => {
  const node = settled();
  node.tick(2);
  const readId = node.read();

  for (const from of ['n2', 'n3']) node.step(heartbeatResponse({ term: 1, readId: 0, from }));

  t.is(node.reads.get(readId), undefined);
});

test('if the heartbeats for a read are lost, the next heartbeats confirm it', (t) => {
  const net = new TestNetwork({ size: 3 });
  net.elect('n1');
  net.drop = ({ kind }) => kind === 'heartbeat';
  const readId = net.at('n1', (node) => node.read());
  net.settle();

  net.drop = () => false;
  net.tick(2);

  t.is(net.node('n1').reads.get(readId), 1);
});

test('a leader that steps down aborts its own reads and rejects those of its followers (MicroRaft)', (t) => {
  const node = settled();
  const own = node.read();
  const waiting = node.read();
  node.step(readIndex({ term: 1, readId: 77, from: 'n3' }));
  node.sent();

  node.step(append({ term: 2 }));

  t.deepEqual([...node.readsAborted], [own, waiting]);
  const [response] = only(node.sent(), 'read-index-response');
  t.deepEqual([response?.to, response?.readId, response?.refused], ['n3', 77, true]);
  t.is(node.raft.status().readsWaiting, 0);
});

test('pending reads are aborted when CheckQuorum makes the leader step down', (t) => {
  const node = settled({ checkQuorum: true });
  const readId = node.read();

  node.tick(10);

  t.true(node.readsAborted.has(readId));
});

test('a follower resends a pending read to the new leader when the leader changes (etcd …ReadIndexToOldLeader)', (t) => {
  const node = follower();
  node.step(append({ term: 1, from: 'n2' }));
  const readId = node.read();
  const [first] = only(node.sent(), 'read-index');
  t.is(first?.to, 'n2');

  node.step(append({ term: 2, from: 'n3' }));
  const [second] = only(node.sent(), 'read-index');
  t.is(second?.to, 'n3');
  node.step(readIndexResponse({ term: 2, from: 'n3', readId: second?.readId ?? 0, readIndex: 1 }));

  t.is(node.reads.get(readId), 1);
});

test("a follower's reads are aborted when its election timeout expires", (t) => {
  const node = follower();
  node.step(append({ term: 1 }));
  const forwarded = node.read();
  const waiting = node.read();

  node.tick(10);

  t.deepEqual([...node.readsAborted].sort(), [forwarded, waiting]);
});

test("a learner's reads are aborted when it loses contact with the leader", (t) => {
  const node = follower({ voters: ['n2'], learners: ['n1'] });
  node.step(append({ term: 1 }));
  const readId = node.read();

  node.tick(10);

  t.true(node.readsAborted.has(readId));
  t.is(node.raft.leaderId, undefined);
  t.deepEqual(node.raft.readIndex(), { accepted: false, reason: 'no-leader' });
});

test('a ReadIndex response from an earlier term does not confirm a read', (t) => {
  const node = follower();
  node.step(append({ term: 1 }));
  const readId = node.read();
  const [request] = only(node.sent(), 'read-index');

  node.step(append({ term: 2, from: 'n3' }));
  node.step(readIndexResponse({ term: 1, readId: request?.readId ?? 0, readIndex: 3 }));

  t.is(node.reads.get(readId), undefined);
});

test('a follower aborts a read if the leader rejects its ReadIndex request', (t) => {
  const node = follower();
  node.step(append({ term: 1 }));
  const readId = node.read();
  const [request] = only(node.sent(), 'read-index');

  node.step(readIndexResponse({ term: 1, readId: request?.readId ?? 0, refused: true }));

  t.true(node.readsAborted.has(readId));
});

test('once readsMax reads are pending, the leader rejects both its own reads and those of followers', (t) => {
  const node = settled({ readsMax: 2 });
  node.read();
  node.read();

  t.deepEqual(node.raft.readIndex(), { accepted: false, reason: 'reads-limit' });
  node.sent();
  node.step(readIndex({ term: 1, readId: 5, from: 'n3' }));

  t.is(only(node.sent(), 'read-index-response')[0]?.refused, true);
});

test("a follower's new ReadIndex request replaces its older one at the leader", (t) => {
  const node = leader();
  for (const readId of [1, 2, 3]) node.step(readIndex({ term: 1, readId, from: 'n2' }));

  t.is(node.raft.status().readsWaiting, 1);
});

test('a node that is not the leader rejects ReadIndex requests, even those from an older term', (t) => {
  for (const node of [follower(), candidate(), follower({ hardState: { currentTerm: 5 } })]) {
    node.step(readIndex({ term: 1, readId: 9 }));
    const [response] = only(node.sent(), 'read-index-response');
    t.deepEqual([response?.readId, response?.refused], [9, true]);
  }
});

test('without a known leader, a read is rejected immediately', (t) => {
  t.deepEqual(follower().raft.readIndex(), { accepted: false, reason: 'no-leader' });
  t.deepEqual(candidate().raft.readIndex(), { accepted: false, reason: 'no-leader' });
});

test('1,000 concurrent reads share one heartbeat round (MicroRaft LinearizableQueryTest)', (t) => {
  const net = new TestNetwork({ size: 3 });
  net.elect('n1');
  const rounds = new Set<number>();
  net.onArrival = (message) => {
    if (message.kind === 'heartbeat' && message.readId > 0) rounds.add(message.readId);
  };
  const { raft } = net.node('n1');
  for (let i = 0; i < 1000; i += 1) raft.readIndex();

  net.at('n1', (node) => node.run());
  net.settle();

  t.is(net.node('n1').reads.size, 1000);
  t.is(rounds.size, 1);
});

test('concurrent reads on a follower share one ReadIndex request', (t) => {
  const node = follower();
  node.step(append({ term: 1 }));
  for (let i = 0; i < 10; i += 1) node.raft.readIndex();

  node.run();

  t.is(only(node.sent(), 'read-index').length, 1);
});

test('an isolated leader aborts its read, while the new leader confirms reads at its commit index', (t) => {
  const net = new TestNetwork({ size: 3 });
  net.elect('n1');
  net.isolate('n1');
  const stale = net.at('n1', (node) => node.read());
  net.until(() => net.leader !== undefined && net.leader.id !== 'n1', 60);
  const head = net.leader;
  if (head === undefined) return t.fail();
  net.propose(head.id, 'new');
  const fresh = net.at(head.id, (node) => node.read());
  net.settle();

  t.is(net.node('n1').reads.get(stale), undefined);
  t.true(net.node('n1').readsAborted.has(stale));
  t.is(head.reads.get(fresh), head.raft.commitIndex);
});

test("a late response to a request from before a restart is ignored, even if the node's restart counter (incarnation) was higher then", (t) => {
  const node = follower();
  const ask = (incarnation: number) => {
    node.crash();
    node.incarnation = incarnation;
    node.restart();
    node.step(append({ term: 1 }));
    return { readId: node.read(), pendingReadId: only(node.sent(), 'read-index')[0].readId };
  };
  const [earlier, later] = [ask(9), ask(3)];

  node.step(readIndexResponse({ term: 1, readId: earlier.pendingReadId, readIndex: 1 }));
  node.step(readIndexResponse({ term: 1, readId: later.pendingReadId, readIndex: 5 }));

  t.is(node.reads.get(later.readId), 5);
});

test('the response to a delayed heartbeat from an earlier term neither confirms a read nor grants a lease', (t) => {
  const node = settled({ checkQuorum: true });
  const { currentTerm: term } = node.raft;
  const peer = follower();
  peer.step(append({ term }));
  peer.step(heartbeat({ term: term - 1, readId: 9 * 2 ** 32, sentAt: 1_000_000 }));
  const [response] = only(peer.sent(), 'heartbeat-response');

  node.step({ ...response, from: 'n2', to: 'n1' });

  const read = node.reads.get(node.read());
  t.deepEqual([read, node.raft.leaseReadIndex(1000)], [undefined, undefined]);
});
