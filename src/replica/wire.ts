/**
 * The wire format of Raft messages: encodes them into the frames that nodes exchange, and decodes
 * them.
 *
 * A frame's body starts with the term, followed by the message's fields in the order of
 * `messageFields`. Each is an f64. Two kinds of messages have more data after the fields:
 *
 *     append-entries    f64 count, then per entry: f64 term, u32 kind, u32 byteLength, payload
 *                       (padded to 8)
 *     install-snapshot  f64 isLast, f64 byteLength, then the bytes
 *
 * All numbers are little-endian. The sender and receiver are in the frame's envelope and are not
 * repeated in the body. The cluster membership travels in the payload of configuration entries and
 * inside snapshots.
 *
 * AppendEntries and its acknowledgement have specialized encoders and decoders. They make up most
 * write traffic, and a generic loop over the fields takes three times as long.
 */

import type { Frame } from '../actor/mailbox/mailbox.ts';
import { asInteger } from '../base/memory/integer.ts';
import { setBytes } from '../base/memory/shared-copy.ts';
import { bytesIn, copyBytes, viewOf } from '../protocol/bytes.ts';
import { decodeConfiguration } from '../protocol/configuration-entry.ts';
import { clientFrame } from '../protocol/frames.ts';
import {
  type Entry,
  type FieldType,
  type Message,
  type MessageKind,
  messageFields,
  type NodeId,
  type OutboundMessage,
} from '../raft/message.ts';
import { entryKinds } from '../storage/format.ts';
import type { StoredLog } from '../storage/storage.ts';
import type { Channel } from './channel.ts';

const kinds = Object.keys(messageFields) as readonly MessageKind[];

/**
 * The frame kind of each Raft message. Kinds from 64 up are client frames (`protocol/frames.ts`).
 */
export const messageCode: Readonly<Record<MessageKind, number>> = byKind(
  (_, position) => position + 1,
);

/** A message field that is encoded as an f64. */
interface Field {
  readonly name: string;
  readonly type: FieldType;
}

/** The fields of each message, in wire order. */
export const fieldsOf: Readonly<Record<MessageKind, readonly Field[]>> = byKind((kind) => {
  const fields: Readonly<Record<string, FieldType>> = messageFields[kind];
  return Object.entries(fields).map(([name, type]) => ({ name, type }));
});

function byKind<T>(of: (kind: MessageKind, position: number) => T): Record<MessageKind, T> {
  const entries = kinds.map((kind, position) => [kind, of(kind, position)]);
  return Object.fromEntries(entries) as Record<MessageKind, T>;
}

/** The names of the client frames. They are public, because fault rules select frames by name. */
const clientKindNames: Readonly<Record<keyof typeof clientFrame, string>> = {
  write: 'write',
  redirectWrite: 'redirect-write',
  read: 'read',
  writeResponse: 'write-reply',
  partOfResponse: 'part-of-reply',
  refusal: 'refusal',
  leaderHint: 'leader-hint',
  lockNews: 'lock-news',
  writePending: 'write-pending',
  watch: 'watch',
  hold: 'hold',
};

const clientKinds = new Map<number, string>(
  Object.entries(clientKindNames).map(([key, name]) => [
    clientFrame[key as keyof typeof clientFrame],
    name,
  ]),
);

/**
 * Returns the readable name of a frame kind, such as `append-entries` or `write`, for fault rules
 * and traces.
 */
export function frameName(code: number): string {
  return kinds[code - 1] ?? clientKinds.get(code) ?? `kind-${code}`;
}

const f64 = 8;
const appendHeaderBytes = 6 * f64;
const entryHeaderBytes = 2 * f64;
/** The encoding of an optional field that is not set. */
const absent = -1;

export type Outbound<K extends MessageKind> = Extract<OutboundMessage, { readonly kind: K }>;

/** Supplies the entry payloads and snapshot bytes that outgoing messages refer to. */
export interface MessageSource extends Pick<StoredLog, 'payload' | 'termAt'> {
  /**
   * Returns the snapshot's bytes from the message's offset on, or `undefined` if it no longer
   * exists.
   */
  snapshotPart(
    message: Outbound<'install-snapshot'>,
  ): { readonly bytes: Uint8Array; readonly isLast: boolean } | undefined;
}

