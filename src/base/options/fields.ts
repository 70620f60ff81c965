/**
 * Decides whether a value can be read as a record of named fields, such as an options object or a
 * key range.
 *
 * An id object, a `URL`, a `Map` or a promise has no enumerable properties. If one is passed by
 * mistake and read as `{}`, it would silently mean "all defaults" or "all keys", so validation must
 * recognize it. Nothing here uses `instanceof`, which fails for objects from another realm, such as
 * Jest's.
 */

/** Whether `given` is an object literal or has no prototype, and so inherits no fields. */
export function isPlain(given: object): boolean {
  const prototype = Object.getPrototypeOf(given);
  if (isRoot(prototype)) return true;
  // Query string parsers insert an empty object into the prototype chain.
  return Reflect.ownKeys(prototype).length === 0 && isPlain(prototype);
}

/**
 * Whether `given` can be read as a record, possibly an empty one. `names` lists the expected
 * fields, which may be inherited. Iterables, promises and errors are not records.
 */
export function isRecord(given: unknown, names: readonly string[] = []): given is object {
  if (typeof given !== 'object' || given === null) return false;
  if (isPlain(given)) return true;
  // The `size` of a set or the `name` of an error must not be mistaken for an option.
  if (Symbol.iterator in given || 'then' in given || Error.isError(given)) return false;
  if (Object.keys(given).length > 0 || names.some((name) => name in given)) return true;
  return !isValueObject(given) && fieldNames(given).length === 0;
}

const conversions = ['toString', 'valueOf', 'toJSON', Symbol.toPrimitive, Symbol.toStringTag];

/**
 * Whether an object represents a single value, like an id or a date. Such objects define a
 * conversion such as `toString` or `toJSON`.
 */
export function isValueObject(given: object): boolean {
  return chainOf(given).some((level) => conversions.some((name) => Object.hasOwn(level, name)));
}

/**
 * Returns the names of an object's properties and getters, including inherited ones but not
 * methods.
 */
export function fieldNames(given: object): string[] {
  return chainOf(given).flatMap((level) => {
    const properties = Object.entries(Object.getOwnPropertyDescriptors(level));
    return properties.flatMap(([name, { value }]) => (typeof value === 'function' ? [] : name));
  });
}

/** Like `{ ...given }`, but also copies the fields in `names` if they are inherited. */
export function copyFields(given: object, names: readonly string[]): Record<string, unknown> {
  const copy: Record<string, unknown> = { ...given };
  for (const name of names) {
    if (name in given && !Object.hasOwn(copy, name)) copy[name] = Reflect.get(given, name);
  }
  return copy;
}

/** Returns the object and its prototype chain, excluding `Object.prototype`. */
function chainOf(given: object): object[] {
  const prototype = Object.getPrototypeOf(given);
  return isRoot(prototype) ? [given] : [given, ...chainOf(prototype)];
}

function isRoot(prototype: object | null): boolean {
  if (prototype === Object.prototype || prototype === null) return true;
  return Object.getPrototypeOf(prototype) === null && Object.hasOwn(prototype, 'isPrototypeOf');
}
