/**
 * Decodes the binary frames between nodes into readable JSON records. Fault injection and the
 * simulator use them to show messages, and the chistributed adapter to exchange them.
 * `record-frame.ts` converts in the other direction.
 *
 * Fields are named as in the Raft paper. Types are named as in the course project for chistributed,
 * a distributed systems simulator whose scripts balsa can run:
 *
 *     append-entries   appendEntries   has prevLogIndex
 *     heartbeat        appendEntries   has no prevLogIndex; roundTrip if it confirms a read
 *     read-index       redirectGet     a follower's ReadIndex request
 *     redirect-write   redirectSet     a client batch that is forwarded to the leader
 *
 * All other messages use their own name in camel case, such as `requestVote`. The type of a
 * response is that of its request followed by `Response`.
 */

import type { Frame } from '../../actor/mailbox/mailbox.ts';
import { tryOrUndefined } from '../../base/errors.ts';
import { jsonText } from '../../base/print/json-text.ts';
import { stringText } from '../../base/print/string-text.ts';
import { BatchReader } from '../../protocol/batch-reader.ts';
import { commandFlag, op, opName } from '../../protocol/command.ts';
import { configurationText } from '../../protocol/configuration-entry.ts';
import { clientFrame, rejectionReason } from '../../protocol/frames.ts';
import { decodeValue } from '../../protocol/value.ts';
import type { Entry, Message, MessageKind } from '../../raft/message.ts';
import { decodeMessage, fieldsOf } from '../wire.ts';

/** Any JSON value. */
export type RecordValue = null | boolean | number | string | readonly RecordValue[] | RecordFields;

/**
 * The contents of a message between nodes, as an object that maps field names such as `term` to
 * JSON values.
 */
export interface RecordFields {
  readonly [name: string]: RecordValue;
}

/**
 * A message between nodes as plain JSON data, with a `type` and its `fields`. `cluster.inject`
 * accepts messages in this form, and `cluster.onMessage` and `cluster.held` provide it as `record`.
 */
export interface MessageRecord {
  /** The message type in camel case, such as `requestVote` or `appendEntries`. */
  readonly type: string;
  /** The contents of the message, such as `term`, as plain JSON data. */
  readonly fields: RecordFields;
}

/** Returns the record type for a kind of Raft message. */
export function recordType(kind: MessageKind): string {
  return kind
    .replace('heartbeat', 'round-trip')
    .replace('read-index', 'redirect-get')
    .replace(/-([a-z])/g, (_, letter: string) => letter.toUpperCase());
}

/** Returns the name that a message field has in a record. */
export function recordField(kind: MessageKind, name: string): string {
  if (name === 'granted') return 'voteGranted';
  // `redirectGet` calls its request id `id`, as `redirectSet` does.
  return name === 'readId' && kind.startsWith('read-index') ? 'id' : name;
}

/**
 * Decodes a frame between nodes, or returns `undefined` for any other frame. The record does not
 * refer to the frame's memory.
 */
export function recordOf(frame: Frame): MessageRecord | undefined {
  const { correlationId: id } = frame;
  switch (frame.kind) {
    case clientFrame.redirectWrite:
      return { type: 'redirectSet', fields: { id, commands: commandsOf(frame) } };
    case clientFrame.writeResponse:
      return { type: 'redirectSetResponse', fields: { id } };
    case clientFrame.refusal: {
      const error = rejectionReason(frame.bytes.readUInt32LE(frame.start));
      return { type: 'redirectSetResponse', fields: { id, error } };
    }
    default: {
      const message = decodeMessage(frame, '', '');
      return message && recordOfMessage(message);
    }
  }
}

