/**
 * Builds the substitute objects that the length-limited `util.inspect` (`inspect-text.ts`) prints
 * in place of values that are too large. A substitute looks like the original when printed, but has
 * fewer contents.
 */
import * as types from 'node:util/types';

/**
 * The largest Map or Set that is copied. To display the right size, a copy needs as many entries as
 * the original, so larger ones are summarized instead.
 */
const copiedSizeMax = 2 ** 17;

/**
 * Tests for the kinds of objects whose printed form comes from internal state rather than
 * properties.
 */
const leafKinds: readonly ((value: object) => boolean)[] = [
  ...[ArrayBuffer.isView, types.isAnyArrayBuffer, types.isBoxedPrimitive, types.isDate],
  ...[types.isRegExp, types.isPromise, types.isWeakMap, types.isWeakSet, types.isMapIterator],
  ...[types.isSetIterator, types.isModuleNamespaceObject, types.isArgumentsObject],
];

/** Whether a value is an error. `instanceof` finds those that no `Error` constructor has made. */
export function isError(value: object): value is Error {
  return Error.isError(value) || value instanceof Error;
}

/**
 * Returns an empty object of the same class, or `undefined` if this kind of object cannot be
 * copied.
 */
export function emptyLike(value: object): object | undefined {
  if (leafKinds.some((isKind) => isKind(value))) return undefined;
  const copy = Object.setPrototypeOf(emptyOfKind(value), Object.getPrototypeOf(value));
  // Copy the tag's value, because the class's getter may rely on private fields that the copy
  // lacks.
  const tag = { value: Reflect.get(value, Symbol.toStringTag), configurable: true };
  return tag.value === undefined ? copy : Object.defineProperty(copy, Symbol.toStringTag, tag);
}

function emptyOfKind(value: object): object {
  if (types.isMap(value)) return new Map();
  if (types.isSet(value)) return new Set();
  if (!Array.isArray(value)) return isError(value) ? new Error('a copy') : {};
  const array: unknown[] = [];
  // This length makes V8 switch the array to a hash table, in which holes use no memory.
  array.length = 2 ** 32 - 1;
  array.length = value.length;
  return array;
}

/**
 * Pads a truncated Map or Set with dummy entries until it has the original `size`. The dummies come
 * after all displayed entries.
 */
export function sized(copy: Map<unknown, unknown> | Set<unknown>, size: number): object {
  const isMap = types.isMap(copy);
  if (size > copiedSizeMax) return summary(isMap ? 'Map' : 'Set', { size });
  for (let key = 0; copy.size < size; key += 1) {
    if (!isMap) Set.prototype.add.call(copy, key);
    else if (!copy.has(key)) Map.prototype.set.call(copy, key, key);
  }
  return copy;
}

/**
 * Creates an object that `inspect` prints with the given class name and fields, such as
 * `Map { size: 1000000 }`.
 */
export function summary(name: string, fields: object): object {
  const Named = Object.defineProperty(class {}, 'name', { value: name });
  return Object.assign(new Named(), fields);
}

/** Returns an object that shows a `Temporal` value, or `undefined` for any other object. */
export function temporalSummary(value: object): object | undefined {
  const prototype = Object.getPrototypeOf(value);
  const name = prototype && Object.getOwnPropertyDescriptor(prototype, Symbol.toStringTag)?.value;
  if (typeof name !== 'string' || !name.startsWith('Temporal.')) return undefined;
  try {
    return summary(name, { text: String(value) });
  } catch {
    // The object only has the prototype of such a value.
    return undefined;
  }
}
