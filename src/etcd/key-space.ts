/**
 * Maps the keys and ranges of the etcd-backed store to keys in etcd. Every key gets the store's
 * `prefix` option prepended, and returned keys have it stripped.
 *
 * After the prefix, keys that begin with the bytes ff ff ff are reserved for balsa's internal use.
 * UTF-8 text never contains these bytes. Ranges are clamped to end before the reserved keys, which
 * hides them from the application. The one exception is the records of the `once` option (the
 * application's idempotency keys), which can be requested explicitly.
 */

import { isEmptySpan, keyText } from '../api/key-range.ts';
import type { KeySpan } from '../api/operation.ts';
import { optionError } from '../base/options/options.ts';
import { bufferOf } from '../protocol/bytes.ts';
import { isOnceKey, onceEnd } from '../protocol/once-keys.ts';
import { isSkipped, visiblePartsOf } from '../protocol/reserved-keys.ts';
import type { ResolvedEtcdOptions } from './options.ts';

const reservedPrefix = Uint8Array.of(0xff, 0xff, 0xff);

/** A key range in etcd's form, [`key`, `rangeEnd`). An empty `rangeEnd` selects only `key`. */
export interface EtcdSpan {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

/** Returns the span from `first` to `last`, both inclusive. */
export function spanFrom(first: Uint8Array, last: Uint8Array): EtcdSpan {
  return { key: first, rangeEnd: Buffer.concat([last, Uint8Array.of(0)]) };
}

/** Whether a span can contain only its first key. */
export function isOneKey({ key, rangeEnd }: EtcdSpan): boolean {
  if (rangeEnd.length === 0) return true;
  if (rangeEnd.length !== key.length + 1 || rangeEnd.at(-1) !== 0) return false;
  return Buffer.compare(key, rangeEnd.subarray(0, -1)) === 0;
}

/**
 * Converts a key to a Latin-1 string, for use in a `Map`. The strings sort in the keys' byte order.
 */
export function nameOf(key: Uint8Array): string {
  return bufferOf(key).toString('latin1');
}

function isOnceRecordKey(key: Uint8Array): boolean {
  return isOnceKey({ bytes: bufferOf(key), start: 0, end: key.length });
}

export class KeySpace {
  readonly #prefix: Uint8Array;
  readonly #separateLocks: boolean;

  constructor({ prefix, separateLocks }: Pick<ResolvedEtcdOptions, 'prefix' | 'separateLocks'>) {
    this.#separateLocks = separateLocks;
    this.#prefix = Buffer.from(prefix);
  }

  /**
   * Returns the etcd key for an application key. Throws `RAFT_INVALID_OPTION` for a reserved key.
   */
  toEtcdKey(key: Uint8Array): Uint8Array {
    if (
      Buffer.compare(key.subarray(0, reservedPrefix.length), reservedPrefix) === 0 &&
      !isOnceRecordKey(key)
    ) {
      throw optionError(
        'key',
        'Keys that start with the bytes ff ff ff are reserved for balsa. Use a different key.',
      );
    }
    return this.#withPrefix(key);
  }

  /** Returns the etcd key for one of balsa's internal keys. */
  internalKey(name: string): Uint8Array {
    return this.#withPrefix(Buffer.concat([reservedPrefix, Buffer.from(name)]));
  }

  /**
   * A key that is never written. It represents the empty range, which etcd does not accept in a
   * watch.
   */
  get emptySpan(): EtcdSpan {
    return { key: this.internalKey('nothing'), rangeEnd: new Uint8Array(0) };
  }

  get prefixBytes(): number {
    return this.#prefix.length;
  }

  get hasPrefix(): boolean {
    return this.#prefix.length > 0;
  }

  /** The span of all keys under the prefix, including balsa's internal keys. */
  get wholeSpan(): EtcdSpan {
    const key = this.#prefix;
    const last = key.at(-1);
    if (last === undefined) return { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };
    // UTF-8 text never contains the byte ff, so incrementing the last byte cannot overflow.
    return { key, rangeEnd: Buffer.concat([key.subarray(0, -1), Uint8Array.of(last + 1)]) };
  }

  /** Converts an application range to an etcd span that excludes the reserved keys. */
  span(span: KeySpan): EtcdSpan {
    if (isEmptySpan(span)) return this.emptySpan;
    const { start, end } = span;
    const last = isOnceRecordKey(start) ? onceEnd : reservedPrefix;
    const isOpen = end === undefined || Buffer.compare(end, last) > 0;
    return { key: this.#withPrefix(start), rangeEnd: this.#withPrefix(isOpen ? last : end) };
  }

  /**
   * Returns a test for the etcd keys of queues, caches and adapters that a range skips, or
   * `undefined` if it skips none.
   */
  skippedBy(span: KeySpan): ((key: Uint8Array) => boolean) | undefined {
    if (visiblePartsOf(span)[0] === span) return undefined;
    return (key) => isSkipped(key.subarray(this.#prefix.length), span.start);
  }

  /**
   * Returns the stem of a lock: the part of its etcd keys before the last slash. Each holder or
   * waiter of the lock has a key `STEM/LEASE_ID`. These keys lie among the application's keys, or
   * among the reserved keys if the store has the `separateLocks` option.
   */
  lockStem(name: Uint8Array): Uint8Array {
    if (!this.#separateLocks) return this.#withPrefix(name);
    return Buffer.concat([this.internalKey('locks/'), name]);
  }

  /** The span that contains the keys of all locks. */
  get lockSpan(): EtcdSpan {
    if (this.#separateLocks)
      return { key: this.internalKey('locks/'), rangeEnd: this.internalKey('locks0') };
    return this.span({ start: Uint8Array.of(0), end: undefined });
  }

  /**
   * Whether lock keys must be filtered out of a span's results. A call for a single key gets that
   * key even if it is a lock key.
   */
  hidesLocksIn(span: EtcdSpan): boolean {
    return !this.#separateLocks && !isOneKey(span);
  }

  /** Converts a key returned by etcd to the application's key string, without the prefix. */
  text(key: Uint8Array): string {
    return keyText(key.subarray(this.#prefix.length));
  }

  #withPrefix(key: Uint8Array): Uint8Array {
    return this.#prefix.length === 0 ? key : Buffer.concat([this.#prefix, key]);
  }
}
