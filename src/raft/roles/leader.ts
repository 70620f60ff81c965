/**
 * The leader role of the Raft core: accepts proposals, sends periodic heartbeats and handles their
 * responses, starts leadership transfers (dissertation 3.10), and steps down when it loses contact
 * with a quorum (CheckQuorum).
 *
 * A proposal is only appended to the leader's log here. `../replication.ts` sends the entries and
 * advances the commit index.
 */
import { isMember, isVoter } from '../configuration.ts';
import { append, bytesBetween } from '../log.ts';
import type { MessageOf, NodeId } from '../message.ts';
import { endQuiescence, shouldAnnounceQuiescence } from '../quiescence.ts';
import { quorumValue } from '../quorum.ts';
import { confirmReads } from '../reads/read-index.ts';
import type { ProposeResult, TransferResult } from '../ready.ts';
import { handleReachable, sendHeartbeat, sendTimeoutNowIfCaughtUp } from '../replication.ts';
import { scheduleRetry } from '../retransmission.ts';
import {
  areQuickPeersLate,
  endSparing,
  heartbeatInterval,
  isStreaming,
  recordProposal,
  releaseHeld,
} from '../spare-peers.ts';
import { type LeaderState, type RaftState, recordPeerContact } from '../state.ts';
import { becomeFollower } from './transition.ts';

/**
 * Handles a tick on the leader. Steps down if it has lost its quorum, abandons a leadership
 * transfer that has timed out, and sends heartbeats when they are due. A follower also gets a
 * heartbeat early if it has not been sent the latest commit index, or to announce that the idle
 * leader is going quiescent (`../quiescence.ts`).
 */
export function tickLeader(state: RaftState, leadership: LeaderState): void {
  const { timers, options } = state;
  if (options.checkQuorum && !hasRecentQuorumContact(state, leadership)) {
    // Dissertation 6.2: a leader without a quorum steps down, so that clients do not wait in vain.
    becomeFollower(state, state.currentTerm);
    return;
  }
  if (timers.now - leadership.transferStartedAt >= options.electionTicksMin) {
    leadership.transferee = undefined;
  }
  if (areQuickPeersLate(state, leadership)) endSparing(leadership);
  const announces = shouldAnnounceQuiescence(state, leadership);
  if (announces) leadership.quiescenceAnnouncedAt = timers.leaseNow;
  const isHeartbeatDue =
    announces || timers.now - timers.heartbeatSentAt >= heartbeatInterval(state, leadership);
  if (isHeartbeatDue) {
    timers.heartbeatSentAt = timers.now;
    leadership.catchUpIndex = leadership.heartbeatCommitIndex;
    leadership.heartbeatCommitIndex = state.commitIndex;
    releaseHeld(state, leadership);
  }
  const announcesCommits = !isStreaming(state, leadership);
  for (const peer of leadership.progress.values()) {
    if (isHeartbeatDue) scheduleRetry(state, peer);
    const isCommitUnsent = peer.commitSent < Math.min(peer.matchIndex, state.commitIndex);
    const isReadUnsent = peer.skippedReadId > 0 && peer.skippedReadId === state.reads.pendingReadId;
    if (isHeartbeatDue || isReadUnsent || (announcesCommits && isCommitUnsent))
      sendHeartbeat(state, peer);
  }
}

/**
 * Appends a command to the leader's log. Returns a rejection if this node is not the leader, is
 * transferring leadership, or has too many uncommitted bytes.
 */
export function propose(state: RaftState, payload: Uint8Array): ProposeResult {
  const { leadership, leaderId, log, options, currentTerm } = state;
  if (leadership === undefined) {
    const rejection = { accepted: false, reason: 'not-leader' } as const;
    return leaderId === undefined ? rejection : { ...rejection, leaderId };
  }
  const { transferee } = leadership;
  if (transferee !== undefined) {
    return { accepted: false, reason: 'transferring', leaderId: transferee };
  }
  const byteLength = payload.length;
  // If nothing is uncommitted, accept a proposal of any size. Otherwise one that is larger than the
  // limit could never succeed.
  const held = uncommittedBytes(state, leadership);
  if (held > 0 && byteLength > 0 && held + byteLength > options.uncommittedBytesMax) {
    return { accepted: false, reason: 'uncommitted-limit', leaderId: state.id };
  }
  const index = log.lastIndex + 1;
  append(log, { index, term: currentTerm, kind: 'command', byteLength }, payload);
  recordProposal(state, leadership);
  return { accepted: true, index, term: currentTerm };
}

/**
 * Starts a leadership transfer. The target is sent TimeoutNow once it has the leader's whole log.
 * `tickLeader` abandons the transfer after `electionTicksMin`. If a membership change has removed
 * this leader from the voters (`isLeaving`), that time counts from when it began to leave.
 */
export function transferLeadership(state: RaftState, to: NodeId): TransferResult {
  const { leadership, leaderId, configuration, timers } = state;
  if (leadership === undefined) {
    const rejection = { accepted: false, reason: 'not-leader' } as const;
    return leaderId === undefined ? rejection : { ...rejection, leaderId };
  }
  if (to === state.id) return { accepted: false, reason: 'already-leader', leaderId: state.id };
  if (!isMember(configuration, to)) return { accepted: false, reason: 'unknown-node' };
  if (!isVoter(configuration, to)) return { accepted: false, reason: 'learner' };
  // Repeating the request for the same target must not extend the time in which proposals are
  // rejected.
  if (leadership.transferee === to) return { accepted: true };
  leadership.transferee = to;
  endQuiescence(state);
  if (!leadership.isLeaving) leadership.transferStartedAt = timers.now;
  const peer = leadership.progress.get(to);
  if (peer !== undefined) {
    handleReachable(peer);
    scheduleRetry(state, peer);
    sendTimeoutNowIfCaughtUp(state, peer);
  }
  return { accepted: true };
}

/** Sums the payload bytes of the uncommitted entries that this leader appended in its term. */
function uncommittedBytes(
  { log, commitIndex }: RaftState,
  { termStartIndex }: LeaderState,
): number {
  return bytesBetween(log, Math.max(commitIndex, termStartIndex), log.lastIndex);
}

/**
 * Handles a heartbeat response, which shows that the peer is reachable and still follows this
 * leader. It counts toward the read lease and toward the pending ReadIndex request.
 */
export function handleHeartbeatResponse(
  state: RaftState,
  message: MessageOf<'heartbeat-response'>,
): void {
  const peer = recordPeerContact(state, message.from);
  if (peer === undefined) return;
  peer.ackedSentAt = Math.max(peer.ackedSentAt, message.sentAt);
  peer.ackedReadId = Math.max(peer.ackedReadId, message.readId);
  handleReachable(peer);
  confirmReads(state);
}

/** Whether a quorum has responded within the minimum election timeout (CheckQuorum). */
export function hasRecentQuorumContact(
  { id, configuration, timers, options }: RaftState,
  leadership: LeaderState,
): boolean {
  const lastContactAt = quorumValue(configuration, (voter) =>
    voter === id
      ? timers.now
      : (leadership.progress.get(voter)?.lastContactAt ?? Number.NEGATIVE_INFINITY),
  );
  return timers.now - lastContactAt < options.electionTicksMin;
}
