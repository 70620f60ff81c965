/**
 * Sends a node's responses and rejections to clients, and to followers that forwarded a write. Each
 * is written as a frame to a fixed-size ring buffer in shared memory, which the receiver reads.
 *
 * A response that does not fit into the receiver's ring buffer is queued here, in order, and
 * retried by `flush`. While a client has queued responses, the node stops reading its requests.
 * This backpressure keeps a slow client from growing the queue without limit.
 */
import type { Lane } from '../actor/mailbox/link.ts';
import type { Frame } from '../actor/mailbox/mailbox.ts';
import type { ActorId } from '../actor/space.ts';
import type { ByteRange } from '../protocol/bytes.ts';
import type { RejectionReason } from '../protocol/frames.ts';
import {
  clientFrame,
  noActor,
  partHeaderBytes,
  rejectionBytes,
  rejectionCode,
} from '../protocol/frames.ts';
import { type NodeBounds, nodeBounds } from './bounds.ts';
import type { Exchange } from './channel.ts';

/** The return address of a request: the actor that sent it, and its request id. */
export interface Origin {
  readonly actor: ActorId;
  /**
   * The incarnation (lifetime) of the actor that sent the request, or 0 for any. Each incarnation
   * numbers its requests from 1, so a response meant for an earlier one could be matched to the
   * wrong request.
   */
  readonly incarnation: number;
  readonly requestId: number;
}

interface QueuedResponse {
  readonly lane: Lane;
  readonly kind: number;
  readonly origin: Origin;
  readonly body: Uint8Array;
}

/** The origin of batches that the leader proposes itself. Responses to it are discarded. */
export const nobody: Origin = { actor: -1, incarnation: 0, requestId: 0 };

/** Returns the address for the response to this frame. */
export function originOf({ source, sourceIncarnation, correlationId }: Frame): Origin {
  return { actor: source, incarnation: sourceIncarnation, requestId: correlationId };
}

const emptyBody = new Uint8Array(0);
const rejectionBody = Buffer.alloc(rejectionBytes);

export class Responses {
  readonly #exchange: Exchange;
  /**
   * Whether backpressure may be applied to an actor. True for clients; frames from nodes must
   * always be read.
   */
  readonly #allowsBackpressure: (actor: ActorId) => boolean;
  readonly #leader: () => ActorId | undefined;
  readonly #bounds: NodeBounds;
  readonly #waiting = new Map<ActorId, QueuedResponse[]>();

  /** `leader` returns the current leader, which every rejection includes as a hint. */
  constructor(
    exchange: Exchange,
    allowsBackpressure: (actor: ActorId) => boolean,
    leader: () => ActorId | undefined = () => undefined,
    bounds: NodeBounds = nodeBounds,
  ) {
    this.#bounds = bounds;
    this.#exchange = exchange;
    this.#allowsBackpressure = allowsBackpressure;
    this.#leader = leader;
  }

