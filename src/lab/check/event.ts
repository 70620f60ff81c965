/**
 * Defines, validates and parses the events of a history, the input of the linearizability checker.
 *
 * A history records what clients asked of a store and what they observed. As in Jepsen, each
 * operation has an `invoke` event and usually a completion event. On disk it is JSON Lines, one
 * event per line:
 *
 *     {"process":0,"type":"invoke","op":"set","key":"x","value":1,"time":1000}
 *     {"process":0,"type":"ok","op":"set","key":"x","time":2000}
 *
 * The completion gives the outcome:
 *
 * - `ok`: the operation took effect.
 * - `fail`: it certainly had no effect. A cas (compare-and-set) that did not match fails with the
 *   error `precondition`.
 * - `info`, or no completion: it may take effect at any later time, or never.
 */

import { RaftError, tryOrUndefined } from '../../base/errors.ts';
import { describe, nameAdvice } from '../../base/options/options.ts';
import { jsonText } from '../../base/print/json-text.ts';
import { withoutStrings } from '../text/scanning.ts';
import { lookalikeIn } from '../text/typography.ts';
import {
  findInvalidField,
  type OperationName,
  operationNames,
  type StoreFields,
} from './fields.ts';
import { findDuplicateField, formatJson, type Json, parseJson } from './json.ts';
import { findStrayField, type StrayField } from './operation-fields.ts';

export const eventTypes = ['invoke', 'ok', 'fail', 'info'] as const;
/**
 * The `type` of an event in a recorded history of store calls. It says whether the event is the
 * start of an operation or one of three outcomes.
 *
 * An operation starts with `invoke`. It completes with `ok` if it took effect, with `fail` if it
 * did not, and with `info` if the outcome is unknown.
 */
export type EventType = (typeof eventTypes)[number];

/**
 * The name of an operation on a single key: `get`, `set`, `cas` (compare-and-set) or `delete`. The
 * linearizability checker calls a single key a register.
 */
export type RegisterName = 'get' | 'set' | 'cas' | 'delete';

/**
 * A timestamp in integer nanoseconds, measured from any fixed origin. Use a `bigint` for values
 * above `Number.MAX_SAFE_INTEGER`.
 */
export type Nanoseconds = number | bigint;

/** The error of an operation that did nothing because its condition did not hold. */
export const precondition = 'precondition';

/** The error of a write that was rejected because a different write used its `onceKey`. */
export const keyUsed = 'key used';

/** The `error` of a transaction that was rejected because it used `keepTtl` on a missing key. */
export const noTtl = 'no TTL to keep';

/**
 * One event in a history of client operations: the start (`invoke`) or the completion of a call.
 *
 * The `invoke` event carries the operation's arguments, and the completion carries its results. In
 * a history file, each event is one line of JSON.
 */
export interface HistoryEvent extends StoreFields {
  /**
   * An integer that identifies the caller. This is a logical id, as in Jepsen, not an operating
   * system process id. Each caller has at most one operation in progress.
   */
  readonly process: number;
  /**
   * The display name of the client that makes the call, set in the `invoke` event. The name stays
   * the same even when the client's numeric id (the `process` field) changes, as it does after each
   * call whose outcome is unknown. Default: `process N`.
   */
  readonly client?: string;
  /**
   * Whether this event starts the operation (`invoke`) or completes it. A completion is `ok` if the
   * operation took effect, `fail` if it did not, and `info` if the outcome is unknown.
   */
  readonly type: EventType;
  /** The name of the operation, such as `get`, `set` or `cas` (compare-and-set). */
  readonly op: OperationName;
  /** The key, lease id or lock name that the operation acts on, or `''` if it has none. */
  readonly key: string;
  /**
   * The argument or the result of the recorded store operation. An `invoke` event (the start of the
   * call) holds the argument, and an `ok` event (its success) holds the result.
   *
   * The operations `set`, `cas` (compare-and-set) and `increment` require an argument, and the
   * argument of `set` must not be `null`. The operations `get`, `increment`, `count`, `lock` and
   * `ttl` report a result. For `get` and `ttl`, a result of `null` means that the key does not
   * exist. For `ttl`, -1 means that the key has no TTL.
   */
  readonly value?: Json;
  /** The value that a `cas` (compare-and-set) expects, or `null` if the key must not exist. */
  readonly expected?: Json;
  /**
   * Why the operation failed or has an unknown outcome, in an event of type `fail` or `info`. Set
   * it to the string `precondition` if a conditional write failed because its condition did not
   * hold.
   */
  readonly error?: string;
  /** When the event happened, in integer nanoseconds from any fixed origin. */
  readonly time: Nanoseconds;
  /**
   * Your own notes on the event, such as a request id. The checker does not read this field. It
   * rejects fields that it does not know, because they might affect the result.
   */
  readonly meta?: Json;
}

