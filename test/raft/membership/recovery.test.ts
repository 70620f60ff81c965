/**
 * Tests that a Raft node has the right configuration (its membership: the voters and learners)
 * after a log truncation, a snapshot or a restart. In the joint phase of a membership change,
 * decisions need a majority of both the old and the new voters. `installed()` tells the Raft core
 * that a snapshot from the leader was installed. A "pitfall" is a numbered category of bugs in
 * docs/internals/mutation-tests.md.
 */
import test from 'ava';
import { Raft, type RaftOptions } from '../../../src/raft/index.ts';
import { addLearner, addVoter, change, demote, led, promote, remove } from '../harness/members.ts';
import { defaults, encode, type TestNode } from '../harness/node.ts';

const options = { ...defaults, id: 'n1', drawElectionTicks: (min: number) => min };
const first = { index: 0, configuration: { voters: ['n1', 'n2', 'n3', 'n4', 'n5'], learners: [] } };

function reboot(node: TestNode): void {
  node.crash();
  node.restart();
}

test('pitfall 28: a membership change whose entry is overwritten is rolled back, and can be proposed again', (t) => {
  const { net } = led({ size: 5, joiners: ['n6'] });
  const told: number[] = [];
  net.onReady = ({ id }, { membership }) => {
    if (id === 'n2' && membership) told.push(membership.index);
  };
  net.partition('n1', 'n2', 'n6');
  change(net, 'n1', ...addVoter('n6'));
  net.until(() => net.leader?.raft.currentTerm === 2, 60);

  net.mend();
  net.tick(4);
  for (const id of ['n1', 'n2']) t.deepEqual(net.node(id).raft.membership, first);
  t.deepEqual(told, [2, 0]);

  change(net, net.leader?.id as string, ...addVoter('n6'));
  net.until(() => net.isConverged, 10);
  for (const { raft } of net.running) t.is(raft.configuration.voters.length, 6);
});

test('pitfall 25: the membership survives two log compactions and a restart', (t) => {
  const { net, n1 } = led({ joiners: ['n4', 'n5'] });
  change(net, 'n1', ...addVoter('n4'), addLearner('n5'), demote('n2'), remove('n3'));
  const configuration = { voters: ['n1', 'n4'], learners: ['n5', 'n2'] };

  for (const id of ['n1', 'n4', 'n5', 'n2']) {
    const node = net.node(id);
    for (const text of ['a', 'b']) {
      net.propose(n1.id, text);
      net.tick();
      node.compact(node.raft.commitIndex);
    }
  }

  for (const id of ['n1', 'n4', 'n5', 'n2']) {
    reboot(net.node(id));
    t.deepEqual(net.node(id).raft.membership, { index: 3, configuration });
  }
});

test('a promotion is in effect after a restart, before any entry is applied (pitfall 28)', (t) => {
  const { net } = led({ learners: ['n4'] });
  const n4 = net.node('n4');
  change(net, 'n1', promote('n4'));

  reboot(n4);

  t.is(n4.raft.commitIndex, 0);
  t.true(n4.raft.configuration.voters.includes('n4'));
  t.deepEqual(n4.raft.configurationAt(1)?.configuration.learners, ['n4']);
  t.deepEqual(n4.raft.configurationAt(2)?.configuration.outgoing, ['n1', 'n2', 'n3']);
  t.is(n4.raft.configurationAt(4), undefined);
});

test('an installed snapshot permanently replaces an uncommitted configuration', (t) => {
  const { net, n1 } = led({ size: 5 });
  net.isolate('n1');
  change(net, 'n1', remove('n2'));
  net.until(() => net.leader?.raft.currentTerm === 2, 60);
  const leader = net.leader as TestNode;
  change(net, leader.id, addLearner('n6'));
  leader.compact(leader.raft.commitIndex);

  net.mend();
  net.tick(6);

  t.is(n1.installs, 1);
  t.deepEqual(n1.raft.membership, leader.raft.membership);
  reboot(n1);
  t.deepEqual(n1.raft.membership, leader.raft.membership);
});

test('a snapshot contains the membership at its own index, not the newest one (pitfall 25)', (t) => {
  const { net, n1 } = led({ size: 5, joiners: ['n6'] });
  const n6 = net.node('n6');
  n1.compact(1);

  change(net, 'n1', addLearner('n6'));
  change(net, 'n1', promote('n6'));

  t.deepEqual(n6.disk.base.membership, first);
  t.deepEqual(n6.raft.configurationAt(1), first);
  t.deepEqual(n6.raft.membership, n1.raft.membership);
});

test('a snapshot of the joint phase records the demoted voters, and a restart completes the phase', (t) => {
  const { net, n1 } = led();
  net.drop = ({ kind }) => kind === 'timeout-now';
  n1.change([demote('n3')]);
  // The transfer holds the leader in the joint phase.
  n1.transfer('n2');
  net.tick(3);

  for (const node of net.running) {
    node.compact(2);
    t.is(node.log.length, 0);
    reboot(node);
  }
  net.heal();
  net.tick(60);

  for (const { raft } of net.running) {
    t.deepEqual(raft.configuration, { voters: ['n1', 'n2'], learners: ['n3'] });
  }
});

test('installed() adopts the membership passed to it, even if a newer snapshot has started to arrive', (t) => {
  const raft = new Raft(options);
  const part = {
    kind: 'install-snapshot',
    from: 'n2',
    to: 'n1',
    term: 1,
    snapshotTerm: 1,
    offset: 0,
    bytes: encode('x'),
    isLast: true,
  } as const;
  const membership = { ...first, index: 4 };
  raft.step({ ...part, snapshotIndex: 5, membership });
  raft.ready();
  raft.step({ ...part, snapshotIndex: 9, membership: { ...first, index: 8 }, isLast: false });

  raft.installed(5, 1, membership);

  t.deepEqual(raft.ready().membership, membership);
});

test('a node whose snapshot predates all membership changes uses the configuration in its options', (t) => {
  const membership = new Raft(options).configurationAt(0);
  const log = { snapshotIndex: 1, snapshotTerm: 1, entries: [], membership };

  const raft = new Raft({ ...options, ...first, hardState: { currentTerm: 1 }, log });

  t.deepEqual(raft.membership, first);
});

for (const [what, log, message] of [
  [
    "a stored membership whose index is after the snapshot's",
    { membership: { ...first, index: 3 } },
    /membership.index/,
  ],
  [
    'a stored membership without a configuration',
    { membership: { index: 1 } },
    /must have a 'configuration'/,
  ],
  [
    'a log entry that demotes a non-member',
    {
      entries: [
        {
          index: 3,
          term: 1,
          kind: 'configuration',
          byteLength: 0,
          configuration: { voters: ['n1'], demoted: ['n2'] },
        },
      ],
    },
    /n2 is listed in 'demoted'/,
  ],
] as const) {
  test(`the Raft constructor rejects ${what}`, (t) => {
    const stored = {
      hardState: { currentTerm: 1 },
      log: { snapshotIndex: 2, snapshotTerm: 1, entries: [], ...log },
    };

    t.throws(() => new Raft({ ...options, ...stored } as RaftOptions), { message });
  });
}
