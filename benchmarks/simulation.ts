/**
 * `balsa bench simulation` measures the speed of balsa's deterministic simulator on one thread, in
 * simulated seconds per real second.
 *
 * Two kinds of scenarios are run for each seed. `swarm` scenarios are the random clusters,
 * workloads and faults that `balsa sim` tests. `calm` is a fixed scenario without faults.
 * `simulate.ts` measures the public `balsa/test` API instead.
 */
import { setImmediate } from 'node:timers/promises';
import { RaftError } from '../src/base/errors.ts';
import { integer } from '../src/base/options/options.ts';
import { setting } from '../src/base/options/setting.ts';
import { stopwatch } from '../src/lab/measure/stopwatch.ts';
import type { PlannedOperation, Scenario } from '../src/lab/sim/scenario.ts';
import { runScenario } from '../src/lab/sim/simulation.ts';
import { drawScenario } from '../src/lab/sim/swarm/swarm.ts';
import { type Benchmark, benchmark } from './harness/benchmark.ts';

const scenarios = { swarm: drawScenario, calm };

export const simulation: Benchmark = benchmark({
  name: 'simulation',
  summary: 'measure the speed of the simulator behind balsa sim',
  question: 'How much faster than real time does the simulator run?',
  method:
    'This benchmark runs scenarios on one thread, starting from seed 1. `swarm` uses the ' +
    'random clusters, faults and checks of `balsa sim`. `calm` uses three nodes, no faults, ' +
    'and 100 calls per simulated second. `speedup` is the simulated time divided by the ' +
    'elapsed time, and `CPU speedup` is the simulated time divided by the CPU time of the ' +
    'process.',
  options: {
    seeds: setting('number of seeds per row', integer({ min: 1, max: 100_000, default: 200 })),
  },
  examples: { 'one thread': '' },
  tiny: '--seeds 1',
  run: async ({ seeds }, { signal, reportProgress }) => {
    const kinds = [];
    for (const [name, scenarioOf] of Object.entries(scenarios)) {
      const sums = { simulatedMs: 0, events: 0, deliveries: 0 };
      const elapsed = stopwatch();
      for (let seed = 1; seed <= seeds; seed += 1) {
        reportProgress((kinds.length + (seed - 1) / seeds) / 2, name);
        const { counts, violation } = await runScenario(scenarioOf(seed));
        if (violation !== undefined) {
          throw new RaftError(
            'RAFT_BROKEN_INVARIANT',
            `The '${name}' scenario violated an invariant with seed ${seed}: ${violation.text}`,
          );
        }
        sums.simulatedMs += counts.simulatedMs;
        sums.events += counts.events;
        sums.deliveries += counts.deliveries;
        await setImmediate();
        signal.throwIfAborted();
      }
      const { ms, cpuMs } = elapsed();
      kinds.push({
        name,
        seedsPerSecond: (1_000 * seeds) / ms,
        simulatedSecondsPerSecond: sums.simulatedMs / ms,
        simulatedSecondsPerCpuSecond: sums.simulatedMs / cpuMs,
        eventsPerSecond: (1_000 * sums.events) / ms,
        framesPerSecond: (1_000 * sums.deliveries) / ms,
      });
    }
    return { kinds };
  },
  rows: ({ kinds }) => kinds,
  columns: [
    { head: 'scenario', of: ({ name }) => name },
    { head: 'speedup', hasRange: true, of: (kind) => kind.simulatedSecondsPerSecond },
    { head: 'CPU speedup', of: (kind) => kind.simulatedSecondsPerCpuSecond },
    { head: 'events/s', of: ({ eventsPerSecond }) => eventsPerSecond },
    { head: 'messages/s', of: ({ framesPerSecond }) => framesPerSecond },
    { head: 'seeds/s', digits: 1, of: ({ seedsPerSecond }) => seedsPerSecond },
  ],
});

/**
 * Returns a fault-free scenario: three in-memory nodes with realistic timing handle 1,000 calls in
 * ten simulated seconds.
 */
function calm(seed: number): Scenario {
  const drawn = drawScenario(1);
  const { syncMs: _syncMs, disk: _disk, ...options } = drawn.options;
  const operations = Array.from({ length: 1_000 }, (_, at): PlannedOperation => {
    const call = { process: at % 8, at: 10 * at, key: `k${at % 16}` };
    return at % 2 === 0 ? { ...call, op: 'set', value: at } : { ...call, op: 'get' };
  });
  return {
    ...{ seed, nodes: 3, clients: 2, clockRates: [1, 1, 1], operations, faults: [], absent: [] },
    ...{ safetyMs: 10_000, livenessMs: drawn.livenessMs },
    options: {
      ...options,
      ...{ tickMs: 10, heartbeatTicks: 5, electionTicksMin: 15, electionTicksMax: 30 },
      ...{ preVote: true, checkQuorum: true, leaseDriftTicks: 2, requestTimeoutMs: 3_000 },
      ...{ inflightEntriesMax: 1_024, sessionsMax: 1_000, serialWindowMax: 256 },
      ...{ forwardsMax: 1_024, controlBytes: 2 ** 16, bulkBytes: 2 ** 16, responseBytes: 2 ** 16 },
      latencyMs: { minMs: 0.02, maxMs: 0.1 },
    },
  };
}
