/**
 * Decodes a node's response to a batch (a group of client calls sent as one request), and resolves
 * or rejects the promise of each call in it. A response contains one _outcome_, a status code with
 * an optional payload, for each command of the batch.
 *
 * Plain `set`, `get`, `submit` and `query` calls get their final results here, and so do _commits_
 * (conditional or multi-key writes, which may span several commands). All other calls resolve to a
 * `DecodedResponse`, which their callers interpret.
 */

import { type Codec, codecs } from '../../api/codec.ts';
import type { Key, SetResult, StoreEntry } from '../../api/store.ts';
import { unreadableAt } from '../../api/stored-value.ts';
import { RaftError } from '../../base/errors.ts';
import { optionError } from '../../base/options/options.ts';
import { type ByteRange, bufferCopyOf } from '../../protocol/bytes.ts';
import { op } from '../../protocol/command.ts';
import { EntryReader, isLeftOut, leaseName } from '../../protocol/entry.ts';
import { keyTextAt } from '../../protocol/key-text.ts';
import { type Outcome, outcome, outcomeName } from '../../protocol/outcome.ts';
import type { ResponseReader } from '../../protocol/response.ts';
import { decodeValue, type Value } from '../../protocol/value.ts';
import { machineThrew, permanentRejection, sessionExpired, storeFull } from '../failure.ts';
import type { Batch, CommandResponse } from './batch.ts';
import { decodeResult, machineValue, submitResultOf } from './machine-results.ts';
import { callsIn, sentCommand } from './remainder.ts';

/**
 * The outcome of one command, copied out of the response so that it outlives the receive buffer.
 */
export class DecodedResponse implements CommandResponse {
  readonly outcome: Outcome;
  readonly index: number;
  readonly revision: number;
  readonly bytes: Buffer;
  /** Describes what fills the store, if the outcome is `full`. */
  readonly note: string;
  /** The error that a custom state machine threw, if the outcome is `failed`. */
  readonly cause: Error | undefined;

  /** `reader` must be positioned at the command's outcome. */
  constructor(reader: ResponseReader, revision: number) {
    const { bytes, valueStart: start, valueEnd: end, hasValue } = reader;
    this.outcome = reader.outcome;
    this.index = reader.index;
    this.revision = revision;
    this.bytes = hasValue ? bufferCopyOf({ bytes, start, end }) : nothing;
    this.note = reader.outcome === outcome.full ? reader.hint : '';
    this.cause = reader.outcome === outcome.failed ? reader.cause : undefined;
  }
}

const nothing = Buffer.alloc(0);

/**
 * The result of a read call that occupies a whole batch, such as `getMany`: one outcome per
 * command, all at the same log index and revision.
 */
export interface WholeRead {
  readonly index: number;
  readonly revision: number;
  readonly responses: readonly DecodedResponse[];
}

/**
 * Settles the write calls that the response covers. Returns false, without settling anything, if
 * the session has expired and the commands were therefore not applied.
 */
export function settleWrites(batch: Batch, reader: ResponseReader): boolean {
  if (batch.codes[0] === op.claim) {
    // A settlement claim (`settlement.ts`) asks about another batch. If that batch was applied,
    // these are its outcomes.
    const isOfOther = hasOtherIdentity(batch, reader);
    if (reader.next()) batch.resolves[0]?.(isOfOther ? [] : responsesOf(reader));
    return true;
  }
  // The caller chose the serial number, and the response belongs to another request that used the
  // same number: a different write, or an `error.settle()` that cancelled this one.
  if (
    batch.options.serial !== undefined &&
    (hasOtherIdentity(batch, reader) || !adaptTo(batch, reader.count))
  ) {
    reader.next();
    batch.rejects[0]?.(reader.outcome === outcome.claimed ? abandonedBySettle() : serialReused());
    return true;
  }
  const calls = callsIn(batch, reader.count);
  const { index, isPlain } = reader;
  const { codes, resolves } = batch;
  let { revision } = reader;
  // The fast path: every call is a `set` that succeeded, and each took the next revision.
  if (isPlain && batch.hasOnlyPlainSets && calls === codes.length) {
    for (const resolve of resolves) {
      revision += 1;
      resolve({ succeeded: true, revision, index } satisfies SetResult);
    }
    reader.revision = revision;
    return true;
  }
  reader.next();
  if (reader.outcome === outcome.sessionExpired) return false;
  for (let at = 0; at < calls; at += 1) {
    if (takesRevision(reader.outcome)) revision += 1;
    const commit = batch.commits?.[at];
    const isOk = reader.outcome === outcome.ok;
    if (commit) {
      if (isOk && !commit.hasMove) resolves[at]?.(commit.successAt(reader, revision));
      else settleWriteCall(batch, at, reader, revision);
    } else if (isOk && codes[at] === op.set) resolves[at]?.({ succeeded: true, revision, index });
    else if (reader.outcome === outcome.done && codes[at] === op.command) {
      settleSubmit(batch, at, reader, revision);
    } else settleWriteCall(batch, at, reader, revision);
    reader.next();
  }
  reader.revision = revision;
  return true;
}

