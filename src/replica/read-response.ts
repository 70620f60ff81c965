/**
 * The last step of a node's read path: runs one batch of reads against the state machine and sends
 * the response, split into as many frames as necessary. The caller (`reads.ts`) has already checked
 * that the state is recent enough.
 *
 * If the values are large, the response covers only the first reads, and the client requests the
 * rest again.
 */
import { isRaftError } from '../base/errors.ts';
import type { ByteRange } from '../protocol/bytes.ts';
import type { RejectionReason } from '../protocol/frames.ts';
import type { ReadTime } from '../state-machine/queries/query.ts';
import type { StateMachine } from '../state-machine/state-machine.ts';
import { type NodeBounds, nodeBounds } from './bounds.ts';
import type { Origin, Responses } from './responses.ts';

/** A batch of reads, and the client that requested it. */
export interface ReadRequest extends Origin {
  readonly batch: ByteRange;
}

export interface ReadResponseOptions {
  /** The index of the last entry applied to the state. */
  readonly index: number;
  /** The maximum payload size of an entry. Every ring buffer can hold a frame of this size. */
  readonly entryBytesMax: number;
  /**
   * The current time and the read's arrival time, for keys with a TTL. See `StateMachine.query`.
   */
  readonly clock?: ReadTime | undefined;
  /** Default: `nodeBounds`. */
  readonly bounds?: NodeBounds;
}

/**
 * Executes the reads, and sends the results or a rejection. Returns the size of the results in
 * bytes.
 */
export function respondToRead(
  machine: StateMachine,
  request: ReadRequest,
  { index, entryBytesMax, clock, bounds = nodeBounds }: ReadResponseOptions,
  responses: Responses,
): number {
  const bytesWanted = Math.min(bounds.readBytesWanted, 2 * entryBytesMax);
  const response = query(() => machine.query(request.batch, index, bytesWanted, clock));
  if (typeof response === 'string') {
    responses.reject(request, response);
    return 0;
  }
  responses.sendParts(request, response, entryBytesMax);
  return response.end - response.start;
}

/**
 * Runs a query and converts request errors to rejection reasons. A bad request must not crash the
 * node.
 */
function query(execute: () => ByteRange): ByteRange | RejectionReason {
  try {
    return execute();
  } catch (error) {
    if (isRaftError(error, 'RAFT_BROKEN_INVARIANT')) return 'malformed';
    if (isRaftError(error, 'RAFT_VALUE_TOO_LARGE')) return 'response-too-large';
    throw error;
  }
}
