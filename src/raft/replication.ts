/**
 * Replication, the leader's half: sends appends, takes their answers, moves the commit index.
 */
import { assert } from './assert.js';
import { headersFrom, type Log, lastIndex, lastNotAbove, type Position, termAt } from './log.js';
import type { MessageOf, NodeId } from './message.js';
import { send } from './outbox.js';
import { becomeProbe, becomeReplicate, isSendDue, lastToSend, type Progress } from './progress.js';
import { quorumValue } from './quorum.js';
import { recordAcknowledgement, recordLoss } from './retransmission.js';
import { handleMissingSnapshot, offerSnapshot, sendSnapshotPart } from './snapshot.js';
import { type LeaderState, type RaftState, recordPeerContact } from './state.js';

/** True when an AppendEntries could leave now. */
export function areAppendsDue(state: RaftState, { progress }: LeaderState): boolean {
  for (const peer of progress.values()) {
    if (isSendDue(peer, state.log, state.options)) return true;
  }
  return false;
}

/**
 * Sends every peer what its window allows. Called once per `ready()`, so all proposals of one drain
 * travel in one message.
 */
export function sendAppends(state: RaftState, leadership: LeaderState): void {
  const { log, options } = state;
  for (const peer of leadership.progress.values()) {
    startWithinLog(state, peer);
    while (isSendDue(peer, log, options)) {
      leadership.announcedAt = undefined;
      if (peer.state === 'snapshot') sendSnapshotPart(state, peer);
      else sendAppend(state, peer);
    }
  }
}

