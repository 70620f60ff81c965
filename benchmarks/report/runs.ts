/**
 * Runs the benchmarks for docs/benchmarks.md and collects their JSON results.
 *
 * Each section of the page has examples, which are labelled sets of command-line flags. Every
 * example is run one or more times as `balsa bench … --json`, each time in a fresh process. The
 * page prints that same command next to the figures, so that readers can reproduce them.
 */
import { runBalsa } from '../../src/lab/measure/balsa-process.ts';
import { commandOf } from '../catalogue.ts';
import type { Benchmark, Result } from '../harness/benchmark.ts';
import type { Section } from './section.ts';

/** The options of `balsa bench report`. */
export interface ReportOptions {
  /** The number of runs per command. Default: 3, or 1 for a section with `isSteady`. */
  readonly runs: number | undefined;
  /**
   * The measured time, for benchmarks that have a `--seconds` option. Default: the benchmark's own.
   */
  readonly seconds: number | undefined;
  /** The `--kills` option of the `failover` benchmark. Default: the benchmark's own. */
  readonly kills: number | undefined;
  /** The `--trials` option of the `reelection` benchmark. Default: the benchmark's own. */
  readonly trials: number | undefined;
  /**
   * The directory of another balsa build for the `ratios` benchmark to compare with. Default: none.
   */
  readonly against: string | undefined;
  /** Whether to make the smallest possible runs, as a smoke test. */
  readonly tiny: boolean;
  readonly signal: AbortSignal;
}

/** The `--json` output of one benchmark run. */
export interface RunReport extends Result {
  readonly commit?: string;
}

/** One example's command, and the results of its runs. */
export interface MeasuredExample {
  readonly label: string;
  readonly command: string;
  readonly runs: readonly RunReport[];
}

/** Determines a section's examples, common flags and number of runs from the report's options. */
export function planOf(section: Section, options: ReportOptions): Omit<ExampleOptions, 'onRun'> {
  const { runs = section.isSteady ? 1 : 3, against, signal } = options;
  const examples = { ...section.examples, ...(against !== undefined && section.examplesAgainst) };
  return { examples, words: sizeFlagsOf(section, options), runs, against, signal };
}

export interface ExampleOptions {
  /** The flags of each example, by label. */
  readonly examples: Benchmark['examples'];
  /** Additional flags for every example. */
  readonly words: string;
  /**
   * The directory of another balsa build, passed to benchmarks that have an `--against` option.
   * Default: none.
   */
  readonly against?: string | undefined;
  readonly runs: number;
  readonly signal: AbortSignal;
  /** Called before each run. */
  readonly onRun: (command: string) => void;
}

/** Runs each example `runs` times, each time in a fresh process. Throws if a run fails. */
export async function measureExamples(
  benchmark: Benchmark,
  { examples, words: common, runs: count, against, signal, onRun }: ExampleOptions,
): Promise<MeasuredExample[]> {
  const other =
    against !== undefined && 'against' in benchmark.options ? [`--against=${against}`] : [];
  const measured: MeasuredExample[] = [];
  for (const [label, words] of Object.entries(examples)) {
    const command = withLastFlags(`${commandOf(benchmark)} ${words} ${common}`);
    const runs: RunReport[] = [];
    while (runs.length < count) {
      onRun(command);
      runs.push(await measure(command, other, signal));
    }
    // Show a generic path, because the actual directory is meaningless on another machine.
    const shown = other.length === 0 ? command : `${command} --against ../other`;
    measured.push({ label, command: shown, runs });
  }
  return measured;
}

/** Keeps only the last value of each repeated flag, because the CLI rejects duplicates. */
function withLastFlags(command: string): string {
  const parts = command.trim().split(/ +(?=--)/);
  return [...new Map(parts.map((part) => [part.split(/[ =]/)[0], part])).values()].join(' ');
}

/**
 * Returns the flags that set the size of a run, which are appended to every example of the section.
 */
function sizeFlagsOf({ name, tiny, options, flagsFor }: Section, requested: ReportOptions): string {
  if (requested.tiny) return tiny;
  if (flagsFor !== undefined) return flagsFor(requested.seconds);
  const given = {
    seconds: 'seconds' in options ? requested.seconds : undefined,
    kills: name === 'failover' ? requested.kills : undefined,
    trials: name === 'reelection' ? requested.trials : undefined,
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
  throw new Error(`The command "${command}" failed with exit code ${exitCode}: ${stderr.trim()}`);
}
