/**
 * The `balsa` codec, which serializes JavaScript values for storage and is the entry point to
 * `encoding/`. docs/guide/keys.md describes which values are supported and when two are equal.
 *
 * The first byte is a tag that selects the encoding (`encoding/tags.ts`).
 *
 * The encoding is canonical, so that compare-and-swap (`cas`) can compare values by their bytes.
 * The bytes depend only on the value, never on the Node.js version, on what was encoded earlier, or
 * on the remaining stack space.
 *
 * A top-level `undefined` is not a storable value, because it represents a missing key.
 */
import { Buffer } from 'node:buffer';
import { isUint8Array } from 'node:util/types';
import { RaftError } from '../base/errors.ts';
import { type ByteRange, bufferCopyOf, bufferOf, copyBytes, copyOf, ownBufferOf } from './bytes.ts';
import { ByteReader } from './encoding/byte-reader.ts';
import { ByteWriter } from './encoding/byte-writer.ts';
import { bytesOfView } from './encoding/kind.ts';
import { Pattern } from './encoding/parts.ts';
import { readPlain } from './encoding/plain-reader.ts';
import { writePlain } from './encoding/plain-writer.ts';
import { type EncodingRules, format7Rules, userRules } from './encoding/rules.ts';
import { readStructured } from './encoding/structured-reader.ts';
import { StructuredWriter } from './encoding/structured-writer.ts';
import {
  markBuffers,
  readTag,
  tagAscii,
  tagBuffer,
  tagBytes,
  tagExtended,
  tagPlain,
  tagStructured,
  tagUtf8,
  tagUtf16,
  tagV8,
} from './encoding/tags.ts';
import { readV8Value } from './encoding/v8-value.ts';
import {
  anyValueBytesMax,
  checkValueSize,
  notCloneable,
  valueTooLarge,
} from './encoding/value-errors.ts';
import {
  asciiOf,
  isWellFormed,
  readLatin1,
  readUtf8,
  readUtf16,
  writeUtf8,
  writeUtf16,
} from './text.ts';

/**
 * A value that can be stored: a primitive, a plain object, an array, or one of the built-in types
 * `Date`, `Map`, `Set`, `RegExp`, `URL`, a `Temporal` value, an error or binary data. An instance of
 * any other class is rejected, because it would come back without that class.
 */
export type Value = unknown;

/**
 * Wraps a value that is already encoded, for example by another codec. Its bytes are stored
 * unchanged.
 */
export class EncodedValue {
  readonly #bytes: Uint8Array;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  /**
   * Returns the wrapped bytes, or `undefined` if `value` is not an `EncodedValue`. This avoids
   * `instanceof`, which would run the traps of a proxy.
   */
  static bytesOf(value: Value): Uint8Array | undefined {
    const isEncoded = typeof value === 'object' && value !== null && #bytes in value;
    return isEncoded ? value.#bytes : undefined;
  }
}

const shortCharsMax = 256;
/** V8 stores typed arrays up to this size on its heap, where they cost no more than pooled ones. */
const inHeapMax = 64;
const pooledMax = 1024;
const bufferToJson = Buffer.prototype.toJSON;
/** The maximum size of an encoded count: the tag, the MessagePack type byte and a 32-bit number. */
const countBytesMax = 6;
/** `null` in MessagePack. */
const nullMark = 0xc0;

/** Whether an encoded number can begin with this byte. */
export function isNumberTag(byte = 0): boolean {
  return byte === tagPlain || byte === tagV8;
}

/**
 * Encodes `value` into `target` at the offset `at`, and returns the offset just past it. Returns -1
 * if it would extend beyond `end` (default: the end of the buffer), in which case some bytes may
 * already have been written.
 *
 * Throws `RAFT_VALUE_NOT_CLONEABLE`, with the path of the unsupported part in `details.path`, or
 * `RAFT_VALUE_TOO_LARGE` for an object that exceeds `valueBytesMax` (default 256 MiB).
 */
export function encodeValue(
  value: Value,
  target: Buffer,
  at: number,
  end: number = target.length,
  valueBytesMax: number = anyValueBytesMax,
  rules: EncodingRules = userRules,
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
    const tag = tagOfBytes(value, rules);
    const valueEnd = copyInto(requireAttached(value), target, at + 1, end);
    if (valueEnd >= 0) target[at] = tag;
    return valueEnd;
  }
  const encoded = EncodedValue.bytesOf(value);
  if (encoded) return copyInto(encoded, target, at, end);
  const { bytes, at: length } = encodeToWriter(value, valueBytesMax, rules);
  if (at + length > end) return -1;
  copyBytes({ bytes, start: 0, end: length }, target, at);
  return at + length;
}

/**
 * Returns the number of bytes that `encodeValue` needs. For an object, this costs as much as
 * encoding it. Throws `RAFT_VALUE_TOO_LARGE` as soon as the size exceeds `valueBytesMax`.
 */
