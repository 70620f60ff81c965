/** The chapter of the report on the Raft paper. */
import test from 'ava';
import type { Laboratory } from '../../../src/cli/report/chapter.js';
import { cumulative } from '../../../src/cli/report/paper/distributions.js';
import { findingsOf } from '../../../src/cli/report/paper/findings.js';
import { paper } from '../../../src/cli/report/paper/paper.js';
import { planSeries } from '../../../src/lab/sim/elections/figure-16.js';

function laboratory(signal = new AbortController().signal): Laboratory {
  const effort = { virtualTrials: 8 } as Laboratory['effort'];
  return { effort, length: 'quick', seed: 1, origin: 'a machine', signal, tell: () => {} };
}

test('the chapter on the paper has its figures and four plots, and repeats @slow', async (t) => {
  const chapter = await paper(laboratory());

  const page = `${chapter.sentence}${chapter.body}${chapter.appendix.body}`;
  t.regex(page, /the paper<.*>287 ms<.*>513 ms<.*>35 ms</);
  t.is(page.match(/<div class="wide"><svg/g).length, 4);
  t.regex(page, /write time is fitted/);
  t.notRegex(page, /NaN|undefined|Infinity|∞|false|\[object/);
  t.is(String((await paper(laboratory())).body), String(chapter.body));
});

test('an interruption ends the trials', async (t) => {
  await t.throwsAsync(paper(laboratory(AbortSignal.abort(new Error('stop')))), { message: 'stop' });
});

test('a run in which no assumption matters draws no conclusion', (t) => {
  const times = { downtimes: [20], best: 20, median: 20, mean: 20, worst: 20 };
  const counts = { splitVotes: 0, splitVotesOfWorst: 0, outdatedShare: 0 };
  const all = planSeries({ seed: 1, count: 1 }).map((one) => ({ ...one, ...times, ...counts }));

  const text = findingsOf(all).join(' ');

  t.regex(text, /1 of 1 trial elected a leader/);
  t.notRegex(text, /closer to|favours|a later term/);
});

test('trials that were given up keep a distribution below 100 %', (t) => {
  const never = Number.POSITIVE_INFINITY;
  const pointsOf = (times: number[]) => cumulative(times).map(({ x, y }) => `${x} ${y}`);

  t.deepEqual(pointsOf([200, 300]), ['200 0', '200 0.5', '300 1']);
  t.deepEqual(pointsOf([200, never]), ['200 0', '200 0.5', '10000 0.5']);
  t.deepEqual(pointsOf([never]), ['100 0', '10000 0']);
});
