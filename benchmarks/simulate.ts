/**
 * `balsa bench simulate` measures how many seeds per second a user's test achieves on one thread
 * with `simulate` from `balsa/test`.
 *
 * `simulate` runs a test function against a deterministic simulated cluster, once for each random
 * seed. The benchmark runs a small test without faults and then with the default faults.
 * `simulation.ts` measures the underlying simulator on balsa's own scenarios instead.
 */
import { RaftError } from '../src/base/errors.ts';
import { integer } from '../src/base/options/options.ts';
import { setting } from '../src/base/options/setting.ts';
import { stopwatch } from '../src/lab/measure/stopwatch.ts';
import type { Sim } from '../src/lab/test/index.ts';
import { type Benchmark, benchmark } from './harness/benchmark.ts';

const kinds = ['none', 'default'] as const;

export const simulate: Benchmark = benchmark({
  name: 'simulate',
  summary: 'measure the speed of simulate() from balsa/test',
  question: 'How many seeds per second does a simulation test run?',
  method:
    'This benchmark calls `simulate` from `balsa/test` on one thread, first without faults ' +
    'and then with the default faults. For each seed, two clients of a three-node cluster ' +
    'increment a counter with `retry` enabled, and the test checks the result. The time ' +
    'includes the JIT warm-up during the first seeds.',
  options: {
    seeds: setting('number of seeds per row', integer({ min: 1, max: 1_000_000, default: 1_000 })),
  },
  examples: { 'one thread': '' },
  tiny: '--seeds 1',
  run: async ({ seeds }, { signal, reportProgress }) => {
    // Imported lazily, because this module changes what other commands would import from Node.js.
    const entry = await import('../src/lab/test/index.ts');
    const rows = [];
    for (const faults of kinds) {
      reportProgress(rows.length / kinds.length, `faults: ${faults}`);
      const elapsed = stopwatch();
      const options = { seeds, faults, retry: true, shrink: false, signal };
      const report = await entry.simulate(options, countTwice);
      const { ms, cpuMs } = elapsed();
      const faultCount = Object.values(report.faults).reduce((sum, count) => sum + count, 0);
      rows.push({
        faults,
        seeds: report.seeds,
        seedsPerSecond: (1_000 * report.seeds) / ms,
        seedsPerCpuSecond: (1_000 * report.seeds) / cpuMs,
        faultsPerSeed: faultCount / report.seeds,
      });
    }
    return { kinds: rows };
  },
  rows: (result) => result.kinds,
  columns: [
    { head: 'faults', of: ({ faults }) => faults },
    { head: 'seeds', of: ({ seeds }) => seeds },
    { head: 'seeds/s', hasRange: true, of: ({ seedsPerSecond }) => seedsPerSecond },
    { head: 'seeds/CPU second', of: ({ seedsPerCpuSecond }) => seedsPerCpuSecond },
    { head: 'faults/seed', digits: 1, of: ({ faultsPerSeed }) => faultsPerSeed },
  ],
});

/** The test under measurement: two clients each increment a counter, which must then be 2. */
async function countTwice(sim: Sim): Promise<void> {
  await Promise.all(['a', 'b'].map((name) => sim.run(name, (store) => store.increment('n'))));
  const count = await sim.cluster.get('n');
  if (count !== 2)
    throw new RaftError(
      'RAFT_BROKEN_INVARIANT',
      `The counter is ${count} after two increments, but should be 2.`,
    );
}
