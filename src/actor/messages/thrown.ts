/**
 * Carries what an application's handler threw to the thread that called it. The copy has the
 * error's name, message, stack, code, cause and own fields, and its class if that is built in.
 *
 * A structured clone loses an error's fields, and fails altogether if it meets a function. This
 * module therefore takes errors apart, along with the arrays and plain objects that cannot be
 * cloned whole, and leaves out only the values that cannot be sent.
 */

import { deserialize, serialize } from 'node:v8';
import { type ErrorRecord, packError, tryOrUndefined, unpackError } from '../../base/errors.ts';

type Field = readonly [name: string, value: Packed, isEnumerable: boolean];

/** A thrown value as cloneable data. It has a cycle wherever the value has one. */
export interface PackedError {
  readonly kind: 'error';
  readonly record: ErrorRecord;
  /** The position of the error's class in `classes`, or -1. */
  readonly base: number;
  readonly fields: Field[];
}

type Packed =
  | PackedError
  | { readonly kind: 'array' | 'object'; readonly fields: Field[] }
  /**
   * Serialized separately, so that only this value is lost if the receiving thread's stack is too
   * small to deserialize it.
   */
  | { readonly kind: 'value'; readonly bytes: Uint8Array };

const classes = [
  AggregateError,
  EvalError,
  RangeError,
  ReferenceError,
  SyntaxError,
  TypeError,
  URIError,
];

/** How many levels of causes and other nested errors are kept. */
const depthMax = 16;

/** Converts any thrown value to cloneable data. Never throws. */
export function packThrown(thrown: unknown): PackedError {
  const packed = tryOrUndefined(() => packAsError(thrown, new Map(), depthMax));
  return packed ?? packThrown('The handler threw a value that cannot be read.');
}

/** Restores a thrown value. The result is an `Error` even if something else was thrown. */
export function unpackThrown(packed: PackedError): Error {
  return unpack(packed, new Map()) as Error;
}

function packAsError(thrown: unknown, seen: Map<unknown, Packed>, depth: number): PackedError {
  const hasFields = isError(thrown) || Object.prototype.toString.call(thrown) === '[object Object]';
  const given: Partial<ErrorRecord> = hasFields ? (thrown as object) : {};
  const [name, message, stack, code] = (['name', 'message', 'stack', 'code'] as const).map((key) =>
    tryOrUndefined(() => (typeof given[key] === 'string' ? given[key] : undefined)),
  );
  // `packError` describes a value that has no message, and shortens the URLs of bundled threads.
  const text = packError(message === undefined ? thrown : { message, stack: stack ?? '' });
  const record = {
    name: name ?? 'Error',
    message: String(text.message),
    ...(stack && text.stack ? { stack: text.stack } : {}),
    ...(code === undefined ? {} : { code }),
  };
  const base = classes.findIndex((type) => thrown instanceof type);
  const packed: PackedError = { kind: 'error', record, base, fields: [] };
  seen.set(thrown, packed);
  // A class may define the code or the cause on its prototype, as `DOMException` does.
  const inherited = ['code', 'cause'].filter((key) => key in given);
  const keys = new Set([...Object.getOwnPropertyNames(given), ...inherited]);
  for (const key of ['message', 'stack']) keys.delete(key);
  packed.fields.push(...packFields(given, [...keys], seen, depth));
  return packed;
}

function packFields(
  owner: object,
  keys: readonly string[],
  seen: Map<unknown, Packed>,
  depth: number,
): Field[] {
  if (depth === 0) return [];
  return keys.flatMap((key): Field[] => {
    const value = tryOrUndefined(() => pack(Reflect.get(owner, key), seen, depth - 1));
    return value ? [[key, value, Object.prototype.propertyIsEnumerable.call(owner, key)]] : [];
  });
}

/** Packs the value of a field. Throws if no part of it can be sent. */
function pack(value: unknown, seen: Map<unknown, Packed>, depth: number): Packed {
  const known = typeof value === 'object' ? seen.get(value) : undefined;
  if (known) return known;
  if (isError(value)) return packAsError(value, seen, depth);
  const clone = (): Packed => {
    const bytes = serialize(value);
    // Some values can be serialized but not deserialized, so try both.
    deserialize(bytes);
    return { kind: 'value', bytes };
  };
  if (!isPlain(value)) return clone();
  const whole = tryOrUndefined(() => (holdsError(value, depth) ? undefined : clone()));
  if (whole) return whole;
  const packed = {
    kind: Array.isArray(value) ? 'array' : 'object',
    fields: [] as Field[],
  } as const;
  seen.set(value, packed);
  for (const field of packFields(value, Object.keys(value), seen, depth)) packed.fields.push(field);
  return packed;
}

/** Whether `value` is an error, or has one within `depth` levels of arrays and plain objects. */
function holdsError(value: unknown, depth: number, seen = new Set<unknown>()): boolean {
  if (!isPlain(value)) return isError(value);
  if (depth === 0 || seen.has(value)) return false;
  seen.add(value);
  return Object.values(value).some((part) => holdsError(part, depth - 1, seen));
}

function unpack(packed: Packed, seen: Map<Packed, object>): unknown {
  if (packed.kind === 'value') return tryOrUndefined(() => deserialize(packed.bytes));
  const known = seen.get(packed);
  if (known) return known;
  const owner = packed.kind === 'error' ? errorOf(packed) : packed.kind === 'array' ? [] : {};
  seen.set(packed, owner);
  for (const [name, field, enumerable] of packed.fields) {
    const value = unpack(field, seen);
    Object.defineProperty(owner, name, { value, enumerable, writable: true, configurable: true });
  }
  return owner;
}

function errorOf({ record, base }: PackedError): Error {
  const error = Object.defineProperty(unpackError(record), 'name', { enumerable: false });
  const type = classes[base];
  return type ? Object.setPrototypeOf(error, type.prototype) : error;
}

/** Also recognizes the errors of another realm, such as those that Node.js throws under Jest. */
function isError(value: unknown): boolean {
  return value instanceof Error || Error.isError(value);
}

function isPlain(value: unknown): value is object {
  if (typeof value !== 'object' || value === null) return false;
  return Array.isArray(value) || [Object.prototype, null].includes(Object.getPrototypeOf(value));
}
