/** Turns the keys, values and options of a call into the parts of its commands. */

import type { CheckedSet } from '../api/call-options.js';
import { type Codec, codecs } from '../api/codec.js';
import { type KeyOptions, keyBytes } from '../api/key-range.js';
import type { StoreOperation } from '../api/operation.js';
import type { Key } from '../api/store.js';
import type { WriteLimits } from '../api/write-limits.js';
import type { BatchWriter } from '../protocol/batch-writer.js';
import { anyRevision, op } from '../protocol/command.js';
import { isWellFormed } from '../protocol/text.js';
import { EncodedValue, type Value } from '../protocol/value.js';

type SetOperation = Extract<StoreOperation, { kind: 'set' }> & { readonly ifRevision?: undefined };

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
  readonly #tickMs: number;

  /** The time of the store goes on in steps of `tickMs`. */
  constructor(options: KeyOptions & Pick<WriteLimits, 'codec' | 'valueBytesMax'>, tickMs: number) {
    this.#codec = options.codec;
    this.#keys = options;
    this.#valueBytesMax = options.valueBytesMax;
    this.#tickMs = tickMs;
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

  /** The arguments of `op.set`, if it needs any. Without them, more commands fit into an entry. */
  setArguments(set: CheckedSet | SetOperation): readonly number[] | undefined {
    const { ifRevision, leaseId, ttlMs } = set;
    if (ifRevision === undefined && leaseId === undefined && ttlMs === undefined) return undefined;
    const lease = leaseId === undefined ? 0 : Number.parseInt(leaseId, 16);
    return [ifRevision ?? anyRevision, lease, this.ttlArguments(ttlMs)?.[0] ?? 0];
  }

  /** A tick is added, because the write may come just before the store's time goes on. */
  ttlArguments(ttlMs: number | undefined): readonly number[] | undefined {
    return ttlMs === undefined ? undefined : [ttlMs + this.#tickMs];
  }

  /** Writes the commands of an atomic write. False if they do not fit. */
  addAtomic(writer: BatchWriter, operations: readonly StoreOperation[]): boolean {
    return writer.add(op.atomic, '') && operations.every((one) => this.#addOperation(writer, one));
  }

  #addOperation(writer: BatchWriter, operation: StoreOperation): boolean {
    switch (operation.kind) {
      case 'check':
        return writer.add(op.check, operation.key, undefined, [operation.revision]);
      case 'lock':
        return writer.add(op.checkLock, operation.lock.name, undefined, [operation.lock.token]);
      case 'set': {
        const value = new EncodedValue(operation.value);
        return writer.add(op.set, operation.key, value, this.setArguments(operation));
      }
      case 'delete':
        return writer.addSpan(op.deleteSpan, operation.span);
      case 'increment': {
        const { key, by, ttlMs } = operation;
        return writer.add(op.increment, key, this.number(by), this.ttlArguments(ttlMs));
      }
    }
  }
}
