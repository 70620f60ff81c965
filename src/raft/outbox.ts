/**
 * Queues the Raft core's outgoing messages. The core does no I/O, so "sending" a message adds it to
 * one of two lists that the caller receives in the next `Ready` batch:
 *
 * - `messages` may be sent immediately, in parallel with the batch's disk write.
 * - `messagesAfterDurable` vouch for the node's term, vote or log, so the caller must hold them
 *   back until the batch is on stable storage.
 */
import type { MessageBody, NodeId, OutboundMessage } from './message.ts';
import type { RaftState } from './state.ts';

/** Queues a message that may be sent immediately, because it does not depend on a disk write. */
export function send(state: RaftState, to: NodeId, body: MessageBody, term?: number): void {
  state.outbox.messages.push(withEnvelope(state, to, body, term));
}

/**
 * Queues a message to be sent once the current batch is durable. Figure 2: the term, vote and log
 * are "updated on stable storage before responding to RPCs". A RequestVote is treated in the same
 * way, because the candidate has voted for itself.
 */
export function sendAfterDurable(state: RaftState, to: NodeId, body: MessageBody): void {
  state.outbox.messagesAfterDurable.push(withEnvelope(state, to, body));
}

/**
 * Queues a successful AppendEntries response, which reports that this node's log matches the
 * leader's up to `matchIndex`. Consecutive acknowledgements to the same leader are merged into the
 * last one.
 */
export function acknowledge(
  state: RaftState,
  to: NodeId,
  { matchIndex, prevLogIndex }: { readonly matchIndex: number; readonly prevLogIndex: number },
): void {
  const queue = state.outbox.messagesAfterDurable;
  const previous = queue.at(-1);
  if (
    previous?.kind === 'append-entries-response' &&
    previous.success &&
    previous.to === to &&
    previous.term === state.currentTerm &&
    previous.matchIndex <= matchIndex
  ) {
    queue.pop();
  }
  // The message is built inline for speed, as in `sendAppend`. These two kinds are most of the
  // traffic.
  queue.push({
    kind: 'append-entries-response',
    from: state.id,
    to,
    term: state.currentTerm,
    success: true,
    matchIndex,
    prevLogIndex,
    lastLogIndex: state.log.lastIndex,
  });
}

/** Adds the envelope to a message. Only a PreVote and a response that grants it override `term`. */
function withEnvelope(
  { id, currentTerm }: RaftState,
  to: NodeId,
  body: MessageBody,
  term: number = currentTerm,
): OutboundMessage {
  return { from: id, to, term, ...body };
}
