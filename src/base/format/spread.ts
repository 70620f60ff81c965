/** Summary statistics (minimum, median, p99, maximum) for repeated benchmark measurements. */

export interface Spread {
  readonly count: number;
  readonly min: number;
  readonly median: number;
  readonly p99: number;
  readonly max: number;
}

/**
 * Summarizes a non-empty list of measurements. The p99 uses the nearest-rank method, so it is
 * always a measured value. The median of an even count is the mean of the two middle values.
 */
export function spreadOf(values: readonly number[]): Spread {
  if (values.length === 0) throw new RangeError('Cannot summarize an empty list of measurements.');
  const sorted = values.toSorted((a, b) => a - b);
  const at = (share: number): number => {
    const rank = Math.max(1, Math.ceil(share * sorted.length));
    return sorted[rank - 1] as number;
  };
  return {
    count: sorted.length,
    min: at(0),
    median: sorted.length % 2 === 1 ? at(0.5) : (at(0.5) + (sorted[sorted.length / 2] ?? 0)) / 2,
    p99: at(0.99),
    max: at(1),
  };
}
