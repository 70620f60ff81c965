/**
 * Tests leader election among several Raft nodes on a simulated network: partitions, one-way links,
 * PreVote and CheckQuorum. With PreVote, a node (then a pre-candidate) checks that it could win
 * before it raises its term and campaigns. With CheckQuorum, a leader steps down if a majority
 * stops responding, and a node that is in contact with a leader rejects vote requests. Names in
 * parentheses are similar tests in other projects. A "pitfall" is a numbered category of bugs in
 * docs/internals/mutation-tests.md.
 */
import type { Message } from '../../../src/raft/index.ts';
import { soak, test } from '../../support/soak.ts';
import { only, preVote, preVoteResponse, vote } from '../harness/messages.ts';
import { TestNetwork } from '../harness/network.ts';
import { follower } from '../harness/roles.ts';

const basic = { preVote: false, checkQuorum: false };

function leaderOf(net: TestNetwork, ticksMax = 60): string {
  net.until(() => net.leader !== undefined && net.isConverged, ticksMax);
  return net.leader?.id ?? '';
}

test('an isolated leader is replaced, and no leader exists without a quorum (MIT raft TestReElection3A)', (t) => {
  const net = new TestNetwork({ size: 3, seed: 2 });
  const first = leaderOf(net);
  const others = [...net.nodes.keys()].filter((id) => id !== first);

  net.isolate(first);
  net.until(() => net.leader !== undefined && net.leader.id !== first, 60);
  const second = net.leader?.id ?? '';
  net.heal();
  net.tick(20);
  t.is(net.leader?.id, second);
  t.is(net.node(first).raft.role, 'follower');

  net.partition(...[first, ...others].filter((id) => id !== second).slice(0, 1));
  net.isolate(second);
  net.tick(20);
  t.is(net.leader, undefined, 'nobody has a quorum');
  net.heal();
  t.true(['n1', 'n2', 'n3'].includes(leaderOf(net)));
});

test('seven nodes keep electing leaders as random minorities are isolated (MIT raft TestManyElections3A)', (t) => {
  const net = new TestNetwork({ size: 7, seed: 3 });
  const leaders = new Set([leaderOf(net)]);
  for (let round = 0; round < 9; round += 1) {
    const away = Array.from({ length: 3 }, () => `n${net.prng.int(1, 7)}`);
    net.isolate(...away);
    net.until(() => net.leader !== undefined && !away.includes(net.leader.id), 100);
    net.heal();
    leaders.add(leaderOf(net));
  }

  // The invariant checker has verified that each term had at most one leader.
  t.true(leaders.size > 1, 'a leader was isolated and replaced');
});

for (const preVoteOn of [true, false]) {
  const effect = preVoteOn ? 'does not raise' : 'raises';
  test(`with PreVote ${preVoteOn}, isolating a follower ${effect} the term (openraft t12_pre_vote)`, (t) => {
    const net = new TestNetwork({ size: 3, preVote: preVoteOn });
    const head = leaderOf(net);
    const lonely = head === 'n3' ? 'n2' : 'n3';
    const { currentTerm } = net.node(head).raft;

    net.isolate(lonely);
    net.tick(200);
    const isKept = net.node(lonely).raft.currentTerm === currentTerm;
    net.heal();
    net.tick(50);

    t.is(isKept, preVoteOn);
    t.is(net.node(head).raft.currentTerm === currentTerm, preVoteOn);
    if (preVoteOn) t.is(net.leader?.id, head);
  });
}

for (const preVoteOn of [true, false]) {
  test(`a candidate with an outdated log deposes the leader only without PreVote: preVote is ${preVoteOn} (etcd TestDuelingCandidates)`, (t) => {
    const net = new TestNetwork({ size: 3, preVote: preVoteOn, checkQuorum: false });
    net.cut('n1-n3');

    net.elect('n1');
    net.at('n3', (node) => node.campaign());
    net.settle();
    t.is(net.node('n1').raft.role, 'leader');
    net.heal();
    net.at('n3', (node) => node.campaign());
    net.settle();

    const n1 = net.node('n1').raft;
    if (preVoteOn) {
      t.deepEqual([n1.role, n1.currentTerm], ['leader', 1]);
      t.is(net.node('n3').raft.role, 'follower');
    } else {
      const states = [...net.nodes.values()].map(({ raft }) => `${raft.role} ${raft.currentTerm}`);
      t.deepEqual(states, ['follower 2', 'follower 2', 'follower 2']);
    }
  });
}

test('a leader that can reach neither of its two followers steps down (etcd TestLeaderStepdownWhenQuorumLost)', (t) => {
  const net = new TestNetwork({ size: 3 });
  net.elect('n1');
  net.isolate('n1');

  net.tick(11, ['n1']);

  t.is(net.node('n1').raft.role, 'follower');
  t.is(net.node('n1').raft.leaderId, undefined);
});

