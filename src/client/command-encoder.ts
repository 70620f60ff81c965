/** Turns the keys, values and options of a call into the parts of its commands. */

import { type Codec, codecs } from '../api/codec.js';
import { type KeyOptions, keyBytes } from '../api/key-range.js';
import type { Key } from '../api/store.js';
import type { WriteLimits } from '../api/write-limits.js';
import { isWellFormed } from '../protocol/text.js';
import { EncodedValue, type Value } from '../protocol/value.js';

/** A key as it can be encoded. Throws `RAFT_INVALID_OPTION` or `RAFT_KEY_TOO_LONG`. */
export function encodableKey(key: Key, options: KeyOptions): Key {
  // No limit allows a longer key, and `keyBytes` refuses it without reading it.
  const isPlain = typeof key === 'string' && key.length <= 0xffff && isWellFormed(key);
  return isPlain ? key : keyBytes(key, options);
}

export class CommandEncoder {
  readonly #codec: Codec;
  readonly #keys: KeyOptions;
  readonly #valueBytesMax: number;
  readonly #ttlSlackMs: () => number;

  /** See `ClientCore.ttlSlackMs`. */
  constructor(
    options: KeyOptions & Pick<WriteLimits, 'codec' | 'valueBytesMax'>,
    ttlSlackMs: () => number,
  ) {
    this.#codec = options.codec;
    this.#keys = options;
    this.#valueBytesMax = options.valueBytesMax;
    this.#ttlSlackMs = ttlSlackMs;
  }

  key(key: Key): Key {
    return encodableKey(key, this.#keys);
  }

  /** The usual codec writes a value straight into the batch. */
  value(value: Value | undefined): Value | undefined {
    const codec = this.#codec;
    if (codec === codecs.balsa || value === undefined) return value;
    return new EncodedValue(codec.encode(value, this.#valueBytesMax));
  }

  /** A number to add. Other programs write numbers as text. */
  number(by: number): Value {
    return this.#codec === codecs.balsa ? by : new EncodedValue(Buffer.from(`${by}`));
  }

  ttlArguments(ttlMs: number | undefined): readonly number[] | undefined {
    return ttlMs === undefined ? undefined : [ttlMs + this.#ttlSlackMs()];
  }
}
