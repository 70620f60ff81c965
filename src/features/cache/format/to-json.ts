/**
 * Applies `toJSON` throughout a value before the value is cached.
 *
 * The codec stores an object's own fields and drops its class. Without this step, a cached ORM row
 * would expose the fields that its `toJSON` hides. Unlike a JSON round trip, this step keeps the
 * built-in types that the codec can store, such as `Date`, `Map` and `bigint`.
 */
import { isDate, isProxy } from 'node:util/types';
import type { Value } from '../../../api/store.js';
import { isRaftError, tryOrUndefined } from '../../../base/errors.js';
import { keysOfArray } from '../../../protocol/encoding/array-keys.js';
import { levelsMax } from '../../../protocol/encoding/byte-reader.js';
import { kindOf, type ObjectKind } from '../../../protocol/encoding/kind.js';
import {
  checkValueSize,
  mapKey,
  notCloneable,
  type PathStep,
} from '../../../protocol/encoding/value-errors.js';

export interface ToJsonOptions {
  /** The size limit of the encoded value. */
  readonly bytesMax: number;
  /** Called with the class name of each instance that has no `toJSON` and loses its class. */
  readonly onClassLost: (name: string) => void;
}

type ToJson = (this: object, key: string) => unknown;

const preservedClassNames =
  /^(?:Object|Map|Set|Date|RegExp|Number|String|Boolean|BigInt|DataView|ArrayBuffer|(?:\w+\d(?:Clamped)?)?Array|(?:Eval|Range|Reference|Syntax|Type|URI)?Error)$/;

/** The codec preserves these types, so a `toJSON` on their prototypes is not applied. */
const builtInPrototypes: readonly object[] = [Date, Buffer, Array, Map, Set, RegExp, Error].map(
  ({ prototype }) => prototype,
);

/**
 * Returns a copy of `value` in which each object with a custom `toJSON` is replaced by the result
 * of that method. Dates, byte arrays and other objects without children are shared with the
 * original.
 *
 * Throws `RAFT_VALUE_NOT_CLONEABLE` if a `toJSON` or a getter throws, and `RAFT_VALUE_TOO_LARGE` as
 * soon as the result is certain to exceed `bytesMax`.
 */
export function applyToJson(value: Value, options: ToJsonOptions): Value {
  return new Copier(options).copyRoot(value);
}

/** Returns the `toJSON` method of an object, unless the codec's copy serializes the same way. */
export function customToJsonOf(object: object): ToJson | undefined {
  const { toJSON } = object as { toJSON?: ToJson };
  if (typeof toJSON !== 'function') return undefined;
  // A date may come from another realm, or its subclass may only override `toISOString`.
  if (isDate(object) && Object.getPrototypeOf(object) !== Date.prototype) {
    const plainDate = new Date(Date.prototype.getTime.call(object));
    return toJSON.call(object, '') === plainDate.toJSON() ? undefined : toJSON;
  }
  return builtInPrototypes.some((one) => Reflect.get(one, 'toJSON') === toJSON)
    ? undefined
    : toJSON;
}

class Copier {
  readonly #options: ToJsonOptions;
  /**
   * The copy of each object, so that cycles and shared references are preserved. Buffers and errors
   * are copied differently inside the result of a `toJSON`, so those copies are kept apart.
   */
  readonly #plainCopies = new Map<object, unknown>();
  readonly #resultCopies = new Map<object, unknown>();
  /** The results of `toJSON`, by object and by the key that was passed to the method. */
  readonly #results = new Map<object, Map<string, unknown>>();
  /** The path to the part that is being copied, for error messages. */
  readonly #path: PathStep[] = [];
  #partCount = 0;
  /** The number of `toJSON` results that enclose the current part. */
  #resultDepth = 0;

  constructor(options: ToJsonOptions) {
    this.#options = options;
  }

  copyRoot(value: Value): Value {
    try {
      return this.#convert(value, '');
    } catch (cause) {
      throw isRaftError(cause, 'RAFT_VALUE_TOO_LARGE') ? cause : notCloneable(cause, this.#path);
    }
  }

  get #copies(): Map<object, unknown> {
    return this.#resultDepth > 0 ? this.#resultCopies : this.#plainCopies;
  }