/**
 * Validates an event: it must have the fields that its type and operation require, and none that
 * the checker would skip. Returns the event without the optional fields that are null. Throws
 * `RAFT_INVALID_HISTORY`, citing `line`, which counts from 1.
 */
export function validateEvent(event: Json, line: number): HistoryEvent {
  if (typeof event !== 'object' || event === null || Array.isArray(event)) {
    throw invalidHistory(line, `is not an event: expected an object, found ${formatValue(event)}.`);
  }
  const fields = event as { readonly [name: string]: Json };
  const { process, client, type, op, key, time, error } = fields;
  if (!Number.isSafeInteger(process)) {
    throw invalidField(line, 'process', process, 'an integer from -(2^53 - 1) to 2^53 - 1');
  }
  if (client !== undefined && client !== null && typeof client !== 'string') {
    throw invalidField(line, 'client', client, 'a string');
  }
  if (!isOneOf(eventTypes, type)) throw unknownName(line, 'type', type, eventTypes);
  if (!isOneOf(operationNames, op)) throw unknownName(line, 'op', op, operationNames);
  if (typeof key !== 'string') throw invalidField(line, 'key', key, 'a string');
  if (!Number.isInteger(time) && typeof time !== 'bigint') {
    throw invalidField(line, 'time', time, 'an integer number of nanoseconds');
  }
  if (error !== undefined && error !== null && typeof error !== 'string') {
    throw invalidField(line, 'error', error, 'a string');
  }
  checkValues(fields, line);
  if (key !== '' && keylessOperations.includes(op)) {
    throw invalidOperationField(line, fields, 'key', '"", since the operation has no single key');
  }
  const needed = type === 'invoke' || type === 'ok' ? (requiredFields[`${op} ${type}`] ?? []) : [];
  const found = findInvalidField(fields, needed);
  if (found !== undefined) {
    throw invalidOperationField(line, fields, found.name, found.expected);
  }
  const valid = withoutNulls(fields) as unknown as HistoryEvent;
  const stray = findStrayField(fields);
  if (stray !== undefined) throw strayFieldError(line, valid, stray);
  return valid;
}

/** Drops the fields that are null, except where null means that a key does not exist. */
function withoutNulls(fields: { readonly [name: string]: Json }): object {
  let kept = fields;
  for (const name in fields) {
    if (fields[name] !== null || name === 'value' || name === 'expected') continue;
    const { [name]: _dropped, ...others } = kept;
    kept = others;
  }
  return kept;
}

/** Creates the error for a field that the checker cannot take into account. */
export function strayFieldError(
  line: number,
  { op, type }: { readonly op: string; readonly type: Json | undefined },
  { name, advice }: StrayField,
): RaftError {
  const where = `in the ${type} event of its ${op} operation`;
  return invalidHistory(line, `has the unsupported field ${formatValue(name)} ${where}. ${advice}`);
}

/**
 * Formats the recorded start or completion of a store call as one line of JSON.
 *
 * A file of such lines is a history, which `readHistory` and `balsa check` read for linearizability
 * checking. The line has no trailing newline. Unlike `JSON.stringify`, this function supports
 * `bigint` values.
 */
export function formatEvent(event: HistoryEvent): string {
  return formatJson(event as unknown as Json);
}

/**
 * Creates the error for a malformed history. `line` counts from 1. `problem` follows "Line 7" in
 * the message, and includes the final punctuation.
 */
export function invalidHistory(line: number, problem: string): RaftError {
  return new RaftError('RAFT_INVALID_HISTORY', `Line ${line} ${problem}`, { details: { line } });
}

/** Formats a value for a message, truncated if it is long. */
export function formatValue(value: Json | undefined): string {
  if (value === undefined) return 'missing';
  // Symbols, functions and cyclic values have no JSON form.
  const json = tryOrUndefined(() =>
    jsonText(value, { lengthMax: formattedLengthMax, hasBigInts: true }),
  );
  const text = json ?? describe(value);
  return text.length <= formattedLengthMax ? text : `${text.slice(0, formattedLengthMax - 1)}…`;
}

const formattedLengthMax = 60;

/** Parses the JSON of one event. `line` counts from 1. Throws `RAFT_INVALID_HISTORY`. */
export function parseLine(text: string, line: number): Json {
  let event: Json;
  try {
    event = parseLargeTime(text) ?? parseJson(text);
  } catch (error) {
    const lookalike = lookalikeIn(withoutStrings(text));
    const why = lookalike ? `it has ${lookalike}` : (error as Error).message;
    throw invalidHistory(line, `is not valid JSON: ${why}.`);
  }
  const duplicate = findDuplicateField(text, event);
  if (duplicate === undefined) return event;
  throw invalidHistory(line, `has the field ${formatValue(duplicate)} twice. Remove one of them.`);
}

