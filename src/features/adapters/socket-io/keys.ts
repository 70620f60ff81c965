/**
 * The keys of the adapter, and their values. They are stored data (docs/formats.md).
 *
 *     socket.io/NAMESPACE/v1/server/ID         a server, on its lease
 *     socket.io/NAMESPACE/v1/frame/ID/SERIAL   messages of that server, with a TTL
 */
import type { CodecName } from '../../../api/codec.js';
import type { Value } from '../../../api/store.js';
import { prefixOf } from '../namespace.js';

/** The value of a server's key. */
export interface ServerRecord {
  /** It has read all frames up to this revision. */
  readonly read: number;
  /** It has written its own frames at least up to this serial number. */
  readonly sent: number;
}

/** A key says whose it is. That of a frame also has a serial number, from 1. */
export interface KeyName {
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

  frame(id: string, serial: number): string {
    return `${this.prefix}frame/${id}/${serial.toString(36).padStart(11, '0')}`;
  }

  /** `undefined` for a key that no server has written. */
  nameOf(key: string): KeyName | undefined {
    const [, server, sender, serial = ''] = keyPattern.exec(key.slice(this.prefix.length)) ?? [];
    if (server !== undefined) return { id: server, serial: undefined };
    return sender === undefined ? undefined : { id: sender, serial: Number.parseInt(serial, 36) };
  }
}

export function frameToValue(frame: Buffer, codec: CodecName): Value {
  return codec === 'json' ? frame.toString('base64') : frame;
}

export function valueToFrame(value: Value): Buffer {
  if (typeof value === 'string') return Buffer.from(value, 'base64');
  const { buffer, byteOffset, byteLength } = value as Uint8Array;
  return Buffer.from(buffer, byteOffset, byteLength);
}
