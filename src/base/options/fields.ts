/**
 * Tells an object with named fields from one that only seems to have none.
 *
 * An id, a `URL`, a `Map` and a promise have no enumerable properties. Read as `{}`, they would
 * stand for all defaults, or for all keys. Nothing here uses `instanceof`, which fails for objects
 * of another realm, such as Jest's.
 */
import { isNativeError } from 'node:util/types';

/** A literal, or an object without a prototype. It inherits no fields. */
export function isPlain(given: object): boolean {
  const prototype = Object.getPrototypeOf(given);
  if (isRoot(prototype)) return true;
  // Parsers of query strings put an empty object in between.
  return Reflect.ownKeys(prototype).length === 0 && isPlain(prototype);
}

/** Whether it can be read as an object with some of these fields, or with none. */
export function isRecord(given: unknown, names: readonly string[] = []): given is object {
  if (typeof given !== 'object' || given === null) return false;
  if (isPlain(given)) return true;
  // The `size` of a set and the `name` of an error are no options.
  if (Symbol.iterator in given || 'then' in given || isNativeError(given)) return false;
  if (Object.keys(given).length > 0 || names.some((name) => name in given)) return true;
  return !isValueObject(given) && fieldNames(given).length === 0;
}

const conversions = ['toString', 'valueOf', 'toJSON', Symbol.toPrimitive, Symbol.toStringTag];

/** Whether it stands for one thing, as an id or a date does. */
export function isValueObject(given: object): boolean {
  return chainOf(given).some((level) => conversions.some((name) => Object.hasOwn(level, name)));
}

/** Its properties and getters, also inherited ones, but no methods. */
export function fieldNames(given: object): string[] {
  return chainOf(given).flatMap((level) => {
    const properties = Object.entries(Object.getOwnPropertyDescriptors(level));
    return properties.flatMap(([name, { value }]) => (typeof value === 'function' ? [] : name));
  });
}

/** As `{ ...given }`, but these fields are kept even if they are inherited. */
export function copyFields(given: object, names: readonly string[]): Record<string, unknown> {
  const copy: Record<string, unknown> = { ...given };
  for (const name of names) {
    if (name in given && !Object.hasOwn(copy, name)) copy[name] = Reflect.get(given, name);
  }
  return copy;
}

/** The object and its prototypes, without `Object.prototype`. */
function chainOf(given: object): object[] {
  const prototype = Object.getPrototypeOf(given);
  return isRoot(prototype) ? [given] : [given, ...chainOf(prototype)];
}

function isRoot(prototype: object | null): boolean {
  if (prototype === Object.prototype || prototype === null) return true;
  return Object.getPrototypeOf(prototype) === null && Object.hasOwn(prototype, 'isPrototypeOf');
}
