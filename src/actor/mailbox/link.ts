/**
 * A link: the one-way channel from one actor to another, in shared memory. It has two ring buffers,
 * or lanes: a small one for control frames (binary messages) and a large one for bulk data, so that
 * urgent frames never wait behind data. `LinkWriter` is the sender's end, `LinkReader` is the
 * receiver's end, and `LinkMemory` is the state that both ends share with the supervisor.
 *
 * A link outlives restarts of its actors, so each frame names the incarnations (the runs of the two
 * actors) that it is from and for. Incarnation 0 in shared memory means that the actor is dead.
 *
 * A link is in one of two modes, which only the supervisor sets:
 *
 * - Express: frames go straight into the link's own rings.
 * - Routed: frames take a detour through the supervisor or its router, which applies injected
 *   network faults and then forwards them. A routed frame is "settled" once it is delivered or
 *   dropped.
 *
 * Switching modes never reorders frames. The sender returns to express only after all its routed
 * frames have settled, and the receiver reads any remaining express frames before a routed one
 * (`mailbox.ts`).
 */
import { addFenced, exchangeFenced } from '../../base/memory/fences.js';
import { bytesOf, growMemory, reserveMemory } from '../../base/memory/lazy-memory.js';
import { setBytes } from '../../base/memory/shared-copy.js';
import type { ActorId, Space } from '../space.js';
import {
  envelopeBytes,
  type FrameMemory,
  routeGeneration,
  sealRouted,
  settlesRoute,
  writeEnvelope,
} from './envelope.js';
import { type RingLayout, RingReader, RingWriter, warmBytes } from './ring.js';

/**
 * The shared memory and buffer sizes of a link, which is a one-way channel between two actors. The
 * object is structured-cloneable, so it can be sent to the threads of both actors. Each actor uses
 * its copy to open its end of the link.
 */
export interface LinkBuffers {
  readonly source: ActorId;
  readonly destination: ActorId;
  readonly memory: SharedArrayBuffer;
  readonly controlBytes: number;
  readonly bulkBytes: number;
}

/**
 * The priority of a message between actors: `control` (high) or `bulk` (ordinary). Each priority
 * has its own ring buffer. The receiver reads the small `control` buffer before the large `bulk`
 * buffer.
 */
export type Lane = 'control' | 'bulk';

/**
 * The reason that a message from one actor to another could not be sent. The buffer between them is
 * `full`, the receiver is `dead` or disconnected, or the message is `too-large` for the buffer.
 * `LinkWriter.refusal` holds this value after a failed send.
 */
export type Refusal = 'full' | 'dead' | 'too-large';

/**
 * Message counts for a link, which is a one-way channel between two actors. An actor is a task that
 * communicates by messages, usually in its own thread.
 */
export interface LinkCounters {
  /** The number of frames (binary messages) sent over the link. It wraps around to 0 at 2^32. */
  readonly sent: number;
  /** The number of frames (binary messages) rejected because the link's ring buffer was full. */
  readonly refusedFull: number;
  /**
   * The number of this link's messages that are waiting for the supervisor to relay them. When
   * network faults are injected, messages pass through the supervisor instead of going directly to
   * the receiving actor. The supervisor then forwards or drops each message.
   */
  readonly routedInFlight: number;
}

const modeExpress = 0;
const modeRouted = 1;

// The route word holds the generation in its high bits and the number of routed frames in flight in
// its low bits, so that both can be updated atomically.
const routeCountBits = 22;
const routeCountMask = (1 << routeCountBits) - 1;

// The layout of the link's header, as 32-bit word indexes. Words that one side writes often are in
// separate cache lines (16 words each).
const word = {
  mode: 0,
  route: 1,
  refusedFull: 16,
  wantsSpace: 17,
  controlHead: 32,
  controlTail: 48,
  bulkHead: 64,
  sent: 65,
  /** A 64-bit float that takes two words, so that the total does not overflow. */
  sentBytes: 66,
  bulkTail: 80,
} as const;
const headerBytes = 384;

/**
 * The buffer sizes for a connection between two actors, as passed to `Supervisor.connect`. Each
 * direction has two ring buffers: one for high-priority messages and one for ordinary messages.
 */
export interface RingOptions {
  /**
   * The capacity in bytes of the ring buffer for high-priority (`control`) messages. Must be a
   * power of two. Default: 64 KiB.
   */
  readonly controlBytes?: number;
  /**
   * The capacity in bytes of the ring buffer for ordinary (`bulk`) messages. Must be a power of
   * two. The memory is allocated on demand. Default: 4 MiB.
   */
  readonly bulkBytes?: number;
}

