/**
 * The Raft membership rules that apply on every node, whatever its role. A node always uses the
 * newest configuration in its log, whether or not it is committed (dissertation 4.1).
 *
 * `adoptConfiguration` puts that rule into effect whenever the log changes. The other two functions
 * handle its consequences: which nodes may campaign, and how far to trust `replicatedByAll`, the
 * index up to which all members have stored the log.
 */
import { isMember, isVoter, membersOf } from '../configuration.ts';
import { membershipAt, newestMembership } from '../log.ts';
import type { RaftState } from '../state.ts';

/**
 * Switches to the newest configuration in the log. Call this whenever an append, a truncation or a
 * snapshot may have added or removed a configuration.
 */
export function adoptConfiguration(state: RaftState): void {
  const membership = newestMembership(state.log);
  if (membership === state.membership) return;
  const before = state.configuration;
  state.membership = membership;
  state.configuration = membership.configuration;
  // Nothing is known about a new member's log yet.
  if (membersOf(state.configuration).some((id) => !isMember(before, id))) state.replicatedByAll = 0;
}

/**
 * Follower: adopts the leader's `replicatedByAll`. A value below the index of the newest
 * configuration is ignored, because it may have been computed without some of the current members.
 */
export function learnReplicatedByAll(state: RaftState, index: number): void {
  if (index > state.replicatedByAll && index >= state.membership.index) {
    state.replicatedByAll = index;
  }
}

/**
 * Whether this node may start an election.
 *
 * A voter may, unless its log is known to lack committed entries. A former voter may too, until it
 * knows that the entry that removed its vote is committed. It could be the only node with that
 * entry, in which case no other node can win (dissertation 4.2.2). Its vote for itself does not
 * count.
 */
export function mayCampaign(state: RaftState): boolean {
  const { id, log, membership, commitIndex } = state;
  if (log.lastIndex < state.committedElsewhere) return false;
  if (isVoter(membership.configuration, id)) return true;
  if (membership.index <= commitIndex) return false;
  const before = membershipAt(log, membership.index - 1);
  return before !== undefined && isVoter(before.configuration, id);
}
