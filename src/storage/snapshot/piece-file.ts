/**
 * The file format shared by snapshots and backups, with its writer and reader. A file consists of a
 * header, metadata supplied by the writer, and the snapshot's bytes in 1 MiB pieces. Each piece is
 * followed by its CRC-32, so any part of the file can be read and verified on its own. All numbers
 * are little-endian.
 *
 *     0       8         12               16      24     32           40    44  48
 *     | magic | version | metadata bytes | index | term | byteLength | crc | 0 | metadata | pieces
 *
 *     pieces   | piece | crc u32 | 0 u32 | piece | crc | 0 | …
 *
 * The header's CRC-32 covers the fields before it and the metadata.
 */

import { dirname } from 'node:path';
import { asInteger } from '../../base/memory/integer.ts';
import { crc32 } from '../../base/runtime/builtins.ts';
import { disposeOnError, type FileSystem, type OpenFile } from '../file-system/file-system.ts';
import type { SnapshotName } from '../storage.ts';
import { attempt } from '../storage-error.ts';
import { corruptionError } from '../wal/wal-segment.ts';

const headerBytes = 48;
const crcAt = 40;
/** A header that declares more metadata than this is damaged. */
const metadataBytesMax = 65_536;
/** The trailer of a piece: its CRC-32 and four zero bytes. */
const crcBytes = 8;

/** The size of each piece except the last. */
const pieceBytes = 2 ** 20;

const reading = 'reading data';

/** The header fields that identify the file type and the snapshot. */
interface PieceFileHead {
  /** 8 ASCII characters. */
  readonly magic: string;
  readonly version: number;
  readonly name: SnapshotName;
  readonly metadata: Buffer;
}

/** A file's final path, and the temporary path that it has until it is complete. */
export interface FilePaths {
  readonly path: string;
  readonly partPath: string;
}

/**
 * Writes a file sequentially, and its header last. The writer has no buffer, because a buffer would
 * survive the garbage collector's young generation, and the buffers of many snapshots would pile up
 * until a full collection.
 */
export class PieceWriter implements Disposable {
  readonly #fs: FileSystem;
  readonly #paths: FilePaths;
  readonly #head: PieceFileHead;
  readonly #file: OpenFile;
  /** The length and the running checksum of the current piece. */
  #filled = 0;
  #crc = 0;
  /** The file offset at which the current piece begins. */
  #at: number;
  #byteLength = 0;
  #isAbandoned = false;

  constructor(fs: FileSystem, paths: FilePaths, head: PieceFileHead) {
    this.#fs = fs;
    this.#paths = paths;
    this.#head = head;
    this.#file = fs.open(paths.partPath, 'create');
    this.#at = headerBytes + head.metadata.length;
  }

  /** Bytes written so far. */
  get byteLength(): number {
    return this.#byteLength;
  }

  /**
   * Whether `abandon` was called or `finish` has renamed the file. Nothing more can be written
   * then. Disposing of the writer closes the file without setting this flag.
   */
  get isAbandoned(): boolean {
    return this.#isAbandoned;
  }