/** Whether a response is for a different write. One from before data format 9 has no identity. */
function hasOtherIdentity({ options }: Batch, reader: ResponseReader): boolean {
  const first = options.identity && reader.identity;
  return first !== undefined && Buffer.compare(first, options.identity as Uint8Array) !== 0;
}

/** Whether the call of a batch with a caller-chosen serial number can have `count` outcomes. */
export function adaptTo({ commands, commits }: Batch, count: number): boolean {
  return count === commands || commits?.[0]?.adaptTo?.(count) === true;
}

/** Settles a successful `submit`, decoding its result without copying the bytes first. */
function settleSubmit(batch: Batch, at: number, reader: ResponseReader, revision: number): void {
  const { bytes, valueStart: start, valueEnd: end, index } = reader;
  try {
    batch.resolves[at]?.(decodeResult({ bytes, start, end }, index, revision));
  } catch (error) {
    batch.rejects[at]?.(error);
  }
}

/**
 * Settles the call at position `at` in the general case. `reader` must be at the call's first
 * outcome, and is left at its last one.
 */
function settleWriteCall(batch: Batch, at: number, reader: ResponseReader, revision: number): void {
  const commit = batch.commits?.[at];
  const response = new DecodedResponse(reader, revision);
  const responses = [response];
  for (let left = (commit?.commands ?? 1) - 1; left > 0; left -= 1) {
    reader.next();
    responses.push(new DecodedResponse(reader, revision));
  }
  settle(batch, at, response, () => {
    if (commit) return commit.resultOf(responses);
    if (batch.codes[at] === op.command) return submitResultOf(response);
    return batch.codes[at] === op.set
      ? { succeeded: true, revision, index: response.index }
      : response;
  });
}

/** Whether a command with this outcome advanced the store's revision. */
function takesRevision(code: Outcome): boolean {
  return code === outcome.ok || code === outcome.recorded;
}

/** Returns the id of the session that the nodes opened, or 0 if they have no space for its name. */
export function registeredClientId(batch: Batch, reader: ResponseReader): number {
  const code = reader.next() ? reader.outcome : undefined;
  if (code === outcome.full) return 0;
  if (code !== outcome.registered) throw permanentRejection(batch, 'malformed');
  return reader.number(0);
}

/**
 * Settles the read calls that the response covers. A value that cannot be decoded fails only its
 * own call.
 */
export function settleReads(batch: Batch, reader: ResponseReader, codec: Codec): void {
  const { count } = reader;
  const isValid = count <= batch.commands && (count > 0 || batch.commands === 0);
  if (!isValid) throw permanentRejection(batch, 'malformed');
  if (batch.isWhole) {
    const responses = reader.next() ? responsesOf(reader) : [];
    const { index, revision } = reader;
    settle(batch, 0, responses[0], () => ({ index, revision, responses }) satisfies WholeRead);
    return;
  }
  for (let at = 0; at < count; at += 1) {
    reader.next();
    const { outcome: code } = reader;
    const isQuery = batch.codes[at] === op.query;
    if (isQuery ? code === outcome.done : code === outcome.ok && batch.codes[at] === op.get) {
      const { bytes, valueStart, valueEnd } = reader;
      try {
        batch.resolves[at]?.(
          decodeRange(isQuery ? codecs.balsa : codec, bytes, valueStart, valueEnd),
        );
      } catch (error) {
        batch.rejects[at]?.(isQuery ? error : unreadableAt(keyOfRead(batch, at), error));
      }
      continue;
    }
    const response = new DecodedResponse(reader, reader.revision);
    settle(batch, at, response, () => (code === outcome.absent ? undefined : response));
  }
}

function keyOfRead(batch: Batch, at: number): Uint8Array {
  const { keyStart, keyEnd } = sentCommand(batch, at);
  return batch.memory.subarray(keyStart, keyEnd);
}

/** Returns all outcomes of a response. `reader` must be positioned at the first one. */
export function responsesOf(reader: ResponseReader): DecodedResponse[] {
  const responses: DecodedResponse[] = [];
  let { revision } = reader;
  do {
    if (takesRevision(reader.outcome)) revision += 1;
    responses.push(new DecodedResponse(reader, revision));
  } while (reader.next());
  return responses;
}

