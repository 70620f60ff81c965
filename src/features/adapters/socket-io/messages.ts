/**
 * Serializes the messages that socket.io servers exchange through balsa's adapter.
 *
 * A message is a list of text or binary _parts_. The first is a JSON header (`MessageHeader`), and
 * the second holds the other fields as JSON. A broadcast packet or a client's acknowledgement
 * follows in the encoding of the server's own parser, so clients on other servers receive exactly
 * what local clients do. Other payloads are included in the JSON.
 */

import { RaftError } from '../../../base/errors.ts';
import { MessageType } from './base.ts';
import type { Part } from './frames.ts';
import type { Sealed } from './sealing.ts';

/** The parts of a socket.io server that give access to its packet parser. */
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

/** The header of a message: enough for a server to route or ignore it without decoding the rest. */
export interface MessageHeader {
  readonly type: MessageType;
  readonly nsp: string;
  /** For a response, the id of the server that made the request. */
  readonly to?: string | undefined;
  readonly requestId?: string | undefined;
  /**
   * Set in a response from a server that does not have this namespace. Such a response has no
   * fields.
   */
  readonly isAbsent?: boolean;
}

/** The `data` of a `ClusterAdapter` message. The message type determines which fields are set. */
export interface MessageFields {
  readonly requestId?: string | undefined;
  readonly packet?: unknown;
  readonly opts?: { rooms: unknown[]; except: unknown[]; flags?: { timeout?: number } | undefined };
  readonly rooms?: readonly unknown[];
  readonly close?: boolean;
  /** In a `fetchSockets` request, the key for the responses. balsa 0.7.0 and earlier send none. */
  readonly publicKey?: string;
  /** The sockets in the response to such a request. */
  readonly sealed?: Sealed;
  /** An empty list, which a server without matching sockets sends in place of `sealed`. */
  readonly sockets?: unknown[];
  readonly clientCount?: number;
}

/** The packet type of an acknowledgement in the socket.io protocol. */
const ackPacketType = 3;

/**
 * Disables the decoder's limits. They protect a server from its clients, and do not apply to what a
 * server sends.
 */
const decoderOptions = {
  maxAttachments: Infinity,
  maxPayloadElements: Infinity,
  maxBinaryDepth: Infinity,
};

/**
 * Encodes a message as parts. Throws any error from the parser or `JSON.stringify`, for example for
 * a circular value.
 */
export function encodeMessage(
  server: ParserOwner,
  head: MessageHeader,
  fields: MessageFields,
): Part[] {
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

/** Decodes the parts that follow the header. */
export function decodeFields(
  server: ParserOwner,
  head: MessageHeader,
  parts: Iterable<Part>,
): MessageFields {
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
  const message =
    'A socket.io packet contains a Blob, which the server cannot send. ' +
    'Pass the bytes as a Buffer instead.';
  throw new RaftError('RAFT_VALUE_NOT_CLONEABLE', message, { details: { outcome: 'rejected' } });
}
