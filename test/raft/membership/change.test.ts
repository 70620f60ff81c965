/**
 * Tests `changeConfiguration()`, the pure function that computes the next configuration from a list
 * of membership changes. A configuration lists the voters, and the learners, which receive the log
 * but do not vote. A change of voters goes through a joint phase (a joint configuration), in which
 * decisions need a majority of both the old and the new voters. "Dissertation" is Diego Ongaro's
 * dissertation on Raft.
 */
import test from 'ava';
import { Prng } from '../../../src/base/prng.ts';
import { type Configuration, changeConfiguration, leaveJoint } from '../../../src/raft/index.ts';
import { addLearner, addVoter, demote, promote, remove } from '../harness/members.ts';

const start: Configuration = { voters: ['n1', 'n2'], learners: ['n3'] };

for (const [what, changes, reason, id] of [
  ['adding a voter again', [addLearner('n1')], 'already-member', 'n1'],
  ['adding a node twice', [addLearner('n4'), addLearner('n4')], 'already-member', 'n4'],
  ['promoting a non-member', [promote('n9')], 'unknown-node', 'n9'],
  ['demoting a non-member', [demote('n9')], 'unknown-node', 'n9'],
  ['removing a node twice', [remove('n2'), remove('n2')], 'unknown-node', 'n2'],
  ['promoting a voter', [promote('n1')], 'already-voter', 'n1'],
  ['demoting a learner', [demote('n3')], 'already-learner', 'n3'],
  ['leaving no voters', [remove('n1'), demote('n2')], 'no-voters'],
  ['an empty list of changes', [], 'no-change'],
  ['a list of changes that cancel out', [remove('n1'), ...addVoter('n1')], 'no-change'],
  ['an unknown kind of change', [{ kind: 'add', id: 'n4' }], 'invalid-change'],
  ['an empty node id', [addLearner('')], 'invalid-change'],
  ['a change that is null', [null], 'invalid-change'],
  ['a change that is not in an array', remove('n1'), 'invalid-change'],
] as const) {
  test(`${what} is rejected as ${reason}`, (t) => {
    t.deepEqual(changeConfiguration(start, changes as never), {
      accepted: false,
      reason,
      ...(id && { id }),
    });
  });
}

test('a change that affects only learners needs no joint configuration', (t) => {
  t.deepEqual(changeConfiguration(start, [addLearner('n4'), remove('n3')]), {
    accepted: true,
    configuration: { voters: ['n1', 'n2'], learners: ['n4'] },
  });
});

test('a demoted voter keeps its vote until the joint phase ends (dissertation 4.3)', (t) => {
  const joint = { voters: ['n3'], outgoing: ['n1', 'n2'], learners: [], demoted: ['n1'] };

  const result = changeConfiguration(start, [demote('n1'), remove('n2'), promote('n3')]);

  t.deepEqual(result, { accepted: true, configuration: joint });
  t.deepEqual(leaveJoint(joint), { voters: ['n3'], learners: ['n1'] });
  t.like(changeConfiguration(joint, [addLearner('n4')]), { reason: 'change-in-progress' });
});

test('1,000 random lists of changes give the same result one at a time and as a single joint change', (t) => {
  const prng = new Prng(54);
  const sorted = ({ voters, learners }: Configuration): unknown => [
    voters.toSorted(),
    learners.toSorted(),
  ];

  for (let list = 0; list < 1000; list += 1) {
    let stepwise = start;
    const steps = [];
    for (let i = prng.int(1, 20); i > 0; i -= 1) {
      const step = prng.pick([addLearner, promote, demote, remove])(`n${prng.int(1, 6)}`);
      const result = changeConfiguration(stepwise, [step]);
      if (!result.accepted) continue;
      steps.push(step);
      stepwise = leaveJoint(result.configuration);
      t.not(stepwise.voters.length, 0);
    }
    const atOnce = changeConfiguration(start, steps);

    t.true(atOnce.accepted || atOnce.reason === 'no-change');
    t.deepEqual(
      sorted(atOnce.accepted ? leaveJoint(atOnce.configuration) : start),
      sorted(stepwise),
    );
  }
});
