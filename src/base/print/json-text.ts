/**
 * A length-limited `JSON.stringify`, for showing arbitrary user values in recordings and reports.
 * Serialization stops as soon as the limit is reached, so a huge value costs little.
 */
import { isBoxedPrimitive, isTypedArray } from 'node:util/types';
import { boundedText, digitsOf, type Write } from './text-buffer.ts';

export interface JsonLimits {
  readonly lengthMax: number;
  /** Whether to print a BigInt as a number. Default: throw, as `JSON.stringify` does. */
  readonly hasBigInts?: boolean;
}

/**
 * Returns the first `lengthMax` characters of a value's JSON, with an ellipsis if it is longer.
 * Returns `undefined` for a value that JSON omits. Throws if the printed part contains a cycle.
 */
export function jsonText(value: unknown, limits: JsonLimits): string | undefined {
  const json = jsonOf(value, '');
  if (isLeftOut(json)) return undefined;
  return boundedText(limits.lengthMax, (write) => new JsonPrinter(write, limits).print(json));
}

class JsonPrinter {
  readonly #write: Write;
  readonly #limits: JsonLimits;
  readonly #ancestors = new Set<object>();
  /**
   * Caches the printable keys of each object. An object may be reached repeatedly, and many of its
   * properties may produce no output.
   */
  readonly #names = new Map<object, string[]>();

  constructor(write: Write, limits: JsonLimits) {
    this.#write = write;
    this.#limits = limits;
  }

  print(json: unknown): void {
    const { lengthMax, hasBigInts } = this.#limits;
    if (typeof json === 'bigint' && hasBigInts) this.#write(digitsOf(json, lengthMax));
    else if (typeof json === 'string') this.#write(JSON.stringify(json.slice(0, lengthMax + 1)));
    else if (typeof json !== 'object' || json === null) this.#write(JSON.stringify(json) ?? 'null');
    else {
      if (this.#ancestors.has(json))
        throw new TypeError('Cannot convert a circular structure to JSON.');
      this.#ancestors.add(json);
      if (Array.isArray(json)) this.#elements(json);
      else this.#properties(json as Record<string, unknown>);
      this.#ancestors.delete(json);
    }
  }

  #elements(array: readonly unknown[]): void {
    this.#write('[');
    for (let at = 0; at < array.length; at += 1) {
      if (at > 0) this.#write(',');
      this.print(jsonOf(array[at], `${at}`));
    }
    this.#write(']');
  }

  #properties(object: Record<string, unknown>): void {
    let comma = '';
    this.#write('{');
    for (const key of isTypedArray(object) ? object.keys() : this.#namesOf(object)) {
      const json = jsonOf(object[key], `${key}`);
      if (isLeftOut(json)) continue;
      this.#write(comma);
      this.print(`${key}`);
      this.#write(':');
      this.print(json);
      comma = ',';
    }
    this.#write('}');
  }

  #namesOf(object: Record<string, unknown>): string[] {
    return this.#names.getOrInsertComputed(object, () =>
      Object.keys(object).filter((name) => !isLeftOut(object[name])),
    );
  }
}

function jsonOf(value: unknown, key: string): unknown {
  if (typeof value !== 'object' || value === null) return value;
  const { toJSON } = value as { toJSON?: unknown };
  const json: unknown = typeof toJSON === 'function' ? toJSON.call(value, key) : value;
  return isBoxedPrimitive(json) ? Object(json).valueOf() : json;
}

function isLeftOut(json: unknown): boolean {
  return json === undefined || typeof json === 'function' || typeof json === 'symbol';
}
