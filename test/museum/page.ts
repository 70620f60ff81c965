/** The score as a page. */
import {
  isCaught,
  type MuseumScore,
  methodOf,
  type ScoredBug,
  scoreFile,
} from '../../src/cli/report/museum-score.js';
import { pitfalls } from './pitfalls.js';
import { searchSeedsMax } from './search.js';

export const pageFile: URL = new URL('museum.md', scoreFile);

const kinds = ['changes', 'coordinator', 'sharing', 'ownership', 'directories', 'queue'] as const;

export function pageOf(score: MuseumScore): string {
  const { bugs, simulatedHours } = score;
  // `--renew` searches further than a measurement of all bugs.
  const seedsMax = Math.max(
    score.seedsMax,
    ...bugs.map(({ swarm, directories }) => Math.ceil((swarm?.seed ?? 0) / (directories ? 10 : 1))),
  );
  const found = bugs.filter(({ swarm }) => swarm !== null).length;
  const shown = bugs.filter(isCaught).length - found;
  const missed = bugs.length - found - shown;
  const idsOf = (pitfall: number): string[] =>
    bugs.filter((bug) => bug.pitfall === pitfall).map(({ id }) => `\`${id}\``);
  const covered = pitfalls.filter((_, at) => idsOf(at + 1).length > 0).length;
  const lines = [
    '# The museum of bugs',
    '',
    'Each row is a bug that somebody has had, or a danger of balsa’s own design. The museum (`test/museum/`) puts it into a copy of',
    'the compiled sources; the product itself has no switch for any of them. The simulator then',
    'runs seeds 1, 2, … on the copy until something breaks. A bug that random search takes long',
    'to reach also has a pinned scenario, which plays its exact sequence. Without the bug, the',
    'scenario breaks nothing. "(changes)" marks a seed of `balsa sim --changes`, and',
    '"(coordinator)" one of `balsa sim --coordinator`. "(sharing)" marks a seed of',
    '[a shared store](lab/simulator.md#shared-stores), "(ownership)" one of',
    '[the simulated kernel](internals/directories.md#who-owns-a-directory), "(directories)" one of',
    '[harmed disks](internals/directories.md#how-it-is-opened), and "(queue)" one of the',
    '[job queue](guide/queues.md) under `simulate` (`test/museum/queue-seeds.ts`).',
    '',
    '`npm run museum` writes this page and its figures, [museum.json](museum.json); do not edit',
    'them. `npm run museum -- --check` runs the recorded seed and scenario of each bug. If a change',
    `of timing has moved them, it searches on, and fails only if none of ${searchSeedsMax} seeds finds the bug.`,
    '`--renew --only ID,…` measures some bugs again, which saves that search.',
    '',
    `Of ${bugs.length} bugs the swarm found ${found} within ${seedsMax} seeds each ` +
      `(${10 * seedsMax} of the short seeds of harmed disks), in ` +
      `${simulatedHours.toFixed(1)} simulated hours in all. A pinned scenario shows ${shown} more` +
      `${missed === 0 ? '' : `; neither shows ${missed}`}.`,
    '',
    `Measured by ${methodOf(score)}.`,
    '',
    '| pitfall | bug | seen in | by seed | simulated minutes | what broke | pinned scenario |',
    '| ---: | --- | --- | ---: | ---: | --- | --- |',
    ...bugs.map(rowOf),
    '',
    '## Pitfalls',
    '',
    `${covered} of ${pitfalls.length} kinds of bugs have an exhibit. A bug of none of them has no`,
    'number above.',
    '',
    '| pitfall | what goes wrong | exhibits, or why there is none |',
    '| ---: | --- | --- |',
    ...pitfalls.map(({ title, absent }, at) => {
      return `| ${at + 1} | ${title} | ${absent ?? idsOf(at + 1).join(', ')} |`;
    }),
  ];
  return `${lines.join('\n')}\n`;
}

function rowOf(bug: ScoredBug): string {
  const { pitfall, title, seen, swarm, simulatedMinutes, pinned, safeguard } = bug;
  const kind = kinds.find((one) => bug[one]);
  const cells = [
    pitfall ?? '',
    title,
    seen,
    swarm === null ? 'no seed' : `${swarm.seed}${kind === undefined ? '' : ` (${kind})`}`,
    simulatedMinutes.toFixed(1),
    swarm?.invariant ?? (safeguard === null ? '' : `nothing: ${safeguard}`),
    pinned === null ? '' : (pinned.invariant ?? 'nothing broke'),
  ];
  return `| ${cells.join(' | ')} |`;
}
