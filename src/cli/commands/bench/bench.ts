/** `balsa bench`: a command for each benchmark, made of its record. */

import { Help } from 'commander';
import { benchmarks, commandOf } from '../../../../benchmarks/catalogue.js';
import type { Benchmark, Result } from '../../../../benchmarks/harness/benchmark.js';
import type { DiskFigures } from '../../../../benchmarks/harness/disk.js';
import { PeerFailure } from '../../../../benchmarks/harness/peer-failure.js';
import type { Durability } from '../../../../benchmarks/harness/settings.js';
import { resolveOptions } from '../../../cluster/options.js';
import { count, counted, micros, rounded } from '../../../format/figures.js';
import { alignedLines, withoutEmpty } from '../../../format/table.js';
import type { LoadVerdict } from '../../../lab/load/verdict.js';
import { describeCommit, describeMachine } from '../../../lab/measure/machine.js';
import { flag, oneOf, optional, whole } from '../../../options/options.js';
import { setting, type ValuesOf } from '../../../options/setting.js';
import { type CommandMaker, exitCode } from '../../command.js';
import { define } from '../../define-command.js';
import { createProgress } from '../../terminal/progress.js';
import type { Output, Terminal } from '../../terminal/terminal.js';
import { withAliases } from './bench-aliases.js';
import { reportCommand } from './bench-report.js';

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
  options: { ...bench?.options, ...common, peers },
  summary: 'measure throughput and latency; its subcommands measure the rest',
  examples: `${bench?.examples}\n\nMore figures:\n  ${pointers.slice(0, -1).join('\n  ')}`,
  commands: [...others.map((benchmark) => define(benchmark)), reportCommand],
});

function examplesOf(benchmark: Benchmark): string[] {
  const commands = Object.entries(benchmark.examples).map(([what, words]) => [
    `  ${commandOf(benchmark)} ${words}`.trimEnd(),
    `# ${what}`,
  ]);
  return alignedLines({ head: commands[0] ?? [], rows: commands.slice(1) });
}

async function run(benchmark: Benchmark, given: Options, terminal: Terminal): Promise<number> {
  const { stdout, stderr, signal } = terminal;
  const { json, seed: givenSeed, ...options } = given;
  const { seed } = resolveOptions(givenSeed === undefined ? {} : { seed: givenSeed });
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
    const report = await reportOf(withAliases(benchmark.name, config, result));
    stdout.write(`${JSON.stringify(report, rounded)}\n`);
  } else stdout.write(textOf(benchmark, { config, ...result }, stdout));
  const problem = result.verified?.problem ?? result.problem;
  if (problem === undefined) return exitCode.ok;
  stderr.write(`balsa: ${problem}\n`);
  return exitCode.failed;
}

/** The policy in force, for a benchmark that has this option and runs on disk. */
function syncPolicyOf(options: Partial<Durability>): Partial<Durability> {
  const isOnDisk = 'syncPolicy' in options && options.dataDir !== undefined;
  return isOnDisk ? { syncPolicy: options.syncPolicy ?? 'always' } : {};
}

/** The result, and where it comes from. */
async function reportOf(result: Result): Promise<object> {
  const { skipped } = result;
  if (skipped !== undefined) return { skipped };
  const command = ['balsa', ...process.argv.slice(2)].join(' ');
  const machine = { ...result.machine, ...describeMachine() };
  return { ...result, machine, commit: await describeCommit(), command };
}

const lineWidth = 90;

/** For people: the question with all options, the figures, and what else the result has. */
function textOf(
  benchmark: Benchmark,
  { config, ...result }: { readonly config: object } & Result,
  { colours }: Output,
): string {
  const { disk, errors = {}, verified, skipped } = result;
  if (skipped !== undefined) return `skipped: ${skipped}\n`;
  const given = Object.entries(config).filter(([, value]) => value !== undefined);
  const options = given.map(([name, value]) => `${name} ${value}`).join(', ');
  const { head, rows } = withoutEmpty(benchmark.table([result]));
  // A single row is easier to read as a list.
  const [first = [], ...list] = head.map((name, at) => [name, rows[0]?.[at] ?? '']);
  const failed = Object.entries(errors).map(([code, times]) => `errors    ${code} ${count(times)}`);
  const { cpu, cores, node } = describeMachine();
  const lines = [
    colours.bold(benchmark.question),
    ...new Help().boxWrap(options, lineWidth).split('\n'),
    '',
    ...alignedLines(rows.length === 1 ? { head: first, rows: list } : { head, rows }),
    '',
    ...(disk === undefined ? [] : [`disk      ${diskText(disk)}`]),
    `machine   ${cpu}, ${counted(cores, 'core')}, Node.js ${node}`,
    ...failed,
    ...(verified === undefined ? [] : [`verified  ${verdictText(verified, colours)}`]),
    ...(benchmark === benchmarks[0] ? ['', ...pointers] : []),
  ];
  return lines.map((line) => (line === '' ? '\n' : `  ${line}\n`)).join('');
}

function diskText({ fileSystem, syncMicros }: DiskFigures): string {
  const { p50, p99 } = syncMicros;
  const warning = fileSystem === 'tmpfs' ? ' (memory: nothing there is durable)' : '';
  const alone = `4 KiB written and synced in ${micros(p50)} (p50), ${micros(p99)} (p99)`;
  return `${fileSystem}${warning}; by itself ${alone}`;
}

function verdictText(verdict: LoadVerdict, { green, red }: Output['colours']): string {
  const { acknowledged, lost, ghosts, digestsEqual, problem } = verdict;
  const ghostly = ghosts > 0 ? `, ${count(ghosts)} REJECTED BUT DONE` : '';
  const digests = `${digestsEqual ? 'equal' : 'DIFFERENT'} digests on all nodes`;
  const writes = `${count(acknowledged)} acknowledged writes, ${count(lost)} lost${ghostly}`;
  const text = `${writes}; ${digests}`;
  return problem === undefined ? green(text) : red(text);
}
