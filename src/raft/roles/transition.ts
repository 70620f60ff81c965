/**
 * Transitions between the roles, and the only place where term, role and leader change.
 *
 *                 timeout                majority would           majority votes
 *     follower ────────────> pre-candidate ────────────> candidate ────────────> leader
 *        ^                        │                          │                     │
 *        └────────────────────────┴──────────────────────────┴─────────────────────┘
 *            a leader is heard, a higher term is seen, a majority refuses, the quorum is lost
 */
import { assert } from '../assert.js';
import { isVoter, membersOf } from '../configuration.js';
import { append, lastIndex } from '../log.js';
import type { NodeId } from '../message.js';
import { createProgress, type Progress } from '../progress.js';
import { abortReads } from '../reads/read-index.js';
import type { RaftState } from '../state.js';

const noPayload = new Uint8Array(0);

/**
 * Follows in the given term, under the given leader if one is known. The vote stays within a term.
 */
export function becomeFollower(state: RaftState, term: number, leaderId?: NodeId): void {
  assert(term >= state.currentTerm, 'the current term never decreases');
  if (state.leadership !== undefined) abortReads(state);
  state.leadership = undefined;
  if (term > state.currentTerm) raiseTerm(state, term);
  if (state.role !== 'follower') resetElectionTimer(state);
  state.role = 'follower';
  state.votes.clear();
  // The next leader, once it is known, is asked for the reads that wait.
  if (state.leaderId !== leaderId) state.reads.pendingReadId = 0;
  state.leaderId = leaderId;
}

/**
 * Notes a sign of life of the leader of the current term; any other role gives way to it (§5.2).
 */
export function followLeader(state: RaftState, leaderId: NodeId): void {
  assert(
    state.role !== 'leader' && (state.leaderId ?? leaderId) === leaderId,
    'at most one leader can be elected in a given term (Election Safety, Figure 3)',
  );
  if (state.role !== 'follower' || state.leaderId !== leaderId) {
    becomeFollower(state, state.currentTerm, leaderId);
  }
  state.timers.electionResetAt = state.timers.now;
  state.timers.electionNotBefore = 0;
  state.timers.leaderContactAt = state.timers.now;
  state.timers.isLeaderQuiescent = false;
}

/** Asks whether a campaign could be won. Neither term nor vote change (dissertation 9.6). */
export function becomePreCandidate(state: RaftState): void {
  assert(state.role !== 'leader', 'a leader does not campaign');
  loseLeader(state);
  state.role = 'pre-candidate';
  state.votes.clear();
  resetElectionTimer(state);
}

/** Starts a campaign: a new term, the own vote. The vote counts once it is durable. */
export function becomeCandidate(state: RaftState): void {
  assert(state.role !== 'leader', 'a leader does not campaign');
  loseLeader(state);
  raiseTerm(state, state.currentTerm + 1);
  state.votedFor = state.id;
  state.role = 'candidate';
  state.votes.clear();
  resetElectionTimer(state);
}

/**
 * Leads, and opens the term with an entry of its own, which commits what earlier terms left (§8).
 */
export function becomeLeader(state: RaftState): void {
  assert(state.role === 'candidate', 'only a candidate becomes leader');
  const { id, configuration, log, timers, currentTerm } = state;
  const termStartIndex = lastIndex(log) + 1;
  const progress = new Map<NodeId, Progress>();
  for (const peer of membersOf(configuration)) {
    if (peer === id) continue;
    progress.set(peer, createProgress(peer, { nextIndex: termStartIndex, now: timers.now }));
  }
  state.role = 'leader';
  state.leaderId = id;
  state.votes.clear();
  state.leadership = {
    progress,
    termStartIndex,
    transferee: undefined,
    transferStartedAt: 0,
    busyAt: timers.leaseNow,
    announcedAt: undefined,
    isLeaseForfeited: false,
    // A joint configuration that is in no entry was given by the caller, who also ends it.
    isChanging:
      state.membership.index > 0 &&
      (configuration.outgoing !== undefined || !isVoter(configuration, id)),
    isLeaving: false,
    heartbeatCommitIndex: 0,
    catchUpIndex: 0,
  };
  timers.heartbeatSentAt = timers.now;
  append(log, { index: termStartIndex, term: currentTerm, kind: 'noop', byteLength: 0 }, noPayload);
}

/** No leader is in sight; reads that wait for one end. */
export function loseLeader(state: RaftState): void {
  state.leaderId = undefined;
  abortReads(state);
}

/** Starts the election timer afresh with a new random timeout (§5.2). */
export function resetElectionTimer({ timers, options }: RaftState): void {
  timers.electionResetAt = timers.now;
  timers.electionNotBefore = 0;
  timers.electionTicks = options.drawElectionTicks(
    options.electionTicksMin,
    options.electionTicksMax,
  );
}

function raiseTerm(state: RaftState, term: number): void {
  state.currentTerm = term;
  // A vote belongs to its term: only a new term clears it.
  state.votedFor = undefined;
  state.verifiedIndex = state.commitIndex;
}
