/**
 * Tests removing and demoting members of a Raft cluster, including the leader itself. Demoting
 * makes a voter a learner, which receives the log but does not vote. A quiescent leader is an idle
 * one that has stopped sending heartbeats. `replicatedByAll` is the index up to which all members
 * have stored the log. "Dissertation" is Diego Ongaro's dissertation on Raft.
 */
import test from 'ava';
import type { Message } from '../../../src/raft/index.ts';
import { addVoter, carries, change, demote, led, remove } from '../harness/members.ts';
import { appended } from '../harness/messages.ts';
import type { TestNetwork } from '../harness/network.ts';
import { progressOf } from '../harness/roles.ts';

const isAcknowledgement = (message: Message, from: string, index: number): boolean =>
  message.kind === 'append-entries-response' &&
  message.from === from &&
  message.matchIndex >= index;

for (const step of [remove('n1'), demote('n1')]) {
  test(`after a '${step.kind}' change for the leader, another node takes over without waiting for a timeout`, (t) => {
    const { net, n1 } = led({ size: 5 });

    change(net, 'n1', step);

    t.like(net.leader?.raft.status(), { id: 'n2', currentTerm: 2, commitIndex: 4 });
    t.like(n1.propose('a'), { reason: 'not-leader' });
    t.is(n1.raft.leaderId, step.kind === 'demote' ? 'n2' : undefined);
    net.isolate('n1');
    n1.tick(50);
    n1.campaign();
    t.is(n1.raft.role, 'follower');
  });
}

test('a leader that removes itself is not counted in the quorum, and commits its entries before it steps down', (t) => {
  const { net, n1 } = led();
  net.drop = (message) => isAcknowledgement(message, 'n3', 3);
  change(net, 'n1', remove('n1'));
  net.propose('n1', 'behind');
  t.like(n1.raft.status(), { role: 'leader', commitIndex: 2, lastLogIndex: 4 });

  const response = {
    kind: 'append-entries-response',
    from: 'n3',
    to: 'n1',
    term: 1,
    success: true,
    prevLogIndex: 2,
    lastLogIndex: 4,
  } as const;
  n1.step({ ...response, matchIndex: 3 });
  t.like(n1.raft.status(), { role: 'leader', commitIndex: 3 });
  t.like(n1.propose('late'), { reason: 'transferring', leaderId: 'n2' });
  t.is(n1.raft.leaseReadIndex(), undefined);

  n1.step({ ...response, matchIndex: 4 });
  t.is(n1.raft.role, 'follower');
  t.deepEqual(n1.texts, ['behind']);
  net.settle();
  t.is(net.leader?.id, 'n2');
});

test('a removed leader hands over to the successor that it named in its rejections, once that node has every entry', (t) => {
  const { net, n1 } = led();
  net.drop = (message) => isAcknowledgement(message, 'n2', 3);
  change(net, 'n1', remove('n1'));
  net.propose('n1', 'behind');

  n1.step(appended({ term: 1, from: 'n2', matchIndex: 3 }));
  t.like(n1.propose('late'), { reason: 'transferring', leaderId: 'n3' });
  n1.step(appended({ term: 1, from: 'n2', matchIndex: 4 }));
  net.settle();

  t.is(net.leader?.id, 'n3');
});

test('a removed leader never hands over to a learner, even if the learner has the longest log', (t) => {
  const { net, n1 } = led({ learners: ['n4'] });
  net.drop = (message) => message.from !== 'n4' && isAcknowledgement(message, message.from, 3);
  change(net, 'n1', remove('n1'));
  net.propose('n1', 'behind');
  t.is(progressOf(n1, 'n4').matchIndex, 4);

  for (const from of ['n2', 'n3']) n1.step(appended({ term: 1, from, matchIndex: 3 }));

  t.like(n1.propose('late'), { reason: 'transferring', leaderId: 'n2' });
});

test('removing a lagging follower advances replicatedByAll without a further write', (t) => {
  const { net, n1 } = led();
  net.isolate('n3');
  net.drop = (message) => isAcknowledgement(message, 'n2', 3);
  change(net, 'n1', remove('n3'));
  // A completed disk write would also recompute replicatedByAll, and hide a bug.
  n1.isDiskSlow = true;

  n1.step(appended({ term: 1, from: 'n2', matchIndex: 3 }));

  t.is(n1.raft.replicatedByAll, 3);
});

test('a removed follower is not sent a final AppendEntries if the entries that it needs have been compacted', (t) => {
  const { net, n1 } = led({ inflightEntriesMax: 1 });
  net.drop = (message) => message.to === 'n3' || isAcknowledgement(message, 'n2', 5);
  for (const text of ['a', 'b']) net.propose('n1', text);
  change(net, 'n1', remove('n3'));
  t.like(progressOf(n1, 'n3'), { state: 'replicate', nextIndex: 3 });
  n1.sent();

  n1.compact(3);
  n1.step(appended({ term: 1, from: 'n2', matchIndex: 5 }));

  t.is(n1.raft.commitIndex, 5);
  t.false(n1.sent().some(({ to }) => to === 'n3'));
});

