/**
 * The leader's side of Raft log replication (§5.3): sends AppendEntries and heartbeats, handles the
 * AppendEntries responses, and advances the commit index. The follower's side is in
 * `roles/follower.ts`.
 *
 * Each peer has a `Progress` (`progress.ts`). The leader first probes, one message at a time, for
 * the point where the peer's log matches its own. It then pipelines entries within a flow control
 * window. A rejection returns the peer to probing, and a peer that needs compacted entries is sent
 * a snapshot (`snapshot.ts`). Heartbeats are separate messages that carry no entries.
 *
 * "Sending" only queues a message for the caller's next `Ready` batch. An AppendEntries holds entry
 * headers, and the caller adds the payloads.
 */
import { assert } from './assert.ts';
import { headersFrom, type Log, lastPossibleMatch, type Position, termAt } from './log.ts';
import type { MessageOf, NodeId } from './message.ts';
import { send } from './outbox.ts';
import { becomeProbe, becomeReplicate, isSendDue, lastToSend, type Progress } from './progress.ts';
import { quorumValue } from './quorum.ts';
import { recordAcknowledgement, recordLoss } from './retransmission.ts';
import {
  handleRejectionDuringTransfer,
  sendSnapshotPart,
  startSnapshotTransfer,
} from './snapshot.ts';
import { chooseSpares, endSparing, isSpare } from './spare-peers.ts';
import { type LeaderState, type RaftState, recordPeerContact } from './state.ts';

/** Whether `sendAppends` has anything to send to any peer. */
export function areAppendsDue(state: RaftState, { progress }: LeaderState): boolean {
  for (const peer of progress.values()) {
    if (isSendDue(peer, state.log, state.options)) return true;
  }
  return false;
}

/**
 * Sends each peer as many entries as its window allows, or its next snapshot part. This runs once
 * per `ready()`, so that all proposals since the previous batch can share one message.
 */
export function sendAppends(state: RaftState, leadership: LeaderState): void {
  const { log, options } = state;
  for (const peer of leadership.progress.values()) {
    switchToSnapshotIfCompacted(state, peer);
    while (isSendDue(peer, log, options)) {
      // These messages restart the follower's election timer, which ends quiescence.
      leadership.quiescenceAnnouncedAt = undefined;
      if (peer.state === 'snapshot') sendSnapshotPart(state, peer);
      else sendAppend(state, peer);
    }
  }
}

/** Sends the peer one AppendEntries, with its next entries or the retry that is due. */
export function sendAppend(state: RaftState, peer: Progress): void {
  const { log, commitIndex, options } = state;
  const isProbe = peer.state === 'probe';
  const isResend = peer.retry === 'resend' && !isProbe && peer.matchIndex >= log.baseIndex;
  const prevLogIndex = isResend ? peer.matchIndex : peer.nextIndex - 1;
  const prevLogTerm = termAt(log, prevLogIndex);
  assert(
    prevLogTerm !== undefined,
    "A follower's nextIndex must be within the leader's log or directly after it.",
  );
  // A loss check (`retransmission.ts`) must not repeat the entries of an outstanding probe. In the
  // `replicate` state, it may carry new entries.
  const isEmpty = peer.retry === 'check' && isProbe && peer.probeSent;
  const last = isEmpty ? prevLogIndex : lastToSend(peer, log, options, prevLogIndex);
  // The message is built inline because `send` copies the fields, which would take longer than the
  // rest of this function.
  state.outbox.messages.push({
    kind: 'append-entries',
    from: state.id,
    to: peer.id,
    term: state.currentTerm,
    prevLogIndex,
    prevLogTerm,
    entries: headersFrom(log, prevLogIndex + 1, last),
    leaderCommit: commitIndex,
    replicatedByAll: state.replicatedByAll,
  });
  peer.retry = 'none';
  peer.commitSent = Math.max(peer.commitSent, Math.min(commitIndex, last));
  if (isProbe) peer.probeSent = true;
  else peer.nextIndex = Math.max(peer.nextIndex, last + 1);
}

/**
 * Sends a heartbeat, which carries the commit index and the id of the pending ReadIndex request.
 */
export function sendHeartbeat(state: RaftState, peer: Progress): void {
  // Cap the commit index at `matchIndex`. A heartbeat does not check the follower's log, which may
  // differ from the leader's beyond that point.
  const leaderCommit = Math.min(peer.matchIndex, state.commitIndex);
  peer.commitSent = Math.max(peer.commitSent, leaderCommit);
  peer.skippedReadId = 0;
  send(state, peer.id, {
    kind: 'heartbeat',
    leaderCommit,
    replicatedByAll: state.replicatedByAll,
    readId: state.reads.pendingReadId,
    sentAt: state.timers.leaseNow,
    isResting: state.leadership?.quiescenceAnnouncedAt !== undefined,
  });
}

/**
 * Handles an AppendEntries response: records the peer's progress, or backs up after a rejection.
 */
export function handleAppendResponse(
  state: RaftState,
  message: MessageOf<'append-entries-response'>,
): void {
  const peer = recordPeerContact(state, message.from);
  if (peer === undefined || state.leadership === undefined) return;
  // Any AppendEntries, even a delayed or duplicated one, has restarted the follower's election
  // timer, so quiescence has to be announced again.
  state.leadership.quiescenceAnnouncedAt = undefined;
  if (message.success) handleAppendSuccess(state, state.leadership, peer, message);
  else handleAppendRejection(state, peer, message);
}

/** Resumes replication to a peer that was marked unreachable. */
export function handleReachable(peer: Progress): void {
  if (!peer.isUnreachable) return;
  peer.isUnreachable = false;
  peer.probeSent = false;
}

