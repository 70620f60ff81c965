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

import { RaftError, tryOrUndefined } from '../../base/errors.js';
import { describe } from '../../base/options/options.js';
import { jsonText } from '../../base/print/json-text.js';
import { withoutStrings } from '../text/scanning.js';
import { lookalikeIn } from '../text/typography.js';
import { findInvalidField, type StoreFields } from './fields.js';
import { formatJson, type Json, parseJson } from './json.js';

export const eventTypes = ['invoke', 'ok', 'fail', 'info'] as const;
/**
 * The type of an event: the start of an operation, or one of three outcomes.
 *
 * An operation starts with `invoke`. It completes with `ok` if it took effect, with `fail` if it
 * did not, and with `info` if the outcome is unknown.
 */
export type EventType = (typeof eventTypes)[number];

export const operationNames = [
  'get',
  'set',
  'cas',
  'delete',
  'increment',
  'entries',
  'count',
  'transaction',
  'watch',
  'revoke',
  'lock',
  'unlock',
  'expire',
  'persist',
  'ttl',
] as const;
/** The operations that a history can contain. */
export type OperationName = (typeof operationNames)[number];

/** The operations that treat a key as a plain register. Some histories contain only these. */
export type RegisterName = 'get' | 'set' | 'cas' | 'delete';

/** A time in integer nanoseconds from any origin. A `bigint` if a number would not be exact. */
export type Nanoseconds = number | bigint;

/** The error of an operation that did nothing because its condition did not hold. */
export const precondition = 'precondition';

/** The error of a write that was rejected because a different write used its `onceKey`. */
export const keyUsed = 'key used';

/** One event (line) of a history. Fields described as "For …" belong in the invocation. */
export interface HistoryEvent extends StoreFields {
  /** The logical process, a safe integer. A process has at most one operation in progress. */
  readonly process: number;
  /**
   * For any call: the client that makes it. After a call of unknown outcome, a client continues
   * under a new process number. Default: `process N`.
   */
  readonly client?: string;
  /** Whether the operation starts, or with which outcome it completes. */
  readonly type: EventType;
  /** The operation. */
  readonly op: OperationName;
  /** The key, lease or lock; empty for an operation that has none. */
  readonly key: string;
  /**
   * The argument or result. An `invoke` has it for set (not null), cas and increment. An `ok` has
   * it for get (null = absent), increment, count, lock and ttl (null = absent, -1 = the key has no
   * TTL).
   */
  readonly value?: Json;
  /** For cas: the expected value; null = absent. */
  readonly expected?: Json;
  /** The reason for the outcome `fail` or `info`. */
  readonly error?: string;
  /** When the event happened. */
  readonly time: Nanoseconds;
}

/**
 * Validates an event, including the fields that its type and operation require. Throws
 * `RAFT_INVALID_HISTORY`, citing `line`, which counts from 1.
 */
export function validateEvent(event: Json, line: number): HistoryEvent {
  if (typeof event !== 'object' || event === null || Array.isArray(event)) {
    throw invalidHistory(line, `is ${formatValue(event)}; expected an object`);
  }
  const fields = event as { readonly [name: string]: Json };
  const { process, client, type, op, key, time, error } = fields;
  if (!Number.isSafeInteger(process)) {
    throw invalidField(line, 'process', process, 'an integer from -(2^53 - 1) to 2^53 - 1');
  }
  if (client !== undefined && client !== null && typeof client !== 'string') {
    throw invalidField(line, 'client', client, 'a string');
  }
  if (!isOneOf(eventTypes, type)) throw invalidField(line, 'type', type, eventTypes.join(', '));
  if (!isOneOf(operationNames, op)) throw invalidField(line, 'op', op, operationNames.join(', '));
  if (typeof key !== 'string') throw invalidField(line, 'key', key, 'a string');
  if (!Number.isInteger(time) && typeof time !== 'bigint') {
    throw invalidField(line, 'time', time, 'an integer of nanoseconds');
  }
  if (error !== undefined && error !== null && typeof error !== 'string') {
    throw invalidField(line, 'error', error, 'a string');
  }
  checkValues(fields, line);
  const needed = type === 'invoke' || type === 'ok' ? (requiredFields[`${op} ${type}`] ?? []) : [];
  const found = findInvalidField(fields, needed);
  if (found !== undefined) {
    throw invalidField(line, `${found.name} of a ${op}`, fields[found.name], found.expected);
  }
  return fields as unknown as HistoryEvent;
}

/** Formats an event as one line of JSON, without the newline. */
export function formatEvent(event: HistoryEvent): string {
  return formatJson(event as unknown as Json);
}

/** Creates the error for a malformed history. `line` counts from 1. */
export function invalidHistory(line: number, problem: string): RaftError {
  return new RaftError('RAFT_INVALID_HISTORY', `line ${line} ${problem}`, { details: { line } });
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
  try {
    return parseLargeTime(text) ?? parseJson(text);
  } catch (error) {
    const lookalike = lookalikeIn(withoutStrings(text));
    const why = lookalike ? `it has ${lookalike}` : (error as Error).message;
    throw invalidHistory(line, `cannot be read as JSON: ${why}`);
  }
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
      throw invalidField(line, `value of a ${op}`, value, 'a value');
    }
    if (op === 'set' && value === null) {
      throw invalidField(line, 'value of a set', value, 'one that is not null: null means absent');
    }
    if (op === 'cas' && expected === undefined) {
      throw invalidField(line, 'expected of a cas', expected, 'a value, or null for absent');
    }
    if (op === 'increment' && typeof value !== 'number') {
      throw invalidField(line, 'value of an increment', value, 'the number that is added');
    }
  } else if (type === 'ok') {
    if ((op === 'count' || op === 'lock') && !Number.isSafeInteger(value)) {
      throw invalidField(line, `value of a ${op}`, value, 'an integer');
    }
    if (op === 'ttl' && value !== null && typeof value !== 'number') {
      throw invalidField(
        line,
        'value of a ttl',
        value,
        'the ms that are left, -1 for none, or null',
      );
    }
    if (op === 'get' && value === undefined) {
      throw invalidField(line, 'value of a get', value, 'what was read, or null for absent');
    }
    if (op === 'delete' && value !== undefined && value !== null && typeof value !== 'boolean') {
      throw invalidField(
        line,
        'value of a delete',
        value,
        'true or false: whether the key was there',
      );
    }
  }
}

function invalidField(
  line: number,
  field: string,
  found: Json | undefined,
  expected: string,
): RaftError {
  const what = found === undefined ? `has no ${field}` : `has ${field} ${formatValue(found)}`;
  return invalidHistory(line, `${what}; expected ${expected}`);
}

function isOneOf<T extends string>(list: readonly T[], word: unknown): word is T {
  return list.some((one) => one === word);
}
