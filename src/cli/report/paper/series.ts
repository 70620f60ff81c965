/** Runs the series of Figure 16, and sums up each of them. */
import { ms } from '../../../base/format/figures.js';
import { spreadOf } from '../../../base/format/spread.js';
import { nextTurn } from '../../../base/time/clock.js';
import { planSeries, type Range, type Variant } from '../../../lab/sim/elections/figure-16.js';
import { downtimeMsMax, type ElectionTrial } from '../../../lab/sim/elections/trial.js';
import type { Laboratory } from '../chapter.js';

/** Times are in ms, and Infinity if they depend on a trial that was given up. */
export interface Series {
  readonly variant: Variant;
  readonly range: Range;
  /** Ascending. */
  readonly downtimes: readonly number[];
  readonly best: number;
  readonly median: number;
  readonly mean: number;
  readonly worst: number;
  /** On average in a trial. */
  readonly splitVotes: number;
  readonly splitVotesOfWorst: number;
  readonly outdatedShare: number;
}

/** Between turns, Ctrl-C is handled. */
const trialsPerTurn = 20;

export async function runSeries({ effort, seed, signal, tell }: Laboratory): Promise<Series[]> {
  const plan = planSeries({ seed, count: effort.virtualTrials });
  const all: Series[] = [];
  for (const { variant, range, count, trials } of plan) {
    tell(all.length / plan.length, `timeouts of ${range} ms, ${variant}`);
    const done: ElectionTrial[] = [];
    while (done.length < count) {
      if (done.length % trialsPerTurn === 0) await nextTurn();
      signal.throwIfAborted();
      done.push(trials.next().value);
    }
    all.push({ variant, range, ...summaryOf(done) });
  }
  return all;
}

export function seriesOf(all: readonly Series[], variant: Variant, range: Range): Series {
  const found = all.find((one) => one.variant === variant && one.range === range);
  if (found === undefined) throw new RangeError(`no series of ${range} ms, ${variant}`);
  return found;
}

/** `287 ms`, or `> 10 s`. */
export function downtimeText(downtimeMs: number): string {
  return Number.isFinite(downtimeMs) ? ms(downtimeMs) : `> ${downtimeMsMax / 1_000} s`;
}

function summaryOf(trials: readonly ElectionTrial[]): Omit<Series, 'variant' | 'range'> {
  const meanOf = (field: 'downtimeMs' | 'splitVotes' | 'isOutdated'): number =>
    trials.reduce((sum, trial) => sum + Number(trial[field]), 0) / trials.length;
  const downtimes = trials.map(({ downtimeMs }) => downtimeMs).sort((a, b) => a - b);
  const { min: best, median, max: worst } = spreadOf(downtimes);
  return {
    ...{ downtimes, best, median, worst },
    mean: meanOf('downtimeMs'),
    splitVotes: meanOf('splitVotes'),
    splitVotesOfWorst: trials.find(({ downtimeMs }) => downtimeMs === worst)?.splitVotes ?? 0,
    outdatedShare: meanOf('isOutdated'),
  };
}
