/**
 * Tests the tables, CSV, plots and notes that `balsa bench` produces for a parameter sweep. A point
 * is one combination of the swept parameters. Downtime is how long a fault interrupts service. If a
 * run ends before the cluster recovers, its downtime is only a lower bound.
 */
import test from 'ava';
import { aggregateRuns } from '../../../benchmarks/cluster/aggregated-runs.ts';
import { notesOf } from '../../../benchmarks/cluster/notes.ts';
import { type PointOptions, pointOf } from '../../../benchmarks/cluster/point.ts';
import type { RunResult } from '../../../benchmarks/cluster/run.ts';
import { flagAxis } from '../../../src/cli/commands/bench/sweep/axes.ts';
import { downtimeCharts } from '../../../src/cli/commands/bench/sweep/downtime-plot.ts';
import { sweepCharts } from '../../../src/cli/commands/bench/sweep/plots.ts';
import type { SweepResult } from '../../../src/cli/commands/bench/sweep/sweep-result.ts';
import { csvText, pointsTables } from '../../../src/cli/commands/bench/sweep/tables.ts';
import { balsaHere } from '../in-process.ts';

const latency = (p50: number) => ({ p50, p90: p50, p99: 2 * p50, p999: 2 * p50, max: 2 * p50 });

const run = {
  ...{ opsPerSecond: 100, latencyMicros: latency(20), errors: {}, traffic: {}, cpu: {} },
  ...{ readLatencyMicros: latency(10), writeLatencyMicros: latency(30), verified: {} },
  timeline: { stepMs: 50, steps: [{ atMs: 0 }], events: [] },
} as unknown as RunResult;

/** The point with a delay of 40 ms has one run that did not recover. */
const outcome = {
  ...{ varied: ['delayMs'], runs: 3 },
  skipped: [],
  measured: [0, 40, 5].map((delayMs) => {
    const runs = [300, 100, 200].map((ms) => ({
      ...run,
      latencyMicros: latency(100 + 2_000 * delayMs),
      downtimeSamples: [{ ms, isLowerBound: delayMs === 40 && ms === 300 }],
    }));
    return { point: pointOf({ delayMs }), figures: aggregateRuns(runs) };
  }),
} as unknown as SweepResult;

test('the tables and the CSV show downtime, lower bounds, and reads and writes separately', (t) => {
  const [downtime, , split] = pointsTables(outcome);

  t.deepEqual(downtime.rows[0], ['0', '200 ms', '300 ms', '300 ms', '']);
  t.deepEqual(downtime.rows[1], ['40', '≥ 200 ms', '≥ 300 ms', '≥ 300 ms', '1']);
  t.deepEqual(split.rows[0], ['0', '10 µs', '20 µs', '30 µs', '60 µs']);
  t.regex(csvText(outcome), /,10,20,30,60,200,300,300,1,/);
});

test('the downtime plot has a line for each point, with a step for each run', (t) => {
  const [{ series }] = downtimeCharts(outcome);

  t.like(series, [{ name: 'delay-ms 0' }, { name: 'delay-ms 40 (lower bound)' }]);
  t.is(
    series[2].points.map(({ x, y }) => `${x}:${3 * y}`).join(' '),
    '100:0 100:1 200:1 200:2 300:2 300:3',
  );
});

test('a latency that is linear in the delay is plotted as a straight line', (t) => {
  t.like(sweepCharts(outcome)[0], {
    x: { scale: 'linear' },
    y: { scale: 'linear' },
    series: [{ points: [{ x: 0 }, { x: 5 }, { x: 40 }] }],
  });
});

for (const [values, label, places] of [
  ['1 5 40', '--a', [1, 5, 40]],
  ['1 64 1024', '--a, log scale', [1, 64, 1024]],
  ['on off', '--a', [0, 1]],
  ['n2=1,n3=5 n2=1,n3=40', '--a n3', [5, 40]],
  ['n2=1,n3=5 n2=2,n3=40', '--a', [0, 1]],
] as const) {
  test(`a plot's axis places the flag values ${values} at the positions ${places}`, (t) => {
    t.like(flagAxis('--a', values.split(' ')), { axis: { label }, places });
  });
}

test.serial(
  'a parameter sweep with faults prints no timelines and few progress lines @slow',
  async (t) => {
    const flags =
      '--delay-ms 1,2,5 --fault crash-leader@0.1s --seconds 0.2 --keys 10 --runs 8 --seed 1';

    const { stdout, stderr } = await balsaHere(['bench', '--virtual-time', ...flags.split(' ')]);

    t.regex(stdout, /downtime p50.*operations\/s.*CPU time is not modeled/s);
    t.notRegex(stdout, /slowest call|Node\.js/);
    t.true(stderr.match(/^run /gm).length <= 20);
  },
);

const notes: [Partial<PointOptions>, RegExp][] = [
  [{ delayMs: 5 }, /^$/],
  [{ delayMs: 5, virtualTime: true }, /^CPU time is not modeled.*$/],
  [{ readRatio: 0.5 }, /^$/],
  [{ fault: 'isolate-leader@1s', rate: 100 }, /^$/],
  [{ delayMs: 5, readRatio: 0.5 }, /^Reads use ReadIndex.*$/],
  [{ fault: 'crash-leader@1s', rate: 100 }, /^Crashes are not announced.*$/],
];
for (const [options, expected] of notes) {
  test(`a run with ${JSON.stringify(options)} prints only the explanatory notes that apply to those options`, (t) => {
    t.regex(notesOf(pointOf(options), run).join('\n'), expected);
  });
}
