/**
 * The sending end of a link, the one-way channel in shared memory that carries frames from one
 * actor to another (`link.ts`). `LinkWriter` reserves space for a frame in one of the link's ring
 * buffers, and wakes the receiver.
 *
 * While network faults are injected into a link, it is _routed_: the writer sends its frames on a
 * _detour_ through a router, which applies the faults.
 */
import { setBytes } from '../../base/memory/shared-copy.ts';
import type { ActorId, Space } from '../space.ts';
import { envelopeBytes, sealRouted, writeEnvelope } from './envelope.ts';
import { type Lane, type LinkBuffers, LinkMemory, type Refusal } from './link.ts';
import { RingWriter } from './ring.ts';

/**
 * The sending end of a link, which is a one-way channel between two actors (tasks that communicate
 * by messages). The writer puts frames directly into shared memory.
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
   * Starts sending a frame by reserving up to `bodyBytesMax` bytes for its body. Write the body to
   * this link's `bytes` buffer at its `offset`, and then call `end`. Returns false, and stores the
   * reason in `refusal`, if the frame cannot be sent.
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
    this.#isRouted = this.#detour !== undefined && this.memory.needsDetour;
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
   * Sends the frame that `begin` reserved, and wakes the receiving actor. `bodyBytes` is the number
   * of bytes that you wrote to the frame's body.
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
   * Sends a copy of `body` as one frame. Returns false and sets `refusal` if the frame cannot be
   * sent.
   */
  send(lane: Lane, kind: number, body: Uint8Array, correlationId = 0): boolean {
    if (!this.begin(lane, kind, body.length, correlationId)) return false;
    setBytes(this.bytes, body, this.offset);
    this.end(body.length);
    return true;
  }

  /**
   * Sends an already encoded frame, including its header. The supervisor uses this method to relay
   * frames between other actors.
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
