/**
 * The rule sets of the `balsa` codec, the default way to serialize values. A rule set determines
 * which objects the codec rejects and which details it preserves. There are several, because bytes
 * that earlier releases compare, hash or read must not change.
 */
import { Buffer } from 'node:buffer';
import { isDate } from 'node:util/types';
import { RaftError } from '../../base/errors.ts';
import { type ObjectKind, typeNameOf } from './kind.ts';
import { rejectAddedProperty, rejectInstance, rejectToJson } from './supported.ts';

export interface EncodingRules {
  /** Throws a `TypeError` with the reason if an object that could be encoded must be rejected. */
  readonly check: (object: object, kind: ObjectKind) => void;
  /**
   * The data format whose details are kept. Format 8 adds the `Buffer` class and the fields of
   * errors, and format 9 the two errors of a `SuppressedError`.
   */
  readonly format: 7 | 8 | 9;
}

/** The rules for the application's values, which must either come back as they are or be rejected. */
export const userRules: EncodingRules = {
  check(object, kind) {
    // The `toJSON` and the other members of balsa's own errors hide no data.
    if (kind === 'error' && object instanceof RaftError) return;
    rejectToJson(object);
    rejectInstance(object, kind);
  },
  format: 9,
};

/**
 * The rules for the fingerprint of an idempotent write, which is only hashed. They keep format 7,
 * so that the hash matches those already stored. Instances are rejected because two that differ in
 * a private field would get the same hash.
 */
export const fingerprintRules: EncodingRules = {
  check(object, kind) {
    if (!(kind === 'error' && object instanceof RaftError)) rejectInstance(object, kind);
  },
  format: 7,
};

/**
 * The rules that produce the bytes of data format 7, which stores an instance as its enumerable
 * properties. They apply to balsa's internal records, which every release must be able to read, and
 * to the results of log entries in that format or an earlier one.
 */
export const format7Rules: EncodingRules = { check: rejectOpaque, format: 7 };

/**
 * The rules for the results of log entries in data format 8. They give the same bytes as release
 * 0.8.0 for the results that it stored. That release also rejected an instance whose source text
 * showed private state, which these rules store as its enumerable properties.
 */
export const format8Rules: EncodingRules = {
  check(object, kind) {
    if (kind === 'error' && object instanceof RaftError) return;
    rejectOpaque(object, kind);
    rejectToJson(object, hasFormat8ToJson(object));
    rejectAddedProperty(object, kind);
  },
  format: 8,
};

/** Returns the rules for a value that the nodes produce while they apply an entry of this format. */
export function rulesOfFormat(format: number): EncodingRules {
  if (format >= userRules.format) return userRules;
  return format === format8Rules.format ? format8Rules : format7Rules;
}

/**
 * Returns the rules that tell the data among an error's fields from its handles, such as sockets.
 * They accept instances, so that `rules` can reject those instead of leaving them out.
 */
export function errorFieldRules(rules: EncodingRules): EncodingRules {
  return rules.format < 9 ? format7Rules : format9FieldRules;
}

const format9FieldRules: EncodingRules = {
  check(object, kind) {
    if (kind === 'object') rejectOpaque(object, kind);
  },
  format: 7,
};

/**
 * Rejects an object such as a `Blob`, a `Promise` or an iterator, which has a type of its own but no
 * properties to store. Before data format 9, that includes a `URL` and a `Temporal` value.
 */
function rejectOpaque(object: object, kind: ObjectKind): void {
  if (kind !== 'object' && kind !== 'url' && kind !== 'temporal') return;
  const name = typeNameOf(object);
  if (kind === 'object' && (name === 'Object' || Object.keys(object).length > 0)) return;
  if (kind === 'object' && Object.hasOwn(object, Symbol.toStringTag)) return;
  throw new TypeError(`a ${name} has hidden state and cannot be cloned`);
}

const builtIns = [Date, Buffer, Object, Array, Map, Set, RegExp, Error];

/** Whether format 8 rejects an object for its `toJSON`. It accepts subclasses of `Date`. */
function hasFormat8ToJson(object: object): boolean {
  const { toJSON } = object as { toJSON?: unknown };
  if (typeof toJSON !== 'function') return false;
  if (isDate(object) && Object.getPrototypeOf(object) !== Date.prototype)
    return toJSON.call(object, '') !== new Date(Date.prototype.getTime.call(object)).toJSON();
  return !builtIns.some(({ prototype }) => Reflect.get(prototype, 'toJSON') === toJSON);
}
