/**
 * Encodes any storable value in the structured encoding (`structured-format.ts`). The `balsa` codec
 * uses it for values that are not plain (JSON-like) data, such as maps, sets, errors and circular
 * references.
 *
 * It preserves what a structured clone preserves, and also URLs, `Temporal` values, and the name
 * and fields of an error. Unlike in a structured clone, a typed array or DataView is stored with only its own bytes, never with
 * the rest of an underlying buffer such as a pool. Two views of one buffer therefore no longer
 * share it after decoding.
 */

import * as types from 'node:util/types';
import { isRaftError } from '../../base/errors.ts';
import { keysOfArray } from './array-keys.ts';
import { levelsMax } from './byte-reader.ts';
import { ByteWriter } from './byte-writer.ts';
import {
  bytesOfView,
  hasElements,
  kindOf,
  type ObjectKind,
  typeNameOf,
  viewNameOf,
} from './kind.ts';
import { Pattern } from './parts.ts';
import { type EncodingRules, errorFieldRules, userRules } from './rules.ts';
import { errorNames, mark, viewNames } from './structured-format.ts';
import { partsOfTemporal, temporalNames } from './temporal.ts';
import { anyValueBytesMax, mapKey, notCloneable, type PathStep } from './value-errors.ts';

export class StructuredWriter {
  /** Becomes false once the value is found to contain something that plain data cannot. */
  mayBePlain = true;
  /** Whether the output has a mark that data format 7 lacks. */
  isExtended = false;
  readonly #out: ByteWriter;
  readonly #rules: EncodingRules;
  readonly #numbers = new Map<object, number>();
  /**
   * The path to the part being written. It is not unwound when an error is thrown, so the error can
   * report it.
   */
  #path: PathStep[] = [];

  constructor(out: ByteWriter, rules: EncodingRules) {
    this.#out = out;
    this.#rules = rules;
  }

  /** Encodes a value. Throws `RAFT_VALUE_NOT_CLONEABLE` or `RAFT_VALUE_TOO_LARGE`. */
  write(value: unknown): void {
    try {
      this.#part(value);
    } catch (cause) {
      throw isRaftError(cause, 'RAFT_VALUE_TOO_LARGE') ? cause : notCloneable(cause, this.#path);
    }
  }

  #part(value: unknown): void {
    const out = this.#out;
    if (typeof value !== 'object' || value === null) {
      writePrimitive(out, value);
      return;
    }
    const number = this.#numbers.get(value);
    if (number !== undefined) {
      this.mayBePlain = false;
      out.uint8(mark.reference);
      out.varint(number);
      return;
    }
    if (this.#path.length === levelsMax) {
      this.#path = [];
      throw new RangeError('it has more than 1,000 levels');
    }
    this.#numbers.set(value, this.#numbers.size);
    const kind = kindOf(value);
    this.#rules.check(value, kind);
    this.#object(value, kind);
  }

