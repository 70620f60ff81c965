/**
 * Recognizes objects of the platform, such as a Blob, a URL or a Promise. Their state is not in
 * their properties, so a copy of the properties would be an empty object.
 *
 * Neither V8 nor `structuredClone` can be asked. Node.js writes many of these classes in
 * JavaScript, and each version marks other ones as not cloneable.
 */
import { runInThisContext } from 'node:vm';
import { errorNames } from './structured-format.js';

/** An ordinary object may inherit from these without being one of them, as errors of ES5 do. */
const languageClasses: readonly string[] = [
  ...['Object', 'Function', 'Array', 'Map', 'Set', 'Date', 'RegExp', 'Iterator'],
  ...['Boolean', 'Number', 'String', 'AggregateError', ...errorNames],
];

/** Programs extend these to send and describe events. Such an object is its properties. */
const extensible: readonly string[] = ['EventTarget', 'Event'];

/** Node.js has a method under such a symbol for what only it can copy or move, such as a key. */
const messagingSymbols: readonly unknown[] = [
  'messaging_clone_symbol',
  'messaging_transfer_symbol',
];

const classNames = new WeakMap<object, string | undefined>();

/** The class of the platform that the objects with this prototype belong to, if there is one. */
export function platformClassOf(prototype: object | null): string | undefined {
  if (prototype === null) return undefined;
  if (classNames.has(prototype)) return classNames.get(prototype);
  let name = ownClassOf(prototype);
  for (let base = Object.getPrototypeOf(prototype); base && name === undefined; ) {
    name = ownClassOf(base);
    if (name !== undefined && extensible.includes(name)) name = undefined;
    base = Object.getPrototypeOf(base);
  }
  classNames.set(prototype, name);
  return name;
}

function ownClassOf(prototype: object): string | undefined {
  const maker: unknown = Object.hasOwn(prototype, 'constructor') && prototype.constructor;
  const tag: unknown = Object.getOwnPropertyDescriptor(prototype, Symbol.toStringTag)?.value;
  if (typeof maker !== 'function') {
    return hasNativeMethodsOnly(prototype) ? String(tag ?? 'built-in object') : undefined;
  }
  const name = String(typeof tag === 'string' ? tag : maker.name);
  if (languageClasses.includes(name)) return undefined;
  const isOfPlatform =
    (isNative(maker) && maker.prototype === prototype) ||
    (isGlobal(name) && (name === tag || Reflect.get(globalThis, name) === maker)) ||
    Object.getOwnPropertySymbols(prototype).some((key) =>
      messagingSymbols.includes(key.description),
    );
  return isOfPlatform ? name : undefined;
}

/** Iterators and generators have no class. */
function hasNativeMethodsOnly(prototype: object): boolean {
  const methods = Object.values(Object.getOwnPropertyDescriptors(prototype)).filter(
    ({ value }) => typeof value === 'function',
  );
  return (
    methods.length > 0 && methods.every(({ value, enumerable }) => !enumerable && isNative(value))
  );
}

function isNative(method: unknown): boolean {
  return Function.prototype.toString.call(method).endsWith('{ [native code] }');
}

/** What a program assigns to `globalThis` is enumerable. Under Jest there are two scopes. */
function isGlobal(name: string): boolean {
  return [globalThis, runInThisContext('globalThis')].some(
    (scope) => Object.getOwnPropertyDescriptor(scope, name)?.enumerable === false,
  );
}
