/**
 * Tests the rules for terms, elections and crashes in sections 5.1, 5.2, 5.4.1, 5.5 and 5.6 of the
 * Raft paper, with one test per rule.
 */
import test from 'ava';
import { append, only, requestVote, vote } from '../harness/messages.ts';
import { TestNetwork } from '../harness/network.ts';
import { candidate, follower, leader, storedVote } from '../harness/roles.ts';

const basic = { preVote: false, checkQuorum: false };

test('§5.1: in normal operation there is exactly one leader and all others follow', (t) => {
  const net = new TestNetwork({ size: 5 });

  net.until(() => net.leader !== undefined, 40);
  net.tick(50);

  const roles = [...net.nodes.values()].map(({ raft }) => raft.role).sort();
  t.deepEqual(roles, ['follower', 'follower', 'follower', 'follower', 'leader']);
});

test('§5.1: a term with a split vote ends with no leader, and a new term begins', (t) => {
  const net = new TestNetwork({ ...basic, size: 2, drawElectionTicks: (min) => min });

  net.tick(10);
  t.is(net.leader, undefined);
  t.is(net.node('n1').raft.currentTerm, 1);
  net.tick(10);

  t.is(net.node('n1').raft.currentTerm, 2);
});

test('§5.1: current terms are exchanged whenever servers communicate', (t) => {
  const node = follower({ hardState: { currentTerm: 5 } });

  node.step(append({ term: 3 }), requestVote({ term: 3 }));

  t.deepEqual(
    node.sent().map(({ term }) => term),
    [5, 5],
  );
});

test('§5.1: a server that sees a larger term updates its own term to that value', (t) => {
  const node = follower({ hardState: { currentTerm: 5 } });

  node.step(append({ term: 8 }));

  t.is(node.raft.currentTerm, 8);
});

test('§5.1: a leader whose term is out of date immediately reverts to follower', (t) => {
  const node = leader();

  node.step(requestVote({ term: 2, lastLogTerm: 1, lastLogIndex: 9 }));

  t.is(node.raft.role, 'follower');
});

test('§5.1: a request with a stale term number is rejected', (t) => {
  const node = leader({ hardState: { currentTerm: 4 } });

  node.step(requestVote({ term: 3 }));

  t.is(only(node.sent(), 'request-vote-response')[0]?.granted, false);
  t.is(node.raft.role, 'leader');
});

test('§5.2: servers start up as followers, regardless of their persisted state', (t) => {
  t.is(follower().raft.role, 'follower');
  t.is(follower({ hardState: { currentTerm: 3, votedFor: 'n1' } }).raft.role, 'follower');
});

test('§5.2: a server remains follower as long as it receives valid RPCs', (t) => {
  const node = follower();

  for (let i = 0; i < 20; i += 1) {
    node.tick(9);
    node.step(append({ term: 1 }));
  }

  t.is(node.raft.role, 'follower');
});

test('§5.2: a candidate votes for itself and requests votes from all other servers in parallel', (t) => {
  const node = follower({ voters: ['n1', 'n2', 'n3', 'n4', 'n5'] });

  node.campaign();

  t.is(storedVote(node), 'n1');
  t.deepEqual(
    only(node.sent(), 'request-vote').map(({ to }) => to),
    ['n2', 'n3', 'n4', 'n5'],
  );
});

test('§5.2: a candidate that gets no response remains a candidate in the same term until its timeout', (t) => {
  const node = candidate({ voters: ['n1', 'n2', 'n3', 'n4', 'n5'] });

  node.tick(9);

  t.is(node.raft.role, 'candidate');
  t.is(node.raft.currentTerm, 1);
});

test('§5.2: each server votes for at most one candidate in a term, first come first served', (t) => {
  const node = follower();

  node.step(requestVote({ term: 1, from: 'n2' }), requestVote({ term: 1, from: 'n3' }));

  t.deepEqual(
    only(node.sent(), 'request-vote-response').map(({ to, granted }) => [to, granted]),
    [
      ['n2', true],
      ['n3', false],
    ],
  );
});

test('§5.2: the winner of an election sends heartbeats, so every server learns who the leader is', (t) => {
  const net = new TestNetwork({ ...basic, size: 3 });

  net.elect('n2');

  for (const { raft } of net.nodes.values()) t.is(raft.leaderId, 'n2');
});

