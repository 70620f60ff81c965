/** Compares the replies and the snapshots of two instances of a machine, and prints them. */
import { isUtf8 } from 'node:buffer';
import { isDeepStrictEqual, types } from 'node:util';
import { deserialize } from 'node:v8';
import { orNothing } from '../../../base/errors.js';
import { type Value, valueToBytes } from '../../../protocol/value.js';
import { decodeArgument } from '../../../state-machine/machine-host.js';
import { valueText } from '../calls/call.js';

/** The outcome of `apply` or `query`. A value is encoded, because it may be part of the state. */
export type Reply = Buffer | 'throws' | 'returns what cannot be sent';

/** `reordered`: the same bytes in another order, as from a `Map` that was filled differently. */
export type Likeness = 'equal' | 'reordered' | 'different';

/** A sum that is added up in another order differs in the digits after these. */
const comparedDigits = 12;
/** So much of a snapshot is shown before and after its first difference. */
const excerptBytes = 30;

export function replyOf(call: () => Value): Reply {
  try {
    const value = call();
    return orNothing(() => valueToBytes(value)) ?? 'returns what cannot be sent';
  } catch {
    return 'throws';
  }
}

export function decode(bytes: Buffer): Value {
  return decodeArgument(bytes, 0, bytes.length);
}

export function replyText(reply: Reply): string {
  return typeof reply === 'string' ? reply : `returns ${valueText(decode(reply))}`;
}

export function compareReplies(one: Reply, other: Reply): Likeness {
  if (one === other) return 'equal';
  if (typeof one === 'string' || typeof other === 'string') return 'different';
  return one.equals(other) ? 'equal' : compareValues(decode(one), decode(other));
}

export function compareSnapshots(one: Buffer, other: Buffer): Likeness {
  if (one.equals(other)) return 'equal';
  // `v8.serialize` has several forms for one value, and the compiler chooses among them.
  const ofValues = orNothing(() => compareValues(deserialize(one), deserialize(other)));
  return ofValues ?? compareBytes(one, other);
}

/** Whether `v8.serialize` has written the same value, in the same order, with other bytes. */
export function areTwoForms(one: Buffer, other: Buffer): boolean {
  const areSame = (first: Value, second: Value): boolean =>
    isDeepStrictEqual(first, second) &&
    orNothing(() => jsonOf(first).equals(jsonOf(second))) !== false;
  return orNothing(() => areSame(deserialize(one), deserialize(other))) ?? false;
}

/** Both snapshots around their first difference. */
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
  if (isDeepStrictEqual(one, other)) return 'equal';
  return orNothing(() => compareBytes(jsonOf(one), jsonOf(other))) ?? 'different';
}

function compareBytes(one: Buffer, other: Buffer): Likeness {
  if (one.equals(other)) return 'equal';
  const isReordered = one.length === other.length && sorted(one).equals(sorted(other));
  return isReordered ? 'reordered' : 'different';
}

function sorted(bytes: Buffer): Buffer {
  return Buffer.from(bytes).sort();
}

/** Leaves out what a snapshot in JSON loses without harm, such as a field that is `undefined`. */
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
