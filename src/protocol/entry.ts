/**
 * Keys with their values as bytes, as they stand in answers and in snapshots.
 *
 *     0           4             8          16               24        28      32
 *     | key bytes | value bytes | revision | createRevision | version | lease | key | value |
 *     | u32       | i32         | f64      | f64            | u32     | u32   |
 *
 * Key and value are padded to 8 bytes each. -1 value bytes: the key was deleted. -2: the value was
 * not asked for.
 *
 * A deadline counts as a lease whose id says when it ends. Such an id needs more than 32 bits. So
 * it follows the value as an f64, and `createRevision` is negative to say so.
 */
import { type ByteRange, viewOf } from './bytes.js';
import type { PieceBuffer } from './snapshot-format.js';

const headBytes = 32;
export const wasDeleted = -1;
export const isLeftOut = -2;

/** Ids from here on are deadlines. */
export const firstDeadlineId: number = 2 ** 32;
/** Bytes of such an id. */
export const deadlineBytes = 8;

/** A key that is still there so long after its deadline is _overdue_: `peek` throws. */
export const overdueMs = 500;

/** The lease of all keys that end at this time of the store. */
export function leaseOfDeadline(endsAtMs: number): number {
  return Math.min(firstDeadlineId + Math.ceil(endsAtMs), Number.MAX_SAFE_INTEGER);
}

export function deadlineOf(leaseId: number): number {
  return leaseId - firstDeadlineId;
}

/** The id of a lease or a deadline as programs see it. */
export function leaseName(leaseId: number): string | undefined {
  return leaseId === 0 ? undefined : leaseId.toString(16);
}

/** Whether a lease is a deadline that has passed at this time of the store. */
export function isDueLease(leaseId: number, nowMs: number): boolean {
  return leaseId >= firstDeadlineId && deadlineOf(leaseId) <= nowMs;
}

export interface EntryHead {
  readonly valueBytes: number;
  readonly revision: number;
  readonly createRevision: number;
  readonly version: number;
  readonly leaseId: number;
}

/** The length of an entry without a deadline. */
export function entryBytes(keyBytes: number, valueBytes: number): number {
  return headBytes + padded(keyBytes) + padded(Math.max(0, valueBytes));
}

/** Writes an entry at the end of `target`, which must have room for `entryBytes`. */
export function writeEntry(
  target: PieceBuffer,
  { bytes, start, end }: ByteRange,
  head: EntryHead,
  value: Omit<ByteRange, 'end'>,
): void {
  const hasDeadline = head.leaseId >= firstDeadlineId;
  if (hasDeadline) target.reserve(entryBytes(end - start, head.valueBytes) + deadlineBytes);
  const { view, at } = target;
  const valueAt = at + headBytes + padded(end - start);
  const valueBytes = Math.max(0, head.valueBytes);
  const next = valueAt + padded(valueBytes);
  view.setUint32(at, end - start, true);
  view.setInt32(at + 4, head.valueBytes, true);
  view.setFloat64(at + 8, head.revision, true);
  view.setFloat64(at + 16, hasDeadline ? -head.createRevision : head.createRevision, true);
  view.setUint32(at + 24, head.version, true);
  view.setUint32(at + 28, hasDeadline ? 0 : head.leaseId, true);
  // The padding is part of a snapshot, and equal states give equal snapshots.
  if (valueAt > at + headBytes) view.setFloat64(valueAt - 8, 0, true);
  if (next > valueAt) view.setFloat64(next - 8, 0, true);
  const shift = at + headBytes - start;
  // A loop copies a short key faster than a call into the runtime.
  if (end - start > 32) bytes.copy(target.bytes, start + shift, start, end);
  else for (let from = start; from < end; from += 1) target.bytes[from + shift] = bytes[from] ?? 0;
  value.bytes.copy(target.bytes, valueAt, value.start, value.start + valueBytes);
  if (hasDeadline) view.setFloat64(next, head.leaseId, true);
  target.at = hasDeadline ? next + deadlineBytes : next;
}

const noBytes = Buffer.alloc(0);
const noView = new DataView(new ArrayBuffer(0));

/** Reads one entry after the other. Its fields describe the one that `next` found last. */
export class EntryReader implements EntryHead {
  bytes: Buffer = noBytes;
  view: DataView = noView;
  at = 0;
  end = 0;

  keyStart = 0;
  keyEnd = 0;
  valueStart = 0;
  valueBytes = 0;
  revision = 0;
  createRevision = 0;
  version = 0;
  leaseId = 0;

  reset({ bytes, start, end }: ByteRange): void {
    if (bytes !== this.bytes) this.view = viewOf(bytes);
    this.bytes = bytes;
    this.at = start;
    this.end = end;
  }

  /** False if there is no whole entry left. */
  next(): boolean {
    const { view, at, end } = this;
    if (at + headBytes > end) return false;
    const keyBytes = view.getUint32(at, true);
    const valueBytes = view.getInt32(at + 4, true);
    const valueStart = at + headBytes + paddedLong(keyBytes);
    const valueEnd = valueStart + paddedLong(Math.max(0, valueBytes));
    const created = view.getFloat64(at + 16, true);
    const next = created < 0 ? valueEnd + deadlineBytes : valueEnd;
    if (next > end) return false;
    this.keyStart = at + headBytes;
    this.keyEnd = this.keyStart + keyBytes;
    this.valueStart = valueStart;
    this.valueBytes = valueBytes;
    this.revision = view.getFloat64(at + 8, true);
    this.createRevision = Math.abs(created);
    this.version = view.getUint32(at + 24, true);
    this.leaseId = created < 0 ? view.getFloat64(valueEnd, true) : view.getUint32(at + 28, true);
    this.at = next;
    return true;
  }
}

function padded(byteLength: number): number {
  return (byteLength + 7) & ~7;
}

/** For a length from outside, which may be 2^31 or more. */
function paddedLong(byteLength: number): number {
  return byteLength + (-byteLength & 7);
}
