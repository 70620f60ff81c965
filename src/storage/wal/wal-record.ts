/**
 * The record format of the write-ahead log: how records are encoded in a segment file, and how
 * recovery tells a write interrupted by a crash from corruption by the disk.
 *
 *     0     4            8          12       16               20     24
 *     | crc | byteLength | sequence | offset | durable offset | type | body, padded to 8 |
 *
 * Numbers are little-endian. The CRC-32 covers everything after it, and is seeded with the
 * directory id. Together with the segment's sequence number and the record's offset, this makes a
 * record valid in exactly one location, so a misdirected write or a stale record is never accepted.
 *
 * `durable offset` says how much of this segment had been synced when the record was created. If a
 * later record says that a damaged location was durable, the disk has lost data, which is
 * corruption. If no record says so, that location and everything after it were still being written
 * when the power failed. This is a *torn tail*, which was never reported as durable and can be
 * discarded.
 */

import { asInteger } from '../../base/memory/integer.ts';
import { crc32 } from '../../base/runtime/builtins.ts';
import type { Entry, EntryHeader, HardState } from '../../raft/index.ts';
import { entryKinds } from '../format.ts';

export const recordHeaderBytes = 24;

/** The record types. These numbers are stored on disk and must never change. */
export const recordType = {
  /**
   * The hard state and log bounds at the start of a segment, so that older segments can be removed.
   */
  head: 1,
  entry: 2,
  hardState: 3,
  bounds: 4,
  /** An empty record that only carries a durable offset: everything before it is durable. */
  mark: 5,
  /** The log continues in the next segment, whose file already exists. */
  roll: 6,
} as const;

const typeMax = 6;

/** Identifies a segment: its sequence number and the directory that it belongs to. */
export interface SegmentName {
  /** The segment's sequence number, starting at 1. */
  readonly sequence: number;
  /** An integer below 2^32 that identifies the node's directory (see `directoryIdOf`). */
  readonly directoryId: number;
}

/** The location of a valid record within its segment's bytes. */
export interface RecordPosition {
  readonly type: number;
  readonly offset: number;
  readonly bodyStart: number;
  readonly bodyEnd: number;
  /** Where the next record begins. */
  readonly end: number;
  readonly durableOffset: number;
}

/** The total size of a record whose body has this length, including header and padding. */
export function recordBytes(bodyBytes: number): number {
  return recordHeaderBytes + ((bodyBytes + 7) & ~7);
}

/** Writes the header for a body that is already at `at + recordHeaderBytes`. */
export function sealRecord(
  bytes: Buffer,
  at: number,
  record: { type: number; bodyBytes: number; offset: number; durableOffset: number },
  segment: SegmentName,
): void {
  const { type, bodyBytes, offset, durableOffset } = record;
  bytes.writeUInt32LE(bodyBytes, at + 4);
  bytes.writeUInt32LE(segment.sequence, at + 8);
  bytes.writeUInt32LE(offset, at + 12);
  bytes.writeUInt32LE(durableOffset, at + 16);
  bytes.writeUInt32LE(type, at + 20);
  const end = at + recordHeaderBytes + bodyBytes;
  bytes.fill(0, end, at + recordBytes(bodyBytes));
  bytes.writeUInt32LE(crc32(bytes.subarray(at + 4, end), segment.directoryId), at);
}

/** The record at `offset` in a segment, or `undefined` if there is no valid one. */
function readRecord(
  bytes: Buffer,
  offset: number,
  segment: SegmentName,
): RecordPosition | undefined {
  const isHere = offset + 16 <= bytes.length && bytes.readUInt32LE(offset + 12) === offset;
  return isHere ? readAnyRecord(bytes, offset, segment) : undefined;
}

/** Like `readRecord`, but also accepts a record of this segment that is at the wrong offset. */
export function readAnyRecord(
  bytes: Buffer,
  offset: number,
  { sequence, directoryId }: SegmentName,
): RecordPosition | undefined {
  if (offset + recordHeaderBytes > bytes.length) return undefined;
  const bodyBytes = bytes.readUInt32LE(offset + 4);
  const end = offset + recordBytes(bodyBytes);
  const type = bytes.readUInt32LE(offset + 20);
  const isPossible =
    bytes.readUInt32LE(offset + 8) === sequence &&
    bodyBytes <= bytes.length &&
    end <= bytes.length &&
    type >= 1 &&
    type <= typeMax;
  if (!isPossible) return undefined;
  const bodyStart = offset + recordHeaderBytes;
  const bodyEnd = bodyStart + bodyBytes;
  const crc = crc32(bytes.subarray(offset + 4, bodyEnd), directoryId);
  if (crc !== bytes.readUInt32LE(offset)) return undefined;
  const durableOffset = bytes.readUInt32LE(offset + 16);
  return { type, offset, bodyStart, bodyEnd, end, durableOffset };
}

