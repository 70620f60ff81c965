/**
 * Decides which objects can be stored: plain objects, arrays, and instances of the built-in classes
 * that `kind.ts` lists. Any other instance would come back without its class, and so without its
 * methods, getters and private fields.
 *
 * A subclass is another class, with one exception: an application cannot choose the class of an
 * error that it catches, so an error's class may be a subclass that adds only fields.
 *
 * Classes are recognized by their name and their place in the prototype chain, so that objects from
 * another realm, as under Jest, get the same verdict.
 *
 * Nodes store these verdicts, with their messages, for the results of custom state machines. A
 * change to either therefore needs a new data format (`rules.ts`).
 */
import { Buffer } from 'node:buffer';
import { isTypedArray } from 'node:util/types';
import { tryOrUndefined } from '../../base/errors.ts';
import { isPlain } from '../../base/options/fields.ts';
import { kindOf, type ObjectKind, typeNameOf } from './kind.ts';

type ToJson = (this: object, key: string) => unknown;

/** The kinds of object that are stored without their properties, other than typed arrays. */
const propertylessKinds: readonly ObjectKind[] = [
  ...(['map', 'set', 'date', 'regExp', 'buffer'] as const),
  ...(['url', 'temporal'] as const),
];

/** The members of an error's class that its copy has too. */
const errorMembers: readonly string[] = ['constructor', 'name', 'message', 'stack', 'toString'];

/** For each kind, an expression that converts an instance of a subclass to the built-in class. */
const conversions: Partial<Record<ObjectKind, string>> = {
  array: '[...value]',
  map: 'new Map(value)',
  set: 'new Set(value)',
  date: 'new Date(value)',
  regExp: 'new RegExp(value)',
  url: 'new URL(value)',
  buffer: 'new Uint8Array(value)',
  boxed: 'value.valueOf()',
};

/** Whether an object is plain, or its class is a built-in one that can be stored. */
export function hasListedClass(object: object, kind: ObjectKind): boolean {
  if (kind === 'object') return isPlain(object);
  const prototype: object | null = Object.getPrototypeOf(object);
  if (prototype === null) return false;
  if (kind === 'array') return Array.isArray(prototype) && depthOf(prototype) === 1;
  if (kind === 'error' || kind === 'domException') return !addedMemberOf(object, kind);
  if (kind === 'date') return isDateClass(prototype) || isDateClass(object.constructor?.prototype);
  if (kind === 'view' && prototype === Buffer.prototype) return true;
  return (
    classNameOf(prototype) === typeNameOf(object) &&
    depthOf(prototype) === (isTypedArray(object) ? 2 : 1)
  );
}

/** Whether an object of any kind is plain, or its class is a built-in one that can be stored. */
export function isListed(object: object): boolean {
  return tryOrUndefined(() => hasListedClass(object, kindOf(object))) === true;
}

/** Returns an object's `toJSON` method, unless it is that of a built-in class such as `Date`. */
export function customToJsonOf(object: object): ToJson | undefined {
  const { toJSON } = object as { toJSON?: ToJson };
  if (typeof toJSON !== 'function') return undefined;
  if (Object.hasOwn(object, 'toJSON')) return toJSON;
  const prototype = Object.getPrototypeOf(object);
  const isCommon = prototype === Date.prototype || prototype === Buffer.prototype;
  return isCommon || isListed(object) ? undefined : toJSON;
}

/** Throws a `TypeError` with advice if the object has a `toJSON` that the codec would ignore. */
export function rejectToJson(object: object, toJSON: unknown = customToJsonOf(object)): void {
  if (!toJSON) return;
  throw new TypeError(
    `${subjectOf(object)} has a toJSON() method, and would be stored with the fields that the ` +
      'method hides. Pass the result of toJSON(), or a plain object with the fields to store.',
  );
}

/**
 * Throws a `TypeError` with advice unless the object would come back as it is. `otherAdvice` is a
 * sentence with another way out.
 */
