/**
 * `balsa bench changes` runs the deterministic simulator on many random scenarios with membership
 * changes, and reports how many changes were exercised and which scenarios failed.
 *
 * This benchmark measures correctness, not speed. Each seed generates one scenario, which fails if
 * it violates an invariant or its history is not shown to be linearizable. A change counts as
 * "taken back" if another leader overwrites its log entry.
 */
import { availableParallelism } from 'node:os';
import { counted } from '../src/base/format/figures.ts';
import { integer } from '../src/base/options/options.ts';
import { setting } from '../src/base/options/setting.ts';
import { runSeeds } from '../src/lab/sim/seed-pool.ts';
import type { SeedReport } from '../src/lab/sim/simulation.ts';
import { type Benchmark, benchmark } from './harness/benchmark.ts';

export const changes: Benchmark = benchmark({
  name: 'changes',
  summary: 'check membership changes in the simulator',
  question: 'Does the simulator find any failures during membership changes?',
  method:
    'This benchmark runs the scenarios of `balsa sim --changes`, starting from seed 1, with ' +
    'one thread per core. Each scenario combines membership changes with crashes, partitions, ' +
    'snapshots and disk faults. A change is `rolled back` if another leader overwrites its ' +
    'log entry. A seed fails if it violates an invariant, or if its history cannot be shown ' +
    'to be linearizable. To reproduce a failure, run `balsa sim replay SEED --changes`.',
  options: {
    seeds: setting('number of seeds to run', integer({ min: 1, max: 10_000_000, default: 10_000 })),
  },
  examples: { 'all cores': '' },
  tiny: '--seeds 1',
  run: async ({ seeds }, { signal, reportProgress }) => {
    const threads = Math.min(seeds, availableParallelism());
    const sums = { seeds: 0, begun: 0, committed: 0, takenBack: 0 };
    const failedSeeds: number[] = [];
    const onReport = ({ seed, violation, verdict, counts }: SeedReport): void => {
      sums.seeds += 1;
      sums.begun += counts.reached['change begun'] ?? 0;
      sums.committed += counts.reached['change committed'] ?? 0;
      sums.takenBack += counts.reached['change taken back'] ?? 0;
      if (violation !== undefined || verdict !== 'linearizable') failedSeeds.push(seed);
      reportProgress(
        sums.seeds / seeds,
        `${counted(sums.seeds, 'seed')}, ${failedSeeds.length} failed`,
      );
    };
    const range = { first: 1, last: seeds };
    await runSeeds(range, { threads, changes: true, signal, onReport }).finally(() =>
      signal.throwIfAborted(),
    );
    failedSeeds.sort((one, other) => one - other);
    const [first] = failedSeeds;
    const problem =
      first && `Seed ${first} failed. To reproduce it, run "balsa sim replay ${first} --changes".`;
    const failures = { failures: failedSeeds.length, failedSeeds };
    return { ...sums, ...failures, ...(problem && { problem }) };
  },
  columns: [
    { head: 'seeds', of: ({ seeds }) => seeds },
    { head: 'changes started', of: ({ begun }) => begun },
    { head: 'committed', of: ({ committed }) => committed },
    { head: 'rolled back', of: ({ takenBack }) => takenBack },
    { head: 'failures', of: ({ failures }) => failures },
    { head: 'first failed seed', show: String, of: ({ failedSeeds }) => failedSeeds[0] },
  ],
});
