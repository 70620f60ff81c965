/**
 * The transitions between a Raft node's roles. This is the only file that changes the node's term,
 * role or known leader. Each function also resets the state that belongs to the old role or term.
 * The handlers in the other files decide when a transition happens.
 *
 *               election timeout          quorum of pre-votes       quorum of votes
 *     follower ─────────────────> pre-candidate ─────────> candidate ─────────────> leader
 *        ^                              │                      │                      │
 *        └──────────────────────────────┴──────────────────────┴──────────────────────┘
 *         hears from a leader, sees a higher term, loses the election, or loses its quorum
 *
 * A node skips the pre-candidate role if PreVote is disabled, and in a leadership transfer.
 */
import { assert } from '../assert.ts';
import { isVoter, membersOf } from '../configuration.ts';
import { append } from '../log.ts';
import type { NodeId } from '../message.ts';
import { createProgress, type Progress } from '../progress.ts';
import { abortReads } from '../reads/read-index.ts';
import type { RaftState } from '../state.ts';

const noPayload = new Uint8Array(0);

/**
 * Makes the node a follower in `term`, with `leaderId` as its leader if one is known. The node's
 * vote is cleared only if the term increases.
 */
export function becomeFollower(state: RaftState, term: number, leaderId?: NodeId): void {
  assert(term >= state.currentTerm, "A node's current term must never decrease.");
  if (state.leadership !== undefined) abortReads(state);
  state.leadership = undefined;
  if (term > state.currentTerm) raiseTerm(state, term);
  if (state.role !== 'follower') resetElectionTimer(state);
  state.role = 'follower';
  state.votes.clear();
  // Forget the ReadIndex request in flight, so that the waiting reads are sent to the next leader.
  if (state.leaderId !== leaderId) state.reads.pendingReadId = 0;
  state.leaderId = leaderId;
}

/**
 * Records a message from the current term's leader, and resets the election timer. A candidate or
 * pre-candidate becomes a follower (§5.2).
 */
export function followLeader(state: RaftState, leaderId: NodeId): void {
  assert(
    state.role !== 'leader' && (state.leaderId ?? leaderId) === leaderId,
    'At most one leader can be elected in a given term (Election Safety, Raft paper Figure 3).',
    'peer',
  );
  if (state.role !== 'follower' || state.leaderId !== leaderId) {
    becomeFollower(state, state.currentTerm, leaderId);
  }
  state.timers.electionResetAt = state.timers.now;
  state.timers.electionNotBefore = 0;
  state.timers.leaderContactAt = state.timers.now;
  state.timers.isLeaderQuiescent = false;
}

/** Enters the PreVote phase, which leaves the term and vote unchanged (dissertation 9.6). */
export function becomePreCandidate(state: RaftState): void {
  assert(state.role !== 'leader', 'A leader must not start an election.');
  forgetLeader(state);
  state.role = 'pre-candidate';
  state.votes.clear();
  resetElectionTimer(state);
}

/** Increments the term and votes for this node. The vote is counted only once it is durable. */
export function becomeCandidate(state: RaftState): void {
  assert(state.role !== 'leader', 'A leader must not start an election.');
  forgetLeader(state);
  raiseTerm(state, state.currentTerm + 1);
  state.votedFor = state.id;
  state.role = 'candidate';
  state.votes.clear();
  resetElectionTimer(state);
}

/**
 * Makes the node the leader, and appends a no-op entry. Committing the no-op also commits the
 * entries left over from earlier terms (§8).
 */
export function becomeLeader(state: RaftState): void {
  assert(state.role === 'candidate', 'Only a candidate can become leader.');
  const { id, configuration, log, timers, currentTerm } = state;
  const termStartIndex = log.lastIndex + 1;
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
    lastBusyAt: timers.leaseNow,
    quiescenceAnnouncedAt: undefined,
    isLeaseForfeited: false,
    // Continue a membership change that an earlier leader left unfinished. A joint configuration at
    // index 0 is not in any entry: the caller supplied it, and is also responsible for ending it.
    isChanging:
      state.membership.index > 0 &&
      (configuration.outgoing !== undefined || !isVoter(configuration, id)),
    isLeaving: false,
    heartbeatCommitIndex: 0,
    catchUpIndex: 0,
    hasSpares: false,
    proposedAt: Number.NEGATIVE_INFINITY,
    streamsUntil: 0,
    tickedIndex: 0,
  };
  timers.heartbeatSentAt = timers.now;
  append(log, { index: termStartIndex, term: currentTerm, kind: 'noop', byteLength: 0 }, noPayload);
}

/** Forgets the current leader, and aborts the reads that were waiting for it. */
export function forgetLeader(state: RaftState): void {
  state.leaderId = undefined;
  abortReads(state);
}

/** Restarts the election timer with a new random timeout (§5.2). */
export function resetElectionTimer({ timers, options }: RaftState): void {
  timers.electionResetAt = timers.now;
  timers.electionNotBefore = 0;
  timers.isQuick = false;
  timers.electionTicks = options.drawElectionTicks(
    options.electionTicksMin,
    options.electionTicksMax,
  );
}

function raiseTerm(state: RaftState, term: number): void {
  state.currentTerm = term;
  // A vote is valid for one term, and only a new term clears it.
  state.votedFor = undefined;
  state.verifiedIndex = state.commitIndex;
}
