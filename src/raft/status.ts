/**
 * Builds the Raft core's monitoring reports: `Raft.status()`, `Raft.election` and
 * `Raft.heardPeers`. These functions copy parts of a node's internal state into plain data, and
 * never modify it.
 */

import { mayCampaign } from './membership/adoption.ts';
import type { NodeId } from './message.ts';
import { inflight } from './progress.ts';
import { dueTicks } from './quiescence.ts';
import type { ElectionStatus, ProgressStatus, RaftStatus } from './ready.ts';
import { electionTimeout } from './spare-peers.ts';
import type { LeaderState, RaftState } from './state.ts';

export function statusOf(state: RaftState): RaftStatus {
  const { log, votedFor, leaderId, leadership } = state;
  const transferee = leadership?.transferee;
  return {
    id: state.id,
    role: state.role,
    currentTerm: state.currentTerm,
    ...(votedFor === undefined ? undefined : { votedFor }),
    ...(leaderId === undefined ? undefined : { leaderId }),
    commitIndex: state.commitIndex,
    lastApplied: state.lastApplied,
    lastLogIndex: log.lastIndex,
    lastLogTerm: log.lastTerm,
    firstLogIndex: log.baseIndex + 1,
    stableIndex: log.stableIndex,
    replicatedByAll: state.replicatedByAll,
    ...(transferee === undefined ? undefined : { transferee }),
    membership: state.membership,
    readsWaiting: state.reads.waiting.length,
    ...(leadership === undefined ? undefined : { progress: progressOf(state, leadership) }),
  };
}

/** Reports the recent vote rejections, and the election timer if it can start a campaign. */
export function electionOf(state: RaftState): ElectionStatus {
  const { leadership, refusals, timers } = state;
  if (leadership || !mayCampaign(state) || !Number.isFinite(dueTicks(state))) return { refusals };
  const firesAt = Math.max(
    timers.electionResetAt + electionTimeout(state),
    timers.electionNotBefore,
  );
  const leftTicks = Math.max(0, firesAt - timers.now);
  return { timer: { timeoutTicks: firesAt - timers.electionResetAt, leftTicks }, refusals };
}

/**
 * Lists the peers that a leader has heard from recently, or none if this node is not the leader.
 *
 * "Recently" means within `electionTicksMax` of the latest response from any peer. It is not
 * measured from the current time, because an idle (quiescent) cluster exchanges no messages.
 */
export function recentlyActivePeers({ leadership, options }: RaftState): NodeId[] {
  const peers = [...(leadership?.progress.values() ?? [])];
  const since =
    Math.max(...peers.map(({ lastContactAt }) => lastContactAt)) - options.electionTicksMax;
  return peers.filter(({ lastContactAt }) => lastContactAt >= since).map(({ id }) => id);
}

function progressOf(state: RaftState, leadership: LeaderState): Record<string, ProgressStatus> {
  const result: Record<string, ProgressStatus> = {};
  for (const [id, peer] of leadership.progress) {
    const { entries, bytes } = inflight(peer, state.log);
    result[id] = {
      state: peer.state,
      isLearner: state.configuration.learners.includes(id),
      matchIndex: peer.matchIndex,
      nextIndex: peer.nextIndex,
      inflightEntries: entries,
      inflightBytes: bytes,
      ...(peer.transfer === undefined
        ? undefined
        : { snapshot: { index: peer.transfer.index, offset: peer.transfer.offset } }),
    };
  }
  return result;
}