/**
 * Rejects the call at position `at` if its outcome is an error, and otherwise resolves it with
 * `result()`.
 */
function settle(
  batch: Batch,
  at: number,
  response: DecodedResponse | undefined,
  result: () => unknown,
): void {
  try {
    const failure = response && errorOf(batch, response);
    if (failure) throw failure;
    batch.resolves[at]?.(result());
  } catch (error) {
    batch.rejects[at]?.(error);
  }
}

/**
 * Returns the current entry of a key whose revision or value did not match a condition, or
 * `undefined` if the key does not exist.
 */
export function mismatchedEntry({ bytes }: DecodedResponse, codec: Codec): StoreEntry | undefined {
  const [entry] = entriesOf(bytes, codec);
  if (entry === undefined || entry.value !== undefined) return entry;
  // The node omitted the value. Under the rules of data format 7 it did that when many conditions on
  // large values failed in one batch, and a named session may still hold such a response.
  const message =
    `The key '${entry.key}' was not changed because the write's condition failed, and its current ` +
    'value did not fit into the response. Make fewer concurrent calls.';
  throw new RaftError('RAFT_VALUE_TOO_LARGE', message, { details: { outcome: 'rejected' } });
}

/**
 * Returns the error for an outcome that means failure for every kind of call. Other outcomes are
 * left to the caller, which knows what was requested.
 */
function errorOf(batch: Batch, response: DecodedResponse): RaftError | undefined {
  const { outcome: code, bytes } = response;
  switch (code) {
    case outcome.full:
      return storeFull(bytes, response.note);
    case outcome.respondedLongAgo:
    case outcome.sessionExpired:
      return sessionExpired(batch);
    case outcome.refused:
      return permanentRejection(batch, 'wrong-machine');
    case outcome.claimed:
      return abandonedBySettle();
    case outcome.failed:
      return machineThrew(`${machineValue(bytes)}`, response.cause);
    default:
      if (code >= outcome.ok && code <= outcome.keyTooLong) return undefined;
      // This client does not know the outcome code.
      return new RaftError(
        'RAFT_BROKEN_INVARIANT',
        `A node responded with an unexpected result code: ${outcomeName(code)}. This is a bug in balsa. Please report it.`,
        {
          details: { outcome: batch.failedOutcome },
        },
      );
  }
}

function abandonedBySettle(): RaftError {
  const message =
    'This write will never be applied, because error.settle() cancelled an earlier attempt with ' +
    "the same session and serial number. Retry it with a new serial number in 'once'.";
  return new RaftError('RAFT_SESSION_EXPIRED', message, { details: { outcome: 'rejected' } });
}

function serialReused(): RaftError {
  return optionError(
    'once',
    "The session and serial number in 'once' were already used for a different write. Use a new " +
      'serial number for each write. If a retry computes new values, identify the write with ' +
      'once: { key, fingerprint } instead.',
  );
}

/** Decodes the value of a key. If that fails, the error names the key. */
export function decode(codec: Codec, key: Key, { bytes, start, end }: ByteRange): Value {
  try {
    return decodeRange(codec, bytes, start, end);
  } catch (error) {
    throw unreadableAt(key, error);
  }
}

function decodeRange(codec: Codec, bytes: Buffer, start: number, end: number): Value {
  // The default codec decodes in place, which avoids allocating a view for each value.
  if (codec === codecs.balsa) return decodeValue(bytes, start, end);
  return codec.decode(bytes.subarray(start, end));
}

/**
 * Decodes the key-value entries in a response payload. `protocol/entry.ts` defines their format.
 */
export function entriesOf(bytes: Buffer, codec: Codec, start = 0): StoreEntry[] {
  const reader = new EntryReader();
  const entries: StoreEntry[] = [];
  reader.reset({ bytes, start, end: bytes.length });
  while (reader.next()) entries.push(entryAt(reader, codec));
  return entries;
}

/** Decodes the entry at the reader's position. A deleted key has version 0. */
export function entryAt(reader: EntryReader, codec: Codec): StoreEntry {
  const { bytes, keyStart, keyEnd, valueStart, valueBytes, leaseId } = reader;
  const hasValue = valueBytes >= 0 && valueBytes !== isLeftOut;
  const key = keyTextAt(bytes, keyStart, keyEnd);
  const stored = { bytes, start: valueStart, end: valueStart + valueBytes };
  return {
    key,
    value: hasValue ? decode(codec, key, stored) : undefined,
    version: reader.version,
    createRevision: reader.createRevision,
    revision: reader.revision,
    leaseId: leaseName(leaseId),
  };
}
