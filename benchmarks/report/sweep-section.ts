/**
 * The section of docs/benchmarks.md that shows how network delay between the nodes affects write
 * throughput and latency.
 *
 * The section runs the throughput benchmark as a parameter sweep over the delay and the number of
 * calls in flight. Each combination, called a point, becomes a table row. The plot shows throughput
 * against delay, with one line for each number of calls in flight.
 */
import { count, micros } from '../../src/base/format/figures.ts';
import type { LinePlot } from '../../src/base/format/plot/line-plot.ts';
import type { Figures } from '../cluster/sweep.ts';
import { benchmark, type Result } from '../harness/benchmark.ts';
import { throughput } from '../throughput.ts';
import type { Section } from './section.ts';

/** One element of `points` in the JSON output of a parameter sweep. */
type SweptPoint = Figures & {
  readonly config: { readonly delayMs: number; readonly outstanding: number };
};

const pointsOf = (result: Result): readonly SweptPoint[] => result['points'] as SweptPoint[];

export const sweep: Section = {
  ...benchmark<object, Result, SweptPoint>({
    ...throughput,
    question: 'How does network delay between the nodes affect writes?',
    method:
      'One thread writes to three nodes, and every message between the nodes is delayed. ' +
      '`bound` is the theoretical minimum latency of a write, which is one round trip. ' +
      'The results do not rely on crash notifications or on reads from shared memory. ' +
      'The command measures each configuration three times and reports the median. See ' +
      'docs/guide/benchmark.md for how to sweep other options.',
    examples: { '3 nodes': '--delay-ms 0,1,5,40 --outstanding 1,64,1024' },
    tiny: `${throughput.tiny} --runs 1 --delay-ms 0,1 --outstanding 1`,
    rows: pointsOf,
    columns: [
      { head: 'delay', of: ({ config }) => `${config.delayMs} ms` },
      { head: 'in flight', of: ({ config }) => config.outstanding },
      { head: 'writes/s', of: ({ opsPerSecond }) => opsPerSecond },
      { head: 'bound', show: micros, of: ({ boundMicros }) => boundMicros?.call || undefined },
      { head: 'p50', show: micros, of: ({ latencyMicros }) => latencyMicros.p50 },
      { head: 'p99', show: micros, of: ({ latencyMicros }) => latencyMicros.p99 },
    ],
  }),
  isSteady: true,
  linePlot: (run) => plotOf(pointsOf(run)),
};

function plotOf(all: readonly SweptPoint[]): LinePlot {
  const loads = new Set(all.map(({ config }) => config.outstanding));
  return {
    name: 'sweep',
    title: 'Writes per second to three nodes in memory',
    x: {
      label: 'one-way delay between the nodes',
      scale: 'linear',
      show: (delayMs) => `${Number(delayMs.toPrecision(3))} ms`,
    },
    y: { label: 'log scale', scale: 'log', show: count },
    series: Array.from(loads, (load) => ({
      name: `${count(load)} in flight`,
      points: all
        .filter(({ config }) => config.outstanding === load)
        .map(({ config, spread }) => {
          const { median: y, min, max } = spread.opsPerSecond;
          return { x: config.delayMs, y, min, max };
        }),
    })),
  };
}
