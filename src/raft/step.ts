/**
 * The Raft core's entry point for incoming messages. `step` applies the rules that hold in every
 * role (Figure 2, "Rules for Servers"), and then dispatches to the handler for the message's kind:
 *
 * 1. Deal first with the messages that must not affect this node's term: responses and reads from
 *    non-members, PreVotes, and vote requests that would disrupt a healthy leader.
 * 2. If the message has a higher term, adopt that term and become a follower.
 * 3. If it has a lower term, reject it if it expects a response, and ignore it otherwise.
 * 4. Call the handler, which can assume that the message is not from an earlier term.
 */

import { isMember } from './configuration.ts';
import {
  handlePreVoteRequest,
  handleRequestVote,
  isDisruptiveNonVoter,
  isLeaderProtected,
  rejectVote,
} from './election.ts';
import { isResponse, type Message, type MessageKind, type MessageOf } from './message.ts';
import { endQuiescence } from './quiescence.ts';
import { handleReadIndex, handleReadIndexResponse, rejectRead } from './reads/read-index.ts';
import { handleAppendResponse } from './replication.ts';
import {
  campaignAsSuccessor,
  handlePreVoteResponse,
  handleVoteResponse,
} from './roles/candidate.ts';
import {
  handleAppendEntries,
  handleHeartbeat,
  rejectAppend,
  respondToHeartbeat,
} from './roles/follower.ts';
import { handleHeartbeatResponse } from './roles/leader.ts';
import { becomeFollower, followLeader } from './roles/transition.ts';
import { handleInstallSnapshot, handleSnapshotResponse, requestSnapshotPart } from './snapshot.ts';
import type { RaftState } from './state.ts';

/** Handles one message from a peer. Any response is queued in `state.outbox`. */
export function step(state: RaftState, message: Message): void {
  if (message.to !== state.id || message.from === state.id) return;
  // Responses and reads from non-members have no effect, even on the term. Messages from unknown
  // leaders and candidates are still handled, because they may belong to a configuration that this
  // node has not received yet (§6).
  if (isResponse(message) && !isResponseExpected(state, message)) return;
  if (message.kind === 'read-index' && !isMember(state.configuration, message.from)) {
    rejectRead(state, message);
    return;
  }
  // A member that campaigns has lost contact with the leader. If this node is the leader and has
  // stopped its heartbeats because the cluster was idle, it must resume them.
  const isCampaign = message.kind === 'pre-vote' || message.kind === 'request-vote';
  if (isCampaign && isMember(state.configuration, message.from)) endQuiescence(state);
  if (message.kind === 'pre-vote') {
    handlePreVoteRequest(state, message);
    return;
  }
  if (
    message.kind === 'request-vote' &&
    (isLeaderProtected(state, message) || isDisruptiveNonVoter(state, message))
  ) {
    rejectVote(state, message);
    return;
  }
  if (message.term > state.currentTerm && !isGrantedPreVote(message)) {
    // §5.1: a node that sees a higher term adopts it and becomes a follower.
    becomeFollower(state, message.term);
  }
  if (message.term < state.currentTerm) {
    rejectStale(state, message);
    return;
  }
  const handle = handlers[message.kind] as (state: RaftState, message: Message) => void;
  handle(state, message);
}

/**
 * Whether a response should be processed. Responses from members always are. In the current term,
 * so are those from two kinds of nodes that may not be members: the leader, and a peer whose
 * removal is not committed yet.
 */
function isResponseExpected(state: RaftState, { from, term }: Message): boolean {
  if (isMember(state.configuration, from)) return true;
  if (term !== state.currentTerm) return false;
  return from === state.leaderId || (state.leadership?.progress.has(from) ?? false);
}

type Handler<K extends MessageKind> = (state: RaftState, message: MessageOf<K>) => void;

/**
 * The handler for each kind of message. A late response, such as a vote that arrives after the
 * election is decided, finds the node in a different role, and its handler ignores it.
 */
const handlers: { readonly [K in MessageKind]: Handler<K> } = {
  'append-entries': fromLeader(handleAppendEntries),
  'append-entries-response': handleAppendResponse,
  heartbeat: fromLeader(handleHeartbeat),
  'heartbeat-response': handleHeartbeatResponse,
  'request-vote': handleRequestVote,
  'request-vote-response': handleVoteResponse,
  'pre-vote': handlePreVoteRequest,
  'pre-vote-response': handlePreVoteResponse,
  'timeout-now': fromLeader(campaignAsSuccessor),
  'read-index': handleReadIndex,
  'read-index-response': handleReadIndexResponse,
  'install-snapshot': fromLeader(handleInstallSnapshot),
  'install-snapshot-response': handleSnapshotResponse,
};

/**
 * Wraps the handler of a message that only the term's leader sends, so that the node first
 * recognizes the sender as its leader. A candidate steps down, but cannot vote again in this term
 * (§5.2).
 */
function fromLeader<K extends MessageKind>(handle: Handler<K>): Handler<K> {
  return (state, message) => {
    followLeader(state, message.from);
    handle(state, message);
  };
}

/**
 * Whether the message grants a PreVote. Such a response carries the term of a future election,
 * which no node has entered yet, so its term must not be adopted.
 */
function isGrantedPreVote(message: Message): boolean {
  return message.kind === 'pre-vote-response' && message.granted;
}

/** §5.1: rejects a request from an earlier term. The response tells the sender the current term. */
function rejectStale(state: RaftState, message: Message): void {
  switch (message.kind) {
    case 'append-entries':
      rejectAppend(state, message);
      return;
    case 'install-snapshot':
      requestSnapshotPart(state, message, 0);
      return;
    case 'heartbeat':
      // Do not echo the heartbeat's values. The sender may since have restarted and become the
      // leader of this term, and values from its earlier run would wrongly confirm its reads and
      // extend its lease.
      respondToHeartbeat(state, { ...message, readId: 0, sentAt: 0 });
      return;
    case 'request-vote':
      rejectVote(state, message);
      return;
    case 'read-index':
      rejectRead(state, message);
      return;
    default:
      // Stale responses and a stale TimeoutNow need no response.
      return;
  }
}