  /** The number of queued responses. */
  get size(): number {
    if (this.#waiting.size === 0) return 0;
    let size = 0;
    for (const queue of this.#waiting.values()) size += queue.length;
    return size;
  }

  /**
   * Chooses the lane for a write response. Results of a custom state machine can make it too large
   * for the control lane.
   */
  laneOf(byteLength: number): Lane {
    return byteLength <= this.#bounds.controlResponseBytesMax ? 'control' : 'bulk';
  }

  send(origin: Origin, lane: Lane, kind: number, body: Uint8Array): void {
    const { actor } = origin;
    if (origin === nobody) return;
    const queue = this.#waiting.get(actor);
    if (queue === undefined && this.#trySend({ lane, kind, origin, body })) return;
    // Queue a copy, because the caller may reuse the body's memory. `Buffer.slice` would only
    // create a view.
    const waiting = { lane, kind, origin, body: new Uint8Array(body) };
    if (queue) queue.push(waiting);
    else this.#waiting.set(actor, [waiting]);
    if (this.#allowsBackpressure(actor)) this.#exchange.hold(actor);
  }

  /** Sends an empty frame, or drops it if the link has no space. */
  notify(origin: Origin, kind: number): void {
    if (origin !== nobody) this.#trySend({ lane: 'control', kind, origin, body: emptyBody });
  }

  reject(origin: Origin, reason: RejectionReason): void {
    this.send(origin, 'control', clientFrame.refusal, this.#encodeRejection(reason));
  }

  rejectAll(origins: readonly Origin[], reason: RejectionReason): void {
    for (const origin of origins) this.reject(origin, reason);
  }

  /**
   * Returns a callback to call with the response to each batch of an entry, in the order of
   * `origins`. Responses of up to `entryBytesMax` bytes fit into every ring buffer. Larger ones are
   * sent in parts.
   */
  batchResponder(
    origins: readonly Origin[],
    entryBytesMax: number,
  ): (response: Uint8Array) => void {
    let next = 0;
    return (response) => {
      const origin = origins[next];
      next += 1;
      if (origin === undefined || origin === nobody) return;
      if (response.length <= entryBytesMax) {
        this.send(origin, this.laneOf(response.length), clientFrame.writeResponse, response);
        return;
      }
      // A response can be this large if many conditions failed, because it contains the actual
      // values.
      const bytes = Buffer.concat([Buffer.alloc(partHeaderBytes), response]);
      this.sendParts(origin, { bytes, start: partHeaderBytes, end: bytes.length }, entryBytesMax);
    };
  }

  /**
   * Sends a response in as many frames as necessary. The buffer must have `partHeaderBytes` of free
   * space before `start`, and its contents are overwritten.
   */
  sendParts(origin: Origin, { bytes, start, end }: ByteRange, entryBytesMax: number): void {
    const total = end - start;
    const partBytesMax = Math.min(this.#bounds.responsePartBytesMax, entryBytesMax);
    for (let offset = 0; offset < total; offset += partBytesMax) {
      // Write the header directly before its part, over bytes that have already been sent.
      const at = start + offset - partHeaderBytes;
      bytes.writeUInt32LE(offset, at);
      bytes.writeUInt32LE(total, at + 4);
      const body = bytes.subarray(at, Math.min(end, start + offset + partBytesMax));
      this.send(origin, 'bulk', clientFrame.partOfResponse, body);
    }
  }

  /**
   * Sends the queued responses that now fit, and lifts the backpressure on clients whose queue is
   * empty.
   */
  flush(): void {
    if (this.#waiting.size === 0) return;
    for (const [actor, queue] of this.#waiting) {
      let sent = 0;
      for (const waiting of queue) {
        if (!this.#trySend(waiting)) break;
        sent += 1;
      }
      queue.splice(0, sent);
      if (queue.length > 0) continue;
      this.#waiting.delete(actor);
      this.#exchange.unhold(actor);
    }
  }

  /**
   * Drops the queue of a disconnected client. Also lifts its backpressure, because its actor id may
   * be reused.
   */
  forget(actor: ActorId): void {
    if (this.#waiting.delete(actor)) this.#exchange.unhold(actor);
  }

  /**
   * Returns true if the frame was sent or its receiver is gone, and false if it must be retried
   * later.
   */
  #trySend({ lane, kind, origin, body }: QueuedResponse): boolean {
    const { actor, incarnation, requestId } = origin;
    const channel = this.#exchange.channel(actor);
    if (channel === undefined) return true;
    if (channel.begin(lane, kind, body.length, requestId, incarnation)) {
      channel.bytes.set(body, channel.offset);
      channel.end(body.length);
      return true;
    }
    if (channel.refusal !== 'too-large') return channel.refusal !== 'full';
    // The response is too large for the link. The requester is still waiting, so send a rejection
    // instead.
    const reason = kind === clientFrame.partOfResponse ? 'response-too-large' : 'in-doubt';
    const rejection = { lane: 'control', kind: clientFrame.refusal, origin } as const;
    return this.#trySend({ ...rejection, body: this.#encodeRejection(reason) });
  }

  /** Encodes a rejection into a shared buffer, which is valid until the next call. */
  #encodeRejection(reason: RejectionReason): Buffer {
    rejectionBody.writeUInt32LE(rejectionCode[reason], 0);
    rejectionBody.writeUInt32LE(this.#leader() ?? noActor, 4);
    return rejectionBody;
  }
}
