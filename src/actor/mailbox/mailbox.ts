/**
 * An actor's mailbox, from which it reads the frames that other actors have sent it. Each sender
 * has its own link to the actor, with two ring buffers in shared memory: a control lane and a bulk
 * lane (`link.ts`). The mailbox is the receiving end of all those links.
 *
 * `drain` first reads every control lane. It then reads the bulk lanes within a budget, starting at
 * a different link each time for fairness. It drops frames that are corrupt, and frames from or to
 * an incarnation (one run of an actor) that has died. The exception is a response to `ask`, which
 * still counts if its sender has died since.
 *
 * Frames are not copied. They stay in shared memory until `release`, so a handler may keep views of
 * them until then, but no longer.
 */

import type { ActorId, Space } from '../space.ts';
import {
  envelopeBytes,
  isIntact,
  loadEnvelope,
  messageKinds,
  type ReusedEnvelope,
  readEnvelope,
} from './envelope.ts';
import type { Lane, LinkBuffers } from './link.ts';
import { LinkReader } from './link-reader.ts';
import { RingReader } from './ring.ts';

/**
 * A binary message that an actor has received, as passed to the handler of `Mailbox.drain`. The
 * same object is reused for every frame, so do not keep a reference to it.
 */
export interface Frame {
  /** The id of the actor that sent this message. */
  readonly source: ActorId;
  /**
   * The sending actor's incarnation number: 1 at first, 2 after a restart, and so on. When you
   * respond, pass this number to `LinkWriter.begin`, so that the response is not delivered if the
   * sender has since restarted.
   */
  readonly sourceIncarnation: number;
  /** The id of the actor that this message is addressed to. */
  readonly destination: ActorId;
  /**
   * The message type that the sender passed to `LinkWriter.begin` or `LinkWriter.send`. Types 0 to
   * 239 are available to applications.
   */
  readonly kind: number;
  /** The priority with which this message was sent: `control` (high) or `bulk` (ordinary). */
  readonly lane: Lane;
  /** The id that matches a response to its request, or 0 for a one-way message. */
  readonly correlationId: number;
  /**
   * The memory that holds this message, valid until `Mailbox.release` is called. The body is
   * `bytes.subarray(start, end)`, and the header precedes it.
   */
  readonly bytes: Buffer;
  /** The offset in `bytes` at which the message body starts. */
  readonly start: number;
  /** The offset in `bytes` just past the end of the message body. */
  readonly end: number;
}

/** Limits on how many messages and bytes one call to `Mailbox.drain` delivers. */
export interface DrainBudget {
  /**
   * The maximum number of ordinary messages that one call to `Mailbox.drain` delivers.
   * High-priority (`control`) messages are not held back by this limit. Default: 1,024.
   */
  readonly framesMax?: number;
  /**
   * The number of bytes after which a call to `Mailbox.drain` stops delivering messages.
   * High-priority (`control`) messages are not held back by this limit. Default: 1 MiB.
   */
  readonly bytesMax?: number;
}

/** The counts of what an actor's mailbox has delivered and dropped since the actor started. */
export interface MailboxCounters {
  /** The number of frames that the mailbox has delivered. */
  readonly frames: number;
  /** The total size of the messages that the mailbox has delivered, in bytes. */
  readonly bytes: number;
  /** How many times the actor has checked its mailbox for messages, with `Mailbox.drain`. */
  readonly drains: number;
  /** The number of messages dropped because the sender or recipient died before delivery. */
  readonly stale: number;
  /** The number of messages dropped because their checksum did not match. */
  readonly corrupt: number;
}

type Mutable<T> = { -readonly [K in keyof T]: T[K] };

/**
 * The maximum number of control frames that one drain takes from a link, so that a peer cannot keep
 * the drain running forever.
 */
const controlFramesMax = 4096;

const emptyBuffer = Buffer.alloc(0);

