/**
 * Functions with which the value decoders construct objects, arrays, errors and typed arrays from
 * decoded data. The data may be corrupt, so they throw if it has the wrong type or names an unknown
 * class.
 */
import { viewNames } from './structured-format.ts';

/**
 * A regular expression as uncompiled text. It is used to re-encode a stored value on any Node.js
 * version, because a newer version accepts patterns that an older one rejects.
 */
export class Pattern {
  readonly source: string;
  readonly flags: string;

  constructor(source: string, flags: string) {
    this.source = source;
    this.flags = flags;
  }
}

/**
 * Creates an own property. This never invokes a setter, such as that of `__proto__`, and works even
 * if the prototypes are frozen.
 */
export function setProperty(object: object, key: string | number, value: unknown): void {
  if (!(key in object)) (object as Record<string, unknown>)[key] = value;
  else Object.defineProperty(object, key, { ...hidden, enumerable: true, value });
}

/** Sets a property that is not enumerable, such as the `cause` of an error. */
export function setHidden(object: object, key: string | number, value: unknown): void {
  Object.defineProperty(object, key, { ...hidden, value });
}

const hidden = { writable: true, enumerable: false, configurable: true };

export function asKey(key: unknown): string | number {
  return typeof key === 'number' ? key : asString(key);
}

export function asString(part: unknown): string {
  if (typeof part === 'string') return part;
  throw new Error(`the value has an item of type ${typeof part} where a string is required`);
}

/** Creates an array of holes without allocating memory for them. */
export function sparseArrayOf(length: number): unknown[] {
  const array: unknown[] = [];
  // V8 allocates 8 bytes per hole for lengths up to 32 million. A larger length switches the array
  // to a hash table, so set one first.
  if (length > 16) array.length = 2 ** 32 - 1;
  array.length = length;
  return array;
}

/**
 * Creates an error of the named class, without a message, a cause or the decoder's own stack trace.
 */
export function errorOf(name: string | undefined): Error {
  const error = new (classOf<new () => Error>(name))();
  (error as { stack: unknown }).stack = undefined;
  return error;
}

/**
 * Creates the view whose class is at `position` in `viewNames`. `bytes` must span its entire
 * buffer, which the view takes over.
 */
export function viewAt(position: number, bytes: Uint8Array): ArrayBufferView {
  return new (classOf<new (buffer: unknown) => ArrayBufferView>(viewNames[position]))(bytes.buffer);
}

export function resizableBufferOf(maxByteLength: number, bytes: Uint8Array): ArrayBuffer {
  const buffer: ArrayBuffer = Reflect.construct(ArrayBuffer, [bytes.length, { maxByteLength }]);
  new Uint8Array(buffer).set(bytes);
  return buffer;
}

function classOf<Class>(name: string | undefined): Class {
  if (name === undefined) throw new Error('the value contains an object of an unknown class');
  const found = Reflect.get(globalThis, name);
  if (found === undefined)
    throw new Error(
      `the value contains an instance of ${name}, which Node.js ${process.version} does not support`,
    );
  return found;
}