export function allocateLink(
  source: ActorId,
  destination: ActorId,
  { controlBytes = 2 ** 16, bulkBytes = 2 ** 22 }: RingOptions = {},
): LinkBuffers {
  const bulkStart = headerBytes + controlBytes;
  const memory = reserveMemory(bulkStart + bulkBytes, bulkStart + warmBytes);
  return { source, destination, memory, controlBytes, bulkBytes };
}

/**
 * A view of a link's shared memory, used by both ends and by the supervisor.
 *
 * Each routed frame is counted when it is sent, and settled exactly once, when it is delivered or
 * dropped. A killed thread can leave that count wrong: a frame may be counted but not sent, or
 * settled but not released. When either end dies, the supervisor therefore resets the count and
 * starts a new "generation". Frames from an older generation settle nothing, and are stale wherever
 * they arrive.
 */
export class LinkMemory implements FrameMemory {
  bytes: Buffer = Buffer.alloc(0);
  words: Int32Array = new Int32Array();
  readonly control: RingLayout;
  readonly bulk: RingLayout;
  buffers: LinkBuffers;
  #sentBytes: Float64Array;

  constructor(buffers: LinkBuffers) {
    this.buffers = buffers;
    this.#sentBytes = new Float64Array(buffers.memory, 4 * word.sentBytes, 1);
    this.reach();
    this.control = {
      headWord: word.controlHead,
      tailWord: word.controlTail,
      dataStart: headerBytes,
      capacity: buffers.controlBytes,
    };
    this.bulk = {
      headWord: word.bulkHead,
      tailWord: word.bulkTail,
      dataStart: headerBytes + buffers.controlBytes,
      capacity: buffers.bulkBytes,
    };
  }

  /**
   * Lets the rings be freed once both ends are permanently gone. A copy of the header is kept, so
   * the counters remain readable.
   */
  release(): void {
    const memory = new SharedArrayBuffer(headerBytes);
    this.bytes.copy(Buffer.from(memory), 0, 0, headerBytes);
    this.buffers = { ...this.buffers, memory };
    this.bytes = Buffer.from(memory);
    this.words = new Int32Array(memory);
    this.#sentBytes = new Float64Array(memory, 4 * word.sentBytes, 1);
  }

  reach(end = 0): void {
    const { memory } = this.buffers;
    growMemory(memory, end);
    if (memory.byteLength === this.bytes.length) return;
    this.bytes = bytesOf(memory);
    this.words = new Int32Array(memory, 0, memory.byteLength >> 2);
  }

  setRouted(isRouted: boolean): void {
    Atomics.store(this.words, word.mode, isRouted ? modeRouted : modeExpress);
  }

  get isRouted(): boolean {
    return Atomics.load(this.words, word.mode) === modeRouted;
  }

  /** Whether the destination has read and released every frame that was sent in express mode. */
  get isExpressEmpty(): boolean {
    const { words } = this;
    return (
      Atomics.load(words, word.controlHead) === Atomics.load(words, word.controlTail) &&
      Atomics.load(words, word.bulkHead) === Atomics.load(words, word.bulkTail)
    );
  }

  /** Records that a routed frame was delivered or dropped. A duplicate has no effect. */
  settle(frame: Buffer, at = 0): void {
    if (settlesRoute(frame, at)) this.settleRouted(routeGeneration(frame, at));
  }

  /** Like `settle`, for a caller that knows that the frame is not a duplicate. */
  settleRouted(generation: number = this.#generation): void {
    for (;;) {
      const route = Atomics.load(this.words, word.route);
      if (route >>> routeCountBits !== generation || (route & routeCountMask) === 0) return;
      if (Atomics.compareExchange(this.words, word.route, route, route - 1) === route) return;
    }
  }

