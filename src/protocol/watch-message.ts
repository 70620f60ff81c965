/**
 * Encodes and decodes the messages for watches, which are subscriptions to the changes in a key
 * range. A client sends requests that open and close watches, and a node sends reports of the
 * changes. Both travel over an `OrderedChannel`.
 *
 *     request   | flags | closed | opened | 0   | covered | f64 id … | watch … |
 *               | u32   | u32    | u32    | u32 | f64     |
 *     watch     | id  | since | start bytes | end bytes, or -1 | start | end |
 *               | f64 | f64   | u32         | i32              |
 *
 *     report    | flags | 0   | last id | covered | oldest | lag bytes | record … |
 *               | u32   | u32 | f64     | f64     | f64    | f64       |
 *     record    | n   | f64 id × n | entry (entry.ts) |     a change, and the watches it matches
 *               | -1  | id  | revision |                    a change that a watch has missed
 *               | f64 | f64 | f64      |
 *
 * In a request, `closed` and `opened` are the numbers of ids and watches that follow the header.
 * `covered` is the revision up to which watches have received all their changes: in a request, the
 * watches that the node already knows, and in a report, those with ids up to `last id`.
 */
import { EntryReader } from './entry.ts';
import type { PieceBuffer } from './snapshot-format.ts';

/** A key as a latin1 string, with one character per byte. Such strings sort in byte order. */
export type KeyString = string;

export interface WatchRow {
  /** The watch's id. A client assigns ids in increasing order. */
  readonly id: number;
  /** The watch receives the changes after this revision. */
  readonly since: number;
  readonly start: KeyString;
  /** The exclusive end of the key range, or `undefined` if it has no upper bound. */
  readonly end: KeyString | undefined;
}

export interface WatchRequest {
  /** Tells the node to start sending changes. Until then, the node is only on standby. */
  readonly isServing: boolean;
  /** Whether the client wants a report even if nothing has changed. */
  readonly wantsReport: boolean;
  /** The revision up to which all watches known to the node have already received their changes. */
  readonly covered: number;
  readonly closed: readonly number[];
  readonly opened: readonly WatchRow[];
}

export interface ReportHead {
  /**
   * Whether the watches have advanced far enough that the client should release its hold on older
   * history.
   */
  readonly isMilestone: boolean;
  /** Whether the node has no further changes after this report. */
  readonly isAtEnd: boolean;
  /** Whether the node's state was replaced, so that it has forgotten the watches. */
  readonly isReset: boolean;
  /**
   * All watches with ids up to this one have received every change up to the revision `covered`.
   * Changes of a later revision in this report are not complete yet.
   */
  readonly lastId: number;
  readonly covered: number;
  /** The oldest revision after which a new watch can start. */
  readonly oldest: number;
  /** How far a reader may fall behind, in bytes of history. */
  readonly lagBytesMax: number;
}

/** Receives the records of a report from `readRecords`. */
export interface ReportListener {
  /**
   * Called for each watch that a change matches. `entry` is positioned on the change, which begins
   * at the offset `at`.
   */
  changed(id: number, entry: EntryReader, at: number): void;
  missed(id: number, revision: number): void;
}

const requestHeadBytes = 24;
const rowHeadBytes = 24;
export const reportHeadBytes = 40;
const isMissed = -1;

/** The bits of the `flags` fields. */
const requestFlag = { isServing: 1, wantsReport: 2 } as const;
const reportFlag = { isMilestone: 1, isReset: 2, isAtEnd: 4 } as const;

export function rowBytes({ start, end = '' }: Pick<WatchRow, 'start' | 'end'>): number {
  return rowHeadBytes + start.length + end.length;
}

export function encodeRequest(request: WatchRequest): Buffer {
  const { isServing, wantsReport, covered, closed, opened } = request;
  const headBytes = requestHeadBytes + 8 * closed.length;
  const bytes = Buffer.alloc(opened.reduce((sum, row) => sum + rowBytes(row), headBytes));
  const flags =
    (isServing ? requestFlag.isServing : 0) | (wantsReport ? requestFlag.wantsReport : 0);
  bytes.writeUInt32LE(flags, 0);
  bytes.writeUInt32LE(closed.length, 4);
  bytes.writeUInt32LE(opened.length, 8);
  let at = bytes.writeDoubleLE(covered, 16);
  for (const id of closed) at = bytes.writeDoubleLE(id, at);
  for (const { id, since, start, end } of opened) {
    at = bytes.writeDoubleLE(id, at);
    at = bytes.writeDoubleLE(since, at);
    at = bytes.writeUInt32LE(start.length, at);
    at = bytes.writeInt32LE(end?.length ?? -1, at);
    at += bytes.write(start + (end ?? ''), at, 'latin1');
  }
  return bytes;
}

