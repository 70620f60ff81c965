/**
 * Measures what docs/benchmarks.md shows.
 *
 * Each figure comes from several runs, each in a process of its own, by the very command that
 * stands beside it: an example of the benchmark.
 */
import { runBalsa } from '../../src/lab/measure/balsa-process.js';
import { commandOf } from '../catalogue.js';
import type { Benchmark, Result } from '../harness/benchmark.js';
import type { Section } from './section.js';

export interface ReportOptions {
  /** Runs of each command. Default: 3, or 1 for a steady section. */
  readonly runs: number | undefined;
  /** Time that is measured, where a benchmark has that option. Default: that of the benchmark. */
  readonly seconds: number | undefined;
  /** For `failover`. Default: that of the benchmark. */
  readonly kills: number | undefined;
  /** For `reelection`. Default: that of the benchmark. */
  readonly trials: number | undefined;
  /** The folder of another build, for `ratios`. Default: none. */
  readonly against: string | undefined;
  /** Whether to make the smallest runs that there are. */
  readonly tiny: boolean;
  readonly signal: AbortSignal;
}

/** What `--json` of a benchmark prints. */
export interface RunReport extends Result {
  readonly commit?: string;
}

/** One command, and what its runs gave. */
export interface Measured {
  readonly label: string;
  readonly command: string;
  readonly runs: readonly RunReport[];
}

/** What is to be measured for a section. */
export function planOf(section: Section, options: ReportOptions): Omit<ExampleOptions, 'onRun'> {
  const { runs = section.isSteady ? 1 : 3, against, signal } = options;
  const examples = { ...section.examples, ...(against !== undefined && section.examplesAgainst) };
  return { examples, words: sizeOf(section, options), runs, against, signal };
}

export interface ExampleOptions {
  /** What to measure: options by what they stand for. */
  readonly examples: Benchmark['examples'];
  /** Options that all of them get. */
  readonly words: string;
  /** The folder of another build, for a benchmark that has this option. Default: none. */
  readonly against?: string | undefined;
  readonly runs: number;
  readonly signal: AbortSignal;
  /** Called before each run. */
  readonly onRun: (command: string) => void;
}

/** Runs each example some times, each time in a process of its own. Throws if a run fails. */
export async function measureExamples(
  benchmark: Benchmark,
  { examples, words: common, runs: count, against, signal, onRun }: ExampleOptions,
): Promise<Measured[]> {
  const other =
    against !== undefined && 'against' in benchmark.options ? [`--against=${against}`] : [];
  const measured: Measured[] = [];
  for (const [label, words] of Object.entries(examples)) {
    const command = withLastFlags(`${commandOf(benchmark)} ${words} ${common}`);
    const runs: RunReport[] = [];
    while (runs.length < count) {
      onRun(command);
      runs.push(await measure(command, other, signal));
    }
    // The folder means nothing on another machine.
    const shown = other.length === 0 ? command : `${command} --against ../other`;
    measured.push({ label, command: shown, runs });
  }
  return measured;
}

/** A command refuses a flag that is given twice. */
function withLastFlags(command: string): string {
  const parts = command.trim().split(/ +(?=--)/);
  return [...new Map(parts.map((part) => [part.split(/[ =]/)[0], part])).values()].join(' ');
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

async function measure(
  command: string,
  more: readonly string[],
  signal: AbortSignal,
): Promise<RunReport> {
  const { exitCode, stdout, stderr } = await runBalsa(
    [...command.split(' ').slice(1), ...more, '--json'],
    signal,
  );
  if (exitCode === 0) return JSON.parse(stdout) as RunReport;
  throw new Error(`'${command}' ended with ${exitCode}: ${stderr.trim()}`);
}
