/**
 * Validates the keys and ranges passed to the `Store` methods, and converts them to bytes, which is
 * what the engines compare. A key or range becomes a span (`KeySpan`): a half-open interval of keys
 * with an inclusive start and an exclusive end.
 *
 *     argument                    start            end (exclusive)
 *     'a'                         a                a 00
 *     { prefix: 'a' }             a                b
 *     { gt: 'a', lte: 'b' }       a 00             b 00
 *     { prefix: 'a', gt: 'am' }   am 00            b
 *     {}                          the lowest key   none
 */

import { isUint8Array } from 'node:util/types';
import { RaftError } from '../base/errors.ts';
import {
  copyFields,
  fieldNames,
  isPlain,
  isRecord,
  isValueObject,
} from '../base/options/fields.ts';
import {
  checkOption,
  describe,
  invalidValue,
  nameAdvice,
  type Option,
  optionError,
} from '../base/options/options.ts';
import { keyText } from '../protocol/key-text.ts';
import { afterPrefix } from '../protocol/prefix.ts';
import { isWellFormed, leastByteLength, utf8Of } from '../protocol/text.ts';
import { hooksOf, withHooks } from './hooks.ts';
import type { KeySpan } from './operation.ts';
import type { Key, KeyRange } from './store.ts';

export { keyText };

/** The maximum key length in bytes, unless the store sets another. */
const keyBytesMaxDefault = 1_024;

/** Validates a key and returns its bytes. Throws `RAFT_INVALID_OPTION` or `RAFT_KEY_TOO_LONG`. */
export function keyBytes(key: unknown, options: KeyOptions = {}): Uint8Array {
  const bytes = bytesOf(key, options);
  if (bytes.length > 0 || options.hasEmptyKey) return bytes;
  const { name = 'key' } = options;
  throw optionError(
    name,
    `'${name}' must not be empty. Pass a string or Uint8Array of at least one byte.`,
  );
}

/** Validates a key and returns the string that represents its bytes. Throws as `keyBytes` does. */
export function checkedKeyText(key: unknown, options: KeyOptions): string {
  if (typeof key !== 'string') return keyText(keyBytes(key, options));
  // A UTF-16 code unit takes at most three bytes in UTF-8.
  const isShort = key.length > 0 && 3 * key.length <= (options.keyBytesMax ?? keyBytesMaxDefault);
  if (!isShort || !isWellFormed(key)) keyBytes(key, options);
  return key;
}

/** Options for validating a key. */
export interface KeyOptions {
  /** The name of the argument in error messages. Default 'key'. */
  readonly name?: string;
  /** Default 1,024. */
  readonly keyBytesMax?: number | undefined;
  /** Whether the empty key is allowed. Default false, as in etcd. */
  readonly hasEmptyKey?: boolean;
}

/** Options that accept any key, for keys that the store itself returned. */
export const anyKey: KeyOptions = { keyBytesMax: Number.MAX_SAFE_INTEGER, hasEmptyKey: true };

const recordKeyHooks = { isRecordKey: true } as const;

/** Marks the bytes as the key of one of balsa's records, which `level-keys.ts` lets pass. */
export function asRecordKey<Bytes extends Uint8Array>(key: Bytes): Bytes {
  return withHooks(key, recordKeyHooks);
}

export function isRecordKey(key: Uint8Array): boolean {
  return hooksOf(key)?.isRecordKey === true;
}

/** Returns the span that contains only this key. */
export function spanOfKey(key: Uint8Array): KeySpan {
  return { start: key, end: after(key) };
}

/**
 * Returns a validator that copies the named fields of a range into a plain object. A range without
 * bounds selects all keys, so an object that only appears to be empty, such as a `Map`, is
 * rejected.
 */
export function rangeFields(
  names: readonly string[],
  expected: string,
): Option<Record<string, unknown>> {
  const accept = (range: unknown): Record<string, unknown> | undefined => {
    if (!isRecord(range, names)) return undefined;
    if (Object.keys(range).length > 0) return copyFields(range, names);
    if (isPlain(range) && Reflect.ownKeys(range).length === 0) return {};
    // An id object may also have a getter named `prefix`, and must not be taken for a range.
    const found = isValueObject(range) ? [] : fieldNames(range);
    const isKnown = found.length > 0 && found.every((name) => names.includes(name));
    return isKnown ? copyFields(range, found) : undefined;
  };
  return { expected, accept };
}

