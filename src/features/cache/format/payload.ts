/**
 * Serializes a value for the cache (`pack`) and restores it (`unpack`).
 *
 * The result is a _payload_, either a string or bytes, plus a one-letter kind that says how to
 * decode it. The cache does its own serialization so that it supports the same values whichever
 * codec the store uses.
 */
import { isUint8Array } from 'node:util/types';
import { isRaftError, tryOrUndefined } from '../../../base/errors.ts';
import {
  applyToJson,
  bufferOf,
  checkBytes,
  checkValueSize,
  customToJsonOf,
  decodeValue,
  isWellFormed,
  requireAttached,
  unpooled,
  type Value,
  valueToBytes,
} from '../../../for-features.ts';

/**
 * How a payload is decoded:
 *
 * - `s`: a string
 * - `j`: JSON
 * - `b`: a `Buffer`
 * - `u`: a `Uint8Array`
 * - `v`: any other value, encoded with the `balsa` codec
 */
export type ValueKind = 's' | 'j' | 'b' | 'u' | 'v';

export type Payload = string | Uint8Array;

export interface Packed {
  readonly kind: ValueKind;
  readonly payload: Payload;
  /** Whether unpacking is known to give a value that is equal to the original. */
  readonly isLossless: boolean;
}

const jsonLevelsMax = 32;

/**
 * Serializes a value after applying its `toJSON` methods. Returns `undefined` if the value is
 * certain to exceed `bytesMax`, or if its `toJSON` returns `undefined`. Throws
 * `RAFT_VALUE_NOT_CLONEABLE` if the value cannot be serialized.
 */
export function pack(value: Value, bytesMax: number): Packed | undefined {
  try {
    const packed = packSimple(value, bytesMax);
    if (packed) return packed;
    const copy = applyToJson(value, bytesMax);
    if (copy === undefined) return undefined;
    const { kind, payload } = packSimple(copy, bytesMax) ?? {
      kind: 'v',
      payload: valueToBytes(copy, bytesMax),
    };
    return { kind, payload, isLossless: false };
  } catch (error) {
    if (isRaftError(error, 'RAFT_VALUE_TOO_LARGE')) return undefined;
    throw error;
  }
}

/** Encodes a string, a byte array or JSON data. Returns `undefined` for any other value. */
function packSimple(value: Value, valueBytesMax: number): Packed | undefined {
  if (typeof value === 'string') {
    checkValueSize({ byteLength: value.length, valueBytesMax });
    if (isWellFormed(value)) return { kind: 's', payload: value, isLossless: true };
  } else if (isUint8Array(value) && !customToJsonOf(value)) {
    checkValueSize({ byteLength: value.length, valueBytesMax });
    checkBytes(value);
    // Store an empty array as an empty string. Paired with empty bytes, the record's header would
    // take twice as much space in the codec.
    const payload = requireAttached(value).length === 0 ? '' : Buffer.from(value);
    return { kind: Buffer.isBuffer(value) ? 'b' : 'u', payload, isLossless: true };
  }
  // Prefer JSON, because native parsing is fast enough to offset the rest of the cost of a hit.
  const json = tryOrUndefined(() =>
    isJson(value, new Set(), 0) ? JSON.stringify(value) : undefined,
  );
  if (json === undefined) return undefined;
  checkValueSize({ byteLength: json.length, valueBytesMax });
  return { kind: 'j', payload: json, isLossless: true };
}

/**
 * Restores a value. The payload may have changed type in storage: text comes back as bytes if it
 * was split into chunks, and bytes come back as Base64 if the store's codec cannot hold them.
 */
export function unpack(kind: string, payload: Payload): Value {
  if (kind === 's' || kind === 'j') {
    const text = typeof payload === 'string' ? payload : bufferOf(payload).toString();
    return kind === 's' ? text : JSON.parse(text);
  }
  if (kind === 'u') return isPlainBytes(payload) ? payload : new Uint8Array(bytesIn(payload));
  const bytes = bytesIn(payload);
  return kind === 'b' ? bufferOf(unpooled(bytes)) : decodeValue(bytes, 0, bytes.length);
}

/** Unpacks a copy of the value that shares no memory with the payload. */
export function copyOf({ kind, payload }: Packed): Value {
  return unpack(kind, typeof payload === 'string' ? payload : Buffer.from(payload));
}

/** Returns the bytes of a binary payload, decoding Base64 if it was stored as text. */
export function bytesIn(payload: Payload): Buffer {
  return typeof payload === 'string' ? Buffer.from(payload, 'base64') : bufferOf(payload);
}

function isPlainBytes(payload: Payload): boolean {
  return typeof payload !== 'string' && !Buffer.isBuffer(payload);
}

/** Whether a JSON round trip would produce the same copy as `structuredClone`. */
function isJson(value: unknown, seen: Set<object>, level: number): boolean {
  if (typeof value === 'number') return Number.isFinite(value) && !Object.is(value, -0);
  if (typeof value === 'string' || typeof value === 'boolean' || value === null) return true;
  if (typeof value !== 'object' || level > jsonLevelsMax || seen.has(value)) return false;
  seen.add(value);
  const isArray = Array.isArray(value);
  if (Object.getPrototypeOf(value) !== (isArray ? Array : Object).prototype) return false;
  if ('toJSON' in value) return false;
  const parts = Object.values(value);
  if (isArray && (parts.length !== value.length || value.includes(undefined))) return false;
  return parts.every((part) => isJson(part, seen, level + 1));
}
