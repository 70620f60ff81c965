/**
 * Converts a Raft node's rejected vote requests into events for a cluster recording, so that the
 * web dashboard can explain in a sentence why each vote was denied.
 */
import type { VoteRefusal } from '../../raft/index.ts';
import type { VoteRejectionEvent } from './recording.ts';

const reasons: Readonly<
  Record<VoteRefusal['reason'], (voter: string, candidate: string) => string>
> = {
  'old-term': (voter) => `${voter} is already in that term or a later one`,
  'old-log': (_, candidate) => `${candidate}'s log is behind`,
  'has-voted': (voter) => `${voter} has already voted`,
  'has-leader': (voter) => `${voter} is still in contact with a leader`,
};

/**
 * Returns events for the rejections by node `id` that have not been reported yet. Rejections are
 * numbered by their `count`, and `reportedCount` is the last count already reported.
 */
export function voteRejectionEvents(
  id: string,
  rejections: readonly VoteRefusal[],
  reportedCount: number,
): VoteRejectionEvent[] {
  return rejections
    .filter(({ count }) => count > reportedCount)
    .map(({ candidate, term, kind, reason }) => {
      const vote = kind === 'pre-vote' ? kind : 'vote';
      const text = `${id} rejected ${candidate}'s ${vote} request for term ${term}: ${reasons[reason](id, candidate)}`;
      return { kind: 'refusal', id, text };
    });
}
