/**
 * Views and copies of bytes. A single write needs two dozen of them, so each must be cheap. The
 * methods of `Buffer` are not: `subarray` takes longer than copying a whole small batch.
 */
// The global `Buffer` is a getter, which each use would call.
import { Buffer } from 'node:buffer';
import { setBytes } from '../base/memory/shared-copy.js';

/** A part of somebody else's memory. */
export interface ByteRange {
  readonly bytes: Buffer;
  readonly start: number;
  readonly end: number;
}

/** A buffer of at least this size, such as a ring, is used many times. So its view is kept. */
const lastingBytes = 2 ** 16;
const views = new WeakMap<Buffer, DataView>();

/** Up to this length a loop is faster than a call into the runtime. */
const loopBytesMax = 64;

/** A view of the same memory, with the same offsets. */
export function viewOf(bytes: Buffer): DataView {
  let view = views.get(bytes);
  if (view !== undefined) return view;
  view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  if (bytes.length >= lastingBytes) views.set(bytes, view);
  return view;
}

/** The bytes of a range, without a copy. */
export function bytesIn({ bytes, start, end }: ByteRange): Uint8Array {
  return new Uint8Array(
    bytes.buffer,
    bytes.byteOffset + start,
    Math.min(end, bytes.length) - start,
  );
}

/** The same bytes as a Buffer, without a copy. */
export function bufferOf(bytes: Uint8Array): Buffer {
  return bytes instanceof Buffer
    ? bytes
    : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

/** Copies a range. Throws a `RangeError` if the target has no room for it. */
export function copyBytes(range: ByteRange, target: Uint8Array, at: number): void {
  const { bytes, start, end } = range;
  if (end - start > Math.min(loopBytesMax, target.length - at))
    setBytes(target, bytesIn(range), at);
  else for (let from = start, to = at; from < end; from += 1) target[to++] = bytes[from] ?? 0;
}

/** The bytes of a range, in memory of their own. */
export function copyOf(range: ByteRange): Uint8Array {
  const copy = new Uint8Array(range.end - range.start);
  copyBytes(range, copy, 0);
  return copy;
}

/** Copies a range into a Buffer. A short one lies in the pool of Node's small Buffers. */
export function bufferCopyOf(range: ByteRange): Buffer {
  const copy = Buffer.allocUnsafe(range.end - range.start);
  copyBytes(range, copy, 0);
  return copy;
}

/** Returns bytes that span their whole `ArrayBuffer`, copying them out of a larger one if needed. */
export function unpooled(bytes: Uint8Array): Uint8Array {
  return bytes.length === bytes.buffer.byteLength ? bytes : new Uint8Array(bytes);
}
