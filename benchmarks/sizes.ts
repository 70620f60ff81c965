/**
 * `balsa bench sizes` measures how throughput, latency, CPU time and memory change with the number
 * of nodes, by running the same load on clusters of different sizes.
 *
 * All nodes run in this process and share the machine's cores. With few cores, the cost of an
 * additional node is therefore its CPU time at least as much as its messages.
 */

import { mebibytes } from '../src/base/format/figures.ts';
import { integer } from '../src/base/options/options.ts';
import type { RunResult } from './cluster/run.ts';
import { measurePoint } from './cluster/sweep.ts';
import { type Benchmark, benchmark, latencyColumns } from './harness/benchmark.ts';
import * as settings from './harness/settings.ts';

interface Size extends RunResult {
  readonly nodes: number;
  /** The CPU time per operation, summed over all threads. */
  readonly cpuMicrosPerOp: number;
  /** This cluster's throughput divided by that of the first cluster measured. */
  readonly ratioToFirst: number;
  readonly seed: number;
}

export const sizes: Benchmark = benchmark({
  name: 'sizes',
  summary: 'compare clusters of different sizes',
  question: 'How does the number of nodes affect performance?',
  method:
    'This benchmark runs the same load on clusters of different sizes, one after another. All ' +
    "nodes share this machine's cores. `ratio` is each cluster's throughput divided by that " +
    'of the first.',
  options: {
    sizes: {
      help: 'cluster sizes to measure, in nodes',
      ...settings.listOf(integer({ min: 1, max: 9 })),
      default: [1, 3, 5, 7],
    },
    outstanding: settings.outstanding,
    valueBytes: settings.valueBytes,
    keys: settings.keys,
    readRatio: settings.readRatio,
    seconds: { ...settings.seconds, help: 'seconds to measure each cluster', default: 5 },
    warmup: settings.warmup,
  },
  examples: { '1,024 sets at a time': '' },
  tiny: '--sizes 1,2 --seconds 0.1 --keys 100',
  readsBack: true,
  run: async ({ sizes: counts, ...load }, context) => {
    const measured: Size[] = [];
    for (const [at, nodes] of counts.entries()) {
      const reportProgress = (done: number, what: string): void =>
        context.reportProgress((at + done) / counts.length, what);
      const options = { ...load, baseline: false, nodes };
      const one = await measurePoint(options, { ...context, reportProgress });
      const speed = Math.max(1, one.opsPerSecond);
      measured.push({
        ...{ nodes, ...one, seed: context.seed },
        cpuMicrosPerOp: (one.cpuSeconds * 1e6) / (speed * one.seconds),
        ratioToFirst: speed / Math.max(1, measured[0]?.opsPerSecond ?? speed),
      });
    }
    const wrong = measured.find(({ verified }) => verified.problem !== undefined);
    return { sizes: measured, ...(wrong && { verified: wrong.verified }) };
  },
  rows: (result) => result.sizes,
  columns: [
    { head: 'nodes', of: ({ nodes }) => nodes },
    { head: 'operations/s', hasRange: true, of: ({ opsPerSecond }) => opsPerSecond },
    { head: 'ratio', digits: 2, of: ({ ratioToFirst }) => ratioToFirst },
    ...latencyColumns,
    { head: 'CPU µs/op', digits: 2, of: ({ cpuMicrosPerOp }) => cpuMicrosPerOp },
    { head: 'memory', show: mebibytes, of: ({ rssBytes }) => rssBytes },
    { head: 'lost writes', of: ({ verified }) => verified.lost },
  ],
});
