/**
 * Builds the plots with which `balsa report` reproduces Figure 16 of the Raft paper: the cumulative
 * distribution of the time without a leader after a crash. Each range of election timeouts has one
 * curve, and Ongaro's original quantiles are overlaid as marks.
 */
import { count, ms } from '../../../base/format/figures.ts';
import type { LinePlot, LinePoint } from '../../../base/format/plot/line-plot.ts';
import { scaleOf } from '../../../base/format/plot/scale.ts';
import { graphs, type Variant } from '../../../lab/sim/elections/figure-16.ts';
import { originalQuantiles } from '../../../lab/sim/elections/original.ts';
import { downtimeMsMax } from '../../../lab/sim/elections/trial.ts';
import { type Series, seriesOf } from './series.ts';

const pointsMax = 200;
const logAxisMsMin = 50;

/**
 * Builds one of the figure's two graphs for one variant of the experiment, such as "with PreVote".
 */
export function distributionPlot(
  all: readonly Series[],
  graph: keyof typeof graphs,
  variant: Variant,
): LinePlot {
  const ranges = graphs[graph];
  const curves = ranges.map((range) => {
    const points = cumulative(seriesOf(all, variant, range).downtimes);
    return { name: range, points, hasMarks: false };
  });
  const marks = ranges.flatMap((range, style) => {
    const quantiles = originalQuantiles.get(range);
    if (quantiles === undefined) return [];
    const points = quantiles.map(({ percentile, ms: x }) => ({ x, y: percentile / 100 }));
    return { name: `Ongaro ${range}`, style, points, line: 'none' as const };
  });
  // The same axis for all variants, so that their plots can be compared.
  const ends = all
    .filter(({ range }) => ranges.includes(range))
    .map(({ worst }) => Math.min(worst, downtimeMsMax))
    .concat(marks.flatMap(({ points }) => points.map(({ x }) => x)));
  const axis =
    graph === 'randomness'
      ? { scale: 'log' as const, ticks: [logAxisMsMin, 100, 300, 1_000, 3_000, downtimeMsMax] }
      : { scale: 'linear' as const, ticks: scaleOf('linear', [0, ...ends]).ticks };
  return {
    name: `paper-${graph}-${variant.toLowerCase().replaceAll(' ', '-')}`,
    title: `${graph === 'randomness' ? 'More randomness' : 'Shorter timeouts'}, ${variant}`,
    x: { label: 'time without a leader', show: ms, ...axis },
    y: {
      label: 'trials that have a leader',
      scale: 'linear',
      show: (share) => `${count(100 * share)} %`,
      ticks: [0, 0.25, 0.5, 0.75, 1],
    },
    series: variant === 'without PreVote' ? [...curves, ...marks] : curves,
  };
}

/**
 * Converts sorted downtimes into a cumulative distribution, thinned to about `pointsMax` points.
 * Abandoned trials have an infinite downtime, so they make the curve end below 100%.
 */
export function cumulative(ascending: readonly number[]): LinePoint[] {
  const ended = ascending.filter(Number.isFinite);
  const step = Math.ceil(ended.length / pointsMax);
  const points = ended
    .map((x, at) => ({ x, y: (at + 1) / ascending.length }))
    .filter((_, at) => (ended.length - 1 - at) % step === 0);
  const rest =
    ended.length < ascending.length
      ? [{ x: downtimeMsMax, y: ended.length / ascending.length }]
      : [];
  return [{ x: ended[0] ?? logAxisMsMin, y: 0 }, ...points, ...rest];
}
