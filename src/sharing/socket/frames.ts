/**
 * The framing on the socket between a client process and a cluster's gateway, the server through
 * which other processes reach the nodes. `FrameReader` splits the byte stream into frames, and
 * `FrameWriter` batches frames into socket writes. A frame's body is either a binary message
 * between the client and a node (`protocol/frames.ts`), or a JSON message to or from the gateway
 * itself (`notices.ts`). All numbers are little endian.
 *
 *     0            4      6       8                12            16
 *     | body bytes | kind | actor | correlation id | incarnation | body …
 *     | u32        | u16  | u16   | i32            | u32         |
 *
 * `actor` and `incarnation` identify the node that the frame is addressed to or comes from; the
 * incarnation changes with each restart. The header is the same in all protocol versions, so that
 * one version can reject another cleanly.
 */

import { RaftError } from '../../base/errors.ts';
import type { Connection } from '../../base/system/system.ts';
import type { ByteRange } from '../../protocol/bytes.ts';

export const headerBytes = 16;

export interface FrameHead {
  readonly kind: number;
  readonly actor: number;
  readonly correlationId: number;
  readonly incarnation: number;
}

/**
 * The initial size of a buffer. A buffer that has grown beyond `keptBytesMax` is reset to this size
 * once it is empty.
 */
const smallBytes = 2 ** 12;
const keptBytesMax = 2 ** 18;

/**
 * Splits a byte stream into frames. The public fields describe the frame that `peek` last found.
 */
export class FrameReader implements FrameHead, ByteRange {
  kind = 0;
  actor = 0;
  correlationId = 0;
  incarnation = 0;
  /** The body is `bytes[start…end)`, and is valid until the next `push`. */
  bytes: Buffer = Buffer.allocUnsafeSlow(smallBytes);
  start = 0;
  end = 0;
  /** The size limit of a body. A larger frame is rejected as soon as its header arrives. */
  bodyBytesMax: number;
  #at = 0;
  #filled = 0;

  constructor(bodyBytesMax: number) {
    this.bodyBytesMax = bodyBytesMax;
  }

  /** The number of bytes received and not yet consumed by `skip`. */
  get unreadBytes(): number {
    return this.#filled - this.#at;
  }

  /** Appends a copy of the first `byteLength` bytes of a chunk. */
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

  /**
   * Returns whether the next frame is complete, and if so sets the public fields. Throws
   * `RAFT_VALUE_TOO_LARGE` if its body exceeds `bodyBytesMax`.
   */
  peek(): boolean {
    const { bytes } = this;
    const at = this.#at;
    if (at + headerBytes > this.#filled) return false;
    const bodyBytes = bytes.readUInt32LE(at);
    if (bodyBytes > this.bodyBytesMax) {
      const message =
        `A message on the shared store's socket is too large: it has ${bodyBytes} bytes, and the ` +
        `limit is ${this.bodyBytesMax}.`;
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

  /** Consumes the frame that `peek` found. Its body is no longer valid afterwards. */
  skip(): void {
    this.#at = this.end;
    if (this.#at < this.#filled) return;
    this.#at = 0;
    this.#filled = 0;
    if (this.bytes.length > keptBytesMax) this.bytes = Buffer.allocUnsafeSlow(smallBytes);
  }
}

/**
 * Buffers frames and writes them to the socket together. Frames stay buffered while an earlier
 * write is still pending.
 */
export class FrameWriter {
  readonly #socket: Pick<Connection, 'write' | 'writableLength' | 'destroyed'>;
  readonly #onCapacity: () => void;
  #bytes: Buffer = Buffer.allocUnsafeSlow(smallBytes);
  #filled = 0;
  #isBehind = false;

  /** `onCapacity` is called when a write that could not complete immediately has finished. */
  constructor(
    socket: Pick<Connection, 'write' | 'writableLength' | 'destroyed'>,
    onCapacity: () => void,
  ) {
    this.#socket = socket;
    this.#onCapacity = onCapacity;
  }

  /** The number of bytes that the operating system has not accepted yet. */
  get unsentBytes(): number {
    return this.#filled + this.#socket.writableLength;
  }

  /** Copies a frame into the buffer for the next `flush`. */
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
    // If the write did not complete immediately, the socket still references the buffer, so it
    // cannot be reused.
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