test('a leader that can reach one of its two followers stays leader (etcd TestLeaderStepdownWhenQuorumActive)', (t) => {
  const net = new TestNetwork({ size: 3 });
  net.elect('n1');
  net.isolate('n3');

  net.tick(50);

  t.is(net.leader?.id, 'n1');
});

test('when a two-node cluster is partitioned, neither node reports a leader (hashicorp TestRaft_LeaderLeaseExpire)', (t) => {
  const net = new TestNetwork({ size: 2 });
  leaderOf(net);
  net.isolate('n1');

  net.tick(20);

  for (const { raft } of net.nodes.values()) t.is(raft.leaderId, undefined);
});

test('a leader that can receive but not send is replaced (tigerbeetle, receive-only)', (t) => {
  const net = new TestNetwork({ size: 3 });
  net.elect('n1');

  net.cut('n1>n2', 'n1>n3');
  net.tick(40);

  t.not(net.leader?.id, 'n1');
  t.is(net.node('n1').raft.role, 'follower');
});

test('a follower that can receive but not send never campaigns (tigerbeetle, asymmetric)', (t) => {
  const net = new TestNetwork({ size: 3 });
  net.elect('n1');

  net.cut('n3>n1', 'n3>n2');
  for (let i = 0; i < 60; i += 1) {
    net.tick();
    t.is(net.node('n3').raft.role, 'follower');
  }
  net.heal();
  net.tick(20);

  t.is(net.node('n3').raft.role, 'follower');
  t.is(net.node('n1').raft.currentTerm, 1);
});

test('a follower that can send but not receive stays a pre-candidate, and the leader stays (openraft t14_one_way_isolation)', (t) => {
  const net = new TestNetwork({ size: 3 });
  net.elect('n1');

  net.cut('n1>n3', 'n2>n3');
  net.tick(60);

  t.is(net.node('n3').raft.role, 'pre-candidate');
  t.is(net.leader?.id, 'n1');
  t.is(net.node('n1').raft.currentTerm, 1);
});

test('pitfall 8: a node that can send but not receive never raises the term or disrupts the leader', (t) => {
  const net = new TestNetwork({ size: 5, seed: 8 });
  net.elect('n1');
  net.cut('n1>n5', 'n2>n5', 'n3>n5', 'n4>n5');

  let leaderTicks = 0;
  for (let i = 0; i < 300; i += 1) {
    net.tick();
    if (net.node('n1').raft.role === 'leader') leaderTicks += 1;
  }

  t.is(leaderTicks, 300);
  t.deepEqual(
    [...net.nodes.values()].map(({ raft }) => raft.currentTerm),
    [1, 1, 1, 1, 1],
  );
});

for (const preVoteOn of [true, false]) {
  test(`a node with a higher term deposes the leader once and then rejoins, with preVote ${preVoteOn} (etcd TestFreeStuckCandidateWithCheckQuorum)`, (t) => {
    const each = (id: string) => ({
      terms: id === 'n3' ? [1] : [1, 1],
      hardState: { currentTerm: id === 'n3' ? 3 : 1 },
    });
    const net = new TestNetwork({ size: 3, preVote: preVoteOn, each });
    net.isolate('n3');
    net.tick(10, ['n1', 'n2']);
    net.until(() => net.leader !== undefined, 40);
    const leads = new Map([[net.leader?.id, true]]);
    let deposed = 0;
    net.onReady = ({ id }, { leadership }) => {
      if (leadership === undefined) return;
      if (leads.get(id) && leadership.role === 'follower') deposed += 1;
      leads.set(id, leadership.role === 'leader');
    };

    net.heal();
    net.until(() => net.isConverged, 80);

    t.is(deposed, 1, 'the leader learns the higher term once');
    t.is(net.node('n3').raft.role, 'follower');
    t.true(net.node('n3').raft.currentTerm >= 3);
    t.deepEqual(net.node('n3').terms.slice(0, 2), [1, 1]);
  });
}

test("pitfall 7: a pre-vote request does not change the voter's term, vote or election timer", (t) => {
  const node = follower({ hardState: { currentTerm: 1, votedFor: 'n3' }, preVote: true });
  node.tick(12 - 3);

  node.step(preVote({ term: 7 }));
  t.deepEqual(node.disk.hardState, { currentTerm: 1, votedFor: 'n3' });
  node.tick();

  t.is(node.raft.role, 'pre-candidate');
});

test("pitfall 7: a granted pre-vote carries the requested term, a rejected one the voter's term", (t) => {
  const node = follower({ terms: [1, 5], hardState: { currentTerm: 5 } });
  node.tick(9);
  node.step(preVote({ term: 9, lastLogIndex: 9, lastLogTerm: 5 }));
  const [early] = only(node.sent(), 'pre-vote-response');
  node.step({ ...preVote({ term: 9 }), lastLogIndex: 1, lastLogTerm: 1 });
  const [stale] = only(node.sent(), 'pre-vote-response');
  const fresh = follower();
  fresh.step(preVote({ term: 9 }));

  t.deepEqual([early?.granted, early?.term], [false, 5], 'it may have heard a leader before');
  t.deepEqual([stale?.granted, stale?.term], [false, 5]);
  const [yes] = only(fresh.sent(), 'pre-vote-response');
  t.deepEqual([yes?.granted, yes?.term], [true, 9]);
});

