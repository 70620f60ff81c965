/**
 * Adoption: a node counts with the newest configuration in its log, committed or not
 * (dissertation 4.1).
 */
import { isMember, isVoter, membersOf } from '../configuration.js';
import { lastIndex, membershipAt, newestMembership } from '../log.js';
import type { RaftState } from '../state.js';

/** Call it when the log has gained or lost a configuration: by append, truncation or snapshot. */
export function adoptConfiguration(state: RaftState): void {
  const membership = newestMembership(state.log);
  if (membership === state.membership) return;
  const before = state.configuration;
  state.membership = membership;
  state.configuration = membership.configuration;
  // Nothing is known of the log of a new member.
  if (membersOf(state.configuration).some((id) => !isMember(before, id))) state.replicatedByAll = 0;
}

/**
 * Takes the leader's word for what every member has stored. A number from before the newest
 * configuration may have been counted without some of its members.
 */
export function learnReplicatedByAll(state: RaftState, index: number): void {
  if (index > state.replicatedByAll && index >= state.membership.index) {
    state.replicatedByAll = index;
  }
}

/**
 * A voter may campaign. A former voter may too, until it knows that it has lost its vote for good.
 * Perhaps no other node has the entry that took its vote. Then no other node can win
 * (dissertation 4.2.2). Its own vote does not count.
 */
export function mayCampaign(state: RaftState): boolean {
  const { id, log, membership, commitIndex } = state;
  if (lastIndex(log) < state.committedElsewhere) return false;
  if (isVoter(membership.configuration, id)) return true;
  if (membership.index <= commitIndex) return false;
  const before = membershipAt(log, membership.index - 1);
  return before !== undefined && isVoter(before.configuration, id);
}
