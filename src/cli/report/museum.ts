/**
 * Whether the simulator finds bugs: on the spot in this version, and in the museum of old bugs.
 *
 * The museum changes compiled sources, which an installed package does not have, and takes some
 * minutes. So the report shows the score that was recorded, and says at which commit.
 */
import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { builtFile } from '../../built-file.js';
import { count } from '../../format/figures.js';
import { markup } from '../../format/markup.js';
import type { Plot } from '../../format/plot/plot.js';
import { runSwarm } from '../sim/sim.js';
import { swarmText } from '../sim/summary.js';
import { createOutput } from '../terminal/terminal.js';
import {
  type Chapter,
  figureOf,
  type Laboratory,
  plotMarkup,
  prose,
  tableMarkup,
  verdictMarkup,
} from './chapter.js';

/** A bug that was brought back, and what found it. */
interface Bug {
  readonly title: string;
  readonly seen: string;
  /** The first seed of the simulator that broke something. */
  readonly seed: number | undefined;
  /** A scenario that was written for this bug breaks something. */
  readonly isPinned: boolean;
}

export async function museum(laboratory: Laboratory): Promise<Chapter> {
  const { effort, seed, signal, tell, origin } = laboratory;
  tell(0, `${effort.seeds} simulated clusters`);
  const range = { first: seed, last: seed + effort.seeds - 1 };
  const parallel = Math.min(64, availableParallelism());
  const limits = { parallel, minutes: undefined };
  const quiet = createOutput({ write: () => {} }, {});
  const swarm = await runSwarm(range, limits, { stderr: quiet, signal });
  signal.throwIfAborted();
  const page = readFileSync(builtFile('../docs/museum.md'), 'utf8');
  const bugs = bugsOf(page);
  const found = bugs.filter((bug) => bug.seed !== undefined || bug.isPinned).length;
  const isWell = swarm.failure === undefined;
  const recorded = /^Measured by (.*)\.$/m.exec(page)?.[1]?.replaceAll('`', '') ?? '';
  return {
    title: 'Known bugs',
    figure: `${found} of ${bugs.length}`,
    sentence: isWell
      ? 'bugs of other projects are found when they are brought back.'
      : `bugs are found when they are brought back. But seed ${swarm.failure?.seed} breaks balsa.`,
    isWell,
    isOpen: swarm.undecided > 0,
    body: markup`${prose(
      'A test that never fails proves little. So balsa has a museum: bugs that other projects ' +
        'have had are put into a copy of balsa, one at a time. Then the simulator runs cluster ' +
        'after cluster with random faults until something breaks. Rare bugs also have a ' +
        'scenario, which plays their exact sequence.',
    )}${figureOf(plotMarkup(plotOf(bugs)), `Recorded earlier: ${recorded}`, [])}
<h3>The same simulator on this version</h3>
${figureOf(markup`<pre>${swarmText(swarm, quiet.colours).trim()}</pre>`, origin, [
  `balsa sim --seeds ${range.first}..${range.last}`,
])}`,
    appendix: {
      title: 'The bugs of the museum',
      body: tableMarkup({
        head: ['bug', 'seen in', 'found by'],
        rows: bugs.map((bug) => [bug.title, bug.seen, finderOf(bug)]),
      }),
    },
  };
}

/** The rows of the first table of docs/museum.md. */
function bugsOf(page: string): Bug[] {
  const [table = ''] = page.split('\n## ');
  const rows = table.split('\n').filter((line) => /^\| +\d* \|/.test(line));
  return rows.map((line) => {
    const [, , title = '', seen = '', seed, , , pinned = ''] = line
      .split('|')
      .map((cell) => cell.trim());
    const isPinned = pinned !== '' && pinned !== 'nothing broke';
    return { title, seen, seed: Number(seed) || undefined, isPinned };
  });
}

function finderOf({ seed, isPinned }: Bug) {
  if (seed !== undefined) return verdictMarkup('good', `seed ${seed}`);
  if (isPinned) return verdictMarkup('good', 'a scenario');
  return verdictMarkup('open', 'nothing: another safeguard helps');
}

function plotOf(bugs: readonly Bug[]): Plot {
  const bySeed = (min: number, max: number): number =>
    bugs.filter(({ seed }) => seed !== undefined && seed >= min && seed <= max).length;
  const left = bugs.filter(({ seed }) => seed === undefined);
  const bars: Readonly<Record<string, number>> = {
    'the first cluster': bySeed(1, 1),
    'cluster 2 to 10': bySeed(2, 10),
    'a later cluster': bySeed(11, Number.POSITIVE_INFINITY),
    'a scenario': left.filter(({ isPinned }) => isPinned).length,
    'nothing, because of a safeguard': left.filter(({ isPinned }) => !isPinned).length,
  };
  return {
    ...{ name: 'museum', title: 'What finds the bugs', scale: 'linear', show: count },
    rows: Object.entries(bars).map(([label, value]) => ({
      label,
      marks: { bugs: { median: value, min: value, max: value } },
    })),
  };
}
