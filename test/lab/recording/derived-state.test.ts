/**
 * Tests what the dashboard derives from a scene (the recorded state of a cluster at one moment):
 * which part of each log to show, the progress of a write, and vote counts. A recording contains
 * only the last few entries (the tail) of each node's log.
 */
import test from 'ava';
import { allVoting } from '../../../src/lab/recording/members.ts';
import { Projector } from '../../../src/lab/recording/scene.ts';
import { endOf, steadyLogs } from '../../../src/lab/recording/steady-logs.ts';
import { voteCounts } from '../../../src/lab/recording/votes.ts';
import { holdersOf } from '../../../src/lab/recording/write-progress.ts';

const nodes = ['n1', 'n2', 'n3'];

/** A node whose recorded tail is the 20 entries up to `end`. */
function sample(at: number, id: string, { end, commitIndex = end, term = 1 }) {
  const entries = Array.from({ length: 20 }, () => ({ term, text: 'set x' }));
  return [
    { at, kind: 'node', id, commitIndex, lastApplied: commitIndex },
    { at, kind: 'log', id, first: end - 19, entries },
  ];
}

/** Three seconds of samples, in which each log is a few entries ahead of its commit index. */
function recording(entriesPerPoll: number): Projector {
  const events = Array.from({ length: 30 }, (_, poll) =>
    nodes.flatMap((id, number) => {
      const commitIndex = 100 + Math.floor(poll * entriesPerPoll);
      return sample(100 * poll, id, { end: commitIndex + ((poll + number) % 3), commitIndex });
    }),
  );
  return new Projector(events.flat(), nodes);
}

test('in a busy cluster, all logs are shown ending at the same, already applied entry', (t) => {
  const projector = recording(20);

  for (let at = 1_500; at < 3_000; at += 100) {
    const scene = projector.sceneAt(at);
    const ends = new Set([...steadyLogs(projector, scene).values()].map(endOf));
    t.is(ends.size, 1);
    t.true([...ends][0] <= scene.nodes.get('n1').lastApplied);
  }
});

test('logs that grow slowly enough to read are shown as recorded', (t) => {
  const projector = recording(0.5);
  const scene = projector.sceneAt(2_000);

  t.is(steadyLogs(projector, scene), scene.logs);
});

test("if a write's entry is older than the recorded log tails, it is shown only on the nodes that are certain to have it", (t) => {
  const entry = { index: 5, term: 1 };
  const holdersIf = (outcome: string) => {
    const events = [
      ...sample(0, 'n1', { end: 100 }),
      ...sample(0, 'n2', { end: 100, term: 2 }),
      ...sample(0, 'n3', { end: 20, term: 2 }),
      { at: 0, kind: 'write', text: 'set x', entry, outcome },
    ];
    return holdersOf(entry, new Projector(events, nodes).sceneAt(0));
  };

  t.deepEqual(holdersIf('info'), ['n1']);
  t.deepEqual(holdersIf('ok'), ['n1', 'n2']);
});

test('a write disappears from the scene 30 seconds after it completes', (t) => {
  const write = { kind: 'write', text: 'set x', entry: null };
  const projector = new Projector([
    { ...write, at: 0, outcome: null },
    { ...write, at: 60_000, outcome: 'fail' },
  ]);

  const isShown = [59_000, 89_000, 91_000].map((at) => projector.sceneAt(at).write !== undefined);

  t.deepEqual(isShown, [true, true, false]);
});

test('in joint consensus, votes are counted among the old and the new voters', (t) => {
  const members = { at: 0, ...allVoting(nodes), voters: ['n2', 'n3'], outgoing: ['n1'] };
  const node = { at: 0, kind: 'node', state: 'running', term: 2, votedFor: 'n2' };
  const events = [members, { ...node, id: 'n2', role: 'candidate' }];

  t.deepEqual(voteCounts(new Projector(events).sceneAt(0)), [
    'n2 has 0 of 1 old votes (1 needed) and 1 of 2 new votes (2 needed).',
  ]);
});
