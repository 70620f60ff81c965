/**
 * How a store turns values into bytes. All programs that use the store need the same codec.
 *
 *     balsa   the values of `structuredClone` (docs/guide/values.md); only balsa reads it
 *     json    what JSON can say; a Date becomes a text, and a Map an empty object
 *     bytes   a Uint8Array as it is
 */

import { isUint8Array } from 'node:util/types';
import { invalidOption } from '../base/options/options.js';
import { bufferOf } from './bytes.js';
import { jsonToBytes } from './encoding/json-writer.js';
import { checkValueSize } from './encoding/refusal.js';
import {
  attached,
  decodeValue,
  isValueTag,
  unreadable,
  type Value,
  valueToBytes,
} from './value.js';

export interface Codec {
  /**
   * The bytes belong to the caller. Throws `RAFT_VALUE_NOT_CLONEABLE`, and `RAFT_VALUE_TOO_LARGE`
   * as soon as `valueBytesMax` is passed. Only a value that a store has returned needs no limit.
   */
  readonly encode: (value: Value, valueBytesMax?: number) => Uint8Array;
  /**
   * No bytes at all, which only other programs write, are `null`. Throws `RAFT_INVALID_OPTION` for
   * the bytes of another codec, and `RAFT_VALUE_UNREADABLE` for others that give no value here.
   */
  readonly decode: (bytes: Uint8Array) => Value;
}

/**
 * How values are serialized. `balsa` accepts the values of `structuredClone`, and only balsa reads
 * it. `json` keeps what JSON can represent. `bytes` stores a `Uint8Array` as it is.
 */
export type CodecName = 'balsa' | 'json' | 'bytes';

export const codecs: Readonly<Record<CodecName, Codec>> = {
  balsa: { encode: valueToBytes, decode: decodeBalsa },
  json: { encode: jsonToBytes, decode: decodeJson },
  bytes: { encode: encodeBytes, decode: (bytes) => new Uint8Array(bytes) },
};

function decodeBalsa(bytes: Uint8Array): Value {
  try {
    return decodeValue(bufferOf(bytes), 0, bytes.length);
  } catch (cause) {
    if (isValueTag(bytes[0])) throw cause;
    const found = 'is balsa, but a value in the store has another format';
    throw invalidOption('codec', found, 'the codec that the values were written with', cause);
  }
}

function encodeBytes(value: Value, valueBytesMax = Infinity): Uint8Array {
  if (!isUint8Array(value)) {
    // To show the value, all of it might have to be read.
    const found = `has the type ${typeof value}`;
    throw invalidOption('value', found, "a Uint8Array, because the codec is 'bytes'");
  }
  checkValueSize({ byteLength: value.length, valueBytesMax });
  return new Uint8Array(attached(value));
}

function decodeJson(bytes: Uint8Array): Value {
  if (bytes.length === 0) return null;
  const text = bufferOf(bytes).toString();
  let value: Value;
  try {
    value = JSON.parse(text);
  } catch (cause) {
    const found = 'is json, but a value in the store is not JSON';
    throw invalidOption('codec', found, 'the codec that the values were written with', cause);
  }
  // Another program has written it. Its characters must not become U+FFFD in silence.
  const isUtf8 = !text.includes('\ufffd') || Buffer.from(text).equals(bytes);
  if (!isUtf8) throw unreadable(new Error('it is not UTF-8'));
  return value;
}
