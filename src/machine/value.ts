/**
 * Values as bytes, and back.
 *
 *      byte 0   the rest
 *      1        a string, one ASCII byte a character      the fast path
 *      2        a string in UTF-8
 *      3        a string in UTF-16: it holds a lone surrogate, which UTF-8 cannot
 *      4        bytes: of a Uint8Array or Buffer; comes back as a Uint8Array
 *      5        MessagePack: a tree of plain data (see `isPlain`), and what comes back as one
 *      6        V8's structured clone: anything else that can be cloned
 *
 * The form follows from the value alone, never from how much stack is left. A value may have 1,000
 * levels of objects within objects; deeper ones are refused.
 *
 * `cas` compares the bytes. These values have equal bytes if they are equal:
 *
 * - strings, numbers, booleans, null, dates, and bytes (a Buffer equals a Uint8Array);
 * - arrays and plain objects of those, up to 64 levels, if their keys were inserted in the same
 *   order;
 * - every value that came out of the store, and the value that is still there.
 *
 * These are not equal: 1 and 1n, 0 and -0, and two objects of which one holds the same part twice
 * and the other two equal parts.
 *
 * `undefined` by itself is no value of the store. It stands for a key that is not there.
 */
import { isUint8Array } from 'node:util/types';
import { Packr, RESET_BUFFER_MODE } from 'msgpackr/pack';
import { RaftError } from '../errors.js';
import { copyOf } from './bytes.js';
import { findRefused, isDeeperThan, isPlain } from './cloneable.js';
import { deserialize, serialize } from './structured.js';
import { isWellFormed, readLatin1, readUtf8, readUtf16, writeUtf8, writeUtf16 } from './text.js';

/** Any value that `structuredClone` accepts, except what belongs to its process, such as ports. */
export type Value = unknown;

/** A value in bytes that somebody else has encoded. They are stored as they are. */
export class EncodedValue {
  readonly bytes: Uint8Array;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }
}

const tagAscii = 1;
const tagUtf8 = 2;
const tagUtf16 = 3;
const tagBytes = 4;
const tagMessagePack = 5;
const tagStructured = 6;

/** Half of what V8 can follow on the usual stack of a thread, 984 KiB. */
const levelsMax = 1_000;

// Objects become MessagePack maps. Records would be shorter, but their bytes depend on what was
// packed before. 'msgpackr/pack' is the build in pure JavaScript: a native one would have to be
// loaded into every thread that starts.
const packr = new Packr({
  useRecords: false,
  mapsAsObjects: true,
  variableMapSize: true,
  moreTypes: false,
  useToJSON: false,
  copyBuffers: true,
  int64AsType: 'bigint',
});

/**
 * Writes `value` to `target` from `at` on and returns the offset after it, or -1 if it would end
 * beyond `end`; then some bytes may be written already. Default for `end`: the end of the buffer.
 *
 * Throws `RAFT_VALUE_NOT_CLONEABLE`, with the path of the refused part in `details.path`.
 */
export function encodeValue(
  value: Value,
  target: Buffer,
  at: number,
  end: number = target.length,
): number {
  if (at >= end) return value instanceof EncodedValue && value.bytes.length === 0 ? at : -1;
  if (typeof value === 'string') return encodeString(value, target, at, end);
  if (isUint8Array(value) && value.byteLength > 0) {
    return encodeBytes(value, tagBytes, target, at, end);
  }
  if (value instanceof EncodedValue) {
    if (at + value.bytes.length > end) return -1;
    target.set(value.bytes, at);
    return at + value.bytes.length;
  }
  const { tag, bytes } = formOf(value);
  return encodeBytes(bytes, tag, target, at, end);
}

/** How many bytes `encodeValue` needs. For an object this costs as much as encoding it. */
export function valueByteLength(value: Value): number {
  if (typeof value === 'string') {
    return 1 + (isWellFormed(value) ? Buffer.byteLength(value) : value.length * 2);
  }
  if (isUint8Array(value) && value.byteLength > 0) return 1 + value.byteLength;
  if (value instanceof EncodedValue) return value.bytes.length;
  return 1 + formOf(value).bytes.byteLength;
}

/**
 * Decodes a value. The result is always a copy, so the memory may be used again. No bytes at all,
 * which only `EncodedValue` writes, are `null`.
 */