export function rejectInstance(object: object, kind: ObjectKind, otherAdvice?: string): void {
  if (hasListedClass(object, kind)) rejectAddedProperty(object, kind);
  else throw new TypeError([instanceText(object, kind), otherAdvice].join(' ').trimEnd());
}

/** The `otherAdvice` wherever `toJSON` is applied. */
export const toJsonAdvice = 'Or give its class a toJSON() method.';

/** Throws a `TypeError` if a map, a date or the like has a property, which would not be stored. */
export function rejectAddedProperty(object: object, kind: ObjectKind): void {
  if (!propertylessKinds.includes(kind)) return;
  // Immer freezes a map or a set by adding methods to it.
  const added = Object.keys(object).find((key) => typeof ownValue(object, key) !== 'function');
  if (added === undefined) return;
  throw new TypeError(
    `${subjectOf(object)} keeps state in the added property ${JSON.stringify(added)}, which ` +
      'would be lost. Pass a plain object with the data to store.',
  );
}

/** Names an object by its class, for error messages. */
export function subjectOf(object: object): string {
  const name: unknown = Object.getPrototypeOf(object)?.constructor?.name;
  const hasName = typeof name === 'string' && name !== '' && name !== 'Object';
  return hasName ? `this instance of ${name.slice(0, 100)}` : 'this object';
}

function instanceText(object: object, kind: ObjectKind): string {
  const subject = `${subjectOf(object)} would come back without`;
  if (kind === 'error' || kind === 'domException') {
    return (
      `${subject} the member ${JSON.stringify(addedMemberOf(object, kind))} of its class. Pass a ` +
      'plain object or error with its data, such as Object.assign(new Error(value.message), value).'
    );
  }
  if (kind === 'object') {
    const hasFields = Object.keys(object).length > 0;
    const example = hasFields ? ', such as { ...value } if all of its fields are public' : '';
    return `${subject} its class. Pass a plain object with its data${example}.`;
  }
  const name = typeNameOf(object);
  const view = name === 'DataView' ? 'value.buffer, value.byteOffset, value.byteLength' : 'value';
  const other = kind === 'view' ? `new ${name}(${view})` : `${name}.from(value)`;
  return `${subject} its class. Pass ${conversions[kind] ?? other} instead.`;
}

/** Returns a method, getter or shared field of an error's classes that its copy would lack. */
function addedMemberOf(error: object, kind: ObjectKind): string | undefined {
  for (let base = Object.getPrototypeOf(error); base !== null; base = Object.getPrototypeOf(base)) {
    const name = classNameOf(base);
    if (kind === 'domException' && name === 'DOMException') break;
    if (depthOf(base) === 0 || (name === 'Error' && depthOf(base) === 1)) break;
    const isQuota = kind === 'domException' && name === 'QuotaExceededError';
    const kept = isQuota ? [...errorMembers, 'quota', 'requested'] : errorMembers;
    const added = Object.getOwnPropertyNames(base).find((key) => !kept.includes(key));
    if (added !== undefined) return added;
  }
  return undefined;
}

/**
 * Fake timers replace the global `Date` with a subclass. Their dates outlive that replacement, but
 * name the real class as their `constructor`.
 */
function isDateClass(prototype: object | undefined): boolean {
  if (prototype === undefined) return false;
  return (
    prototype === Date.prototype || (classNameOf(prototype) === 'Date' && depthOf(prototype) === 1)
  );
}

function classNameOf(prototype: object): unknown {
  const maker = ownValue(prototype, 'constructor') as { name?: unknown } | undefined;
  return ownValue(prototype, Symbol.toStringTag) ?? maker?.name;
}

/** Counts the prototypes that an object inherits from. `Map.prototype` has one. */
function depthOf(object: object): number {
  const parent = Object.getPrototypeOf(object);
  return parent === null ? 0 : 1 + depthOf(parent);
}

function ownValue(object: object, key: string | symbol): unknown {
  return Object.getOwnPropertyDescriptor(object, key)?.value;
}