/** An actor's inbox, from which it reads the frames that other actors send it. */
export class Mailbox {
  /** The id of the actor that reads this mailbox. */
  readonly owner: ActorId;
  readonly #space: Space;
  // Copied on write, because a handler may attach or detach a link in the middle of a drain.
  #links: readonly LinkReader[] = [];
  readonly #incarnation: number;
  readonly #counters = { frames: 0, bytes: 0, drains: 0, stale: 0, corrupt: 0 };
  readonly #frame: Mutable<Frame> & ReusedEnvelope = {
    source: 0,
    sourceIncarnation: 0,
    destination: 0,
    destinationIncarnation: 0,
    kind: 0,
    lane: 'control',
    correlationId: 0,
    bytes: emptyBuffer,
    start: 0,
    end: 0,
  };
  #next = 0;
  /** The links from which frames were taken since the last `release`. */
  #taken: LinkReader[] = [];
  /**
   * @internal Whether the last drain left no frames behind. The loop resets it before each turn.
   */
  isDrained = false;
  /** @internal The number of `suspend` calls that are in effect. */
  suspensions = 0;

  /**
   * An owner that the supervisor may mark as dead at any moment must pass its own `incarnation`
   * instead of relying on the shared value.
   */
  constructor(space: Space, owner: ActorId, incarnation: number = space.incarnation(owner)) {
    this.#space = space;
    this.owner = owner;
    this.#incarnation = incarnation;
  }

  /**
   * Starts receiving messages from another actor, including any that it has already sent. `buffers`
   * is the shared memory that the other actor writes its messages into.
   */
  attach(buffers: LinkBuffers): void {
    this.detach(buffers.source);
    this.#links = [...this.#links, new LinkReader(buffers)];
    this.#space.ring(this.owner);
  }

  /** Stops receiving messages from the actor `source`. */
  detach(source: ActorId): void {
    this.#links = this.#links.filter((link) => link.source !== source);
    this.#taken = this.#taken.filter((link) => link.source !== source);
  }

  /** Stops receiving messages from all actors. */
  close(): void {
    this.#links = [];
    this.#taken.length = 0;
    this.#frame.bytes = emptyBuffer;
  }

  /**
   * Stops reading ordinary (`bulk`) messages from the actor `source` until you call `unhold`. This
   * applies backpressure to that actor.
   *
   * During fault injection, messages can travel through the supervisor instead of directly. Those
   * messages are still delivered, because they share one buffer with those of other senders.
   */
  hold(source: ActorId): void {
    const link = this.#linkOf(source);
    if (link) link.isHeld = true;
  }

  /** Resumes reading the messages from the actor `source`, which `hold` had suspended. */
  unhold(source: ActorId): void {
    const link = this.#linkOf(source);
    if (link) link.isHeld = false;
    this.#space.ring(this.owner);
  }

  /**
   * @internal Stops delivering bulk frames from all senders, even in the middle of a drain, until
   * the result is called.
   */
  suspend(): () => void {
    this.suspensions += 1;
    return () => {
      this.suspensions -= 1;
      this.#space.ring(this.owner);
    };
  }

  /** @internal Shows `handler` the unread responses from `source`, and leaves them in the ring. */
  peekResponses(source: ActorId, handler: (frame: Frame) => void): void {
    const link = this.#linkOf(source);
    if (link === undefined) return;
    const reader = new RingReader(link.memory, link.memory.bulk);
    for (let at = reader.take(); at >= 0; at = reader.take()) {
      const { bytes } = reader.memory;
      const { destinationIncarnation, ...fields } = readEnvelope(bytes.subarray(at));
      const isOurs = fields.destination === this.owner && fields.source === source;
      if (!isOurs || destinationIncarnation !== this.#incarnation) continue;
      if (!isResponse(fields.kind)) continue;
      const end = at + reader.takenBytes;
      handler({ ...fields, lane: 'bulk', bytes, start: at + envelopeBytes, end });
    }
  }

  /** Whether the mailbox has no messages waiting to be delivered. */
  get isEmpty(): boolean {
    if (this.suspensions > 0) return true;
    const links = this.#links;
    for (let at = 0; at < links.length; at += 1) if (links[at]?.isEmpty === false) return false;
    return true;
  }

  /** A copy of the mailbox's counts of delivered and dropped messages. */
  get counters(): MailboxCounters {
    return { ...this.#counters };
  }

  /**
   * Calls `handler` for each waiting frame, and returns how many were delivered. Call `release`
   * afterwards to free their space.
   */
  drain(handler: (frame: Frame) => void, budget: DrainBudget = {}): number {
    const { framesMax = 1024, bytesMax = 2 ** 20 } = budget;
    const before = this.#counters.frames;
    const bytesBefore = this.#counters.bytes;
    this.#counters.drains += 1;
    const links = this.#links;
    const count = links.length;
    this.isDrained = true;
    // Most lanes are empty, so these loops compare head and tail without a call. The plain read is
    // safe for the reason that `RingReader.isEmpty` gives.
    for (let at = 0; at < count; at += 1) {
      const link = links[at] as LinkReader;
      const { memory, layout, tail } = link.control;
      if (memory.words[layout.headWord] === tail) continue;
      this.#drainLane(link, 'control', handler, controlFramesMax);
    }
    for (let step = 0; step < count; step += 1) {
      const link = links[(this.#next + step) % count] as LinkReader;
      const { memory, layout, tail } = link.bulk;
      if (memory.words[layout.headWord] === tail || link.isHeld) continue;
      const framesLeft = framesMax - (this.#counters.frames - before);
      const bytesLeft = bytesMax - (this.#counters.bytes - bytesBefore);
      if (framesLeft > 0 && bytesLeft > 0)
        this.#drainLane(link, 'bulk', handler, framesLeft, bytesLeft);
      else this.isDrained = false;
    }
    this.#next = count === 0 ? 0 : (this.#next + 1) % count;
    return this.#counters.frames - before;
  }

  /**
   * Frees the buffer space of all messages that `drain` has delivered, and wakes any senders that
   * are waiting for space.
   */
  release(): void {
    for (let link = this.#taken.pop(); link !== undefined; link = this.#taken.pop()) {
      if (link.release()) this.#space.remind(link.source);
    }
  }

  #linkOf(source: ActorId): LinkReader | undefined {
    return this.#links.find((link) => link.source === source);
  }

  #drainLane(
    link: LinkReader,
    lane: Lane,
    handler: (frame: Frame) => void,
    framesMax: number,
    bytesMax = Number.POSITIVE_INFINITY,
  ): void {
    const reader = lane === 'bulk' ? link.bulk : link.control;
    const frame = this.#frame;
    // Take only about half of the ring before it is released, so that a sender that keeps writing
    // during the drain still finds space.
    let bytesLeft = Math.min(bytesMax, reader.layout.capacity / 2);
    this.#recordTaken(link);
    for (let taken = 0; taken < framesMax && bytesLeft > 0; taken += 1) {
      if (lane === 'bulk' && (link.isHeld || this.suspensions > 0)) return;
      const at = reader.take();
      if (at < 0) return;
      bytesLeft -= reader.takenBytes;
      loadEnvelope(reader.memory.words, at, frame);
      // The frame was routed if the supervisor or its router forwarded it for another actor.
      if (frame.source !== link.source) {
        this.#drainDirect(frame.source, lane, handler);
        loadEnvelope(reader.memory.words, at, frame); // The direct frames used the same object.
      }
      if (this.#open(link, reader, lane, at)) handler(frame);
    }
    this.isDrained = false;
  }

  #recordTaken(link: LinkReader): void {
    if (!this.#taken.includes(link)) this.#taken.push(link);
  }

  /**
   * Delivers the frames that are still in the direct ring from `source`, ahead of a routed frame of
   * that sender, to preserve the link's order. They must be older, because a sender uses the direct
   * ring again only after all its routed frames have been delivered or dropped.
   */
  #drainDirect(source: ActorId, lane: Lane, handler: (frame: Frame) => void): void {
    const link = this.#linkOf(source);
    if (link === undefined) return;
    const reader = link[lane];
    this.#recordTaken(link);
    for (let at = reader.take(); at >= 0; at = reader.take()) {
      loadEnvelope(reader.memory.words, at, this.#frame);
      if (this.#open(link, reader, lane, at)) handler(this.#frame);
    }
  }

  /**
   * Completes the reusable `Frame` object, which holds the envelope of the frame that `reader` took
   * last. Returns false if the frame must be dropped.
   */
  #open(link: LinkReader, reader: RingReader, lane: Lane, at: number): boolean {
    const { bytes, words } = reader.memory;
    const byteLength = reader.takenBytes;
    const frame = this.#frame;
    if (frame.destination === this.owner) {
      // A routed frame has reached its destination, so settle it even if it is then dropped.
      if (frame.source !== link.source) {
        this.#linkOf(frame.source)?.memory.settle(bytes, at);
        if (!isIntact(bytes, words, at, byteLength)) {
          this.#counters.corrupt += 1;
          return false;
        }
      }
      // A frame is stale if the incarnation that it is meant for, or the one that sent it, has died.
      const isStale =
        frame.destinationIncarnation !== this.#incarnation ||
        (frame.sourceIncarnation !== this.#space.incarnation(frame.source) &&
          !isResponse(frame.kind));
      if (isStale) {
        this.#counters.stale += 1;
        return false;
      }
    }
    frame.lane = lane;
    frame.bytes = bytes;
    frame.start = at + envelopeBytes;
    frame.end = at + byteLength;
    this.#counters.frames += 1;
    this.#counters.bytes += byteLength;
    return true;
  }
}

/** Whether a frame of this kind is a response to `ask`. */
function isResponse(kind: number): boolean {
  return kind === messageKinds.response || kind === messageKinds.failure;
}
