/**
 * Fast functions for viewing and copying byte ranges, used throughout the write and read paths. A
 * single write needs about two dozen such operations, and the `Buffer` methods are too slow for
 * that: `subarray` alone takes longer than copying a whole small batch.
 */
// Import `Buffer`, because the global is a getter that would be called on every use.
import { Buffer } from 'node:buffer';
import { setBytes } from '../base/memory/shared-copy.ts';

/** The bytes from `start` to `end` (exclusive) of a buffer that belongs to someone else. */
export interface ByteRange {
  readonly bytes: Buffer;
  readonly start: number;
  readonly end: number;
}

/**
 * Buffers of at least this size, such as ring buffers, are long-lived, so their views are cached.
 */
const lastingBytes = 2 ** 16;
const views = new WeakMap<Buffer, DataView>();

/** Up to this length, copying in a loop is faster than a native call. */
const loopBytesMax = 64;

/** Returns a `DataView` of the buffer's memory, with the same offsets. */
export function viewOf(bytes: Buffer): DataView {
  let view = views.get(bytes);
  if (view !== undefined) return view;
  view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  if (bytes.length >= lastingBytes) views.set(bytes, view);
  return view;
}

/** Returns a view of a range, without copying. */
export function bytesIn({ bytes, start, end }: ByteRange): Uint8Array {
  return new Uint8Array(
    bytes.buffer,
    bytes.byteOffset + start,
    Math.min(end, bytes.length) - start,
  );
}

/** Returns the same bytes as a Buffer, without copying. */
export function bufferOf(bytes: Uint8Array): Buffer {
  return bytes instanceof Buffer
    ? bytes
    : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

/** Copies a range into `target` at the offset `at`. Throws a `RangeError` if it does not fit. */
export function copyBytes(range: ByteRange, target: Uint8Array, at: number): void {
  const { bytes, start, end } = range;
  if (end - start > Math.min(loopBytesMax, target.length - at))
    setBytes(target, bytesIn(range), at);
  else for (let from = start, to = at; from < end; from += 1) target[to++] = bytes[from] ?? 0;
}

/** Copies a range into a new array with its own `ArrayBuffer`. */
export function copyOf(range: ByteRange): Uint8Array {
  const copy = new Uint8Array(range.end - range.start);
  copyBytes(range, copy, 0);
  return copy;
}

/** Copies a range into a new Buffer. A short one is allocated from Node's shared Buffer pool. */
export function bufferCopyOf(range: ByteRange): Buffer {
  const copy = Buffer.allocUnsafe(range.end - range.start);
  copyBytes(range, copy, 0);
  return copy;
}

/**
 * Returns bytes that span their whole `ArrayBuffer`, copying them out of a larger one if needed.
 */
export function unpooled(bytes: Uint8Array): Uint8Array {
  return bytes.length === bytes.buffer.byteLength ? bytes : new Uint8Array(bytes);
}

/** Copies a range into a `Buffer` with its own `ArrayBuffer`, which exposes no other memory. */
export function ownBufferOf(range: ByteRange): Buffer {
  const copy = Buffer.alloc(range.end - range.start);
  copyBytes(range, copy, 0);
  return copy;
}

/**
 * Returns a plain `Uint8Array` view of the same memory. balsa's own records hold their bytes in
 * this class, because the releases before data format 8 cannot read a stored `Buffer`.
 */
export function plainBytesOf(bytes: Uint8Array): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);
}
