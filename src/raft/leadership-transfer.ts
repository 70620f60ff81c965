/**
 * Handover: gathers a `Ready`, and keeps account of what of it is on stable storage by now.
 */

import { takeUntaken, termAt } from './log.js';
import { advanceChange, isChangeDue } from './membership/reconfiguration.js';
import { askForReads, isReadRequestDue } from './reads/read-index.js';
import type { Leadership, Ready } from './ready.js';
import { advanceCommit, areAppendsDue, sendAppends } from './replication.js';
import { recordOwnVote } from './roles/candidate.js';
import { forgetOvertaken } from './snapshot.js';
import { createOutbox, hardStateOf, type RaftState } from './state.js';

/** True when a `Ready` taken now would ask for something. */
export function isReadyDue(state: RaftState): boolean {
  const { outbox, handed, log, leadership } = state;
  return (
    log.untaken.length > 0 ||
    outbox.messages.length > 0 ||
    outbox.messagesAfterDurable.length > 0 ||
    outbox.snapshotParts.length > 0 ||
    state.commitIndex > handed.commitIndex ||
    outbox.reads.length > 0 ||
    outbox.readsAborted.length > 0 ||
    isHardStateNew(state) ||
    isLeadershipNew(state) ||
    state.membership !== handed.membership ||
    isReadRequestDue(state) ||
    (leadership !== undefined &&
      (areAppendsDue(state, leadership) || isChangeDue(state, leadership)))
  );
}

/** Takes everything that is to be done. */
export function takeReady(state: RaftState): Ready {
  if (state.leadership !== undefined && isChangeDue(state, state.leadership)) {
    advanceChange(state, state.leadership);
  }
  askForReads(state);
  if (state.leadership !== undefined) sendAppends(state, state.leadership);
  forgetOvertaken(state);
  const { outbox, handed } = state;
  const hardState = isHardStateNew(state) ? hardStateOf(state) : undefined;
  const leadership = isLeadershipNew(state) ? leadershipOf(state) : undefined;
  const membership = state.membership === handed.membership ? undefined : state.membership;
  const entries = takeUntaken(state.log);
  state.outbox = createOutbox();
  handed.batch += 1;
  handed.commitIndex = state.commitIndex;
  handed.membership = state.membership;
  if (hardState !== undefined) handed.hardState = hardState;
  if (leadership !== undefined) handed.leadership = leadership;
  if (hardState !== undefined || entries.length > 0) {
    handed.writes.push({ batch: handed.batch, firstIndex: entries[0]?.index, hardState });
  }
  // Written out: every write takes several of these, and a spread is slow.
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

/** What the caller reports as stored. */
export interface DurableReport {
  readonly index: number;
  readonly term: number;
  readonly batch: number;
}

/** Notes what is on stable storage, and does what waited for it. */
export function confirmDurable(state: RaftState, { index, term, batch }: DurableReport): void {
  const { handed, log } = state;
  const { writes } = handed;
  while (writes[0] !== undefined && writes[0].batch <= batch) {
    handed.durableHardState = writes[0].hardState ?? handed.durableHardState;
    writes.shift();
  }
  // Another term at the index: what was written has been replaced since. Later batches, and entries
  // not even handed out, may replace the tail of it with the same term again (A, B, A).
  if (termAt(log, index) === term) {
    let stable = Math.min(index, log.untakenIndex - 1);
    for (const { firstIndex } of writes) {
      if (firstIndex !== undefined) stable = Math.min(stable, firstIndex - 1);
    }
    log.stableIndex = Math.max(log.stableIndex, stable);
  }
  const { durableHardState } = handed;
  if (
    durableHardState.currentTerm === state.currentTerm &&
    durableHardState.votedFor === state.id
  ) {
    recordOwnVote(state);
  }
  advanceCommit(state);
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
