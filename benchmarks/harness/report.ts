/**
 * Writes docs/benchmarks.md: every figure measured, none typed.
 *
 * Each figure comes from several runs, each in a process of its own, by the very command that
 * stands beside it: an example of the benchmark.
 */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { builtFile } from '../../src/built-file.js';
import { plotFile } from '../../src/format/plot/plot.js';
import { markdownLines, withoutEmpty } from '../../src/format/table.js';
import { describeMachine } from '../../src/lab/measure/machine.js';
import { commandOf } from '../catalogue.js';
import type { Benchmark, Result } from './benchmark.js';
import type { Section } from './sections.js';

export interface ReportOptions {
  readonly benchmarks: readonly Section[];
  /** Runs of each command. */
  readonly runs: number;
  /** Time that is measured, where a benchmark has that option. Default: that of the benchmark. */
  readonly seconds: number | undefined;
  /** For `failover`. Default: that of the benchmark. */
  readonly kills: number | undefined;
  /** For `reelection`. Default: that of the benchmark. */
  readonly trials: number | undefined;
  /** Whether to make the smallest runs that there are. */
  readonly tiny: boolean;
  readonly signal: AbortSignal;
  /** Called before each run with the share of them that is done. */
  readonly onRun: (done: number, command: string) => void;
  /** Where the plots are, as the page names it. */
  readonly plotFolder: string;
}

/** What `--json` of a benchmark prints. */
export interface RunReport extends Result {
  readonly commit?: string;
}

const balsa = fileURLToPath(builtFile('src/cli/main.js'));
const outputBytesMax = 2 ** 26;

/** The page, and the files with its plots. */
export interface MeasuredPage {
  readonly text: string;
  /** SVG by the name of its file, which is in the folder of the plots. */
  readonly plots: Readonly<Record<string, string>>;
}

/** Resolves to the whole page. Rejects if a run fails, or with the signal's reason. */
export async function measureReport(options: ReportOptions): Promise<MeasuredPage> {
  const { benchmarks, runs, signal, onRun, plotFolder } = options;
  const total = runs * benchmarks.flatMap(({ examples }) => Object.keys(examples)).length;
  const measured: (readonly [Benchmark, readonly Measured[]])[] = [];
  let done = 0;
  for (const benchmark of benchmarks) {
    const { examples } = benchmark;
    const onEach = (command: string): void => {
      onRun(done / total, command);
      done += 1;
    };
    const words = sizeOf(benchmark, options);
    const found = await measureExamples(benchmark, {
      examples,
      words,
      runs,
      signal,
      onRun: onEach,
    });
    measured.push([benchmark, found]);
  }
  const all = measured.flatMap(([, examples]) => examples);
  const commits = new Set(
    all.flatMap(({ runs: found }) =>
      found.flatMap(({ skipped, commit = 'unknown' }) => (skipped === undefined ? commit : [])),
    ),
  );
  const plots: Record<string, string> = {};
  const sections = measured.map(([benchmark, examples]) => {
    const drawn = benchmark.plots(examples).filter(({ rows }) => rows.length > 0);
    for (const plot of drawn) {
      plots[`${plot.name}.svg`] = plotFile(plot, noteOf(benchmark, [...commits], runs));
    }
    const images = drawn.map(({ name, title }) => `![${title}](${plotFolder}/${name}.svg)`);
    return [sectionOf(benchmark, examples), ...images].join('\n\n');
  });
  return { text: `${[openingOf([...commits], runs), ...sections].join('\n\n')}\n`, plots };
}

export interface ExampleOptions {
  /** What to measure: options by what they stand for. */
  readonly examples: Benchmark['examples'];
  /** Options that all of them get. */
  readonly words: string;
  readonly runs: number;
  readonly signal: AbortSignal;
  /** Called before each run. */
  readonly onRun: (command: string) => void;
}

/** Runs each example some times, each time in a process of its own. */
export async function measureExamples(
  benchmark: Benchmark,
  { examples, words: common, runs: count, signal, onRun }: ExampleOptions,
): Promise<Measured[]> {
  const measured: Measured[] = [];
  for (const [label, words] of Object.entries(examples)) {
    const command = `${commandOf(benchmark)} ${words} ${common}`.replaceAll(/ +/g, ' ').trimEnd();
    const runs: RunReport[] = [];
    while (runs.length < count) {
      onRun(command);
      runs.push(await measure(command, signal));
    }
    measured.push({ label, command, runs });
  }
  return measured;
}

