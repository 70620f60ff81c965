/**
 * Tests that simulated elections match Ongaro's measurements of the downtime after a leader crash,
 * from Figure 16 of the Raft paper. `largestGap()` measures how far the simulated distribution is
 * from the measured one.
 */
import test from 'ava';
import { planSeries } from '../../../src/lab/sim/elections/figure-16.ts';
import { largestGap, originalQuantiles } from '../../../src/lab/sim/elections/original.ts';

for (const range of ['12–24', '50–100', '150–175'] as const) {
  test(`with election timeouts of ${range} ms, downtimes are close to Ongaro's quantiles (Figure 16)`, (t) => {
    const { trials, count } = planSeries({ seed: 1, count: 200 }).find(
      (series) => series.variant === 'without PreVote' && series.range === range,
    );
    const downtimes = Array.from({ length: count }, () => trials.next().value.downtimeMs);

    const gap = largestGap(downtimes, originalQuantiles.get(range));

    // The model is off by about 0.05, and sampling 200 trials adds up to about 0.1.
    t.true(gap < 0.15, `the gap is ${gap}`);
  });
}

test('largestGap() measures deviations in both directions, and counts trials in which no leader was elected', (t) => {
  const median = [{ percentile: 50, ms: 20 }];
  const never = Number.POSITIVE_INFINITY;

  t.is(largestGap([10, 20, 30, 40], median), 0);
  t.is(largestGap([10, 10, 10, 40], median), 0.25);
  t.is(largestGap([10, never, never, never], median), 0.25);
});
