/**
 * A reliable, ordered message channel between a client and a node, used for watches. Messages of
 * any length are split into parts, one per frame. Each message arrives exactly once and in order,
 * even if frames are lost, duplicated or reordered. The protocol is go-back-N, and both ends run
 * the same code.
 *
 *     0          8          16      20      24
 *     | sequence | received | flags | topic | a part of a message |
 *     | f64      | f64      | u32   | u32   |                     |
 *
 * `sequence` is the number of parts sent before this frame. `received` is a cumulative
 * acknowledgement: the number of parts received from the other end. An end that detects a gap
 * requests retransmission.
 *
 * The channel has no timers. A frame without a part also reveals a gap, so the client calls `probe`
 * when it has received nothing for a while.
 */
import type { ByteRange } from './bytes.ts';

const channelHeaderBytes = 24;

/**
 * The bits in a frame's flags. `isLast` marks the last part of a message, `wantsResponse` requests an
 * acknowledgement, and `wantsRepeat` requests retransmission of all unacknowledged parts.
 */
const flag = { hasPart: 1, isLast: 2, wantsResponse: 4, wantsRepeat: 8 } as const;

/** Retransmission is requested again after this many further frames have arrived beyond a gap. */
const framesAfterGapMax = 16;

export interface ChannelOptions {
  /** Sends a frame. Returns false if there is currently no space for it. */
  readonly send: (frame: Buffer) => boolean;
  /** The maximum length of a part, which must fit into every ring buffer on the route. */
  readonly partBytesMax: number;
  /** Identifies the channel in every frame, so that the same two ends can have several channels. */
  readonly topic: number;
}

/** Returns the topic of a frame, or `undefined` if the frame is too short to have a header. */
export function topicOf({ bytes, start, end }: ByteRange): number | undefined {
  return end - start < channelHeaderBytes ? undefined : bytes.readUInt32LE(start + 20);
}

/** Overwrites the topic of a frame, which must have a complete header. */
export function setTopic(frame: Buffer, start: number, topic: number): void {
  frame.writeUInt32LE(topic, start + 20);
}

/**
 * One end of a channel. Call `post` to queue messages, `flush` to send frames, and `receive` for
 * each incoming frame.
 */
export class OrderedChannel {
  /** The total size of the frames that the other end has not acknowledged. */
  unconfirmedBytes = 0;
  readonly #options: ChannelOptions;
  readonly #unconfirmed: Buffer[] = [];
  /** The next three fields count the parts that were acknowledged, sent and received. */
  #confirmed = 0;
  #sent = 0;
  #received = 0;
  /** The parts received so far of an incomplete message. */
  readonly #parts: Buffer[] = [];
  /**
   * The flags of a control frame that must be sent even if there is no data. 0 means a plain
   * acknowledgement.
   */
  #pendingFlags: number | undefined;
  /**
   * The position of the gap for which retransmission was requested. The next field counts the
   * frames received beyond it since then.
   */
  #reportedGap = -1;
  #framesAfterGap = 0;

  constructor(options: ChannelOptions) {
    this.#options = options;
  }

  /** Whether `flush` has something to send. */
  get hasUnsent(): boolean {
    return (
      this.#pendingFlags !== undefined || this.#sent < this.#confirmed + this.#unconfirmed.length
    );
  }

  /**
   * Queues a copy of a message for the next `flush`. With `wantsResponse`, the other end acknowledges
   * it immediately.
   */
  post(message: Uint8Array, { wantsResponse }: { readonly wantsResponse: boolean }): void {
    const partBytes = this.#options.partBytesMax;
    for (let offset = 0; offset < message.length; offset += partBytes) {
      const part = message.subarray(offset, offset + partBytes);
      const last = flag.isLast | (wantsResponse ? flag.wantsResponse : 0);
      const flags = flag.hasPart | (offset + partBytes >= message.length ? last : 0);
      const frame = this.#frame(this.#confirmed + this.#unconfirmed.length, flags, part.length);
      frame.set(part, channelHeaderBytes);
      this.#unconfirmed.push(frame);
      this.unconfirmedBytes += frame.length;
    }
  }

  /** Makes the next `flush` request an acknowledgement from the other end. */
  probe(): void {
    this.#requireControlFrame(flag.wantsResponse);
  }

  /** Sends as many pending frames as there is space for. */
  flush(): void {
    for (;;) {
      const frame = this.#unconfirmed[this.#sent - this.#confirmed];
      if (frame === undefined) break;
      if (!this.#send(frame)) return;
      this.#sent += 1;
      // Every frame carries an acknowledgement, so a separate one is no longer needed.
      if (this.#pendingFlags === 0) this.#pendingFlags = undefined;
    }
    if (
      this.#pendingFlags === undefined ||
      !this.#send(this.#frame(this.#sent, this.#pendingFlags, 0))
    )
      return;
    this.#pendingFlags = undefined;
  }

  /**
   * Handles a frame, which must have a complete header. If it completes a message, returns a copy
   * of that message.
   */
  receive({ bytes, start, end }: ByteRange): Buffer | undefined {
    const sequence = bytes.readDoubleLE(start);
    const flags = bytes.readUInt32LE(start + 16);
    this.#confirm(bytes.readDoubleLE(start + 8));
    if (flags & flag.wantsRepeat) this.#sent = this.#confirmed;
    if (flags & flag.wantsResponse) this.#requireControlFrame(0);
    // The retransmission request may itself have been lost, so repeat it after a probe or many more
    // frames.
    const isProbe = (flags & (flag.hasPart | flag.wantsRepeat)) === 0;
    if (sequence > this.#received) this.#framesAfterGap += 1;
    if (isProbe || this.#framesAfterGap > framesAfterGapMax) this.#reportedGap = -1;
    if (sequence > this.#received && this.#reportedGap !== this.#received) {
      this.#reportedGap = this.#received;
      this.#framesAfterGap = 0;
      this.#requireControlFrame(flag.wantsRepeat);
    }
    if (sequence !== this.#received || (flags & flag.hasPart) === 0) return undefined;
    this.#received += 1;
    const part = Buffer.from(bytes.subarray(start + channelHeaderBytes, end));
    if ((flags & flag.isLast) === 0) {
      this.#parts.push(part);
      return undefined;
    }
    return this.#parts.length === 0 ? part : Buffer.concat([...this.#parts.splice(0), part]);
  }

  #confirm(received: number): void {
    const count = Math.min(received - this.#confirmed, this.#unconfirmed.length);
    if (!(count >= 1)) return;
    for (const frame of this.#unconfirmed.splice(0, count)) {
      this.unconfirmedBytes -= frame.length;
      this.#confirmed += 1;
    }
    this.#sent = Math.max(this.#sent, this.#confirmed);
  }

  #requireControlFrame(flags: number): void {
    this.#pendingFlags = (this.#pendingFlags ?? 0) | flags;
  }

  #frame(sequence: number, flags: number, partBytes: number): Buffer {
    const frame = Buffer.allocUnsafe(channelHeaderBytes + partBytes);
    frame.writeDoubleLE(sequence, 0);
    frame.writeUInt32LE(flags, 16);
    frame.writeUInt32LE(this.#options.topic, 20);
    return frame;
  }

  #send(frame: Buffer): boolean {
    frame.writeDoubleLE(this.#received, 8);
    return this.#options.send(frame);
  }
}
