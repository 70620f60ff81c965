/** Why our figures differ from the paper's. Each conclusion is drawn only if the run supports it. */
import { counted, fixed, ms, percent } from '../../../format/figures.js';
import { paperFigures, type Variant } from '../../../lab/sim/elections/figure-16.js';
import { downtimeText, type Series, seriesOf } from './series.js';

const { median, worst, mean } = paperFigures;
const quickRequests = 'without PreVote, requests take 1 ms';

/** Paragraphs. */
export function findingsOf(all: readonly Series[]): string[] {
  return [ofMedian, ofWorst, ofMean, ofEnd, ofPreVote].map((finding) =>
    finding(all).filter(Boolean).join(' '),
  );
}

type Sentences = (string | false)[];

function ofMedian(all: readonly Series[]): Sentences {
  const plain = seriesOf(all, 'without PreVote', median.range);
  const quick = seriesOf(all, quickRequests, median.range);
  return [
    `The median at ${median.range} ms depends on split votes, because each costs another timeout.`,
    'Nodes compete for a term if they time out before the first request for a vote reaches them.',
    'Here that request takes 7.5 ms, and the timeouts differ by at most 5 ms.',
    `A trial has ${splits(plain)} split votes on average, and the median is ${downtimeText(plain.median)}.`,
    `If a request takes 1 ms and its answer 14 ms, there are ${splits(quick)}, and the median is ${downtimeText(quick.median)}.`,
    quick.median <= median.ms && median.ms <= plain.median
      ? `The paper's ${ms(median.ms)} lies between the two, so this assumption alone can account for the difference.`
      : `The paper's ${ms(median.ms)} is outside this range, so this assumption does not account for the difference.`,
    'The dissertation says that the servers were on a LAN, and that the 15 ms included a disk write. It does not say how long a request took.',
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

function ofMean(all: readonly Series[]): Sentences {
  const plain = seriesOf(all, 'without PreVote', mean.range);
  const quick = seriesOf(all, quickRequests, mean.range);
  return [
    `The mean at ${mean.range} ms includes 30 ms of messages: the last heartbeat, the round of votes, and the first message of the new leader.`,
    plain.best > mean.ms &&
      `Even our best trial, with ${downtimeText(plain.best)}, is above the paper's mean of ${ms(mean.ms)}.`,
    `With requests of 1 ms these messages take 17 ms, a trial has ${splits(quick)} split votes instead of ${splits(plain)}, and the mean is ${downtimeText(quick.mean)} instead of ${downtimeText(plain.mean)}.`,
    quick.mean > mean.ms &&
      `This run does not explain the remaining ${downtimeText(quick.mean - mean.ms)}.`,
  ];
}

function ofEnd(all: readonly Series[]): Sentences {
  const plain = [median, worst, mean].map(({ range }) => seriesOf(all, 'without PreVote', range));
  const shares = plain.map((one) => `${percent(one.outdatedShare)} at ${one.range} ms`);
  return [
    'As in the dissertation, a trial ends when the others have received a message of the new leader.',
    plain.some(({ outdatedShare }) => outdatedShare > 0) &&
      `A node may have begun a later term by then, and will depose that leader, so a client would wait longer. Without PreVote, the share of such trials is ${shares.join(', ')}.`,
  ];
}

function ofPreVote(all: readonly Series[]): Sentences {
  const narrow = (variant: Variant): Series => seriesOf(all, variant, median.range);
  const wide = (variant: Variant): string => downtimeText(seriesOf(all, variant, '150–300').median);
  const [plain, asking] = [narrow('without PreVote'), narrow('with PreVote')];
  const equal = narrow('with PreVote, equal logs');
  const jittery = narrow('with PreVote, jitter of ±1 ms');
  const isFavoured = [plain, equal, jittery].every(
    ({ splitVotes }) => splitVotes > asking.splitVotes,
  );
  return [
    `PreVote adds a round trip. At balsa's default of 150–300 ms, the median is ${wide('with PreVote')} with it and ${wide('without PreVote')} without.`,
    `At ${median.range} ms a trial has ${splits(asking)} split votes with it and ${splits(plain)} without.`,
    isFavoured &&
      'This setup favours PreVote: the two nodes with short logs lose their pre-vote and so keep their votes, and without jitter both hear the same candidate first.',
    `With jitter PreVote has ${splits(jittery)} split votes, and with equal logs ${splits(equal)}.`,
  ];
}

export function splits({ splitVotes }: Series): string {
  return fixed(splitVotes, 2);
}
