/**
 * Encodes plain data as MessagePack (https://github.com/msgpack/msgpack/blob/master/spec.md). The
 * `balsa` codec tries this compact encoding first, and falls back to `structured-writer.ts` for any
 * other value.
 *
 * Plain data is a tree (no shared or circular references) of at most 64 levels. It may contain
 * null, undefined, booleans, numbers, 64-bit BigInts, well-formed strings, dates, byte arrays,
 * arrays without holes, and objects. It may not contain -0, an empty byte array or the key
 * `__proto__`.
 *
 * Compare-and-swap (`cas`) compares these bytes with stored ones, so neither the encoding nor the
 * definition of plain data may ever change. Each property is read only once, so a getter cannot
 * pass a check and then return something else.
 */

import { isUint8Array } from 'node:util/types';
import { writeWellFormed } from '../text.ts';
import { keysOfArray } from './array-keys.ts';
import type { ByteWriter } from './byte-writer.ts';
import { hasKey, isDense, kindOf, type ObjectKind, prototypeOf } from './kind.ts';
import type { EncodingRules } from './rules.ts';

const plainLevelsMax = 64;
/** Up to this many objects, searching a list is faster than building a `Set`. */
const listedObjectsMax = 64;
const int64Min = -(2n ** 63n);
const int64Max = 2n ** 63n - 1n;
const uint64Max = 2n ** 64n - 1n;

/**
 * Writes a value if it is plain data. Otherwise returns false, leaving partial output in `out`.
 * Throws the same errors as `kindOf` and `rules.check`.
 */
export function writePlain(out: ByteWriter, value: unknown, rules: EncodingRules): boolean {
  return writePart(out, value, { rules, seen: [] }, 1);
}

interface Walk {
  readonly rules: EncodingRules;
  /** The objects that have been written. */
  seen: object[] | Set<object>;
}

/** Records an object, and returns false if it has been recorded before. */
function isFirstVisit(walk: Walk, value: object): boolean {
  const { seen } = walk;
  if (!Array.isArray(seen)) return seen.size < seen.add(value).size;
  if (seen.includes(value)) return false;
  if (seen.push(value) > listedObjectsMax) walk.seen = new Set(seen);
  return true;
}

function writePart(out: ByteWriter, value: unknown, walk: Walk, level: number): boolean {
  switch (typeof value) {
    case 'string':
      return writeString(out, value);
    case 'number':
      writeNumber(out, value);
      // A top-level -0 counts as plain, so that `increment` finds every number under the same tag.
      return level === 1 || !Object.is(value, -0);
    case 'boolean':
      out.uint8(value ? 0xc3 : 0xc2);
      return true;
    case 'undefined':
      // MessagePack has no `undefined`, so it is written as extension type 0 with a zero byte.
      out.uint8(0xd4);
      out.uint16(0);
      return true;
    case 'bigint':
      if (value < int64Min || value > uint64Max) return false;
      out.uint8(value > int64Max ? 0xcf : 0xd3);
      out.uint64(value);
      return true;
    case 'object':
      if (value !== null) return writeObject(out, value, walk, level);
      out.uint8(0xc0);
      return true;
    default:
      return false;
  }
}

function writeObject(out: ByteWriter, value: object, walk: Walk, level: number): boolean {
  if (level > plainLevelsMax || !isFirstVisit(walk, value)) return false;
  const prototype = prototypeOf(value);
  const kind = kindOf(value, prototype);
  if (!isOrdinary(value, kind, prototype)) walk.rules.check(value, kind);
  switch (kind) {
    case 'object':
      return writeProperties(out, value as Record<string, unknown>, walk, level);
    case 'array':
      return writeElements(out, value as unknown[], walk, level);
    case 'date':
      writeDate(out, Date.prototype.getTime.call(value));
      return true;
    case 'view':
      if (!isUint8Array(value) || value.length === 0) return false;
      out.areBuffers.push(Buffer.isBuffer(value));
      writeBytes(out, value);
      return true;
    default:
      return false;
  }
}

/**
 * Whether this is a plain object, array or date that no rule rejects. It saves the slower checks.
 */
function isOrdinary(value: object, kind: ObjectKind, prototype: object | null): boolean {
  const { toJSON } = value as { toJSON?: unknown };
  if (prototype === Date.prototype) return toJSON === Date.prototype.toJSON && !hasKey(value);
  const isPlain = (prototype === Object.prototype || prototype === null) && kind === 'object';
  return toJSON === undefined && (isPlain || prototype === Array.prototype);
}

