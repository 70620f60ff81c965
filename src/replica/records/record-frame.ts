/**
 * Encodes a JSON message record, such as `{ type: 'requestVote', fields: { term: 2 } }`, as the
 * binary frame that a node would send. This lets fault injection and the chistributed adapter
 * deliver externally written messages to a node, so all fields are validated.
 *
 * `message-record.ts` defines the record format and converts in the other direction.
 */
import type { Lane } from '../../actor/mailbox/link.ts';
import { RaftError } from '../../base/errors.ts';
import { BatchWriter } from '../../protocol/batch-writer.ts';
import { batchHeaderBytes, op as opCode } from '../../protocol/command.ts';
import { clientFrame } from '../../protocol/frames.ts';
import { valueByteLength } from '../../protocol/value.ts';
import type { Entry, Message, MessageKind } from '../../raft/message.ts';
import type { Channel } from '../channel.ts';
import { encodeMessage, fieldsOf } from '../wire.ts';
import {
  type MessageRecord,
  type RecordFields,
  type RecordValue,
  recordField,
  recordType,
} from './message-record.ts';

/** A frame without a sender or receiver. */
export interface BareFrame {
  readonly lane: Lane;
  readonly kind: number;
  readonly correlationId: number;
  readonly body: Uint8Array;
}

/**
 * Encodes a record as a frame. Returns `undefined` for an unknown type, which a node would ignore.
 *
 * `term` is required in Raft messages. Other absent fields default to 0, false or empty. Throws
 * `RAFT_INVALID_OPTION` if a required field is missing or a field has the wrong type.
 */
export function frameOfRecord({ type, fields }: MessageRecord): BareFrame | undefined {
  if (type === 'redirectSet') {
    const kind = clientFrame.redirectWrite;
    const body = batch(redirectedCommands(fields));
    return { lane: 'bulk', kind, correlationId: numberOf(fields, 'id', 0), body };
  }
  const kind = kindOf(type, fields);
  return kind && encoded(messageOf(kind, fields));
}

const kindsByType = new Map(
  (Object.keys(fieldsOf) as MessageKind[]).map((kind) => [recordType(kind), kind]),
);

function kindOf(type: string, fields: RecordFields): MessageKind | undefined {
  const kind = kindsByType.get(type);
  if (kind === 'append-entries' && !Object.hasOwn(fields, 'prevLogIndex')) return 'heartbeat';
  if (kind === 'append-entries-response' && !Object.hasOwn(fields, 'matchIndex')) {
    return 'heartbeat-response';
  }
  return kind;
}

function messageOf(kind: MessageKind, fields: RecordFields): Message {
  const message: Record<string, unknown> = { kind, term: numberOf(fields, 'term') };
  for (const { name, type } of fieldsOf[kind]) {
    const key = recordField(kind, name);
    if (type === 'boolean') message[name] = flagOf(fields, key);
    else if (type === 'number' || Object.hasOwn(fields, key)) {
      message[name] = numberOf(fields, key, 0);
    }
  }
  if (kind === 'append-entries') {
    const firstIndex = numberOf(fields, 'prevLogIndex') + 1;
    message['entries'] = listOf(fields, 'entries').map((entry, at) =>
      entryOf(entry, firstIndex + at),
    );
  } else if (kind === 'install-snapshot') {
    const { data = '' } = fields;
    if (typeof data !== 'string') throw invalid('data', data, 'a base64 string');
    message['bytes'] = Buffer.from(data, 'base64');
    message['isLast'] = flagOf(fields, 'done');
  }
  return message as unknown as Message;
}

function entryOf(entry: RecordValue, index: number): Entry {
  const fields = objectOf(entry, 'an entry');
  const term = numberOf(fields, 'term');
  if (fields['kind'] === 'noop') {
    return { index, term, kind: 'noop', byteLength: 0, payload: Buffer.alloc(0) };
  }
  const payload = batch(listOf(fields, 'commands'));
  return { index, term, kind: 'command', byteLength: payload.length, payload };
}

