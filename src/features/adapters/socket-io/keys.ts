/**
 * Builds and parses the store keys through which the socket.io adapter's servers communicate. The
 * layout is a stored format (docs/internals/formats.md). A server's _presence key_ shows that it is
 * alive, and its frames (`frames.ts`) carry its messages to the other servers.
 *
 *     socket.io/NAMESPACE/v1/server/ID         a server's presence key, attached to its lease
 *     socket.io/NAMESPACE/v1/frame/ID/SERIAL   a frame: a batch of its messages, with a TTL
 */

import { type CodecName, plainBytesOf, type Value } from '../../../for-features.ts';
import { prefixOf } from '../namespace.ts';

/** The value of a server's presence key, which reports its progress. */
export interface ServerRecord {
  /** The server has read all frames up to this store revision. */
  readonly read: number;
  /** The server has written its own frames at least up to this serial number. */
  readonly sent: number;
}

/** A parsed key: the id of its server, and for a frame its serial number, which starts at 1. */
export interface ParsedKey {
  readonly id: string;
  readonly serial: number | undefined;
}

const keyPattern = /^(?:server\/(\w+)|frame\/(\w+)\/(\w{11}))$/;

export class Keys {
  readonly prefix: string;

  constructor(namespace: string) {
    this.prefix = `${prefixOf('socket.io', namespace)}v1/`;
  }

  server(id: string): string {
    return `${this.prefix}server/${id}`;
  }

  /** The serial number is in fixed-width base 36, so that a server's frame keys sort in order. */
  frame(id: string, serial: number): string {
    return `${this.prefix}frame/${id}/${serial.toString(36).padStart(11, '0')}`;
  }

  /** Parses a key. Returns `undefined` if it is neither a presence key nor a frame key. */
  parse(key: string): ParsedKey | undefined {
    const [, server, sender, serial = ''] = keyPattern.exec(key.slice(this.prefix.length)) ?? [];
    if (server !== undefined) return { id: server, serial: undefined };
    return sender === undefined ? undefined : { id: sender, serial: Number.parseInt(serial, 36) };
  }
}

/** Converts a frame to a store value: Base64 text if the store holds JSON, and otherwise bytes. */
export function frameToValue(frame: Buffer, codec: CodecName): Value {
  return codec === 'json' ? frame.toString('base64') : plainBytesOf(frame);
}

export function valueToFrame(value: Value): Buffer {
  if (typeof value === 'string') return Buffer.from(value, 'base64');
  const { buffer, byteOffset, byteLength } = value as Uint8Array;
  return Buffer.from(buffer, byteOffset, byteLength);
}