  /**
   * Appends any number of bytes. Each full piece is synced right away, so that `finish` does not
   * have to wait for a large sync.
   */
  write(bytes: Uint8Array): void {
    let taken = 0;
    while (taken < bytes.byteLength) {
      const count = Math.min(bytes.byteLength - taken, pieceBytes - this.#filled);
      const part = bytes.subarray(taken, taken + count);
      this.#file.write(part, this.#at + this.#filled);
      this.#crc = crc32(part, this.#crc);
      this.#filled += count;
      taken += count;
      if (this.#filled < pieceBytes) continue;
      this.#endPiece();
      this.#file.sync();
    }
    this.#byteLength += bytes.byteLength;
  }

  /**
   * Completes the file and renames it to its final path, replacing any older file. Durable on
   * return.
   */
  finish(): void {
    if (this.#filled > 0) this.#endPiece();
    this.#writeHead();
    this.#file.sync();
    this[Symbol.dispose]();
    this.#fs.rename(this.#paths.partPath, this.#paths.path);
    this.#isAbandoned = true;
    this.#fs.syncDirectory(dirname(this.#paths.path));
  }

  /** Closes and removes the unfinished file. Idempotent, and does nothing after `finish`. */
  abandon(): void {
    if (this.#isAbandoned) return;
    this.#isAbandoned = true;
    this[Symbol.dispose]();
    if (this.#fs.exists(this.#paths.partPath)) this.#fs.remove(this.#paths.partPath);
  }

  [Symbol.dispose](): void {
    this.#file[Symbol.dispose]();
  }

  #writeHead(): void {
    const { magic, version, name, metadata } = this.#head;
    const header = Buffer.alloc(headerBytes);
    header.write(magic, 0, 'latin1');
    header.writeUInt32LE(version, 8);
    header.writeUInt32LE(metadata.length, 12);
    header.writeDoubleLE(name.index, 16);
    header.writeDoubleLE(name.term, 24);
    header.writeDoubleLE(this.#byteLength, 32);
    header.writeUInt32LE(checksum(header, metadata), crcAt);
    this.#file.write(header, 0);
    this.#file.write(metadata, headerBytes);
  }

  #endPiece(): void {
    const end = Buffer.alloc(crcBytes);
    end.writeUInt32LE(this.#crc);
    this.#file.write(end, this.#at + this.#filled);
    this.#at += this.#filled + crcBytes;
    this.#filled = 0;
    this.#crc = 0;
  }
}

/**
 * A header as read from a file. If `isSound` is false, any field except `magic` may be damaged,
 * including `version`.
 */
export interface FoundHead extends PieceFileHead {
  /** The size of the snapshot, excluding header and checksums. */
  readonly byteLength: number;
  /** Whether the header and the metadata are complete and match their checksum. */
  readonly isSound: boolean;
}

/** Reads the header. Returns `undefined` if the file does not begin with `magic` and a version. */
function readHead(file: OpenFile, magic: string): FoundHead | undefined {
  const header = Buffer.alloc(headerBytes);
  const found = file.read(header, 0);
  if (found < 12 || header.toString('latin1', 0, magic.length) !== magic) return undefined;
  const metadata = Buffer.alloc(Math.min(header.readUInt32LE(12), metadataBytesMax));
  if (metadata.length > 0) file.read(metadata, headerBytes);
  return {
    magic,
    version: header.readUInt32LE(8),
    name: { index: asInteger(header.readDoubleLE(16)), term: asInteger(header.readDoubleLE(24)) },
    metadata,
    byteLength: asInteger(header.readDoubleLE(32)),
    isSound: found === headerBytes && header.readUInt32LE(crcAt) === checksum(header, metadata),
  };
}

/** The file that a reader expects. `require` validates the header and returns it, or throws. */
interface ExpectedFile {
  readonly magic: string;
  readonly require: (head: FoundHead | undefined, path: string) => FoundHead;
}

/**
 * Random-access reader for a file written by `PieceWriter`. It keeps the file open, so reading
 * continues to work after the file is unlinked.
 *
 * Throws `RAFT_STORAGE_FAILED` if the file cannot be read.
 */
export class PieceReader implements Disposable {
  readonly head: FoundHead;
  readonly #file: OpenFile;
  /** The piece that was read last, with its checksum. */
  readonly #buffer: Buffer;
  /** The number of the piece in `#buffer`, if it passed its checksum. */
  #buffered: number | undefined;
  /** The buffer for reads that span several pieces. */
  #joined: Buffer | undefined;

  constructor(fs: FileSystem, path: string, { magic, require }: ExpectedFile) {
    this.#file = attempt(reading, path, () => fs.open(path, 'existing'));
    this.head = disposeOnError(this.#file, (file) => {
      return attempt(reading, path, () => require(readHead(file, magic), path));
    });
    this.#buffer = Buffer.allocUnsafeSlow(Math.min(pieceBytes, this.byteLength) + crcBytes);
  }

  get name(): SnapshotName {
    return this.head.name;
  }

  /** The size of the snapshot, excluding header and checksums. */
  get byteLength(): number {
    return this.head.byteLength;
  }

  [Symbol.dispose](): void {
    this.#file[Symbol.dispose]();
  }

  /**
   * Reads `byteLength` bytes from `start`, by default the whole snapshot. The result is valid until
   * the next call. Throws `RAFT_STORAGE_CORRUPT` for a damaged piece.
   */
  read(start = 0, byteLength: number = this.byteLength - start): Buffer {
    const size = Math.max(0, Math.min(byteLength, this.byteLength - start));
    const inPiece = start % pieceBytes;
    if (size > 0 && inPiece + size <= pieceBytes) {
      return this.#piece(Math.floor(start / pieceBytes)).subarray(inPiece, inPiece + size);
    }
    if (!this.#joined || this.#joined.length < size) this.#joined = Buffer.allocUnsafeSlow(size);
    const target = this.#joined.subarray(0, size);
    let done = 0;
    while (done < target.length) {
      const number = Math.floor((start + done) / pieceBytes);
      const from = start + done - number * pieceBytes;
      const bytes = this.#piece(number);
      done += bytes.copy(target, done, from, Math.min(bytes.length, from + target.length - done));
    }
    return target;
  }

  /** Reads the whole snapshot in 1 MiB chunks, each valid until the next. Throws as `read` does. */
  *parts(): Generator<Buffer, void, void> {
    for (let number = 0; number * pieceBytes < this.byteLength; number++) yield this.#piece(number);
  }

  /** Reads the whole snapshot, and throws if a piece is damaged. */
  verify(): void {
    for (const _ of this.parts());
  }

  #piece(number: number): Buffer {
    const target = this.#buffer;
    const byteLength = Math.min(pieceBytes, this.byteLength - number * pieceBytes);
    const bytes = target.subarray(0, byteLength);
    if (number === this.#buffered) return bytes;
    this.#buffered = undefined;
    const at = headerBytes + this.head.metadata.length + number * (pieceBytes + crcBytes);
    const found = attempt(reading, this.#file.path, () => {
      return this.#file.read(target.subarray(0, byteLength + crcBytes), at);
    });
    if (found === byteLength + crcBytes && target.readUInt32LE(byteLength) === crc32(bytes)) {
      this.#buffered = number;
      return bytes;
    }
    throw corruptionError(
      this.#file.path,
      at,
      'this part of the snapshot is damaged or incomplete',
    );
  }
}

function checksum(header: Buffer, metadata: Buffer): number {
  return crc32(metadata, crc32(header.subarray(0, crcAt)));
}