export function valueByteLength(
  value: Value,
  valueBytesMax: number = Infinity,
  rules: EncodingRules = userRules,
): number {
  let byteLength: number;
  if (typeof value === 'string') {
    checkValueSize({ byteLength: 1 + value.length, valueBytesMax });
    byteLength = 1 + (isWellFormed(value) ? Buffer.byteLength(value) : value.length * 2);
  } else if (isUint8Array(value)) byteLength = 1 + requireAttached(value).length;
  else
    byteLength =
      EncodedValue.bytesOf(value)?.length ?? encodeToWriter(value, valueBytesMax, rules).at;
  checkValueSize({ byteLength, valueBytesMax });
  return byteLength;
}

/**
 * Encodes a value into a new buffer that the caller owns. Throws the same errors as
 * `valueByteLength`.
 */
export function valueToBytes(
  value: Value,
  valueBytesMax: number = Infinity,
  rules: EncodingRules = userRules,
): Buffer {
  const isShort =
    typeof value === 'string' && value.length < Math.min(shortCharsMax, valueBytesMax);
  const ascii = isShort ? asciiOf(value, 1) : undefined;
  if (ascii) {
    ascii[0] = tagAscii;
    return ascii;
  }
  if (typeof value === 'string' || isUint8Array(value) || EncodedValue.bytesOf(value)) {
    const bytes = Buffer.allocUnsafe(valueByteLength(value, valueBytesMax));
    encodeValue(value, bytes, 0, bytes.length, valueBytesMax, rules);
    return bytes;
  }
  const { bytes, at } = encodeToWriter(value, valueBytesMax, rules);
  return bufferCopyOf({ bytes, start: 0, end: at });
}

/**
 * Decodes a value. The result never refers to `bytes`, so that memory can be reused. An empty
 * range, which only an `EncodedValue` can produce, decodes to `null`. Throws
 * `RAFT_VALUE_UNREADABLE`.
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
      return copyOf({ bytes, start: start + 1, end });
    case tagBuffer:
      return bufferIn({ bytes, start: start + 1, end });
    default: {
      if (tag === tagPlain && end === start + 2 && bytes[start + 1] === nullMark) return null;
      const count = countAt(bytes, start, end);
      return count >= 0 ? count : decodeParts(new ByteReader(bytes, start, end));
    }
  }
}

/**
 * A fast path for counters: returns the encoded value if it is an integer from 0 to 2³² - 1, and
 * otherwise -1.
 */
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

/** Creates the error for stored bytes that cannot be decoded. */
export function unreadable(cause: Error): RaftError {
  const message =
    `A stored value cannot be decoded (${cause.message}). The value is damaged, or was ` +
    'written by a newer version of Node.js or balsa. Read it with the versions that wrote it, or ' +
    'restore it from a backup.';
  return new RaftError('RAFT_VALUE_UNREADABLE', message, { cause });
}

/**
 * Whether `stored` and `expected` encode the same value: either the bytes are equal, or `stored` is
 * an earlier release's encoding of that value. Only for the `balsa` codec.
 *
 * Nodes use this to decide a `cas`, including when they replay their log. Its result for the same
 * bytes must therefore be identical in every release and on every Node.js version.
 */
export function isSameValue(stored: Uint8Array, expected: Uint8Array): boolean {
  if (Buffer.compare(stored, expected) === 0) return true;
  // This check also limits a node's work in proportion to the length of the command.
  const lengthMax = stored[0] === tagV8 ? v8BytesPerByteMax * expected.length : expected.length;
  if (stored.length > lengthMax) return false;
  const present = canonicalBytesOf(stored);
  return present !== stored && Buffer.compare(present, expected) === 0;
}

/**
 * The worst-case size ratio of V8's encoding to the current one. V8 may write an array element as
 * an index and a float where one byte would do.
 */
const v8BytesPerByteMax = 16;

/**
 * Re-encodes a stored value as this release would write it. Returns `stored` itself if it is
 * already current or cannot be decoded.
 */
export function canonicalBytesOf(stored: Uint8Array): Uint8Array {
  const tag = stored[0];
  if (tag !== tagV8 && !(tag === tagPlain && mayHaveOtherNaN(bufferOf(stored)))) return stored;
  const source = new ByteReader(bufferOf(stored), 1, stored.length);
  try {
    const value = tag === tagV8 ? readV8Value(source, Pattern) : readPlain(source);
    source.finish();
    return valueToBytes(value, Infinity, format7Rules);
  } catch {
    return stored;
  }
}

/**
 * Whether the bytes might contain a non-canonical NaN, which earlier releases wrote with its
 * original bits. Looks for a float64 with all exponent bits set.
 */