/**
 * Encodes a message into the channel and sends it. Returns false if the channel rejected the frame,
 * or if the entries or snapshot that the message refers to no longer exist. The Raft core treats
 * both as a lost message.
 *
 * `unstored` contains the newest log entries, which `source` does not have yet.
 */
export function encodeMessage(
  channel: Channel,
  message: OutboundMessage,
  source: MessageSource,
  unstored: readonly Entry[] = [],
): boolean {
  if (message.kind === 'append-entries') return encodeAppend(channel, message, source, unstored);
  if (message.kind === 'append-entries-response') return encodeAppendResponse(channel, message);
  if (message.kind === 'install-snapshot') return encodePart(channel, message, source);
  if (!channel.begin('control', messageCode[message.kind], fieldBytes(message.kind))) return false;
  channel.end(writeFields(channel, message) - channel.offset);
  return true;
}

/** Returns the encoded size of a message's term and fields. */
function fieldBytes(kind: MessageKind): number {
  return (1 + fieldsOf[kind].length) * f64;
}

/** Writes the term and the fields, and returns the offset after them. */
function writeFields({ bytes, offset }: Channel, message: OutboundMessage): number {
  const values = message as unknown as Readonly<Record<string, number | boolean | undefined>>;
  const view = viewOf(bytes);
  view.setFloat64(offset, message.term, true);
  let at = offset + f64;
  for (const { name } of fieldsOf[message.kind]) {
    view.setFloat64(at, Number(values[name] ?? absent), true);
    at += f64;
  }
  return at;
}

function encodePart(
  channel: Channel,
  message: Outbound<'install-snapshot'>,
  source: MessageSource,
): boolean {
  const part = source.snapshotPart(message);
  if (part === undefined) return false;
  const byteLength = fieldBytes(message.kind) + 2 * f64 + part.bytes.byteLength;
  if (!channel.begin('bulk', messageCode[message.kind], byteLength)) return false;
  let at = writeFields(channel, message);
  at = channel.bytes.writeDoubleLE(Number(part.isLast), at);
  at = channel.bytes.writeDoubleLE(part.bytes.byteLength, at);
  setBytes(channel.bytes, part.bytes, at);
  channel.end(byteLength);
  return true;
}

function encodeAppend(
  channel: Channel,
  message: Outbound<'append-entries'>,
  storage: MessageSource,
  unstored: readonly Entry[],
): boolean {
  const { entries } = message;
  const first = unstored[0]?.index ?? Number.POSITIVE_INFINITY;
  let byteLength = appendHeaderBytes;
  for (const entry of entries) {
    const { index } = entry;
    const term = index < first ? storage.termAt(index) : unstored[index - first]?.term;
    if (term !== entry.term) return false;
    byteLength += entryHeaderBytes + align8(entry.byteLength);
  }
  // An empty append also uses the bulk lane. If it overtook entries, they would appear to be lost.
  if (!channel.begin('bulk', messageCode['append-entries'], byteLength)) return false;
  const { bytes, offset } = channel;
  const view = viewOf(bytes);
  view.setFloat64(offset, message.term, true);
  view.setFloat64(offset + f64, message.prevLogIndex, true);
  view.setFloat64(offset + 2 * f64, message.prevLogTerm, true);
  view.setFloat64(offset + 3 * f64, message.leaderCommit, true);
  view.setFloat64(offset + 4 * f64, message.replicatedByAll, true);
  view.setFloat64(offset + 5 * f64, entries.length, true);
  let at = offset + appendHeaderBytes;
  for (const entry of entries) {
    view.setFloat64(at, entry.term, true);
    view.setUint32(at + f64, entryKinds.indexOf(entry.kind), true);
    view.setUint32(at + f64 + 4, entry.byteLength, true);
    at += entryHeaderBytes;
    if (entry.index < first) copyBytes(storage.payload(entry.index), bytes, at);
    else setBytes(bytes, (unstored[entry.index - first] as Entry).payload, at);
    at += align8(entry.byteLength);
  }
  channel.end(byteLength);
  return true;
}

