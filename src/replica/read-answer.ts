/** Writes the answer to one batch of reads, in as many frames as it needs. */
import { isRaftError } from '../errors.js';
import type { ByteRange } from '../machine/bytes.js';
import type { RefusalReason } from '../machine/protocol.js';
import type { StateMachine } from '../machine/state-machine.js';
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
}

/** Reads from the state and sends the values, or refuses the request. Returns the bytes sent. */
export function answerRead(
  machine: StateMachine,
  request: ReadRequest,
  { index, entryBytesMax }: ReadAnswerOptions,
  replies: Replies,
): number {
  const answer = query(machine, request.batch, index);
  if (typeof answer === 'string') {
    replies.refuse(request, answer);
    return 0;
  }
  replies.sendParts(request, answer, entryBytesMax);
  return answer.end - answer.start;
}

/** The answer, or why there is none. A bad request of a client must not end a replica. */
function query(machine: StateMachine, batch: ByteRange, index: number): ByteRange | RefusalReason {
  try {
    return machine.query(batch, index);
  } catch (error) {
    if (isRaftError(error, 'RAFT_BROKEN_INVARIANT')) return 'malformed';
    if (isRaftError(error, 'RAFT_VALUE_TOO_LARGE')) return 'answer-too-large';
    throw error;
  }
}
