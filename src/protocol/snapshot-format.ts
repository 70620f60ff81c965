/**
 * The interfaces and buffers for streaming a snapshot of the replicated state. A snapshot is
 * written and read in pieces (chunks of about 256 KiB), so that a node can keep working in between.
 * `StateSnapshot` and `PieceBuffer` produce the pieces, and `SnapshotReader` and `PieceCursor`
 * consume them.
 *
 * A snapshot's bytes depend only on the state. Replicas with equal states write identical bytes,
 * regardless of their earlier history and of the commands that they apply while the snapshot is
 * being read.
 */
import { RaftError } from '../base/errors.ts';
import { viewOf } from './bytes.ts';
import { roundUp } from './command.ts';
import { format7Rules } from './encoding/rules.ts';
import { decodeValue, encodeValue, type Value, valueByteLength } from './value.ts';

/**
 * A point-in-time snapshot of a state machine, which can keep applying commands while the snapshot
 * is read.
 */
export interface StateSnapshot {
  /**
   * Returns the next piece, or `undefined` at the end. A piece is valid until the next call. It has
   * about 256 KiB by default, or more if a single record is longer.
   */
  next(): Uint8Array | undefined;
  /** Abandons the rest of the snapshot. Safe to call repeatedly, and after the last piece. */
  close(): void;
}

/** Restores a state machine from a snapshot. The old state remains in place until `finish`. */
export interface SnapshotReader {
  /**
   * Consumes the next bytes, in chunks of any size. Throws `RAFT_STORAGE_CORRUPT` if they are
   * malformed.
   */
  write(bytes: Uint8Array): void;
  /**
   * Replaces the old state with the restored one. Throws `RAFT_STORAGE_CORRUPT` if the snapshot is
   * incomplete. After any error, the old state is still intact.
   */
  finish(): void;
}

/**
 * The target size of a piece, which takes about a millisecond to process even if its records are
 * small.
 */
export const pieceBytes: number = 2 ** 18;

/**
 * The piece size for `valuePieces`. It is small because most snapshots have only a handful of such
 * values.
 */
const valuesBytes = 2 ** 13;
const lengthBytes = 4;
/**
 * How much of a new piece is copied in order to complete a record that began in the previous piece.
 */
const seamBytes = 2 ** 12;

/** Reads a whole snapshot into one buffer. */
export function bytesOf(snapshot: StateSnapshot): Uint8Array {
  const pieces: Uint8Array[] = [];
  for (let piece = snapshot.next(); piece !== undefined; piece = snapshot.next()) {
    pieces.push(new Uint8Array(piece));
  }
  return Buffer.concat(pieces);
}

/**
 * Encodes values as snapshot pieces. Each value is preceded by its length (u32) and padded to a
 * multiple of 4 bytes. `PieceCursor.value` decodes them.
 */
export function* valuePieces(
  ...lists: readonly Iterable<Value>[]
): Generator<Uint8Array, undefined> {
  const piece = new PieceBuffer(valuesBytes);
  for (const value of concatenated(lists)) {
    const byteLength = valueByteLength(value, Infinity, format7Rules);
    const end = lengthBytes + roundUp(byteLength, 4);
    if (!piece.fits(end)) {
      yield piece.take();
      piece.fits(end);
    }
    piece.view.setUint32(piece.at, byteLength, true);
    const { bytes, at } = piece;
    const valueEnd = encodeValue(value, bytes, at + lengthBytes, at + end, Infinity, format7Rules);
    bytes.fill(0, valueEnd, at + end);
    piece.at += end;
  }
  yield piece.take();
}

function* concatenated(lists: readonly Iterable<Value>[]): Generator<Value> {
  for (const list of lists) yield* list;
}

/** A reusable output buffer in which pieces are built one at a time. */
export class PieceBuffer {
  bytes: Buffer = Buffer.alloc(0);
  view: DataView = viewOf(this.bytes);
  words: Int32Array = new Int32Array(0);
  /** The write offset. */
  at = 0;

  constructor(byteLength: number = pieceBytes) {
    this.#allocate(byteLength);
  }

  get left(): number {
    return this.bytes.length - this.at;
  }

  /**
   * Whether there is space for `byteLength` more bytes. An empty buffer grows if necessary, so it
   * always returns true.
   */
  fits(byteLength: number): boolean {
    if (byteLength <= this.left) return true;
    if (this.at > 0) return false;
    this.#allocate(byteLength);
    return true;
  }