test('a removed leader steps down after an election timeout if its last entry cannot be committed', (t) => {
  const { net, n1 } = led();
  net.drop = (message) => carries(message, 3) || carries(message, 4);
  change(net, 'n1', remove('n1'));
  net.propose('n1', 'hangs');
  for (const to of ['n2', 'n3']) {
    const position = { prevLogIndex: 2, prevLogTerm: 1, leaderCommit: 2, replicatedByAll: 0 };
    const entries = n1.log.slice(2, 3);
    net.queue.push({ kind: 'append-entries', from: 'n1', to, term: 1, ...position, entries });
  }

  net.settle();
  net.tick(9);
  t.like(n1.raft.status(), { role: 'leader', commitIndex: 3 });
  net.tick();
  t.is(net.leader?.id, 'n2');
});

for (const step of [remove('n1'), demote('n1')]) {
  test(`a node still campaigns if it alone has the entry for its own '${step.kind}' change (dissertation 4.2.2)`, (t) => {
    const { net, n1 } = led({ size: 2 });
    net.drop = (message) => carries(message, 3);
    change(net, 'n1', step);
    n1.crash();
    n1.restart();
    t.deepEqual(n1.raft.configuration.voters, ['n2']);

    net.heal();
    net.tick(60);

    t.like(net.leader?.raft.status(), { id: 'n2', currentTerm: 3, membership: { index: 3 } });
  });
}

test('a removed follower learns that its removal is committed, and then exchanges no more messages', (t) => {
  const { net, n1 } = led();
  const n3 = net.node('n3');
  change(net, 'n1', remove('n3'));
  const spoken: Message[] = [];
  net.onArrival = (message) => {
    if (message.from === 'n3' || message.to === 'n3') spoken.push(message);
  };

  net.tick(60);

  t.like(n3.raft.status(), { commitIndex: 3, membership: n1.raft.membership });
  t.deepEqual(spoken, []);
  t.like(n1.transfer('n3'), { reason: 'unknown-node' });
});

for (const preVote of [true, false]) {
  for (const checkQuorum of [true, false]) {
    test(`a removed node cannot raise the members' term, with ${JSON.stringify({ preVote, checkQuorum })}`, (t) => {
      const { net, n1 } = led({ size: 5, preVote, checkQuorum });
      const n5 = net.node('n5');
      net.isolate('n5');
      net.tick(30);
      change(net, 'n1', remove('n5'));

      net.mend();
      net.tick(60);
      n5.crash();
      n5.restart();
      net.tick(60);

      t.is(n1.raft.role, 'leader');
      for (const id of ['n1', 'n2', 'n3', 'n4']) t.is(net.node(id).raft.currentTerm, 1);
      t.like(n5.raft.readIndex(), { reason: 'no-leader' });
    });
  }
}

for (const body of [
  { kind: 'request-vote', lastLogIndex: 3, lastLogTerm: 1, isTransfer: true },
  { kind: 'request-vote-response', granted: true },
  {
    kind: 'append-entries-response',
    success: true,
    matchIndex: 3,
    prevLogIndex: 2,
    lastLogIndex: 3,
  },
  { kind: 'heartbeat-response', readId: 0, sentAt: 0 },
  { kind: 'install-snapshot-response', snapshotIndex: 1, snapshotTerm: 1, nextOffset: 0 },
  { kind: 'read-index', readId: 1 },
] as const) {
  test(`a higher-term ${body.kind} from a removed or unknown node does not depose the leader`, (t) => {
    const { net, n1 } = led();
    change(net, 'n1', remove('n3'));

    for (const from of ['n3', 'n9']) n1.step({ ...body, from, to: 'n1', term: 9 });

    t.like(n1.raft.status(), { role: 'leader', currentTerm: 1, readsWaiting: 0 });
  });
}

test('a read on a removed node is aborted, even though it still knows the leader', (t) => {
  const { net } = led();
  const n3 = net.node('n3');
  change(net, 'n1', remove('n3'));

  const readId = n3.read();
  net.settle();

  t.true(n3.readsAborted.has(readId));
});

function idle(net: TestNetwork, ticks: number): void {
  for (let i = 0; i < ticks; i += 1) {
    for (const node of net.running) {
      node.raft.tick(1, { isAwaited: false });
      node.run();
    }
    net.settle();
  }
}

test('a membership change ends quiescence, but a campaign by a removed node does not', (t) => {
  const { net, n1 } = led({ joiners: ['n4'] });
  const never = Number.POSITIVE_INFINITY;
  idle(net, 30);
  t.is(n1.raft.dueTicks, never);
  net.drop = ({ to }) => to === 'n3';

  change(net, 'n1', remove('n3'), ...addVoter('n4'));
  t.not(n1.raft.dueTicks, never);
  net.node('n3').raft.tick();
  for (let i = 0; i < 8; i += 1) {
    net.node('n3').tick(20);
    idle(net, 5);
  }

  t.is(net.node('n3').raft.role, 'pre-candidate');
  for (const id of ['n1', 'n2', 'n4']) {
    t.is(net.node(id).raft.dueTicks, never);
    t.is(net.node(id).raft.commitIndex, 3);
  }
});

test('after a membership change that every node has stored, the leader needs another tick before it is quiescent', (t) => {
  const { net, n1 } = led();
  idle(net, 30);
  t.is(n1.raft.dueTicks, Number.POSITIVE_INFINITY);

  change(net, 'n1', demote('n3'));

  t.is(n1.raft.dueTicks, 1, 'the next tick tells the followers of the commit');
});