  /**
   * Starts a new generation with no frames in flight. The supervisor calls this when an end dies.
   */
  resetRoute(): void {
    Atomics.store(this.words, word.route, (this.#generation + 1) << routeCountBits);
  }

  get #generation(): number {
    return Atomics.load(this.words, word.route) >>> routeCountBits;
  }

  get counters(): LinkCounters {
    return {
      sent: Atomics.load(this.words, word.sent) >>> 0,
      refusedFull: Atomics.load(this.words, word.refusedFull),
      routedInFlight: this.routedInFlight,
    };
  }

  /** The total size of the bodies of all frames sent. */
  get sentBytes(): number {
    return this.#sentBytes[0] ?? 0;
  }

  get routedInFlight(): number {
    return Atomics.load(this.words, word.route) & routeCountMask;
  }

  /** Counts a frame that is about to be routed, and returns the generation that it belongs to. */
  countRouted(): number {
    return addFenced(this.words, word.route, 1) >>> routeCountBits;
  }

  /** Counts a sent frame. Only the sender may call this, because the update is not atomic. */
  countSent(bodyBytes = 0): void {
    this.#sentBytes[0] = this.sentBytes + bodyBytes;
    this.words[word.sent] = (this.words[word.sent] ?? 0) + 1;
  }

  countRefusal(): void {
    addFenced(this.words, word.refusedFull, 1);
  }

  /** Asks the receiver to wake the sender when it next frees space in a ring. */
  askForSpace(): void {
    Atomics.store(this.words, word.wantsSpace, 1);
  }

  takeRequestForSpace(): boolean {
    return (
      Atomics.load(this.words, word.wantsSpace) === 1 &&
      exchangeFenced(this.words, word.wantsSpace, 0) === 1
    );
  }
}

/**
 * The sending end of a link, which is a one-way channel between two actors (tasks that communicate
 * by messages). The writer puts binary messages, called frames, directly into shared memory.
 *
 * @example
 * function sendBytes(link: LinkWriter, kind: number, body: Uint8Array) {
 *   if (!link.begin('bulk', kind, body.length)) throw new Error(`Not sent: ${link.refusal}`);
 *   link.bytes.set(body, link.offset);
 *   link.end(body.length);
 * }
 */
export class LinkWriter {
  /** The id of the actor that sends over this link. */
  readonly source: ActorId;
  /** The id of the actor that receives from this link. */
  readonly destination: ActorId;
  /**
   * The memory that the two actors of this link share. It holds the traffic counters and a routing
   * flag. While that flag is set, the supervisor relays the link's messages so that it can inject
   * faults.
   */
  readonly memory: LinkMemory;
  /** The buffer to write the message body into, starting at `offset`. Valid after `begin`. */
  bytes: Buffer;
  /**
   * The offset in `bytes` at which to write the message body, a multiple of 8. Valid after `begin`.
   */
  offset = 0;
  /**
   * The number of times that the receiving actor has been started. The number is 1 after the first
   * start, 2 after a restart, and so on. Each successful call to `begin` updates it.
   */
  destinationIncarnation = 0;
  /**
   * The reason for the most recent failure to send on this link. The link's buffer was `full`, the
   * receiving actor was `dead` or disconnected, or the message was `too-large` for the buffer.
   */
  refusal: Refusal = 'full';
  /**
   * Whether to send messages without waking the receiving actor if it is idle. The receiver then
   * reads them the next time that it runs. Set this before you start a message with `begin`.
   */
  isQuiet = false;

  readonly #space: Space;
  readonly #sourceIncarnation: number;
  readonly #rings: { readonly control: RingWriter; readonly bulk: RingWriter };
  readonly #detour: LinkWriter | undefined;
  #ring: RingWriter;
  #isRouted = false;
  #isDetached = false;

  /**
   * `detour` is the sender's link to the router. Without one, the link is always express. An actor
   * that the supervisor may mark as dead at any moment must pass its own `sourceIncarnation`
   * instead of relying on the shared value.
   */
  constructor(
    space: Space,
    buffers: LinkBuffers,
    detour?: LinkWriter,
    sourceIncarnation: number = space.incarnation(buffers.source),
  ) {
    this.#space = space;
    this.#detour = detour;
    this.source = buffers.source;
    this.destination = buffers.destination;
    this.#sourceIncarnation = sourceIncarnation;
    this.memory = new LinkMemory(buffers);
    this.bytes = this.memory.bytes;
    this.#rings = {
      control: new RingWriter(this.memory, this.memory.control),
      bulk: new RingWriter(this.memory, this.memory.bulk),
    };
    this.#ring = this.#rings.bulk;
  }

  /**
   * Whether the current message takes a detour through the supervisor. The detour lets the
   * supervisor inject network faults. If false, the message goes directly to the receiving actor.
   * Each call to `begin` starts a new current message.
   */
  get isDetoured(): boolean {
    return this.#isRouted;
  }

