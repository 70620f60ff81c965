/**
 * Defines `balsa sim`, which tests balsa by deterministic simulation. Each seed generates a
 * cluster, a client workload and a fault schedule, and runs them in virtual time while Raft's
 * invariants are checked. The clients' history is then checked for linearizability.
 *
 * `runSwarm` spreads a range of seeds (a "swarm") over worker threads and adds up their reports,
 * and `summary.ts` prints the result. The subcommands `replay` and `shrink` investigate one failing
 * seed, and `playback` replays a run recorded on real threads.
 */
import { availableParallelism } from 'node:os';
import { decimal, flag, integer, type Option, optional } from '../../base/options/options.ts';
import { setting, type ValuesOf } from '../../base/options/setting.ts';
import { systemClock } from '../../base/time/clock.ts';
import { runSeeds, type SeedRange } from '../../lab/sim/seed-pool.ts';
import type { SeedReport } from '../../lab/sim/simulation.ts';
import type { SwarmKind } from '../../lab/sim/swarm/swarm.ts';
import { type CommandMaker, exitCode } from '../command.ts';
import { define } from '../define-command.ts';
import { createProgress } from '../terminal/progress.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { playbackCommand } from './playback.ts';
import { replayCommand, seedMax, swarmSettings } from './replay.ts';
import { shrinkCommand } from './shrink.ts';
import { type SwarmResult, swarmJson, swarmText } from './summary.ts';

const freshSeeds = 300;

/** Parses a range `A..B`, or a single seed. */
const seedRange: Option<SeedRange> = {
  expected: `a seed (an integer from 0 to ${seedMax}) or a range such as 1..1000`,
  accept: (word) => {
    const parts = /^(\d{1,13})(?:\.\.(\d{1,13}))?$/.exec(String(word)) ?? [];
    const [, first, last = first] = parts;
    const range = { first: Number(first), last: Number(last) };
    return range.first <= range.last && range.last <= seedMax ? range : undefined;
  },
};

const options = {
  seeds: setting(
    `the seeds to run, by default ${freshSeeds} from a random start`,
    optional(seedRange),
  ),
  ...swarmSettings,
  parallel: setting(
    'the number of worker threads',
    integer({
      min: 1,
      max: 64,
      default: Math.min(64, availableParallelism()),
      defaultInWords: 'one per CPU core',
    }),
  ),
  minutes: setting(
    'stop starting new seeds after this many minutes',
    optional(decimal({ min: 0.01, max: 10_000 })),
  ),
  json: setting('print one JSON object', flag(false)),
};

type Flags = ValuesOf<typeof options>;

/** Which family of scenarios to run, and with what limits. */
export interface SwarmLimits extends SwarmKind {
  /** The number of worker threads. */
  readonly parallel: number;
  /** No new seed is started after this many minutes. */
  readonly minutes: number | undefined;
}

export const simCommand: CommandMaker = define({
  name: 'sim',
  summary: 'test Raft under faults in virtual time, by seed',
  description:
    "Runs balsa's nodes and clients in a deterministic simulation, many times faster than real " +
    'time. Each seed generates a cluster, a workload and a fault schedule, and always gives the ' +
    "same run. Raft's invariants are checked after every step of a node, and the history of " +
    'client calls is checked for linearizability at the end. Use "balsa chaos" instead to test ' +
    'real threads and disks in real time.',
  options,
  examples: `
Examples:
  balsa sim
  balsa sim --seeds 1..10000 --minutes 5
  balsa sim --changes
  balsa sim --coordinator
  balsa sim replay 4711 --trace
  balsa sim shrink 4711

Exit codes:
  0    no invariant was violated, and every history is linearizable
  1    a seed failed (the last line of output is the command that replays it)
  2    the command line is invalid
  3    no invariant was violated, but a linearizability check was inconclusive or no seed ran`,
  commands: [replayCommand, shrinkCommand, playbackCommand],
  run,
});

/** Picks a random range of seeds, which has most likely never been run before. */
function freshRange(): SeedRange {
  const [drawn = 0] = crypto.getRandomValues(new Uint32Array(1));
  const first = 1_000 * drawn;
  return { first, last: first + freshSeeds - 1 };
}

async function run(flags: Flags, { stdout, stderr, signal }: Terminal): Promise<number> {
  const range = flags.seeds ?? freshRange();
  if (flags.seeds === undefined) stderr.write(`base seed ${range.first}\n`);
  const report = await runSwarm(range, flags, { stderr, signal });
  stdout.write(flags.json ? swarmJson(report, range) : swarmText(report, stdout.colours));
  if (report.failure !== undefined) return exitCode.failed;
  return report.undecided === 0 && report.seeds > 0 ? exitCode.ok : exitCode.unknown;
}

/**
 * Runs the seeds in `range` until one fails, time runs out or all are done, and returns the totals.
 */
export async function runSwarm(
  range: SeedRange,
  flags: SwarmLimits,
  { stderr, signal }: Pick<Terminal, 'stderr' | 'signal'>,
): Promise<SwarmResult> {
  const { changes, coordinator } = flags;
  const startedMs = systemClock.nowMs();
  const deadlineMs = startedMs + (flags.minutes ?? Number.POSITIVE_INFINITY) * 60_000;
  const sums: Record<string, number> = {};
  const reached: Record<string, number> = {};
  let [seeds, undecided] = [0, 0];
  let failure: SeedReport | undefined;
  using progress = createProgress(stderr);
  await runSeeds(range, {
    ...{ threads: flags.parallel, changes, coordinator, signal },
    // Start no more seeds after a violation. Those still running may yet find a lower failing seed.
    isOver: () => failure !== undefined || systemClock.nowMs() >= deadlineMs,
    onReport: (report) => {
      const { reached: what, ...counts } = report.counts;
      addTo(sums, counts);
      addTo(reached, what);
      seeds += 1;
      if (report.violation === undefined) undecided += report.verdict === 'unknown' ? 1 : 0;
      else if (failure === undefined || report.seed < failure.seed) failure = report;
      const share = seeds / (range.last - range.first + 1);
      progress.update(share, `${seeds} seeds, ${sums['elections']} elections`);
    },
  });
  const seconds = (systemClock.nowMs() - startedMs) / 1_000;
  return { seeds, sums, reached, undecided, seconds, failure, changes, coordinator };
}

/** Adds each count to the sum with the same name. */
function addTo(sums: Record<string, number>, counts: Readonly<Record<string, number>>): void {
  for (const [name, count] of Object.entries(counts)) sums[name] = (sums[name] ?? 0) + count;
}