/**
 * Returns the commands of a `redirectSet`. As in the chistributed course project, a single `set`
 * can be given directly as the fields `key` and `value`.
 */
function redirectedCommands(fields: RecordFields): readonly RecordValue[] {
  const commands = listOf(fields, 'commands');
  if (commands.length > 0) return commands;
  return [{ op: 'set', key: fields['key'] ?? null, value: fields['value'] ?? null }];
}

/** Encodes `set` and `delete` commands as one client batch without a session. */
function batch(commands: readonly RecordValue[]): Buffer {
  const sizes = commands.map((command) => {
    const { key = '', value = null } = objectOf(command, 'a command');
    return 24 + 3 * String(key).length + valueByteLength(value);
  });
  const bytes = Buffer.alloc(batchHeaderBytes + sizes.reduce((sum, size) => sum + size, 8));
  const writer = new BatchWriter();
  writer.reset(bytes);
  for (const command of commands) {
    const { op, key, value = null } = objectOf(command, 'a command');
    if (typeof key !== 'string') throw invalid('key', key, 'a string');
    if (op === 'set') writer.set(key, value);
    else if (op === 'delete') writer.add(opCode.delete, key);
    else throw invalid('op', op, "'set' or 'delete'");
  }
  const stamp = { clientId: 0, firstSerial: 0, lowestSerial: 0 };
  return bytes.subarray(0, writer.finish(stamp));
}

/**
 * Runs a node's normal message encoder against a fake channel that captures the frame in a new
 * buffer.
 */
function encoded(message: Message): BareFrame {
  const entries = message.kind === 'append-entries' ? message.entries : [];
  const entryAt = (index: number): Entry | undefined => entries.find((one) => one.index === index);
  let frame: BareFrame | undefined;
  let body = Buffer.alloc(0);
  const channel: Channel = {
    get bytes() {
      return body;
    },
    offset: 0,
    refusal: 'full',
    begin: (lane, kind, byteLength) => {
      body = Buffer.alloc(byteLength);
      frame = { lane, kind, correlationId: 0, body };
      return true;
    },
    end: () => {},
  };
  encodeMessage(channel, message, {
    snapshotPart: () => (message.kind === 'install-snapshot' ? message : undefined),
    termAt: (index) => entryAt(index)?.term,
    payload: (index) => {
      const bytes = Buffer.from(entryAt(index)?.payload ?? []);
      return { bytes, start: 0, end: bytes.length };
    },
  });
  if (frame !== undefined) return frame;
  // Encoding fails only if two entries got the same index, which takes a rounding error.
  const text =
    "The log indexes of the message's entries exceed Number.MAX_SAFE_INTEGER. Use a smaller " +
    "'prevLogIndex'.";
  throw new RaftError('RAFT_INVALID_OPTION', text, { details: { option: 'entries' } });
}

function numberOf(fields: RecordFields, name: string, fallback?: number): number {
  const value = Object.hasOwn(fields, name) ? fields[name] : fallback;
  if (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0) return value;
  throw invalid(name, value, 'a non-negative integer');
}

function flagOf(fields: RecordFields, name: string): boolean {
  const value = Object.hasOwn(fields, name) ? fields[name] : false;
  if (typeof value === 'boolean') return value;
  throw invalid(name, value, 'true or false');
}

function listOf(fields: RecordFields, name: string): readonly RecordValue[] {
  const value: unknown = Object.hasOwn(fields, name) ? fields[name] : [];
  if (Array.isArray(value)) return value;
  throw invalid(name, value, 'a list');
}

function objectOf(value: RecordValue, what: string): RecordFields {
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) {
    return value as RecordFields;
  }
  throw invalid(what, value, 'an object');
}

function invalid(field: string, value: unknown, expected: string): RaftError {
  const found = value === undefined ? 'missing' : JSON.stringify(value);
  return new RaftError('RAFT_INVALID_OPTION', `${field} is ${found}; expected ${expected}`, {
    details: { option: field },
  });
}
