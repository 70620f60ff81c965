/**
 * Tests the chapter of `balsa report` that repeats the election experiment of the Raft paper and
 * compares the results with Diego Ongaro's. The experiment crashes the leader in many trials, and
 * measures the time until a new one is elected, for several ranges of the election timeout.
 */
import test from 'ava';
import type { ExperimentContext } from '../../../src/cli/report/chapter.ts';
import { cumulative, distributionPlot } from '../../../src/cli/report/paper/distributions.ts';
import { findingsOf } from '../../../src/cli/report/paper/findings.ts';
import { paper } from '../../../src/cli/report/paper/paper.ts';
import { fitSummary, quantileTable } from '../../../src/cli/report/paper/quantiles.ts';
import { planSeries } from '../../../src/lab/sim/elections/figure-16.ts';

function laboratory(signal = new AbortController().signal): ExperimentContext {
  const effort = { virtualTrials: 8 } as ExperimentContext['effort'];
  return {
    effort,
    length: 'quick',
    seed: 1,
    origin: 'a machine',
    signal,
    reportProgress: () => {},
  };
}

test("the chapter contains the paper's figures and four plots, and is identical for the same seed @slow", async (t) => {
  const chapter = await paper(laboratory());

  const page = `${chapter.sentence}${chapter.body}${chapter.appendix.body}`;
  t.regex(page, /the paper<.*>287 ms<.*>513 ms<.*>35 ms</);
  t.is(page.match(/<div class="wide"><svg/g).length, 4);
  t.regex(page, /write time is fitted/);
  t.regex(page, /ocaml-raft-data.*MIT licence, copyright 2014 Heidi Howard/);
  t.notRegex(page, /NaN|undefined|Infinity|∞|false|\[object/);
  t.is(String((await paper(laboratory())).body), String(chapter.body));
});

test('an aborted signal stops the trials with its reason', async (t) => {
  await t.throwsAsync(paper(laboratory(AbortSignal.abort(new Error('stop')))), { message: 'stop' });
});

/** A run in which every series has the same results. */
function uniformRun(downtimes: number[]) {
  const times = { downtimes, best: 20, median: 20, mean: 20, worst: 20 };
  const counts = { splitVotes: 0, splitVotesOfWorst: 0, outdatedShare: 0 };
  return planSeries({ seed: 1, count: 1 }).map((one) => ({ ...one, ...times, ...counts }));
}

test("the report lists our quantiles next to Ongaro's, and names the election timeout ranges for which they differ", (t) => {
  // Ten trials that roughly follow his distribution at 12–24 ms.
  const all = uniformRun([19, 22, 25, 27, 29, 35, 40, 45, 50, Number.POSITIVE_INFINITY]);

  t.is(
    quantileTable(all).rows[0].join(', '),
    '12–24 ms, 19 / 20, 29 / 30, 50 / 52, > 10 s / 87, 0.09',
  );
  t.is(fitSummary(all).figure, '1 of 9');
  t.regex(fitSummary(all).sentence, /differ at 25–50 ms, .* and 150–300 ms/);
});

test("a plot marks Ongaro's quantiles in the color of the matching curve", (t) => {
  const { series } = distributionPlot(uniformRun([20]), 'randomness', 'without PreVote');

  const marks = series.find(({ name }) => name === 'Ongaro 150–155');

  t.is(series[marks.style].name, '150–155');
  t.deepEqual(marks.points[2], { x: 287.3, y: 0.5 });
});

test('if all variants of the experiment have the same results, the findings claim no difference', (t) => {
  const text = findingsOf(uniformRun([20])).join(' ');

  t.regex(text, /1 of 1 trial elected a leader/);
  t.notRegex(text, /closer to|a later term/);
});

test('trials that never elected a leader keep the cumulative distribution below 100%', (t) => {
  const never = Number.POSITIVE_INFINITY;
  const pointsOf = (times: number[]) => cumulative(times).map(({ x, y }) => `${x} ${y}`);

  t.deepEqual(pointsOf([200, 300]), ['200 0', '200 0.5', '300 1']);
  t.deepEqual(pointsOf([200, never]), ['200 0', '200 0.5', '10000 0.5']);
  t.deepEqual(pointsOf([never]), ['50 0', '10000 0']);
});
