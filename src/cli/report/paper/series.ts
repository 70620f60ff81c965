/**
 * Runs the simulated elections with which `balsa report` reproduces Figure 16 of the Raft paper,
 * and computes their statistics. A trial crashes the leader and measures the downtime until a new
 * one is elected. A series is all the trials for one range of election timeouts and one variant of
 * the model, such as "with PreVote".
 */
import { ms } from '../../../base/format/figures.ts';
import { spreadOf } from '../../../base/format/spread.ts';
import { nextTurn } from '../../../base/time/clock.ts';
import { planSeries, type Range, type Variant } from '../../../lab/sim/elections/figure-16.ts';
import { downtimeMsMax, type ElectionTrial } from '../../../lab/sim/elections/trial.ts';
import type { ExperimentContext } from '../chapter.ts';

/**
 * The statistics of one series. Times are in milliseconds, and are `Infinity` if they depend on a
 * trial that was abandoned without a leader.
 */
export interface Series {
  readonly variant: Variant;
  readonly range: Range;
  /** The downtime of each trial, in ascending order. */
  readonly downtimes: readonly number[];
  readonly best: number;
  readonly median: number;
  readonly mean: number;
  readonly worst: number;
  /** The mean number of split votes per trial. */
  readonly splitVotes: number;
  readonly splitVotesOfWorst: number;
  /**
   * The fraction of trials in which a node had already begun a later term than the new leader's.
   */
  readonly outdatedShare: number;
}

/** Yield to the event loop after this many trials, so that Ctrl-C is handled. */
const trialsPerTurn = 20;

export async function runSeries({
  effort,
  seed,
  signal,
  reportProgress,
}: ExperimentContext): Promise<Series[]> {
  const plan = planSeries({ seed, count: effort.virtualTrials });
  const all: Series[] = [];
  for (const { variant, range, count, trials } of plan) {
    reportProgress(all.length / plan.length, `timeouts of ${range} ms, ${variant}`);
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
  if (found === undefined)
    throw new RangeError(`No election trials were run for ${range} ms, ${variant}.`);
  return found;
}

/** Formats a downtime, such as `287 ms`, or `> 10 s` for an abandoned trial. */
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
