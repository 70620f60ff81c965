/**
 * Tests how the dashboard shows membership changes in a recording, including the joint consensus
 * phase, in which both the old and the new voters must agree. A recording is the stream of cluster
 * events that the dashboard displays.
 */
import test from 'ava';
import { headline, subline } from '../../../src/lab/recording/headline.ts';
import { MemberNarrator, membershipStatusOf } from '../../../src/lab/recording/members.ts';
import { Projector } from '../../../src/lab/recording/scene.ts';
import { joint, membersAt, nodeAt, replacement } from './replacement.ts';

const initialMembers = ['n1', 'n2', 'n3'];

test('each moment of a recording shows the nodes that existed then, even after earlier events are trimmed', (t) => {
  const whole = new Projector(replacement(), initialMembers);
  const rest = new Projector(whole.eventsFrom(3_500), initialMembers);
  const seen = (projector: Projector, at: number): string[] => {
    const { members, nodes, logs } = projector.sceneAt(at);
    return [members.nodes, [...nodes.keys()], [...logs.keys()]].map((ids) => ids.join(' '));
  };

  t.deepEqual(seen(whole, 5_000), Array(3).fill('n1 n3 n4'));
  t.deepEqual(seen(whole, 500), Array(3).fill('n1 n2 n3'));
  t.deepEqual(seen(rest, 3_500), Array(3).fill('n1 n2 n3 n4'));
  t.deepEqual(rest.sceneAt(3_500).members.outgoing, initialMembers);
});

test('in a recording without membership events, all nodes are voters', (t) => {
  const { members } = new Projector([nodeAt(0, 'n1')], initialMembers).sceneAt(0);

  t.like(members, { nodes: initialMembers, voters: initialMembers, learners: [] });
});

test('during joint consensus, each node is labeled as a voter, old voter, new voter, learner or non-member', (t) => {
  const standings = ['n1', 'n2', 'n4', 'n5', 'n6'].map((id) => {
    return membershipStatusOf(id, { ...joint, learners: ['n5'] });
  });

  t.deepEqual(standings, ['voter', 'old voter', 'new voter', 'learner', 'no member']);
});

test('each step of a membership change is reported once', (t) => {
  const narrator = new MemberNarrator();

  const texts = replacement().flatMap((one) =>
    one.kind === 'members' ? narrator.describe(one) : [],
  );

  t.deepEqual(texts, [
    'n4 started, but is not a member yet',
    'n4 joined as a learner',
    'Joint consensus started: n4 becomes a voter, and n2 stops voting',
    'Joint consensus ended: n1, n3 and n4 are the voters',
    'n2 was removed',
  ]);
});

test('a joint phase that is rolled back is reported, and so is one that was not observed', (t) => {
  const narrator = new MemberNarrator();
  const nodes = [...initialMembers, 'n4'];
  narrator.describe(membersAt(0, nodes, joint));

  t.deepEqual(
    narrator.describe(membersAt(1, nodes, { voters: initialMembers, learners: ['n4'] })),
    ['n4 joined as a learner', 'Joint consensus was rolled back: n1, n2 and n3 are the voters'],
  );
  t.deepEqual(narrator.describe(membersAt(2, nodes, { voters: ['n1'], learners: ['n4'] })), [
    'n1 is the only voter',
  ]);
});

test('the page\'s "No quorum" headline ignores learners, and counts old and new voters separately', (t) => {
  const sceneWith = (at: number, down: readonly string[]) => {
    const crashes = down.map((id) => nodeAt(at, id, { state: 'down' }));
    const events = replacement().filter((event) => event.at <= at);
    return new Projector([...events, nodeAt(at, 'n1'), ...crashes]).sceneAt(at);
  };

  t.is(headline(sceneWith(0, ['n2', 'n3'])), 'No quorum: 1 of 3 nodes running.');
  t.is(headline(sceneWith(2_000, ['n2', 'n3'])), 'No quorum: 1 of 3 voters running.');
  t.is(headline(sceneWith(3_000, ['n2', 'n3'])), 'No quorum: 1 of 3 old voters running.');
  t.is(headline(sceneWith(3_000, ['n3', 'n4'])), 'No quorum: 1 of 3 new voters running.');
  t.is(subline(sceneWith(3_000, [])), 'Joint consensus: n4 becomes a voter, and n2 stops voting.');
});
