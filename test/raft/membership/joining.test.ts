/**
 * Tests how a new node joins a Raft cluster as a learner, catches up, and is promoted to a voter. A
 * learner receives the log but does not vote. A configuration is the list of members that a node
 * knows. `replicatedByAll` is the index up to which all members have stored the log. A "pitfall" is
 * a numbered category of bugs in docs/internals/mutation-tests.md.
 */
import test from 'ava';
import { addLearner, addVoter, carries, change, led, promote, remove } from '../harness/members.ts';

test('a node without a configuration stays a follower, even when it is told to campaign', (t) => {
  const { net } = led({ joiners: ['n4'] });
  const n4 = net.node('n4');

  net.tick(50);
  n4.campaign();
  n4.raft.leaderEnded(0, { campaigns: true });

  t.like(n4.raft.status(), { role: 'follower', currentTerm: 0 });
  t.deepEqual(n4.raft.membership, { index: 0, configuration: { voters: [], learners: [] } });
  t.false(n4.raft.hasReady());
});

test('a cluster grows from three nodes to five and shrinks back to three without losing a write', (t) => {
  const { net, n1 } = led({ joiners: ['n4', 'n5'] });
  for (let i = 0; i < 100; i += 1) net.propose('n1', `before ${i}`);

  for (const changes of [
    [addLearner('n4'), addLearner('n5')],
    [promote('n4'), promote('n5')],
    [remove('n2'), remove('n3')],
  ]) {
    t.true(n1.change(changes).accepted);
    do t.true(n1.propose('meanwhile').accepted);
    while (net.deliver() && net.deliver() && n1.raft.lastLogIndex % 20 !== 0);
    net.tick(2);
  }

  t.like(n1.raft.status(), { currentTerm: 1, commitIndex: n1.raft.lastLogIndex });
  t.deepEqual(Object.keys(n1.raft.status().progress ?? {}), ['n4', 'n5']);
  t.true(n1.texts.length > 103);
  for (const id of ['n4', 'n5']) t.deepEqual(net.node(id).texts, n1.texts);
});

test('an unreachable learner does not reduce fault tolerance, and isCaughtUp() is false for it', (t) => {
  const { net, n1 } = led({ joiners: ['n4'] });
  net.isolate('n4');
  change(net, 'n1', addLearner('n4'));
  net.node('n3').crash();

  net.propose('n1', 'a');
  net.tick(30);
  t.deepEqual(n1.texts, ['a']);
  t.false(n1.raft.isCaughtUp('n4'));

  net.mend();
  net.tick(3);
  t.true(n1.raft.isCaughtUp('n4'));
  t.false(net.node('n2').raft.isCaughtUp('n4'));
  t.false(n1.raft.isCaughtUp('n9'));

  net.isolate('n4');
  net.tick(10);
  t.false(n1.raft.isCaughtUp('n4'));
});

test('a learner that lags behind the commit index counts as caught up only for a few ticks', (t) => {
  const { net, n1 } = led({ learners: ['n4'] });
  net.node('n4').isDiskSlow = true;

  net.propose('n1', 'a');
  t.true(n1.raft.isCaughtUp('n4'));
  net.tick(4);
  t.false(n1.raft.isCaughtUp('n4'));
});

test('a learner that has not yet received its promotion grants votes, but does not campaign', (t) => {
  const { net, n1 } = led({ voters: ['n1', 'n2'], learners: ['n3'] });
  const n3 = net.node('n3');
  net.isolate('n3');
  change(net, 'n1', promote('n3'));
  n1.crash();

  n3.step({ kind: 'timeout-now', from: 'n1', to: 'n3', term: 1 });
  net.tick(40);
  t.like(n3.raft.status(), { role: 'follower', currentTerm: 1 });
  net.mend();
  net.until(() => net.isConverged, 60);

  t.is(net.leader?.id, 'n2');
  t.is(n3.raft.votedFor, 'n2');
});

test('pitfall 10: a leadership transfer to a learner that is being promoted waits until it has the promotion entry', (t) => {
  const { net, n1 } = led({ learners: ['n4'] });
  net.drop = (message) => message.to === 'n4' && carries(message, 2);

  n1.change([promote('n4')]);
  t.true(n1.transfer('n4').accepted);
  net.tick(2);
  t.is(net.leader?.id, 'n1');
  net.heal();
  net.tick(4);

  t.is(net.leader?.id, 'n4');
  t.deepEqual(net.leader?.raft.configuration, { voters: ['n1', 'n2', 'n3', 'n4'], learners: [] });
});

test('a node with an outdated configuration votes for, follows and reads from a leader that this configuration does not list', (t) => {
  const { net, n1 } = led({ joiners: ['n4'] });
  const n3 = net.node('n3');
  net.drop = ({ to, kind }) => to === 'n3' && kind === 'append-entries';
  change(net, 'n1', ...addVoter('n4'));
  net.isolate('n2');

  n1.transfer('n4');
  net.settle();
  net.mend();
  net.tick(4);
  const readId = n3.read();
  net.settle();

  t.like(n3.raft.status(), { votedFor: 'n4', leaderId: 'n4', membership: { index: 0 } });
  t.is(n3.reads.get(readId), 4);
});

test('adding a member resets replicatedByAll to 0, and a delayed heartbeat does not raise it again', (t) => {
  const { net, n1 } = led();
  const n2 = net.node('n2');
  net.tick(2);
  t.is(n2.raft.replicatedByAll, 1);

  change(net, 'n1', addLearner('n4'));
  const late = { leaderCommit: 1, replicatedByAll: 1, readId: 0, sentAt: 0 };
  n2.step({ kind: 'heartbeat', from: 'n1', to: 'n2', term: 1, ...late });
  t.deepEqual([n1.raft.replicatedByAll, n2.raft.replicatedByAll], [0, 0]);

  change(net, 'n1', remove('n4'));
  net.tick(2);
  t.deepEqual([n1.raft.replicatedByAll, n2.raft.replicatedByAll], [3, 3]);
});
