/**
 * The list of all benchmarks behind the `balsa bench` command, and the entry point to this
 * directory.
 *
 * Each benchmark is one file here that exports a `Benchmark` record: the question that it answers,
 * its method, its options, a `run` function and the columns of its result table. The CLI turns each
 * record into a subcommand with help text, a table and `--json` output. To add a benchmark, write
 * such a file and list it below.
 *
 * - `harness/` defines the `Benchmark` type and the shared measuring tools.
 * - `jobs/` contains measurements that run in a child process.
 * - `cache/` and `cluster/` contain the parts of the cache and throughput benchmarks.
 * - `report/` runs the benchmarks and generates docs/benchmarks.md from their results.
 */
import { backup } from './backup.ts';
import { cache } from './cache.ts';
import { catchUp } from './catch-up.ts';
import { changes } from './changes.ts';
import { compare } from './compare.ts';
import { downtime } from './downtime.ts';
import { etcd } from './etcd.ts';
import { failover } from './failover.ts';
import { growth } from './growth.ts';
import type { Benchmark } from './harness/benchmark.ts';
import { idle } from './idle.ts';
import { mailbox } from './mailbox.ts';
import { outgrow } from './outgrow.ts';
import { pauses } from './pauses.ts';
import { processes } from './processes.ts';
import { queue } from './queue.ts';
import { ratios } from './ratios.ts';
import { recovery } from './recovery.ts';
import { reelection } from './reelection.ts';
import { replace } from './replace.ts';
import { restart } from './restart.ts';
import { simulate } from './simulate.ts';
import { simulation } from './simulation.ts';
import { single } from './single.ts';
import { sizes } from './sizes.ts';
import { snapshot } from './snapshot.ts';
import { start } from './start.ts';
import { sync } from './sync.ts';
import { throughput } from './throughput.ts';
import { transactions } from './transactions.ts';
import { verbs } from './verbs.ts';

/** All benchmarks, in the order of the help text. Plain `balsa bench` runs the first one. */
export const benchmarks: readonly Benchmark[] = [
  throughput,
  ratios,
  growth,
  sizes,
  single,
  verbs,
  start,
  idle,
  compare,
  transactions,
  processes,
  queue,
  cache,
  mailbox,
  sync,
  etcd,
  outgrow,
  failover,
  downtime,
  reelection,
  restart,
  recovery,
  catchUp,
  replace,
  pauses,
  snapshot,
  backup,
  simulation,
  changes,
  simulate,
];

/** Returns the command that runs a benchmark, such as `balsa bench failover`. */
export function commandOf({ name }: Benchmark): string {
  return name === benchmarks[0]?.name ? 'balsa bench' : `balsa bench ${name}`;
}