/** Pauses replication to a peer after a failed send, until it responds to a heartbeat. */
export function handleUnreachable(leadership: LeaderState, id: NodeId): void {
  const peer = leadership.progress.get(id);
  if (peer === undefined) return;
  if (!isSpare(peer)) endSparing(leadership);
  // An unsent snapshot part is treated like a lost one, and is resent when it becomes overdue.
  if (peer.state === 'snapshot') return;
  if (peer.state === 'replicate') becomeProbe(peer);
  peer.probeSent = true;
  peer.isUnreachable = true;
  peer.retry = 'none';
}

/**
 * On a leader, advances the commit index to the highest entry of the current term that is durable
 * on a quorum. Also advances `replicatedByAll`, the index that is durable on every member.
 */
export function advanceCommit(state: RaftState, leadership: LeaderState): void {
  const { log, configuration, id } = state;
  const { progress } = leadership;
  const index = quorumValue(configuration, (voter) =>
    // As on any other node, the leader's own entries count only once they are durable.
    voter === id ? log.stableIndex : (progress.get(voter)?.matchIndex ?? 0),
  );
  // §5.4.2: only entries from the current term are committed by counting replicas.
  if (index > state.commitIndex && termAt(log, index) === state.currentTerm) {
    state.commitIndex = index;
    chooseSpares(state, leadership, 'matchIndex', index);
  }
  let stored = log.stableIndex;
  for (const { matchIndex } of progress.values()) stored = Math.min(stored, matchIndex);
  state.replicatedByAll = Math.max(state.replicatedByAll, stored);
}

/** Handles a successful response: advances the peer's `matchIndex`, and then the commit index. */
function handleAppendSuccess(
  state: RaftState,
  leadership: LeaderState,
  peer: Progress,
  message: MessageOf<'append-entries-response'>,
): void {
  const { matchIndex } = message;
  assert(
    matchIndex <= state.log.lastIndex,
    "A follower must not acknowledge an index beyond the end of the leader's log.",
    'peer',
  );
  const hasAdvanced = matchIndex > peer.matchIndex;
  recordAcknowledgement(peer, message);
  // Ignore a stale acknowledgement, which was delayed or duplicated.
  if (matchIndex < peer.matchIndex) return;
  peer.matchIndex = matchIndex;
  peer.nextIndex = Math.max(peer.nextIndex, matchIndex + 1);
  // Only an acknowledgement that reaches the snapshot's index ends a snapshot transfer. If the log
  // has been compacted beyond that snapshot in the meantime, the peer is sent a newer one next.
  const isInstalled = matchIndex >= (peer.transfer?.index ?? Number.POSITIVE_INFINITY);
  if (peer.state === 'probe' || isInstalled) becomeReplicate(peer);
  if (!hasAdvanced) return;
  advanceCommit(state, leadership);
  sendTimeoutNowIfCaughtUp(state, peer);
}

/**
 * Handles a rejection, which means that the peer lacks the entry at `prevLogIndex` or has a
 * different one. Moves `nextIndex` back, skipping whole terms where possible (§5.3).
 */
function handleAppendRejection(
  state: RaftState,
  peer: Progress,
  message: MessageOf<'append-entries-response'>,
): void {
  const { log } = state;
  if (peer.state === 'snapshot') {
    handleRejectionDuringTransfer(state, peer);
    return;
  }
  if (peer.state === 'replicate') {
    // The logs are known to match up to matchIndex, so a rejection at or below it is stale.
    if (message.prevLogIndex <= peer.matchIndex) return;
    recordLoss(peer);
    becomeProbe(peer);
    return;
  }
  // Ignore a rejection of anything but the current probe.
  if (message.prevLogIndex !== peer.nextIndex - 1) return;
  const { conflictIndex, conflictTerm = Number.POSITIVE_INFINITY, prevLogIndex } = message;
  const hint = matchHint(log, { index: conflictIndex ?? prevLogIndex - 1, term: conflictTerm });
  // Regardless of the hint, move back by at least one entry, but never to `matchIndex` or below.
  peer.nextIndex = Math.max(Math.min(hint + 1, prevLogIndex), peer.matchIndex + 1);
  peer.probeSent = false;
  switchToSnapshotIfCompacted(state, peer);
}

/**
 * Returns the last index at which the logs may match, refining the follower's hint with the
 * leader's log. A hint below `baseIndex` cannot be checked here, so it is used as it is.
 */
function matchHint(log: Log, conflict: Position): number {
  return conflict.index < log.baseIndex ? conflict.index : lastPossibleMatch(log, conflict).index;
}

/** Switches the peer to a snapshot transfer if the entries that it needs were compacted (§7). */
function switchToSnapshotIfCompacted({ log, snapshot }: RaftState, peer: Progress): void {
  if (peer.state === 'snapshot' || peer.nextIndex > log.baseIndex) return;
  startSnapshotTransfer(peer, snapshot);
}

/**
 * Sends TimeoutNow if the peer is the target of a leadership transfer and has the leader's whole
 * log (dissertation 3.10).
 */
export function sendTimeoutNowIfCaughtUp(state: RaftState, peer: Progress): void {
  const { leadership, log } = state;
  if (leadership?.transferee !== peer.id || peer.matchIndex !== log.lastIndex) return;
  // A leader that has lost its vote in a membership change sends TimeoutNow when it steps down.
  if (leadership.isLeaving) return;
  leadership.isLeaseForfeited = true;
  send(state, peer.id, { kind: 'timeout-now' });
}
