/**
 * Messages of any length between a client and a node. Each arrives once and in order, even where
 * frames are lost, copied or overtaken (go-back-N). Both ends are alike, and neither has a timer.
 *
 *     0          8          16      20      24
 *     | sequence | received | flags | topic | a part of a message |
 *     | f64      | f64      | u32   | u32   |                     |
 *
 * `sequence` is the number of parts that were sent before this frame. `received` is the number that
 * have arrived from the other end. An end that sees a gap asks for a repeat. A frame without a part
 * shows a gap too, so the client sends a `probe` when it has heard nothing for a while.
 */
import type { ByteRange } from './bytes.js';

const channelHeaderBytes = 24;

const flag = { hasPart: 1, isLast: 2, wantsAnswer: 4, wantsRepeat: 8 } as const;

/** If so many frames come after a gap, the repeat is asked for again. */
const framesAfterGapMax = 16;

export interface ChannelOptions {
  /** Sends a frame; false if there is no room now. */
  readonly send: (frame: Buffer) => boolean;
  /** Every ring has room for a part of this length. */
  readonly partBytesMax: number;
  /** Stands in every frame, so that two actors can have several channels. */
  readonly topic: number;
}

/** The topic of a frame; `undefined` if it is too short to have one. */
export function topicOf({ bytes, start, end }: ByteRange): number | undefined {
  return end - start < channelHeaderBytes ? undefined : bytes.readUInt32LE(start + 20);
}

/** Gives a frame that has a topic another one. */
export function setTopic(frame: Buffer, start: number, topic: number): void {
  frame.writeUInt32LE(topic, start + 20);
}

export class OrderedChannel {
  /** Bytes of the frames that the other end has not confirmed. */
  unconfirmedBytes = 0;
  readonly #options: ChannelOptions;
  readonly #unconfirmed: Buffer[] = [];
  /** Numbers of parts: those that have arrived at the other end, and those that have left here. */
  #confirmed = 0;
  #sent = 0;
  #received = 0;
  /** The parts of a message whose end has not arrived. */
  readonly #parts: Buffer[] = [];
  /** The flags of a frame that must be sent even without a part. */
  #owed: number | undefined;
  /** The gap for which a repeat was asked, and the frames that have come after it since. */
  #reportedGap = -1;
  #framesAfterGap = 0;

  constructor(options: ChannelOptions) {
    this.#options = options;
  }

  /** Whether `flush` has something to send. */
  get hasUnsent(): boolean {
    return this.#owed !== undefined || this.#sent < this.#confirmed + this.#unconfirmed.length;
  }

  /** Copies a message for the next `flush`. With `wantsAnswer`, the other end confirms at once. */
  post(message: Uint8Array, { wantsAnswer }: { readonly wantsAnswer: boolean }): void {
    const partBytes = this.#options.partBytesMax;
    for (let offset = 0; offset < message.length; offset += partBytes) {
      const part = message.subarray(offset, offset + partBytes);
      const last = flag.isLast | (wantsAnswer ? flag.wantsAnswer : 0);
      const flags = flag.hasPart | (offset + partBytes >= message.length ? last : 0);
      const frame = this.#frame(this.#confirmed + this.#unconfirmed.length, flags, part.length);
      frame.set(part, channelHeaderBytes);
      this.#unconfirmed.push(frame);
      this.unconfirmedBytes += frame.length;
    }
  }

  /** The next `flush` asks the other end for an answer. */
  probe(): void {
    this.#owe(flag.wantsAnswer);
  }

  /** Sends as much as there is room for. */
  flush(): void {
    for (;;) {
      const frame = this.#unconfirmed[this.#sent - this.#confirmed];
      if (frame === undefined) break;
      if (!this.#send(frame)) return;
      this.#sent += 1;
      // Every frame says what has arrived.
      if (this.#owed === 0) this.#owed = undefined;
    }
    if (this.#owed === undefined || !this.#send(this.#frame(this.#sent, this.#owed, 0))) return;
    this.#owed = undefined;
  }

  /** Reads a frame that has a topic. Returns a copy of the message that ends with it, if any. */
  receive({ bytes, start, end }: ByteRange): Buffer | undefined {
    const sequence = bytes.readDoubleLE(start);
    const flags = bytes.readUInt32LE(start + 16);
    this.#confirm(bytes.readDoubleLE(start + 8));
    if (flags & flag.wantsRepeat) this.#sent = this.#confirmed;
    if (flags & flag.wantsAnswer) this.#owe(0);
    // The request for a repeat may have been lost, too.
    const isProbe = (flags & (flag.hasPart | flag.wantsRepeat)) === 0;
    if (sequence > this.#received) this.#framesAfterGap += 1;
    if (isProbe || this.#framesAfterGap > framesAfterGapMax) this.#reportedGap = -1;
    if (sequence > this.#received && this.#reportedGap !== this.#received) {
      this.#reportedGap = this.#received;
      this.#framesAfterGap = 0;
      this.#owe(flag.wantsRepeat);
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

  #owe(flags: number): void {
    this.#owed = (this.#owed ?? 0) | flags;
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
