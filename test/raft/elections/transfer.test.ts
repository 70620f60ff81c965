/**
 * Tests leadership transfer, in which the leader brings a target node up to date and then sends it
 * TimeoutNow to start an election. A learner is a member that receives the log but does not vote. A
 * proposal is a new command for the log. Names in parentheses are similar tests in other projects.
 * A "pitfall" is a numbered category of bugs in docs/internals/mutation-tests.md.
 */
import test from 'ava';
import {
  append,
  appended,
  heartbeatResponse,
  only,
  requestVote,
  timeoutNow,
} from '../harness/messages.ts';
import { TestNetwork } from '../harness/network.ts';
import { follower, leader, progressOf } from '../harness/roles.ts';

const basic = { preVote: false, checkQuorum: false };

for (const protects of [false, true]) {
  const mode = protects ? 'with pre-vote and CheckQuorum' : 'without pre-vote or CheckQuorum';
  const options = { size: 3, preVote: protects, checkQuorum: protects };

  test(`leadership is transferred to an up-to-date follower, ${mode} (etcd TestLeaderTransferToUpToDateNode)`, (t) => {
    const net = new TestNetwork(options);
    net.elect('n1');

    t.deepEqual(
      net.at('n1', (node) => node.transfer('n2')),
      { accepted: true },
    );
    net.settle();

    t.is(net.leader?.id, 'n2');
    t.is(net.node('n2').raft.currentTerm, 2);
    t.is(net.node('n1').raft.leaderId, 'n2');
    t.true(net.propose('n2', 'x').accepted);
  });

  test(`a lagging target receives its missing entries and becomes the leader, ${mode} (etcd …ToSlowFollower)`, (t) => {
    const net = new TestNetwork(options);
    net.elect('n1');
    net.isolate('n3');
    for (const text of ['a', 'b', 'c']) net.propose('n1', text);
    net.heal();

    net.at('n1', (node) => node.transfer('n3'));
    net.settle();

    t.is(net.leader?.id, 'n3');
    t.deepEqual(net.node('n3').texts, ['a', 'b', 'c']);
  });
}

test('a follower rejects a transfer request, and names the leader if it knows one (etcd …ToUpToDateNodeFromFollower)', (t) => {
  const node = follower();

  t.deepEqual(node.transfer('n2'), { accepted: false, reason: 'not-leader' });
  node.step(append({ term: 1 }));

  t.deepEqual(node.transfer('n3'), { accepted: false, reason: 'not-leader', leaderId: 'n2' });
});

test('the leader sends TimeoutNow only once the target has acknowledged the last entry', (t) => {
  const node = leader();
  node.step(appended({ term: 1, matchIndex: 1 }));
  node.propose('x');
  node.transfer('n2');
  t.deepEqual(only(node.sent(), 'timeout-now'), []);

  node.step(appended({ term: 1, matchIndex: 2, from: 'n3' }));
  t.deepEqual(only(node.sent(), 'timeout-now'), []);
  node.step(appended({ term: 1, matchIndex: 2 }));

  t.deepEqual(
    only(node.sent(), 'timeout-now').map(({ to }) => to),
    ['n2'],
  );
});

for (const { to, reason } of [
  { to: 'n1', reason: 'already-leader' },
  { to: 'n9', reason: 'unknown-node' },
  { to: 'n4', reason: 'learner' },
] as const) {
  test(`a transfer to ${to} is rejected as ${reason} (etcd TestLeaderTransferToSelf, …NonExistingNode)`, (t) => {
    const node = leader({ learners: ['n4'] });

    const result = node.transfer(to);

    t.false(result.accepted);
    t.is(result.accepted ? '' : result.reason, reason);
    t.is(node.raft.status().transferee, undefined);
    t.true(node.propose('x').accepted);
  });
}

test('pitfall 10: a learner does not campaign when it receives TimeoutNow (raft-rs …_to_learner)', (t) => {
  const learner = follower({ voters: ['n2', 'n3'], learners: ['n1'] });

  learner.step(timeoutNow({ term: 1 }));
  learner.campaign();
  learner.tick(50);

  t.is(learner.raft.role, 'follower');
  t.is(learner.raft.currentTerm, 1);
});

test('TimeoutNow has no effect on a node that is not a member (etcd TestTransferNonMember)', (t) => {
  const outsider = follower({ voters: ['n2', 'n3', 'n4'] });

  outsider.step(timeoutNow({ term: 1 }));

  t.is(outsider.raft.role, 'follower');
});

test('repeating a transfer to the same target does not extend its timeout (etcd …SecondTransferToSameNode)', (t) => {
  const node = leader();
  node.transfer('n2');

  node.tick(6);
  t.true(node.transfer('n2').accepted);
  node.tick(3);
  t.is(node.raft.status().transferee, 'n2');
  node.tick();

  t.is(node.raft.status().transferee, undefined);
});

