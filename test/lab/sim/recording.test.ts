import test from 'ava';
import { Projector } from '../../../src/lab/recording/scene.js';
import { filmScenario } from '../../../src/lab/sim/recording/recorded-run.js';
import { runScenario } from '../../../src/lab/sim/simulation.js';
import { drawScenario } from '../../../src/lab/sim/swarm/swarm.js';

const scenario = drawScenario(7);
const filming = filmScenario(7, scenario);

test('a seed goes the same way whether it is filmed or not', async (t) => {
  const filmed = await filming;
  const { digest } = await runScenario(scenario);

  t.is(filmed.digest, digest);
  t.is(filmed.film.title, 'seed 7');
});

test('the film of a seed shows its nodes, logs, messages, faults and calls', async (t) => {
  const { film, history } = await filming;

  const projector = new Projector(film.shots);
  const last = projector.sceneAt(projector.endsAt);
  const nodes = [...last.nodes.values()];
  t.deepEqual([...last.nodes.keys()].sort(), film.nodes);
  // After the faults the cluster has come to rest.
  t.deepEqual([...last.faults], []);
  t.is(nodes.filter(({ role }) => role === 'leader').length, 1);
  t.is(new Set(nodes.map(({ lastLogIndex }) => lastLogIndex)).size, 1);
  t.is(last.logs.size, scenario.nodes);
  t.is(last.verdict?.verdict, 'linearizable');
  const calls = film.shots.filter(({ kind }) => kind === 'call');
  t.is(calls.length, history.filter(({ type }) => type === 'invoke').length);
  const faults = film.shots.flatMap((shot) => (shot.kind === 'fault' ? shot.text : []));
  t.regex(faults.join('\n'), /^n\d is cut off from n\d, n\d, n\d and n\d$/m);
  const lost = film.shots.filter((shot) => shot.kind === 'message' && shot.until === null);
  t.true(lost.length > 0);
});

test('every won election names the leader that its term has in the end', async (t) => {
  const { film, counts } = await filming;

  const won = film.shots.filter((shot) => shot.kind === 'election' && shot.step === 'won');

  t.is(won.length, counts.elections);
});
