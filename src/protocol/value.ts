/**
 * Values as bytes, and back. docs/guide/values.md says what is stored, and what is equal.
 *
 *      byte 0   the rest
 *      1        a string, one ASCII byte a character      the fast path
 *      2        a string in UTF-8
 *      3        a string in UTF-16: it holds a lone surrogate, which UTF-8 cannot
 *      4        bytes: of a Uint8Array or Buffer; comes back as a Uint8Array
 *      5        plain data, as MessagePack                encoding/plain-writer.ts
 *      6        V8's wire format, which is only read      legacy/v8-value.ts
 *      7        anything else that can be stored          encoding/structured-format.ts
 *
 * The bytes follow from the value alone: never from the version of Node.js, from what was encoded
 * before, or from how much stack is left. So `cas` can compare them.
 *
 * `undefined` by itself is no value of the store. It stands for a key that is not there.
 */
import { Buffer } from 'node:buffer';
import { isUint8Array } from 'node:util/types';
import { RaftError } from '../base/errors.js';
import { readV8Value } from '../legacy/v8-value.js';
import { bufferCopyOf, bufferOf, copyBytes, copyOf } from './bytes.js';
import { ByteReader } from './encoding/byte-reader.js';
import { anyValueBytesMax, ByteWriter } from './encoding/byte-writer.js';
import { bytesOfView } from './encoding/kind.js';
import { Pattern } from './encoding/parts.js';
import { readPlain } from './encoding/plain-reader.js';
import { writePlain } from './encoding/plain-writer.js';
import { checkValueSize, notCloneable } from './encoding/refusal.js';
import { readStructured } from './encoding/structured-reader.js';
import { StructuredWriter } from './encoding/structured-writer.js';
import {
  asciiOf,
  isWellFormed,
  readLatin1,
  readUtf8,
  readUtf16,
  writeUtf8,
  writeUtf16,
} from './text.js';

/** Any value that `structuredClone` accepts, except platform objects such as a Blob. */
export type Value = unknown;

/** A value in bytes that somebody else has encoded. They are stored as they are. */
export class EncodedValue {
  readonly #bytes: Uint8Array;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  /** `undefined` for any other value. `instanceof` would run the traps of a proxy. */
  static bytesOf(value: Value): Uint8Array | undefined {
    const isEncoded = typeof value === 'object' && value !== null && #bytes in value;
    return isEncoded ? value.#bytes : undefined;
  }
}

const tagAscii = 1;
const tagUtf8 = 2;
const tagUtf16 = 3;
const tagBytes = 4;
const tagPlain = 5;
const tagV8 = 6;
const tagStructured = 7;

const shortCharsMax = 256;
/** The tag, the MessagePack mark and a 32-bit number. */
const countBytesMax = 6;
/** `null` in MessagePack. */
const nullMark = 0xc0;

/** Whether a value of balsa can begin with this byte. */
export function isValueTag(byte = 0): boolean {
  return byte >= tagAscii && byte <= tagStructured;
}

/** Whether a number can begin with this byte. */
export function isNumberTag(byte = 0): boolean {
  return byte === tagPlain || byte === tagV8;
}

/**
 * Writes `value` to `target` from `at` on and returns the offset after it, or -1 if it would end
 * beyond `end`; then some bytes may be written already. Default for `end`: the end of the buffer.
 *
 * Throws `RAFT_VALUE_NOT_CLONEABLE`, with the path of the refused part in `details.path`, and
 * `RAFT_VALUE_TOO_LARGE` for an object of more than `valueBytesMax` (default 256 MiB).
 */
export function encodeValue(
  value: Value,
  target: Buffer,
  at: number,
  end: number = target.length,
  valueBytesMax: number = anyValueBytesMax,
): number {
  if (typeof value === 'string')
    return at + value.length < end ? encodeString(value, target, at, end) : -1;
  if (value === null && at + 2 <= end) {
    target[at] = tagPlain;
    target[at + 1] = nullMark;
    return at + 2;
  }
  if (isCount(value) && at + countBytesMax <= end) return writeCount(value, target, at);
  if (isUint8Array(value)) {
    const valueEnd = copyInto(attached(value), target, at + 1, end);
    if (valueEnd >= 0) target[at] = tagBytes;
    return valueEnd;
  }
  const encoded = EncodedValue.bytesOf(value);
  if (encoded) return copyInto(encoded, target, at, end);
  const { bytes, at: length } = formOf(value, valueBytesMax);
  if (at + length > end) return -1;
  copyBytes({ bytes, start: 0, end: length }, target, at);
  return at + length;
}

/**
 * How many bytes `encodeValue` needs. For an object this costs as much as encoding it. Throws
 * `RAFT_VALUE_TOO_LARGE` as soon as it has found more than `valueBytesMax`.
 */
