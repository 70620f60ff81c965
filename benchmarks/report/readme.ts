/** The table of speeds in the README: a few rows of docs/benchmarks.md, all with the same Redis. */
import { count, counted } from '../../src/format/figures.js';
import { spreadOf } from '../../src/format/spread.js';
import { markdownLines } from '../../src/format/table.js';
import { describeMachine } from '../../src/lab/measure/machine.js';
import type { Result } from '../harness/benchmark.js';
import { ratioRowsOf } from '../harness/ratio-row.js';

/** The label of each row, and its `what` in `processes` or `queue`. */
const shown: Readonly<Record<string, string>> = {
  'sets, one at a time': 'sets a second, 1 in flight',
  'sets, 1,024 in flight': 'sets a second, 1,024 in flight',
  'gets, 1,024 in flight': 'gets a second, 1,024 in flight',
  'increments with `once`, 32 in flight': 'increments with once a second, 500 keys',
  'jobs, 8 at a time (Redis: BullMQ)': 'jobs a second, 4 × 2',
  'jobs, 64 at a time (Redis: BullMQ)': 'jobs a second, 4 × 16',
};

const betweenMarks = /(?<=<!-- speed -->\n).*(?=<!-- end of speed -->)/s;

/** The README with the rows that these runs have measured beside Redis. The other rows stay. */
export function withSpeeds(readme: string, runs: readonly Result[]): string {
  const measured = runs.flatMap((run) => ratioRowsOf(run) ?? []);
  const renewed = Object.entries(shown).flatMap(([label, what]) => {
    const same = measured.filter((row) => row.what === what);
    const theirs = same.flatMap(({ reference }) => reference?.figure ?? []);
    const sides = [same.map(({ figure }) => figure), theirs];
    return theirs.length === 0 ? [] : [[label, ...sides.map((all) => count(spreadOf(all).median))]];
  });
  if (renewed.length === 0) return readme;
  const candidates = [...renewed, ...speedsIn(readme)];
  const rows = Object.keys(shown).flatMap((label) => {
    return candidates.filter(([first]) => first === label).slice(0, 1);
  });
  const table = markdownLines({ head: ['per second', 'balsa', 'Redis'], rows }).join('\n');
  const { cpu, cores, node } = describeMachine();
  const caption =
    'Three nodes on disk, called from other processes. Both stores sync each write. ' +
    `${cpu}, ${counted(cores, 'core')}, Node.js ${node}.`;
  return readme.replace(betweenMarks, () => `\n${table}\n\n${caption}\n\n`);
}

/** The rows of the table: a label, the figure of balsa, and that of Redis. */
export function speedsIn(readme: string): string[][] {
  const lines = betweenMarks.exec(readme)?.[0].match(/^\|.*\|$/gm) ?? [];
  return lines.slice(2).map((line) =>
    line
      .slice(1, -1)
      .split('|')
      .map((cell) => cell.trim()),
  );
}
