/** Objects that `util.inspect` prints in the place of others. */
import * as types from 'node:util/types';

/** The copy of a Map or a Set needs as many entries as the original, to show its size. */
const copiedSizeMax = 2 ** 17;

/** Their text does not come from their properties. */
const leafKinds: readonly ((value: object) => boolean)[] = [
  ...[ArrayBuffer.isView, types.isAnyArrayBuffer, types.isBoxedPrimitive, types.isDate],
  ...[types.isRegExp, types.isPromise, types.isWeakMap, types.isWeakSet, types.isMapIterator],
  ...[types.isSetIterator, types.isModuleNamespaceObject, types.isArgumentsObject],
];

/** A `DOMException` of Node.js 20 is no native error. */
export function isError(value: object): value is Error {
  return types.isNativeError(value) || value instanceof Error;
}

/** An object of the same class without its parts. `undefined` for a kind that cannot be copied. */
export function emptyLike(value: object): object | undefined {
  if (leafKinds.some((isKind) => isKind(value))) return undefined;
  const copy = Object.setPrototypeOf(emptyOfKind(value), Object.getPrototypeOf(value));
  // A getter of the class may need private fields.
  const tag = { value: Reflect.get(value, Symbol.toStringTag), configurable: true };
  return tag.value === undefined ? copy : Object.defineProperty(copy, Symbol.toStringTag, tag);
}

function emptyOfKind(value: object): object {
  if (types.isMap(value)) return new Map();
  if (types.isSet(value)) return new Set();
  if (!Array.isArray(value)) return isError(value) ? new Error('a copy') : {};
  const array: unknown[] = [];
  // With this length V8 changes to a hash table, where holes take no memory.
  array.length = 2 ** 32 - 1;
  array.length = value.length;
  return array;
}

/** Adds entries to a copy until it has the size. They come after all that is shown. */
export function sized(copy: Map<unknown, unknown> | Set<unknown>, size: number): object {
  const isMap = types.isMap(copy);
  if (size > copiedSizeMax) return summary(isMap ? 'Map' : 'Set', { size });
  for (let key = 0; copy.size < size; key += 1) {
    if (!isMap) Set.prototype.add.call(copy, key);
    else if (!copy.has(key)) Map.prototype.set.call(copy, key, key);
  }
  return copy;
}

/** It is printed as `Map { size: 1000000 }`. */
export function summary(name: string, fields: object): object {
  const Named = Object.defineProperty(class {}, 'name', { value: name });
  return Object.assign(new Named(), fields);
}