  /**
   * Grows the buffer if necessary to make space for `byteLength` more bytes, preserving its
   * contents.
   */
  reserve(byteLength: number): void {
    if (byteLength <= this.left) return;
    const { bytes, at } = this;
    this.#allocate(2 ** Math.ceil(Math.log2(at + byteLength)));
    bytes.copy(this.bytes, 0, 0, at);
  }

  /**
   * Returns the bytes written since the previous call, and empties the buffer. They are valid until
   * the next write.
   */
  take(): Uint8Array {
    const piece = this.bytes.subarray(0, this.at);
    this.at = 0;
    return piece;
  }

  #allocate(byteLength: number): void {
    const memory = new ArrayBuffer((byteLength + 7) & ~7);
    this.bytes = Buffer.from(memory);
    this.view = new DataView(memory);
    this.words = new Int32Array(memory);
  }
}

/**
 * An input cursor over bytes that arrive in pieces. It buffers a record that spans two or more
 * pieces.
 */
export class PieceCursor {
  bytes: Buffer = Buffer.alloc(0);
  view: DataView = viewOf(this.bytes);
  at = 0;
  /**
   * A reusable buffer for the unread bytes of earlier pieces. Without reuse, long records would
   * create a lot of garbage.
   */
  #kept: Buffer = Buffer.alloc(0);

  /**
   * Makes `piece` available, calls `read` to consume as much as it can, and keeps a copy of the
   * rest. To avoid copying the whole piece, leftover bytes are first joined with only its
   * beginning, which usually completes the pending record.
   */
  feed(piece: Uint8Array, read: () => void): void {
    let start = 0;
    if (this.left > 0 && piece.length > seamBytes) {
      this.add(piece.subarray(0, seamBytes));
      read();
      const unread = this.left <= seamBytes ? this.left : 0;
      this.at += unread;
      start = seamBytes - unread;
    }
    this.add(piece.subarray(start));
    read();
    this.#copyUnread();
  }

  /** Appends `piece` to the input. It is not copied if there are no unread bytes before it. */
  add(piece: Uint8Array): void {
    const own = Buffer.from(piece.buffer, piece.byteOffset, piece.byteLength);
    this.#setInput(this.left === 0 ? own : this.#keep(own));
  }

  /** Copies the unread bytes, because the caller is about to reuse the piece's memory. */
  #copyUnread(): void {
    this.#setInput(this.#keep(Buffer.alloc(0)));
  }

  /** Returns the unread bytes followed by `more`, in the cursor's own buffer. */
  #keep(more: Buffer): Buffer {
    const { bytes, at, left } = this;
    const byteLength = left + more.length;
    if (byteLength > this.#kept.length) this.#kept = Buffer.allocUnsafeSlow(2 * byteLength);
    const isInPlace = bytes.buffer === this.#kept.buffer && at === 0;
    if (!isInPlace) bytes.copy(this.#kept, 0, at);
    more.copy(this.#kept, left);
    return this.#kept.subarray(0, byteLength);
  }

  #setInput(bytes: Buffer): void {
    this.bytes = bytes;
    this.view = viewOf(bytes);
    this.at = 0;
  }

  get left(): number {
    return this.bytes.length - this.at;
  }

  /**
   * Reads the next value that `valuePieces` wrote. Returns `undefined` if it has not fully arrived
   * yet.
   */
  value(): Value {
    if (this.left < lengthBytes) return undefined;
    const start = this.at + lengthBytes;
    const end = start + this.view.getUint32(this.at, true);
    const next = start + roundUp(end - start, 4);
    if (end > this.bytes.length || next > this.bytes.length) return undefined;
    this.at = next;
    try {
      return decodeValue(this.bytes, start, end);
    } catch {
      throw corruptSnapshot('a value cannot be decoded');
    }
  }
}

const damagedAdvice =
  'If the snapshot is a backup, use another copy. If it belongs to a node, replace that node.';

/** Creates the error for an unusable snapshot. The default advice assumes that it is damaged. */
export function corruptSnapshot(found: string, advice: string = damagedAdvice): RaftError {
  return new RaftError('RAFT_STORAGE_CORRUPT', `The snapshot cannot be read: ${found}. ${advice}`);
}
