/**
 * Writes the discussion for the chapter of `balsa report` that repeats the Raft paper's leader
 * election experiment (§9.3, Figure 16). It compares the simulated downtimes with the paper's
 * figures. A conclusion that depends on the results is included only if this run supports it.
 */
import { count, counted, fixed, ms, percent } from '../../../base/format/figures.ts';
import { paperFigures, type Range, type Variant } from '../../../lab/sim/elections/figure-16.ts';
import { downtimeText, type Series, seriesOf } from './series.ts';

const { median, worst, mean } = paperFigures;

/**
 * Returns one paragraph per finding. `all` has one series of trials per variant and timeout range.
 */
export function findingsOf(all: readonly Series[]): string[] {
  return [ofMedian, ofNarrowest, ofWorst, ofEnd, ofPreVote].map((finding) =>
    finding(all).filter(Boolean).join(' '),
  );
}

/** The sentences of one paragraph. `false` marks a sentence that the results do not support. */
type Sentences = (string | false)[];

function ofMedian(all: readonly Series[]): Sentences {
  const fitted = seriesOf(all, 'without PreVote', median.range);
  const faster = seriesOf(all, 'without PreVote, 3 ms writes', median.range);
  const meanError = (variant: Variant): number =>
    Math.abs(seriesOf(all, variant, mean.range).mean - mean.ms);
  const isTradeOff =
    Math.abs(faster.median - median.ms) < Math.abs(fitted.median - median.ms) &&
    meanError(faster.variant) > meanError(fitted.variant);
  return [
    `The median at ${median.range} ms depends on split votes, because each costs another timeout.`,
    'A candidate persists its vote before it sends RequestVote, and any node that times out during that write competes for the same term.',
    isTradeOff &&
      `Writes of 3 ms bring this median closer to the paper's, but move the mean at ${mean.range} ms further away.`,
  ];
}

function ofNarrowest(all: readonly Series[]): Sentences {
  const elected = (range: Range): string => {
    const { downtimes } = seriesOf(all, 'without PreVote', range);
    return `${count(downtimes.filter(Number.isFinite).length)} of ${counted(downtimes.length, 'trial')}`;
  };
  return [
    'At 150–151 ms, the timeouts differ by less than the shortest disk write.',
    `Without PreVote, ${elected('150–151')} elected a leader within 10 s, compared with all of Ongaro's.`,
    `At 150–150 ms, ${elected('150–150')} did, compared with 1 of his 100.`,
  ];
}

function ofWorst(all: readonly Series[]): Sentences {
  const plain = seriesOf(all, 'without PreVote', worst.range);
  const { downtimes } = plain;
  const longer = downtimes.filter((downtimeMs) => downtimeMs > worst.ms).length;
  return [
    `The worst case at ${worst.range} ms is a single trial, so it varies with the seed.`,
    `Ours took ${downtimeText(plain.worst)}, with ${counted(plain.splitVotesOfWorst, 'split vote')}.`,
    `Of ${counted(downtimes.length, 'trial')}, ${longer} took longer than the paper's ${ms(worst.ms)}.`,
  ];
}

function ofEnd(all: readonly Series[]): Sentences {
  const plain = [median, worst, mean].map(({ range }) => seriesOf(all, 'without PreVote', range));
  const shares = plain.map((one) => `${percent(one.outdatedShare)} at ${one.range} ms`);
  return [
    'As in the dissertation, a trial ends when the others have received a message from the new leader.',
    plain.some(({ outdatedShare }) => outdatedShare > 0) &&
      `A node may have begun a later term by then, and will depose that leader, so a client would wait longer. Without PreVote, the share of such trials is ${shares.join(', ')}.`,
  ];
}

function ofPreVote(all: readonly Series[]): Sentences {
  const narrow = (variant: Variant): Series => seriesOf(all, variant, median.range);
  const wide = (variant: Variant): string => downtimeText(seriesOf(all, variant, '150–300').median);
  const [plain, withPreVote] = [narrow('without PreVote'), narrow('with PreVote')];
  const equal = narrow('with PreVote, equal logs');
  return [
    `PreVote adds a network round trip but no disk write. At balsa's default of 150–300 ms, the median is ${wide('with PreVote')} with it and ${wide('without PreVote')} without.`,
    `At ${median.range} ms a trial has ${splits(withPreVote)} split votes with it and ${splits(plain)} without.`,
    `With equal logs, PreVote has ${splits(equal)} split votes per trial.`,
  ];
}

/** Formats the mean number of split votes per trial. */
export function splits({ splitVotes }: Series): string {
  return fixed(splitVotes, 2);
}
