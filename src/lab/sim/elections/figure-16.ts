/**
 * Plans the simulated reproduction of Figure 16 in the Raft paper, which shows how long it takes to
 * replace a crashed leader for various election timeouts.
 *
 * A _series_ is a set of trials (`trial.ts`) with one timeout range and one _variant_ of the model.
 * The main variants run without and with PreVote. The others each change one assumption, to show
 * how much the results depend on it.
 */
import { Prng } from '../../../base/prng.ts';
import { type ElectionSetup, type ElectionTrial, electionTrials } from './trial.ts';

/** A range of election timeouts in ms, such as `150–300`. */
export type Range = `${number}–${number}`;
type Assumptions = Omit<ElectionSetup, 'minMs' | 'maxMs'>;

/** The timeout ranges in the figure's two graphs. */
export const graphs: Readonly<Record<'randomness' | 'scale', readonly Range[]>> = {
  randomness: ['150–150', '150–151', '150–155', '150–175', '150–200', '150–300'],
  scale: ['12–24', '25–50', '50–100', '100–200', '150–300'],
};

export interface PaperFigure {
  readonly range: Range;
  readonly statistic: 'median' | 'worst' | 'mean';
  readonly ms: number;
}

/** The downtimes quoted in the text of §9.3. */
export const paperFigures: Readonly<Record<PaperFigure['statistic'], PaperFigure>> = {
  median: { range: '150–155', statistic: 'median', ms: 287 },
  worst: { range: '150–200', statistic: 'worst', ms: 513 },
  mean: { range: '12–24', statistic: 'mean', ms: 35 },
};

/**
 * The default assumptions: a LAN on which disk writes dominate the broadcast time (dissertation,
 * chapter 9).
 *
 * `writeMs` was chosen to fit Ongaro's measurements. Of the values 3, 4 and 5 ms, 4 ms matches the
 * largest number of timeout ranges. The network delay is an assumption.
 */
export const model: Assumptions = { preVote: false, delayMs: 0.2, writeMs: 4, hasEqualLogs: false };

/**
 * The variants that run with all timeout ranges. The others run only with those in `paperFigures`.
 */
export const mainVariants = ['without PreVote', 'with PreVote'] as const;

export type Variant =
  | (typeof mainVariants)[number]
  | `without PreVote, ${3 | 5} ms writes`
  | 'without PreVote, 15 ms round trip, no disk'
  | 'with PreVote, equal logs';

const variants: ReadonlyMap<Variant, Partial<Assumptions>> = new Map([
  ['without PreVote', {}],
  ['without PreVote, 3 ms writes', { writeMs: 3 }],
  ['without PreVote, 5 ms writes', { writeMs: 5 }],
  ['without PreVote, 15 ms round trip, no disk', { delayMs: 7.5, writeMs: 0 }],
  ['with PreVote', { preVote: true }],
  ['with PreVote, equal logs', { preVote: true, hasEqualLogs: true }],
]);

export interface PlannedSeries {
  readonly variant: Variant;
  readonly range: Range;
  readonly count: number;
  readonly trials: Iterator<ElectionTrial, never>;
}

/**
 * Returns all series, with `count` trials each. Every series has its own random stream, so its
 * results do not depend on the others.
 */
export function planSeries({
  seed,
  count,
}: {
  readonly seed: number;
  readonly count: number;
}): PlannedSeries[] {
  const all = [...new Set(Object.values(graphs).flat())];
  const quoted = Object.values(paperFigures).map(({ range }) => range);
  return [...variants].flatMap(([variant, changes]) =>
    (mainVariants.some((main) => main === variant) ? all : quoted).map((range) => {
      const [minMs = 0, maxMs = 0] = range.split('–').map(Number);
      const prng = new Prng(seed).fork(`${variant} ${range}`);
      const trials = electionTrials({ ...model, ...changes, minMs, maxMs }, prng);
      // As in the paper, a timeout without randomness gets a tenth of the trials.
      return { variant, range, trials, count: minMs === maxMs ? Math.ceil(count / 10) : count };
    }),
  );
}