  #object(value: object, kind: ObjectKind): void {
    const out = this.#out;
    if (!plainKinds.includes(kind)) this.mayBePlain = false;
    if (kind === 'url' || kind === 'temporal') this.isExtended = true;
    if (kind === 'array') this.#array(value as unknown[]);
    else if (kind === 'map') this.#map(value);
    else if (kind === 'set') this.#set(value);
    else if (kind === 'error' || kind === 'domException') this.#error(value as Error, kind);
    else if (kind !== 'object') writeLeaf(out, value, kind);
    else {
      out.uint8(mark.object);
      this.#properties(value, this.#read(value, Object.keys(value)));
    }
  }

  #array(array: unknown[]): void {
    const { length } = array;
    const [keys, parts] = this.#read(array, keysOfArray(this.#out, array));
    const elements = hasElements(keys, length) ? length : 0;
    this.#out.uint8(elements === length ? mark.array : mark.sparseArray);
    this.#out.varint(length);
    for (let i = 0; i < elements; i++) this.#child(array, i, parts[i]);
    this.#properties(array, [keys.slice(elements), parts.slice(elements)]);
  }

  /** Reads all properties before their count is written, because a getter may delete others. */
  #read(parent: object, wanted: readonly string[]): Properties {
    this.#out.expect(wanted.length);
    const step: PathStep = { parent, key: undefined };
    const [keys, parts]: Properties = [[], []];
    this.#path.push(step);
    for (const key of wanted) {
      if (!Object.hasOwn(parent, key)) continue;
      step.key = key;
      keys.push(key);
      parts.push((parent as Record<string, unknown>)[key]);
    }
    this.#path.pop();
    return [keys, parts];
  }

  #properties(parent: object, [keys, parts]: Properties): void {
    this.#out.varint(keys.length);
    for (const [i, key] of keys.entries()) {
      writePrimitive(this.#out, `${Number(key) >>> 0}` === key ? Number(key) : key);
      this.#child(parent, key, parts[i]);
    }
  }

  #map(map: object): void {
    this.#out.expect(2 * Reflect.get(Map.prototype, 'size', map));
    const entries = [...Map.prototype.entries.call(map)];
    this.#out.uint8(mark.map);
    this.#out.varint(entries.length);
    for (const [key, part] of entries) {
      this.#child(map, mapKey, key);
      this.#child(map, key, part);
    }
  }

  #set(set: object): void {
    this.#out.expect(Reflect.get(Set.prototype, 'size', set));
    const members = [...Set.prototype.values.call(set)];
    this.#out.uint8(mark.set);
    this.#out.varint(members.length);
    for (const member of members) this.#child(set, undefined, member);
  }

  #error(error: Error, kind: 'error' | 'domException'): void {
    const rules = this.#rules;
    const hidden = rules.format >= 8 ? hiddenFieldsOf(error, kind, rules) : [];
    const visible = rules.format >= 8 ? dataFieldsOf(error, this.#out.bytesMax, rules) : [];
    if (hidden.length + visible.length === 0) {
      this.#bareError(error, kind);
      return;
    }
    this.isExtended = true;
    this.#out.uint8(mark.errorWithFields);
    this.#bareError(error, kind);
    this.#properties(error, [hidden, hidden.map((key) => Reflect.get(error, key))]);
    this.#properties(error, this.#read(error, visible));
  }

  #bareError(error: Error, kind: 'error' | 'domException'): void {
    const out = this.#out;
    const { name, stack } = error;
    out.uint8(mark[kind]);
    if (kind === 'error') {
      const inherited =
        this.#rules.format >= 8 && error.message ? { value: error.message } : undefined;
      const message = ownValueOf(error, 'message') ?? inherited;
      out.uint8(Math.max(0, errorNames.indexOf(`${name}`)));
      writePrimitive(out, message && `${message.value}`);
    } else {
      writePrimitive(out, `${name}`);
      writePrimitive(out, `${error.message}`);
    }
    writePrimitive(out, typeof stack === 'string' ? stack : undefined);
    const cause = ownValueOf(error, 'cause');
    out.uint8(cause ? 1 : 0);
    if (cause) this.#child(error, 'cause', cause.value);
  }

  #child(parent: object, key: unknown, part: unknown): void {
    this.#path.push({ parent, key });
    this.#part(part);
    this.#path.pop();
  }
}

type Properties = [keys: string[], parts: unknown[]];

const plainKinds: readonly ObjectKind[] = ['object', 'array', 'date', 'view'];

/**
 * Returns the names of the enumerable properties of an error that hold data. Libraries also attach
 * functions, sockets and responses to their errors, which must not keep the error from being
 * stored.
 */
export function dataFieldsOf(
  error: Error,
  bytesMax: number,
  rules: EncodingRules = userRules,
): string[] {
  return Object.keys(error).filter((key) => {
    const out = ByteWriter.take(Math.min(bytesMax, anyValueBytesMax));
    try {
      new StructuredWriter(out, errorFieldRules(rules)).write(Reflect.get(error, key));
      return true;
    } catch (cause) {
      return isRaftError(cause, 'RAFT_VALUE_TOO_LARGE');
    } finally {
      out.release();
    }
  });
}

/**
 * Returns the names of the properties that describe an error, but are neither enumerable nor
 * restored by its class: a custom `name`, the `errors` of an `AggregateError`, the two errors of a
 * `SuppressedError`, and the amounts of a `QuotaExceededError`.
 */
export function hiddenFieldsOf(
  error: Error,
  kind: 'error' | 'domException',
  rules: EncodingRules = userRules,
): string[] {
  const isSuppression = rules.format >= 9 && Object.hasOwn(error, 'suppressed');
  const isNeeded =
    kind === 'domException'
      ? { quota: 'quota' in error, requested: 'requested' in error }
      : {
          name: !errorNames.includes(`${error.name}`),
          errors: Object.hasOwn(error, 'errors'),
          error: isSuppression && Object.hasOwn(error, 'error'),
          suppressed: isSuppression,
        };
  const isHidden = (key: string): boolean =>
    !Object.getOwnPropertyDescriptor(error, key)?.enumerable;
  return Object.entries(isNeeded).flatMap(([key, needed]) => (needed && isHidden(key) ? key : []));
}

/**
 * Returns an own data property. A structured clone omits a message or cause that is inherited or is
 * a getter.
 */
function ownValueOf(error: Error, key: string): PropertyDescriptor | undefined {
  const property = Object.getOwnPropertyDescriptor(error, key);
  return property && 'value' in property ? property : undefined;
}

