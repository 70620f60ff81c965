/**
 * InstallSnapshot (§7): how a follower catches up whose entries the leader no longer has.
 *
 *     leader                                   follower
 *       ── part, offset 0 ──────────────────>    stores it
 *       <──────────── next part from 262,144 ──
 *       ── part, offset 262,144, the last ──>    installs it: log, state, then
 *       <──────────── append success, matchIndex = snapshotIndex ──
 *
 * One part is under way at a time: a slow follower is not flooded, and heartbeats have a lane of
 * their own. The follower says where it wants to go on, so a transfer survives lost messages. From
 * another leader it begins anew: two nodes may write the same state in different bytes.
 */
import { assert } from './assert.js';
import type { RaftMembership } from './configuration.js';
import { restoreLog } from './log.js';
import { adoptConfiguration } from './membership/adoption.js';
import type { MessageOf } from './message.js';
import { acknowledge, send, sendAfterDurable } from './outbox.js';
import { becomeProbe, type Progress } from './progress.js';
import {
  type RaftState,
  recordPeerContact,
  type SavedSnapshot,
  type SnapshotPosition,
  savedSnapshot,
} from './state.js';

/** The leader has forgotten what the peer needs: it gets the snapshot instead. */
export function offerSnapshot(peer: Progress, { index, term, membership }: SavedSnapshot): void {
  peer.state = 'snapshot';
  peer.retry = 'none';
  peer.probeSent = false;
  peer.transfer = { index, term, membership, offset: 0, isSent: false, sentAt: 0 };
}

/** Sends the part that the peer waits for; the caller puts the bytes in. */
export function sendSnapshotPart(state: RaftState, peer: Progress): void {
  const { transfer } = peer;
  assert(transfer !== undefined, 'a peer that gets a snapshot has a transfer');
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

/** The follower says where it wants to go on. */
export function handleSnapshotResponse(
  state: RaftState,
  message: MessageOf<'install-snapshot-response'>,
): void {
  const transfer = recordPeerContact(state, message.from)?.transfer;
  const { snapshotIndex, snapshotTerm, nextOffset } = message;
  if (transfer?.index !== snapshotIndex || transfer.term !== snapshotTerm) return;
  // A doubled answer must not start a second stream of parts beside the first.
  if (nextOffset === transfer.offset) return;
  transfer.offset = nextOffset;
  transfer.isSent = false;
}

/**
 * Finds out whether an overdue part was lost or is still crossing a slow link. An empty
 * AppendEntries arrives after the part, and the peer rejects it unless the snapshot is installed.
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
 * Handles a rejected AppendEntries during a transfer. If the current part is overdue, it counts as
 * lost. Otherwise the rejected message was sent before the part, which is yet to arrive.
 */
export function handleMissingSnapshot(state: RaftState, { transfer }: Progress): void {
  if (transfer === undefined) return;
  if (isOverdue(state, transfer.sentAt)) transfer.isSent = false;
  else transfer.sentAt = state.timers.now;
}

function isOverdue({ timers, options }: RaftState, sentAt: number): boolean {
  return timers.now - sentAt >= options.electionTicksMin;
}

/** The caller has this snapshot no longer: begins again with the newest. */
export function restartTransfer(state: RaftState, peer: Progress): void {
  if (peer.state !== 'snapshot') return;
  if (peer.transfer?.index === state.snapshot.index) {
    becomeProbe(peer);
    peer.probeSent = true;
    peer.isUnreachable = true;
    return;
  }
  offerSnapshot(peer, state.snapshot);
}

/**
 * The oldest snapshot under way to a peer that lives. One that is not heard of gets no part either,
 * and nothing is kept for it.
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

/** The follower's side of a part. */
export function handleInstallSnapshot(
  state: RaftState,
  message: MessageOf<'install-snapshot'>,
): void {
  const { snapshotIndex, snapshotTerm, offset } = message;
  if (snapshotIndex <= state.commitIndex) {
    // This node has all of it already: the leader goes on with entries.
    const { commitIndex } = state;
    acknowledge(state, message.from, { matchIndex: commitIndex, prevLogIndex: commitIndex });
    return;
  }
  const known = state.incoming;
  const isSame =
    known?.from === message.from && known.index === snapshotIndex && known.term === snapshotTerm;
  const nextOffset = isSame ? known.nextOffset : 0;
  if (offset !== nextOffset) {
    askForPart(state, message, nextOffset);
    return;
  }
  // If two snapshots arrive before the caller takes one, the last to arrive counts.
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
  if (!message.isLast) askForPart(state, message, end);
}

/**
 * Forgets a snapshot when the entries that it stands for were committed before it was complete: to
 * install it would take the state back.
 */
export function forgetOvertaken(state: RaftState): void {
  const { incoming, outbox, commitIndex } = state;
  if (outbox.snapshotParts.length === 0) return;
  outbox.snapshotParts = outbox.snapshotParts.filter((part) => part.snapshotIndex > commitIndex);
  if (incoming !== undefined && incoming.index <= commitIndex) state.incoming = undefined;
}

/** The caller has stored the whole snapshot and put its state in the place of the old one. */
export function completeInstall(
  state: RaftState,
  { index, term }: SnapshotPosition,
  membership: RaftMembership | undefined,
): void {
  const { incoming } = state;
  assert(index > state.commitIndex, 'an installed snapshot is ahead of what is committed here');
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

/** What was received could not be installed: the transfer begins again when the leader asks. */
export function refuseInstall(state: RaftState): void {
  state.incoming = undefined;
}

/** Tells the leader where the next part of its snapshot is to begin. */
export function askForPart(
  state: RaftState,
  { from, snapshotIndex, snapshotTerm }: MessageOf<'install-snapshot'>,
  nextOffset: number,
): void {
  const kind = 'install-snapshot-response';
  sendAfterDurable(state, from, { kind, snapshotIndex, snapshotTerm, nextOffset });
}
