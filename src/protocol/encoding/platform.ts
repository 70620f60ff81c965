/**
 * Recognizes built-in platform objects, such as a Blob, a URL or a Promise, so that the value
 * encoders can reject them. Their state is not in their properties, so they would otherwise be
 * stored silently as empty objects.
 *
 * Neither V8 nor `structuredClone` can make this decision consistently. Node.js implements many of
 * these classes in JavaScript, and each version marks a different set as not cloneable. The
 * detection is therefore heuristic: it inspects the prototype chain for native, global or
 * transferable classes.
 */
import { runInThisContext } from 'node:vm';
import { errorNames } from './structured-format.js';

/**
 * Language classes that an ordinary object may inherit from without being a real instance, as
 * ES5-style errors do.
 */
const languageClasses: readonly string[] = [
  ...['Object', 'Function', 'Array', 'Map', 'Set', 'Date', 'RegExp', 'Iterator'],
  ...['Boolean', 'Number', 'String', 'AggregateError', ...errorNames],
];

/**
 * Platform classes that applications extend for their own events. An instance of such a subclass is
 * stored as its properties.
 */
const extensible: readonly string[] = ['EventTarget', 'Event'];

/**
 * The descriptions of the symbols under which Node.js defines methods for objects that only it can
 * clone or transfer, such as crypto keys.
 */
const messagingSymbols: readonly unknown[] = [
  'messaging_clone_symbol',
  'messaging_transfer_symbol',
];

const classNames = new WeakMap<object, string | undefined>();

/** Returns the name of the platform class that objects with this prototype belong to, if any. */
export function platformClassOf(prototype: object | null): string | undefined {
  if (prototype === null) return undefined;
  if (classNames.has(prototype)) return classNames.get(prototype);
  let name = ownClassOf(prototype);
  for (let base = Object.getPrototypeOf(prototype); base && name === undefined;) {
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

/** Recognizes the prototypes of built-in iterators and generators, which have no constructor. */
function hasNativeMethodsOnly(prototype: object): boolean {
  const methods = Object.values(Object.getOwnPropertyDescriptors(prototype)).filter(
    ({ value }) => typeof value === 'function',
  );
  return (
    methods.length > 0 && methods.every(({ value, enumerable }) => !enumerable && isNative(value))
  );
}

/** Whether a function is implemented by the engine, and so has no source text. */
export function isNative(method: unknown): boolean {
  return Function.prototype.toString.call(method).endsWith('{ [native code] }');
}

/**
 * Whether a name is a built-in global. Those are non-enumerable, unlike what an application assigns
 * to `globalThis`. Under Jest, there are two global scopes to check.
 */
function isGlobal(name: string): boolean {
  return [globalThis, runInThisContext('globalThis')].some(
    (scope) => Object.getOwnPropertyDescriptor(scope, name)?.enumerable === false,
  );
}
