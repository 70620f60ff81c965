/**
 * A link: the one-way channel from one actor to another, in shared memory. It has two ring buffers,
 * or lanes: a small one for control frames and a large one for bulk data, so that urgent frames
 * never wait behind data. This file defines the memory that the sender (`link-writer.ts`), the
 * receiver (`link-reader.ts`) and the supervisor share.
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
import { addFenced, exchangeFenced } from '../../base/memory/fences.ts';
import { bytesOf, growMemory, reserveMemory } from '../../base/memory/lazy-memory.ts';
import type { ActorId } from '../space.ts';
import { type FrameMemory, routeGeneration, settlesRoute } from './envelope.ts';
import { type RingLayout, warmBytes } from './ring.ts';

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
  /** The number of frames sent over the link. It wraps around to 0 at 2^32. */
  readonly sent: number;
  /** The number of frames rejected because the link's ring buffer was full. */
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
  readonly controlBytes?: number | undefined;
  /**
   * The capacity in bytes of the ring buffer for ordinary (`bulk`) messages. Must be a power of
   * two. The memory is allocated on demand. Default: 4 MiB.
   */
  readonly bulkBytes?: number | undefined;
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

  /** Whether the next frame must be routed: the link is, or a routed frame has not settled yet. */
  get needsDetour(): boolean {
    const { words } = this;
    if (Atomics.load(words, word.mode) === modeRouted) return true;
    return (Atomics.load(words, word.route) & routeCountMask) > 0;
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
    this.#sentBytes[0] = (this.#sentBytes[0] ?? 0) + bodyBytes;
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
