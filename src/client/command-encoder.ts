/**
 * Prepares the keys and values of the store client's calls for `BatchWriter`, which
 * serializes them into commands. Keys are validated, and values are encoded with the store's codec.
 * Plain string keys and values in the default codec pass through unchanged, because the writer can
 * encode them directly into the batch.
 */

import { type Codec, codecs } from '../api/codec.ts';
import { type KeyOptions, keyBytes } from '../api/key-range.ts';
import type { Key } from '../api/store.ts';
import type { WriteLimits } from '../api/write-limits.ts';
import { isWellFormed } from '../protocol/text.ts';
import { EncodedValue, type Value } from '../protocol/value.ts';

/**
 * Returns a key in a form that `BatchWriter` accepts: a well-formed string as it is, anything else
 * as validated bytes. Throws `RAFT_INVALID_OPTION` or `RAFT_KEY_TOO_LONG`.
 */
export function encodableKey(key: Key, options: KeyOptions): Key {
  // No key size limit exceeds 0xffff, so a longer key goes to `keyBytes`, which rejects it without
  // scanning it.
  const isPlain = typeof key === 'string' && key.length <= 0xffff && isWellFormed(key);
  return isPlain ? key : keyBytes(key, options);
}

export class CommandEncoder {
  readonly #codec: Codec;
  readonly #keys: KeyOptions;
  readonly #valueBytesMax: number;

  constructor(options: KeyOptions & Pick<WriteLimits, 'codec' | 'valueBytesMax'>) {
    this.#codec = options.codec;
    this.#keys = options;
    this.#valueBytesMax = options.valueBytesMax;
  }

  key(key: Key): Key {
    return encodableKey(key, this.#keys);
  }

  /**
   * Encodes a value with the store's codec. With the default codec the value is returned unchanged,
   * and is later encoded directly into the batch.
   */
  value(value: Value | undefined): Value | undefined {
    const codec = this.#codec;
    if (codec === codecs.balsa || value === undefined) return value;
    return new EncodedValue(codec.encode(value, this.#valueBytesMax));
  }

  /**
   * Encodes the amount of an `increment`. With any codec but the default it is sent as decimal
   * text, which is how other applications store numbers.
   */
  number(by: number): Value {
    return this.#codec === codecs.balsa ? by : new EncodedValue(Buffer.from(`${by}`));
  }
}
