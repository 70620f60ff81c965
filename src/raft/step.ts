/**
 * Step: what every node does with a message whatever its role (Figure 2, "Rules for Servers"), and
 * the way from there to the handler of its kind.
 */

import { isMember } from './configuration.js';
import {
  answerPreVote,
  answerRequestVote,
  isDisturbance,
  isLeaderProtected,
  refuseVote,
} from './election.js';
import { isResponse, type Message, type MessageKind, type MessageOf } from './message.js';
import { endQuiescence } from './quiescence.js';
import { handleReadIndex, handleReadIndexResponse, refuseRead } from './reads/read-index.js';
import { handleAppendResponse } from './replication.js';
import { handlePreVote, handleVote, succeed } from './roles/candidate.js';
import {
  answerHeartbeat,
  handleAppendEntries,
  handleHeartbeat,
  refuseAppend,
} from './roles/follower.js';
import { handleHeartbeatResponse } from './roles/leader.js';
import { becomeFollower, followLeader } from './roles/transition.js';
import { askForPart, handleInstallSnapshot, handleSnapshotResponse } from './snapshot.js';
import type { RaftState } from './state.js';

export function step(state: RaftState, message: Message): void {
  if (message.to !== state.id || message.from === state.id) return;
  // Who does not belong to the cluster counts for nothing and moves no term. Unknown leaders and
  // candidates are answered all the same: they may belong to a configuration that this node has yet
  // to learn (§6).
  if (isResponse(message) && !isAnswerExpected(state, message)) return;
  if (message.kind === 'read-index' && !isMember(state.configuration, message.from)) {
    refuseRead(state, message);
    return;
  }
  // The sender hears no leader. If this node leads, it must send heartbeats again.
  const isCampaign = message.kind === 'pre-vote' || message.kind === 'request-vote';
  if (isCampaign && isMember(state.configuration, message.from)) endQuiescence(state);
  if (message.kind === 'pre-vote') {
    answerPreVote(state, message);
    return;
  }
  if (
    message.kind === 'request-vote' &&
    (isLeaderProtected(state, message) || isDisturbance(state, message))
  ) {
    refuseVote(state, message);
    return;
  }
  if (message.term > state.currentTerm && !isConsentToPreVote(message)) {
    // §5.1: whoever sees a higher term adopts it and follows.
    becomeFollower(state, message.term);
  }
  if (message.term < state.currentTerm) {
    answerStale(state, message);
    return;
  }
  const handle = handlers[message.kind] as (state: RaftState, message: Message) => void;
  handle(state, message);
}

/**
 * Members answer. Within the term, so do two nodes that need not be members: the leader, and a peer
 * whose removal is not committed yet.
 */
function isAnswerExpected(state: RaftState, { from, term }: Message): boolean {
  if (isMember(state.configuration, from)) return true;
  if (term !== state.currentTerm) return false;
  return from === state.leaderId || (state.leadership?.progress.has(from) ?? false);
}

type Handler<K extends MessageKind> = (state: RaftState, message: MessageOf<K>) => void;

/**
 * What is done with a message of the current term. The answer to something that is over finds
 * another role, and does nothing.
 */
const handlers: { readonly [K in MessageKind]: Handler<K> } = {
  'append-entries': fromLeader(handleAppendEntries),
  'append-entries-response': handleAppendResponse,
  heartbeat: fromLeader(handleHeartbeat),
  'heartbeat-response': handleHeartbeatResponse,
  'request-vote': answerRequestVote,
  'request-vote-response': handleVote,
  'pre-vote': answerPreVote,
  'pre-vote-response': handlePreVote,
  'timeout-now': fromLeader(succeed),
  'read-index': handleReadIndex,
  'read-index-response': handleReadIndexResponse,
  'install-snapshot': fromLeader(handleInstallSnapshot),
  'install-snapshot-response': handleSnapshotResponse,
};

/** Only the leader of the term sends this: candidates give way, their vote stays spent (§5.2). */
function fromLeader<K extends MessageKind>(handle: Handler<K>): Handler<K> {
  return (state, message) => {
    followLeader(state, message.from);
    handle(state, message);
  };
}

/** Granted pre-votes name the term of a campaign to come; nobody has entered that term. */
function isConsentToPreVote(message: Message): boolean {
  return message.kind === 'pre-vote-response' && message.granted;
}

/** §5.1: requests of an older term are refused; the answer brings the sender up to date. */
function answerStale(state: RaftState, message: Message): void {
  switch (message.kind) {
    case 'append-entries':
      refuseAppend(state, message);
      return;
    case 'install-snapshot':
      askForPart(state, message, 0);
      return;
    case 'heartbeat':
      // The sender may have restarted and lead this term. An echo of its earlier run's numbers
      // would then confirm its reads and extend its lease.
      answerHeartbeat(state, { ...message, readId: 0, sentAt: 0 });
      return;
    case 'request-vote':
      refuseVote(state, message);
      return;
    case 'read-index':
      refuseRead(state, message);
      return;
    default:
      // Answers to something that is over.
      return;
  }
}
