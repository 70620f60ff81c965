/**
 * The "Testing the tests" chapter of `balsa report`, which shows that the simulator can find bugs.
 * It presents the results of the mutation tests, which inject known bugs into a copy of balsa, and
 * then runs the same simulator on the unmodified version.
 *
 * The mutation tests take several minutes and patch compiled sources that an installed package does
 * not include. The chapter therefore shows the score recorded in
 * `docs/internals/mutation-tests.json`, which also lists the commits, rather than running them.
 */
import { availableParallelism } from 'node:os';
import { count } from '../../base/format/figures.ts';
import { type Markup, markup } from '../../base/format/markup.ts';
import type { Plot } from '../../base/format/plot/plot.ts';
import { runSwarm } from '../sim/sim.ts';
import { swarmText } from '../sim/summary.ts';
import { createOutput } from '../terminal/terminal.ts';
import {
  type Chapter,
  type ExperimentContext,
  figureOf,
  plotMarkup,
  prose,
  tableMarkup,
  verdictMarkup,
} from './chapter.ts';
import { isCaught, methodOf, readScore, type ScoredBug } from './mutation-score.ts';

export async function mutationTests(context: ExperimentContext): Promise<Chapter> {
  const { effort, seed, signal, reportProgress, origin } = context;
  reportProgress(0, `${effort.seeds} simulated clusters`);
  const range = { first: seed, last: seed + effort.seeds - 1 };
  const parallel = Math.min(64, availableParallelism());
  const limits = { parallel, minutes: undefined };
  const quiet = createOutput({ write: () => {} }, {});
  const swarm = await runSwarm(range, limits, { stderr: quiet, signal });
  signal.throwIfAborted();
  const score = readScore();
  const { bugs } = score;
  const hasPassed = swarm.failure === undefined;
  const recorded = methodOf(score).replaceAll('`', '');
  const caught = 'bugs deliberately injected into a copy of balsa were caught by its tests.';
  const failed = `However, seed ${swarm.failure?.seed} violates an invariant in balsa itself.`;
  return {
    title: 'Testing the tests',
    figure: `${bugs.filter(isCaught).length} of ${bugs.length}`,
    sentence: hasPassed ? caught : `${caught} ${failed}`,
    hasPassed,
    isUndecided: swarm.undecided > 0,
    body: markup`${prose(
      "Mutation tests check that balsa's tests can find real bugs. Known bugs from Raft projects " +
        'are injected into a copy of balsa, one at a time. The simulator then runs clusters with ' +
        'random faults, one per seed, until an invariant is violated. Bugs that are hard to ' +
        'trigger also have a fixed scenario that reproduces the exact sequence of events.',
    )}${figureOf(plotMarkup(plotOf(bugs)), `Recorded earlier: ${recorded}`, [])}
<h3>The same simulator on the unmodified code</h3>
${figureOf(markup`<pre>${swarmText(swarm, quiet.colours).trim()}</pre>`, origin, [
  `balsa sim --seeds ${range.first}..${range.last}`,
])}`,
    appendix: {
      title: 'Bugs injected by the mutation tests',
      body: tableMarkup({
        head: ['bug', 'seen in', 'found by'],
        rows: bugs.map((bug) => [bug.title, bug.seen, finderOf(bug)]),
      }),
    },
  };
}

/** Describes what caught a bug: a random seed, a fixed scenario or nothing. */
function finderOf(bug: ScoredBug): Markup {
  const kind =
    (bug.changes && ' with membership changes') ??
    (bug.coordinator && ' with --coordinator') ??
    (bug.sharing && ' of the shared store simulation') ??
    (bug.ownership && ' of the ownership simulation') ??
    (bug.directories && ' of the damaged disk simulation') ??
    (bug.queue && ' of the job queue simulation') ??
    '';
  if (bug.swarm !== null) return verdictMarkup('good', `seed ${bug.swarm.seed}${kind}`);
  if (isCaught(bug)) return verdictMarkup('good', 'a fixed scenario');
  return verdictMarkup(
    'open',
    bug.safeguard === null ? 'nothing' : 'nothing: a safeguard masks the bug',
  );
}

function plotOf(bugs: readonly ScoredBug[]): Plot {
  const bySeed = (min: number, max: number): number =>
    bugs.filter(({ swarm }) => swarm !== null && swarm.seed >= min && swarm.seed <= max).length;
  const left = bugs.filter(({ swarm }) => swarm === null);
  const bars: Readonly<Record<string, number>> = {
    'the first seed': bySeed(1, 1),
    'seeds 2 to 10': bySeed(2, 10),
    'a later seed': bySeed(11, Number.POSITIVE_INFINITY),
    'a fixed scenario': left.filter(isCaught).length,
    nothing: left.filter((bug) => !isCaught(bug)).length,
  };
  return {
    ...{ name: 'museum', title: 'What caught the bugs', scale: 'linear', show: count },
    rows: Object.entries(bars).map(([label, value]) => ({
      label,
      marks: { bugs: { median: value, min: value, max: value } },
    })),
  };
}