/** What follows the last valid record of a segment. */
export interface SegmentEnd {
  /** Where the records end. */
  readonly offset: number;
  /**
   * `clean` means that only zeros follow. `torn` means that other bytes follow, but no record says
   * that they were durable. `corrupt` means that a later record says that they were.
   */
  readonly kind: 'clean' | 'torn' | 'corrupt';
  /** All bytes from this offset on are zero. Equal to `offset` if the end is clean. */
  readonly zeroFrom: number;
  /** The highest durable offset in any valid record, or 0 if there is none. */
  readonly durableOffset: number;
}

/**
 * Visits a segment's records from `offset` on, and classifies the bytes after the last valid one.
 */
export function scanRecords(
  bytes: Buffer,
  offset: number,
  segment: SegmentName,
  visit: (position: RecordPosition) => void,
): SegmentEnd {
  let end = offset;
  let durableOffset = 0;
  for (;;) {
    const position = readRecord(bytes, end, segment);
    if (position === undefined) break;
    visit(position);
    end = position.end;
    durableOffset = Math.max(durableOffset, position.durableOffset);
  }
  const zeroFrom = zerosBegin(bytes, end);
  if (zeroFrom === end) return { offset: end, kind: 'clean', zeroFrom, durableOffset };
  const isClaimed = isProvenDurable(bytes, end, zeroFrom, segment);
  return { offset: end, kind: isClaimed ? 'corrupt' : 'torn', zeroFrom, durableOffset };
}

/**
 * Whether a record after the damage says that the damaged location was durable. A record at the
 * wrong offset also proves that the disk is at fault, whatever its durable offset.
 */
function isProvenDurable(
  bytes: Buffer,
  damage: number,
  end: number,
  segment: SegmentName,
): boolean {
  for (let at = damage; at < end; at += 8) {
    const position = readAnyRecord(bytes, at, segment);
    if (position === undefined) continue;
    if (position.durableOffset > damage || bytes.readUInt32LE(at + 12) !== at) return true;
  }
  return false;
}

const zeros = Buffer.alloc(65_536);

/** The first offset, a multiple of 8 bytes after `start`, from which all bytes are zero. */
function zerosBegin(bytes: Buffer, start: number): number {
  let end = bytes.length;
  while (end > start) {
    const from = Math.max(start, end - zeros.length);
    if (bytes.compare(zeros, 0, end - from, from, end) !== 0) break;
    end = from;
  }
  while (end > start && bytes[end - 1] === 0) end--;
  return start + Math.ceil((end - start) / 8) * 8;
}

/** The log's index range and newest snapshot. The fields are named as in `StoredLog`. */
export interface LogBounds {
  readonly firstIndex: number;
  readonly lastIndex: number;
  /** The term of entry `firstIndex - 1`. */
  readonly termBeforeFirst: number;
  readonly snapshotIndex: number;
  readonly snapshotTerm: number;
  /**
   * False if a snapshot replaced the log, so the entries in earlier records no longer belong to it.
   */
  readonly continues: boolean;
}

/** The state that results from replaying all records up to some point in the log. */
export interface LogState {
  readonly hardState: HardState;
  readonly bounds: LogBounds;
}

/** The first record of a segment: a summary of everything before it. */
export interface SegmentHead extends LogState {
  /** The offset at which the previous segment's records end. All of them are durable. */
  readonly previousEnd: number;
}

/** The location of an entry's payload: its segment, its offset there, and its length. */
export interface PayloadPlace {
  readonly sequence: number;
  readonly start: number;
  readonly byteLength: number;
}

/** An entry's metadata and the location of its payload. */
export type RecoveredRow = EntryHeader & PayloadPlace;

