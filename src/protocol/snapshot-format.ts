/**
 * Snapshots: the state of a machine as bytes, written and read a piece at a time.
 *
 * The bytes follow from the state alone. Replicas with equal states write equal bytes, whatever
 * each of them did before, and whatever it applies while the pieces are taken.
 */
import { RaftError } from '../base/errors.js';
import { viewOf } from './bytes.js';
import { roundUp } from './command.js';
import { decodeValue, encodeValue, type Value, valueByteLength } from './value.js';

/** The state of a machine at one moment. The machine goes on meanwhile. */
export interface StateSnapshot {
  /**
   * The next bytes, valid until the next call; `undefined` at the end. A piece has about 256 KiB
   * by default, or more if a single record is longer.
   */
  next(): Uint8Array | undefined;
  /** Gives up the rest. May be repeated, and called at the end. */
  close(): void;
}

/** Reads a state into a machine. The machine keeps its own state until `finish`. */
export interface SnapshotReader {
  /** Reads the next bytes, any number. Throws `RAFT_STORAGE_CORRUPT` if they make no sense. */
  write(bytes: Uint8Array): void;
  /**
   * Replaces the old state. After an error the machine still has the old one. Throws
   * `RAFT_STORAGE_CORRUPT` if something is missing.
   */
  finish(): void;
}

/** Bytes of a piece: about a ms of work, even if the records are small. */
export const pieceBytes: number = 2 ** 18;

/** Bytes of a piece with values: few snapshots have more than a handful of them. */
const valuesBytes = 2 ** 13;
const lengthBytes = 4;
/** So much of a piece is copied to complete a record that the piece before it has begun. */
const seamBytes = 2 ** 12;

/** All bytes of a snapshot. */
export function bytesOf(snapshot: StateSnapshot): Uint8Array {
  const pieces: Uint8Array[] = [];
  for (let piece = snapshot.next(); piece !== undefined; piece = snapshot.next()) {
    pieces.push(new Uint8Array(piece));
  }
  return Buffer.concat(pieces);
}

/**
 * Values as pieces of a snapshot, each with its length (u32) before it, and padded to 4 bytes.
 * `PieceCursor.value` reads them.
 */
export function* valuePieces(
  ...lists: readonly Iterable<Value>[]
): Generator<Uint8Array, undefined> {
  const piece = new PieceBuffer(valuesBytes);
  for (const value of inTurn(lists)) {
    const byteLength = valueByteLength(value);
    const end = lengthBytes + roundUp(byteLength, 4);
    if (!piece.fits(end)) {
      yield piece.take();
      piece.fits(end);
    }
    piece.view.setUint32(piece.at, byteLength, true);
    piece.bytes.fill(0, encodeValue(value, piece.bytes, piece.at + lengthBytes), piece.at + end);
    piece.at += end;
  }
  yield piece.take();
}

function* inTurn(lists: readonly Iterable<Value>[]): Generator<Value> {
  for (const list of lists) yield* list;
}

/** Memory in which one piece after the other is written. */
export class PieceBuffer {
  bytes: Buffer = Buffer.alloc(0);
  view: DataView = viewOf(this.bytes);
  words: Int32Array = new Int32Array(0);
  /** Where the next bytes go. */
  at = 0;

  constructor(byteLength: number = pieceBytes) {
    this.#allocate(byteLength);
  }

  get left(): number {
    return this.bytes.length - this.at;
  }

  /** Whether there is room for `byteLength` more bytes. An empty buffer grows if it must. */
  fits(byteLength: number): boolean {
    if (byteLength <= this.left) return true;
    if (this.at > 0) return false;
    this.#allocate(byteLength);
    return true;
  }

  /** Makes room for `byteLength` more bytes. What was written stays. */
  reserve(byteLength: number): void {
    if (byteLength <= this.left) return;
    const { bytes, at } = this;
    this.#allocate(2 ** Math.ceil(Math.log2(at + byteLength)));
    bytes.copy(this.bytes, 0, 0, at);
  }

  /** The bytes written since the last call. They are valid until the next write. */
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

/** Reads bytes that arrive piece by piece. */
export class PieceCursor {
  bytes: Buffer = Buffer.alloc(0);
  view: DataView = viewOf(this.bytes);
  at = 0;
  /** Has what was kept of earlier pieces. Long records would otherwise leave much garbage. */
  #kept: Buffer = Buffer.alloc(0);

  /**
   * Lets `read` take what it can, up to the end of `piece`, and keeps a copy of the rest. What was
   * kept is first joined with the beginning of the piece alone, which mostly completes it.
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
    this.#settle();
  }

  /** Continues with `piece`, without a copy if nothing is left before it. */
  add(piece: Uint8Array): void {
    const own = Buffer.from(piece.buffer, piece.byteOffset, piece.byteLength);
    this.#show(this.left === 0 ? own : this.#keep(own));
  }

  /** Copies the rest, because the memory of the piece is about to be used again. */
  #settle(): void {
    this.#show(this.#keep(Buffer.alloc(0)));
  }

  /** The rest, and these bytes after it. */
  #keep(more: Buffer): Buffer {
    const { bytes, at, left } = this;
    const byteLength = left + more.length;
    if (byteLength > this.#kept.length) this.#kept = Buffer.allocUnsafeSlow(2 * byteLength);
    const isInPlace = bytes.buffer === this.#kept.buffer && at === 0;
    if (!isInPlace) bytes.copy(this.#kept, 0, at);
    more.copy(this.#kept, left);
    return this.#kept.subarray(0, byteLength);
  }

  #show(bytes: Buffer): void {
    this.bytes = bytes;
    this.view = viewOf(bytes);
    this.at = 0;
  }

  get left(): number {
    return this.bytes.length - this.at;
  }

  /** The next value of a snapshot; `undefined` if a part of it has not arrived yet. */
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
      throw corruptSnapshot('a value in it makes no sense');
    }
  }
}

export function corruptSnapshot(found: string): RaftError {
  return new RaftError('RAFT_STORAGE_CORRUPT', `this snapshot cannot be read: ${found}`);
}