/**
 * Returns the fields of a range, including `limit`, `reverse` and `revision`, which only reads
 * accept. Throws `RAFT_INVALID_OPTION`.
 */
export function fieldsOfRange(range: unknown): Record<string, unknown> {
  return checkOption(anyRange, 'range', range);
}

/**
 * Returns the span of a range to read. If there is a prefix, a bound may be `undefined`: the first
 * page has no cursor yet, and the prefix still confines the read. `otherFields` are the fields that
 * the caller accepts and has already removed. They are suggested if a field is unknown.
 */
export function spanOfRange(
  range: unknown = {},
  options: KeyOptions = {},
  otherFields?: readonly string[],
): KeySpan {
  const fields = fieldsOfRange(range);
  if (fields['prefix'] === undefined) return spanOfFields(fields, options, otherFields);
  const given = Object.entries(fields).filter(([name, key]) => key !== undefined || !isEnd(name));
  return spanOfFields(Object.fromEntries(given), options, otherFields);
}

/**
 * Returns the span of the keys that satisfy all fields of a range. If no key can, the span's end
 * equals its start.
 */
function spanOfFields(
  fields: Record<string, unknown>,
  options: KeyOptions,
  otherFields?: readonly string[],
): KeySpan {
  const { keyBytesMax } = options;
  const given: Partial<Record<End, Uint8Array>> = {};
  for (const [name, key] of Object.entries(fields)) {
    if (!isEnd(name)) throw unknownField(name, otherFields);
    // This rejects `undefined`, which would widen the range if it was passed by mistake.
    if (key === undefined) {
      const message = `The field '${name}' of a key range cannot be undefined. Set it to a key, or omit it.`;
      throw optionError(name, message);
    }
    given[name] = bytesOf(key, { name, keyBytesMax });
  }
  for (const [one, other] of exclusive) {
    if (given[one] === undefined || given[other] === undefined) continue;
    throw optionError(
      other,
      `A key range cannot have both '${one}' and '${other}'. Use only one of them.`,
    );
  }
  const { prefix, gt, gte, lt, lte } = given;
  const [from, to] = [gt ?? gte, lt ?? lte];
  if (from && to && Buffer.compare(from, to) > 0) {
    throw optionError(
      'range',
      `The key range ${describe(fields)} has a lower bound that exceeds its upper bound. Swap the ` +
        'bounds.',
    );
  }
  const lowest = options.hasEmptyKey ? nothing : new Uint8Array(1);
  const start = [prefix, gt ? after(gt) : gte].reduce<Uint8Array>(higher, lowest);
  const end = lower(prefix && afterPrefix(prefix), lte ? after(lte) : lt);
  // Normalize an empty span to `end` equal to `start`, so that engines handle only that form.
  return { start, end: end && higher(start, end) };
}

function unknownField(name: string, otherFields: readonly string[] = []): RaftError {
  const advice = nameAdvice(name, [...ends, ...otherFields]);
  return optionError(name, `Unknown field ${describe(name)} in a key range. ${advice}`);
}

/** Whether the target is a range rather than a single key. */
export function isRange(target: Key | KeyRange): target is KeyRange {
  return typeof target === 'object' && target !== null && !isUint8Array(target);
}

/** Returns the span of a key or a range. */
export function spanOf(target: Key | KeyRange, options: KeyOptions = {}): KeySpan {
  if (isRange(target)) return spanOfFields(fieldsOfRange(target), options);
  return spanOfKey(keyBytes(target, options));
}

/** Like `spanOf`, for `delete`. Throws for `{}`, which may be a filter that was left empty. */
export function deletedSpanOf(target: Key | KeyRange, options: KeyOptions = {}): KeySpan {
  if (!isRange(target)) return spanOf(target, options);
  const fields = fieldsOfRange(target);
  if (Object.keys(fields).length > 0) return spanOfFields(fields, options);
  throw optionError(
    'range',
    'The range passed to delete() has no prefix and no bounds. To delete all of your keys, ' +
      "pass { prefix: '' }.",
  );
}

