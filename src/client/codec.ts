/**
 * How a store turns values into bytes. All programs that use the store need the same codec.
 *
 *     balsa   anything that `structuredClone` accepts; only balsa reads it
 *     json    what JSON can say; a Date becomes a text, and a Map an empty object
 *     bytes   a Uint8Array as it is
 */
import { isUint8Array } from 'node:util/types';
import { RaftError } from '../errors.js';
import { decodeValue, encodeValue } from '../machine/value.js';
import { invalidOption, invalidValue, type Option, oneOf } from '../options.js';
import type { Value } from './store.js';

export interface Codec {
  /** The bytes belong to the caller. Throws `RAFT_VALUE_NOT_CLONEABLE`. */
  readonly encode: (value: Value) => Uint8Array;
  /** No bytes at all, which only other programs write, are `null`. */
  readonly decode: (bytes: Uint8Array) => Value;
}

export type CodecName = 'balsa' | 'json' | 'bytes';

export const codecs: Readonly<Record<CodecName, Codec>> = {
  balsa: { encode: encodeBalsa, decode: decodeBalsa },
  json: { encode: encodeJson, decode: decodeJson },
  bytes: {
    encode: (value) => {
      if (isUint8Array(value)) return new Uint8Array(value);
      throw invalidValue('value', value, "a Uint8Array, because the codec is 'bytes'");
    },
    decode: (bytes) => new Uint8Array(bytes),
  },
};

/** The option that chooses the codec of a store. */
export const codecOption: Option<CodecName> = {
  ...oneOf(Object.keys(codecs) as CodecName[]),
  default: 'balsa',
};

/** The error for `undefined`, which no codec accepts. */
export function checkValue(value: Value): void {
  if (value === undefined) throw invalidValue('value', value, 'a value; `delete` removes a key');
}

const firstBytes = 1_024;

function encodeBalsa(value: Value): Uint8Array {
  for (let byteLength = firstBytes; ; byteLength *= 4) {
    const memory = Buffer.allocUnsafe(byteLength);
    const end = encodeValue(value, memory, 0);
    if (end >= 0) return memory.subarray(0, end);
  }
}

function decodeBalsa(bytes: Uint8Array): Value {
  try {
    return decodeValue(bufferOf(bytes), 0, bytes.length);
  } catch (cause) {
    const found = 'is balsa, but a value in the store has another format';
    throw invalidOption('codec', found, 'the codec that the values were written with', cause);
  }
}

function encodeJson(value: Value): Uint8Array {
  let text: string | undefined;
  let cause: unknown;
  try {
    text = JSON.stringify(value);
  } catch (error) {
    cause = error;
  }
  if (text !== undefined) return Buffer.from(text);
  const reason = cause instanceof Error ? cause.message : `JSON has no ${typeof value}`;
  throw new RaftError('RAFT_VALUE_NOT_CLONEABLE', `value cannot be stored: ${reason}`, {
    ...(cause === undefined ? {} : { cause }),
    details: { outcome: 'rejected', path: 'value' },
  });
}

function decodeJson(bytes: Uint8Array): Value {
  if (bytes.length === 0) return null;
  try {
    return JSON.parse(bufferOf(bytes).toString());
  } catch (cause) {
    const found = 'is json, but a value in the store is not JSON';
    throw invalidOption('codec', found, 'the codec that the values were written with', cause);
  }
}

function bufferOf({ buffer, byteOffset, length }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, length);
}