const largeTime = /"time":\s?(-?\d{16,})(?=[,}])/;

/**
 * A fast path for the common case of a line whose only large number is its time, in nanoseconds
 * since 1970. Returns `undefined` for any other line.
 */
function parseLargeTime(text: string): Json | undefined {
  const found = largeTime.exec(text);
  if (found === null || text.indexOf('"time"') !== text.lastIndexOf('"time"')) return undefined;
  const rest = `${text.slice(0, found.index)}"time":0${text.slice(found.index + found[0].length)}`;
  if (/\d{16}|\d[eE]/.test(rest)) return undefined;
  const event = JSON.parse(rest) as { time?: Json };
  // The match may have been inside a nested value rather than the event's own `time`.
  if (event.time !== 0) return undefined;
  event.time = BigInt(found[1] as string);
  return event as Json;
}

const keylessOperations: readonly OperationName[] = ['entries', 'count', 'transaction', 'watch'];

/** The extra fields that an event requires, keyed by its operation and type. */
const requiredFields: { readonly [event: string]: readonly string[] } = {
  'entries invoke': ['range'],
  'entries ok': ['entries'],
  'count invoke': ['range'],
  'expire invoke': ['ttlMs'],
  'transaction invoke': ['steps'],
  'watch invoke': ['range'],
  'watch ok': ['revision', 'entries'],
};

/** Throws if `value` or `expected` is missing or has the wrong type for this kind of event. */
function checkValues(fields: { readonly [name: string]: Json }, line: number): void {
  const { type, op, value, expected } = fields;
  if (type === 'invoke') {
    if ((op === 'set' || op === 'cas') && value === undefined) {
      throw invalidOperationField(line, fields, 'value', 'the value to write');
    }
    if (op === 'set' && value === null) {
      const problem = 'sets a key to null, which in a history means that the key does not exist.';
      throw invalidHistory(line, `${problem} Record a delete operation instead.`);
    }
    if (op === 'cas' && expected === undefined) {
      const wanted = 'the value to compare with, or null if the key must not exist';
      throw invalidOperationField(line, fields, 'expected', wanted);
    }
    if (op === 'increment' && typeof value !== 'number') {
      throw invalidOperationField(line, fields, 'value', 'the number to add');
    }
    if (op === 'unlock' && !Number.isSafeInteger(value)) {
      throw invalidOperationField(line, fields, 'value', "the lock's fencing token");
    }
  } else if (type === 'ok') {
    if ((op === 'count' || op === 'lock') && !Number.isSafeInteger(value)) {
      throw invalidOperationField(line, fields, 'value', 'an integer');
    }
    if (op === 'ttl' && value !== null && typeof value !== 'number') {
      const wanted = 'the remaining milliseconds, -1 for no TTL, or null if the key did not exist';
      throw invalidOperationField(line, fields, 'value', wanted);
    }
    if (op === 'get' && value === undefined) {
      const wanted = 'the value that was read, or null if the key did not exist';
      throw invalidOperationField(line, fields, 'value', wanted);
    }
    if (op === 'delete' && value !== undefined && value !== null && typeof value !== 'boolean') {
      throw invalidOperationField(line, fields, 'value', 'true if the key existed, or false');
    }
  }
}

function invalidField(
  line: number,
  field: string,
  found: Json | undefined,
  expected: string,
): RaftError {
  return invalidHistory(line, `has ${fieldText(field, found)}. Expected ${expected}.`);
}

/** Like `invalidField`, for a field whose rules depend on the event's operation. */
function invalidOperationField(
  line: number,
  event: { readonly [name: string]: Json },
  field: string,
  expected: string,
): RaftError {
  const found = fieldText(field, event[field]);
  return invalidHistory(line, `has ${found} in its ${event['op']} event. Expected ${expected}.`);
}

function fieldText(field: string, found: Json | undefined): string {
  if (found === undefined) return `no '${field}' field`;
  return `an invalid '${field}' field (${formatValue(found)})`;
}

/** Creates the error for a field that must hold one of a fixed set of names. */
function unknownName(
  line: number,
  field: string,
  found: Json | undefined,
  names: readonly string[],
): RaftError {
  if (typeof found !== 'string') {
    return invalidField(line, field, found, `one of ${names.join(', ')}`);
  }
  return invalidHistory(line, `has ${fieldText(field, found)}. ${nameAdvice(found, names)}`);
}

function isOneOf<T extends string>(list: readonly T[], word: unknown): word is T {
  return list.some((one) => one === word);
}
