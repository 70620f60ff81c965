/** `balsa bench`: a command for each benchmark, made of its record. */

import { benchmarks, commandOf } from '../../../../benchmarks/catalogue.js';
import type { Benchmark, Result } from '../../../../benchmarks/harness/benchmark.js';
import { PeerFailure } from '../../../../benchmarks/harness/peer-failure.js';
import { alignedLines } from '../../../base/format/table.js';
import { flag, oneOf, optional, whole } from '../../../base/options/options.js';
import { setting, type ValuesOf } from '../../../base/options/setting.js';
import { resolveOptions } from '../../../cluster/options.js';
import { describeCommit } from '../../../lab/measure/machine.js';
import { type CommandMaker, exitCode } from '../../command.js';
import { define } from '../../define-command.js';
import { createProgress } from '../../terminal/progress.js';
import type { Terminal } from '../../terminal/terminal.js';
import { withAliases } from './bench-aliases.js';
import { jsonLine, reportOf, syncPolicyOf, textOf } from './bench-output.js';
import { reportCommand } from './bench-report.js';
import { sweepHelp, sweepSettings } from './sweep/flags.js';
import { runSweep } from './sweep/sweep-command.js';

/** What every benchmark has. */
const common = {
  seed: setting(
    'makes the random choices repeatable',
    optional(whole({ min: 0, max: 2 ** 32 - 1 })),
  ),
  json: setting('print one JSON object', flag(false)),
};

const peers = setting('deprecated, use balsa bench etcd', optional(oneOf(['etcd'])));

type Options = ValuesOf<typeof common>;

/** What `balsa bench` alone says of the others, in its help and below its figures. */
const pointers = [
  'balsa bench ratios  # memory, each kind of call, the tail, and another build, as ratios',
  'balsa bench growth  # calls, memory and the time to open, from 10,000 to 4 million keys',
  'balsa bench --help  # all other benchmarks',
];

/** `balsa bench` alone is the first benchmark. */
const [bench, ...others] = benchmarks.map((benchmark) => ({
  name: benchmark.name,
  summary: benchmark.question,
  description: `${benchmark.question}\n\n${benchmark.method}`,
  options: { ...benchmark.options, ...common },
  examples: `\nExamples:\n${examplesOf(benchmark).join('\n')}`,
  run: (options: Options, terminal: Terminal) => run(benchmark, options, terminal),
}));

export const benchCommand: CommandMaker = define({
  ...(bench as NonNullable<typeof bench>),
  name: 'bench',
  // `withCommand` of command-line.ts replaces `--peers etcd`, so only other values arrive here.
  options: { ...sweepSettings, ...common, peers },
  description: `${bench?.description}\n\n${sweepHelp.description}`,
  run: ({ peers: _, seed, ...flags }, terminal) =>
    runSweep({ ...flags, seed: seedOf(seed) }, terminal, pointers),
  summary: 'measure throughput and latency; its subcommands measure the rest',
  examples: `${bench?.examples}${sweepHelp.examples}\n\nMore figures:\n  ${pointers.slice(0, -1).join('\n  ')}`,
  commands: [...others.map((benchmark) => define(benchmark)), reportCommand],
});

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

async function run(benchmark: Benchmark, given: Options, terminal: Terminal): Promise<number> {
  const { stdout, stderr, signal } = terminal;
  const { json, seed: givenSeed, ...options } = given;
  const seed = seedOf(givenSeed);
  let result: Result;
  try {
    using progress = createProgress(stderr);
    const tell = (done: number, what: string): void => progress.update(done, what);
    result = await benchmark.run(options, { seed, signal, tell });
  } catch (error) {
    if (!(error instanceof PeerFailure)) throw error;
    stderr.write(`${stderr.colours.red(`balsa: ${error.message}`)}\n`);
    return exitCode.failed;
  }
  const config = { ...options, ...syncPolicyOf(options), seed };
  if (json) {
    const report = reportOf(withAliases(benchmark.name, config, result), await describeCommit());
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
