/**
 * From the answer to a batch back to its calls.
 *
 * A plain `set`, `get`, `submit` or `query`, and a commit, get their final results here. All other
 * calls get a `CommandAnswer`, which they interpret themselves.
 */

import { type Codec, codecs } from '../../api/codec.js';
import type { Key, SetResult, StoreEntry } from '../../api/store.js';
import { unreadableAt } from '../../api/stored-value.js';
import { RaftError } from '../../base/errors.js';
import { invalidOption } from '../../base/options/options.js';
import type { AnswerReader } from '../../protocol/answer.js';
import { type ByteRange, bufferCopyOf } from '../../protocol/bytes.js';
import { op } from '../../protocol/command.js';
import { EntryReader, isLeftOut, leaseName } from '../../protocol/entry.js';
import { keyTextAt } from '../../protocol/key-text.js';
import { type Outcome, outcome, outcomeName } from '../../protocol/outcome.js';
import { decodeValue, type Value } from '../../protocol/value.js';
import { machineThrew, refusedForGood, sessionExpired, storeFull } from '../failure.js';
import type { Answer, Batch } from './batch.js';
import { decodeResult, machineValue, submitResultOf } from './machine-answers.js';
import { callsIn, sentCommand } from './remainder.js';

export class CommandAnswer implements Answer {
  readonly outcome: Outcome;
  readonly index: number;
  readonly revision: number;
  readonly bytes: Buffer;
  /** What fills the store, if it is full. */
  readonly note: string;
  /** What a custom machine has thrown. */
  readonly cause: Error | undefined;

  /** The reader stands at the outcome. */
  constructor(reader: AnswerReader, revision: number) {
    const { bytes, valueStart: start, valueEnd: end, hasValue } = reader;
    this.outcome = reader.outcome;
    this.index = reader.index;
    this.revision = revision;
    this.bytes = hasValue ? bufferCopyOf({ bytes, start, end }) : nothing;
    this.note = reader.outcome === outcome.full ? reader.note : '';
    this.cause = reader.outcome === outcome.failed ? reader.cause : undefined;
  }
}

const nothing = Buffer.alloc(0);

/** What a read that is a batch of its own resolves to. */
export interface WholeRead {
  readonly index: number;
  readonly revision: number;
  readonly answers: readonly CommandAnswer[];
}

/**
 * Settles the writes that are answered. False, with nothing settled, if the session has expired:
 * the commands were not applied.
 */
export function answerWrites(batch: Batch, reader: AnswerReader): boolean {
  if (batch.codes[0] === op.claim) {
    // These are the outcomes of another batch, if that was done.
    if (reader.next()) batch.resolves[0]?.(answersOf(reader));
    return true;
  }
  if (reader.count !== batch.commands && batch.options.serial !== undefined) {
    reader.next();
    batch.rejects[0]?.(reader.outcome === outcome.claimed ? givenUp() : nameOfAnother());
    return true;
  }
  const calls = callsIn(batch, reader.count);
  const { index, isPlain } = reader;
  const { codes, resolves } = batch;
  let { revision } = reader;
  if (isPlain && batch.isOfSets && calls === codes.length) {
    for (const resolve of resolves) {
      revision += 1;
      resolve({ succeeded: true, revision, index } satisfies SetResult);
    }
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
      else answerCall(batch, at, reader, revision);
    } else if (isOk && codes[at] === op.set) resolves[at]?.({ succeeded: true, revision, index });
    else if (reader.outcome === outcome.done && codes[at] === op.command) {
      answerSubmit(batch, at, reader, revision);
    } else answerCall(batch, at, reader, revision);
    reader.next();
  }
  return true;
}

/** Settles a successful `submit`, decoding its result without copying the bytes first. */
function answerSubmit(batch: Batch, at: number, reader: AnswerReader, revision: number): void {
  const { bytes, valueStart: start, valueEnd: end, index } = reader;
  try {
    batch.resolves[at]?.(decodeResult({ bytes, start, end }, index, revision));
  } catch (error) {
    batch.rejects[at]?.(error);
  }
}

/** The reader stands at the first outcome of the call, and ends at its last one. */
function answerCall(batch: Batch, at: number, reader: AnswerReader, revision: number): void {
  const commit = batch.commits?.[at];
  const answer = new CommandAnswer(reader, revision);
  const answers = [answer];
  for (let left = (commit?.commands ?? 1) - 1; left > 0; left -= 1) {
    reader.next();
    answers.push(new CommandAnswer(reader, revision));
  }
  settle(batch, at, answer, () => {
    if (commit) return commit.resultOf(answers);
    if (batch.codes[at] === op.command) return submitResultOf(answer);
    return batch.codes[at] === op.set ? { succeeded: true, revision, index: answer.index } : answer;
  });
}

function takesRevision(code: Outcome): boolean {
  return code === outcome.ok || code === outcome.recorded;
}

