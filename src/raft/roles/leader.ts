/**
 * Leader: takes proposals, replicates, confirms reads, hands over, and resigns when its quorum is
 * gone.
 */
import { isMember, isVoter } from '../configuration.js';
import { append, bytesBetween, lastIndex } from '../log.js';
import type { MessageOf, NodeId } from '../message.js';
import { endQuiescence, isAnnouncementDue } from '../quiescence.js';
import { quorumValue } from '../quorum.js';
import { confirmReads } from '../reads/read-index.js';
import type { ProposeResult, TransferResult } from '../ready.js';
import { handleReachable, orderTakeover, sendHeartbeat } from '../replication.js';
import { scheduleRetry } from '../retransmission.js';
import { type LeaderState, type RaftState, recordPeerContact } from '../state.js';
import { becomeFollower } from './transition.js';

/** Time passes for a leader. */
export function tickLeader(state: RaftState, leadership: LeaderState): void {
  const { timers, options } = state;
  if (options.checkQuorum && !hasRecentQuorumContact(state, leadership)) {
    // Dissertation 6.2: clients of a leader without quorum would wait for nothing.
    becomeFollower(state, state.currentTerm);
    return;
  }
  if (timers.now - leadership.transferStartedAt >= options.electionTicksMin) {
    leadership.transferee = undefined;
  }
  const announces = isAnnouncementDue(state, leadership);
  if (announces) leadership.announcedAt = timers.leaseNow;
  const isHeartbeatDue = announces || timers.now - timers.heartbeatSentAt >= options.heartbeatTicks;
  if (isHeartbeatDue) {
    timers.heartbeatSentAt = timers.now;
    leadership.catchUpIndex = leadership.heartbeatCommitIndex;
    leadership.heartbeatCommitIndex = state.commitIndex;
  }
  for (const peer of leadership.progress.values()) {
    if (isHeartbeatDue) scheduleRetry(state, peer);
    const isCommitUnsent = peer.commitSent < Math.min(peer.matchIndex, state.commitIndex);
    if (isHeartbeatDue || isCommitUnsent) sendHeartbeat(state, peer);
  }
}

/** Appends a command to the log of this leader. */
export function propose(state: RaftState, payload: Uint8Array): ProposeResult {
  const { leadership, leaderId, log, options, currentTerm } = state;
  if (leadership === undefined) {
    const refusal = { accepted: false, reason: 'not-leader' } as const;
    return leaderId === undefined ? refusal : { ...refusal, leaderId };
  }
  const { transferee } = leadership;
  if (transferee !== undefined) {
    return { accepted: false, reason: 'transferring', leaderId: transferee };
  }
  const byteLength = payload.length;
  // With nothing uncommitted any size is accepted: what is above the limit would never fit.
  const held = uncommittedBytes(state, leadership);
  if (held > 0 && byteLength > 0 && held + byteLength > options.uncommittedBytesMax) {
    return { accepted: false, reason: 'uncommitted-limit', leaderId: state.id };
  }
  const index = lastIndex(log) + 1;
  append(log, { index, term: currentTerm, kind: 'command', byteLength }, payload);
  return { accepted: true, index, term: currentTerm };
}

/** Hands the leadership over once the target has everything; gives up after electionTicksMin. */
export function transferLeadership(state: RaftState, to: NodeId): TransferResult {
  const { leadership, leaderId, configuration, timers } = state;
  if (leadership === undefined) {
    const refusal = { accepted: false, reason: 'not-leader' } as const;
    return leaderId === undefined ? refusal : { ...refusal, leaderId };
  }
  if (to === state.id) return { accepted: false, reason: 'already-leader', leaderId: state.id };
  if (!isMember(configuration, to)) return { accepted: false, reason: 'unknown-node' };
  if (!isVoter(configuration, to)) return { accepted: false, reason: 'learner' };
  // Asking again for the same target must not extend the time in which proposals are refused.
  if (leadership.transferee === to) return { accepted: true };
  leadership.transferee = to;
  endQuiescence(state);
  if (!leadership.isLeaving) leadership.transferStartedAt = timers.now;
  const peer = leadership.progress.get(to);
  if (peer !== undefined) {
    handleReachable(peer);
    scheduleRetry(state, peer);
    orderTakeover(state, peer);
  }
  return { accepted: true };
}

/** Payload bytes of the entries that this leader appended and could not commit yet. */
function uncommittedBytes(
  { log, commitIndex }: RaftState,
  { termStartIndex }: LeaderState,
): number {
  return bytesBetween(log, Math.max(commitIndex, termStartIndex), lastIndex(log));
}

/** A peer has answered a heartbeat: it lives, and confirms what the heartbeat asked. */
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

/** True when a quorum was heard within the shortest election timeout (CheckQuorum). */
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
