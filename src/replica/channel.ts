/**
 * How a replica writes to another actor: it begins a frame, fills it in place and ends it.
 *
 * `LinkWriter` of the actor runtime is one; the simulator brings its own.
 */
import type { Lane, Refusal } from '../actor/mailbox/link.js';
import type { ActorId } from '../actor/space.js';

export interface Channel {
  /** After `begin`: the memory to write to, and where the body starts (8-aligned). */
  readonly bytes: Buffer;
  readonly offset: number;
  /** After a refused `begin`: why. */
  readonly refusal: Refusal;
  /**
   * False when there is no room or nobody at the other end; then nothing was begun. With
   * `incarnation` the frame is only for that incarnation of the receiver.
   */
  begin(
    lane: Lane,
    kind: number,
    bodyBytesMax: number,
    correlationId?: number,
    incarnation?: number,
  ): boolean;
  end(bodyBytes: number): void;
  /** Set before `begin`: the receiver is not woken for this frame. */
  isQuiet?: boolean;
}

/** What a replica needs of its actor: the links to others, and a way to slow them down. */
export interface Exchange {
  channel(to: ActorId): Channel | undefined;
  /** Leaves the bulk frames of one source unread, so that it has to wait. */
  hold(source: ActorId): void;
  unhold(source: ActorId): void;
  /** Wakes whoever got a quiet frame. Without it, no frame is quiet. */
  wake?(to: ActorId): void;
  /** Whether a network fault is installed. No frame is quiet then. */
  hasFaults?(): boolean;
}