  /**
   * Like `JSON.stringify`, this applies `toJSON` to the children of a result, but not to the
   * result.
   */
  #convert(part: unknown, key: string): unknown {
    this.#partCount += 1;
    this.#checkSize(0);
    const toJSON = isObject(part) && customToJsonOf(part);
    // The codec turns a nested `Buffer` into a `Uint8Array`, which has a different JSON form.
    // Applications rely on that in plain data, but the result of a `toJSON` must keep its JSON
    // form.
    if (!toJSON && this.#resultDepth > 0 && Buffer.isBuffer(part)) {
      this.#partCount += part.length;
      this.#checkSize(0);
      return part.toJSON();
    }
    if (!toJSON) return this.#copy(part);
    const results = this.#results.get(part) ?? new Map<string, unknown>();
    this.#results.set(part, results);
    if (!results.has(key)) results.set(key, toJSON.call(part, key));
    this.#resultDepth += 1;
    const copy = this.#copy(results.get(key));
    this.#resultDepth -= 1;
    return copy;
  }

  #copy(part: unknown): unknown {
    if (!isObject(part)) {
      // JSON omits these, so a `toJSON` may leave them in its result. Elsewhere the codec rejects
      // them.
      const isOmitted = typeof part === 'function' || typeof part === 'symbol';
      return isOmitted && this.#resultDepth > 0 ? undefined : part;
    }
    if (this.#copies.has(part)) return this.#copies.get(part);
    if (this.#path.length === levelsMax) {
      this.#path.length = 0;
      throw new RangeError('it is nested more than 1,000 levels deep');
    }
    const kind = kindBehindProxy(part);
    if (kind === undefined) return part;
    const className = String(Object.getPrototypeOf(part)?.constructor?.name ?? 'Object');
    // The codec drops the properties that were added to an error, although JSON includes them.
    const hasErrorFields = kind === 'error' && Object.keys(part).length > 0;
    if (hasErrorFields || !preservedClassNames.test(className))
      this.#options.onClassLost(className);
    if (kind === 'object' || (hasErrorFields && this.#resultDepth > 0))
      return this.#copyProperties(part, {}, Object.keys(part));
    if (kind === 'array') return this.#copyArray(part as unknown[]);
    if (kind === 'map') return this.#copyMap(part);
    if (kind === 'set') return this.#copySet(part);
    if (kind === 'error' || kind === 'domException') return this.#copyError(part as Error, kind);
    return part;
  }

  #copyArray(array: unknown[]): object {
    const limit = { bytesMax: this.#options.bytesMax, expect: this.#checkSize };
    const keys = keysOfArray(limit, array);
    return this.#copyProperties(array, Object.assign([], { length: array.length }), keys);
  }

  #copyProperties(source: object, copy: object, keys: readonly string[]): object {
    this.#copies.set(source, copy);
    for (const key of keys) {
      this.#path.push({ parent: source, key });
      const value = this.#convert(Reflect.get(source, key), key);
      this.#path.pop();
      // An assignment to `__proto__` would change the prototype.
      if (key !== '__proto__') (copy as Record<string, unknown>)[key] = value;
      else Object.defineProperty(copy, key, { value, ...ordinaryProperty });
    }
    return copy;
  }

  #copyMap(map: object): object {
    const copy = new Map<unknown, unknown>();
    this.#copies.set(map, copy);
    for (const [key, value] of Map.prototype.entries.call(map)) {
      const newKey = distinctIn(copy, this.#convertChild(map, mapKey, key));
      copy.set(newKey, this.#convertChild(map, key, value));
    }
    return copy;
  }

  #copySet(set: object): object {
    const copy = new Set<unknown>();
    this.#copies.set(set, copy);
    for (const member of Set.prototype.values.call(set)) {
      copy.add(distinctIn(copy, this.#convertChild(set, undefined, member)));
    }
    return copy;
  }

  /** The only child of an error that the codec stores is its `cause`. */
  #copyError(error: Error, kind: 'error' | 'domException'): object {
    const cause: unknown = Object.getOwnPropertyDescriptor(error, 'cause')?.value;
    if (!isObject(cause)) return error;
    const { name, message, stack } = error;
    const copy =
      kind === 'error'
        ? Object.assign(new Error(message), { name })
        : new DOMException(message, name);
    this.#copies.set(error, copy);
    return Object.assign(copy, { stack, cause: this.#convertChild(error, 'cause', cause) });
  }

  #convertChild(parent: object, key: unknown, child: unknown): unknown {
    this.#path.push({ parent, key });
    const copy = this.#convert(child, typeof key === 'string' ? key : '');
    this.#path.pop();
    return copy;
  }

  /** Throws if the parts so far, at one byte each, and `moreBytes` exceed the size limit. */
  readonly #checkSize = (moreBytes: number): void => {
    const byteLength = this.#partCount + moreBytes;
    checkValueSize({ byteLength, valueBytesMax: this.#options.bytesMax });
  };
}

const ordinaryProperty = { enumerable: true, writable: true, configurable: true } as const;

/**
 * Two objects can have the same `toJSON` result, such as two dates for one instant. Wrapping the
 * second result in an object keeps it from replacing the first in a `Map` or `Set`.
 */
function distinctIn(collection: Map<unknown, unknown> | Set<unknown>, key: unknown): unknown {
  return collection.has(key) ? Object(key) : key;
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null;
}

/**
 * Treats a proxy for an array or a plain object as its target, because ORMs use such proxies to
 * track changes. Returns `undefined` for an object that the codec will reject, such as a `Promise`.
 */
function kindBehindProxy(object: object): ObjectKind | undefined {
  if (!isProxy(object)) return tryOrUndefined(() => kindOf(object));
  if (Array.isArray(object)) return 'array';
  return Object.getPrototypeOf(object) === Object.prototype ? 'object' : undefined;
}