export function valueByteLength(value: Value, valueBytesMax: number = Infinity): number {
  let byteLength: number;
  if (typeof value === 'string') {
    checkValueSize({ byteLength: 1 + value.length, valueBytesMax });
    byteLength = 1 + (isWellFormed(value) ? Buffer.byteLength(value) : value.length * 2);
  } else if (isUint8Array(value)) byteLength = 1 + attached(value).length;
  else byteLength = EncodedValue.bytesOf(value)?.length ?? formOf(value, valueBytesMax).at;
  checkValueSize({ byteLength, valueBytesMax });
  return byteLength;
}

/** The bytes of a value, which belong to the caller. Throws as `valueByteLength` does. */
export function valueToBytes(value: Value, valueBytesMax: number = Infinity): Buffer {
  const isShort =
    typeof value === 'string' && value.length < Math.min(shortCharsMax, valueBytesMax);
  const ascii = isShort ? asciiOf(value, 1) : undefined;
  if (ascii) {
    ascii[0] = tagAscii;
    return ascii;
  }
  if (typeof value === 'string' || isUint8Array(value) || EncodedValue.bytesOf(value)) {
    const bytes = Buffer.allocUnsafe(valueByteLength(value, valueBytesMax));
    encodeValue(value, bytes, 0);
    return bytes;
  }
  const { bytes, at } = formOf(value, valueBytesMax);
  return bufferCopyOf({ bytes, start: 0, end: at });
}

/**
 * Decodes a value. The result is always a copy, so the memory may be used again. No bytes at all,
 * which only `EncodedValue` writes, are `null`. Throws `RAFT_VALUE_UNREADABLE`.
 */
export function decodeValue(bytes: Buffer, start: number, end: number): Value {
  if (start === end) return null;
  const tag = bytes[start];
  switch (tag) {
    case tagAscii:
      return readLatin1(bytes, start + 1, end);
    case tagUtf8:
      return readUtf8(bytes, start + 1, end);
    case tagUtf16:
      return readUtf16(bytes, start + 1, end);
    case tagBytes:
      return bytesOf(bytes, start + 1, end);
    default: {
      if (tag === tagPlain && end === start + 2 && bytes[start + 1] === nullMark) return null;
      const count = countAt(bytes, start, end);
      return count >= 0 ? count : decodeParts(tag, new ByteReader(bytes, start + 1, end));
    }
  }
}

/** The value if it is a whole number from 0 to 2³² - 1, as most counters are; otherwise -1. */
export function countAt(bytes: Buffer, start: number, end: number): number {
  if (bytes[start] !== tagPlain || end < start + 2) return -1;
  const mark = bytes[start + 1] as number;
  const length = end - start - 2;
  if (mark < 0x80) return length === 0 ? mark : -1;
  if (mark < 0xcc || mark > 0xce || length !== 1 << (mark - 0xcc)) return -1;
  let count = 0;
  for (let at = start + 2; at < end; at += 1) count = 0x100 * count + (bytes[at] as number);
  return count;
}

function isCount(value: Value): value is number {
  return typeof value === 'number' && value >>> 0 === value && !Object.is(value, -0);
}

/** The inverse of `countAt`. Writes the same bytes as `writePlain`, without setting up a writer. */
function writeCount(count: number, target: Buffer, at: number): number {
  target[at] = tagPlain;
  if (count < 0x80) {
    target[at + 1] = count;
    return at + 2;
  }
  const width = count < 0x100 ? 0 : count < 0x1_0000 ? 1 : 2;
  const end = at + 2 + (1 << width);
  target[at + 1] = 0xcc + width;
  for (let to = end - 1, rest = count; to > at + 1; to -= 1, rest >>>= 8) target[to] = rest & 0xff;
  return end;
}

/** The error for stored bytes that give no value here. */
export function unreadable(cause: Error): RaftError {
  const message = `a stored value cannot be decoded: ${cause.message}`;
  return new RaftError('RAFT_VALUE_UNREADABLE', message, { cause });
}

/**
 * Whether `stored` is the value that `expected` encodes: the bytes are equal, or an earlier release
 * has written other bytes for that value. For the codec `balsa` only.
 *
 * Nodes decide a `cas` with it, also when they replay their log. So its answer for the same bytes
 * must be the same in every release, and on every version of Node.js.
 */
export function isSameValue(stored: Uint8Array, expected: Uint8Array): boolean {
  if (Buffer.compare(stored, expected) === 0) return true;
  // This also bounds the work of a node by the length of the command.
  const lengthMax = stored[0] === tagV8 ? v8BytesPerByteMax * expected.length : expected.length;
  if (stored.length > lengthMax) return false;
  const present = presentBytesOf(stored);
  return present !== stored && Buffer.compare(present, expected) === 0;
}

