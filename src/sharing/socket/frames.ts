/**
 * Frames on the socket between a client in another process and the gateway of a cluster. They are
 * the frames of `protocol/frames.ts`, and the notices of `notices.ts`. All numbers are little
 * endian.
 *
 *     0            4      6       8                12            16
 *     | body bytes | kind | actor | correlation id | incarnation | body …
 *     | u32        | u16  | u16   | i32            | u32         |
 *
 * Actor and incarnation are those of the node that the frame is for, or comes from. This header is
 * the same in all versions of the protocol, so that a version can refuse another one.
 */

import { RaftError } from '../../base/errors.js';
import type { Connection } from '../../base/system/system.js';
import type { ByteRange } from '../../protocol/bytes.js';

export const headerBytes = 16;

export interface FrameHead {
  readonly kind: number;
  readonly actor: number;
  readonly correlationId: number;
  readonly incarnation: number;
}

/** A buffer begins with this length, and goes back to it after a long frame. */
const smallBytes = 2 ** 12;
const keptBytesMax = 2 ** 18;

/** Cuts a stream into frames. Its fields describe the frame that `peek` has found. */
export class FrameReader implements FrameHead, ByteRange {
  kind = 0;
  actor = 0;
  correlationId = 0;
  incarnation = 0;
  /** The body is `bytes[start…end)`. It is valid until the next `push`. */
  bytes: Buffer = Buffer.allocUnsafeSlow(smallBytes);
  start = 0;
  end = 0;
  /** A longer body is refused as soon as its header is there. */
  bodyBytesMax: number;
  #at = 0;
  #filled = 0;

  constructor(bodyBytesMax: number) {
    this.bodyBytesMax = bodyBytesMax;
  }

  /** Bytes that have come, and that `skip` has not passed. */
  get unreadBytes(): number {
    return this.#filled - this.#at;
  }

  /** Copies the first bytes of a chunk. */
  push(chunk: Buffer, byteLength: number = chunk.length): void {
    if (this.#filled + byteLength > this.bytes.length) {
      const needed = this.unreadBytes + byteLength;
      const target = needed > this.bytes.length ? bufferFor(needed) : this.bytes;
      this.#filled = this.bytes.copy(target, 0, this.#at, this.#filled);
      this.#at = 0;
      this.bytes = target;
    }
    this.#filled += chunk.copy(this.bytes, this.#filled, 0, byteLength);
  }

  /** Whether the next frame is whole. Throws `RAFT_VALUE_TOO_LARGE` if it is too long. */
  peek(): boolean {
    const { bytes } = this;
    const at = this.#at;
    if (at + headerBytes > this.#filled) return false;
    const bodyBytes = bytes.readUInt32LE(at);
    if (bodyBytes > this.bodyBytesMax) {
      const message = `a frame of ${bodyBytes} bytes; expected at most ${this.bodyBytesMax}`;
      throw new RaftError('RAFT_VALUE_TOO_LARGE', message);
    }
    if (at + headerBytes + bodyBytes > this.#filled) return false;
    this.kind = bytes.readUInt16LE(at + 4);
    this.actor = bytes.readUInt16LE(at + 6);
    this.correlationId = bytes.readInt32LE(at + 8);
    this.incarnation = bytes.readUInt32LE(at + 12);
    this.start = at + headerBytes;
    this.end = this.start + bodyBytes;
    return true;
  }

  /** Passes the frame that `peek` has found. Its body is not valid any more. */
  skip(): void {
    this.#at = this.end;
    if (this.#at < this.#filled) return;
    this.#at = 0;
    this.#filled = 0;
    if (this.bytes.length > keptBytesMax) this.bytes = Buffer.allocUnsafeSlow(smallBytes);
  }
}

/** Gathers frames, and writes them together. While the socket is busy, they wait here. */
export class FrameWriter {
  readonly #socket: Pick<Connection, 'write' | 'writableLength' | 'destroyed'>;
  readonly #onCapacity: () => void;
  #bytes: Buffer = Buffer.allocUnsafeSlow(smallBytes);
  #filled = 0;
  #isBehind = false;

  /** `onCapacity` is called when the system has taken bytes for which it had no room at first. */
  constructor(
    socket: Pick<Connection, 'write' | 'writableLength' | 'destroyed'>,
    onCapacity: () => void,
  ) {
    this.#socket = socket;
    this.#onCapacity = onCapacity;
  }

  /** Bytes that the system has not taken yet. */
  get unsentBytes(): number {
    return this.#filled + this.#socket.writableLength;
  }

  /** Copies a frame for the next `flush`. */
  add(head: FrameHead, body: Uint8Array): void {
    const at = this.#filled;
    const end = at + headerBytes + body.length;
    if (end > this.#bytes.length) {
      const larger = bufferFor(end);
      this.#bytes.copy(larger, 0, 0, at);
      this.#bytes = larger;
    }
    const bytes = this.#bytes;
    bytes.writeUInt32LE(body.length, at);
    bytes.writeUInt16LE(head.kind, at + 4);
    bytes.writeUInt16LE(head.actor, at + 6);
    bytes.writeInt32LE(head.correlationId, at + 8);
    bytes.writeUInt32LE(head.incarnation, at + 12);
    bytes.set(body, at + headerBytes);
    this.#filled = end;
  }

  flush(): void {
    const socket = this.#socket;
    if (this.#filled === 0 || socket.writableLength > 0) return;
    if (!socket.destroyed) socket.write(this.#bytes.subarray(0, this.#filled), this.#written);
    this.#filled = 0;
    // The socket keeps the memory of bytes that it could not write at once.
    const isLent = socket.writableLength > 0;
    this.#isBehind ||= isLent;
    if (isLent || this.#bytes.length > keptBytesMax)
      this.#bytes = Buffer.allocUnsafeSlow(smallBytes);
  }

  readonly #written = (): void => {
    if (!this.#isBehind || this.#socket.writableLength > 0) return;
    this.#isBehind = false;
    this.flush();
    this.#onCapacity();
  };
}

function bufferFor(byteLength: number): Buffer {
  return Buffer.allocUnsafeSlow(2 ** Math.ceil(Math.log2(byteLength)));
}
