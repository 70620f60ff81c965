/**
 * The binary format of a key-value entry (not a Raft log entry): a key with its value and metadata,
 * as it appears in responses, watch reports and snapshots. `writeEntry` encodes one, and
 * `EntryReader` decodes a sequence of them.
 *
 *     0           4             8          16               24        28      32
 *     | key bytes | value bytes | revision | createRevision | version | lease | key | value |
 *     | u32       | i32         | f64      | f64            | u32     | u32   |
 *
 * The key and the value are each padded to a multiple of 8 bytes. A value length of -1 means that
 * the key was deleted, and -2 that the value was not requested.
 *
 * A key's expiry time (its deadline, from a TTL) is represented as a pseudo-lease whose id encodes
 * that time. Such an id needs more than 32 bits, so it is stored as an f64 after the value, and
 * `createRevision` is negated to signal this.
 */
import { type ByteRange, viewOf } from './bytes.ts';
import type { PieceBuffer } from './snapshot-format.ts';

const headBytes = 32;
/** The value length of an entry whose key was deleted. */
export const wasDeleted = -1;
/** The value length of an entry whose value is omitted. */
export const isLeftOut = -2;

/** Lease ids from this number upwards encode expiry times. */
export const firstDeadlineId: number = 2 ** 32;
/** The encoded size of a lease id that is an expiry time. */
export const deadlineBytes = 8;

/** A key that still exists this long after its expiry time is overdue. */
export const overdueMs = 500;

/**
 * Returns the pseudo-lease id for all keys that expire at this time, measured on the store's clock.
 */
export function leaseOfDeadline(endsAtMs: number): number {
  return Math.min(firstDeadlineId + Math.ceil(endsAtMs), Number.MAX_SAFE_INTEGER);
}

export function deadlineOf(leaseId: number): number {
  return leaseId - firstDeadlineId;
}

/**
 * Formats a lease id or expiry id as applications see it. Returns `undefined` for 0, which means no
 * lease.
 */
export function leaseName(leaseId: number): string | undefined {
  return leaseId === 0 ? undefined : leaseId.toString(16);
}

/**
 * Whether a lease id is an expiry time that has passed at `nowMs`, measured on the store's clock.
 */
export function isDueLease(leaseId: number, nowMs: number): boolean {
  return leaseId >= firstDeadlineId && deadlineOf(leaseId) <= nowMs;
}

export interface EntryHead {
  readonly valueBytes: number;
  readonly revision: number;
  readonly createRevision: number;
  /** How many times the key has been set since it was created. */
  readonly version: number;
  readonly leaseId: number;
}

/** Returns the encoded length of an entry that has no expiry time. */
export function entryBytes(keyBytes: number, valueBytes: number): number {
  return headBytes + padded(keyBytes) + padded(Math.max(0, valueBytes));
}

/** Appends an entry to `target`, which must have space for `entryBytes`. */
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
  // Zero the padding, because it ends up in snapshots and equal states must produce identical
  // snapshots.
  if (valueAt > at + headBytes) view.setFloat64(valueAt - 8, 0, true);
  if (next > valueAt) view.setFloat64(next - 8, 0, true);
  const shift = at + headBytes - start;
  // A loop copies a short key faster than a native call.
  if (end - start > 32) bytes.copy(target.bytes, start + shift, start, end);
  else for (let from = start; from < end; from += 1) target.bytes[from + shift] = bytes[from] ?? 0;
  value.bytes.copy(target.bytes, valueAt, value.start, value.start + valueBytes);
  if (hasDeadline) view.setFloat64(next, head.leaseId, true);
  target.at = hasDeadline ? next + deadlineBytes : next;
}

const noBytes = Buffer.alloc(0);
const noView = new DataView(new ArrayBuffer(0));

/** A cursor over a sequence of entries. After `next`, its fields describe the current entry. */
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

  /** Advances to the next entry. Returns false if no complete entry remains. */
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

/** Like `padded`, for an untrusted length, which may be 2^31 or more. */
function paddedLong(byteLength: number): number {
  return byteLength + (-byteLength & 7);
}
