/**
 * Packs messages into frames. A frame is the value of one key: it has many short messages, or a
 * piece of a long one.
 *
 * A frame and a message are both rows of chunks. A chunk is a byte of flags, a u32 length, and so
 * many bytes.
 */

/** A part of a message. */
export type Part = string | Uint8Array;

const headBytes = 5;

/** The flags of a piece in a frame. */
const isFirst = 1;
const isLast = 2;

/** The flag of a part in a message. */
const isBinary = 1;

/** What the objects of a waiting message take beside its bytes. */
const messageOverheadBytes = 300;

/** A frame without a message: its only piece is empty, and neither begins nor ends one. */
export const pingFrame: Buffer = Buffer.alloc(headBytes);

/** Copies the parts, so that later changes do not matter. */
export function joinParts(parts: readonly Part[]): Buffer {
  const size = parts.reduce((sum, part) => sum + headBytes + Buffer.byteLength(part), 0);
  // Not from the pool: a message that waits would hold the garbage beside it, too.
  const message = Buffer.allocUnsafeSlow(size);
  let at = 0;
  for (const part of parts) {
    const isText = typeof part === 'string';
    const length = isText ? message.write(part, at + headBytes) : part.length;
    if (!isText) message.set(part, at + headBytes);
    at = writeHead(message, at, { flags: isText ? 0 : isBinary, length }) + length;
  }
  return message;
}

/** Decodes each part only when it is asked for. */
export function* partsOf(message: Buffer): Generator<Part, undefined> {
  for (const { flags, bytes } of chunksOf(message)) {
    yield flags & isBinary ? Buffer.from(bytes) : bytes.toString();
  }
  return undefined;
}

/** The messages that wait for a frame, in their order. */
export class Outbox {
  /** Of the waiting messages, with their overhead. */
  bytes = 0;
  readonly #messages: Buffer[] = [];
  /** So much of the first message is in earlier frames. */
  #offset = 0;

  get length(): number {
    return this.#messages.length;
  }

  /** Returns false, and adds nothing, if `bytes` would pass the limit. */
  add(message: Buffer, bytesMax: number): boolean {
    const bytes = this.bytes + message.length + messageOverheadBytes;
    if (bytes > bytesMax) return false;
    this.bytes = bytes;
    this.#messages.push(message);
    return true;
  }

  /** Removes as much as fits into a frame. `count` messages end in it. `putBack` undoes that. */
  takeFrame(bytesMax: number): { frame: Buffer; count: number; putBack(): void } {
    const [offset, bytes] = [this.#offset, this.bytes];
    const frame = Buffer.allocUnsafe(Math.min(bytesMax, this.bytes));
    let [at, count] = [0, 0];
    for (const message of this.#messages) {
      const length = Math.min(message.length - this.#offset, frame.length - at - headBytes);
      if (length <= 0) break;
      const end = this.#offset + length;
      const flags = (this.#offset === 0 ? isFirst : 0) | (end === message.length ? isLast : 0);
      at = writeHead(frame, at, { flags, length });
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

/** Puts the messages of one server together again. */
export class Inbox {
  /** The start of a long message. Without it, the other pieces of that message are skipped. */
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

  /** The next frame does not follow the last one. */
  interrupt(): void {
    this.#pieces = undefined;
  }
}

function writeHead(target: Buffer, at: number, head: { flags: number; length: number }): number {
  return target.writeUInt32LE(head.length, target.writeUInt8(head.flags, at));
}

function* chunksOf(row: Buffer): Generator<{ flags: number; bytes: Buffer }> {
  for (let at = 0; at < row.length; ) {
    const end = at + headBytes + row.readUInt32LE(at + 1);
    yield { flags: row.readUInt8(at), bytes: row.subarray(at + headBytes, end) };
    at = end;
  }
}