function recordOfMessage(message: Message): MessageRecord {
  const { kind, term } = message;
  const values = message as unknown as Readonly<Record<string, number | boolean | undefined>>;
  const fields: Record<string, RecordValue> = { term };
  for (const { name } of fieldsOf[kind]) {
    const value = values[name];
    if (value !== undefined) fields[recordField(kind, name)] = value;
  }
  switch (kind) {
    case 'append-entries':
      fields['entries'] = message.entries.map(entryRecord);
      break;
    case 'install-snapshot':
      fields['data'] = Buffer.from(message.bytes).toString('base64');
      fields['done'] = message.isLast;
      break;
    case 'heartbeat':
    case 'heartbeat-response': {
      if (message.readId > 0) break;
      const { readId: _, ...rest } = fields;
      return kind === 'heartbeat'
        ? { type: 'appendEntries', fields: { ...rest, entries: [] } }
        : { type: 'appendEntriesResponse', fields: { ...rest, success: true } };
    }
    default:
  }
  return { type: recordType(kind), fields };
}

function entryRecord({ index, term, kind, payload, configuration }: Entry): RecordFields {
  if (configuration) return { index, term, kind, members: configurationText(configuration) };
  if (kind !== 'command') return { index, term, kind };
  const { buffer, byteOffset, length } = payload;
  const bytes = Buffer.from(buffer, byteOffset, length);
  return { index, term, kind, commands: commandsOf({ bytes, start: 0, end: length }) };
}

/** Lists the commands in all batches of a payload. */
function commandsOf({ bytes, start, end }: Pick<Frame, 'bytes' | 'start' | 'end'>): RecordFields[] {
  const commands: RecordFields[] = [];
  const reader = new BatchReader();
  reader.reset({ bytes, start, end });
  while (reader.nextBatch()) while (reader.nextCommand()) commands.push(commandRecord(reader));
  return commands;
}

function commandRecord(reader: BatchReader): RecordFields {
  const { bytes, keyEnd, valueEnd } = reader;
  switch (reader.op) {
    case op.set:
    case op.update:
      return { op: 'set', key: reader.key(), value: shownValue(bytes, keyEnd, valueEnd) };
    case op.delete:
      return { op: 'delete', key: reader.key() };
    case op.cas: {
      const isAbsent = reader.has(commandFlag.expectsAbsent);
      const expected = isAbsent ? null : shownExpected(reader);
      const isDeleted = reader.has(commandFlag.deletes);
      const value = isDeleted ? null : shownValue(bytes, keyEnd, valueEnd);
      return { op: 'cas', key: reader.key(), expected, value };
    }
    default: {
      const name = opName(reader.op);
      return reader.keyEnd > reader.keyStart ? { op: name, key: reader.key() } : { op: name };
    }
  }
}

function shownExpected(reader: BatchReader): RecordValue {
  const { bytes, valueEnd, argumentsEnd } = reader;
  if (!reader.has(commandFlag.expectsHash)) return shownValue(bytes, valueEnd, argumentsEnd);
  return { sha256: bytes.toString('hex', valueEnd, argumentsEnd) };
}

/**
 * Decodes a stored value for display. A store may use a custom codec, so this falls back to JSON
 * and then to plain text.
 */
function shownValue(bytes: Buffer, start: number, end: number): RecordValue {
  try {
    return plain(decodeValue(bytes, start, end), end - start);
  } catch {
    const text = bytes.toString('utf8', start, end);
    try {
      return JSON.parse(text) as RecordValue;
    } catch {
      return text;
    }
  }
}

/**
 * The most JSON characters per encoded byte. Only shared references and sparse arrays can exceed
 * this.
 */
const lengthPerByte = 16;
const plainLengthMin = 2 ** 16;

/**
 * Converts a value to JSON data as far as possible. If it is too long, returns the start of its
 * text.
 */
function plain(value: unknown, byteLength: number): RecordValue {
  if (typeof value === 'string') return value;
  const lengthMax = Math.max(plainLengthMin, lengthPerByte * byteLength);
  // JSON cannot represent a bigint or a circular value.
  const json = tryOrUndefined(() => jsonText(value, { lengthMax }) ?? 'null');
  if (json === undefined) return stringText(value, lengthMax);
  return json.length > lengthMax ? json : (JSON.parse(json) as RecordValue);
}
