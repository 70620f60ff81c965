/**
 * The two ends of the Raft core's exchange with its caller: building a `Ready`, and processing the
 * report that it has been persisted. These functions implement `Raft.hasReady`, `Raft.ready` and
 * `Raft.durable`.
 *
 * The core does no I/O. Instead, `takeReady` collects all pending work (entries and hard state to
 * persist, messages to send, the commit index, finished reads) into one numbered batch, the
 * `Ready`. The caller may have several batches on their way to disk, so `state.handed` tracks what
 * has been handed out and which of those writes are outstanding. When `confirmDurable` learns that
 * a write has completed, it counts the node's own vote and its own copy of the entries.
 */

import { takeNewEntries, termAt } from './log.ts';
import { advanceChange, isChangeDue } from './membership/reconfiguration.ts';
import { isReadRequestDue, sendReadRequest } from './reads/read-index.ts';
import type { Leadership, Ready } from './ready.ts';
import { advanceCommit, areAppendsDue, sendAppends } from './replication.ts';
import { recordOwnVote } from './roles/candidate.ts';
import { dropObsoleteSnapshotParts } from './snapshot.ts';
import { createOutbox, hardStateOf, type RaftState } from './state.ts';

/** Whether there is pending work, that is, whether `takeReady` would return a non-empty batch. */
export function isReadyDue(state: RaftState): boolean {
  return state.commitIndex > state.handed.commitIndex || isOutputDue(state);
}

/** Like `isReadyDue`, except that a new commit index alone does not count. */
export function isOutputDue(state: RaftState): boolean {
  const { outbox, handed, log, leadership, reads } = state;
  return (
    log.untaken.length > 0 ||
    outbox.messages.length > 0 ||
    outbox.messagesAfterDurable.length > 0 ||
    outbox.snapshotParts.length > 0 ||
    outbox.reads.length > 0 ||
    outbox.readsAborted.length > 0 ||
    isHardStateNew(state) ||
    isLeadershipNew(state) ||
    state.membership !== handed.membership ||
    (reads.waiting.length > 0 && isReadRequestDue(state)) ||
    (leadership !== undefined && areAppendsDue(state, leadership)) ||
    (leadership?.isChanging === true && isChangeDue(state, leadership))
  );
}

/**
 * Returns all pending work as the next `Ready`, and records it as handed out.
 *
 * Work that benefits from batching is generated here rather than when it was requested: the next
 * step of a membership change, the ReadIndex request for all waiting reads, and AppendEntries.
 */
export function takeReady(state: RaftState): Ready {
  if (state.leadership?.isChanging && isChangeDue(state, state.leadership)) {
    advanceChange(state, state.leadership);
  }
  if (state.reads.waiting.length > 0) sendReadRequest(state);
  if (state.leadership !== undefined) sendAppends(state, state.leadership);
  if (state.outbox.snapshotParts.length > 0) dropObsoleteSnapshotParts(state);
  const { outbox, handed } = state;
  const hardState = isHardStateNew(state) ? hardStateOf(state) : undefined;
  const leadership = isLeadershipNew(state) ? leadershipOf(state) : undefined;
  const membership = state.membership === handed.membership ? undefined : state.membership;
  const entries = takeNewEntries(state.log);
  state.outbox = createOutbox();
  handed.batch += 1;
  handed.commitIndex = state.commitIndex;
  handed.membership = state.membership;
  if (hardState !== undefined) handed.hardState = hardState;
  if (leadership !== undefined) handed.leadership = leadership;
  if (hardState !== undefined || entries.length > 0) {
    handed.writes.push({ batch: handed.batch, firstIndex: entries[0]?.index, hardState });
  }
  // The common case is a plain object literal because spreading is slow, and every client write
  // takes several batches.
  const ready: Ready = {
    batch: handed.batch,
    entries,
    messages: outbox.messages,
    messagesAfterDurable: outbox.messagesAfterDurable,
    snapshotParts: outbox.snapshotParts,
    reads: outbox.reads,
    readsAborted: outbox.readsAborted,
    commitIndex: state.commitIndex,
  };
  if (hardState === undefined && leadership === undefined && membership === undefined) return ready;
  return {
    ...ready,
    ...(hardState && { hardState }),
    ...(leadership && { leadership }),
    ...(membership && { membership }),
  };
}

/**
 * The caller's report that all batches up to `batch`, and the log up to entry (`index`, `term`),
 * are on stable storage.
 */
export interface DurableReport {
  readonly index: number;
  readonly term: number;
  readonly batch: number;
}

/**
 * Records what is now on stable storage, then does what was waiting for it: a candidate counts its
 * own vote, and a leader advances its commit index.
 */
export function confirmDurable(state: RaftState, { index, term, batch }: DurableReport): void {
  const { handed, log } = state;
  const { writes } = handed;
  while (writes[0] !== undefined && writes[0].batch <= batch) {
    handed.durableHardState = writes[0].hardState ?? handed.durableHardState;
    writes.shift();
  }
  // If the log has a different term at `index`, the persisted entry has been replaced since, and
  // the report says nothing about the current log. A matching term is not sufficient either: an
  // entry can be replaced and then restored (A, B, A), with those rewrites still pending. The
  // stable index therefore stays below any entry that is in an outstanding write or not yet handed
  // out.
  if (termAt(log, index) === term) {
    let stable = Math.min(index, log.untakenIndex - 1);
    for (const { firstIndex } of writes) {
      if (firstIndex !== undefined) stable = Math.min(stable, firstIndex - 1);
    }
    log.stableIndex = Math.max(log.stableIndex, stable);
  }
  const { durableHardState } = handed;
  if (
    state.role === 'candidate' &&
    durableHardState.currentTerm === state.currentTerm &&
    durableHardState.votedFor === state.id
  ) {
    recordOwnVote(state);
  }
  if (state.leadership !== undefined) advanceCommit(state, state.leadership);
}

function isHardStateNew({ handed, currentTerm, votedFor }: RaftState): boolean {
  return handed.hardState.currentTerm !== currentTerm || handed.hardState.votedFor !== votedFor;
}

function isLeadershipNew({ handed, role, leaderId, currentTerm }: RaftState): boolean {
  const { leadership } = handed;
  return (
    leadership.role !== role ||
    leadership.leaderId !== leaderId ||
    leadership.currentTerm !== currentTerm
  );
}

function leadershipOf({ role, leaderId, currentTerm }: RaftState): Leadership {
  return leaderId === undefined ? { role, currentTerm } : { role, leaderId, currentTerm };
}
