/**
 * Both sides of Raft's InstallSnapshot (§7), which brings a follower up to date when the leader has
 * compacted the entries that it needs. The Raft core only tracks the transfer. Its caller reads,
 * stores and loads the snapshot's bytes, and chooses the size of each part.
 *
 *     leader                                                  follower
 *       ── part at offset 0 ────────────────────────────────>   stores the part
 *       <──────────────────────────── nextOffset = 262,144 ──
 *       ── last part, at offset 262,144 ────────────────────>   installs it: log, then state
 *       <── AppendEntries success, matchIndex = snapshotIndex
 *
 * Only one part is in flight at a time, so a slow follower is not flooded. Heartbeats do not queue
 * behind the parts, because balsa's transport gives them a separate lane. Each response names the
 * offset that the follower needs next, so a transfer survives lost messages. A transfer restarts
 * from offset 0 if the leader changes, because two nodes may serialize the same state differently.
 */
import { assert } from './assert.ts';
import type { RaftMembership } from './configuration.ts';
import { restoreLog } from './log.ts';
import { adoptConfiguration } from './membership/adoption.ts';
import type { MessageOf } from './message.ts';
import { acknowledge, send, sendAfterDurable } from './outbox.ts';
import { becomeProbe, type Progress } from './progress.ts';
import {
  type RaftState,
  recordPeerContact,
  type SavedSnapshot,
  type SnapshotPosition,
  savedSnapshot,
} from './state.ts';

/** Leader: starts a snapshot transfer to a peer that needs compacted entries. */
export function startSnapshotTransfer(
  peer: Progress,
  { index, term, membership }: SavedSnapshot,
): void {
  peer.state = 'snapshot';
  peer.retry = 'none';
  peer.probeSent = false;
  peer.transfer = { index, term, membership, offset: 0, isSent: false, sentAt: 0 };
}

/** Leader: sends the part that the peer needs next. The caller adds the bytes to the message. */
export function sendSnapshotPart(state: RaftState, peer: Progress): void {
  const { transfer } = peer;
  assert(
    transfer !== undefined,
    'A snapshot transfer must be started before a part of it is sent.',
  );
  transfer.isSent = true;
  transfer.sentAt = state.timers.now;
  const { index: snapshotIndex, term: snapshotTerm, offset, membership } = transfer;
  send(state, peer.id, {
    kind: 'install-snapshot',
    snapshotIndex,
    snapshotTerm,
    offset,
    membership,
  });
}

/** Leader: continues the transfer from the offset that the follower requests. */
export function handleSnapshotResponse(
  state: RaftState,
  message: MessageOf<'install-snapshot-response'>,
): void {
  const transfer = recordPeerContact(state, message.from)?.transfer;
  const { snapshotIndex, snapshotTerm, nextOffset } = message;
  if (transfer?.index !== snapshotIndex || transfer.term !== snapshotTerm) return;
  // A duplicate response must not start a second stream of parts alongside the first.
  if (nextOffset === transfer.offset) return;
  transfer.offset = nextOffset;
  transfer.isSent = false;
}

/**
 * Leader: checks whether an overdue part was lost or is still crossing a slow link. The check is an
 * empty AppendEntries, which arrives after the part. The peer rejects it unless the snapshot is
 * installed.
 */
export function checkOverduePart(state: RaftState, { id, transfer }: Progress): void {
  if (transfer === undefined || !isOverdue(state, transfer.sentAt)) return;
  send(state, id, {
    kind: 'append-entries',
    prevLogIndex: transfer.index,
    prevLogTerm: transfer.term,
    entries: [],
    leaderCommit: state.commitIndex,
    replicatedByAll: state.replicatedByAll,
  });
}

/**
 * Leader: handles a rejected AppendEntries during a transfer. If the current part is overdue, it is
 * considered lost and is sent again. Otherwise the rejected message was sent before the part, which
 * has yet to arrive.
 */
export function handleRejectionDuringTransfer(state: RaftState, { transfer }: Progress): void {
  if (transfer === undefined) return;
  if (isOverdue(state, transfer.sentAt)) transfer.isSent = false;
  else transfer.sentAt = state.timers.now;
}

function isOverdue({ timers, options }: RaftState, sentAt: number): boolean {
  return timers.now - sentAt >= options.electionTicksMin;
}

/**
 * Leader: restarts a transfer with the newest snapshot, because the caller no longer has the one
 * being sent. If the missing snapshot is the newest, replication pauses until the peer next
 * responds to a heartbeat.
 */