test('§5.2: a candidate recognizes a leader with a term at least as large as its own', (t) => {
  const equal = candidate();
  const larger = candidate();

  equal.step(append({ term: 1 }));
  larger.step(append({ term: 2 }));

  t.is(equal.raft.role, 'follower');
  t.is(larger.raft.role, 'follower');
});

test('§5.2: a candidate rejects AppendEntries with a smaller term and remains a candidate', (t) => {
  const node = candidate({ hardState: { currentTerm: 3 } });

  node.step(append({ term: 3 }));

  t.is(node.raft.role, 'candidate');
  t.is(only(node.sent(), 'append-entries-response')[0]?.success, false);
});

test('§5.2: election timeouts are randomized for each election, within the configured range', (t) => {
  const calls: [number, number][] = [];
  const node = follower({
    drawElectionTicks: (min, max) => {
      calls.push([min, max]);
      return min + calls.length;
    },
  });

  node.tick(11);
  node.tick(12);

  t.deepEqual(calls, [
    [10, 19],
    [10, 19],
    [10, 19],
  ]);
  t.is(node.raft.currentTerm, 2);
});

for (const { mine, theirs, granted, why } of [
  { mine: [1, 1], theirs: [2, 1], granted: true, why: 'is identical' },
  { mine: [1, 1], theirs: [3, 1], granted: true, why: 'has the same last term and is longer' },
  { mine: [1, 1], theirs: [1, 1], granted: false, why: 'has the same last term and is shorter' },
  { mine: [1, 1], theirs: [2, 2], granted: true, why: 'ends in a later term and is as long' },
  { mine: [1, 1], theirs: [1, 2], granted: true, why: 'ends in a later term and is shorter' },
  { mine: [1, 1], theirs: [3, 2], granted: true, why: 'ends in a later term and is longer' },
  { mine: [1, 2], theirs: [2, 1], granted: false, why: 'ends in an earlier term and is as long' },
  { mine: [1, 2], theirs: [9, 1], granted: false, why: 'ends in an earlier term and is longer' },
  { mine: [1, 2], theirs: [1, 1], granted: false, why: 'ends in an earlier term and is shorter' },
  { mine: [], theirs: [0, 0], granted: true, why: "is empty, like the voter's" },
]) {
  const title = `the vote is ${granted ? 'granted' : 'denied'} if the candidate's log ${why}`;
  test(`§5.4.1: ${title} (etcd TestVoter)`, (t) => {
    const node = follower({ terms: mine });
    const [lastLogIndex = 0, lastLogTerm = 0] = theirs;

    node.step(requestVote({ term: 3, lastLogIndex, lastLogTerm }));

    t.is(only(node.sent(), 'request-vote-response')[0]?.granted, granted);
  });
}

test('§5.4.1: a candidate whose log is behind that of the majority cannot win', (t) => {
  const each = (id: string) => ({ terms: id === 'n3' ? [1] : [1, 1] });
  const net = new TestNetwork({ ...basic, size: 3, each });

  net.at('n3', (node) => node.campaign());
  net.settle();

  t.not(net.node('n3').raft.role, 'leader');
});

test('§5.5: RPCs are idempotent, so a duplicate AppendEntries changes nothing', (t) => {
  const node = follower();
  const message = append({ term: 1, terms: [1, 1], leaderCommit: 1 });

  node.step(message);
  const [first] = node.sent();
  node.step(message);

  t.deepEqual(node.sent(), [first]);
  t.deepEqual(node.terms, [1, 1]);
});

test('§5.5: a vote that is requested twice gets the same response twice', (t) => {
  const node = follower();

  node.step(requestVote({ term: 1 }), requestVote({ term: 1 }));

  const [first, second] = node.sent();
  t.deepEqual(first, second);
});

test('§5.5: the leader keeps retrying, so a follower that crashed and restarted receives every entry', (t) => {
  const net = new TestNetwork({ ...basic, size: 3 });
  net.elect('n1');
  net.node('n3').crash();
  for (const text of ['a', 'b', 'c']) net.propose('n1', text);

  net.node('n3').restart();
  net.tick(4);

  t.deepEqual(net.node('n3').texts, ['a', 'b', 'c']);
});

test('§5.6: safety does not depend on timing, so a late vote for an election already won has no effect', (t) => {
  const node = leader();

  node.step(vote({ term: 1, from: 'n3' }), vote({ term: 1, from: 'n2' }));

  t.is(node.raft.role, 'leader');
  t.is(node.raft.lastLogIndex, 1);
});
