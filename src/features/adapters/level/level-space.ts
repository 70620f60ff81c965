/**
 * Converts keys, values and ranges between Level and the store, for the `balsa/level` adapter.
 *
 * A store key is the namespace's prefix followed by the bytes of the Level key, which preserves the
 * order. A value that is valid UTF-8 is stored as a string, unless the codec is `bytes`, so that
 * people and other applications can read it.
 */

import { isUtf8 } from 'node:buffer';
import { describe, optionError } from '../../../base/options/options.ts';
import {
  anyKey,
  asRecordKey,
  type BasicStore,
  type CodecName,
  checkValueSize,
  type KeyRange,
  keyBytes,
  plainBytesOf,
  type SizeLimits,
  type Value,
} from '../../../for-features.ts';
import type { OpenedStore } from '../namespace.ts';

/** Level's range options. */
export interface LevelRange {
  readonly gt?: Buffer | undefined;
  readonly gte?: Buffer | undefined;
  readonly lt?: Buffer | undefined;
  readonly lte?: Buffer | undefined;
}

/** One end of a range, as a store key. */
export interface LevelBound {
  readonly key: Buffer;
  readonly isIncluded: boolean;
}

export interface LevelBounds {
  readonly lower: LevelBound;
  readonly upper: LevelBound;
}

export class LevelSpace {
  readonly store: BasicStore;
  readonly late: OpenedStore['late'];
  readonly limits: SizeLimits;
  readonly #codec: CodecName;
  readonly #prefix: Buffer;
  /** The first key after all keys with the prefix. */
  readonly #end: Buffer;

  constructor({ store, codec, late, ...limits }: OpenedStore, prefix: string) {
    this.store = store;
    this.late = late;
    this.limits = limits;
    this.#codec = codec;
    this.#prefix = Buffer.from(prefix);
    // The prefix ends with a slash, and 0 is the next character.
    this.#end = Buffer.from(`${prefix.slice(0, -1)}0`);
  }

  storeKey(key: Buffer): Buffer {
    // No store accepts a key this long. `keyBytes` throws for it before we copy it.
    if (key.length > 0xffff) keyBytes(key);
    return Buffer.concat([this.#prefix, key]);
  }

  /** Like `storeKey`, with the mark that a write needs. Reads go without it, because it is slow. */
  writableKey(key: Buffer): Buffer {
    return asRecordKey(this.storeKey(key));
  }

  levelKey(key: string): Buffer {
    return Buffer.from(keyBytes(key, anyKey).subarray(this.#prefix.length));
  }

  /**
   * Encodes a value for the store's codec. The result is a copy, because the application may reuse
   * its buffer while the write waits.
   */
  storeValue(value: Buffer): Value {
    checkValueSize({ byteLength: value.length, valueBytesMax: this.limits.valueBytesMax });
    if (this.#codec !== 'bytes' && isUtf8(value)) return value.toString();
    return this.#codec === 'json'
      ? { base64: value.toString('base64') }
      : plainBytesOf(Buffer.from(value));
  }

  levelValue(value: Value): Buffer {
    if (typeof value === 'string') return Buffer.from(value);
    if (ArrayBuffer.isView(value)) {
      return Buffer.from(value.buffer, value.byteOffset, value.byteLength);
    }
    const { base64 } = Object(value);
    if (typeof base64 === 'string') return Buffer.from(base64, 'base64');
    throw optionError(
      'value',
      `Cannot read the stored value ${describe(value)}: ` +
        'it was not written by balsa/level, which stores only strings and bytes. ' +
        "Use a 'namespace' that no other code writes to.",
    );
  }

  /**
   * Converts Level's range options to store keys. As in Level, `gte` and `lte` take precedence over
   * `gt` and `lt`.
   */
  boundsOf({ gt, gte, lt, lte }: LevelRange): LevelBounds {
    const [from, to] = [gte ?? gt, lte ?? lt];
    return {
      lower: { key: from ? this.storeKey(from) : this.#prefix, isIncluded: !gt || !!gte },
      upper: { key: to ? this.storeKey(to) : this.#end, isIncluded: !!lte },
    };
  }
}

/**
 * Builds the store's range. Returns `undefined` if the ends are reversed, which in Level is an
 * empty range rather than an error.
 */
export function rangeBetween({ lower, upper }: LevelBounds): KeyRange | undefined {
  if (Buffer.compare(lower.key, upper.key) > 0) return undefined;
  return {
    [lower.isIncluded ? 'gte' : 'gt']: lower.key,
    [upper.isIncluded ? 'lte' : 'lt']: upper.key,
  };
}

export function isBetween({ lower, upper }: LevelBounds, key: Buffer): boolean {
  const isBelow = (a: Buffer, b: Buffer, { isIncluded }: LevelBound): boolean => {
    return Buffer.compare(a, b) < (isIncluded ? 1 : 0);
  };
  return isBelow(lower.key, key, lower) && isBelow(key, upper.key, upper);
}
