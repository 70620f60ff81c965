/**
 * Tests when a Raft leader accepts a membership change, and how it takes the change through joint
 * consensus. A change of voters appends two entries. The first holds a joint configuration, in
 * which decisions need a majority of both the old (outgoing) and the new voters. The final one ends
 * that joint phase. A Ready batch is the result of `ready()`: what the Raft core needs its caller
 * to store, send and apply. A "pitfall" is a numbered category of bugs in
 * docs/internals/mutation-tests.md.
 */
import test from 'ava';
import { addLearner, addVoter, carries, change, led, promote, remove } from '../harness/members.ts';
import { TestNetwork } from '../harness/network.ts';
import type { TestNode } from '../harness/node.ts';

const configurationsOf = ({ log }: TestNode): unknown[] =>
  log.flatMap((entry) => entry.configuration ?? []);

test('pitfall 27: a leader rejects membership changes until it has committed an entry in its term', (t) => {
  const net = new TestNetwork();
  net.drop = ({ kind }) => kind === 'append-entries';
  const n1 = net.elect('n1');

  t.deepEqual(n1.change([remove('n3')]), { accepted: false, reason: 'no-commit-in-term' });
  net.heal();
  net.tick(3);
  t.deepEqual(n1.change([remove('n3')]), { accepted: true, index: 2, term: 1 });
});

test('a second membership change is rejected until both entries of the first are committed', (t) => {
  const { net, n1 } = led();
  const refusal = { accepted: false, reason: 'change-in-progress' };
  net.drop = (message) => carries(message, 3);

  n1.change([remove('n3')]);
  t.deepEqual(n1.change([addLearner('n4')]), refusal);
  net.settle();
  t.like(n1.raft.status(), { commitIndex: 2, membership: { index: 3 } });
  t.deepEqual(n1.change([addLearner('n4')]), refusal);
  net.heal();
  net.tick(3);
  t.true(n1.change([addLearner('n4')]).accepted);
  t.deepEqual(n1.change([addLearner('n5')]), refusal);
});

test('a membership change that expects an older configuration is rejected', (t) => {
  const { net, n1 } = led();
  const index = change(net, 'n1', addLearner('n4'));

  t.like(n1.change([remove('n4')], { expectedIndex: 0 }), { reason: 'stale-configuration' });
  t.like(n1.change([remove('n9')]), { reason: 'unknown-node', id: 'n9' });
  t.is(n1.raft.lastLogIndex, index);
  t.throws(() => n1.change([remove('n4')], { expectedIndex: undefined }), { name: 'TypeError' });
  t.true(n1.change([remove('n4')], { expectedIndex: index }).accepted);
});

test('a follower, or a leader during a transfer, rejects a membership change and names the node to ask', (t) => {
  const { net, n1 } = led();

  n1.transfer('n2');

  t.like(net.node('n3').change([remove('n3')]), { reason: 'not-leader', leaderId: 'n1' });
  t.like(n1.change([remove('n3')]), { reason: 'transferring', leaderId: 'n2' });
});

for (const [size, changes, cut, voters] of [
  [
    3,
    [remove('n1'), remove('n2'), ...addVoter('n4'), ...addVoter('n5')],
    ['n4', 'n5'],
    ['n3', 'n4', 'n5'],
  ],
  [
    3,
    [remove('n2'), remove('n3'), ...addVoter('n4'), ...addVoter('n5')],
    ['n2', 'n3'],
    ['n1', 'n4', 'n5'],
  ],
  [1, [...addVoter('n4'), ...addVoter('n5')], ['n4', 'n5'], ['n1', 'n4', 'n5']],
] as const) {
  test(`pitfall 28: during a change from ${size} voters to ${voters}, nothing commits while ${cut} are isolated`, (t) => {
    const { net, n1 } = led({ size, joiners: ['n4', 'n5'] });
    net.isolate(...cut);

    change(net, 'n1', ...changes);
    net.propose('n1', 'meanwhile');
    const readId = n1.read();
    net.settle();
    t.is(n1.raft.leaseReadIndex() === undefined, cut[0] === 'n4');
    net.tick(40);
    t.is(net.invariants.commitIndex, 1);
    t.true(n1.readsAborted.has(readId));
    t.not(n1.raft.role, 'leader');

    net.mend();
    // Nodes that have the joint entry are needed for a majority, so it is not lost.
    net.node('n1').campaign();
    net.settle();
    net.tick(10);
    for (const id of voters) {
      t.deepEqual(net.node(id).raft.configuration, { voters, learners: [] });
      t.deepEqual(net.node(id).texts, ['meanwhile']);
    }
  });
}

