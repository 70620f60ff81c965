/**
 * The Raft core's ReadIndex protocol (dissertation 6.4), which provides linearizable reads without
 * writing to the log. For each read, it finds an index that the node must apply before serving the
 * read.
 *
 * Reads wait in a queue and are confirmed in batches, with one request in flight at a time:
 *
 * - A leader records its commit index, then checks that it is still the leader. Its heartbeats
 *   carry the request's id, and the reads are confirmed once a quorum has echoed that id.
 * - Any other node sends the request to the leader, which queues it like a read of its own.
 *
 * Reads and requests take their ids from the same sequence, so a request covers exactly the reads
 * with lower ids:
 *
 *     id      1     2     3         4     5     6
 *             read  read  request   read  read  request
 *
 * Here, the response to request 3 completes reads 1 and 2. Reads 4 and 5 arrived while it was in
 * flight, and must wait for request 6: a heartbeat sent before a read began does not prove that the
 * leader was still current at the time of that read. The outcomes reach the caller in `Ready.reads`
 * and `Ready.readsAborted`.
 */
import { votersOf } from '../configuration.ts';
import type { MessageOf, NodeId } from '../message.ts';
import { send } from '../outbox.ts';
import { quorumValue } from '../quorum.ts';
import type { ReadIndexResult } from '../ready.ts';
import { sendHeartbeat } from '../replication.ts';
import { chooseSpares, isSpare } from '../spare-peers.ts';
import { advanceCommitTo, type RaftState } from '../state.ts';

/**
 * Queues a read for a local client and returns its id. `sendReadRequest` sends the request later.
 */
export function queueRead(state: RaftState): ReadIndexResult {
  const { reads, options, leaderId } = state;
  if (leaderId === undefined) return { accepted: false, reason: 'no-leader' };
  if (reads.waiting.length >= options.readsMax) return { accepted: false, reason: 'reads-limit' };
  const readId = allocateReadId(state);
  reads.waiting.push({ readId, minRequestId: readId, from: undefined });
  return { accepted: true, readId };
}

/**
 * Handles a follower's ReadIndex request: queues it on a leader with capacity, or else rejects it.
 */
export function handleReadIndex(state: RaftState, { from, readId }: MessageOf<'read-index'>): void {
  const { reads, options, leadership } = state;
  // A follower's new request also covers the reads of its earlier one. Drop the earlier request,
  // unless the leader's pending request is already confirming it.
  const older = reads.waiting.findIndex(
    (read) => read.from === from && read.minRequestId > reads.pendingReadId,
  );
  if (older >= 0) reads.waiting.splice(older, 1);
  if (leadership === undefined || reads.waiting.length >= options.readsMax) {
    rejectRead(state, { from, readId });
  } else {
    reads.waiting.push({ readId, minRequestId: state.nextReadId, from });
  }
}

/** Rejects another node's ReadIndex request. */
export function rejectRead(state: RaftState, read: FollowerRead): void {
  respond(state, read, undefined);
}

/** Whether reads are waiting and a new ReadIndex request can be sent for them now. */
export function isReadRequestDue({ reads, leadership, leaderId, commitIndex }: RaftState): boolean {
  if (reads.pendingReadId > 0 || reads.waiting.length === 0) return false;
  // §8: a leader's commit index may be stale until it has committed an entry of its own term.
  if (leadership !== undefined) return commitIndex >= leadership.termStartIndex;
  return leaderId !== undefined;
}

/**
 * Sends one request on behalf of all waiting reads, if one is due. A leader sends heartbeats to the
 * voters, and any other node sends a `read-index` message to the leader. A spare voter gets its
 * heartbeat only if the request is still pending at the next tick.
 */
