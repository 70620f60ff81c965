/**
 * A length-limited `util.inspect`, for showing arbitrary user values in error messages and reports
 * at a bounded cost.
 *
 * `inspect` cannot be interrupted, and it prints a shared object once for every path that leads to
 * it, so a small value can produce enormous output. `inspectText` therefore first walks the value
 * in the same order as `inspect`, adding up a lower bound for the length of each part. If the total
 * exceeds the limit, `inspect` receives a copy that is cut off at that point. Otherwise it receives
 * the original value.
 */
import { type InspectOptions, inspect } from 'node:util';
import * as types from 'node:util/types';
import { emptyLike, isError, sized, summary, temporalSummary } from './placeholders.ts';
import { digitsExceededBy, shortened } from './text-buffer.ts';

export interface InspectLimits
  extends Pick<InspectOptions, 'breakLength' | 'compact' | 'customInspect'> {
  readonly lengthMax: number;
  readonly depth: number;
  readonly maxArrayLength: number;
  readonly maxStringLength: number;
}

/**
 * Returns the first `lengthMax` characters of `util.inspect(value)`. Does not invoke getters.
 * Proxies and objects with a custom `inspect` function are passed to `inspect` unchanged. A
 * `Temporal` value is shown with its text, which `inspect` leaves out.
 */
export function inspectText(value: unknown, limits: InspectLimits): string {
  const { lengthMax, ...options } = limits;
  const walk = new Walk(limits);
  const copy = walk.part(value, 0);
  return shortened(inspect(walk.hasCut ? copy : value, options), lengthMax);
}

type Key = string | symbol;

interface Keys {
  /** The indexes of an array's elements. */
  readonly indexes: readonly string[];
  /** The keys that `inspect` prints after the elements or entries. */
  readonly names: readonly Key[];
}

/**
 * An object beyond the depth limit is replaced if it has more keys than this, because `inspect`
 * enumerates the keys even when it prints only `[Object]`.
 */
const hiddenKeysMax = 100;
/** The keys of longer arrays are not enumerated, because that creates a string for every index. */
const listedLengthMax = 2 ** 16;
/**
 * The maximum number of stack lines kept for an error with a cause. `inspect` compares every line
 * of the error's stack with every line of the cause's stack.
 */
const stackLinesMax = 1_000;

/**
 * Traverses a value in the order that `inspect` would, and builds a copy that ends where the length
 * limit is reached.
 */
class Walk {
  /** Whether anything has been left out of the copy. */
  hasCut = false;
  readonly #limits: InspectLimits;
  #lengthLeft: number;
  /** Maps each ancestor of the current value to its copy. Used to handle cycles. */
  readonly #ancestors = new Map<object, object>();
  readonly #keys = new Map<object, Keys>();
  /**
   * The number of substitutions so far. If it is unchanged after visiting an object, the original
   * can be used.
   */
  #changes = 0;

  constructor(limits: InspectLimits) {
    this.#limits = limits;
    this.#lengthLeft = limits.lengthMax;
  }

  /**
   * Visits a value. Returns the value itself, or a copy if something inside it had to be left out.
   */
  part(value: unknown, level: number): unknown {
    this.#lengthLeft -= 1;
    if (typeof value !== 'object' || value === null) return this.#primitive(value);
    if (types.isProxy(value)) return value;
    if (this.#limits.customInspect !== false && inspect.custom in value) return value;
    const temporal = temporalSummary(value);
    if (temporal) return this.#cut(temporal);
    const outer = this.#ancestors.get(value);
    if (outer) {
      this.#changes += 1;
      return outer;
    }
    const copy = emptyLike(value);
    if (copy === undefined) return this.#leaf(value, level);
    const changes = this.#changes;
    this.#ancestors.set(value, copy);
    const filled = this.#fill(copy, value, level);
    this.#ancestors.delete(value);
    return this.#changes === changes ? value : filled;
  }

  #primitive(value: unknown): unknown {
    const { lengthMax, maxStringLength } = this.#limits;
    if (typeof value === 'string') this.#lengthLeft -= Math.min(value.length, maxStringLength);
    if (typeof value !== 'bigint') return value;
    const digitsMin = digitsExceededBy(value, lengthMax);
    this.#lengthLeft -= (digitsMin ? 'BigInt' : value.toString(16)).length;
    return digitsMin ? this.#cut(summary('BigInt', { digitsMin })) : value;
  }

