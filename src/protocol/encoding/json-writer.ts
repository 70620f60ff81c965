/**
 * The encoder of the `json` codec. It produces the same text as `JSON.stringify` (ECMA-262,
 * §25.5.2), writes it as UTF-8, and stops as soon as a size limit is exceeded.
 *
 * `JSON.stringify` itself cannot be stopped early enough, even with a replacer. By the time the
 * replacer is called, `toJSON` has already turned a Buffer into an array that takes eight times its
 * size on the heap.
 */
import * as types from 'node:util/types';
import { isRaftError } from '../../base/errors.ts';
import { isPlain } from '../../base/options/fields.ts';
import { bufferCopyOf } from '../bytes.ts';
import { writeWellFormed } from '../text.ts';
import { ByteWriter } from './byte-writer.ts';
import { kindOf } from './kind.ts';
import { rejectInstance, rejectToJson, subjectOf, toJsonAdvice } from './supported.ts';
import { anyValueBytesMax, notCloneable } from './value-errors.ts';

const { isRawJSON } = JSON as JSON & { isRawJSON: (value: unknown) => boolean };
/** Up to this length, a loop over the characters is faster than native calls. */
const loopCharsMax = 128;
const quote = 0x22;
const comma = 0x2c;
const backslash = 0x5c;

/**
 * Encodes a value as JSON into a new buffer that the caller owns. Throws `RAFT_VALUE_NOT_CLONEABLE`
 * or `RAFT_VALUE_TOO_LARGE`.
 */
export function jsonToBytes(value: unknown, bytesMax: number = anyValueBytesMax): Buffer {
  return encode(value, bytesMax, 'anything');
}

/**
 * Like `jsonToBytes`, but also rejects an object whose contents JSON would silently drop, such as a
 * `Map`, an `Error`, or an instance without a `toJSON`.
 */
export function strictJsonToBytes(value: unknown, bytesMax: number = anyValueBytesMax): Buffer {
  return encode(value, bytesMax, 'to-json');
}

/**
 * Like `strictJsonToBytes`, but rejects an object with a `toJSON` too, unless it is a built-in one
 * such as a `Date`. This is the `json` codec.
 */
export function dataJsonToBytes(value: unknown, bytesMax: number = anyValueBytesMax): Buffer {
  return encode(value, bytesMax, 'data');
}

/** Which objects are accepted: all, data and objects with a `toJSON`, or only data. */
type Accepted = 'anything' | 'to-json' | 'data';

interface Walk {
  readonly accepted: Accepted;
  /** The objects that enclose the current part. They stay in place when an error is thrown. */
  readonly parents: object[];
  /** For each parent, the key of the child that is being written. */
  readonly keys: (string | number)[];
}

function encode(value: unknown, bytesMax: number, accepted: Accepted): Buffer {
  const out = ByteWriter.take(bytesMax);
  const walk: Walk = { accepted, parents: [], keys: [] };
  try {
    const json = jsonOf(value, '', walk);
    if (json !== undefined) writePart(out, json, walk);
  } catch (cause) {
    if (isRaftError(cause, 'RAFT_VALUE_TOO_LARGE')) throw cause;
    throw notCloneable(
      cause,
      walk.parents.map((parent, at) => ({ parent, key: walk.keys[at] })),
    );
  }
  out.release();
  if (out.at === 0) throw notCloneable(`JSON cannot represent this ${typeof value}`);
  return bufferCopyOf({ bytes: out.bytes, start: 0, end: out.at });
}

/**
 * A placeholder for the array that a Buffer's `toJSON` would create, which avoids allocating it.
 */
class Elements {
  readonly bytes: Uint8Array;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }
}

/** Applies `toJSON` and returns the value to write, or `undefined` if JSON omits it. */
function jsonOf(value: unknown, key: string | number, walk: Walk): unknown {
  if (typeof value === 'string' || typeof value === 'number' || typeof value === 'boolean') {
    return value;
  }
  const toJSON = (value as { toJSON?: unknown } | undefined)?.toJSON;
  let json = value;
  if (typeof toJSON === 'function') {
    if (walk.accepted === 'data' && typeof value === 'object') rejectToJson(value as object);
    const isBuffer = toJSON === Buffer.prototype.toJSON && types.isUint8Array(value);
    json = isBuffer ? { type: 'Buffer', data: new Elements(value) } : toJSON.call(value, `${key}`);
  }
  return typeof json === 'function' || typeof json === 'symbol' ? undefined : json;
}

