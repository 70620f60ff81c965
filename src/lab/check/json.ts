/**
 * JSON values of a history, read without loss and compared by meaning.
 *
 * `JSON.parse` rounds whole numbers above 2^53. Different values would become equal, and times in
 * nanoseconds since 1970 wrong. Such numbers become a `bigint` here. A number with an exponent or a
 * fraction that is too large for a double would become infinite, so it is refused.
 */
import { mapOutsideStrings, withoutStrings } from '../text/scanning.js';

/** Any JSON value; a whole number that a double cannot hold is a `bigint`. */
export type Json =
  | null
  | boolean
  | number
  | bigint
  | string
  | readonly Json[]
  | { readonly [name: string]: Json };

/** Whole numbers of fewer digits are always safe. */
const mayBeUnsafe = /\d{16}/;
const anyNumber = /-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?/g;
const wholeNumber = /^-?\d+$/;
/** Numbers with a shorter exponent and fewer digits are always finite. */
const mayBeInfinite = /\d[eE]\+?\d{3}|\d{300}/;

/** Reads one JSON text. Throws a `SyntaxError` as `JSON.parse` does, and for infinite numbers. */
export function parseJson(text: string): Json {
  const plain = JSON.parse(text) as Json;
  if (mayBeInfinite.test(text)) refuseInfinite(text);
  if (!mayBeUnsafe.test(text)) return plain;
  const mark = unusedMark(text);
  const withMark = (token: string): string =>
    wholeNumber.test(token) && !Number.isSafeInteger(Number(token)) ? `"${mark}${token}"` : token;
  const marked = mapOutsideStrings(text, (piece) => piece.replace(anyNumber, withMark));
  return JSON.parse(marked, (_name, value: unknown) =>
    typeof value === 'string' && value.startsWith(mark) ? BigInt(value.slice(mark.length)) : value,
  ) as Json;
}

/** No string of the text begins with it, so it can mark a number. Each number gets one: it is short. */
function unusedMark(text: string): string {
  const used = new Set<string | undefined>();
  JSON.parse(text, (_name, value: unknown) => {
    if (typeof value === 'string') used.add(/^\d+:/.exec(value)?.[0]);
    return value;
  });
  let number = 0;
  while (used.has(`${number}:`)) number += 1;
  return `${number}:`;
}

function refuseInfinite(text: string): void {
  for (const [token] of withoutStrings(text).matchAll(anyNumber)) {
    if (wholeNumber.test(token) || Number.isFinite(Number(token))) continue;
    const number = token.length > 40 ? `${token.slice(0, 40)}…` : token;
    throw new SyntaxError(`the number ${number} is too large`);
  }
}

/** Writes one JSON text on one line; the inverse of `parseJson`. */
export function formatJson(value: Json): string {
  if (typeof value === 'bigint') return value.toString();
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);
  if (isList(value)) return `[${value.map(formatJson).join(',')}]`;
  const fields = Object.keys(value).map(
    (name) => `${JSON.stringify(name)}:${formatJson(value[name] as Json)}`,
  );
  return `{${fields.join(',')}}`;
}

/**
 * Equal values have equal texts, and others have not. Numbers are equal by value (1 is 1.0, -0 is
 * 0), and objects whatever the order of their fields.
 */
export function canonicalJson(value: Json): string {
  if (typeof value === 'string') return JSON.stringify(value);
  if (typeof value !== 'object' || value === null) return canonicalNumber(value);
  if (isList(value)) return `[${value.map(canonicalJson).join(',')}]`;
  const fields = Object.keys(value)
    .sort()
    .map((name) => `${JSON.stringify(name)}:${canonicalJson(value[name] as Json)}`);
  return `{${fields.join(',')}}`;
}

/** `1e300` and the same number written out in digits are equal. */
function canonicalNumber(value: null | boolean | number | bigint): string {
  const isLarge =
    typeof value === 'number' && Number.isInteger(value) && Math.abs(value) >= 2 ** 53;
  return String(isLarge ? BigInt(value) : value);
}

function isList(value: object): value is readonly Json[] {
  return Array.isArray(value);
}
