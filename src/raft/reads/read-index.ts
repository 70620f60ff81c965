/**
 * ReadIndex (dissertation 6.4): linearizable reads without a log entry.
 *
 * Reads wait in a queue, and one question at a time asks for all that wait. A leader asks the other
 * voters whether they still follow it: its heartbeats carry the number of the question, and answers
 * echo it. Any other node asks the leader, which puts the question into its own queue.
 *
 *     numbers     1     2     3          4     5     6
 *                 read  read  question   read  read  question
 *
 * Both draw their numbers from one sequence, so the answer to question 3 ends reads 1 and 2. A read
 * that comes while a question is under way waits for the next: a heartbeat that left before the
 * read proves nothing about it.
 */
import { votersOf } from '../configuration.js';
import type { MessageOf, NodeId } from '../message.js';
import { send } from '../outbox.js';
import { quorumValue } from '../quorum.js';
import type { ReadIndexResult } from '../ready.js';
import { sendHeartbeat } from '../replication.js';
import { advanceCommitTo, type RaftState } from '../state.js';

/** Registers a read of this node's own client. */
export function askReadIndex(state: RaftState): ReadIndexResult {
  const { reads, options, leaderId } = state;
  if (leaderId === undefined) return { accepted: false, reason: 'no-leader' };
  if (reads.waiting.length >= options.readsMax) return { accepted: false, reason: 'reads-limit' };
  const readId = drawReadId(state);
  reads.waiting.push({ readId, since: readId, from: undefined });
  return { accepted: true, readId };
}

/** A follower asks for its reads. */
export function handleReadIndex(state: RaftState, { from, readId }: MessageOf<'read-index'>): void {
  const { reads, options, leadership } = state;
  // What a follower still wants of an older request, its newer one asks for as well.
  const older = reads.waiting.findIndex(
    (read) => read.from === from && read.since > reads.pendingReadId,
  );
  if (older >= 0) reads.waiting.splice(older, 1);
  if (leadership === undefined || reads.waiting.length >= options.readsMax) {
    refuseRead(state, { from, readId });
  } else {
    reads.waiting.push({ readId, since: state.nextReadId, from });
  }
}

/** Tells an asker that nothing will come of its request here. */
export function refuseRead(state: RaftState, read: Asked): void {
  answer(state, read, undefined);
}

/** True when a question should be asked now. */
export function isReadRequestDue({ reads, leadership, leaderId, commitIndex }: RaftState): boolean {
  if (reads.pendingReadId > 0 || reads.waiting.length === 0) return false;
  // §8: before an entry of its own term is committed a leader does not know what is committed.
  if (leadership !== undefined) return commitIndex >= leadership.termStartIndex;
  return leaderId !== undefined;
}

/** Asks for all reads that wait, if a question is due. */
export function askForReads(state: RaftState): void {
  if (!isReadRequestDue(state)) return;
  const { reads, leadership, leaderId, timers, configuration } = state;
  reads.pendingReadId = drawReadId(state);
  reads.askedAt = timers.now;
  reads.index = state.commitIndex;
  if (leadership !== undefined) {
    for (const voter of votersOf(configuration)) {
      const peer = leadership.progress.get(voter);
      if (peer !== undefined) sendHeartbeat(state, peer);
    }
    confirmReads(state);
  } else if (leaderId !== undefined) {
    send(state, leaderId, { kind: 'read-index', readId: reads.pendingReadId });
  }
}

/** Leader: ends the reads whose question a quorum has answered. */
export function confirmReads(state: RaftState): void {
  const { reads, leadership, configuration, id } = state;
  if (leadership === undefined || reads.pendingReadId === 0) return;
  const answered = quorumValue(configuration, (voter) =>
    voter === id ? reads.pendingReadId : (leadership.progress.get(voter)?.ackedReadId ?? 0),
  );
  endReads(state, answered, reads.index);
}

/** The leader answered. An answer to an older copy of the question counts for what it asked. */
export function handleReadIndexResponse(
  state: RaftState,
  { readId, readIndex, leaderCommit, refused }: MessageOf<'read-index-response'>,
): void {
  if (state.leadership !== undefined) return;
  // An earlier run may have had a higher incarnation. Its answer would end every read of this one.
  if (readId >= state.nextReadId) return;
  endReads(state, readId, refused ? undefined : readIndex);
  // The index of a read is committed, too. The leader may not know yet that this node has it.
  advanceCommitTo(state, Math.max(leaderCommit, readIndex));
}

/** Not a leader: asks again when the answer is overdue. */
export function repeatOverdue({ reads, timers, options }: RaftState): void {
  if (timers.now - reads.askedAt >= options.heartbeatTicks) reads.pendingReadId = 0;
}

/** Nobody will answer: ends everything that waits here. */
export function abortReads(state: RaftState): void {
  endReads(state, Number.POSITIVE_INFINITY, undefined);
}

/** Ends the reads that a question has asked for, with the index to read at or without any. */
function endReads(state: RaftState, pendingReadId: number, index: number | undefined): void {
  const { reads, outbox } = state;
  const left = reads.waiting.findIndex(({ since }) => since > pendingReadId);
  const ended = reads.waiting.splice(0, left < 0 ? reads.waiting.length : left);
  if (ended.length > 0) reads.pendingReadId = 0;
  for (const { readId, from } of ended) {
    if (from !== undefined) answer(state, { readId, from }, index);
    else if (index === undefined) outbox.readsAborted.push(readId);
    else outbox.reads.push({ readId, index });
  }
}

interface Asked {
  readonly readId: number;
  readonly from: NodeId;
}

/** Answers a follower; without an index its request is refused. */
function answer(state: RaftState, { readId, from }: Asked, index: number | undefined): void {
  const refused = index === undefined;
  const matchIndex = state.leadership?.progress.get(from)?.matchIndex ?? 0;
  const leaderCommit = refused ? 0 : Math.min(matchIndex, state.commitIndex);
  const kind = 'read-index-response';
  send(state, from, { kind, readId, readIndex: index ?? 0, leaderCommit, refused });
}

function drawReadId(state: RaftState): number {
  const readId = state.nextReadId;
  state.nextReadId += 1;
  return readId;
}