/** Like `spanOf`, for `watch`. Throws for an empty span, because the watch would wait forever. */
export function watchedSpanOf(target: Key | KeyRange, options: KeyOptions = {}): KeySpan {
  const span = spanOf(target, options);
  if (!isEmptySpan(span)) return span;
  throw optionError(
    'range',
    'No key can match this range, so the watch would never report a change. Check the prefix and ' +
      'bounds of the range.',
  );
}

/** Whether the span contains exactly one possible key, its start. */
export function isOneKey({ start, end }: KeySpan): boolean {
  const { length } = start;
  if (end?.length !== length + 1 || end[length] !== 0) return false;
  for (let at = 0; at < length; at += 1) if (start[at] !== end[at]) return false;
  return true;
}

/** Whether no key can be in the span. */
export function isEmptySpan({ start, end }: KeySpan): boolean {
  return end !== undefined && Buffer.compare(start, end) >= 0;
}

type End = 'prefix' | 'gt' | 'gte' | 'lt' | 'lte';
const exclusive: readonly (readonly [End, End])[] = [
  ['gt', 'gte'],
  ['lt', 'lte'],
];

const expectedKey = 'a well-formed Unicode string or a Uint8Array';

const ends: readonly string[] = ['prefix', 'gt', 'gte', 'lt', 'lte'];
const anyRange = rangeFields(
  [...ends, 'limit', 'reverse', 'revision'],
  'a key range (a plain object with fields such as prefix, gt, gte, lt or lte)',
);

function isEnd(name: string): name is End {
  return ends.includes(name);
}

const nothing = new Uint8Array(0);

function higher(one: Uint8Array, other: Uint8Array | undefined): Uint8Array {
  return other && Buffer.compare(other, one) > 0 ? other : one;
}

/** Returns the lower of two span ends. `undefined` is higher than every key. */
function lower(one: Uint8Array | undefined, other: Uint8Array | undefined): Uint8Array | undefined {
  return !one || (other && Buffer.compare(other, one) < 0) ? other : one;
}

/** Returns the next possible key: the same bytes followed by a zero byte. */
function after(key: Uint8Array): Uint8Array {
  // V8 allocates a `Uint8Array` of more than 64 bytes outside its heap, which is slow. Node.js takes
  // a buffer from a pool instead.
  const { length } = key;
  const next = length < 64 ? new Uint8Array(length + 1) : Buffer.allocUnsafe(length + 1);
  next.set(key);
  next[length] = 0;
  return next;
}

function bytesOf(key: unknown, { name = 'key', keyBytesMax }: KeyOptions): Uint8Array {
  const bytesMax = keyBytesMax ?? keyBytesMaxDefault;
  // A string has at least as many bytes as characters, so a huge one can be rejected without
  // encoding it.
  if (typeof key === 'string' && key.length > bytesMax)
    throw keyTooLong(leastByteLength(key), bytesMax);
  const bytes = typeof key === 'string' ? bytesOfText(key) : key;
  if (!isUint8Array(bytes)) throw invalidValue(name, key, expectedKey);
  if (bytes.length > bytesMax) throw keyTooLong(bytes.length, bytesMax);
  if (typeof key === 'string') return bytes;
  // Copy the bytes, because the caller may modify them while the call is in flight.
  const copy = Uint8Array.from(bytes);
  return isRecordKey(bytes) ? asRecordKey(copy) : copy;
}

/**
 * The inverse of `keyText`: the lone surrogates U+DC80 to U+DCFF represent bytes that are not valid
 * UTF-8. Returns `undefined` for a string that `keyText` cannot produce.
 */
function bytesOfText(text: string): Uint8Array | undefined {
  if (isWellFormed(text)) return utf8Of(text);
  const parts = text.split(/([\udc80-\udcff]+)/u);
  const bytes = Buffer.concat(
    parts.map((part, at) => (at % 2 === 0 ? Buffer.from(part) : Buffer.from(part, 'latin1'))),
  );
  return keyText(bytes) === text ? bytes : undefined;
}

export function keyTooLong(byteLength: number, keyBytesMax: number): RaftError {
  return new RaftError(
    'RAFT_KEY_TOO_LONG',
    `The key is too long: it has ${byteLength} bytes, and the limit is ${keyBytesMax}. ` +
      'Use a shorter key, such as a hash of this one.',
    { details: { outcome: 'rejected', byteLength, keyBytesMax } },
  );
}
