/**
 * The voter's side of a Raft election: decides whether to grant a PreVote or RequestVote, and sends
 * the response. `step.ts` calls these handlers whatever the node's role is. The candidate's side is
 * in `roles/candidate.ts`.
 *
 * A node grants at most one vote per term, and only to a candidate whose log is at least as
 * up-to-date as its own (§5.2, §5.4.1). Two more checks keep a healthy leader from being disrupted
 * (dissertation 4.2.3): `isLeaderProtected` and `isDisruptiveNonVoter`. They run before the
 * request's term is adopted. The last few rejections are recorded with their reasons, for
 * diagnostics only.
 */
import { isVoter } from './configuration.ts';
import type { MessageOf } from './message.ts';
import { send, sendAfterDurable } from './outbox.ts';
import type { VoteRefusal } from './ready.ts';
import { hasRecentLeaderContact, type RaftState } from './state.ts';

/** How many of the most recent vote rejections are kept for `Raft.election`. */
const refusalsMax = 8;

/**
 * Whether the candidate's log is at least as up-to-date as this node's. §5.4.1: compare the terms
 * of the last entries first, and the lengths of the logs second.
 */
function isUpToDate(
  { log }: RaftState,
  { lastLogIndex, lastLogTerm }: MessageOf<'request-vote' | 'pre-vote'>,
): boolean {
  if (lastLogTerm !== log.lastTerm) return lastLogTerm > log.lastTerm;
  return lastLogIndex >= log.lastIndex;
}

/**
 * Whether a RequestVote must be rejected because this node has recently heard from a leader. The
 * rule applies only with CheckQuorum, and not to an election that is part of a leadership transfer.
 */
export function isLeaderProtected(
  state: RaftState,
  { isTransfer }: MessageOf<'request-vote'>,
): boolean {
  return state.options.checkQuorum && !isTransfer && hasRecentLeaderContact(state);
}

/**
 * Whether a RequestVote from a non-voter must be rejected without adopting its term, so that a
 * removed node cannot disrupt the cluster (dissertation 4.2.3).
 *
 * The sender may have become a voter through entries that this node lacks, so its request is
 * handled normally if its log is up-to-date. While this node is in contact with a leader, the
 * request must also be a leadership transfer, and the sender's log must be strictly ahead.
 */
export function isDisruptiveNonVoter(
  state: RaftState,
  message: MessageOf<'request-vote'>,
): boolean {
  if (isVoter(state.configuration, message.from)) return false;
  if (!isUpToDate(state, message)) return true;
  const { log } = state;
  const isAhead = message.lastLogTerm > log.lastTerm || message.lastLogIndex > log.lastIndex;
  return hasRecentLeaderContact(state) && !(message.isTransfer && isAhead);
}

/** Handles a RequestVote for the current term. The response is sent once the vote is durable. */
export function handleRequestVote(state: RaftState, message: MessageOf<'request-vote'>): void {
  const { votedFor, leaderId } = state;
  const canVote = votedFor === undefined && leaderId === undefined;
  const granted = (canVote || votedFor === message.from) && isUpToDate(state, message);
  if (granted) {
    state.votedFor = message.from;
    // §5.2: only a granted vote resets the election timer. Otherwise a candidate that cannot win
    // could keep this node from ever campaigning.
    state.timers.electionResetAt = state.timers.now;
  }
  if (!granted) recordRejection(state, message);
  sendAfterDurable(state, message.from, { kind: 'request-vote-response', granted });
}

/** Rejects a RequestVote, whatever its term. The response carries this node's current term. */
export function rejectVote(state: RaftState, message: MessageOf<'request-vote'>): void {
  recordRejection(state, message);
  sendAfterDurable(state, message.from, { kind: 'request-vote-response', granted: false });
}

/** Handles a PreVote. The term, vote and election timer stay unchanged (dissertation 9.6). */
export function handlePreVoteRequest(state: RaftState, message: MessageOf<'pre-vote'>): void {
  const granted =
    message.term > state.currentTerm &&
    isUpToDate(state, message) &&
    !hasRecentLeaderContact(state);
  // A rejection carries this node's own term, so that a pre-candidate with an older term can catch
  // up. Otherwise it would keep requesting a term that can never be granted.
  const term = granted ? message.term : state.currentTerm;
  send(state, message.from, { kind: 'pre-vote-response', granted }, term);
  if (!granted) recordRejection(state, message);
}

function recordRejection(state: RaftState, message: MessageOf<'request-vote' | 'pre-vote'>): void {
  const { from: candidate, term, kind } = message;
  const count = (state.refusals.at(-1)?.count ?? 0) + 1;
  const refusal = { count, candidate, term, kind, reason: rejectionReason(state, message) };
  state.refusals = [...state.refusals, refusal].slice(-refusalsMax);
}

/**
 * Explains a rejection for diagnostics, by finding the first voting rule that the request fails.
 */
function rejectionReason(
  state: RaftState,
  message: MessageOf<'request-vote' | 'pre-vote'>,
): VoteRefusal['reason'] {
  const { kind, term, from } = message;
  const { currentTerm, votedFor = from } = state;
  if (term < currentTerm || (kind === 'pre-vote' && term === currentTerm)) return 'old-term';
  if (term === currentTerm && votedFor !== from) return 'has-voted';
  return isUpToDate(state, message) ? 'has-leader' : 'old-log';
}
