/**
 * The first byte of a value in the `balsa` encoding, which says how to read the rest.
 *
 *      tag      contents
 *      1        an ASCII string, one byte per character   the fast path
 *      2        a UTF-8 string
 *      3        a UTF-16 string, for strings with a lone surrogate, which UTF-8 cannot hold
 *      4        the bytes of a Uint8Array
 *      5        plain (JSON-like) data as MessagePack     plain-writer.ts
 *      6        V8's wire format, read but never written  v8-value.ts
 *      7        any other supported value                 structured-format.ts
 *      8        like 7, with an error that has fields, a URL or a Temporal value
 *      16       a bitmap, and then a value with one of the tags above
 *      16 + n   like tag n, but every Uint8Array in the value is a Buffer
 *
 * A Buffer is encoded exactly like a Uint8Array, and only the start of the value records the
 * difference. Values can therefore be compared regardless of that difference without decoding them.
 * A value that contains both classes has tag 16. Its bitmap, which follows its length as a varint,
 * has one bit for each byte array in the order of encoding, lowest bit first. 1 means a Buffer.
 */
import { tryOrUndefined } from '../../base/errors.ts';
import { bufferOf } from '../bytes.ts';
import { ByteReader } from './byte-reader.ts';
import type { ByteWriter } from './byte-writer.ts';

export const tagAscii = 1;
export const tagUtf8 = 2;
export const tagUtf16 = 3;
export const tagBytes = 4;
export const tagPlain = 5;
export const tagV8 = 6;
export const tagStructured = 7;
export const tagExtended = 8;
const tagBuffers = 16;
export const tagBuffer: number = tagBuffers + tagBytes;

function isBufferTag(byte: number): boolean {
  const tag = byte - tagBuffers;
  return (
    tag === 0 ||
    tag === tagBytes ||
    tag === tagPlain ||
    tag === tagStructured ||
    tag === tagExtended
  );
}

/** Whether a value in the `balsa` encoding can begin with this byte. */
export function isValueTag(byte = 0): boolean {
  return (byte >= tagAscii && byte <= tagExtended) || isBufferTag(byte);
}

/** Whether a value with this tag is unreadable for the releases before data format 8. */
export function isFormat8Tag(byte = 0): boolean {
  return byte > tagStructured && isValueTag(byte);
}

/** Records which byte arrays of the finished value in `out` are Buffers, if any is. */
export function markBuffers(out: ByteWriter): void {
  const { areBuffers, at: length } = out;
  if (!areBuffers.includes(true)) return;
  if (!areBuffers.includes(false)) {
    out.bytes[0] = tagBuffers + (out.bytes[0] as number);
    return;
  }
  const bitmap = new Uint8Array(Math.ceil(areBuffers.length / 8));
  for (const [at, isBuffer] of areBuffers.entries()) {
    if (isBuffer) bitmap[at >> 3] = (bitmap[at >> 3] as number) | (1 << (at & 7));
  }
  // Append the prefix, which checks the size limit, and then move it to the front.
  out.uint8(tagBuffers);
  out.varint(bitmap.length);
  out.raw(bitmap);
  const prefix = new Uint8Array(out.bytes.subarray(length, out.at));
  out.bytes.copyWithin(prefix.length, 0, length);
  out.bytes.set(prefix);
}

/**
 * Reads the start of a value, tells `source` which byte arrays are Buffers, and returns tag 1 to 8.
 */
export function readTag(source: ByteReader): number {
  const tag = source.uint8();
  if (!isBufferTag(tag)) return tag;
  source.buffers = tag === tagBuffers ? source.copy(source.varint()) : 'all';
  return tag === tagBuffers ? source.uint8() : tag - tagBuffers;
}

/**
 * Returns the encoding that a value would have with a Uint8Array in place of each Buffer. Returns
 * `encoded` itself if it has no Buffers, or is malformed.
 */
export function withoutBufferMarks(encoded: Uint8Array): Uint8Array {
  if (!isBufferTag(encoded[0] as number)) return encoded;
  const source = new ByteReader(bufferOf(encoded), 0, encoded.length);
  const tag = tryOrUndefined(() => readTag(source));
  if (tag === undefined) return encoded;
  const unmarked = Buffer.from(encoded.subarray(source.at - 1));
  unmarked[0] = tag;
  return unmarked;
}
