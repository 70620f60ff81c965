/**
 * Builds the downtime charts of `balsa bench --html`, for runs with injected faults. The downtime
 * of a run is the longest period in which writes were waiting or failing and none succeeded.
 *
 * A chart shows the cumulative distribution of downtime over repeated runs, with one line for each
 * point (combination of flag values) of the sweep. If a run never recovered, its downtime is only a
 * lower bound, and the line is dashed.
 */
import { count } from '../../../../base/format/figures.ts';
import type { Axis, LinePoint, LineSeries } from '../../../../base/format/plot/line-plot.ts';
import { stylesCount } from '../../../../base/format/plot/plot-style.ts';
import type { Downtime } from '../../../../lab/load/downtime.ts';
import { numericAxis } from './axes.ts';
import { type Chart, evenChunks } from './plots.ts';
import { labelOf, type SweepResult } from './sweep-result.ts';
import { significant } from './tables.ts';

/**
 * The maximum number of steps in a line, which is about the height of a plot in pixels. With more
 * runs than this, several share a step.
 */
const stepsMax = 200;

const y: Axis = {
  label: 'cumulative share of runs',
  scale: 'linear',
  show: (share) => `${count(100 * share)} %`,
  ticks: [0, 0.25, 0.5, 0.75, 1],
};

export function downtimeCharts({ measured, varied }: SweepResult): Chart[] {
  const lines = measured.flatMap(({ point, figures }): LineSeries[] => {
    const { downtimeSamples, unrecoveredRuns } = figures;
    if (downtimeSamples === undefined) return [];
    const name = `${labelOf(point, varied)}${unrecoveredRuns ? ' (lower bound)' : ''}`.trim();
    const line = unrecoveredRuns ? 'dashed' : 'solid';
    return [{ name, line, points: staircaseOf(downtimeSamples), hasMarks: false }];
  });
  return evenChunks(lines, stylesCount).map((series) => {
    const times = series.flatMap(({ points }) => points.map(({ x }) => x));
    const x = numericAxis({ label: 'downtime in ms', show: significant }, times);
    return { title: 'Downtime distribution', x, y, series };
  });
}

/** Returns the corners of the samples' cumulative distribution, which is a step function. */
function staircaseOf(samples: readonly Downtime[]): LinePoint[] {
  const sorted = samples.map(({ ms }) => ms).sort((a, b) => a - b);
  let runs = 0;
  return evenChunks(sorted, Math.ceil(sorted.length / stepsMax)).flatMap((step) => {
    const foot = { x: Math.min(...step), y: runs / sorted.length };
    runs += step.length;
    return [foot, { x: Math.max(...step), y: runs / sorted.length }];
  });
}
