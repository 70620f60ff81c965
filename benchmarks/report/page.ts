/**
 * The text of docs/benchmarks.md, and of the table in the README.
 *
 * Each section says where its figures come from, so one can be renewed while the others stay.
 */
import { counted } from '../../src/format/figures.js';
import { growthPlotFile } from '../../src/format/plot/growth-plot.js';
import { type Plot, plotFile } from '../../src/format/plot/plot.js';
import { markdownLines, withoutEmpty } from '../../src/format/table.js';
import { describeMachine } from '../../src/lab/measure/machine.js';
import { benchmarks, commandOf } from '../catalogue.js';
import type { Benchmark } from '../harness/benchmark.js';
import { type ProcessRow, processes } from '../processes.js';
import type { Measured } from './runs.js';
import { sections } from './sections.js';

/** The folder of the plots, beside the page. */
export const plotFolder = 'plots';

export interface WrittenSection {
  readonly text: string;
  /** SVG by the name of its file. */
  readonly plots: Readonly<Record<string, string>>;
}

/** The section of one benchmark: its method, its table, where that comes from, and its plots. */
export function sectionOf(benchmark: Benchmark, measured: readonly Measured[]): WrittenSection {
  const opening = `## ${benchmark.question}\n\n${benchmark.method}`;
  const [skipped] = measured.flatMap(({ runs }) => runs.flatMap((one) => one.skipped ?? []));
  if (skipped !== undefined) return { text: `${opening}\n\nNot measured: ${skipped}.`, plots: {} };
  const rows = measured.flatMap(({ label, command, runs }) =>
    benchmark.table(runs).rows.map((row) => [label, ...row, `\`${command}\``]),
  );
  const head = ['', ...benchmark.table([]).head, 'command'];
  const table = markdownLines(withoutEmpty({ head, rows })).join('\n');
  const drawn = benchmark.plots(measured).filter((plot) => plot.rows.length > 0);
  const images = drawn.map(({ name, title }) => `![${title}](${plotFolder}/${name}.svg)`);
  const note = noteOf(benchmark, measured);
  const fileOf = (plot: Plot): string => (plot.panels ? growthPlotFile : plotFile)(plot, note);
  return {
    text: [opening, table, originOf(measured), ...images].join('\n\n'),
    plots: Object.fromEntries(drawn.map((plot) => [`${plot.name}.svg`, fileOf(plot)])),
  };
}

/**
 * The page with a new section, in the place of one with the same title. The others stay if they say
 * where their figures come from, and if a benchmark still asks their question.
 */
export function withSection(page: string, section: string): string {
  const kept = page
    .split(/^(?=## )/m)
    .filter((text) => /^(Measured at|Not measured:) /m.test(text));
  const candidates = [section, ...kept.map((text) => text.trimEnd())];
  const ordered = [...sections.values()].flatMap(({ question }) => {
    return candidates.find((text) => text.startsWith(`## ${question}\n`)) ?? [];
  });
  return `${[pageOpening(), ...ordered].join('\n\n')}\n`;
}

/**
 * The README with the table of one example between two marks. Its label and its command stand once
 * below the table. A run that was skipped changes nothing.
 */
export function withFigures(readme: string, benchmark: Benchmark, example: Measured): string {
  const { label, command, runs } = example;
  if (runs.some(({ skipped }) => skipped !== undefined)) return readme;
  const table = markdownLines(withoutEmpty(benchmark.table(runs))).join('\n');
  const { cpu, cores } = describeMachine();
  const caption = `\`${command}\`, with ${label}, on ${cpu} with ${counted(cores, 'core')}.`;
  const between = /(?<=<!-- figures -->\n).*(?=<!-- end of figures -->)/s;
  return readme.replace(between, () => `\n${table}\n\n${caption}\n\n`);
}

/** The same for the shared store beside redis. Without redis, the README stays as it is. */
export function withRedisFigures(readme: string, { label, command, runs }: Measured): string {
  const shown = runs.map((run) => {
    const rows = run['ratios'] as readonly ProcessRow[];
    return { ratios: rows.filter(({ load }) => load && load.outstanding !== 16) };
  });
  if (shown.some(({ ratios }) => ratios.some(({ ratio }) => ratio === undefined))) return readme;
  const rows = processes.table(shown).rows.map((row) => row.filter((cell) => cell !== 'redis'));
  const head = ['from another process', 'balsa', 'redis', 'balsa ÷ redis'];
  const caption = `\`${command}\`, with ${label} on disk. Both sync each write before they answer.`;
  const between = /(?<=<!-- beside redis -->\n).*(?=<!-- end of beside redis -->)/s;
  return readme.replace(
    between,
    () => `\n${markdownLines({ head, rows }).join('\n')}\n\n${caption}\n\n`,
  );
}

function pageOpening(): string {
  const commands = benchmarks.filter(({ readsBack }) => readsBack).map(commandOf);
  const [first, ...others] = commands.map((command) => `\`${command}\``);
  const names = others.map((command) => command.replace('balsa bench ', '')).join(', ');
  return [
    '# Benchmarks',
    '',
    'Written by `balsa bench report`; do not edit. `balsa bench report NAME` renews one section.',
    '',
    '- Every row is measured by the command beside it, in a fresh process. One process holds the',
    '  nodes of balsa, the network between them and the clients.',
    '- A figure is the median of the runs. Brackets show the smallest and the largest.',
    '- A table that needs a reference measures it again, in the same run. The machine is noisy, so',
    '  compare figures only within a table.',
    '- Each section names its commit, its runs and its machine. A `+` after a commit marks changes',
    '  on top of it.',
    '- Nodes start without the bytecode of `balsa compile`, unless a section says otherwise.',
    `- ${first} and its subcommands ${names}`,
    '  read their keys back at the end, and compare the states of all nodes. A lost write fails',
    '  the run, and no figure is written. The other benchmarks do not make this check.',
  ].join('\n');
}

function commitsOf(measured: readonly Measured[]): string {
  const commits = measured.flatMap(({ runs }) => runs.map(({ commit }) => commit ?? 'unknown'));
  return [...new Set(commits)].join(' and ');
}

function runCount([first]: readonly Measured[]): number {
  return first?.runs.length ?? 0;
}

/** `Measured at commit 1234abcd in 3 runs: AMD EPYC, 2 cores, 24 GiB, linux x64, Node.js v20.1.` */
function originOf(measured: readonly Measured[]): string {
  const { cpu, cores, memoryBytes, system, node } = describeMachine();
  const memory = `${Math.round(memoryBytes / 2 ** 30)} GiB`;
  const machine = [cpu, counted(cores, 'core'), memory, system, `Node.js ${node}`].join(', ');
  const runs = counted(runCount(measured), 'run');
  return `Measured at commit ${commitsOf(measured)} in ${runs}: ${machine}.`;
}

/** `AMD EPYC, 2 cores; commit 1234abcd; medians and ranges of 3 runs of balsa bench`. */
function noteOf(benchmark: Benchmark, measured: readonly Measured[]): string {
  const { cpu, cores } = describeMachine();
  const runs = runCount(measured);
  const how = runs === 1 ? '1 run' : `medians and ranges of ${runs} runs`;
  return `${cpu}, ${cores} cores; commit ${commitsOf(measured)}; ${how} of ${commandOf(benchmark)}`;
}
