/**
 * The builder behind `store.atomic()`. It validates and collects the checks and writes of one
 * atomic write, and passes them to the store on `commit`.
 *
 * The chained methods never throw. The first error is saved, later calls are ignored, and `commit`
 * rejects with that error.
 */

import {
  checkOption,
  describe,
  integer,
  optionError,
  rejectExtraOptions,
} from '../base/options/options.ts';
import { checkValue } from './codec.ts';
import { keyBytes, keyText, spanOfKey } from './key-range.ts';
import type { MethodOptions } from './method-options.ts';
import type { Move, StoreOperation } from './operation.ts';
import type {
  AtomicResult,
  BalsaAtomic,
  ExpiryOptions,
  IncrementArguments,
  Key,
  MoveRange,
  MovingAtomic,
  SetOptions,
  StoreInfo,
  Value,
  WriteOptions,
} from './store.ts';
import { noTtlToKeep } from './store-errors.ts';
import { bytesOfWrite, checkCount, tooLarge, type WriteLimits } from './write-limits.ts';
import { checkOutsideMove, moveOf } from './writes/move.ts';
import { incrementOf, setOf } from './writes/write.ts';

/** The limits, option validators and store description that `AtomicWrite` needs from its store. */
export interface AtomicEngine extends WriteLimits {
  readonly options: MethodOptions;
  readonly keyBytesMax: number;
  readonly info: StoreInfo;
}

/**
 * Once an atomic write has collected more value bytes than this, each further write first checks
 * that the client is not overloaded.
 */
const smallBytesMax = 1_024;

const expectedRevision = integer({ min: 0, default: 0 });

export class AtomicWrite implements BalsaAtomic {
  readonly #engine: AtomicEngine;
  readonly #commit: (operations: StoreOperation[], options?: WriteOptions) => Promise<AtomicResult>;
  readonly #checks: Extract<StoreOperation, { readonly kind: 'check' }>[] = [];
  readonly #writes = new Map<string, StoreOperation>();
  #move: Move | undefined;
  #bytes = 0;
  #keepsTtl = false;
  /**
   * The first error. It is saved for `commit`, so that the caller has a single place to catch it.
   */
  #firstError: { readonly reason: unknown } | undefined;

  constructor(
    engine: AtomicEngine,
    commit: (operations: StoreOperation[], options?: WriteOptions) => Promise<AtomicResult>,
  ) {
    this.#engine = engine;
    this.#commit = commit;
  }

  info(): StoreInfo {
    return this.#engine.info;
  }

  check(
    condition: { readonly key: Key; readonly revision?: number | undefined },
    extra?: never,
  ): this {
    return this.#collect(() => {
      rejectExtraOptions(extra, 'check() takes only one argument. Call it once for each key.');
      if (typeof condition !== 'object' || condition === null) {
        const message = `check() expects an object of the form { key, revision }, but received ${describe(condition)}.`;
        throw optionError('check', message);
      }
      const key = keyBytes(condition.key, this.#engine);
      if (!('revision' in condition)) rejectUnknownFields(condition);
      const revision = checkOption(expectedRevision, 'revision', condition.revision);
      this.#checks.push({ kind: 'check', key, revision });
      const { operationsMax, countReason } = this.#engine;
      checkCount('checks', this.#checks.length, operationsMax, countReason);
    });
  }

  set(key: Key, value: Value, options?: ExpiryOptions): this {
    return this.#write(key, (bytes) => {
      checkValue(value);
      const expiry = checkOption(this.#engine.options.expiry, '', options);
      this.#keepsTtl ||= expiry.keepTtl;
      const encoded = this.#engine.codec.encode(value, this.#engine.valueBytesMax);
      return setOf(bytes, encoded, expiry);
    });
  }

  delete(key: Key, extra?: never): this {
    return this.#write(key, (bytes) => {
      rejectExtraOptions(
        extra,
        'delete() takes no options in an atomic write. To add a condition, call check({ key, revision }).',
      );
      return { kind: 'delete', span: spanOfKey(bytes) };
    });
  }

  increment(key: Key, ...args: IncrementArguments<Pick<SetOptions, 'ttlMs'>>): this {
    return this.#write(key, (bytes) =>
      incrementOf(bytes, args, checkOption(this.#engine.options.ttl, '', args[1])),
    );
  }

  move<T>(range: MoveRange, to: Key, extra?: never): MovingAtomic<Value, T> {
    this.#collect(() => {
      rejectExtraOptions(extra, 'move() takes no options. Pass only a range and a target prefix.');
      if (this.#move) {
        throw optionError('move', 'move() can be called only once in each atomic write.');
      }
      this.#move = moveOf(range, to, this.#engine);
    });
    return this as unknown as MovingAtomic<Value, T>;
  }

  async commit(options?: WriteOptions): Promise<AtomicResult> {
    if (this.#firstError) throw this.#firstError.reason;
    for (const check of this.#keepsTtl ? this.#checks : []) {
      const name = keyText(check.key);
      const write = check.revision === 0 ? this.#writes.get(name) : undefined;
      if (write?.kind === 'set' && write.keepTtl) throw noTtlToKeep(name);
    }
    const operations = [...this.#checks, ...this.#writes.values()];
    if (this.#move) {
      for (const write of this.#writes.values()) checkOutsideMove(this.#move, write);
      operations.push(this.#move);
    }
    return await this.#commit(operations, options);
  }

  #write(key: Key, operationOf: (key: Uint8Array) => StoreOperation): this {
    return this.#collect(() => {
      const bytes = keyBytes(key, this.#engine);
      const name = typeof key === 'string' ? key : keyText(bytes);
      if (this.#writes.has(name)) {
        const message = `The key '${name}' is written twice in one atomic write. Write each key only once.`;
        throw optionError('key', message);
      }
      const operation = operationOf(bytes);
      const { writeBytesMax, outstanding } = this.#engine;
      this.#bytes += bytesOfWrite(operation);
      if (this.#bytes > writeBytesMax) throw tooLarge(writeBytesMax);
      if (this.#bytes > smallBytesMax) outstanding.admit();
      this.#writes.set(name, operation);
      checkCount('writes', this.#writes.size, this.#engine.keysMax ?? this.#engine.operationsMax);
    });
  }

  #collect(add: () => void): this {
    try {
      if (this.#firstError === undefined) add();
    } catch (reason) {
      this.#firstError = { reason };
    }
    return this;
  }
}

/**
 * Throws if a condition without `revision` has any field other than `key`. A misspelled `revision`
 * would otherwise silently turn into a check that the key does not exist.
 */
function rejectUnknownFields(condition: object): void {
  for (const [name, value] of Object.entries(condition)) {
    if (name === 'key' || value === undefined) continue;
    throw optionError(
      'check',
      `The argument of check() has the field ${describe(name)} but no 'revision'. Pass ` +
        '{ key, revision }, or just { key } to require that the key does not exist.',
    );
  }
}
