/**
 * The binary format in which the socket.io adapter sends messages through the store.
 *
 * A _frame_ is the value of one store key. It holds many short messages, or one piece of a long
 * one. The sender's `Outbox` packs messages into frames, and the receiver's `Inbox` reassembles
 * them.
 *
 * Frames and messages are both sequences of _chunks_. A chunk is a flags byte, a u32 length, and
 * that many bytes. In a frame, each chunk is a _piece_ of a message. In a message, each chunk is a
 * _part_: text or binary data, such as the JSON header or an attachment.
 */

/** One text or binary part of a message. */
export type Part = string | Uint8Array;

const chunkHeaderBytes = 5;

/** Flags of a chunk in a frame: the piece is the first or last of its message. */
const isFirst = 1;
const isLast = 2;

/** Flag of a chunk in a message: the part is binary rather than UTF-8. */
const isBinary = 1;

/** The estimated memory of a queued message, in addition to its bytes. */
const messageOverheadBytes = 300;

/** A frame without a message. Its only piece is empty and is neither first nor last. */
export const pingFrame: Buffer = Buffer.alloc(chunkHeaderBytes);

/** Encodes parts as one message. The parts are copied, so later changes to them have no effect. */
export function joinParts(parts: readonly Part[]): Buffer {
  const size = parts.reduce((sum, part) => sum + chunkHeaderBytes + Buffer.byteLength(part), 0);
  // Avoid the shared `Buffer` pool, because a queued message would keep a whole slab in memory.
  const message = Buffer.allocUnsafeSlow(size);
  let at = 0;
  for (const part of parts) {
    const isText = typeof part === 'string';
    const length = isText ? message.write(part, at + chunkHeaderBytes) : part.length;
    if (!isText) message.set(part, at + chunkHeaderBytes);
    at = writeChunkHeader(message, at, { flags: isText ? 0 : isBinary, length }) + length;
  }
  return message;
}

/** Decodes the parts of a message lazily, one at a time. */
export function* partsOf(message: Buffer): Generator<Part, undefined> {
  for (const { flags, bytes } of chunksOf(message)) {
    yield flags & isBinary ? Buffer.from(bytes) : bytes.toString();
  }
  return undefined;
}

/** The queue of outgoing messages that have not been packed into a frame yet. */
export class Outbox {
  /** The size of the queued messages, including their overhead. */
  bytes = 0;
  readonly #messages: Buffer[] = [];
  /** How many bytes of the first message have already gone into earlier frames. */
  #offset = 0;

  get length(): number {
    return this.#messages.length;
  }

  /** Queues a message. Returns false and adds nothing if `bytes` would exceed `bytesMax`. */
  add(message: Buffer, bytesMax: number): boolean {
    const bytes = this.bytes + message.length + messageOverheadBytes;
    if (bytes > bytesMax) return false;
    this.bytes = bytes;
    this.#messages.push(message);
    return true;
  }

  /**
   * Removes as much data as fits into one frame. `count` is the number of messages that the frame
   * completes, and `putBack` undoes the removal.
   */
  takeFrame(bytesMax: number): { frame: Buffer; count: number; putBack(): void } {
    const [offset, bytes] = [this.#offset, this.bytes];
    const frame = Buffer.allocUnsafe(Math.min(bytesMax, this.bytes));
    let [at, count] = [0, 0];
    for (const message of this.#messages) {
      const length = Math.min(message.length - this.#offset, frame.length - at - chunkHeaderBytes);
      if (length <= 0) break;
      const end = this.#offset + length;
      const flags = (this.#offset === 0 ? isFirst : 0) | (end === message.length ? isLast : 0);
      at = writeChunkHeader(frame, at, { flags, length });
      at += message.copy(frame, at, this.#offset, end);
      this.#offset = end % message.length;
      if (end < message.length) break;
      this.bytes -= message.length + messageOverheadBytes;
      count += 1;
    }
    const [taken, takenBytes] = [this.#messages.splice(0, count), bytes - this.bytes];
    const putBack = (): void => {
      this.#messages.unshift(...taken);
      this.#offset = offset;
      this.bytes += takenBytes;
    };
    return { frame: frame.subarray(0, at), count, putBack };
  }

  clear(): void {
    this.#messages.length = 0;
    this.#offset = 0;
    this.bytes = 0;
  }
}

/** Reassembles one sender's messages from its frames. */
export class Inbox {
  /**
   * The pieces so far of an incomplete message. If its first piece was missed, this is `undefined`
   * and the rest of the message is skipped.
   */
  #pieces: Buffer[] | undefined;

  *messagesOf(frame: Buffer): Generator<Buffer> {
    for (const { flags, bytes } of chunksOf(frame)) {
      if (flags & isFirst) this.#pieces = [];
      const pieces = this.#pieces;
      if (pieces === undefined) continue;
      pieces.push(bytes);
      if (!(flags & isLast)) continue;
      this.#pieces = undefined;
      yield pieces.length === 1 ? bytes : Buffer.concat(pieces);
    }
  }

  /** Discards any incomplete message. Call this when frames were missed. */
  discardPartial(): void {
    this.#pieces = undefined;
  }
}

function writeChunkHeader(
  target: Buffer,
  at: number,
  head: { flags: number; length: number },
): number {
  return target.writeUInt32LE(head.length, target.writeUInt8(head.flags, at));
}

function* chunksOf(buffer: Buffer): Generator<{ flags: number; bytes: Buffer }> {
  for (let at = 0; at < buffer.length;) {
    const end = at + chunkHeaderBytes + buffer.readUInt32LE(at + 1);
    yield { flags: buffer.readUInt8(at), bytes: buffer.subarray(at + chunkHeaderBytes, end) };
    at = end;
  }
}