export const emptyLog: LogState = {
  hardState: { currentTerm: 0 },
  bounds: {
    firstIndex: 1,
    lastIndex: 0,
    termBeforeFirst: 0,
    snapshotIndex: 0,
    snapshotTerm: 0,
    continues: true,
  },
};

// Record bodies. An index may exceed 2^32, so numbers are stored as little-endian 64-bit floats.
const f64 = 8;
const boundsBytes = 6 * f64;
/** The fixed part of an entry's body: index, term, and a 32-bit kind plus 4 reserved bytes. */
export const entryHeadBytes: number = 3 * f64;
/** The offset of the payload within an entry's record. */
export const payloadOffset: number = recordHeaderBytes + entryHeadBytes;

function numbers(...values: readonly number[]): Buffer {
  const bytes = Buffer.allocUnsafe(f64 * values.length);
  for (const [at, value] of values.entries()) bytes.writeDoubleLE(value, f64 * at);
  return bytes;
}

/** Encodes the term and the vote. The vote's length is implied by the length of the body. */
export function hardStateBody({ currentTerm, votedFor = '' }: HardState): Buffer {
  return Buffer.concat([numbers(currentTerm), Buffer.from(votedFor)]);
}

export function readHardState(bytes: Buffer, at: number, end: number): HardState {
  const currentTerm = numberAt(bytes, at);
  const votedFor = bytes.toString('utf8', at + f64, end);
  return votedFor === '' ? { currentTerm } : { currentTerm, votedFor };
}

export function boundsBody(bounds: LogBounds): Buffer {
  const { firstIndex, lastIndex, termBeforeFirst, snapshotIndex, snapshotTerm } = bounds;
  const continues = Number(bounds.continues);
  return numbers(firstIndex, lastIndex, termBeforeFirst, snapshotIndex, snapshotTerm, continues);
}

export function readBounds(bytes: Buffer, at: number): LogBounds {
  return {
    firstIndex: numberAt(bytes, at),
    lastIndex: numberAt(bytes, at + f64),
    termBeforeFirst: numberAt(bytes, at + 2 * f64),
    snapshotIndex: numberAt(bytes, at + 3 * f64),
    snapshotTerm: numberAt(bytes, at + 4 * f64),
    continues: numberAt(bytes, at + 5 * f64) === 1,
  };
}

export function headBody({ previousEnd, bounds, hardState }: SegmentHead): Buffer {
  return Buffer.concat([numbers(previousEnd), boundsBody(bounds), hardStateBody(hardState)]);
}

export function readHead(bytes: Buffer, at: number, end: number): SegmentHead {
  return {
    previousEnd: numberAt(bytes, at),
    bounds: readBounds(bytes, at + f64),
    hardState: readHardState(bytes, at + f64 + boundsBytes, end),
  };
}

/** Writes the body of an entry in place. */
export function writeEntry(bytes: Buffer, at: number, { index, term, kind, payload }: Entry): void {
  bytes.writeDoubleLE(index, at);
  bytes.writeDoubleLE(term, at + f64);
  bytes.writeUInt32LE(entryKinds.indexOf(kind), at + 2 * f64);
  bytes.writeUInt32LE(0, at + 2 * f64 + 4);
  bytes.set(payload, at + entryHeadBytes);
}

/** Whether `record` is the intact record of the entry that was written at this location. */
export function isEntryAt(record: Buffer, place: PayloadPlace, directoryId: number): boolean {
  const found = readAnyRecord(record, 0, { sequence: place.sequence, directoryId });
  const isHere = record.readUInt32LE(12) === place.start - payloadOffset;
  return isHere && found?.bodyEnd === payloadOffset + place.byteLength;
}

export function readEntryRow(
  position: RecordPosition,
  bytes: Buffer,
  sequence: number,
): RecoveredRow {
  const { bodyStart, bodyEnd } = position;
  return {
    index: numberAt(bytes, bodyStart),
    term: numberAt(bytes, bodyStart + f64),
    kind: entryKinds[bytes.readUInt32LE(bodyStart + 2 * f64)] ?? 'command',
    byteLength: bodyEnd - bodyStart - entryHeadBytes,
    sequence,
    start: bodyStart + entryHeadBytes,
  };
}

function numberAt(bytes: Buffer, at: number): number {
  return asInteger(bytes.readDoubleLE(at));
}
