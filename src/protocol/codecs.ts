/**
 * The codecs with which a store converts values to and from bytes. All applications that use a
 * store must use the same codec.
 *
 *     balsa   primitives, plain data and built-in types (docs/guide/keys.md); only balsa reads it
 *     json    what JSON can represent; a Date or a URL becomes a string, and a Map is rejected
 *     bytes   a Uint8Array or a Buffer, stored unchanged and read as a Buffer
 */

import { isUint8Array } from 'node:util/types';
import { optionError } from '../base/options/options.ts';
import { bufferOf, ownBufferOf } from './bytes.ts';
import { dataJsonToBytes } from './encoding/json-writer.ts';
import { isValueTag } from './encoding/tags.ts';
import { checkValueSize } from './encoding/value-errors.ts';
import {
  checkBytes,
  decodeValue,
  requireAttached,
  unreadable,
  type Value,
  valueToBytes,
} from './value.ts';

export interface Codec {
  /**
   * Encodes a value into bytes that the caller owns. Throws `RAFT_VALUE_NOT_CLONEABLE`, or
   * `RAFT_VALUE_TOO_LARGE` as soon as `valueBytesMax` is exceeded. Omit the limit only for a value
   * that was read from a store.
   */
  readonly encode: (value: Value, valueBytesMax?: number) => Uint8Array;
  /**
   * Decodes a value. Empty input, which only other programs write, decodes to `null` (or to an
   * empty `Buffer` with `bytes`). Throws `RAFT_INVALID_OPTION` if the bytes were written with
   * another codec, and `RAFT_VALUE_UNREADABLE` if they cannot be decoded for another reason.
   */
  readonly decode: (bytes: Uint8Array) => Value;
}

/**
 * The name of a codec, which determines how a store serializes values. `balsa` supports plain data
 * and built-in types such as `Date`, `Map` and `Buffer`, in a format that only balsa can read.
 * `json` stores what `JSON.stringify` produces for plain data, dates, URLs and `Temporal` values. `bytes` stores a `Uint8Array` unchanged, and
 * returns a `Buffer`.
 */
export type CodecName = 'balsa' | 'json' | 'bytes';

export const codecs: Readonly<Record<CodecName, Codec>> = {
  balsa: { encode: valueToBytes, decode: decodeBalsa },
  json: { encode: dataJsonToBytes, decode: decodeJson },
  bytes: { encode: encodeBytes, decode: decodeBytes },
};

const codecAdvice = 'Open the store with the codec that its values were written with.';

function decodeBalsa(bytes: Uint8Array): Value {
  try {
    return decodeValue(bufferOf(bytes), 0, bytes.length);
  } catch (cause) {
    if (isValueTag(bytes[0])) throw cause;
    const message = `The 'codec' option is 'balsa', but the stored value was not written with that codec. ${codecAdvice}`;
    throw optionError('codec', message, cause);
  }
}

function encodeBytes(value: Value, valueBytesMax = Infinity): Uint8Array {
  if (!isUint8Array(value)) {
    // Report only the type, because printing the value might require reading all of it.
    throw optionError(
      'value',
      `The 'bytes' codec stores only Uint8Array values, but this value has the type ${typeof value}. Convert it to bytes, or use another codec.`,
    );
  }
  checkValueSize({ byteLength: value.length, valueBytesMax });
  checkBytes(value);
  return new Uint8Array(requireAttached(value));
}

function decodeBytes(bytes: Uint8Array): Buffer {
  return ownBufferOf({ bytes: bufferOf(bytes), start: 0, end: bytes.length });
}

function decodeJson(bytes: Uint8Array): Value {
  if (bytes.length === 0) return null;
  const text = bufferOf(bytes).toString();
  let value: Value;
  try {
    value = JSON.parse(text);
  } catch (cause) {
    const message = `The 'codec' option is 'json', but the stored value is not valid JSON. ${codecAdvice}`;
    throw optionError('codec', message, cause);
  }
  // Reject invalid UTF-8 from other programs, instead of silently replacing characters with U+FFFD.
  const isUtf8 = !text.includes('\ufffd') || Buffer.from(text).equals(bytes);
  if (!isUtf8) throw unreadable(new Error('the JSON text is not valid UTF-8'));
  return value;
}