  /** Visits an object that contains no other values, such as a date or a typed array. */
  #leaf(value: object, level: number): unknown {
    const { depth, maxArrayLength, maxStringLength } = this.#limits;
    if (types.isRegExp(value)) this.#lengthLeft -= value.source.length;
    if (level <= depth && (types.isTypedArray(value) || types.isAnyArrayBuffer(value))) {
      const count = types.isTypedArray(value) ? value.length : value.byteLength;
      this.#lengthLeft -= Math.min(count, maxArrayLength);
    }
    if (types.isDataView(value) && level < depth) this.part(value.buffer, level + 1);
    if (!types.isBoxedPrimitive(value)) return value;
    const primitive = value.valueOf();
    const shown = this.#primitive(primitive);
    if (typeof shown === 'object') return shown;
    // `inspect` creates a key for every character of a boxed string.
    const isLong = typeof primitive === 'string' && primitive.length > maxStringLength;
    return isLong ? this.#cut(Object(`${primitive.slice(0, maxStringLength - 1)}…`)) : value;
  }

  #fill(copy: object, value: object, level: number): object {
    // The named properties of a long array are left out.
    const isLong = Array.isArray(value) && value.length > listedLengthMax;
    const keys = isLong ? this.#cut([]) : this.#keysOf(value).names;
    const isHidden = level > this.#limits.depth;
    if (isError(value) && (!isHidden || keys.length === 0)) this.#stack(copy, value);
    if (isHidden) {
      return keys.length > hiddenKeysMax ? this.#cut(Object.assign(copy, { more: true })) : copy;
    }
    const changes = this.#changes;
    if (Array.isArray(value)) this.#elements(copy, value, level);
    if (types.isMap(value) || types.isSet(value)) this.#entries(copy, value, level);
    for (const key of keys) {
      if (this.#isFull()) break;
      this.#lengthLeft -= String(key).length;
      this.#property(copy, value, key, level);
    }
    const hasSize = types.isMap(value) || types.isSet(value);
    return hasSize && this.#changes > changes ? sized(copy as Set<unknown>, value.size) : copy;
  }

  #elements(copy: object, array: readonly unknown[], level: number): void {
    let indexes: readonly string[] | undefined;
    let left = this.#limits.maxArrayLength;
    let count = 0;
    for (let next = 0; next < array.length && left > 0 && !this.#isFull(); left -= 1) {
      if (Object.hasOwn(array, next)) {
        this.#property(copy, array, `${next}`, level);
        [next, count] = [next + 1, count + 1];
      } else {
        // A run of holes counts as one item.
        indexes ??= this.#keysOf(array).indexes;
        next = Math.max(next + 1, Number(indexes[count] ?? array.length));
      }
    }
    if (indexes === undefined || indexes.length <= count) return;
    // Use the copy, or `inspect` would enumerate the indexes again wherever this array occurs. The
    // next element is set in order to end a run of holes.
    Reflect.set(this.#cut(copy), indexes[count] as string, undefined);
  }

  #entries(copy: object, from: Map<unknown, unknown> | Set<unknown>, level: number): void {
    let left = this.#limits.maxArrayLength;
    const isMap = types.isMap(from);
    for (const [key, value] of (isMap ? Map : Set).prototype.entries.call(from)) {
      if (left === 0 || this.#isFull()) break;
      left -= 1;
      const shown = this.part(key, level + 1);
      if (isMap) Map.prototype.set.call(copy, shown, this.part(value, level + 1));
      else Set.prototype.add.call(copy, shown);
    }
  }

  #property(copy: object, from: object, key: Key, level: number): void {
    const field = { ...Object.getOwnPropertyDescriptor(from, key), configurable: true };
    if ('value' in field) field.value = this.part(field.value, level + 1);
    Object.defineProperty(copy, typeof key === 'string' ? this.#text(key) : key, field);
  }

  #stack(copy: object, error: Error): void {
    for (const key of ['name', 'message', 'stack'] as const) {
      const given: unknown = error[key];
      const value = typeof given === 'string' ? this.#text(given) : undefined;
      Object.defineProperty(copy, key, { value, configurable: true });
    }
    const { stack, message = '' } = copy as Error;
    const lines = stack?.split('\n', stackLinesMax + 1) ?? [];
    if (lines.length > stackLinesMax && 'cause' in error) {
      Object.defineProperty(this.#cut(copy), 'stack', { value: `${lines.join('\n')}…` });
    }
    // `inspect` omits the stack frames that an error shares with its cause, so count only the first
    // line.
    this.#lengthLeft -= 'cause' in error ? (lines[0]?.length ?? 0) : (stack ?? message).length;
  }

  #text(text: string): string {
    const { lengthMax } = this.#limits;
    return text.length > lengthMax ? this.#cut(text.slice(0, lengthMax + 1)) : text;
  }

  /**
   * Returns an object's keys. They are cached, because the same object may be reached many times.
   */
  #keysOf(value: object): Keys {
    return this.#keys.getOrInsertComputed(value, keysOf);
  }

  #isFull(): boolean {
    return this.#lengthLeft < 0 && this.#cut(true);
  }

  #cut<T>(rest: T): T {
    this.hasCut = true;
    this.#changes += 1;
    return rest;
  }
}

function keysOf(value: object): Keys {
  const isShown = (key: Key): boolean => Object.prototype.propertyIsEnumerable.call(value, key);
  const own = Object.keys(value);
  // `Object.keys` returns array indexes first.
  const isIndex = (key: string): boolean => key === `${Number(key) >>> 0}` && key !== '4294967295';
  const indexes = own.splice(0, Array.isArray(value) ? own.findLastIndex(isIndex) + 1 : 0);
  const ofError = isError(value) ? ['cause', 'errors'] : [];
  const hidden = ofError.filter((key) => Object.hasOwn(value, key) && !isShown(key));
  const symbols = Object.getOwnPropertySymbols(value).filter(isShown);
  return { indexes, names: [...own, ...symbols, ...hidden] };
}
