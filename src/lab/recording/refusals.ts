/** Says why nodes have refused votes. */
import type { VoteRefusal } from '../../raft/index.js';
import type { RefusalEvent } from './recording.js';

const reasons: Readonly<
  Record<VoteRefusal['reason'], (voter: string, candidate: string) => string>
> = {
  'old-term': (voter) => `${voter} is in that term or a later one`,
  'old-log': (_, candidate) => `${candidate}'s log is behind`,
  'has-voted': (voter) => `${voter} has already voted`,
  'has-leader': (voter) => `${voter} still knows of a leader`,
};

/** The refusals that came after the one with the count `told`. */
export function refusalEvents(
  id: string,
  refusals: readonly VoteRefusal[],
  told: number,
): RefusalEvent[] {
  return refusals
    .filter(({ count }) => count > told)
    .map(({ candidate, term, kind, reason }) => {
      const vote = kind === 'pre-vote' ? kind : 'vote';
      const text = `${id} refuses ${candidate} a ${vote} in term ${term}: ${reasons[reason](id, candidate)}`;
      return { kind: 'refusal', id, text };
    });
}
