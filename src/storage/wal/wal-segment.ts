/**
 * Names, creates and validates the segment files of the write-ahead log: `0000000001.wal`,
 * `0000000002.wal` and so on, numbered without gaps.
 *
 * Each segment is preallocated to its full size with zeros before it is used, so that appending
 * changes no file metadata and a full disk is detected early. A 32-byte header precedes the records
 * (`wal-record.ts`):
 *
 *     0       8         12         16            20             24    28          32
 *     | magic | version | sequence | directoryId | segmentBytes | crc | syncedEnd | records … zeros …
 *
 * `syncedEnd` is an offset up to which the records are known to have been synced. A log whose last
 * records were overwritten with zeros looks like a shorter log, so the evidence that they existed
 * must be kept somewhere else. The field is updated in place, always after the sync that it reports.
 * Its old and its new value are therefore both true, and it needs no sync of its own.
 */

import { join } from 'node:path';
import { RaftError } from '../../base/errors.ts';
import { allocateScratch } from '../../base/memory/scratch.ts';
import { crc32 } from '../../base/runtime/builtins.ts';
import type { FileSystem, OpenFile } from '../file-system/file-system.ts';
import { dataFormat, isKnownVersion, rejectNewerFormat } from '../format.ts';
import type { SegmentName } from './wal-record.ts';

export const segmentHeaderBytes = 32;

const magic = 'balsaWAL';
const crcAt = 24;
const syncedEndAt = 28;
const nameDigits = 10;
/** The temporary name of the next segment while it is being preallocated. */
export const spareSegmentName = 'next.wal';
/** The number of bytes written per step when a segment is preallocated. */
const stepBytes = 2 ** 20;

const zeros = Buffer.alloc(stepBytes);

export function segmentPath(directory: string, sequence: number): string {
  return join(directory, `${String(sequence).padStart(nameDigits, '0')}.wal`);
}

/** The sequence numbers of the segments in a directory, in ascending order. */
export function listSegments(fs: FileSystem, directory: string): number[] {
  return fs
    .list(directory)
    .filter((name) => /^\d{10}\.wal$/.test(name))
    .map((name) => Number.parseInt(name, 10))
    .sort((a, b) => a - b);
}

/**
 * Reads a whole segment file and validates its header. Reuses the `spare` buffer if it has the
 * right size. Throws `RAFT_STORAGE_CORRUPT` or `RAFT_STORAGE_NEWER`.
 */
export function readSegment(
  file: OpenFile,
  sequence: number,
  spare?: Buffer,
): { readonly bytes: Buffer; readonly name: SegmentName } {
  const size = file.size();
  const bytes = spare?.length === size ? spare : allocateScratch(size);
  // Read the header first: if the node is running, a later `syncedEnd` could cover records that were
  // written after this read.
  const headerBytes = file.read(bytes.subarray(0, segmentHeaderBytes), 0);
  bytes.fill(0, headerBytes + file.read(bytes.subarray(headerBytes), headerBytes));
  return { bytes, name: readSegmentHeader(bytes, sequence, file.path) };
}

/**
 * Validates a segment's header and returns the segment's identity. Throws as `readSegment` does.
 */
export function readSegmentHeader(
  bytes: Buffer,
  sequence: number,
  path: string,
  fileBytes: number = bytes.length,
): SegmentName {
  const isHeader =
    bytes.length >= segmentHeaderBytes &&
    bytes.toString('latin1', 0, magic.length) === magic &&
    bytes.readUInt32LE(crcAt) === crc32(bytes.subarray(0, crcAt));
  if (!isHeader) throw corruptionError(path, 0, 'the log segment header is invalid');
  const found = { version: bytes.readUInt32LE(8), sequence: bytes.readUInt32LE(12) };
  rejectNewerFormat(path, found.version);
  if (!isKnownVersion(found.version)) {
    throw corruptionError(path, 8, `the header has an invalid format version (${found.version})`);
  }
  if (found.sequence !== sequence) {
    throw corruptionError(
      path,
      12,
      `the file is named as log segment ${sequence} but contains segment ${found.sequence}`,
    );
  }
  if (fileBytes < segmentBytesOf(bytes)) {
    throw corruptionError(path, fileBytes, 'the log segment is truncated');
  }
  return { sequence, directoryId: bytes.readUInt32LE(16) };
}

/** The segment size recorded in the header. */
export function segmentBytesOf(segment: Buffer): number {
  return segment.readUInt32LE(20);
}

/** The offset up to which the header says that the records were synced, or 0 if it does not say. */
export function syncedEndOf(segment: Buffer): number {
  return segment.readUInt32LE(syncedEndAt);
}

