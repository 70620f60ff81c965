/**
 * Pre-candidate and candidate: asks for votes and counts them.
 */
import { isVoter, votersOf } from '../configuration.js';
import { lastIndex, lastTerm } from '../log.js';
import { mayCampaign } from '../membership/adoption.js';
import type { NodeId } from '../message.js';
import { send, sendAfterDurable } from '../outbox.js';
import { voteResult } from '../quorum.js';
import type { RaftState } from '../state.js';
import { becomeCandidate, becomeFollower, becomeLeader, becomePreCandidate } from './transition.js';

/** Campaigns as the election timer does; a learner cannot. */
export function campaign(state: RaftState): void {
  if (!mayCampaign(state)) return;
  if (state.options.preVote) startPreVote(state);
  else startVote(state, { isTransfer: false });
}

/**
 * Campaigns because the leader of this term asked for it, or has ended. There is no pre-vote, and
 * voters need not protect that leader.
 */
export function succeed(state: RaftState): void {
  if (isVoter(state.configuration, state.id)) startVote(state, { isTransfer: true });
}

/** Counts the own vote; called once term and vote are on stable storage. */
export function recordOwnVote(state: RaftState): void {
  handleVote(state, { from: state.id, granted: true });
}

function startPreVote(state: RaftState): void {
  becomePreCandidate(state);
  const term = state.currentTerm + 1;
  for (const to of othersOf(state)) send(state, to, { kind: 'pre-vote', ...endOf(state) }, term);
  // The own consent to a pre-vote binds nobody, so it needs no disk.
  handlePreVote(state, { from: state.id, granted: true, term });
}

function startVote(state: RaftState, { isTransfer }: { isTransfer: boolean }): void {
  becomeCandidate(state);
  for (const to of othersOf(state)) {
    sendAfterDurable(state, to, { kind: 'request-vote', ...endOf(state), isTransfer });
  }
}

function othersOf({ configuration, id }: RaftState): NodeId[] {
  return votersOf(configuration).filter((voter) => voter !== id);
}

/** The end of the log, by which voters judge (§5.4.1). */
function endOf({ log }: RaftState): { lastLogIndex: number; lastLogTerm: number } {
  return { lastLogIndex: lastIndex(log), lastLogTerm: lastTerm(log) };
}

interface Answer {
  readonly from: NodeId;
  readonly granted: boolean;
}

/** Counts the answer to a pre-vote. Only consent to the campaign that is being prepared counts. */
export function handlePreVote(state: RaftState, answer: Answer & { readonly term: number }): void {
  if (state.role !== 'pre-candidate') return;
  if (answer.granted && answer.term !== state.currentTerm + 1) return;
  const result = tally(state, answer);
  if (result === 'won') startVote(state, { isTransfer: false });
  else if (result === 'lost') becomeFollower(state, state.currentTerm);
}

/** Counts a vote. */
export function handleVote(state: RaftState, answer: Answer): void {
  if (state.role !== 'candidate') return;
  const result = tally(state, answer);
  if (result === 'won') becomeLeader(state);
  else if (result === 'lost') becomeFollower(state, state.currentTerm);
}

/** Adds an answer; the first of each node stands, so a doubled one counts once. */
function tally(state: RaftState, { from, granted }: Answer): ReturnType<typeof voteResult> {
  if (!state.votes.has(from)) state.votes.set(from, granted);
  return voteResult(state.configuration, state.votes);
}