  /**
   * Starts sending a frame (binary message) by reserving up to `bodyBytesMax` bytes for its body.
   * Write the body to this link's `bytes` buffer at its `offset`, and then call `end`. Returns
   * false, and stores the reason in `refusal`, if the frame cannot be sent.
   *
   * To avoid sending to an actor that has restarted, pass the `incarnation` that you expect it to
   * have. An actor's incarnation is the number of times that it has been started. The default, 0,
   * accepts any incarnation.
   */
  begin(
    lane: Lane,
    kind: number,
    bodyBytesMax: number,
    correlationId = 0,
    incarnation = 0,
  ): boolean {
    const destinationIncarnation = this.#space.incarnation(this.destination);
    if (destinationIncarnation === 0 || this.#isDetached) return this.#reject('dead');
    if (incarnation !== 0 && incarnation !== destinationIncarnation) return this.#reject('dead');
    this.destinationIncarnation = destinationIncarnation;
    this.#isRouted = this.#mustDetour();
    const rings = this.#isRouted && this.#detour ? this.#detour.#rings : this.#rings;
    this.#ring = lane === 'bulk' ? rings.bulk : rings.control;
    const at = this.#reserve(bodyBytesMax + envelopeBytes);
    if (at < 0) return false;
    writeEnvelope(this.#ring.memory.words, at, {
      source: this.source,
      destination: this.destination,
      sourceIncarnation: this.#sourceIncarnation,
      destinationIncarnation,
      kind,
      correlationId,
    });
    this.bytes = this.#ring.memory.bytes;
    this.offset = at + envelopeBytes;
    return true;
  }

  /**
   * Sends the frame (binary message) that `begin` reserved, and wakes the receiving actor.
   * `bodyBytes` is the number of bytes that you wrote to the frame's body.
   */
  end(bodyBytes: number): void {
    const at = this.offset - envelopeBytes;
    const byteLength = bodyBytes + envelopeBytes;
    // Count the frame before publishing it, so that it cannot be settled before it is counted.
    if (this.#isRouted) {
      sealRouted(this.#ring.memory, at, byteLength, this.memory.countRouted());
    }
    this.#ring.publish(at, byteLength);
    this.memory.countSent(bodyBytes);
    if (this.#isRouted && this.#detour) this.#space.ring(this.#detour.destination);
    else if (!this.isQuiet) this.#space.ring(this.destination);
  }

  /**
   * Sends a copy of `body` as one frame (binary message). Returns false and sets `refusal` if the
   * frame cannot be sent.
   */
  send(lane: Lane, kind: number, body: Uint8Array, correlationId = 0): boolean {
    if (!this.begin(lane, kind, body.length, correlationId)) return false;
    setBytes(this.bytes, body, this.offset);
    this.end(body.length);
    return true;
  }

  /**
   * Sends an already encoded frame (binary message), including its header. The supervisor uses this
   * method to relay frames between other actors.
   */
  forward(lane: Lane, frame: Uint8Array): boolean {
    this.#isRouted = false;
    this.#ring = this.#rings[lane];
    const at = this.#reserve(frame.length);
    if (at < 0) return false;
    setBytes(this.#ring.memory.bytes, frame, at);
    this.#ring.publish(at, frame.length);
    this.#space.ring(this.destination);
    return true;
  }

  /** Marks the link as disconnected. From then on, sending fails with `refusal` set to `dead`. */
  detach(): void {
    this.#isDetached = true;
  }

  #mustDetour(): boolean {
    if (this.#detour === undefined) return false;
    return this.memory.isRouted || this.memory.routedInFlight > 0;
  }

  #reserve(byteLength: number): number {
    if (byteLength > this.#ring.frameBytesMax) {
      this.refusal = 'too-large';
      return -1;
    }
    let at = this.#ring.reserve(byteLength);
    if (at >= 0) return at;
    const ringMemory = this.#isRouted && this.#detour ? this.#detour.memory : this.memory;
    ringMemory.askForSpace();
    // Try again: if the receiver freed space just before it saw the request, no wake-up will come.
    at = this.#ring.reserve(byteLength);
    if (at >= 0) return at;
    this.memory.countRefusal();
    this.refusal = 'full';
    return -1;
  }

  #reject(refusal: Refusal): false {
    this.refusal = refusal;
    return false;
  }
}

/** The receiving end of a link: a reader for each lane. A `Mailbox` has one per incoming link. */
export class LinkReader {
  readonly source: ActorId;
  readonly memory: LinkMemory;
  readonly control: RingReader;
  readonly bulk: RingReader;
  /** Whether the bulk lane is being left unread, to apply backpressure to the sender. */
  isHeld = false;

  constructor(buffers: LinkBuffers) {
    this.source = buffers.source;
    this.memory = new LinkMemory(buffers);
    this.control = new RingReader(this.memory, this.memory.control);
    this.bulk = new RingReader(this.memory, this.memory.bulk);
  }

  get isEmpty(): boolean {
    return this.control.isEmpty && (this.isHeld || this.bulk.isEmpty);
  }

  /** Frees the space of the frames that were read. Returns true if the sender is waiting for it. */
  release(): boolean {
    const control = this.control.release();
    const bulk = this.bulk.release();
    return (control || bulk) && this.memory.takeRequestForSpace();
  }
}