/** Sends the peer its next entries, or the retry that is due. */
export function sendAppend(state: RaftState, peer: Progress): void {
  const { log, commitIndex, options } = state;
  const isProbe = peer.state === 'probe';
  const isResend = peer.retry === 'resend' && !isProbe && peer.matchIndex >= log.baseIndex;
  const prevLogIndex = isResend ? peer.matchIndex : peer.nextIndex - 1;
  const prevLogTerm = termAt(log, prevLogIndex);
  assert(prevLogTerm !== undefined, 'nextIndex lies within the log or right after it');
  // A check must not repeat the entries of a probe. While replicating, it may carry new ones.
  const isEmpty = peer.retry === 'check' && isProbe && peer.probeSent;
  const last = isEmpty ? prevLogIndex : lastToSend(peer, log, options, prevLogIndex);
  // Written out: `send` copies the fields, which takes longer than all else here.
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

/** Sends a heartbeat, which carries the commit index and the id of the pending ReadIndex request. */
export function sendHeartbeat(state: RaftState, peer: Progress): void {
  // Never beyond matchIndex: a heartbeat proves nothing about what follows there.
  const leaderCommit = Math.min(peer.matchIndex, state.commitIndex);
  peer.commitSent = Math.max(peer.commitSent, leaderCommit);
  send(state, peer.id, {
    kind: 'heartbeat',
    leaderCommit,
    replicatedByAll: state.replicatedByAll,
    readId: state.reads.pendingReadId,
    sentAt: state.timers.leaseNow,
    isResting: state.leadership?.announcedAt !== undefined,
  });
}

/** A follower answered an append. */
export function handleAppendResponse(
  state: RaftState,
  message: MessageOf<'append-entries-response'>,
): void {
  const peer = recordPeerContact(state, message.from);
  if (peer === undefined || state.leadership === undefined) return;
  // Also an append that was late or doubled has started the timers of that follower.
  state.leadership.announcedAt = undefined;
  if (message.success) accept(state, peer, message);
  else backtrack(state, peer, message);
}

/** Resumes appends to a peer that was unreachable. */
export function handleReachable(peer: Progress): void {
  if (!peer.isUnreachable) return;
  peer.isUnreachable = false;
  peer.probeSent = false;
}

/** Pauses appends after a failed send, until the peer responds to a heartbeat. */
export function handleUnreachable(leadership: LeaderState, id: NodeId): void {
  const peer = leadership.progress.get(id);
  if (peer === undefined) return;
  // A part of a snapshot that was not sent counts as lost.
  if (peer.state === 'snapshot') return;
  if (peer.state === 'replicate') becomeProbe(peer);
  peer.probeSent = true;
  peer.isUnreachable = true;
  peer.retry = 'none';
}

/** Moves the commit index to what a quorum stores durably. */
export function advanceCommit(state: RaftState): void {
  const { log, configuration, id, leadership } = state;
  if (leadership === undefined) return;
  const { progress } = leadership;
  const index = quorumValue(configuration, (voter) =>
    // The own entries count once they are durable, like everybody's.
    voter === id ? log.stableIndex : (progress.get(voter)?.matchIndex ?? 0),
  );
  // §5.4.2: an entry of an older term is never committed by counting replicas.
  if (index > state.commitIndex && termAt(log, index) === state.currentTerm) {
    state.commitIndex = index;
  }
  let stored = log.stableIndex;
  for (const { matchIndex } of progress.values()) stored = Math.min(stored, matchIndex);
  state.replicatedByAll = Math.max(state.replicatedByAll, stored);
}

function accept(
  state: RaftState,
  peer: Progress,
  message: MessageOf<'append-entries-response'>,
): void {
  const { matchIndex } = message;
  assert(matchIndex <= lastIndex(state.log), 'a follower acknowledges only what this leader sent');
  const hasAdvanced = matchIndex > peer.matchIndex;
  recordAcknowledgement(peer, message);
  // A stale acknowledgement, delayed or doubled, changes nothing.
  if (matchIndex < peer.matchIndex) return;
  peer.matchIndex = matchIndex;
  peer.nextIndex = Math.max(peer.nextIndex, matchIndex + 1);
  // An old acknowledgement is no reason to give a transfer up. If the log was compacted beyond the
  // snapshot meanwhile, the next thing that the peer gets is a newer one.
  const isInstalled = matchIndex >= (peer.transfer?.index ?? Number.POSITIVE_INFINITY);
  if (peer.state === 'probe' || isInstalled) becomeReplicate(peer);
  if (!hasAdvanced) return;
  advanceCommit(state);
  orderTakeover(state, peer);
}

/** The peer's log differs at prevLogIndex: goes back by whole terms (§5.3). */
function backtrack(
  state: RaftState,
  peer: Progress,
  message: MessageOf<'append-entries-response'>,
): void {
  const { log } = state;
  if (peer.state === 'snapshot') {
    handleMissingSnapshot(state, peer);
    return;
  }
  if (peer.state === 'replicate') {
    // The logs are known to match up to matchIndex, so a rejection at or below it is stale.
    if (message.prevLogIndex <= peer.matchIndex) return;
    recordLoss(peer);
    becomeProbe(peer);
    return;
  }
  // Only the answer to the probe under way counts.
  if (message.prevLogIndex !== peer.nextIndex - 1) return;
  const { conflictIndex, conflictTerm = Number.POSITIVE_INFINITY, prevLogIndex } = message;
  const hint = agreementHint(log, { index: conflictIndex ?? prevLogIndex - 1, term: conflictTerm });
  // Whatever the hint says: at least one step back, and never below what is verified.
  peer.nextIndex = Math.max(Math.min(hint + 1, prevLogIndex), peer.matchIndex + 1);
  peer.probeSent = false;
  startWithinLog(state, peer);
}

/** Where the logs may agree, judged by the own log. Before its start only the peer can tell. */
function agreementHint(log: Log, conflict: Position): number {
  return conflict.index < log.baseIndex ? conflict.index : lastNotAbove(log, conflict).index;
}

/** The log begins after what the peer needs: it gets the snapshot that stands for the rest (§7). */
function startWithinLog({ log, snapshot }: RaftState, peer: Progress): void {
  if (peer.state === 'snapshot' || peer.nextIndex > log.baseIndex) return;
  offerSnapshot(peer, snapshot);
}

/** The chosen successor has everything: tells it to campaign (dissertation 3.10). */
export function orderTakeover(state: RaftState, peer: Progress): void {
  const { leadership, log } = state;
  if (leadership?.transferee !== peer.id || peer.matchIndex !== lastIndex(log)) return;
  // A leader that leaves gives the order when it steps down.
  if (leadership.isLeaving) return;
  leadership.isLeaseForfeited = true;
  send(state, peer.id, { kind: 'timeout-now' });
}
