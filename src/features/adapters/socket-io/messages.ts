/**
 * The messages of socket.io's cluster adapter, as parts.
 *
 * The first part is a head in JSON. A packet follows as the server's own parser has encoded it, so
 * a client of another server gets what a local one gets. Other payloads follow as JSON.
 */

import { RaftError } from '../../../base/errors.js';
import { MessageType } from './base.js';
import type { Part } from './frames.js';

/** What a socket.io server has of its parser. */
export interface ParserOwner {
  readonly encoder: { encode(packet: object): unknown[] };
  readonly _parser: { readonly Decoder: new (options: object) => Decoder };
}

interface Decoder {
  on(event: 'decoded', listener: (packet: Packet) => void): unknown;
  add(part: Part): void;
}

export interface Packet {
  readonly data?: unknown[];
  readonly id?: number;
}

/** What a server needs to know to ignore a message. */
export interface Head {
  readonly type: MessageType;
  readonly nsp: string;
  /** The server that a response is for. */
  readonly to?: string | undefined;
  readonly requestId?: string | undefined;
  /** The server does not have this namespace. Its response has no fields. */
  readonly isAbsent?: boolean;
}

/** The `data` of a message of the base class. Its type says which fields it has. */
export interface Fields {
  readonly requestId?: string | undefined;
  readonly packet?: unknown;
  readonly opts?: { rooms: unknown[]; except: unknown[]; flags?: { timeout?: number } | undefined };
  readonly rooms?: readonly unknown[];
  readonly close?: boolean;
  readonly sockets?: unknown[];
  readonly clientCount?: number;
}

const ackPacketType = 3;

/** These limits guard a server against its clients. What a server sends has none. */
const decoderOptions = {
  maxAttachments: Infinity,
  maxPayloadElements: Infinity,
  maxBinaryDepth: Infinity,
};

/** Throws what the parser or `JSON.stringify` throws, as for a cycle. */
export function encodeMessage(server: ParserOwner, head: Head, fields: Fields): Part[] {
  const { packet, requestId: _, ...rest } = fields;
  const encode = (one: object): Part[] => {
    const encoded = server.encoder.encode({ ...one, nsp: head.nsp }).map(partOf);
    return [JSON.stringify(head), JSON.stringify(rest), ...encoded];
  };
  if (head.type === MessageType.BROADCAST) return encode(packet as Packet);
  if (head.type === MessageType.BROADCAST_ACK) {
    return encode({ type: ackPacketType, id: 0, data: packet === undefined ? [] : [packet] });
  }
  return [JSON.stringify(head), JSON.stringify({ ...rest, packet })];
}

/** Reads the parts after the head. */
export function decodeFields(server: ParserOwner, head: Head, parts: Iterable<Part>): Fields {
  const [json, ...encoded] = parts;
  const fields = { ...JSON.parse(json as string), requestId: head.requestId };
  if (encoded.length === 0) return fields;
  const decoder = new server._parser.Decoder(decoderOptions);
  decoder.on('decoded', (packet) => {
    fields.packet = head.type === MessageType.BROADCAST ? packet : packet.data?.[0];
  });
  for (const part of encoded) decoder.add(part);
  return fields;
}

function partOf(encoded: unknown): Part {
  if (typeof encoded === 'string') return encoded;
  if (encoded instanceof ArrayBuffer) return new Uint8Array(encoded);
  if (ArrayBuffer.isView(encoded)) {
    return new Uint8Array(encoded.buffer, encoded.byteOffset, encoded.byteLength);
  }
  const message = 'a packet has a Blob, which a server cannot send; pass its bytes in a Buffer';
  throw new RaftError('RAFT_VALUE_NOT_CLONEABLE', message, { details: { outcome: 'rejected' } });
}