/** At worst V8 writes an element with its index and as a float, where one byte is enough. */
const v8BytesPerByteMax = 16;

/** What this release writes for the value in `stored`; `stored` itself if that is no value. */
export function presentBytesOf(stored: Uint8Array): Uint8Array {
  const tag = stored[0];
  if (tag !== tagV8 && !(tag === tagPlain && mayHaveOtherNaN(bufferOf(stored)))) return stored;
  const source = new ByteReader(bufferOf(stored), 1, stored.length);
  try {
    const value = tag === tagV8 ? readV8Value(source, Pattern) : readPlain(source);
    source.finish();
    return valueToBytes(value);
  } catch {
    return stored;
  }
}

/** Earlier releases wrote a NaN with the bits that it had. All bits of its exponent are set. */
function mayHaveOtherNaN(bytes: Buffer): boolean {
  for (let at = bytes.indexOf(0xcb); at >= 0; at = bytes.indexOf(0xcb, at + 1)) {
    if (at + 9 <= bytes.length && (bytes.readUInt16BE(at + 1) & 0x7ff0) === 0x7ff0) return true;
  }
  return false;
}

function decodeParts(tag: number | undefined, source: ByteReader): Value {
  try {
    let value: Value;
    if (tag === tagPlain) value = readPlain(source);
    else if (tag === tagStructured) value = readStructured(source);
    else if (tag === tagV8) value = readV8Value(source);
    else throw new Error(`${tag} is not the tag of a value; another codec may have written it`);
    source.finish();
    return value;
  } catch (cause) {
    throw unreadable(cause as Error);
  }
}

/** V8 keeps so few bytes in its heap, where they cost no more than in the pool. */
const inHeapMax = 64;
const pooledMax = 1024;

/**
 * An `ArrayBuffer` for each value would be slow to make, and slower still to collect. So
 * small values lie in the pool of Node's small Buffers, which cannot be transferred by mistake.
 */
function bytesOf(bytes: Buffer, start: number, end: number): Uint8Array {
  const length = end - start;
  if (length <= inHeapMax || length > pooledMax) return copyOf({ bytes, start, end });
  const own = Buffer.allocUnsafe(length);
  bytes.copy(own, 0, start, end);
  return new Uint8Array(own.buffer, own.byteOffset, length);
}

function encodeString(text: string, target: Buffer, at: number, end: number): number {
  const written = writeUtf8(text, target, at + 1, end);
  if (written - at - 1 === text.length) {
    target[at] = tagAscii;
    return written;
  }
  if (isWellFormed(text)) {
    target[at] = tagUtf8;
    return written;
  }
  target[at] = tagUtf16;
  return writeUtf16(text, target, at + 1, end);
}

function copyInto(bytes: Uint8Array, target: Buffer, at: number, end: number): number {
  if (at + bytes.length > end) return -1;
  target.set(bytes, at);
  return at + bytes.length;
}

/** Refuses bytes whose buffer is gone. They look empty. */
export function attached(bytes: Uint8Array): Uint8Array {
  try {
    return bytes.length > 0 ? bytes : bytesOfView(bytes);
  } catch (cause) {
    throw notCloneable(cause);
  }
}

/** The tag and the bytes of anything but a string or bytes, valid until the next call. */
function formOf(value: Value, valueBytesMax: number): ByteWriter {
  const out = ByteWriter.take(Math.min(valueBytesMax, anyValueBytesMax));
  if (!triesPlain(out, value)) {
    writeStructured(out, value);
    checkValueSize({ byteLength: out.at, valueBytesMax });
  }
  out.release();
  return out;
}

function triesPlain(out: ByteWriter, value: Value): boolean {
  try {
    out.uint8(tagPlain);
    return writePlain(out, value);
  } catch (error) {
    if (out.hasHugePart) throw error;
    // The other writer meets the same part, and knows the path to it. Or the limit was passed, but
    // a later part is not plain, and the other form is shorter.
    return false;
  }
}

function writeStructured(out: ByteWriter, value: Value): void {
  out.at = 0;
  out.uint8(tagStructured);
  const writer = new StructuredWriter(out);
  writer.write(value);
  if (!writer.mayBePlain) return;
  // A getter may have given plain data this time, or the stack was too short the first time.
  // Plain data has one form only, or the value would not match itself after it was read.
  const { at } = out;
  // The copy is within the limit, so its plain form is at most a few times as long.
  out.limitTo(anyValueBytesMax);
  try {
    const copy = readStructured(new ByteReader(out.bytes, 1, at));
    out.uint8(tagPlain);
    const isPlain = writePlain(out, copy);
    if (isPlain) out.bytes.copyWithin(0, at, out.at);
    out.at = isPlain ? out.at - at : at;
  } catch (cause) {
    throw notCloneable(cause);
  }
}