function writePart(out: ByteWriter, json: unknown, walk: Walk): void {
  if (typeof json === 'string') writeString(out, json);
  else if (typeof json === 'number') writeAscii(out, Number.isFinite(json) ? `${json}` : 'null');
  else if (typeof json === 'bigint') throw new TypeError('JSON cannot represent a BigInt');
  else if (typeof json !== 'object' || json === null) writeAscii(out, `${json ?? null}`);
  else if (walk.parents.includes(json)) {
    throw new TypeError('JSON cannot represent a circular structure');
  } else if (Array.isArray(json)) {
    if (json.constructor !== Array) rejectLoss(json, walk);
    writeElements(out, json, walk);
  } else if (Object.getPrototypeOf(json) === Object.prototype) writeProperties(out, json, walk);
  else writeInstance(out, json, walk);
}

function writeInstance(out: ByteWriter, json: object, walk: Walk): void {
  if (json instanceof Elements) writeElements(out, json.bytes, walk);
  else if (isRawJSON(json)) writeText(out, (json as { rawJSON: string }).rawJSON);
  else if (types.isBoxedPrimitive(json) && !types.isSymbolObject(json)) {
    writePart(out, primitiveIn(json), walk);
  } else {
    // Check the size first, because listing the keys of a typed array creates a string for every
    // index.
    if (types.isTypedArray(json)) out.expect('"0":0,'.length * json.length);
    rejectLoss(json, walk);
    writeProperties(out, json, walk);
  }
}

/** Rejects an object that would lose its class or its contents, unless `walk` accepts anything. */
function rejectLoss(json: object, { accepted }: Walk): void {
  if (accepted === 'anything' || isPlain(json)) return;
  // An object that still has a `toJSON` is the result of one, which has chosen its properties.
  if (typeof (json as { toJSON?: unknown }).toJSON === 'function') return;
  const advice = accepted === 'to-json' ? toJsonAdvice : undefined;
  const proxyKind = Array.isArray(json) ? 'array' : 'object';
  const kind = types.isProxy(json) ? proxyKind : kindOf(json);
  if (kind === 'object' || kind === 'array' || types.isTypedArray(json))
    rejectInstance(json, kind, advice);
  else {
    throw new TypeError(
      `JSON would drop the contents of ${subjectOf(json)}. Convert it to an array, a string or a ` +
        'plain object.',
    );
  }
}

function primitiveIn(box: object): unknown {
  if (types.isNumberObject(box)) return Number(box);
  if (types.isStringObject(box)) return String(box);
  return types.isBooleanObject(box) ? Boolean.prototype.valueOf.call(box) : 0n;
}

function writeElements(out: ByteWriter, array: ArrayLike<unknown>, walk: Walk): void {
  const { length } = array;
  out.expect(2 * length);
  writeAscii(out, '[');
  const level = walk.parents.push(array) - 1;
  for (let i = 0; i < length; i++) {
    walk.keys[level] = i;
    if (i > 0) out.uint8(comma);
    writePart(out, jsonOf(array[i], i, walk), walk);
  }
  walk.parents.pop();
  writeAscii(out, ']');
}

function writeProperties(out: ByteWriter, object: object, walk: Walk): void {
  writeAscii(out, '{');
  const start = out.at;
  const keys = Object.keys(object);
  const level = walk.parents.push(object) - 1;
  for (const key of keys) {
    walk.keys[level] = key;
    const json = jsonOf((object as Record<string, unknown>)[key], key, walk);
    if (json === undefined) continue;
    if (out.at > start) out.uint8(comma);
    writeString(out, key);
    writeAscii(out, ':');
    writePart(out, json, walk);
  }
  walk.parents.pop();
  writeAscii(out, '}');
}

function writeString(out: ByteWriter, text: string): void {
  out.reserve(text.length + 2);
  if (text.length > loopCharsMax || !tryWriteUnescaped(out, text))
    writeText(out, JSON.stringify(text));
}

/**
 * Writes a quoted string if it is ASCII and needs no escaping, and otherwise returns false. The
 * caller must have reserved the space.
 */
function tryWriteUnescaped(out: ByteWriter, text: string): boolean {
  const { bytes } = out;
  let { at } = out;
  bytes[at++] = quote;
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i);
    if (code < 0x20 || code > 0x7f || code === quote || code === backslash) return false;
    bytes[at++] = code;
  }
  bytes[at++] = quote;
  out.at = at;
  return true;
}

function writeText(out: ByteWriter, text: string): void {
  if (out.at + 3 * text.length > out.end) out.reserve(Buffer.byteLength(text));
  const end = writeWellFormed(text, out.bytes, out.at);
  // Only raw JSON can contain a lone surrogate, because `JSON.stringify` escapes them.
  out.at = end < 0 ? out.at + out.bytes.write(text, out.at) : end;
}

function writeAscii(out: ByteWriter, text: string): void {
  out.reserve(text.length);
  const { bytes, at } = out;
  for (let i = 0; i < text.length; i++) bytes[at + i] = text.charCodeAt(i);
  out.at += text.length;
}
