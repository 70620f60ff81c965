/**
 * Classifies an object for the value encoders (array, date, map and so on). `supported.ts` decides
 * whether the object's class allows it to be stored.
 *
 * The classification uses an object's internal type instead of `instanceof`. It therefore works for
 * objects from another realm, as under Jest, and is not affected by subclassing or a replaced
 * prototype. A `URL` and a `Temporal` value are known by their `Symbol.toStringTag`.
 */
import * as types from 'node:util/types';
import { Pattern } from './parts.ts';
import { temporalNames } from './temporal.ts';

export type ObjectKind =
  /** A plain object, or an instance of a class that is none of the other kinds. */
  | 'object'
  | 'array'
  | 'date'
  | 'view'
  | 'buffer'
  | 'map'
  | 'set'
  | 'regExp'
  | 'error'
  | 'domException'
  | 'boxed'
  | 'url'
  | 'temporal';

const tagOf = Object.prototype.toString;

/**
 * Returns the prototype of an object. Throws a `TypeError` for a proxy, without running its traps.
 */
export function prototypeOf(value: object): object | null {
  if (types.isProxy(value)) throw new TypeError('a Proxy cannot be copied');
  return Object.getPrototypeOf(value);
}

/** Returns the kind of an object. Throws a `TypeError` if no rules could store it. */
export function kindOf(value: object, prototype: object | null = prototypeOf(value)): ObjectKind {
  if (Array.isArray(value)) return 'array';
  // A fast path for plain objects, because each `types` check is a call into C++.
  if (prototype === Object.prototype && tagOf.call(value) === '[object Object]' && hasKey(value))
    return 'object';
  if (ArrayBuffer.isView(value)) return 'view';
  if (types.isDate(value)) return 'date';
  if (types.isMap(value)) return 'map';
  if (types.isSet(value)) return 'set';
  const tag = tagOf.call(value);
  // Check this before `Error.isError`, because a DOMException is also a native error, but has no
  // own `message` property.
  if (
    tag === '[object DOMException]' ||
    (tag !== '[object Object]' && extendsDomException(prototype))
  )
    return 'domException';
  if (Error.isError(value)) return 'error';
  if (types.isRegExp(value) || prototype === Pattern.prototype) return 'regExp';
  if (types.isArrayBuffer(value)) return 'buffer';
  if (types.isBoxedPrimitive(value) && !types.isSymbolObject(value)) return 'boxed';
  const name = tag.slice(8, -1);
  if (isExotic(value)) throw new TypeError(`a ${name} has hidden state and cannot be cloned`);
  if (name === 'Object' || Object.hasOwn(value, Symbol.toStringTag)) return 'object';
  if (name === 'URL' && 'href' in value) return 'url';
  return temporalNames.includes(name) ? 'temporal' : 'object';
}

/** Returns the name of an object's built-in type, such as `Map` or `Temporal.Instant`. */
export function typeNameOf(value: object): string {
  return tagOf.call(value).slice(8, -1);
}

/**
 * Recognizes a `DOMException` subclass with its own `Symbol.toStringTag`, such as
 * `QuotaExceededError`.
 */
function extendsDomException(prototype: object | null): boolean {
  for (let base = prototype; base !== null; base = Object.getPrototypeOf(base)) {
    if (Object.getOwnPropertyDescriptor(base, Symbol.toStringTag)?.value === 'DOMException')
      return true;
  }
  return false;
}

export function hasKey(value: object): boolean {
  for (const _ in value) return true;
  return false;
}

const { isRawJSON } = JSON as { isRawJSON?: (value: unknown) => boolean };

/** Detects unsupported objects that cannot be recognized by their prototype. */
function isExotic(value: object): boolean {
  return (
    types.isArgumentsObject(value) ||
    types.isModuleNamespaceObject(value) ||
    // Deno does not have `isExternal`.
    types.isExternal?.(value) ||
    isRawJSON?.(value) === true
  );
}

/** Whether an array with these keys has no holes and no properties other than its elements. */
export function isDense(keys: readonly string[], length: number): boolean {
  return keys.length === length && hasElements(keys, length);
}

/**
 * Whether an array with these keys has no holes. This relies on `Object.keys` listing indexes
 * first, in ascending order.
 */
export function hasElements(keys: readonly string[], length: number): boolean {
  return length === 0 || keys[length - 1] === `${length - 1}`;
}

const typedArray: Uint8Array = Object.getPrototypeOf(Uint8Array.prototype);

/** Returns the name of a view's built-in class. For a Buffer, that is `Uint8Array`. */
export function viewNameOf(view: ArrayBufferView): string {
  return Reflect.get(typedArray, Symbol.toStringTag, view) ?? 'DataView';
}

/**
 * Returns the bytes that a view covers. Throws if its buffer was detached, or has shrunk so that
 * the view is out of bounds.
 */
export function bytesOfView(view: ArrayBufferView): Uint8Array {
  // A detached or out-of-bounds typed array looks empty, but its methods throw.
  if (view.byteLength === 0 && types.isTypedArray(view)) typedArray.keys.call(view);
  return new Uint8Array(view.buffer, view.byteOffset, view.byteLength);
}