test('pitfall 7: a stale pre-vote grant does not start a second campaign', (t) => {
  const node = follower({ preVote: true });
  node.tick(10);
  const consent = preVoteResponse({ term: 1 });
  node.step(consent);
  t.is(node.raft.role, 'candidate');

  node.step(consent, preVoteResponse({ term: 1, from: 'n3' }));
  t.deepEqual([node.raft.role, node.raft.currentTerm], ['candidate', 1]);
  node.tick(10);
  t.is(node.raft.role, 'pre-candidate');
  node.step(consent);

  t.deepEqual([node.raft.role, node.raft.currentTerm], ['pre-candidate', 1]);
});

test('a granted pre-vote does not count as a vote (etcd TestCandidateDeliversPreCandidateSelfVote…)', (t) => {
  const node = follower({ preVote: true });
  node.isDiskSlow = true;
  node.tick(10);

  node.step(preVoteResponse({ term: 1 }), preVoteResponse({ term: 1, from: 'n3' }));
  t.is(node.raft.role, 'candidate');
  node.step(vote({ term: 1 }));
  t.is(node.raft.role, 'candidate', 'the own vote is not stored yet');
  node.flush();

  t.is(node.raft.role, 'leader');
});

test('pitfall 7: a node with an outdated log that reconnects just as the leader is isolated does not block the election', (t) => {
  const net = new TestNetwork({ size: 3, seed: 5 });
  net.elect('n1');
  net.isolate('n3');
  net.propose('n1', 'a');
  net.tick(40);

  net.heal();
  net.isolate('n1');
  net.until(() => net.leader?.id === 'n2', 60);

  t.is(net.leader?.id, 'n2');
});

test('pitfall 7: a node with a higher term but an older log does not prevent a leader from being elected', (t) => {
  const each = (id: string) => ({
    terms: id === 'n3' ? [1] : [1, 1],
    hardState: { currentTerm: id === 'n3' ? 9 : 1 },
  });
  const net = new TestNetwork({ size: 3, each, seed: 4 });

  net.until(() => net.isConverged, 100);

  t.not(net.leader?.id, 'n3');
});

soak(
  'pitfall 32: with independently randomized timeouts, 1,000 elections take at most 1,500 terms',
  (t) => {
    const net = new TestNetwork({ ...basic, size: 5, seed: 32 });
    const elections = 1000;
    let terms = 0;
    for (let i = 0; i < elections; i += 1) {
      net.until(() => net.leader !== undefined, 100);
      const { leader } = net;
      if (leader === undefined) break;
      terms = leader.raft.currentTerm;
      leader.crash();
      net.until(() => net.leader !== undefined, 100);
      leader.restart();
    }

    // With five nodes and ten possible timeouts, two timers sometimes expire in the same tick.
    t.true(terms <= elections * 1.5, `${terms} terms for ${elections} leaders`);
  },
);

test('a voter that has just restarted rejects pre-votes, because a leader may still rely on its support to serve reads (§6)', (t) => {
  const net = new TestNetwork({ size: 3 });
  net.elect('n1');
  net.node('n2').crash();
  net.node('n2').restart();

  const responses: Message[] = [];
  net.onArrival = (message) => responses.push(message);
  net.cut('n1>n2', 'n1-n3');
  net.at('n2', (node) =>
    node.step(preVote({ term: 2, from: 'n3', to: 'n2', lastLogIndex: 9, lastLogTerm: 1 })),
  );
  net.settle();

  t.is(only(responses, 'pre-vote-response')[0]?.granted, false);
});

test('no leader is elected if every node lacks an entry that is known to be committed', (t) => {
  const net = new TestNetwork({ size: 3, seed: 1 });

  for (const { raft } of net.nodes.values()) raft.leaderEnded(0, { committed: 5 });
  net.tick(200);

  t.is(net.leader, undefined);
});

test('the startTicks option delays the first election, and leaderEnded(), which reports a stopped leader, shortens that delay', (t) => {
  const net = new TestNetwork({ size: 3, seed: 1, startTicks: 10_000 });
  net.tick(200);
  t.is(net.leader, undefined);

  for (const { raft } of net.nodes.values()) raft.leaderEnded(0);
  net.tick(20);
  t.is(net.leader, undefined, 'a candidate that was called would have its time');

  const first = leaderOf(net, 200);
  net.isolate(first);
  net.until(() => net.leader !== undefined && net.leader.id !== first, 60);
});
