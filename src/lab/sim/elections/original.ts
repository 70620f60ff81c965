/**
 * Quantiles of Diego Ongaro's measurements for Figure 16 of the Raft paper.
 *
 * Computed from `raw/usableFormat.csv` in https://github.com/heidihoward/ocaml-raft-data
 * (MIT licence, copyright 2014 Heidi Howard), which has 1,000 trials for each of these ranges.
 */
import type { Range } from './figure-16.ts';

export interface Quantile {
  readonly percentile: number;
  readonly ms: number;
}

const percentiles = [10, 25, 50, 75, 90, 99];

/**
 * Nearest-rank quantiles of the downtime, by election timeout. The range 150–150 is omitted,
 * because 99 of its 100 trials took longer than `downtimeMsMax`.
 */
export const originalQuantiles: ReadonlyMap<Range, readonly Quantile[]> = new Map([
  ['12–24', withPercentiles([19.7, 24.4, 30, 42.1, 52.4, 86.8])],
  ['25–50', withPercentiles([30.5, 35.4, 43, 52.4, 73.3, 118])],
  ['50–100', withPercentiles([47.5, 56, 66.7, 79.4, 95.6, 168])],
  ['100–200', withPercentiles([85.1, 100, 120, 145.2, 165.5, 272.8])],
  ['150–151', withPercentiles([434.3, 736.5, 1198.2, 1938.7, 3131.7, 5981.7])],
  ['150–155', withPercentiles([119.2, 154.1, 287.3, 434.7, 606.4, 1224.2])],
  ['150–175', withPercentiles([106.7, 120.9, 140.9, 164.2, 291, 462.5])],
  ['150–200', withPercentiles([110.2, 124.6, 146.4, 166.7, 193.4, 344.7])],
  ['150–300', withPercentiles([124.4, 144.3, 171.2, 207.5, 244, 405.4])],
]);

/**
 * Returns the largest vertical gap, from 0 to 1, between the quantiles and the cumulative
 * distribution of `downtimes`. This is the Kolmogorov–Smirnov distance restricted to those points.
 */
export function largestGap(downtimes: readonly number[], quantiles: readonly Quantile[]): number {
  const gaps = quantiles.map(({ percentile, ms }) => {
    const finished = downtimes.filter((downtimeMs) => downtimeMs <= ms).length;
    return Math.abs(finished / downtimes.length - percentile / 100);
  });
  return Math.max(...gaps);
}

function withPercentiles(timesMs: readonly number[]): Quantile[] {
  return percentiles.map((percentile, at) => ({ percentile, ms: timesMs[at] as number }));
}