export function sendReadRequest(state: RaftState): void {
  if (!isReadRequestDue(state)) return;
  const { reads, leadership, leaderId, timers, configuration } = state;
  reads.pendingReadId = allocateReadId(state);
  reads.requestedAt = timers.now;
  reads.index = state.commitIndex;
  if (leadership !== undefined) {
    for (const voter of votersOf(configuration)) {
      const peer = leadership.progress.get(voter);
      if (peer === undefined) continue;
      if (isSpare(peer)) peer.skippedReadId = reads.pendingReadId;
      else sendHeartbeat(state, peer);
    }
    confirmReads(state);
  } else if (leaderId !== undefined) {
    send(state, leaderId, { kind: 'read-index', readId: reads.pendingReadId });
  }
}

/** Leader: completes the reads covered by the newest request that a quorum has acknowledged. */
export function confirmReads(state: RaftState): void {
  const { reads, leadership, configuration, id } = state;
  if (leadership === undefined || reads.pendingReadId === 0) return;
  const confirmedId = quorumValue(configuration, (voter) =>
    voter === id ? reads.pendingReadId : (leadership.progress.get(voter)?.ackedReadId ?? 0),
  );
  // Without writes, reads show who is quick. A peer that lacks entries must not pass for quick.
  if (confirmedId === reads.pendingReadId && state.replicatedByAll >= state.commitIndex)
    chooseSpares(state, leadership, 'ackedReadId', confirmedId);
  completeReads(state, confirmedId, reads.index);
}

/**
 * Follower: handles the leader's response. A response to an earlier attempt is still valid for the
 * reads that were queued before that attempt.
 */
export function handleReadIndexResponse(
  state: RaftState,
  { readId, readIndex, leaderCommit, refused }: MessageOf<'read-index-response'>,
): void {
  if (state.leadership !== undefined) return;
  // Ignore an id that this run has not issued. An earlier run of this node may have had a higher
  // `incarnation`, and thus higher ids, so a response to it would complete every waiting read.
  if (readId >= state.nextReadId) return;
  completeReads(state, readId, refused ? undefined : readIndex);
  // The read index is committed too. It can exceed `leaderCommit`, because the leader may not know
  // yet that this node has the entry.
  advanceCommitTo(state, Math.max(leaderCommit, readIndex));
}

/** Follower: gives up on a request after one heartbeat interval, so that a new one is sent. */
export function expireOverdueReadRequest({ reads, timers, options }: RaftState): void {
  if (timers.now - reads.requestedAt >= options.heartbeatTicks) reads.pendingReadId = 0;
}

/** Aborts all waiting reads, because this node has stepped down or lost its leader. */
export function abortReads(state: RaftState): void {
  completeReads(state, Number.POSITIVE_INFINITY, undefined);
}

/**
 * Completes the reads that the request `requestId` covers. They are confirmed at `index`, or
 * aborted if it is undefined.
 */
function completeReads(state: RaftState, requestId: number, index: number | undefined): void {
  const { reads, outbox } = state;
  const left = reads.waiting.findIndex(({ minRequestId }) => minRequestId > requestId);
  const completed = reads.waiting.splice(0, left < 0 ? reads.waiting.length : left);
  if (completed.length > 0) reads.pendingReadId = 0;
  for (const { readId, from } of completed) {
    if (from !== undefined) respond(state, { readId, from }, index);
    else if (index === undefined) outbox.readsAborted.push(readId);
    else outbox.reads.push({ readId, index });
  }
}

interface FollowerRead {
  readonly readId: number;
  readonly from: NodeId;
}

/** Responds to a follower's ReadIndex request. An undefined `index` rejects it. */
function respond(
  state: RaftState,
  { readId, from }: FollowerRead,
  index: number | undefined,
): void {
  const refused = index === undefined;
  const peer = state.leadership?.progress.get(from);
  // A spare follower can serve its reads only once it has the entries.
  if (peer !== undefined && !refused) peer.dueThrough = Math.max(peer.dueThrough, index);
  const matchIndex = peer?.matchIndex ?? 0;
  const leaderCommit = refused ? 0 : Math.min(matchIndex, state.commitIndex);
  const kind = 'read-index-response';
  send(state, from, { kind, readId, readIndex: index ?? 0, leaderCommit, refused });
}

function allocateReadId(state: RaftState): number {
  const readId = state.nextReadId;
  state.nextReadId += 1;
  return readId;
}
