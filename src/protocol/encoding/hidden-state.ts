/**
 * Detects objects that the codecs cannot store faithfully, so that they are rejected instead of
 * silently losing or exposing data.
 *
 * The encoders store a class instance as its own enumerable properties. That is right for a plain
 * data class. It is wrong if the instance has a `toJSON`, which may hide some of those properties,
 * or if it keeps state elsewhere: in private fields, in a `WeakMap`, or in properties that are
 * keyed by a symbol or are not enumerable.
 *
 * Nodes apply these rules to the results of custom state machines, so a verdict must depend only on
 * the object and its class, never on the objects that were checked before.
 */
import { Buffer } from 'node:buffer';
import { isDate } from 'node:util/types';
import { tryOrUndefined } from '../../base/errors.js';
import { declaresPrivateField, keepsStateInWeakMap, tokensOf } from './class-source.js';
import { hasKey, type ObjectKind } from './kind.js';
import { isNative } from './platform.js';

type ToJson = (this: object, key: string) => unknown;
type Getter = (this: object) => unknown;

/** What the code of a class and of its base classes reveals. */
interface ClassFacts {
  readonly hasPrivateFields: boolean;
  /** The tokens of all constructors, methods and accessors, joined by spaces. */
  readonly code: string;
  /** Whether the code contains `this[…]`, which is how it would use a symbol as a key. */
  readonly usesComputedKeys: boolean;
  /** Whether a getter gets its result from somewhere other than the instance's properties. */
  readonly hasOpaqueGetters: boolean;
  /** The getters that pass `this` to other code, which may look up hidden state. */
  readonly indirectGetters: readonly Getter[];
}

/** The codec preserves these types, so a `toJSON` on their prototypes hides nothing. */
const builtInPrototypes: readonly object[] = [
  Date,
  Buffer,
  Object,
  Array,
  Map,
  Set,
  RegExp,
  Error,
].map(({ prototype }) => prototype);

/**
 * Base classes that Node.js implements in JavaScript, and whose internals are not the user's data.
 */
const platformBases: readonly unknown[] = ['DOMException', 'EventEmitter', 'EventTarget'];

/**
 * The kinds of object that are stored without their properties. Typed arrays and other views are
 * omitted from this list, because enumerating their keys would be too slow.
 */
const propertylessKinds: readonly ObjectKind[] = ['map', 'set', 'date', 'regExp', 'buffer'];

/** The advice for hidden state wherever `toJSON` is applied. */
export const toJsonAdvice = 'Give its class a toJSON() method, or pass a plain object.';

const factsByPrototype = new WeakMap<object, ClassFacts | undefined>();

/** Returns the `toJSON` method of an object, unless the codec's copy serializes the same way. */
export function customToJsonOf(object: object): ToJson | undefined {
  const { toJSON } = object as { toJSON?: ToJson };
  if (typeof toJSON !== 'function' || toJSON === Buffer.prototype.toJSON) return undefined;
  const isOrdinaryDate = Object.getPrototypeOf(object) === Date.prototype;
  if (isOrdinaryDate && toJSON === Date.prototype.toJSON) return undefined;
  // A date may come from another realm, or its subclass may only override `toISOString`.
  if (!isOrdinaryDate && isDate(object)) {
    const plainDate = new Date(Date.prototype.getTime.call(object));
    return toJSON.call(object, '') === plainDate.toJSON() ? undefined : toJSON;
  }
  return builtInPrototypes.some((one) => Reflect.get(one, 'toJSON') === toJSON)
    ? undefined
    : toJSON;
}

/** Throws a `TypeError` with advice if the object has a `toJSON` that the codec would ignore. */
export function rejectToJson(object: object): void {
  if (customToJsonOf(object) === undefined) return;
  throw new TypeError(
    `${subjectOf(object)} has a toJSON() method, and would be stored with the fields that the ` +
      'method hides. Pass the result of toJSON(), or a plain object with the fields to store.',
  );
}

/** Throws a `TypeError` with advice if storing the object would lose some of its state. */
export function rejectHiddenState(
  object: object,
  kind: ObjectKind,
  advice = 'Pass a plain object with the data to store.',
): void {
  const prototype: object | null = Object.getPrototypeOf(object);
  if (prototype === Object.prototype && kind === 'object') return;
  if (prototype === Array.prototype || prototype === Buffer.prototype || prototype === null) return;
  if (prototype === Date.prototype && !hasKey(object)) return;
  const place = placeOfHiddenState(object, kind, factsOf(prototype));
  if (place === undefined) return;
  throw new TypeError(
    `${subjectOf(object)} keeps state in ${place}, which would be lost. ${advice}`,
  );
}

/** Names an object by its class, for error messages. */
export function subjectOf(object: object): string {
  const name: unknown = Object.getPrototypeOf(object)?.constructor?.name;
  const hasName = typeof name === 'string' && name !== '' && name !== 'Object';
  return hasName ? `this instance of ${name.slice(0, 100)}` : 'this object';
}

