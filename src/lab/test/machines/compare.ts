/**
 * Compares the results and snapshots of two instances of a user's state machine, and formats their
 * differences. `simulate` uses this to check that custom state machines are deterministic.
 *
 * The comparison tolerates harmless differences in encoding, and distinguishes a different order of
 * the same data from a real difference.
 */
import { isUtf8 } from 'node:buffer';
import { isDeepStrictEqual, types } from 'node:util';
import { deserialize } from 'node:v8';
import { tryOrUndefined } from '../../../base/errors.ts';
import { typeNameOf } from '../../../protocol/encoding/kind.ts';
import { temporalNames } from '../../../protocol/encoding/temporal.ts';
import { decodeValue, type Value, valueToBytes } from '../../../protocol/value.ts';
import { valueText } from '../calls/call.ts';

/**
 * The outcome of `apply` or `query`. A returned value is stored encoded, because it may be part of
 * the state and change later.
 */
export type MachineResponse = Buffer | 'throws' | 'returns what cannot be sent';

/**
 * The result of a comparison. `reordered` means the same bytes in a different order, as from a
 * `Map` that was filled in a different order.
 */
export type Likeness = 'equal' | 'reordered' | 'different';

/**
 * The number of significant digits to compare. Floating-point sums that are added in a different
 * order can differ beyond them.
 */
const comparedDigits = 12;
/** The number of snapshot bytes to show on each side of the first difference. */
const excerptBytes = 30;

/** Calls a function and captures its outcome. */
export function responseOf(call: () => Value): MachineResponse {
  try {
    const value = call();
    return tryOrUndefined(() => valueToBytes(value)) ?? 'returns what cannot be sent';
  } catch {
    return 'throws';
  }
}

export function decode(bytes: Buffer): Value {
  return decodeValue(bytes, 0, bytes.length);
}

/** Describes what a call did, as in `returned 3`. */
export function responseText(response: MachineResponse): string {
  if (response === 'throws') return 'threw an error';
  const value =
    typeof response === 'string' ? 'a value that cannot be encoded' : valueText(decode(response));
  return `returned ${value}`;
}

/** Describes a wrong response, as in `returned 3, but should have returned 4`. */
export function mismatchText(found: MachineResponse, expected: MachineResponse): string {
  const right = expected === 'throws' ? 'thrown an error' : responseText(expected);
  return `${responseText(found)}, but should have ${right}`;
}

export function compareResponses(one: MachineResponse, other: MachineResponse): Likeness {
  if (one === other) return 'equal';
  if (typeof one === 'string' || typeof other === 'string') return 'different';
  return one.equals(other) ? 'equal' : compareValues(decode(one), decode(other));
}

export function compareSnapshots(one: Buffer, other: Buffer): Likeness {
  if (one.equals(other)) return 'equal';
  // Compare the decoded values if possible. `v8.serialize` has several encodings for the same
  // value, and V8's compiler determines which one is used.
  const ofValues = tryOrUndefined(() => compareValues(deserialize(one), deserialize(other)));
  return ofValues ?? compareBytes(one, other);
}

/**
 * Whether two different buffers are `v8.serialize` encodings of the same value in the same order.
 */
export function areEquivalentEncodings(one: Buffer, other: Buffer): boolean {
  const areSame = (first: Value, second: Value): boolean =>
    isDeepStrictEqual(first, second) &&
    tryOrUndefined(() => jsonOf(first).equals(jsonOf(second))) !== false;
  return tryOrUndefined(() => areSame(deserialize(one), deserialize(other))) ?? false;
}

/** Formats excerpts of both snapshots around their first difference. */
export function excerptsText(found: Buffer, expected: Buffer): string {
  let at = 0;
  while (at < found.length && found[at] === expected[at]) at += 1;
  const [start, end] = [Math.max(0, at - excerptBytes), at + excerptBytes];
  const encoding = isUtf8(found) && isUtf8(expected) ? 'utf8' : 'hex';
  const excerpt = (bytes: Buffer): string =>
    `${start > 0 ? '…' : ''}${bytes.toString(encoding, start, end)}${end < bytes.length ? '…' : ''}`;
  return `${valueText(excerpt(found))} instead of ${valueText(excerpt(expected))}`;
}

function compareValues(one: Value, other: Value): Likeness {
  if (isDeepStrictEqual(one, other) && isDeepStrictEqual(temporalsIn(one), temporalsIn(other)))
    return 'equal';
  return tryOrUndefined(() => compareBytes(jsonOf(one), jsonOf(other))) ?? 'different';
}

/** Lists the `Temporal` values within a value. `isDeepStrictEqual` finds all of one type equal. */
function temporalsIn(value: Value, found: string[] = [], seen = new Set<object>()): string[] {
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) return found;
  if (temporalNames.includes(typeNameOf(value))) found.push(String(value));
  else if (seen.size < seen.add(value).size) {
    const isCollection = types.isMap(value) || types.isSet(value);
    const names = isCollection ? [] : Object.getOwnPropertyNames(value).sort();
    const parts = isCollection ? [...value] : names.map((name) => Reflect.get(value, name));
    for (const part of parts) temporalsIn(part, found, seen);
  }
  return found;
}

function compareBytes(one: Buffer, other: Buffer): Likeness {
  if (one.equals(other)) return 'equal';
  const isReordered = one.length === other.length && sorted(one).equals(sorted(other));
  return isReordered ? 'reordered' : 'different';
}

function sorted(bytes: Buffer): Buffer {
  return Buffer.from(bytes).sort();
}

/**
 * Encodes a value as JSON for comparison. This omits what a JSON snapshot loses harmlessly, such as
 * fields that are `undefined`.
 */
function jsonOf(value: Value): Buffer {
  const text = JSON.stringify([value], function (this: Record<string, unknown>, key, part) {
    const own = this[key];
    if (types.isMap(own) || types.isSet(own)) return { entries: [...own] };
    if (types.isDate(own)) return { date: part };
    if (typeof own === 'bigint') return { bigint: String(own) };
    if (typeof own !== 'number' || Number.isInteger(own)) return part;
    return Number.isFinite(own) ? Number(own.toPrecision(comparedDigits)) : { number: String(own) };
  });
  return Buffer.from(text);
}