/** Decodes a request. Returns `undefined` if the bytes are malformed. */
export function decodeRequest(bytes: Buffer): WatchRequest | undefined {
  if (bytes.length < requestHeadBytes) return undefined;
  const closed: number[] = [];
  const opened: WatchRow[] = [];
  let at = requestHeadBytes;
  for (let left = bytes.readUInt32LE(4); left > 0; left -= 1, at += 8) {
    if (at + 8 > bytes.length) return undefined;
    closed.push(bytes.readDoubleLE(at));
  }
  for (let left = bytes.readUInt32LE(8); left > 0; left -= 1) {
    if (at + rowHeadBytes > bytes.length) return undefined;
    const middle = at + rowHeadBytes + bytes.readUInt32LE(at + 16);
    const endBytes = bytes.readInt32LE(at + 20);
    const next = middle + Math.max(0, endBytes);
    if (next > bytes.length) return undefined;
    opened.push({
      id: bytes.readDoubleLE(at),
      since: bytes.readDoubleLE(at + 8),
      start: bytes.toString('latin1', at + rowHeadBytes, middle),
      end: endBytes < 0 ? undefined : bytes.toString('latin1', middle, next),
    });
    at = next;
  }
  const flags = bytes.readUInt32LE(0);
  const covered = bytes.readDoubleLE(16);
  return {
    isServing: (flags & requestFlag.isServing) !== 0,
    wantsReport: (flags & requestFlag.wantsReport) !== 0,
    covered,
    closed,
    opened,
  };
}

/**
 * Starts a change record with the ids of the matching watches. The caller must append the entry
 * next.
 */
export function addIds(report: PieceBuffer, ids: readonly number[]): void {
  report.reserve(8 + 8 * ids.length);
  addNumber(report, ids.length);
  for (const id of ids) addNumber(report, id);
}

export function addMissed(report: PieceBuffer, id: number, revision: number): void {
  report.reserve(24);
  for (const number of [isMissed, id, revision]) addNumber(report, number);
}

function addNumber(report: PieceBuffer, number: number): void {
  report.view.setFloat64(report.at, number, true);
  report.at += 8;
}

export function writeReportHead({ view }: PieceBuffer, head: ReportHead): void {
  const flags =
    (head.isMilestone ? reportFlag.isMilestone : 0) |
    (head.isReset ? reportFlag.isReset : 0) |
    (head.isAtEnd ? reportFlag.isAtEnd : 0);
  view.setUint32(0, flags, true);
  view.setFloat64(8, head.lastId, true);
  view.setFloat64(16, head.covered, true);
  view.setFloat64(24, head.oldest, true);
  view.setFloat64(32, head.lagBytesMax, true);
}

export function readReportHead(bytes: Buffer): ReportHead {
  const flags = bytes.readUInt32LE(0);
  return {
    isMilestone: (flags & reportFlag.isMilestone) !== 0,
    isReset: (flags & reportFlag.isReset) !== 0,
    isAtEnd: (flags & reportFlag.isAtEnd) !== 0,
    lastId: bytes.readDoubleLE(8),
    covered: bytes.readDoubleLE(16),
    oldest: bytes.readDoubleLE(24),
    lagBytesMax: bytes.readDoubleLE(32),
  };
}

export function readRecords(bytes: Buffer, listener: ReportListener): void {
  const entry = new EntryReader();
  entry.reset({ bytes, start: reportHeadBytes, end: bytes.length });
  const { view } = entry;
  while (entry.at < bytes.length) {
    const first = entry.at + 8;
    const count = view.getFloat64(entry.at, true);
    if (count === isMissed) {
      listener.missed(view.getFloat64(first, true), view.getFloat64(first + 8, true));
      entry.at = first + 16;
      continue;
    }
    const at = first + 8 * count;
    entry.at = at;
    if (!entry.next()) return;
    for (let id = first; id < at; id += 8) listener.changed(view.getFloat64(id, true), entry, at);
  }
}