/** The id of the session that the nodes have opened; 0 if they have no room for its name. */
export function answerRegistration(batch: Batch, reader: AnswerReader): number {
  const code = reader.next() ? reader.outcome : undefined;
  if (code === outcome.full) return 0;
  if (code !== outcome.registered) throw refusedForGood(batch, 'malformed');
  return reader.number(0);
}

/** Settles the reads that are answered. A value that cannot be decoded fails its own call only. */
export function answerReads(batch: Batch, reader: AnswerReader, codec: Codec): void {
  const { count } = reader;
  const isSound = count <= batch.commands && (count > 0 || batch.commands === 0);
  if (!isSound) throw refusedForGood(batch, 'malformed');
  if (batch.isWhole) {
    const answers = reader.next() ? answersOf(reader) : [];
    const { index, revision } = reader;
    settle(batch, 0, answers[0], () => ({ index, revision, answers }) satisfies WholeRead);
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
    const answer = new CommandAnswer(reader, reader.revision);
    settle(batch, at, answer, () => (code === outcome.absent ? undefined : answer));
  }
}

function keyOfRead(batch: Batch, at: number): Uint8Array {
  const { keyStart, keyEnd } = sentCommand(batch, at);
  return batch.memory.subarray(keyStart, keyEnd);
}

/** All answers of a batch. The reader stands at the first one. */
export function answersOf(reader: AnswerReader): CommandAnswer[] {
  const answers: CommandAnswer[] = [];
  let { revision } = reader;
  do {
    if (takesRevision(reader.outcome)) revision += 1;
    answers.push(new CommandAnswer(reader, revision));
  } while (reader.next());
  return answers;
}

function settle(
  batch: Batch,
  at: number,
  answer: CommandAnswer | undefined,
  result: () => unknown,
): void {
  try {
    const failure = answer && errorOf(batch, answer);
    if (failure) throw failure;
    batch.resolves[at]?.(result());
  } catch (error) {
    batch.rejects[at]?.(error);
  }
}

/** The entry whose revision or value was not as expected; `undefined` if there is none. */
export function entryThere({ bytes }: CommandAnswer, codec: Codec): StoreEntry | undefined {
  const [entry] = entriesOf(bytes, codec);
  if (entry === undefined || entry.value !== undefined) return entry;
  // Many conditions have failed in one batch, and there are large values.
  const message = `'${entry.key}' was not changed, and its value does not fit into the answer`;
  throw new RaftError('RAFT_VALUE_TOO_LARGE', `${message}; make fewer calls at once`, {
    details: { outcome: 'rejected' },
  });
}

/** Errors that mean the same for every call. The others are for whoever knows what was asked. */
function errorOf(batch: Batch, answer: CommandAnswer): RaftError | undefined {
  const { outcome: code, bytes } = answer;
  switch (code) {
    case outcome.full:
      return storeFull(bytes, answer.note);
    case outcome.answeredLongAgo:
    case outcome.sessionExpired:
      return sessionExpired(batch);
    case outcome.refused:
      return refusedForGood(batch, 'wrong-machine');
    case outcome.claimed:
      return givenUp();
    case outcome.failed:
      return machineThrew(`${machineValue(bytes)}`, answer.cause);
    default:
      if (code >= outcome.ok && code <= outcome.keyTooLong) return undefined;
      // Nobody knows what this outcome means.
      return new RaftError('RAFT_BROKEN_INVARIANT', `outcome ${outcomeName(code)}`, {
        details: { outcome: batch.failedOutcome },
      });
  }
}

function givenUp(): RaftError {
  const message = 'settle() has given this write up; repeat it with a new number';
  return new RaftError('RAFT_SESSION_EXPIRED', message, { details: { outcome: 'rejected' } });
}

function nameOfAnother(): RaftError {
  return invalidOption('once', 'names another write', 'a number of its own for each write');
}

/** The value of a key. If it cannot be read, the error names the key. */
export function decode(codec: Codec, key: Key, { bytes, start, end }: ByteRange): Value {
  try {
    return decodeRange(codec, bytes, start, end);
  } catch (error) {
    throw unreadableAt(key, error);
  }
}

function decodeRange(codec: Codec, bytes: Buffer, start: number, end: number): Value {
  // The usual codec needs no view of its own for each value.
  if (codec === codecs.balsa) return decodeValue(bytes, start, end);
  return codec.decode(bytes.subarray(start, end));
}

/** The entries that stand in an answer; see `entry.ts`. */
export function entriesOf(bytes: Buffer, codec: Codec, start = 0): StoreEntry[] {
  const reader = new EntryReader();
  const entries: StoreEntry[] = [];
  reader.reset({ bytes, start, end: bytes.length });
  while (reader.next()) entries.push(entryAt(reader, codec));
  return entries;
}

/** The entry at a reader. A key that was deleted has the version 0. */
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
