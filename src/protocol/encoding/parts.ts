/** Makes the parts of a value from what a reader has found. Throws if that makes no sense. */
import { viewNames } from './structured-format.js';

/** A regular expression as text. A newer Node.js compiles patterns that an older one refuses. */
export class Pattern {
  readonly source: string;
  readonly flags: string;

  constructor(source: string, flags: string) {
    this.source = source;
    this.flags = flags;
  }
}

/** Never calls a setter, such as that of `__proto__`, and works if the prototypes are frozen. */
export function setProperty(object: object, key: string | number, value: unknown): void {
  if (!(key in object)) (object as Record<string, unknown>)[key] = value;
  else Object.defineProperty(object, key, { ...hidden, enumerable: true, value });
}

/** Sets a property that is not enumerable, such as the `cause` of an error. */
export function setHidden(object: object, key: string, value: unknown): void {
  Object.defineProperty(object, key, { ...hidden, value });
}

const hidden = { writable: true, enumerable: false, configurable: true };

export function asKey(key: unknown): string | number {
  return typeof key === 'number' ? key : asString(key);
}

export function asString(part: unknown): string {
  if (typeof part === 'string') return part;
  throw new Error(`it has a part of the type ${typeof part} where a string belongs`);
}

/** An array of holes that takes no memory for them. */
export function sparseArrayOf(length: number): unknown[] {
  const array: unknown[] = [];
  // For up to 32 million holes V8 allocates 8 bytes each. For more it changes to a hash table.
  if (length > 16) array.length = 2 ** 32 - 1;
  array.length = length;
  return array;
}

/** An error without message and cause. Its stack is not that of the reader. */
export function errorOf(name: string | undefined): Error {
  const error = new (classOf<new () => Error>(name))();
  (error as { stack: unknown }).stack = undefined;
  return error;
}

/** `bytes` fill their buffer, and belong to the view from now on. */
export function viewAt(position: number, bytes: Uint8Array): ArrayBufferView {
  return new (classOf<new (buffer: unknown) => ArrayBufferView>(viewNames[position]))(bytes.buffer);
}

export function resizableBufferOf(maxByteLength: number, bytes: Uint8Array): ArrayBuffer {
  const buffer: ArrayBuffer = Reflect.construct(ArrayBuffer, [bytes.length, { maxByteLength }]);
  new Uint8Array(buffer).set(bytes);
  return buffer;
}

function classOf<Class>(name: string | undefined): Class {
  if (name === undefined) throw new Error('it has an object of an unknown class');
  const found = Reflect.get(globalThis, name);
  if (found === undefined) throw new Error(`Node.js ${process.version} has no ${name}`);
  return found;
}