test('pitfall 28: a new leader commits an inherited joint configuration, and then appends the final one once', (t) => {
  const { net, n1 } = led({ joiners: ['n4'] });
  const n2 = net.node('n2');
  net.drop = ({ to }) => to === 'n1';
  change(net, 'n1', ...addVoter('n4'));
  n1.crash();

  net.drop = ({ kind }) => kind === 'append-entries';
  for (const node of net.running) node.raft.leaderEnded(1, { campaigns: node === n2 });
  net.tick(3);
  t.is(n2.raft.role, 'leader');
  t.is(configurationsOf(n2).length, 1);
  net.heal();
  net.tick(30);

  const voters = ['n1', 'n2', 'n3', 'n4'];
  t.deepEqual(configurationsOf(n2), [
    { voters, outgoing: ['n1', 'n2', 'n3'], learners: [] },
    { voters, learners: [] },
  ]);
  t.true(net.isConverged);
});

test('pitfall 28: a new leader that inherits the final entry of a change appends no further configuration', (t) => {
  const { net, n1 } = led({ size: 4 });
  net.drop = (message) => message.kind === 'append-entries-response' && message.matchIndex > 2;
  change(net, 'n1', remove('n4'));
  n1.crash();

  net.heal();
  net.tick(60);

  t.is(configurationsOf(net.leader as TestNode).length, 2);
  t.true(net.leader?.change([addLearner('n5')]).accepted);
});

test('a leader does not automatically leave a joint configuration that was passed in its options', (t) => {
  const { net, n1 } = led({ voters: ['n1', 'n2'], outgoing: ['n1'] });

  net.tick(10);

  t.is(n1.raft.lastLogIndex, 1);
  t.like(n1.change([remove('n2')]), { reason: 'change-in-progress' });
});

test('the joint phase does not end during a leadership transfer, but does once the transfer has failed', (t) => {
  const { net, n1 } = led({ learners: ['n4'] });
  net.isolate('n3');

  n1.change([promote('n4')]);
  n1.transfer('n3');
  net.settle();
  t.like(n1.raft.status(), { commitIndex: 2, lastLogIndex: 2 });
  net.tick(10);
  t.like(n1.raft.status(), { commitIndex: 3, membership: { index: 3 } });
});

test('a Ready batch reports a new configuration no later than the messages and commits that depend on it', (t) => {
  const { net } = led({ size: 1, joiners: ['n2'] });
  const told: unknown[] = [];
  net.onReady = ({ id }, { membership, commitIndex, messages }) => {
    if (id === 'n1' && membership) told.push([membership.index, commitIndex, messages[0]?.to]);
  };

  change(net, 'n1', ...addVoter('n2'));

  t.deepEqual(told, [
    [2, 1, 'n2'],
    [3, 2, 'n2'],
  ]);
});

test('a read that waits only for an outgoing voter completes when the joint phase ends', (t) => {
  const { net, n1 } = led({ size: 2 });
  net.drop = ({ kind }) => kind === 'heartbeat';
  const readId = n1.read();

  change(net, 'n1', remove('n2'));

  t.is(n1.reads.get(readId), 1);
});
