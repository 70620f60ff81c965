/** The trials of the paper's Figure 16, against what can be worked out on paper. */
import test from 'ava';
import { planSeries } from '../../../src/lab/sim/elections/figure-16.js';
import { type ElectionSetup, electionTrials } from '../../../src/lab/sim/elections/trial.js';
import { Prng } from '../../../src/prng.js';

function run(count: number, changes: Partial<ElectionSetup>, seed = 1) {
  const plain = { preVote: false, requestMs: 7.5, jitterMs: 0, hasEqualLogs: false };
  const trials = electionTrials({ minMs: 150, maxMs: 300, ...plain, ...changes }, new Prng(seed));
  return Array.from({ length: count }, () => trials.next().value);
}

test('only the two longest logs win an election, unless all are equal (§5.4.1)', (t) => {
  const winners = (hasEqualLogs: boolean) =>
    [...new Set(run(20, { hasEqualLogs }).map(({ leaderId }) => leaderId))].sort();

  t.deepEqual(winners(false), ['n4', 'n5']);
  t.deepEqual(winners(true), ['n2', 'n3', 'n4', 'n5']);
});

test('with equal timeouts every term is a split vote, until the trial is given up', (t) => {
  const [trial] = run(1, { maxMs: 150 });

  t.like(trial, { downtimeMs: Number.POSITIVE_INFINITY, leaderId: undefined });
  // A candidate starts its timer again when it has lost, so a term lasts 150 + 15 ms.
  t.true([60, 61].includes(trial.splitVotes));
});

test('an election takes the first timeout and its messages, less the time until the crash', (t) => {
  for (const [preVote, requestMs] of [
    [false, 7.5],
    [true, 7.5],
    [false, 1],
  ] as const) {
    // n4 times out first, after 180 ms. The crash comes after 0.4 of 75 ms.
    const timeouts = [290_000, 280_000, 180_000, 270_000];
    const draws = { int: () => timeouts.shift() ?? 300_000, next: () => 0.4, uint32: () => 1 };
    const setup = { minMs: 150, maxMs: 300, preVote, requestMs, jitterMs: 0, hasEqualLogs: false };

    const trial = electionTrials(setup, draws as unknown as Prng).next().value;

    const downtimeMs = requestMs + 180 + (preVote ? 30 : 15) + requestMs - 30;
    t.deepEqual(trial, { downtimeMs, leaderId: 'n4', splitVotes: 0, isOutdated: false });
  }
});

test('the mean downtime with PreVote is that of theory, also with slow answers @slow', (t) => {
  for (const requestMs of [7.5, 1]) {
    const times = run(600, { preVote: true, requestMs }).map(({ downtimeMs }) => downtimeMs);

    // The earlier of two timeouts is a third into their range. The standard error is 1.7 ms.
    const expectedMs = 200 + 2 * requestMs + 2 * 15 - 75 / 2;
    t.true(Math.abs(times.reduce((sum, ms) => sum + ms) / times.length - expectedMs) < 5);
  }
});

test('a seed repeats the trials of an election', (t) => {
  t.deepEqual(run(3, { jitterMs: 1 }), run(3, { jitterMs: 1 }));
  t.notDeepEqual(run(3, { jitterMs: 1 }), run(3, { jitterMs: 1 }, 2));
});

test('the ten ranges of Figure 16 get as many trials as in the paper', (t) => {
  const plan = planSeries({ seed: 1, count: 1_000 });

  for (const main of ['without PreVote', 'with PreVote']) {
    const counts = plan.filter(({ variant }) => variant === main).map(({ count }) => count);
    t.deepEqual(counts, [100, ...new Array(9).fill(1_000)]);
  }
});