function writeProperties(
  out: ByteWriter,
  object: Record<string, unknown>,
  walk: Walk,
  level: number,
): boolean {
  const keys = Object.keys(object);
  out.expect(2 * keys.length);
  if (keys.length < 16) out.uint8(0x80 | keys.length);
  else writeLength(out, keys.length, 0xde);
  for (const key of keys) {
    if (key === '__proto__' || !writeString(out, key)) return false;
    const part = object[key];
    // A getter may have deleted this property.
    if (part === undefined && !Object.hasOwn(object, key)) return false;
    if (!writePart(out, part, walk, level + 1)) return false;
  }
  return true;
}

function writeElements(out: ByteWriter, array: unknown[], walk: Walk, level: number): boolean {
  const { length } = array;
  if (!isDense(keysOfArray(out, array), length)) return false;
  if (length < 16) out.uint8(0x90 | length);
  else writeLength(out, length, 0xdc);
  for (let i = 0; i < length; i++) {
    const part = array[i];
    if (part === undefined && !Object.hasOwn(array, i)) return false;
    if (!writePart(out, part, walk, level + 1)) return false;
  }
  return true;
}

/**
 * Writes a type byte and a length. `mark` is the type byte for a 16-bit length, and `mark + 1` for
 * a 32-bit length.
 */
function writeLength(out: ByteWriter, length: number, mark: number): void {
  out.uint8(length < 0x1_0000 ? mark : mark + 1);
  if (length < 0x1_0000) out.uint16(length);
  else out.uint32(length);
}

function writeString(out: ByteWriter, text: string): boolean {
  if (out.at + 5 + 3 * text.length > out.end) {
    out.expect(text.length);
    const byteLength = Buffer.byteLength(text);
    out.reserve(headBytesOf(byteLength) + byteLength);
  }
  // The header size depends on the byte length. Assume one byte per character, as in most strings,
  // and move the text afterwards if that was wrong.
  const { bytes, at } = out;
  const start = at + headBytesOf(text.length);
  const length = writeWellFormed(text, bytes, start) - start;
  if (length < 0) return false;
  const wanted = at + headBytesOf(length);
  if (wanted !== start) bytes.copyWithin(wanted, start, start + length);
  if (length < 32) out.uint8(0xa0 | length);
  else if (length < 0x100) out.uint16(0xd900 | length);
  else writeLength(out, length, 0xda);
  out.at += length;
  return true;
}

function headBytesOf(length: number): number {
  if (length < 0x100) return length < 32 ? 1 : 2;
  return length < 0x1_0000 ? 3 : 5;
}

function writeNumber(out: ByteWriter, value: number): void {
  if (value >>> 0 === value && !Object.is(value, -0)) {
    if (value < 0x80) out.uint8(value);
    else if (value < 0x100) out.uint16(0xcc00 | value);
    else writeLength(out, value, 0xcd);
  } else if (value < 0 && (value | 0) === value) {
    if (value >= -32) out.uint8(value & 0xff);
    else if (value >= -0x80) out.uint16(0xd000 | (value & 0xff));
    else writeNegative(out, value);
  } else {
    out.uint8(0xcb);
    out.float64(value);
  }
}

function writeNegative(out: ByteWriter, value: number): void {
  out.uint8(value >= -0x8000 ? 0xd1 : 0xd2);
  if (value >= -0x8000) out.uint16(value);
  else out.uint32(value);
}

function writeBytes(out: ByteWriter, bytes: Uint8Array): void {
  if (bytes.length < 0x100) out.uint16(0xc400 | bytes.length);
  else writeLength(out, bytes.length, 0xc5);
  out.raw(bytes);
}

/**
 * Writes a date with the timestamp extension, in the shortest of its three forms. An invalid date
 * has a one-byte payload.
 */
function writeDate(out: ByteWriter, timeMs: number): void {
  const ms = ((timeMs % 1_000) + 1_000) % 1_000;
  const seconds = (timeMs - ms) / 1_000;
  if (Number.isNaN(timeMs)) {
    out.uint16(0xd4ff);
    out.uint8(0xff);
  } else if (seconds >= 0 && seconds < 2 ** 32) {
    out.uint16(ms === 0 ? 0xd6ff : 0xd7ff);
    if (ms !== 0) out.uint32(ms * 4e6);
    out.uint32(seconds);
  } else {
    out.uint16(0xc70c);
    out.uint8(0xff);
    out.uint32(ms * 1e6);
    out.uint64(BigInt(seconds));
  }
}