export function decodeValue(bytes: Buffer, start: number, end: number): Value {
  if (start === end) return null;
  switch (bytes[start]) {
    case tagAscii:
      return readLatin1(bytes, start + 1, end);
    case tagUtf8:
      return readUtf8(bytes, start + 1, end);
    case tagUtf16:
      return readUtf16(bytes, start + 1, end);
    case tagBytes:
      return bytesOf(bytes, start + 1, end);
    case tagMessagePack:
      // The copy is no Buffer, because msgpackr returns bytes in the class of its source.
      return packr.unpack(copyOf({ bytes, start: start + 1, end }));
    case tagStructured:
      return deserialize(bytes.subarray(start + 1, end));
    default:
      throw new RaftError('RAFT_BROKEN_INVARIANT', `${bytes[start]} is not the tag of a value`);
  }
}

/** V8 keeps so few bytes in its heap, where they cost no more than in the pool. */
const inHeapMax = 64;
const pooledMax = 1024;

/**
 * An `ArrayBuffer` for each value would cost 200 to 700 ns, most of it when it is collected. So
 * small values lie in the pool of Node's small Buffers, which cannot be transferred by mistake.
 */
function bytesOf(bytes: Buffer, start: number, end: number): Uint8Array {
  const length = end - start;
  if (length <= inHeapMax || length > pooledMax) return copyOf({ bytes, start, end });
  const place = Buffer.allocUnsafe(length);
  bytes.copy(place, 0, start, end);
  return new Uint8Array(place.buffer, place.byteOffset, length);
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

function encodeBytes(
  bytes: Uint8Array,
  tag: number,
  target: Buffer,
  at: number,
  end: number,
): number {
  const bytesEnd = at + 1 + bytes.length;
  if (bytesEnd > end) return -1;
  target[at] = tag;
  target.set(bytes, at + 1);
  return bytesEnd;
}

/** The bytes of an object or a primitive, valid until the next call. */
function formOf(value: unknown): { readonly tag: number; readonly bytes: Uint8Array } {
  const plain = packPlain(value);
  if (plain) return { tag: tagMessagePack, bytes: plain };
  // Encode what a reader will get: an instance of a class is a plain object by then. So a value
  // that came out of the store has the same bytes when it is written again. V8 alone does not
  // promise that. For an array that could have holes it writes other bytes than for an equal one
  // that could not, and optimized code may turn the one into the other between two calls.
  const back = clone(value);
  const plainBack = packPlain(back);
  if (plainBack) return { tag: tagMessagePack, bytes: plainBack };
  return { tag: tagStructured, bytes: blaming(value, () => serialize(back)) };
}

/** A view of msgpackr's own buffer, or `undefined` if the value is not plain data. */
function packPlain(value: unknown): Uint8Array | undefined {
  try {
    return isPlain(value) ? packr.pack(value, RESET_BUFFER_MODE) : undefined;
  } catch (error) {
    // The stack is at its end. V8 might still succeed, but with other bytes for the same value.
    if (error instanceof RangeError) throw refusal('value', error.message, error);
    return undefined; // A getter threw. The structured clone will say so, with the path.
  }
}

/** Some objects of the platform can be serialized but not read back. They are refused here. */
function clone(value: unknown): unknown {
  if (isDeeperThan(value, levelsMax)) {
    throw refusal('value', `it has more than ${levelsMax.toLocaleString('en-US')} levels`);
  }
  return blaming(value, () => deserialize(serialize(value)));
}

/** Does `attempt`. Its error is replaced by one that names the part that was refused. */
function blaming<T>(value: unknown, attempt: () => T): T {
  try {
    return attempt();
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause);
    // A RangeError means that the stack is at its end, so a search would fail too.
    const path = cause instanceof RangeError ? 'value' : findRefused(value, isRefused);
    throw refusal(path, reason, cause);
  }
}

function refusal(path: string, reason: string, cause?: unknown): RaftError {
  return new RaftError('RAFT_VALUE_NOT_CLONEABLE', `${path} cannot be stored: ${reason}`, {
    ...(cause === undefined ? {} : { cause }),
    details: { outcome: 'rejected', path },
  });
}

function isRefused(part: unknown): boolean {
  try {
    deserialize(serialize(part));
    return false;
  } catch {
    return true;
  }
}
