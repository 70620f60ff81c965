/**
 * Frames between nodes as records that people read and that JSON carries: under the names of the
 * course project that scripts of chistributed come from, with the fields of the paper.
 *
 *     append-entries   appendEntries   with prevLogIndex
 *     heartbeat        appendEntries   without; roundTrip if it confirms a read
 *     read-index       redirectGet     a question for the index to read at
 *     redirect-write   redirectSet     a client batch on its way to the leader
 *
 * All others have their own name in camel case, such as `requestVote`. Answers have the same names
 * and `Response` behind them. `record-frame.ts` is the way back.
 */

import type { Frame } from '../../actor/mailbox/mailbox.js';
import { orNothing } from '../../base/errors.js';
import { jsonText } from '../../base/print/json-text.js';
import { stringText } from '../../base/print/string-text.js';
import { BatchReader, commandFlag, op, opName } from '../../protocol/command.js';
import { configurationText } from '../../protocol/configuration-entry.js';
import { clientFrame, refusalReason } from '../../protocol/frames.js';
import { decodeValue } from '../../protocol/value.js';
import type { Entry, Message, MessageKind } from '../../raft/message.js';
import { decodeMessage, fieldsOf } from '../wire.js';

/** What JSON can say. */
export type RecordValue = null | boolean | number | string | readonly RecordValue[] | RecordFields;

/** The fields of a message by name, as JSON values. */
export interface RecordFields {
  readonly [name: string]: RecordValue;
}

/** One message between nodes. */
export interface MessageRecord {
  /** The type of the message, as a `record` of `Cluster.held` shows it. */
  readonly type: string;
  /** The other fields, as plain data. */
  readonly fields: RecordFields;
}

/** The type of the record of a message. */
export function recordType(kind: MessageKind): string {
  return kind
    .replace('heartbeat', 'round-trip')
    .replace('read-index', 'redirect-get')
    .replace(/-([a-z])/g, (_, letter: string) => letter.toUpperCase());
}

/** What a field of a message is called in its record. */
export function recordField(kind: MessageKind, name: string): string {
  if (name === 'granted') return 'voteGranted';
  // A `redirectGet` has an id as a `redirectSet` has.
  return name === 'readId' && kind.startsWith('read-index') ? 'id' : name;
}

/** Reads a frame between nodes; `undefined` for any other. Nothing of the frame is kept. */
export function recordOf(frame: Frame): MessageRecord | undefined {
  const { correlationId: id } = frame;
  switch (frame.kind) {
    case clientFrame.redirectWrite:
      return { type: 'redirectSet', fields: { id, commands: commandsOf(frame) } };
    case clientFrame.writeReply:
      return { type: 'redirectSetResponse', fields: { id } };
    case clientFrame.refusal: {
      const error = refusalReason(frame.bytes.readUInt32LE(frame.start));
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

/** The commands of a payload, over all of its batches. */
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

/** The bytes of a value. A store may have another codec than that of balsa. */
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

/** Only shared parts and holes make a text so much longer than its bytes. */
const lengthPerByte = 16;
const plainLengthMin = 2 ** 16;

/** A value as far as JSON can say it. If that is too long, the beginning of its text. */
function plain(value: unknown, byteLength: number): RecordValue {
  if (typeof value === 'string') return value;
  const lengthMax = Math.max(plainLengthMin, lengthPerByte * byteLength);
  // JSON has no text for a bigint, or for a value that holds itself.
  const json = orNothing(() => jsonText(value, { lengthMax }) ?? 'null');
  if (json === undefined) return stringText(value, lengthMax);
  return json.length > lengthMax ? json : (JSON.parse(json) as RecordValue);
}
