/**
 * The follower role of the Raft core: accepts entries and heartbeats from the leader (§5.3), and
 * starts an election when the election timer expires. Learners run the same code, but do not
 * campaign.
 *
 * `../step.ts` has already checked the term and recognized the sender as the leader before it calls
 * a `handle…` function here. Responses to AppendEntries are held back until the entries are
 * durable, whereas responses to heartbeats are sent immediately.
 */
import { assert } from '../assert.ts';
import { append, headerOf, lastPossibleMatch, termAt, truncateFrom } from '../log.ts';
import { adoptConfiguration, learnReplicatedByAll, mayCampaign } from '../membership/adoption.ts';
import type { MessageOf } from '../message.ts';
import { acknowledge, send, sendAfterDurable } from '../outbox.ts';
import { expireOverdueReadRequest } from '../reads/read-index.ts';
import { electionTimeout, learnIfQuick } from '../spare-peers.ts';
import { advanceCommitTo, type RaftState, verifiedThrough } from '../state.ts';
import { campaign } from './candidate.ts';
import { forgetLeader, resetElectionTimer } from './transition.ts';

/**
 * Handles a tick on any node but the leader: campaigns if the election timeout has expired, and
 * otherwise retries an overdue ReadIndex request.
 */
export function tickElection(state: RaftState): void {
  const { now, electionResetAt, electionNotBefore } = state.timers;
  if (now - electionResetAt < electionTimeout(state) || now < electionNotBefore) {
    expireOverdueReadRequest(state);
  } else if (mayCampaign(state)) {
    campaign(state);
  } else {
    // A node that may not campaign, such as a learner, still records that it has lost its leader.
    resetElectionTimer(state);
    forgetLeader(state);
  }
}

/**
 * Handles an AppendEntries from the current leader (§5.3). If the logs match at `prevLogIndex`,
 * appends the entries, advances the commit index and acknowledges. Otherwise rejects the message.
 */
export function handleAppendEntries(state: RaftState, message: MessageOf<'append-entries'>): void {
  const { log } = state;
  const { prevLogIndex, entries } = message;
  // Compacted entries are committed, so they are known to match the leader's (Leader Completeness).
  const isVerified =
    prevLogIndex < log.baseIndex || termAt(log, prevLogIndex) === message.prevLogTerm;
  if (!isVerified) {
    rejectAppend(state, message);
    return;
  }
  appendMissing(state, message);
  adoptConfiguration(state);
  const last = prevLogIndex + entries.length;
  state.verifiedIndex = Math.max(verifiedThrough(state), last);
  learnReplicatedByAll(state, message.replicatedByAll);
  learnIfQuick(state, Math.min(prevLogIndex, message.leaderCommit), message.replicatedByAll);
  advanceCommitTo(state, message.leaderCommit);
  // Do not acknowledge the whole log: entries beyond this message may differ from the leader's.
  const matchIndex = Math.max(last, state.commitIndex);
  acknowledge(state, message.from, { matchIndex, prevLogIndex });
}

/**
 * Appends the entries that the log lacks. Existing entries are removed only from the first actual
 * conflict on (§5.3), so a delayed or duplicated message never shortens the log.
 */
function appendMissing(
  state: RaftState,
  { prevLogIndex, entries }: MessageOf<'append-entries'>,
): void {
  const { log } = state;
  let index = prevLogIndex;
  for (const entry of entries) {
    const { term, payload, index: claimed } = entry;
    index += 1;
    assert(
      claimed === index && term <= state.currentTerm,
      'The entries of an AppendEntries request must follow prevLogIndex ' +
        "consecutively, with terms no later than the request's.",
      'peer',
    );
    const ownTerm = termAt(log, index);
    if (index < log.baseIndex || ownTerm === term) continue;
    if (ownTerm !== undefined) {
      assert(
        index > state.commitIndex,
        'A committed entry must never be overwritten (State Machine Safety).',
        'peer',
      );
      truncateFrom(log, index);
    }
    append(log, headerOf(entry), payload);
  }
}

/** Rejects an AppendEntries, with a hint at the last index where the logs may match. */
export function rejectAppend(
  state: RaftState,
  { from, prevLogIndex, prevLogTerm }: MessageOf<'append-entries'>,
): void {
  const { log, commitIndex } = state;
  const hint = lastPossibleMatch(log, { index: prevLogIndex, term: prevLogTerm });
  // Committed entries match the leader's, so the leader need not search below the commit index.
  const conflictIndex = Math.max(hint.index, commitIndex);
  sendAfterDurable(state, from, {
    kind: 'append-entries-response',
    success: false,
    matchIndex: 0,
    prevLogIndex,
    conflictIndex,
    conflictTerm: termAt(log, conflictIndex) ?? log.baseTerm,
    lastLogIndex: log.lastIndex,
  });
}

/**
 * Handles a heartbeat from the current leader: advances the commit index, records whether the
 * leader is going idle (`../quiescence.ts`), and responds.
 */
export function handleHeartbeat(state: RaftState, message: MessageOf<'heartbeat'>): void {
  learnReplicatedByAll(state, message.replicatedByAll);
  learnIfQuick(state, message.leaderCommit, message.replicatedByAll);
  state.timers.isLeaderQuiescent = message.isResting === true;
  advanceCommitTo(state, message.leaderCommit);
  respondToHeartbeat(state, message);
}

/** Echoes a heartbeat's `readId` and `sentAt`, which confirm the leader's reads and lease. */
export function respondToHeartbeat(
  state: RaftState,
  { from, readId, sentAt }: MessageOf<'heartbeat'>,
): void {
  send(state, from, { kind: 'heartbeat-response', readId, sentAt });
}
