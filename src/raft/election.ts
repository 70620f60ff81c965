/**
 * The voter's half of an election: answers PreVote and RequestVote, in any role.
 */
import { isVoter } from './configuration.js';
import { lastIndex, lastTerm } from './log.js';
import type { MessageOf } from './message.js';
import { send, sendAfterDurable } from './outbox.js';
import type { VoteRefusal } from './ready.js';
import { hasRecentLeaderContact, type RaftState } from './state.js';

const refusalsMax = 8;

/**
 * §5.4.1: "up-to-date" compares the term of the last entry first and the length second.
 */
function isUpToDate(
  { log }: RaftState,
  { lastLogIndex, lastLogTerm }: MessageOf<'request-vote' | 'pre-vote'>,
): boolean {
  if (lastLogTerm !== lastTerm(log)) return lastLogTerm > lastTerm(log);
  return lastLogIndex >= lastIndex(log);
}

/** True when a leader is protected from this request: it is heard, and did not order it. */
export function isLeaderProtected(
  state: RaftState,
  { isTransfer }: MessageOf<'request-vote'>,
): boolean {
  return state.options.checkQuorum && !isTransfer && hasRecentLeaderContact(state);
}

/**
 * True when a request must not even move the term, because its sender is no voter here
 * (dissertation 4.2.3). It is heard if it could get the vote: it may be a voter by entries that
 * this node lacks. Only such entries let it take over from a leader that is heard.
 */
export function isDisturbance(state: RaftState, message: MessageOf<'request-vote'>): boolean {
  if (isVoter(state.configuration, message.from)) return false;
  if (!isUpToDate(state, message)) return true;
  const { log } = state;
  const isAhead = message.lastLogTerm > lastTerm(log) || message.lastLogIndex > lastIndex(log);
  return hasRecentLeaderContact(state) && !(message.isTransfer && isAhead);
}

/** Answers a request for a vote in the current term. */
export function answerRequestVote(state: RaftState, message: MessageOf<'request-vote'>): void {
  const { votedFor, leaderId } = state;
  const isFree = votedFor === undefined && leaderId === undefined;
  const granted = (isFree || votedFor === message.from) && isUpToDate(state, message);
  if (granted) {
    state.votedFor = message.from;
    // Only a granted vote gives the candidate time; a refused one must not silence this node
    // (§5.2).
    state.timers.electionResetAt = state.timers.now;
  }
  if (!granted) noteRefusal(state, message);
  sendAfterDurable(state, message.from, { kind: 'request-vote-response', granted });
}

/** Refuses a vote whatever the terms are; the answer carries this node's own. */
export function refuseVote(state: RaftState, message: MessageOf<'request-vote'>): void {
  noteRefusal(state, message);
  sendAfterDurable(state, message.from, { kind: 'request-vote-response', granted: false });
}

/** Answers a pre-vote without touching anything: no term, no vote, no timer (dissertation 9.6). */
export function answerPreVote(state: RaftState, message: MessageOf<'pre-vote'>): void {
  const granted =
    message.term > state.currentTerm &&
    isUpToDate(state, message) &&
    !hasRecentLeaderContact(state);
  // A refusal has this node's own term: an asker with an older one would ask in vain for ever.
  const term = granted ? message.term : state.currentTerm;
  send(state, message.from, { kind: 'pre-vote-response', granted }, term);
  if (!granted) noteRefusal(state, message);
}

function noteRefusal(state: RaftState, message: MessageOf<'request-vote' | 'pre-vote'>): void {
  const { from: candidate, term, kind } = message;
  const count = (state.refusals.at(-1)?.count ?? 0) + 1;
  const refusal = { count, candidate, term, kind, reason: reasonOf(state, message) };
  state.refusals = [...state.refusals, refusal].slice(-refusalsMax);
}

/** The first of the rules above that the request has broken. */
function reasonOf(
  state: RaftState,
  message: MessageOf<'request-vote' | 'pre-vote'>,
): VoteRefusal['reason'] {
  const { kind, term, from } = message;
  const { currentTerm, votedFor = from } = state;
  if (term < currentTerm || (kind === 'pre-vote' && term === currentTerm)) return 'old-term';
  if (term === currentTerm && votedFor !== from) return 'has-voted';
  return isUpToDate(state, message) ? 'has-leader' : 'old-log';
}