function mayHaveOtherNaN(bytes: Buffer): boolean {
  for (let at = bytes.indexOf(0xcb); at >= 0; at = bytes.indexOf(0xcb, at + 1)) {
    if (at + 9 <= bytes.length && (bytes.readUInt16BE(at + 1) & 0x7ff0) === 0x7ff0) return true;
  }
  return false;
}

function decodeParts(source: ByteReader): Value {
  try {
    const tag = readTag(source);
    let value: Value;
    if (tag === tagPlain) value = readPlain(source);
    else if (tag === tagStructured || tag === tagExtended) value = readStructured(source);
    else if (tag === tagV8) value = readV8Value(source);
    else
      throw new Error(
        `the value starts with the unknown type tag ${tag}, which suggests another codec`,
      );
    source.finish();
    return value;
  } catch (cause) {
    throw unreadable(cause as Error);
  }
}

/**
 * Copies a `Buffer` value for the caller. Small buffers come from Node.js's pool, as with
 * `Buffer.from`, because allocating a separate `ArrayBuffer` would double the cost of reading them.
 */
function bufferIn(range: ByteRange): Buffer {
  const length = range.end - range.start;
  return length > inHeapMax && length <= pooledMax ? bufferCopyOf(range) : ownBufferOf(range);
}

function tagOfBytes(bytes: Uint8Array, rules: EncodingRules): number {
  const { constructor: Type, toJSON } = bytes as Buffer;
  if (Type === Buffer && toJSON === bufferToJson && rules.format >= 8) return tagBuffer;
  checkBytes(bytes, rules);
  return rules.format >= 8 && Buffer.isBuffer(bytes) ? tagBuffer : tagBytes;
}

/** Throws `RAFT_VALUE_NOT_CLONEABLE` if a byte array has a subclass or a `toJSON` of its own. */
export function checkBytes(bytes: Uint8Array, rules: EncodingRules = userRules): void {
  const { toJSON } = bytes as Partial<Buffer>;
  if (bytes.constructor === Uint8Array && !toJSON) return;
  if (bytes.constructor === Buffer && toJSON === bufferToJson) return;
  try {
    rules.check(bytes, 'view');
  } catch (cause) {
    throw notCloneable(cause);
  }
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

/**
 * Returns `bytes`, or throws if their buffer is detached, in which case they would appear to be
 * empty.
 */
export function requireAttached(bytes: Uint8Array): Uint8Array {
  try {
    return bytes.length > 0 ? bytes : bytesOfView(bytes);
  } catch (cause) {
    throw notCloneable(cause);
  }
}

/**
 * Encodes any value other than a string or bytes, including its tag. The result is valid until the
 * next call.
 */
function encodeToWriter(value: Value, valueBytesMax: number, rules: EncodingRules): ByteWriter {
  const out = ByteWriter.take(Math.min(valueBytesMax, anyValueBytesMax));
  if (!tryWritePlain(out, value, rules)) writeStructured(out, value, rules);
  if (rules.format >= 8 && out.areBuffers.length > 0) markBuffers(out);
  if (out.at > valueBytesMax) throw valueTooLarge({ byteLength: out.at, valueBytesMax });
  out.release();
  return out;
}

function tryWritePlain(out: ByteWriter, value: Value, rules: EncodingRules): boolean {
  try {
    out.uint8(tagPlain);
    return writePlain(out, value, rules);
  } catch (error) {
    if (out.hasHugePart) throw error;
    // Fall back to the structured writer. If a part is unsupported, that writer fails on it too and
    // reports its path. If the size limit was exceeded, a later part may turn out not to be plain,
    // and the structured form may be short enough.
    return false;
  }
}

function writeStructured(out: ByteWriter, value: Value, rules: EncodingRules): void {
  out.at = 0;
  out.areBuffers = [];
  out.uint8(tagStructured);
  const writer = new StructuredWriter(out, rules);
  writer.write(value);
  if (writer.isExtended) out.bytes[0] = tagExtended;
  if (!writer.mayBePlain) return;
  // The value may be plain after all: a getter may have returned plain data this time, or the first
  // attempt ran out of stack. Plain data must have a single encoding, or the value would not equal
  // itself after a round trip, so decode it and try the plain form again.
  const { at, areBuffers } = out;
  out.areBuffers = [];
  // The structured form is within the limit, so the plain form is at most a few times larger.
  out.limitTo(anyValueBytesMax);
  try {
    const copy = readStructured(new ByteReader(out.bytes, 1, at));
    out.uint8(tagPlain);
    const isPlain = writePlain(out, copy, format7Rules);
    if (isPlain) out.bytes.copyWithin(0, at, out.at);
    out.at = isPlain ? out.at - at : at;
    // Both forms have the byte arrays in the same order, but the copy has no Buffers.
    out.areBuffers = areBuffers;
  } catch (cause) {
    throw notCloneable(cause);
  }
}