test('a transfer to another target replaces the pending transfer (etcd …SecondTransferToAnotherNode)', (t) => {
  const net = new TestNetwork({ ...basic, size: 3 });
  net.elect('n1');
  net.isolate('n3');
  net.propose('n1', 'x');

  net.at('n1', (node) => node.transfer('n3'));
  net.settle();
  t.is(net.node('n1').raft.status().transferee, 'n3');
  net.at('n1', (node) => node.transfer('n2'));
  net.settle();

  t.is(net.leader?.id, 'n2');
});

test('a transfer to an isolated node blocks proposals for one election timeout (etcd …Timeout)', (t) => {
  const net = new TestNetwork({ size: 3 });
  net.elect('n1');
  net.isolate('n3');
  const { raft } = net.node('n1');

  net.at('n1', (node) => node.transfer('n3'));
  net.settle();
  t.deepEqual(net.propose('n1', 'x'), { accepted: false, reason: 'transferring', leaderId: 'n3' });
  net.tick(9);
  t.false(net.propose('n1', 'x').accepted);
  net.tick();

  t.deepEqual([raft.role, raft.currentTerm], ['leader', 1]);
  t.true(net.propose('n1', 'x').accepted);
  t.deepEqual(net.node('n1').texts, ['x']);
});

test('in-flight entries commit while a transfer is pending (etcd TestLeaderTransferIgnoreProposal)', (t) => {
  const node = leader();
  node.propose('x');

  node.transfer('n3');
  node.step(appended({ term: 1, matchIndex: 2, from: 'n2' }));

  t.deepEqual(node.texts, ['x']);
});

test('a deposed leader cancels its pending transfer', (t) => {
  const node = leader();
  node.transfer('n2');

  node.step(append({ term: 2, from: 'n3' }));

  t.is(node.raft.status().transferee, undefined);
  t.deepEqual(node.propose('x'), { accepted: false, reason: 'not-leader', leaderId: 'n3' });
});

test('vote requests for a transfer have isTransfer set, so even voters in contact with the leader grant them', (t) => {
  const node = follower({ checkQuorum: true, preVote: true });
  node.step(append({ term: 1, terms: [1] }));
  node.sent();

  node.step(timeoutNow({ term: 1 }));
  const [request] = only(node.sent(), 'request-vote');
  t.true(request?.isTransfer);

  const voter = follower({ checkQuorum: true, preVote: true });
  voter.step(append({ term: 1, terms: [1] }));
  voter.sent();
  const log = { lastLogIndex: 1, lastLogTerm: 1, from: 'n3' };
  voter.step(requestVote({ term: 2, ...log }));
  t.is(only(voter.sent(), 'request-vote-response')[0]?.granted, false);
  voter.step(requestVote({ term: 2, ...log, isTransfer: true }));
  t.is(only(voter.sent(), 'request-vote-response')[0]?.granted, true);
});

test('a delayed TimeoutNow from an earlier term is ignored', (t) => {
  const node = follower();
  node.step(append({ term: 3 }));

  node.step(timeoutNow({ term: 2, from: 'n3' }));

  t.is(node.raft.role, 'follower');
  t.is(node.raft.currentTerm, 3);
});

test('pitfall 10: the leader sends TimeoutNow to a voter, but not to a learner', (t) => {
  const before = leader({ voters: ['n1', 'n2'], learners: ['n3'] });
  const after = leader({ voters: ['n1', 'n2', 'n3'] });
  for (const node of [before, after]) node.step(appended({ term: 1, matchIndex: 1, from: 'n3' }));

  before.transfer('n3');
  after.transfer('n3');

  t.deepEqual(only(before.sent(), 'timeout-now'), []);
  t.is(only(after.sent(), 'timeout-now').length, 1);
});

test('a transfer detects that the last entries sent to its target were lost, and resends them', (t) => {
  const node = leader();
  node.step(appended({ term: 1, matchIndex: 1 }));
  node.propose('x');
  node.sent();

  node.transfer('n2');
  const [probe] = only(node.sent(), 'append-entries');
  t.deepEqual([probe?.prevLogIndex, probe?.entries.length], [2, 0]);
  node.step(appended({ term: 1, success: false, prevLogIndex: 2, conflictIndex: 1 }));
  t.is(only(node.sent(), 'append-entries')[0]?.entries.length, 1);
  node.step(appended({ term: 1, matchIndex: 2 }), heartbeatResponse({ term: 1 }));

  t.is(progressOf(node, 'n2').matchIndex, 2);
  t.is(only(node.sent(), 'timeout-now').length, 1);
});
