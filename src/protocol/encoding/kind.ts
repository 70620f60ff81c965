/**
 * What an object is. The answer does not depend on its realm, so it also holds under Jest, and a
 * subclass or another prototype does not change it.
 */
import * as types from 'node:util/types';
import { Pattern } from './parts.js';
import { platformClassOf } from './platform.js';

export type ObjectKind =
  /** It is stored as its own enumerable properties: a plain object, or an instance of a class. */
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
  | 'boxed';

const tagOf = Object.prototype.toString;

/** Throws, with the reason, for an object that cannot be stored. */
export function kindOf(value: object): ObjectKind {
  if (types.isProxy(value)) throw new TypeError('a Proxy cannot be copied');
  if (Array.isArray(value)) return 'array';
  const prototype = Object.getPrototypeOf(value);
  const tag = tagOf.call(value);
  // Each question to `types` is a call into C++, and most objects need none.
  if (prototype === Object.prototype && tag === '[object Object]' && hasKey(value)) return 'object';
  if (ArrayBuffer.isView(value)) return 'view';
  if (types.isDate(value)) return 'date';
  if (types.isMap(value)) return 'map';
  if (types.isSet(value)) return 'set';
  // From Node.js 22 on it is also a native error, but one without a message of its own.
  if (tag === '[object DOMException]') return 'domException';
  if (types.isNativeError(value)) return 'error';
  if (types.isRegExp(value) || prototype === Pattern.prototype) return 'regExp';
  if (types.isArrayBuffer(value)) return 'buffer';
  if (types.isBoxedPrimitive(value) && !types.isSymbolObject(value)) return 'boxed';
  const name = platformClassOf(prototype) ?? (isExotic(value) ? tag.slice(8, -1) : undefined);
  if (name !== undefined) throw new TypeError(`a ${name} has hidden state and cannot be cloned`);
  return 'object';
}

function hasKey(value: object): boolean {
  for (const _ in value) return true;
  return false;
}

const { isRawJSON } = JSON as { isRawJSON?: (value: unknown) => boolean };

/** Their prototype does not tell what they are. */
function isExotic(value: object): boolean {
  return (
    types.isArgumentsObject(value) ||
    types.isModuleNamespaceObject(value) ||
    // Deno lacks it.
    types.isExternal?.(value) ||
    isRawJSON?.(value) === true
  );
}

/** Whether an array with these keys has every element, and no other property. */
export function isDense(keys: readonly string[], length: number): boolean {
  return keys.length === length && hasElements(keys, length);
}

/** Whether an array with these keys has no hole. Indexes come first, and in ascending order. */
export function hasElements(keys: readonly string[], length: number): boolean {
  return length === 0 || keys[length - 1] === `${length - 1}`;
}

const typedArray: Uint8Array = Object.getPrototypeOf(Uint8Array.prototype);

/** The name of the built-in class of a view. That of a Buffer is `Uint8Array`. */
export function viewNameOf(view: ArrayBufferView): string {
  return Reflect.get(typedArray, Symbol.toStringTag, view) ?? 'DataView';
}

/** The bytes that a view shows. Throws if its buffer was transferred, or has shrunk below it. */
export function bytesOfView(view: ArrayBufferView): Uint8Array {
  // Such a typed array looks empty, but its methods throw.
  if (view.byteLength === 0 && types.isTypedArray(view)) typedArray.keys.call(view);
  return new Uint8Array(view.buffer, view.byteOffset, view.byteLength);
}