/** Returns the README with the table of one benchmark, from the page, between two marks. */
export function withFigures(readme: string, page: string, { question }: Benchmark): string {
  const section = page.split('\n## ').find((text) => text.startsWith(question)) ?? '';
  const table = section.split('\n').filter((line) => line.startsWith('|'));
  const place = /(?<=<!-- figures -->\n).*(?=<!-- end of figures -->)/s;
  return table.length === 0 ? readme : readme.replace(place, () => `\n${table.join('\n')}\n\n`);
}

/** The options that all commands of a benchmark get beside their own. */
function sizeOf({ name, tiny, options, wordsFor }: Section, asked: ReportOptions): string {
  if (asked.tiny) return tiny;
  if (wordsFor !== undefined) return wordsFor(asked.seconds);
  const given = {
    seconds: 'seconds' in options ? asked.seconds : undefined,
    kills: name === 'failover' ? asked.kills : undefined,
    trials: name === 'reelection' ? asked.trials : undefined,
  };
  return Object.entries(given)
    .flatMap(([flag, value]) => (value === undefined ? [] : `--${flag} ${value}`))
    .join(' ');
}

async function measure(command: string, signal: AbortSignal): Promise<RunReport> {
  const { exitCode, stdout, stderr } = await runBalsa(
    [...command.split(' ').slice(1), '--json'],
    signal,
  );
  if (exitCode === 0) return JSON.parse(stdout) as RunReport;
  throw new Error(`'${command}' ended with ${exitCode}: ${stderr.trim()}`);
}

/** How a process ended, and what it printed. */
export interface EndedProcess {
  readonly exitCode: number | string;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs `balsa` in a process of its own. Rejects only with the reason of the signal. */
export async function runBalsa(
  words: readonly string[],
  signal: AbortSignal,
): Promise<EndedProcess> {
  const options = { signal, maxBuffer: outputBytesMax };
  const ended = await new Promise<EndedProcess>((resolve) => {
    execFile(process.execPath, [balsa, ...words], options, (error, stdout, stderr) => {
      resolve({ exitCode: error === null ? 0 : (error.code ?? 'a signal'), stdout, stderr });
    });
  });
  signal.throwIfAborted();
  return ended;
}

/** One command, and what its runs gave. */
export interface Measured {
  readonly label: string;
  readonly command: string;
  readonly runs: readonly RunReport[];
}

function sectionOf({ question, method, table }: Benchmark, measured: readonly Measured[]): string {
  const opening = [`## ${question}`, '', method, ''];
  const skipped = measured.flatMap(({ runs }) => runs.flatMap((one) => one.skipped ?? []));
  if (skipped.length > 0) return [...opening, `Not measured: ${skipped[0]}.`].join('\n');
  const rows = measured.flatMap(({ label, command, runs }) =>
    table(runs).rows.map((row) => [label, ...row, `\`${command}\``]),
  );
  const head = ['', ...table([]).head, 'command'];
  return [...opening, ...markdownLines(withoutEmpty({ head, rows }))].join('\n');
}

/** `AMD EPYC, 2 cores; commit 1234abcd; median and range of 3 runs of balsa bench`. */
function noteOf(benchmark: Benchmark, commits: readonly string[], runs: number): string {
  const { cpu, cores } = describeMachine();
  const how = runs === 1 ? '1 run' : `medians and ranges of ${runs} runs`;
  return `${cpu}, ${cores} cores; commit ${commits.join(', ')}; ${how} of ${commandOf(benchmark)}`;
}

function openingOf(commits: readonly string[], runs: number): string {
  const { cpu, cores, memoryBytes, system, node } = describeMachine();
  const isChanged = commits.some((commit) => commit.endsWith('+'));
  const changes = isChanged ? ' (the `+` marks changes on top of it)' : '';
  const memory = `${Math.round(memoryBytes / 2 ** 30)} GiB`;
  return [
    '# Benchmarks',
    '',
    'Written by `balsa bench report`; do not edit. Every row is measured by the command beside it,',
    'in a process of its own, which holds everything: the nodes, the network between them and the',
    'clients. At the end of each run every acknowledged write was read back, and all nodes were',
    'compared: nothing was lost, or there would be no page.',
    '',
    `- Machine: ${cpu}, ${cores} cores, ${memory}, ${system}`,
    `- Node.js: ${node}`,
    `- Commit: ${commits.join(', ') || 'nothing was measured'}${changes}`,
    `- Runs: ${runs === 1 ? '1' : `${runs}; shown are medians (smallest–largest)`}`,
  ].join('\n');
}