function writePrimitive(out: ByteWriter, value: unknown): void {
  if (typeof value === 'string') {
    out.expect(value.length);
    const isLatin1 = fitsLatin1(value);
    out.uint8(isLatin1 ? mark.latin1 : mark.utf16);
    out.varint(value.length);
    out.reserve(isLatin1 ? value.length : 2 * value.length);
    out.at += out.bytes.write(value, out.at, isLatin1 ? 'latin1' : 'utf16le');
  } else if (typeof value === 'number') {
    const isInteger = Object.is(value | 0, value);
    out.uint8(isInteger ? mark.integer : mark.float);
    if (isInteger) out.varint(value < 0 ? -2 * value - 1 : 2 * value);
    else out.float64(value);
  } else if (typeof value === 'bigint') {
    writeBigint(out, value);
  } else if (typeof value === 'boolean') out.uint8(value ? mark.true : mark.false);
  else if (value === undefined) out.uint8(mark.undefined);
  else if (value === null) out.uint8(mark.null);
  else throw new TypeError(`a ${typeof value} cannot be copied`);
}

function writeBigint(out: ByteWriter, value: bigint): void {
  if (BigInt.asIntN(8 * out.bytesMax, value) !== value) out.expect(out.bytesMax);
  const hex = value === 0n ? '' : (value < 0n ? -value : value).toString(16);
  out.uint8(value < 0n ? mark.negativeBigint : mark.bigint);
  writeBytes(out, Buffer.from(hex.length % 2 === 0 ? hex : `0${hex}`, 'hex'));
}

/**
 * Whether no character is above U+00FF. This avoids a regular expression, because V8 aborts the
 * process if the stack overflows while it compiles one.
 */
function fitsLatin1(text: string): boolean {
  for (let i = 0; i < text.length; i++) if (text.charCodeAt(i) > 0xff) return false;
  return true;
}

/**
 * Writes an object that contains no other objects. It reads the contents through the built-in
 * prototype, because a subclass may override the methods.
 */
function writeLeaf(out: ByteWriter, value: object, kind: ObjectKind): void {
  if (kind === 'date') {
    out.uint8(mark.date);
    out.float64(Date.prototype.getTime.call(value));
  } else if (kind === 'regExp') {
    const { source, flags } = value instanceof Pattern ? value : patternOf(value);
    out.uint8(mark.regExp);
    writePrimitive(out, source);
    writePrimitive(out, flags);
  } else if (kind === 'url') {
    out.uint8(mark.url);
    // Parsing ensures that a lookalike, such as a polyfill's URL, can be read back.
    writePrimitive(out, new URL((value as URL).href).href);
  } else if (kind === 'temporal') {
    const name = typeNameOf(value);
    out.uint8(mark.temporal);
    out.uint8(temporalNames.indexOf(name));
    for (const part of partsOfTemporal(value, name)) writePrimitive(out, part);
  } else if (kind === 'boxed') {
    out.uint8(mark.boxed);
    writePrimitive(out, primitiveIn(value));
  } else if (kind === 'buffer') {
    const { resizable, maxByteLength = 0 } = value as { resizable?: true; maxByteLength?: number };
    out.uint8(resizable ? mark.resizableBuffer : mark.buffer);
    if (resizable) out.varint(maxByteLength);
    writeBytes(out, new Uint8Array(value as ArrayBuffer));
  } else {
    const name = viewNameOf(value as ArrayBufferView);
    if (!viewNames.includes(name)) throw new TypeError(`balsa does not know a ${name}`);
    if (name === 'Uint8Array') out.areBuffers.push(Buffer.isBuffer(value));
    out.uint8(mark.view);
    out.uint8(viewNames.indexOf(name));
    writeBytes(out, bytesOfView(value as ArrayBufferView));
  }
}

const regExpFlags = {
  d: 'hasIndices',
  g: 'global',
  i: 'ignoreCase',
  m: 'multiline',
  s: 'dotAll',
  u: 'unicode',
  v: 'unicodeSets',
  y: 'sticky',
};

function patternOf(regExp: object): Pattern {
  const field = (name: string): unknown => Reflect.get(RegExp.prototype, name, regExp);
  const flags = Object.entries(regExpFlags).map(([flag, name]) => (field(name) ? flag : ''));
  return new Pattern(`${field('source')}`, flags.join(''));
}

function primitiveIn(box: object): unknown {
  if (types.isNumberObject(box)) return Number.prototype.valueOf.call(box);
  if (types.isStringObject(box)) return String.prototype.valueOf.call(box);
  if (types.isBooleanObject(box)) return Boolean.prototype.valueOf.call(box);
  return BigInt.prototype.valueOf.call(box);
}

function writeBytes(out: ByteWriter, bytes: Uint8Array): void {
  out.varint(bytes.length);
  out.raw(bytes);
}
