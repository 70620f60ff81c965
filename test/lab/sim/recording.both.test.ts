/**
 * Tests `recordScenario()`, which runs a simulator scenario and produces a recording of it for the
 * dashboard. A scenario is a list of operations and faults generated from a seed, and its trace is
 * the list of all events in the run.
 */
import { MemberNarrator } from '../../../src/lab/recording/members.ts';
import { Projector } from '../../../src/lab/recording/scene.ts';
import { recordScenario } from '../../../src/lab/sim/recording/recorded-run.ts';
import { runScenario } from '../../../src/lab/sim/simulation.ts';
import { drawScenario } from '../../../src/lab/sim/swarm/swarm.ts';
import { lazy } from '../../support/lazy.ts';
import { soak, test } from '../../support/soak.ts';

const scenario = drawScenario(7);
const run = lazy(() => recordScenario(7, scenario));

soak('recording a scenario does not change its trace', async (t) => {
  const recorded = await run();
  const { digest } = await runScenario(scenario);

  t.is(recorded.digest, digest);
  t.is(recorded.recording.title, 'Seed 7');
});

test('the recording of a seed shows its nodes, logs, messages, faults and calls @slow', async (t) => {
  const { recording, history } = await run();

  const projector = new Projector(recording.events);
  const last = projector.sceneAt(projector.endsAt);
  const nodes = [...last.nodes.values()];
  t.deepEqual([...last.nodes.keys()].sort(), recording.nodes);
  // The cluster has converged after the faults.
  t.deepEqual([...last.faults], []);
  t.is(nodes.filter(({ role }) => role === 'leader').length, 1);
  t.is(new Set(nodes.map(({ lastLogIndex }) => lastLogIndex)).size, 1);
  t.is(last.logs.size, scenario.nodes);
  t.is(last.verdict?.verdict, 'linearizable');
  const calls = recording.events.filter(({ kind }) => kind === 'call');
  t.is(calls.length, history.filter(({ type }) => type === 'invoke').length);
  const faults = recording.events.flatMap((event) => (event.kind === 'fault' ? event.text : []));
  t.regex(faults.join('\n'), /^n\d is cut off from n\d, n\d, n\d and n\d$/m);
  const lost = recording.events.filter((event) => event.kind === 'message' && event.until === null);
  t.true(lost.length > 0);
});

soak('the recording of a node replacement shows each step of the membership change', async (t) => {
  const faults = [
    { at: 500, until: scenario.safetyMs, fault: { kind: 'change', add: 1, nodes: 'n2' } },
  ] as const;
  const { recording } = await recordScenario(7, {
    ...scenario,
    nodes: 3,
    absent: [],
    operations: [],
    faults,
  });

  const narrator = new MemberNarrator();
  const texts = recording.events.flatMap((one) =>
    one.kind === 'members' ? narrator.describe(one) : [],
  );
  const projector = new Projector(recording.events, recording.nodes);

  t.deepEqual(recording.nodes, ['n1', 'n2', 'n3']);
  t.deepEqual(texts.slice(-4), [
    'n4 joined as a learner',
    'Joint consensus started: n4 becomes a voter, and n2 stops voting',
    'Joint consensus ended: n1, n3 and n4 are the voters',
    'n2 was removed',
  ]);
  t.deepEqual([...projector.sceneAt(projector.endsAt).nodes.keys()].sort(), ['n1', 'n3', 'n4']);
});

test('the recording has one "won" event for each election in the run', async (t) => {
  const { recording, counts } = await run();

  const won = recording.events.filter((event) => event.kind === 'election' && event.step === 'won');

  t.is(won.length, counts.elections);
});
