/**
 * Applies `toJSON` throughout a value before the cache, the queue or an adapter stores it.
 *
 * The store rejects an object with a `toJSON`, because it holds the only copy and cannot know
 * whether the object or its JSON form is meant. A cached row or a job's data is only a copy of data
 * that is stored elsewhere, so its JSON form is the right one. Unlike a JSON round trip, this step
 * keeps the built-in types that the codec can store, such as `Date`, `URL`, `Map` and `Buffer`.
 */
import { isProxy } from 'node:util/types';
import { isRaftError, tryOrUndefined } from '../base/errors.ts';
import { isPlain } from '../base/options/fields.ts';
import { keysOfArray } from './encoding/array-keys.ts';
import { levelsMax } from './encoding/byte-reader.ts';
import { kindOf, type ObjectKind } from './encoding/kind.ts';
import { errorOf, setHidden, setProperty } from './encoding/parts.ts';
import { errorNames } from './encoding/structured-format.ts';
import { dataFieldsOf, hiddenFieldsOf } from './encoding/structured-writer.ts';
import { customToJsonOf, rejectInstance, toJsonAdvice } from './encoding/supported.ts';
import { checkValueSize, mapKey, notCloneable, type PathStep } from './encoding/value-errors.ts';
import { type Value, valueToBytes } from './value.ts';

/**
 * Returns a copy of `value` in which each object with a custom `toJSON` is replaced by the result
 * of that method. Dates, byte arrays and other objects without children are shared with the
 * original.
 *
 * Throws `RAFT_VALUE_NOT_CLONEABLE` if a `toJSON` or a getter throws, or for an instance that has
 * no `toJSON` and that the store would reject. Throws `RAFT_VALUE_TOO_LARGE` as soon
 * as the result is certain to exceed `bytesMax`.
 */
export function applyToJson(value: Value, bytesMax: number): Value {
  return new Copier(bytesMax).copyRoot(value);
}

/**
 * Encodes the result of `applyToJson` with the `balsa` codec. Most values have no `toJSON`, so the
 * copy is made only if the codec rejects the value itself.
 */
export function encodeWithToJson(value: Value, bytesMax: number): Uint8Array {
  try {
    return valueToBytes(value, bytesMax);
  } catch (error) {
    if (!isRaftError(error, 'RAFT_VALUE_NOT_CLONEABLE')) throw error;
    return valueToBytes(applyToJson(value, bytesMax), bytesMax);
  }
}

class Copier {
  readonly #bytesMax: number;
  /**
   * The copy of each object, so that cycles and shared references are preserved. Functions are
   * dropped only inside the result of a `toJSON`, so those copies are kept apart.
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

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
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
    if (!toJSON) return this.#copy(part);
    const results = this.#results.getOrInsertComputed(part, () => new Map());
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
      throw new RangeError('the data is nested more than 1,000 levels deep');
    }
    const kind = kindBehindProxy(part);
    if (kind === undefined) return part;
    // An object that still has a `toJSON` is the result of one, which has chosen its properties.
    if (!customToJsonOf(part)) rejectInstance(part, kind, toJsonAdvice);
    if (kind === 'object') return this.#copyProperties(part, {}, Object.keys(part));
    if (kind === 'array') return this.#copyArray(part as unknown[]);
    if (kind === 'map') return this.#copyMap(part);
    if (kind === 'set') return this.#copySet(part);
    if (kind === 'error' || kind === 'domException') return this.#copyError(part as Error, kind);
    return part;
  }

  #copyArray(array: unknown[]): object {
    const limit = { bytesMax: this.#bytesMax, expect: this.#checkSize };
    const keys = keysOfArray(limit, array);
    return this.#copyProperties(array, Object.assign([], { length: array.length }), keys);
  }

  #copyProperties(source: object, copy: object, keys: readonly string[]): object {
    this.#copies.set(source, copy);
    for (const key of keys) {
      this.#path.push({ parent: source, key });
      const value = this.#convert(Reflect.get(source, key), key);
      this.#path.pop();
      setProperty(copy, key, value);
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

  #copyError(error: Error, kind: 'error' | 'domException'): object {
    const { name, message, stack } = error;
    const copy =
      kind === 'error'
        ? errorOf(errorNames.includes(name) ? name : 'Error')
        : new DOMException(message, name);
    this.#copies.set(error, copy);
    const described = ['message', 'cause'].filter(
      (key) => Object.hasOwn(error, key) || Reflect.get(error, key),
    );
    for (const key of [...described, ...hiddenFieldsOf(error, kind)]) {
      setHidden(copy, key, this.#convertChild(error, key, Reflect.get(error, key)));
    }
    setHidden(copy, 'stack', stack);
    const fields = this.#resultDepth > 0 ? Object.keys(error) : dataFieldsOf(error, this.#bytesMax);
    return this.#copyProperties(error, copy, fields);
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
    checkValueSize({ byteLength, valueBytesMax: this.#bytesMax });
  };
}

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
 * track changes. Returns `undefined` for an object that the codec will reject, such as another proxy.
 */
function kindBehindProxy(object: object): ObjectKind | undefined {
  if (!isProxy(object)) return tryOrUndefined(() => kindOf(object));
  if (Array.isArray(object)) return 'array';
  return isPlain(object) ? 'object' : undefined;
}
