/**
 * What a client and a node say about watches. The messages travel in an `OrderedChannel`.
 *
 *     request   | flags | closed | opened | 0   | covered | f64 id … | watch … |
 *               | u32   | u32    | u32    | u32 | f64     |
 *     watch     | id  | since | start bytes | end bytes, or -1 | start | end |
 *               | f64 | f64   | u32         | i32              |
 *
 *     report    | flags | 0   | last id | covered | oldest | lag bytes | record … |
 *               | u32   | u32 | f64     | f64     | f64    | f64       |
 *     record    | n   | f64 id × n | entry (entry.ts) |     a change, and whom it concerns
 *               | -1  | id  | revision |                    a change that a watch has missed
 *               | f64 | f64 | f64      |
 */
import { EntryReader } from './entry.js';
import type { PieceBuffer } from './snapshot-format.js';

/** The bytes of a key, one character for each. Such texts have the order of their bytes. */
export type KeyString = string;

export interface WatchRow {
  /** Each watch of a client has a higher one than those before it. */
  readonly id: number;
  /** Changes after this revision are wanted. */
  readonly since: number;
  readonly start: KeyString;
  /** The range ends before this key; `undefined` if it has no end. */
  readonly end: KeyString | undefined;
}

export interface WatchRequest {
  /** From now on this node sends the changes. Until then it only stands by. */
  readonly isServing: boolean;
  /** The client wants a report, even if there is no change. */
  readonly wantsReport: boolean;
  /** All watches that the node knows have got their changes up to this revision. */
  readonly covered: number;
  readonly closed: readonly number[];
  readonly opened: readonly WatchRow[];
}

export interface ReportHead {
  /** The watches have come so far that the client should let go of the history behind them. */
  readonly isMilestone: boolean;
  /** The node has no later changes. */
  readonly isAtEnd: boolean;
  /** The node has got another state, and has forgotten the watches. */
  readonly isReset: boolean;
  /**
   * All watches up to this id have been told of everything up to the revision `covered`. A later
   * revision in the report is not whole yet.
   */
  readonly lastId: number;
  readonly covered: number;
  /** The oldest revision after which a new watch can begin. */
  readonly oldest: number;
  /** How far a reader may lag. */
  readonly lagBytesMax: number;
}

/** Hears the records of a report. */
export interface ReportListener {
  /** `entry` stands at the change, which begins at the offset `at`. */
  changed(id: number, entry: EntryReader, at: number): void;
  missed(id: number, revision: number): void;
}

const requestHeadBytes = 24;
const rowHeadBytes = 24;
export const reportHeadBytes = 40;
const isMissed = -1;

export function rowBytes({ start, end = '' }: Pick<WatchRow, 'start' | 'end'>): number {
  return rowHeadBytes + start.length + end.length;
}

export function encodeRequest(request: WatchRequest): Buffer {
  const { isServing, wantsReport, covered, closed, opened } = request;
  const headBytes = requestHeadBytes + 8 * closed.length;
  const bytes = Buffer.alloc(opened.reduce((sum, row) => sum + rowBytes(row), headBytes));
  bytes.writeUInt32LE(Number(isServing) + 2 * Number(wantsReport), 0);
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

/** `undefined` for bytes that no client can have written. */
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
  return { isServing: (flags & 1) !== 0, wantsReport: (flags & 2) !== 0, covered, closed, opened };
}

/** Begins the record of a change. Its entry must follow. */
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
  const flags = Number(head.isMilestone) + 2 * Number(head.isReset) + 4 * Number(head.isAtEnd);
  view.setUint32(0, flags, true);
  view.setFloat64(8, head.lastId, true);
  view.setFloat64(16, head.covered, true);
  view.setFloat64(24, head.oldest, true);
  view.setFloat64(32, head.lagBytesMax, true);
}

export function readReportHead(bytes: Buffer): ReportHead {
  const flags = bytes.readUInt32LE(0);
  return {
    isMilestone: (flags & 1) !== 0,
    isReset: (flags & 2) !== 0,
    isAtEnd: (flags & 4) !== 0,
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
