/**
 * Follower: obeys the leader of the term, and campaigns when none is heard.
 */
import { assert } from '../assert.js';
import { append, headerOf, lastIndex, lastNotAbove, termAt, truncateFrom } from '../log.js';
import { adoptConfiguration, learnReplicatedByAll, mayCampaign } from '../membership/adoption.js';
import type { MessageOf } from '../message.js';
import { acknowledge, send, sendAfterDurable } from '../outbox.js';
import { repeatOverdue } from '../reads/read-index.js';
import { advanceCommitTo, type RaftState, verifiedThrough } from '../state.js';
import { campaign } from './candidate.js';
import { loseLeader, resetElectionTimer } from './transition.js';

/** Time passes for a follower, a pre-candidate or a candidate. */
export function tickElection(state: RaftState): void {
  const { now, electionResetAt, electionTicks, electionNotBefore } = state.timers;
  if (now - electionResetAt < electionTicks || now < electionNotBefore) {
    repeatOverdue(state);
  } else if (mayCampaign(state)) {
    campaign(state);
  } else {
    // A learner does not campaign, but it knows that nobody leads it.
    resetElectionTimer(state);
    loseLeader(state);
  }
}

/** Stores the entries of the leader behind the index where the logs are equal (§5.3). */
export function handleAppendEntries(state: RaftState, message: MessageOf<'append-entries'>): void {
  const { log } = state;
  const { prevLogIndex, entries } = message;
  // Before the base everything is committed and so the same everywhere (Leader Completeness).
  const isVerified =
    prevLogIndex < log.baseIndex || termAt(log, prevLogIndex) === message.prevLogTerm;
  if (!isVerified) {
    refuseAppend(state, message);
    return;
  }
  appendMissing(state, message);
  adoptConfiguration(state);
  const last = prevLogIndex + entries.length;
  state.verifiedIndex = Math.max(verifiedThrough(state), last);
  learnReplicatedByAll(state, message.replicatedByAll);
  advanceCommitTo(state, message.leaderCommit);
  // Never the length of the log: a tail that this message does not cover may be wrong.
  const matchIndex = Math.max(last, state.commitIndex);
  acknowledge(state, message.from, { matchIndex, prevLogIndex });
}

/** Appends what is new. Own entries go only from the first real conflict on (§5.3). */
function appendMissing(
  state: RaftState,
  { prevLogIndex, entries }: MessageOf<'append-entries'>,
): void {
  const { log } = state;
  let index = prevLogIndex;
  for (const entry of entries) {
    const { term, payload, index: claimed } = entry;
    index += 1;
    assert(claimed === index && term <= state.currentTerm, 'the entries of an append follow prev');
    const ownTerm = termAt(log, index);
    if (index < log.baseIndex || ownTerm === term) continue;
    if (ownTerm !== undefined) {
      assert(index > state.commitIndex, 'a committed entry never changes (State Machine Safety)');
      truncateFrom(log, index);
    }
    append(log, headerOf(entry), payload);
  }
}

/** Refuses an append, and names the index where the logs may be equal. */
export function refuseAppend(
  state: RaftState,
  { from, prevLogIndex, prevLogTerm }: MessageOf<'append-entries'>,
): void {
  const { log, commitIndex } = state;
  const hint = lastNotAbove(log, { index: prevLogIndex, term: prevLogTerm });
  // What is committed is the same at the leader: no need to look further back.
  const conflictIndex = Math.max(hint.index, commitIndex);
  sendAfterDurable(state, from, {
    kind: 'append-entries-response',
    success: false,
    matchIndex: 0,
    prevLogIndex,
    conflictIndex,
    conflictTerm: termAt(log, conflictIndex) ?? log.baseTerm,
    lastLogIndex: lastIndex(log),
  });
}

/** Learns from the leader what is committed, and answers that this node is alive. */
export function handleHeartbeat(state: RaftState, message: MessageOf<'heartbeat'>): void {
  learnReplicatedByAll(state, message.replicatedByAll);
  state.timers.isLeaderQuiescent = message.isResting === true;
  advanceCommitTo(state, message.leaderCommit);
  answerHeartbeat(state, message);
}

export function answerHeartbeat(
  state: RaftState,
  { from, readId, sentAt }: MessageOf<'heartbeat'>,
): void {
  send(state, from, { kind: 'heartbeat-response', readId, sentAt });
}
