/**
 * Shortens the election after a leader is known to have stopped. Normally, followers wait for an
 * election timeout before they campaign, and refuse to vote while the old leader may still be
 * serving reads under its lease. Neither wait is needed if the leader is certainly gone.
 * `Raft.leaderEnded` documents the options.
 */
import type { RaftState } from '../state.ts';
import { campaignAsSuccessor } from './candidate.ts';
import { becomeFollower } from './transition.ts';

export function handleLeaderEnded(
  state: RaftState,
  term: number,
  options: { readonly campaigns?: boolean | undefined; readonly committed?: number | undefined },
): void {
  const { campaigns = false, committed = 0 } = options;
  state.committedElsewhere = Math.max(state.committedElsewhere, committed);
  const { timers } = state;
  const latest = timers.now + 3 * state.options.electionTicksMax;
  timers.electionNotBefore = Math.min(timers.electionNotBefore, latest);
  if (state.currentTerm > term) return;
  becomeFollower(state, term);
  state.timers.leaderContactAt = undefined;
  if (campaigns) campaignAsSuccessor(state);
}
