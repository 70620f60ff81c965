/**
 * The interfaces through which a node sends frames to other actors, such as nodes and clients. To
 * avoid a copy, a frame is written in place: call `begin`, write the body into `bytes` at `offset`,
 * and call `end`.
 *
 * On real threads, a `Channel` is a `LinkWriter`, which writes to a ring buffer in shared memory.
 * The simulator has its own implementation. Each link has two lanes, so that small control messages
 * never wait behind bulk data.
 */
import type { Lane, Refusal } from '../actor/mailbox/link.ts';
import type { ActorId } from '../actor/space.ts';

/** The sending end of the link to one other actor. */
export interface Channel {
  /**
   * The memory to write to, and the 8-byte aligned offset of the body. Both are valid after
   * `begin`.
   */
  readonly bytes: Buffer;
  readonly offset: number;
  /** Why the last `begin` returned false. */
  readonly refusal: Refusal;
  /**
   * Reserves space for a frame. Returns false, and reserves nothing, if there is no space or no
   * receiver. If `incarnation` is given, the frame is delivered only to that incarnation (lifetime)
   * of the receiver.
   */
  begin(
    lane: Lane,
    kind: number,
    bodyBytesMax: number,
    correlationId?: number,
    incarnation?: number,
  ): boolean;
  /** Sends the frame. `bodyBytes` is the actual length of its body. */
  end(bodyBytes: number): void;
}

/**
 * What a replica needs from its actor: links to other actors, and backpressure on their requests.
 */
export interface Exchange {
  channel(to: ActorId): Channel | undefined;
  /** Stops reading bulk frames from `source` until `unhold`, which applies backpressure to it. */
  hold(source: ActorId): void;
  unhold(source: ActorId): void;
}
