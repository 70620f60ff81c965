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
import { backup } from './backup.js';
import { cache } from './cache.js';
import { catchUp } from './catch-up.js';
import { changes } from './changes.js';
import { compare } from './compare.js';
import { downtime } from './downtime.js';
import { etcd } from './etcd.js';
import { failover } from './failover.js';
import { growth } from './growth.js';
import type { Benchmark } from './harness/benchmark.js';
import { idle } from './idle.js';
import { mailbox } from './mailbox.js';
import { outgrow } from './outgrow.js';
import { pauses } from './pauses.js';
import { processes } from './processes.js';
import { queue } from './queue.js';
import { ratios } from './ratios.js';
import { recovery } from './recovery.js';
import { reelection } from './reelection.js';
import { replace } from './replace.js';
import { restart } from './restart.js';
import { simulate } from './simulate.js';
import { simulation } from './simulation.js';
import { single } from './single.js';
import { sizes } from './sizes.js';
import { snapshot } from './snapshot.js';
import { start } from './start.js';
import { sync } from './sync.js';
import { throughput } from './throughput.js';
import { transactions } from './transactions.js';
import { verbs } from './verbs.js';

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
