/**
 * Writes the answer to one batch of reads, in as many frames as it needs. If the values are large,
 * only the first reads are answered. The client asks again for the others.
 */
import { isRaftError } from '../base/errors.js';
import type { ByteRange } from '../protocol/bytes.js';
import type { RefusalReason } from '../protocol/frames.js';
import type { ReadTime } from '../state-machine/queries/query.js';
import type { StateMachine } from '../state-machine/state-machine.js';
import { type NodeBounds, nodeBounds } from './bounds.js';
import type { Origin, Replies } from './replies.js';

/** A get batch and who asked for it. */
export interface ReadRequest extends Origin {
  readonly batch: ByteRange;
}

export interface ReadAnswerOptions {
  /** The last entry that was applied to the state. */
  readonly index: number;
  /** The longest payload of an entry, for which every ring has room. */
  readonly entryBytesMax: number;
  /** See `StateMachine.query`. */
  readonly clock?: ReadTime | undefined;
  /** Default: `nodeBounds`. */
  readonly bounds?: NodeBounds;
}

/** Reads from the state and sends the values, or refuses the request. Returns the bytes sent. */
export function answerRead(
  machine: StateMachine,
  request: ReadRequest,
  { index, entryBytesMax, clock, bounds = nodeBounds }: ReadAnswerOptions,
  replies: Replies,
): number {
  const bytesWanted = Math.min(bounds.readBytesWanted, 2 * entryBytesMax);
  const answer = query(() => machine.query(request.batch, index, bytesWanted, clock));
  if (typeof answer === 'string') {
    replies.refuse(request, answer);
    return 0;
  }
  replies.sendParts(request, answer, entryBytesMax);
  return answer.end - answer.start;
}

/** The answer, or why there is none. A bad request of a client must not end a replica. */
function query(ask: () => ByteRange): ByteRange | RefusalReason {
  try {
    return ask();
  } catch (error) {
    if (isRaftError(error, 'RAFT_BROKEN_INVARIANT')) return 'malformed';
    if (isRaftError(error, 'RAFT_VALUE_TOO_LARGE')) return 'answer-too-large';
    throw error;
  }
}