/** Records in a segment's header that its records up to `offset` have been synced. */
export function writeSyncedEnd(file: OpenFile, offset: number): void {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32LE(offset);
  file.write(bytes, syncedEndAt);
}

/** Returns a copy of a segment's header with this version and an updated checksum. */
export function withVersion(segment: Buffer, version: number): Buffer {
  const header = Buffer.from(segment.subarray(0, segmentHeaderBytes));
  header.writeUInt32LE(version, 8);
  header.writeUInt32LE(crc32(header.subarray(0, crcAt)), crcAt);
  return header;
}

/**
 * Builds the error for damage other than a torn tail (a final write that a crash interrupted). The
 * node must not serve from this directory.
 */
export function corruptionError(file: string, offset: number, found: string): RaftError {
  const message = `${file} is corrupt at offset ${offset}: ${found}.`;
  return new RaftError('RAFT_STORAGE_CORRUPT', message, { details: { file, offset } });
}

/** Like `corruptionError`, for a file that should exist. `what` is a noun, such as 'snapshot'. */
export function missingFileError(file: string, what: string): RaftError {
  const message = `The node's data is incomplete: the ${what} (${file}) is missing.`;
  return new RaftError('RAFT_STORAGE_CORRUPT', message, { details: { file, offset: 0 } });
}

/** Where a log's segments are stored, and how they are created. */
export interface SegmentOptions {
  readonly fs: FileSystem;
  readonly directory: string;
  /** The size of a segment file. The largest record must fit with some space to spare. */
  readonly segmentBytes: number;
  /** The format version to write into segment headers. Default: the current format. */
  readonly version?: number;
}

/** Preallocates the next segment in steps, under a temporary name until it is complete. */
export class SegmentMaker implements Disposable {
  readonly #fs: FileSystem;
  readonly #directory: string;
  readonly #segmentBytes: number;
  readonly #version: number;
  readonly #name: SegmentName;
  readonly #file: OpenFile;
  /** The number of bytes that have been filled with zeros so far. */
  #made = 0;
  #isWhole = false;
  /**
   * Whether the last step is still being flushed in the background. `#failure` holds any error from
   * that.
   */
  #isWritingBack = false;
  #failure: unknown;

  /**
   * Mode `existing` overwrites the file left by the node's previous run, and so keeps its disk
   * space.
   */
  constructor(
    { fs, directory, segmentBytes, version }: SegmentOptions,
    name: SegmentName,
    mode: 'create' | 'existing' = 'create',
  ) {
    this.#version = version ?? dataFormat;
    this.#fs = fs;
    this.#directory = directory;
    this.#segmentBytes = segmentBytes;
    this.#name = name;
    this.#file = fs.open(join(directory, spareSegmentName), mode);
  }

  get segmentBytes(): number {
    return this.#segmentBytes;
  }

  /** Does one step. Returns true once the segment is complete and durable. */
  step(): boolean {
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#isWhole) return true;
    if (this.#made < this.#segmentBytes) {
      const byteLength = Math.min(stepBytes, this.#segmentBytes - this.#made);
      this.#file.write(zeros.subarray(0, byteLength), this.#made);
      this.#made += byteLength;
      return false;
    }
    this.#file.write(this.#header(), 0);
    this.#file.sync();
    this.#isWhole = true;
    return true;
  }

  /**
   * Like `step`, for a node that is serving clients. Syncing a whole segment in one call would
   * block the node for tens of milliseconds, so each step is flushed before the next one, in the
   * background if the file system supports that.
   */
  stepDurably(): boolean {
    if (this.#isWritingBack) return this.#isWhole;
    if (this.step()) return true;
    if (this.#file.writeBack === undefined) {
      this.#file.sync();
      return false;
    }
    this.#isWritingBack = true;
    this.#file.writeBack((error) => {
      this.#isWritingBack = false;
      this.#failure ??= error;
    });
    return false;
  }

  /** Does the remaining steps, durably renames the file to its segment name, and opens it. */
  finish(): OpenFile {
    while (!this.step());
    const path = segmentPath(this.#directory, this.#name.sequence);
    this[Symbol.dispose]();
    this.#fs.rename(join(this.#directory, spareSegmentName), path);
    this.#fs.syncDirectory(this.#directory);
    return this.#fs.open(path, 'existing');
  }

  [Symbol.dispose](): void {
    this.#file[Symbol.dispose]();
  }

  #header(): Buffer {
    const header = Buffer.alloc(segmentHeaderBytes);
    header.write(magic, 0, 'latin1');
    header.writeUInt32LE(this.#name.sequence, 12);
    header.writeUInt32LE(this.#name.directoryId, 16);
    header.writeUInt32LE(this.#segmentBytes, 20);
    return withVersion(header, this.#version);
  }
}
