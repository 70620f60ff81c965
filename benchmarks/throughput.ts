/**
 * The default benchmark, `balsa bench`, measures the throughput and latency of a cluster under
 * load. To show the cost of consensus, it also measures a baseline: the same store on one thread
 * without Raft.
 *
 * This file only defines the help text, table and plots. `cluster/` contains the options, the code
 * for one run (`measurePoint` measures one combination of options), and parameter sweeps over
 * several combinations.
 */
import { count, mebibytes, micros } from '../src/base/format/figures.ts';
import { pointSettings } from './cluster/point.ts';
import { measurePoint } from './cluster/sweep.ts';
import { type Benchmark, benchmark, latencyColumns } from './harness/benchmark.ts';

export type { RunResult } from './cluster/run.ts';

export const throughput: Benchmark = benchmark({
  name: 'throughput',
  summary: 'measure throughput, latency and failover time',
  question: 'What are the throughput and latency, and what does consensus cost?',
  method:
    'This benchmark runs a load on a cluster in this process, alternating with a baseline: ' +
    "the same store on one thread without consensus. `ratio` is the cluster's throughput " +
    "divided by the baseline's. `trips` is the median latency divided by the round-trip time " +
    'of a message to another thread. `cores` is the CPU time of the whole process divided by ' +
    'the measured time.',
  options: pointSettings,
  examples: {
    '1,024 sets at a time': '',
    '64 sets at a time': '--outstanding 64',
    'one set at a time': '--outstanding 1',
    '1,024 gets at a time': '--read-ratio 1',
    'half gets, half sets': '--read-ratio 0.5',
    'sets from 2 threads': '--clients 2 --no-baseline',
    '100,000 sets per second': '--rate 100000 --no-baseline',
    'sets on 1 node': '--nodes 1 --no-baseline',
    'sets on 5 nodes': '--nodes 5 --no-baseline',
    '1,024 sets on disk': '--data-dir --no-baseline',
    '64 sets on disk': '--data-dir --no-baseline --outstanding 64',
    'one set on disk': '--data-dir --no-baseline --outstanding 1',
    'synced every 100 ms': '--data-dir --no-baseline --sync-policy interval',
    'never synced': '--data-dir --no-baseline --sync-policy none',
  },
  tiny: '--seconds 0.1 --keys 100',
  readsBack: true,
  run: measurePoint,
  columns: [
    { head: 'operations/s', hasRange: true, of: ({ opsPerSecond }) => opsPerSecond },
    { head: 'ratio', digits: 2, of: ({ baseline }) => baseline?.ratio },
    ...latencyColumns,
    {
      head: 'trips',
      digits: 1,
      of: ({ latencyMicros, machine }) => latencyMicros.p50 / machine.roundTripMicros,
    },
    { head: 'cores', digits: 2, of: ({ cpuSeconds, seconds }) => cpuSeconds / seconds },
    { head: 'memory', show: mebibytes, of: ({ rssBytes }) => rssBytes },
    { head: 'elections', of: ({ elections }) => elections },
  ],
  drawings: [
    {
      ...{ name: 'throughput', title: 'Operations per second', scale: 'linear', show: count },
      marks: ({ opsPerSecond }) => ({ 'per second': opsPerSecond }),
    },
    {
      ...{ name: 'latency', title: 'Operation latency', scale: 'log', show: micros },
      marks: ({ latencyMicros: { p50, p99, p999 } }) => ({ p50, p99, 'p99.9': p999 }),
    },
  ],
});
