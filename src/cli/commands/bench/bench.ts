/**
 * Defines `balsa bench` and its subcommands, and is the entry point of this directory.
 *
 * Each benchmark in `benchmarks/catalogue.ts` is a `Benchmark` object that holds its help text,
 * options, `run` function and table layout. This file turns each of them into a subcommand that
 * runs the benchmark, prints the result (`bench-output.ts`), and exits with 1 if verification
 * failed.
 *
 * There are two special cases. Plain `balsa bench` is the throughput benchmark, whose flags accept
 * lists of values to form a parameter sweep (`sweep/sweep-command.ts`). `balsa bench report`
 * regenerates the benchmark documentation (`bench-report.ts`).
 */

import { benchmarks, commandOf } from '../../../../benchmarks/catalogue.ts';
import type { Benchmark, Result } from '../../../../benchmarks/harness/benchmark.ts';
import { PeerFailure } from '../../../../benchmarks/harness/peer-failure.ts';
import { alignedLines } from '../../../base/format/table.ts';
import { flag, integer, optional } from '../../../base/options/options.ts';
import { setting, type ValuesOf } from '../../../base/options/setting.ts';
import { resolveOptions } from '../../../cluster/options.ts';
import { describeCommit } from '../../../lab/measure/machine.ts';
import { type CommandMaker, exitCode } from '../../command.ts';
import { define } from '../../define-command.ts';
import { commandsFirst, groupedCommands } from '../../help-layout.ts';
import { createProgress } from '../../terminal/progress.ts';
import type { Terminal } from '../../terminal/terminal.ts';
import { jsonLine, reportOf, syncPolicyOf, textOf, withWarmup } from './bench-output.ts';
import { reportCommand } from './bench-report.ts';
import { sweepHelp, sweepSettings } from './sweep/flags.ts';
import { runSweep } from './sweep/sweep-command.ts';

/** The flags that every benchmark accepts. */
const common = {
  seed: setting(
    'seed that makes the random choices repeatable',
    optional(integer({ min: 0, max: 2 ** 32 - 1 })),
  ),
  json: setting('print the results as one JSON object', flag(false)),
};

type Options = ValuesOf<typeof common>;

/** The benchmarks that are most useful to users, grouped by their headings in the help. */
const featured: Readonly<Record<string, readonly string[]>> = {
  'See how Raft handles failures:': ['failover', 'downtime', 'reelection'],
  'Plan a deployment:': ['etcd', 'outgrow', 'single'],
};

/** The heading of all other subcommands. */
const ownHeading = 'Measure balsa itself:';

/** Hints about other benchmarks, which plain `balsa bench` shows below its results. */
const hints = [
  'balsa bench failover  # how long writes are unavailable when the leader crashes',
  'balsa bench etcd      # durable writes, compared with etcd',
  'balsa bench --help    # list all benchmarks',
];

/**
 * The command definitions. The first benchmark is `balsa bench` itself, and the rest are its
 * subcommands.
 */
const [bench, ...others] = benchmarks.map((benchmark) => ({
  name: benchmark.name,
  summary: benchmark.summary,
  description: `${benchmark.question}\n\n${benchmark.method}`,
  options: { ...benchmark.options, ...common },
  examples: `\nExamples:\n${examplesOf(benchmark).join('\n')}`,
  run: (options: Options, terminal: Terminal) => run(benchmark, options, terminal),
}));

export const benchCommand: CommandMaker = define({
  ...(bench as NonNullable<typeof bench>),
  name: 'bench',
  options: { ...sweepSettings, ...common },
  description: `${bench?.description}\n\n${sweepHelp.description}`,
  run: ({ seed, ...flags }, terminal) =>
    runSweep({ ...flags, seed: seedOf(seed) }, terminal, hints),
  examples: `${bench?.examples}${sweepHelp.examples}`,
  extend: (command) =>
    command.configureHelp({
      ...command.configureHelp(),
      ...groupedCommands([...Object.keys(featured), ownHeading]),
      ...commandsFirst,
    }),
  commands: [
    ...Object.entries(featured).map(([heading, names]) =>
      group(
        heading,
        names.flatMap((name) => others.filter((one) => one.name === name)).map(define),
      ),
    ),
    group(ownHeading, [
      ...others.filter(({ name }) => !isFeatured(name)).map(define),
      reportCommand,
    ]),
  ],
});

function isFeatured(name: string): boolean {
  return Object.values(featured).some((names) => names.includes(name));
}

/** Registers commands under a heading of the help. */
function group(heading: string, commands: readonly CommandMaker[]): CommandMaker {
  return (parent, terminal, end) => {
    parent.commandsGroup(heading);
    for (const add of commands) add(parent, terminal, end);
  };
}

function examplesOf(benchmark: Benchmark): string[] {
  const commands = Object.entries(benchmark.examples).map(([what, words]) => [
    `  ${commandOf(benchmark)} ${words}`.trimEnd(),
    `# ${what}`,
  ]);
  return alignedLines({ head: commands[0] ?? [], rows: commands.slice(1) });
}

function seedOf(seed: number | undefined): number {
  return resolveOptions(seed === undefined ? {} : { seed }).seed;
}

/** Runs one benchmark with a progress bar, prints its result, and resolves to the exit code. */
async function run(benchmark: Benchmark, given: Options, terminal: Terminal): Promise<number> {
  const { stdout, stderr, signal } = terminal;
  const { json, seed: givenSeed, ...options } = given;
  const seed = seedOf(givenSeed);
  let result: Result;
  try {
    using progress = createProgress(stderr);
    const reportProgress = (done: number, what: string): void => progress.update(done, what);
    result = await benchmark.run(options, { seed, signal, reportProgress });
  } catch (error) {
    if (!(error instanceof PeerFailure)) throw error;
    stderr.write(`${stderr.colours.red(`balsa: ${error.message}`)}\n`);
    return exitCode.failed;
  }
  const config = { ...options, ...syncPolicyOf(options), seed };
  if (json) {
    const report = reportOf({ config: withWarmup(config), ...result }, await describeCommit());
    stdout.write(jsonLine(report));
  } else if (result.skipped === undefined) {
    const presentation = { question: benchmark.question, table: benchmark.table([result]) };
    stdout.write(textOf(presentation, { config, ...result }, stdout));
  } else stdout.write(`skipped: ${result.skipped}\n`);
  const problem = result.verified?.problem ?? result.problem;
  if (problem === undefined) return exitCode.ok;
  stderr.write(`balsa: ${problem}\n`);
  return exitCode.failed;
}
