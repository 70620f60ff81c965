/**
 * The candidate's side of a Raft election (§5.2): requests votes, counts them, and makes the node
 * the leader if it wins. The voter's side is in `../election.ts`.
 *
 * With PreVote (dissertation 9.6), the node first becomes a pre-candidate and asks whether it would
 * win, without incrementing its term. It starts the real election only if a quorum agrees. In the
 * real election, the requests are sent and the node's own vote is counted only after its new term
 * and vote are on stable storage.
 */
import { isVoter, votersOf } from '../configuration.ts';
import { mayCampaign } from '../membership/adoption.ts';
import type { NodeId } from '../message.ts';
import { send, sendAfterDurable } from '../outbox.ts';
import { voteResult } from '../quorum.ts';
import type { RaftState } from '../state.ts';
import { becomeCandidate, becomeFollower, becomeLeader, becomePreCandidate } from './transition.ts';

/**
 * Starts an election, beginning with a PreVote round if that is enabled. Does nothing on a node
 * that may not campaign, such as a learner.
 */
export function campaign(state: RaftState): void {
  if (!mayCampaign(state)) return;
  if (state.options.preVote) startPreVote(state);
  else startElection(state, { isTransfer: false });
}

/**
 * Starts an election to succeed a leader that has sent TimeoutNow or is known to have stopped. It
 * skips PreVote, and voters may grant their vote even if they recently heard from that leader.
 */
export function campaignAsSuccessor(state: RaftState): void {
  if (isVoter(state.configuration, state.id)) startElection(state, { isTransfer: true });
}

/** Counts the candidate's vote for itself. Called once its term and vote are on stable storage. */
export function recordOwnVote(state: RaftState): void {
  handleVoteResponse(state, { from: state.id, granted: true });
}

function startPreVote(state: RaftState): void {
  becomePreCandidate(state);
  const term = state.currentTerm + 1;
  for (const to of otherVoters(state))
    send(state, to, { kind: 'pre-vote', ...lastLogPosition(state) }, term);
  // A pre-vote is not binding, so the node's own counts immediately, without a disk write.
  handlePreVoteResponse(state, { from: state.id, granted: true, term });
}

function startElection(state: RaftState, { isTransfer }: { isTransfer: boolean }): void {
  becomeCandidate(state);
  for (const to of otherVoters(state)) {
    sendAfterDurable(state, to, { kind: 'request-vote', ...lastLogPosition(state), isTransfer });
  }
}

function otherVoters({ configuration, id }: RaftState): NodeId[] {
  return votersOf(configuration).filter((voter) => voter !== id);
}

/** Returns the position of the last entry, which voters compare with their own logs (§5.4.1). */
function lastLogPosition({ log }: RaftState): { lastLogIndex: number; lastLogTerm: number } {
  return { lastLogIndex: log.lastIndex, lastLogTerm: log.lastTerm };
}

interface VoteResponse {
  readonly from: NodeId;
  readonly granted: boolean;
}

/**
 * Counts a PreVote response, and starts the real election once a quorum has granted it. A grant
 * counts only if it is for the term that this node is about to campaign in.
 */
export function handlePreVoteResponse(
  state: RaftState,
  response: VoteResponse & { readonly term: number },
): void {
  if (state.role !== 'pre-candidate') return;
  if (response.granted && response.term !== state.currentTerm + 1) return;
  const result = tally(state, response);
  if (result === 'won') startElection(state, { isTransfer: false });
  else if (result === 'lost') becomeFollower(state, state.currentTerm);
}

/**
 * Counts a vote. The node becomes the leader if it has won, or a follower if it can no longer win.
 */
export function handleVoteResponse(state: RaftState, response: VoteResponse): void {
  if (state.role !== 'candidate') return;
  const result = tally(state, response);
  if (result === 'won') becomeLeader(state);
  else if (result === 'lost') becomeFollower(state, state.currentTerm);
}

/** Records a response and returns the outcome so far. Only each node's first response counts. */
function tally(state: RaftState, { from, granted }: VoteResponse): ReturnType<typeof voteResult> {
  if (!state.votes.has(from)) state.votes.set(from, granted);
  return voteResult(state.configuration, state.votes);
}