export function restartTransfer(state: RaftState, peer: Progress): void {
  if (peer.state !== 'snapshot') return;
  if (peer.transfer?.index === state.snapshot.index) {
    becomeProbe(peer);
    peer.probeSent = true;
    peer.isUnreachable = true;
    return;
  }
  startSnapshotTransfer(peer, state.snapshot);
}

/**
 * Leader: returns the oldest snapshot that is being sent to a responsive peer, which the caller
 * must keep. A silent peer is sent no further parts, so nothing is kept for it.
 */
export function oldestTransfer(state: RaftState): SnapshotPosition | undefined {
  const { leadership, timers, options } = state;
  if (leadership === undefined) return undefined;
  let oldest: SnapshotPosition | undefined;
  for (const { transfer, lastContactAt } of leadership.progress.values()) {
    if (transfer === undefined || timers.now - lastContactAt > options.electionTicksMax) continue;
    if (oldest === undefined || transfer.index < oldest.index) oldest = transfer;
  }
  return oldest;
}

/**
 * Follower: handles a snapshot part. The expected part is passed to the caller in the next `Ready`.
 * For any other part, the response tells the leader which offset to send.
 */
export function handleInstallSnapshot(
  state: RaftState,
  message: MessageOf<'install-snapshot'>,
): void {
  const { snapshotIndex, snapshotTerm, offset } = message;
  if (snapshotIndex <= state.commitIndex) {
    // Everything in the snapshot is already committed here, so the leader can continue with
    // entries.
    const { commitIndex } = state;
    acknowledge(state, message.from, { matchIndex: commitIndex, prevLogIndex: commitIndex });
    return;
  }
  const known = state.incoming;
  const isSame =
    known?.from === message.from && known.index === snapshotIndex && known.term === snapshotTerm;
  const nextOffset = isSame ? known.nextOffset : 0;
  if (offset !== nextOffset) {
    requestSnapshotPart(state, message, nextOffset);
    return;
  }
  // A new snapshot replaces the parts of an earlier one that the caller has not taken yet.
  if (!isSame) state.outbox.snapshotParts = [];
  const end = offset + message.bytes.byteLength;
  state.incoming = {
    index: snapshotIndex,
    term: snapshotTerm,
    from: message.from,
    nextOffset: end,
    membership: message.membership,
  };
  state.outbox.snapshotParts.push(message);
  if (!message.isLast) requestSnapshotPart(state, message, end);
}

/**
 * Follower: drops the queued parts of a snapshot if the commit index has reached the snapshot's
 * index in the meantime. Installing it would roll the state machine back.
 */
export function dropObsoleteSnapshotParts(state: RaftState): void {
  const { incoming, outbox, commitIndex } = state;
  if (outbox.snapshotParts.length === 0) return;
  outbox.snapshotParts = outbox.snapshotParts.filter((part) => part.snapshotIndex > commitIndex);
  if (incoming !== undefined && incoming.index <= commitIndex) state.incoming = undefined;
}

/**
 * Follower: finishes an installation after the caller has stored the whole snapshot and loaded it
 * into the state machine. Updates the log and the membership, and acknowledges to the leader.
 */
export function completeInstall(
  state: RaftState,
  { index, term }: SnapshotPosition,
  membership: RaftMembership | undefined,
): void {
  const { incoming } = state;
  assert(
    index > state.commitIndex,
    "An installed snapshot must be ahead of the node's commit index.",
    'caller',
  );
  const received = incoming?.index === index ? incoming.membership : undefined;
  restoreLog(state.log, { index, term }, membership ?? received);
  adoptConfiguration(state);
  state.commitIndex = index;
  state.lastApplied = index;
  state.handed.commitIndex = index;
  state.verifiedIndex = Math.max(state.verifiedIndex, index);
  state.snapshot = savedSnapshot(state.log, { index, term });
  state.incoming = undefined;
  if (incoming !== undefined && state.leadership === undefined) {
    acknowledge(state, incoming.from, { matchIndex: index, prevLogIndex: index });
  }
}

/**
 * Follower: discards a snapshot that the caller could not install. When the leader next sends a
 * part, the transfer starts over.
 */
export function rejectInstall(state: RaftState): void {
  state.incoming = undefined;
}

/** Follower: responds to a snapshot part with the offset that the leader should send next. */
export function requestSnapshotPart(
  state: RaftState,
  { from, snapshotIndex, snapshotTerm }: MessageOf<'install-snapshot'>,
  nextOffset: number,
): void {
  const kind = 'install-snapshot-response';
  sendAfterDurable(state, from, { kind, snapshotIndex, snapshotTerm, nextOffset });
}
