/** Says why nodes have refused votes. */
import type { VoteRefusal } from '../../raft/index.js';
import type { RefusalEvent } from './recording.js';

const reasons: Readonly<Record<VoteRefusal['reason'], string>> = {
  'old-term': 'it has already reached or passed that term',
  'old-log': 'its own log is more up to date',
  'has-voted': 'it has already voted in that term',
  'has-leader': 'it still knows of a leader',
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
      const text = `${id} refuses ${candidate} its ${vote} for term ${term}: ${reasons[reason]}`;
      return { kind: 'refusal', id, text };
    });
}