function encodeAppendResponse(
  channel: Channel,
  message: Outbound<'append-entries-response'>,
): boolean {
  const byteLength = 7 * f64;
  if (!channel.begin('control', messageCode['append-entries-response'], byteLength)) return false;
  const { bytes, offset } = channel;
  const view = viewOf(bytes);
  view.setFloat64(offset, message.term, true);
  view.setFloat64(offset + f64, message.success ? 1 : 0, true);
  view.setFloat64(offset + 2 * f64, message.matchIndex, true);
  view.setFloat64(offset + 3 * f64, message.prevLogIndex, true);
  view.setFloat64(offset + 4 * f64, message.conflictIndex ?? absent, true);
  view.setFloat64(offset + 5 * f64, message.conflictTerm ?? absent, true);
  view.setFloat64(offset + 6 * f64, message.lastLogIndex, true);
  channel.end(byteLength);
  return true;
}

/**
 * Decodes a frame from another node. Returns `undefined` if it is not a Raft message. Entry
 * payloads are views of the frame's memory, and are valid only as long as the frame is.
 */
export function decodeMessage(frame: Frame, from: NodeId, to: NodeId): Message | undefined {
  const kind = kinds[frame.kind - 1];
  if (kind === undefined) return undefined;
  const { bytes, start } = frame;
  const view = viewOf(bytes);
  if (kind === 'append-entries') return decodeAppend(frame, view, from, to);
  if (kind === 'append-entries-response' && numberAt(view, start + f64) === 1) {
    return decodeAcknowledgement(frame, view, from, to);
  }
  const message: Record<string, unknown> = { kind, from, to, term: numberAt(view, start) };
  let at = start + f64;
  for (const { name, type } of fieldsOf[kind]) {
    const value = numberAt(view, at);
    if (type === 'boolean') message[name] = value === 1;
    else if (value !== absent) message[name] = value;
    at += f64;
  }
  if (kind === 'install-snapshot') {
    message['isLast'] = numberAt(view, at) === 1;
    const from = at + 2 * f64;
    message['bytes'] = bytes.subarray(from, from + numberAt(view, at + f64));
  }
  return message as unknown as Message;
}

function decodeAppend({ bytes, start }: Frame, view: DataView, from: NodeId, to: NodeId): Message {
  const prevLogIndex = numberAt(view, start + f64);
  return {
    kind: 'append-entries',
    from,
    to,
    term: numberAt(view, start),
    prevLogIndex,
    prevLogTerm: numberAt(view, start + 2 * f64),
    leaderCommit: numberAt(view, start + 3 * f64),
    replicatedByAll: numberAt(view, start + 4 * f64),
    entries: decodeEntries(bytes, view, start + 5 * f64, prevLogIndex + 1),
  };
}

/** Decodes a successful AppendEntries response, which has no conflict fields. */
function decodeAcknowledgement(
  { start }: Frame,
  view: DataView,
  from: NodeId,
  to: NodeId,
): Message {
  return {
    kind: 'append-entries-response',
    from,
    to,
    term: numberAt(view, start),
    success: true,
    matchIndex: numberAt(view, start + 2 * f64),
    prevLogIndex: numberAt(view, start + 3 * f64),
    lastLogIndex: numberAt(view, start + 6 * f64),
  };
}

function decodeEntries(bytes: Buffer, view: DataView, start: number, firstIndex: number): Entry[] {
  const entries: Entry[] = [];
  const end = firstIndex + numberAt(view, start);
  let at = start + f64;
  for (let index = firstIndex; index < end; index += 1) {
    const term = numberAt(view, at);
    const kind = entryKinds[view.getUint32(at + f64, true)] ?? 'command';
    const byteLength = view.getUint32(at + f64 + 4, true);
    at += entryHeaderBytes;
    const payload = bytesIn({ bytes, start: at, end: at + byteLength });
    if (kind === 'configuration') {
      const configuration = decodeConfiguration({ bytes, start: at, end: at + byteLength });
      entries.push({ index, term, kind, byteLength, payload, configuration });
    } else entries.push({ index, term, kind, byteLength, payload });
    at += align8(byteLength);
  }
  return entries;
}

function numberAt(view: DataView, at: number): number {
  return asInteger(view.getFloat64(at, true));
}

function align8(byteLength: number): number {
  return (byteLength + 7) & ~7;
}
