/** Plots the cumulative distribution of downtime over the runs, with a line for each point. */
import { count } from '../../../../format/figures.js';
import type { Axis, LinePoint, LineSeries } from '../../../../format/plot/line-plot.js';
import { stylesCount } from '../../../../format/plot/plot-style.js';
import type { Downtime } from '../../../../lab/load/downtime.js';
import { numericAxis } from './axes.js';
import { labelOf, type Outcome } from './outcome.js';
import { type Chart, evenChunks } from './plots.js';
import { significant } from './tables.js';

const y: Axis = {
  label: 'runs with at most this downtime',
  scale: 'linear',
  show: (share) => `${count(100 * share)} %`,
  ticks: [0, 0.25, 0.5, 0.75, 1],
};

export function downtimeCharts({ measured, varied }: Outcome): Chart[] {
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

function staircaseOf(samples: readonly Downtime[]): LinePoint[] {
  const sorted = samples.map(({ ms }) => ms).sort((a, b) => a - b);
  return sorted.flatMap((x, at) => [at, at + 1].map((runs) => ({ x, y: runs / sorted.length })));
}