function placeOfHiddenState(
  object: object,
  kind: ObjectKind,
  facts: ClassFacts | undefined,
): string | undefined {
  if (facts?.hasPrivateFields) return 'private fields';
  if (propertylessKinds.includes(kind)) {
    const added = Object.keys(object).find((key) => holdsData(object, key));
    return added === undefined ? undefined : `the added property ${JSON.stringify(added)}`;
  }
  if (facts === undefined || kind !== 'object') return undefined;
  const visible = Object.keys(object);
  const names = Object.getOwnPropertyNames(object);
  const isUsed = (name: string): boolean =>
    !visible.includes(name) &&
    (facts.code.includes(`this . ${name} `) ||
      /Object \. definePropert\w+ \( this ,/.test(facts.code));
  if (
    names.length > visible.length &&
    names.some((name) => isUsed(name) && holdsData(object, name))
  ) {
    return 'non-enumerable properties';
  }
  if (
    (facts.usesComputedKeys || visible.length === 0) &&
    Object.getOwnPropertySymbols(object).some(
      (key) => holdsData(object, key) && !isBrand(object, key),
    )
  ) {
    return 'symbol-keyed properties';
  }
  const isBehindGetters =
    visible.length === 0
      ? facts.hasOpaqueGetters
      : facts.indirectGetters.some((getter) => needsOriginal(getter, object));
  return isBehindGetters ? 'the getters of its class' : undefined;
}

function holdsData(object: object, key: string | symbol): boolean {
  return typeof Object.getOwnPropertyDescriptor(object, key)?.value !== 'function';
}

/** Whether a property only marks the kind of an object, as Immer's `[immerable] = true` does. */
function isBrand(object: object, key: symbol): boolean {
  if (key === Symbol.toStringTag) return true;
  return Symbol.keyFor(key) !== undefined && Reflect.get(object, key) === true;
}

/** Whether a getter has a result for the object, but none for a copy of its visible properties. */
function needsOriginal(getter: Getter, object: object): boolean {
  const hasResult = (receiver: object): boolean =>
    tryOrUndefined(() => getter.call(receiver)) !== undefined;
  const twin = Object.setPrototypeOf(
    Object.fromEntries(Object.entries(object)),
    Object.getPrototypeOf(object),
  );
  return !hasResult(twin) && hasResult(object);
}

/** Returns `undefined` for a built-in class, which has no code to inspect. */
function factsOf(prototype: object): ClassFacts | undefined {
  const known = factsByPrototype.get(prototype);
  if (known !== undefined || factsByPrototype.has(prototype)) return known;
  const facts = inspectClass(prototype);
  factsByPrototype.set(prototype, facts);
  return facts;
}

function inspectClass(prototype: object): ClassFacts | undefined {
  const maker: unknown = Object.getOwnPropertyDescriptor(prototype, 'constructor')?.value;
  const isClass = typeof maker === 'function';
  if (prototype === Buffer.prototype) return undefined;
  if (isClass && (isNative(maker) || platformBases.includes(maker.name))) return undefined;
  const parent: object | null = Object.getPrototypeOf(prototype);
  // Accept the built-in `QuotaExceededError`, because the encoders store its private fields
  // (`hiddenFieldsOf`). Check the base class too, because a user's class may have the same name.
  if (
    isClass &&
    maker.name === 'QuotaExceededError' &&
    parent?.constructor?.name === 'DOMException'
  )
    return undefined;
  const base = parent === null ? undefined : factsOf(parent);
  const members = Reflect.ownKeys(prototype)
    .filter((key) => key !== Symbol.toStringTag)
    .map((key) => Object.getOwnPropertyDescriptor(prototype, key) as PropertyDescriptor);
  const getters = members.flatMap(({ get }) => get ?? []);
  const functions = members
    .flatMap(({ value, get, set }) => [value, get, set])
    .filter((member) => typeof member === 'function');
  const code = functions.map(codeOf).join('');
  const hasOwnFields =
    (isClass && declaresPrivateField(tokensOf(sourceOf(maker)))) || keepsStateInWeakMap(code);
  return {
    hasPrivateFields: hasOwnFields || base?.hasPrivateFields === true,
    code: code + (base?.code ?? ''),
    usesComputedKeys: code.includes('this [') || base?.usesComputedKeys === true,
    hasOpaqueGetters: getters.some(isOpaque) || base?.hasOpaqueGetters === true,
    indirectGetters: [...getters.filter(passesThis), ...(base?.indirectGetters ?? [])],
  };
}

function passesThis(getter: Getter): boolean {
  return / this [,)]/.test(codeOf(getter));
}

function isOpaque(getter: Getter): boolean {
  return passesThis(getter) || !codeOf(getter).includes(' this ');
}

function sourceOf(member: unknown): string {
  return Function.prototype.toString.call(member);
}

function codeOf(member: unknown): string {
  return `${tokensOf(sourceOf(member)).join(' ')} `;
}
