/**
 * Encodes what a custom state machine returns or throws, within the size limits of a response.
 */
import { isRaftError, tryOrUndefined } from '../base/errors.ts';
import { stringText } from '../base/print/string-text.ts';
import { resultBytesMax } from '../protocol/custom-machine.ts';
import type { EncodingRules } from '../protocol/encoding/rules.ts';
import type { Outcome } from '../protocol/outcome.ts';
import { type Value, valueToBytes } from '../protocol/value.ts';

/** The maximum encoded size of a query result, in bytes. */
const queryResultBytesMax = 2 ** 24;
/**
 * The maximum length of an error message sent to the caller, in characters. A message of this
 * length fits into a result.
 */
const messageMax = 1000;

/** The outcome and result of a custom state machine's command. */
export interface CommandResult {
  readonly code: Outcome;
  /** Begins with the encoded result or error message. Valid until the next command. */
  readonly bytes: Buffer | undefined;
  /** The length of the result or message in `bytes`. */
  readonly byteLength: number;
  /** The value that `apply` threw, if any. */
  readonly thrown: unknown;
}

/** Creates a `CommandResult` whose result or message is all of `bytes`. */
export function commandResult(code: Outcome, bytes?: Buffer, thrown?: unknown): CommandResult {
  return { code, bytes, byteLength: bytes?.length ?? 0, thrown };
}

/**
 * Returns the message of any thrown value. This must never throw, because that would stop every
 * node at the same log entry, on every restart.
 */
export function messageOf(error: unknown): string {
  const text = tryOrUndefined(() => {
    if (!(error instanceof Error)) return stringText(error, 10_000);
    return typeof error.message === 'string' ? error.message : stringText(error.message, 10_000);
  });
  return text ?? 'a value that has no text';
}

/** Encodes an error's message as the value that accompanies an outcome. */
export function messageToBytes(error: unknown): Buffer {
  return valueToBytes(messageOf(error).slice(0, messageMax));
}

/**
 * Encodes a result that does not fit into `shortResult`, and throws if it exceeds the limit.
 * Sessions store the error message, so every release must use the same words.
 */
export function longResult(value: Value, valueBytesMax: number, rules: EncodingRules): Buffer {
  const bytesMax = Math.max(valueBytesMax, resultBytesMax);
  const limit = `at most ${bytesMax} are sent; ask for more by a query`;
  const bytes = resultToBytes(
    value,
    (size) => `it has at least ${size} encoded bytes; ${limit}`,
    rules,
  );
  if (bytes.length <= bytesMax) return bytes;
  throw new Error(`it has ${bytes.length} encoded bytes; ${limit}`);
}

/** Encodes the result of a query, and throws if it exceeds the limit. */
export function queryResultToBytes(value: Value): Buffer {
  return resultToBytes(value, queryTooLargeText);
}

function queryTooLargeText(size: unknown): string {
  return (
    `The result of query() is at least ${size} bytes when encoded, but the limit is ` +
    `${queryResultBytesMax}. Return less data per query.`
  );
}

/** Encodes a result. `tooLargeText` builds the error message for one that exceeds the limit. */
function resultToBytes(
  value: Value,
  tooLargeText: (size: unknown) => string,
  rules?: EncodingRules,
): Buffer {
  try {
    return valueToBytes(value, queryResultBytesMax, rules);
  } catch (error) {
    if (!isRaftError(error, 'RAFT_VALUE_TOO_LARGE')) throw error;
    throw new Error(tooLargeText(error.details['byteLength']));
  }
}
