/**
 * Lossless JSON parsing, formatting and comparison for the values in a history, the log of
 * operations that the linearizability checker reads.
 *
 * `JSON.parse` rounds integers above 2^53, which would make distinct values equal and corrupt
 * timestamps in nanoseconds since 1970. Such integers are parsed as `bigint` here. A number with an
 * exponent or a fraction that is too large for a double would become infinite, so it is rejected.
 */
import { RaftError } from '../../base/errors.ts';
import { mapOutsideStrings, splitAtStrings, withoutStrings } from '../text/scanning.ts';

/**
 * A JSON value, such as an argument or result in a recorded history of client calls. Integers
 * outside the safe range of `number` are `bigint`s.
 */
export type Json =
  null | boolean | number | bigint | string | readonly Json[] | { readonly [name: string]: Json };

/** Integers with fewer than 16 digits are always safe. */
const mayBeUnsafe = /\d{16}/;
const anyNumber = /-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?/g;
const wholeNumber = /^-?\d+$/;
/** Numbers with a shorter exponent and fewer digits are always finite. */
const mayBeInfinite = /\d[eE]\+?\d{3}|\d{300}/;

/**
 * Parses JSON, keeping large integers exact. Throws a `SyntaxError` for invalid JSON and for
 * numbers that would be infinite.
 */
export function parseJson(text: string): Json {
  const plain = JSON.parse(text) as Json;
  if (mayBeInfinite.test(text)) rejectInfinite(text);
  if (!mayBeUnsafe.test(text)) return plain;
  const mark = unusedMark(text);
  const withMark = (token: string): string =>
    wholeNumber.test(token) && !Number.isSafeInteger(Number(token)) ? `"${mark}${token}"` : token;
  const marked = mapOutsideStrings(text, (piece) => piece.replace(anyNumber, withMark));
  return JSON.parse(marked, (_name, value: unknown) =>
    typeof value === 'string' && value.startsWith(mark) ? BigInt(value.slice(mark.length)) : value,
  ) as Json;
}

/**
 * Returns a prefix that no string in the JSON text starts with, so that it can mark large integers
 * that are temporarily quoted as strings. It is kept short because every such integer gets a copy.
 */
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

function rejectInfinite(text: string): void {
  for (const [token] of withoutStrings(text).matchAll(anyNumber)) {
    if (wholeNumber.test(token) || Number.isFinite(Number(token))) continue;
    const number = token.length > 40 ? `${token.slice(0, 40)}…` : token;
    throw new SyntaxError(`the number ${number} is too large`);
  }
}

/**
 * Finds a name that occurs twice in one object, of which `JSON.parse` keeps only the last. `value`
 * is the result of parsing `text`.
 */
export function findDuplicateField(text: string, value: Json): string | undefined {
  // Fast path: every field name is followed by a colon. If the text has only as many such colons as
  // the parsed value has fields, there is no duplicate.
  let colons = 0;
  for (let at = text.indexOf(':'); at !== -1; at = text.indexOf(':', at + 1)) {
    // Only a quote (34) or whitespace can come between a name and its colon.
    if (text.charCodeAt(at - 1) <= 34) colons += 1;
  }
  if (colons === fieldCountOf(value)) return undefined;
  const objects: Set<string>[] = [];
  const pieces = splitAtStrings(text);
  for (let at = 0; at < pieces.length; at += 2) {
    const piece = pieces[at] as string;
    if (/^\s*:/.test(piece)) {
      const name: string = JSON.parse(pieces[at - 1] as string);
      if (objects.at(-1)?.has(name)) return name;
      objects.at(-1)?.add(name);
    }
    for (const [brace] of piece.matchAll(/[{}]/g)) {
      if (brace === '{') objects.push(new Set());
      else objects.pop();
    }
  }
  return undefined;
}

/** Counts the fields of all objects in a value, without recursion, since it may be very deep. */
function fieldCountOf(value: Json): number {
  let count = 0;
  const open = [value];
  for (let next = open.pop(); next !== undefined; next = open.pop()) {
    if (typeof next !== 'object' || next === null) continue;
    const items = isList(next) ? next : Object.values(next);
    if (items !== next) count += items.length;
    for (const item of items) if (typeof item === 'object') open.push(item);
  }
  return count;
}

/** Formats a value as JSON on one line. The inverse of `parseJson`. */
export function formatJson(value: Json): string {
  if (typeof value === 'bigint') return value.toString();
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);
  if (isList(value)) return `[${value.map(formatJson).join(',')}]`;
  const fields = namesOf(value).map(
    (name) => `${JSON.stringify(name)}:${formatJson(value[name] as Json)}`,
  );
  return `{${fields.join(',')}}`;
}

/**
 * Returns a canonical string: two values have the same string if and only if they are equal.
 * Numbers are compared by value (1 equals 1.0, -0 equals 0), and the order of an object's fields is
 * ignored.
 */
export function canonicalJson(value: Json): string {
  if (typeof value === 'string') return JSON.stringify(value);
  if (typeof value !== 'object' || value === null) return canonicalNumber(value);
  if (isList(value)) return `[${value.map(canonicalJson).join(',')}]`;
  const fields = namesOf(value)
    .sort()
    .map((name) => `${JSON.stringify(name)}:${canonicalJson(value[name] as Json)}`);
  return `{${fields.join(',')}}`;
}

/** Writes large integers out in digits, so that `1e300` equals the same number as a `bigint`. */
function canonicalNumber(value: null | boolean | number | bigint): string {
  const isLarge =
    typeof value === 'number' && Number.isInteger(value) && Math.abs(value) >= 2 ** 53;
  return String(isLarge ? BigInt(value) : value);
}

/**
 * Returns the names of an object's fields, except those that are `undefined`. Throws
 * `RAFT_INVALID_HISTORY` for an object such as a `Date` or a `Map`, whose content is not in fields.
 */
function namesOf(value: { readonly [name: string]: Json }): string[] {
  const kind = Object.prototype.toString.call(value);
  if (kind === '[object Object]' || ArrayBuffer.isView(value)) {
    return Object.keys(value).filter((name) => value[name] !== undefined);
  }
  throw new RaftError(
    'RAFT_INVALID_HISTORY',
    `The history has a value of type ${kind.slice(8, -1)}, which the checker cannot compare. ` +
      'Convert it to JSON data, such as a string or an array.',
  );
}

function isList(value: object): value is readonly Json[] {
  return Array.isArray(value);
}
