/**
 * The "Testing the tests" chapter of `balsa report`, which shows that the simulator can find bugs.
 * It presents the results of the mutation tests, which inject known bugs into a copy of balsa, and
 * then runs the same simulator on the unmodified version.
 *
 * The mutation tests take several minutes and patch compiled sources that an installed package does
 * not include. The chapter therefore shows the score recorded in `docs/mutation-tests.json`, which
 * also lists the commits, rather than running them.
 */
import { availableParallelism } from 'node:os';
import { count } from '../../base/format/figures.js';
import { type Markup, markup } from '../../base/format/markup.js';
import type { Plot } from '../../base/format/plot/plot.js';
import { runSwarm } from '../sim/sim.js';
import { swarmText } from '../sim/summary.js';
import { createOutput } from '../terminal/terminal.js';
import {
  type Chapter,
  type ExperimentContext,
  figureOf,
  plotMarkup,
  prose,
  tableMarkup,
  verdictMarkup,
} from './chapter.js';
import { isCaught, methodOf, readScore, type ScoredBug } from './mutation-score.js';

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
  const caught = 'bugs that were put into a copy of balsa on purpose are caught by its tests.';
  return {
    title: 'Testing the tests',
    figure: `${bugs.filter(isCaught).length} of ${bugs.length}`,
    sentence: hasPassed ? caught : `${caught} But seed ${swarm.failure?.seed} breaks balsa itself.`,
    hasPassed,
    isUndecided: swarm.undecided > 0,
    body: markup`${prose(
      'A test that never fails proves little. So balsa has mutation tests: bugs that Raft projects ' +
        'have had are put into a copy of balsa, one at a time. Then the simulator runs cluster ' +
        'after cluster with random faults until something breaks. Rare bugs also have a ' +
        'scenario, which plays their exact sequence.',
    )}${figureOf(plotMarkup(plotOf(bugs)), `Recorded earlier: ${recorded}`, [])}
<h3>The same simulator on this version</h3>
${figureOf(markup`<pre>${swarmText(swarm, quiet.colours).trim()}</pre>`, origin, [
  `balsa sim --seeds ${range.first}..${range.last}`,
])}`,
    appendix: {
      title: 'The bugs of the mutation tests',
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
    (bug.changes && ' with changes') ??
    (bug.coordinator && ' with the coordinator') ??
    (bug.sharing && ' of a shared store') ??
    (bug.ownership && ' of ownership') ??
    (bug.directories && ' of harmed disks') ??
    (bug.queue && ' of the job queue') ??
    '';
  if (bug.swarm !== null) return verdictMarkup('good', `seed ${bug.swarm.seed}${kind}`);
  if (isCaught(bug)) return verdictMarkup('good', 'a scenario');
  return verdictMarkup('open', bug.safeguard === null ? 'nothing' : 'nothing: a safeguard helps');
}

function plotOf(bugs: readonly ScoredBug[]): Plot {
  const bySeed = (min: number, max: number): number =>
    bugs.filter(({ swarm }) => swarm !== null && swarm.seed >= min && swarm.seed <= max).length;
  const left = bugs.filter(({ swarm }) => swarm === null);
  const bars: Readonly<Record<string, number>> = {
    'the first cluster': bySeed(1, 1),
    'cluster 2 to 10': bySeed(2, 10),
    'a later cluster': bySeed(11, Number.POSITIVE_INFINITY),
    'a scenario': left.filter(isCaught).length,
    nothing: left.filter((bug) => !isCaught(bug)).length,
  };
  return {
    ...{ name: 'museum', title: 'What finds the bugs', scale: 'linear', show: count },
    rows: Object.entries(bars).map(([label, value]) => ({
      label,
      marks: { bugs: { median: value, min: value, max: value } },
    })),
  };
}
