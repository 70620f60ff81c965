/** A user's value as text or bytes, and back. This does not depend on the codec of the store. */
import { isDate, isMap, isSet, isUint8Array } from 'node:util/types';
import type { Value } from '../../api/store.js';
import { isRaftError, orNothing } from '../../errors.js';
import { bufferOf } from '../../protocol/bytes.js';
import { isWellFormed } from '../../protocol/text.js';
import { attached, decodeValue, valueToBytes } from '../../protocol/value.js';

/** `s`: a string. `j`: JSON. `b`: a Buffer. `u`: a Uint8Array. `v`: any value, in the codec `balsa`. */
export type ValueKind = 's' | 'j' | 'b' | 'u' | 'v';

export type Payload = string | Uint8Array;

export interface Packed {
  readonly kind: ValueKind;
  readonly payload: Payload;
}

const jsonLevelsMax = 32;
const keptClasses =
  /^(?:Object|Map|Set|Date|RegExp|Number|String|Boolean|BigInt|DataView|ArrayBuffer|(?:\w+\d(?:Clamped)?)?Array|(?:Eval|Range|Reference|Syntax|Type|URI)?Error)$/;

/** Copies the value. `undefined` if it is far too large. Throws `RAFT_VALUE_NOT_CLONEABLE`. */
export function pack(value: Value, bytesMax: number): Packed | undefined {
  if (typeof value === 'string' || isUint8Array(value)) {
    if (value.length > bytesMax) return undefined;
    if (typeof value !== 'string') {
      // Beside empty bytes, the codec would store the header in twice the room.
      const payload = attached(value).length === 0 ? '' : Buffer.from(value);
      return { kind: Buffer.isBuffer(value) ? 'b' : 'u', payload };
    }
    if (isWellFormed(value)) return { kind: 's', payload: value };
  }
  // JSON is parsed natively, which pays for all else that a hit does.
  const json = orNothing(() => (isJson(value, new Set(), 0) ? JSON.stringify(value) : undefined));
  if (json !== undefined) return json.length > bytesMax ? undefined : { kind: 'j', payload: json };
  try {
    return { kind: 'v', payload: valueToBytes(value, bytesMax) };
  } catch (error) {
    if (isRaftError(error, 'RAFT_VALUE_TOO_LARGE')) return undefined;
    throw error;
  }
}

/** The payload of a text may have become bytes, as it does in chunks, and that of bytes Base64. */
export function unpack(kind: string, payload: Payload): Value {
  if (kind === 's' || kind === 'j') {
    const text = typeof payload === 'string' ? payload : bufferOf(payload).toString();
    return kind === 's' ? text : JSON.parse(text);
  }
  if (kind === 'u') return isPlainBytes(payload) ? payload : new Uint8Array(bytesIn(payload));
  const bytes = bytesIn(payload);
  return kind === 'b' ? bytes : decodeValue(bytes, 0, bytes.length);
}

/** A value that shares no memory with the packed one. */
export function copyOf({ kind, payload }: Packed): Value {
  return unpack(kind, typeof payload === 'string' ? payload : Buffer.from(payload));
}

/** The name of a class within a value that a copy of the value lacks, or whose `toJSON` it lacks. */
export function lostClassIn(value: Value): string | undefined {
  const all = new Set<unknown>(Buffer.isBuffer(value) ? [] : [value]);
  for (const one of all) {
    if (typeof one !== 'object' || one === null) continue;
    const name = String(Object.getPrototypeOf(one)?.constructor?.name ?? 'Object');
    if (!keptClasses.test(name)) return name;
    if ('toJSON' in one && typeof one.toJSON === 'function' && !isDate(one)) return name;
    if (ArrayBuffer.isView(one)) continue;
    for (const part of isMap(one) || isSet(one) ? one : Object.values(one)) all.add(part);
  }
  return undefined;
}

/** Of a payload that was stored as bytes. */
export function bytesIn(payload: Payload): Buffer {
  return typeof payload === 'string' ? Buffer.from(payload, 'base64') : bufferOf(payload);
}

function isPlainBytes(payload: Payload): boolean {
  return typeof payload !== 'string' && !Buffer.isBuffer(payload);
}

/** Whether JSON gives the same copy as `structuredClone`. */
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
