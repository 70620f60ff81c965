/**
 * Implements the `Store` methods that change keys, such as `set`, `delete`, `increment` and `cas`.
 * This is the entry point of `src/api/writes/`.
 *
 * Each method validates its arguments, converts them to a `Write` (a list of preconditions, called
 * guards, and operations), passes that to the engine, and converts the `Outcome` to its public
 * result.
 */

import { checkOption, optionError, undefinedValue } from '../../base/options/options.ts';
import { currentScope } from '../../base/runtime/scope.ts';
import { deletion } from '../basic-store.ts';
import { refuseInTransaction, sendFenced } from '../call-context.ts';
import { isOnceKey, type WriteCall } from '../call-options.ts';
import type { Common } from '../client-state.ts';
import { checkValue } from '../codec.ts';
import { deletedSpanOf, isRange, keyBytes, keyText, spanOfKey } from '../key-range.ts';
import type { StoreOperation } from '../operation.ts';
import { timeToLive } from '../option-fields.ts';
import { lastValues, stringKeys } from '../set-many-entries.ts';
import type * as api from '../store.ts';
import type { Key, KeyRange, Value } from '../store.ts';
import { noTtlToKeep } from '../store-errors.ts';
import { bytesOfWrite, checkCount, tooLarge } from '../write-limits.ts';
import type { CalledWrite } from './called-write.ts';
import { moveIn } from './move.ts';
import { IdempotentCall } from './once.ts';
import { checkOf, incrementOf, type Outcome, setOf, type WriteMethod } from './write.ts';

export interface WriteEngine extends Common {
  /** See `StoreMethods.write`. */
  readonly write: (write: CalledWrite) => Promise<Outcome>;
}

type ExpiringOptions = api.WriteOptions & api.ExpiryOptions;
type Swap = readonly [expected: Value | undefined, value: Value | undefined];
type Entries = Iterable<readonly [key: Key, value: Value]>;

const deletionAdvice =
  "To delete the key, call cas(key, expected, deletion), with { deletion } imported from 'balsa'.";

const insteadOf: Partial<Record<WriteMethod, string>> = {
  cas: 'Use tx.get() and tx.set()',
  atomic: 'Make the writes on tx',
};

/**
 * By the time a method returns, it has encoded its values and fixed its position in the order of
 * writes. Invalid arguments throw synchronously.
 *
 * None of the methods is async. That would cost more than the rest of the write, and would keep its
 * variables alive, so each in-flight write would hold a second copy of its values in addition to
 * the one in its batch.
 */
export class KeyWrites {
  readonly #engine: WriteEngine;

  constructor(engine: WriteEngine) {
    this.#engine = engine;
  }

  set(key: Key, value: Value, options?: api.SetOptions): Promise<api.SetResult> {
    const engine = this.#engine;
    checkValue(value);
    const call = checkOption(engine.options.set, '', options);
    const own = keyBytes(key, engine);
    if (call.keepTtl && call.ifRevision === 0) throw noTtlToKeep(keyText(own));
    const operations = [setOf(own, this.encode(value), call)];
    if (call.ifPresent) operations.unshift({ kind: 'present', key: own });
    else if (call.ifRevision !== undefined) operations.unshift(...checkOf(own, call.ifRevision));
    return this.#write('set', operations, call, resultOf);
  }

  delete(target: Key | KeyRange, options?: api.DeleteOptions): Promise<api.DeleteResult> {
    const engine = this.#engine;
    const call = checkOption(engine.options.delete, '', options);
    const { ifRevision } = call;
    if (ifRevision !== undefined && isRange(target)) {
      throw optionError(
        'ifRevision',
        "'ifRevision' can be used only to delete a single key, not a range.",
      );
    }
    const span = deletedSpanOf(target, engine);
    const operations = checkOf(span.start, ifRevision);
    operations.push({ kind: 'delete', span });
    return this.#write('delete', operations, call, deletionOf);
  }

  deleteMany(keys: Iterable<string>, options?: api.WriteOptions): Promise<api.DeleteResult> {
    const engine = this.#engine;
    const call = checkOption(engine.options.write, '', options);
    const own = stringKeys(keys).map((key) => keyBytes(key, engine));
    checkCount('keys', own.length, engine.keysMax ?? own.length);
    const operations = own.map((key) => ({ kind: 'delete', span: spanOfKey(key) }) as const);
    return this.#write('deleteMany', operations, call, deletionOf);
  }

  increment(key: Key, args: api.IncrementArguments<api.IncrementOptions>): Promise<number> {
    const engine = this.#engine;
    const call = checkOption(engine.options.increment, '', args[1]);
    const add = incrementOf(keyBytes(key, engine), args, call);
    return this.#write('increment', [add], call, totalOf);
  }

  cas(key: Key, [expected, value]: Swap, options?: ExpiringOptions): Promise<api.CasResult> {
    const engine = this.#engine;
    const call = checkOption(engine.options.expiring, '', options);
    const own = keyBytes(key, engine);
    if (value === undefined) throw undefinedValue('value', deletionAdvice);
    if (call.keepTtl && expected === undefined && value !== deletion)
      throw noTtlToKeep(keyText(own));
    const operations: StoreOperation[] = [
      {
        kind: 'value',
        key: own,
        expected: expected === undefined ? undefined : this.encode(expected),
      },
      value === deletion
        ? { kind: 'delete', span: spanOfKey(own) }
        : setOf(own, this.encode(value), call),
    ];
    return this.#write('cas', operations, call, resultOf);
  }

  setMany(entries: Entries, options?: ExpiringOptions): Promise<api.SetResult> {
    const engine = this.#engine;
    const values = lastValues(entries, engine);
    const call = checkOption(engine.options.expiring, '', options);
    checkCount('writes', values.size, engine.keysMax ?? values.size);
    let bytes = 0;
    const operations: StoreOperation[] = [];
    values.forEach(([key, value]) => {
      checkValue(value);
      const operation = setOf(keyBytes(key, engine), this.encode(value), call);
      bytes += bytesOfWrite(operation);
      if (bytes > engine.writeBytesMax) throw tooLarge(engine.writeBytesMax);
      operations.push(operation);
    });
    return this.#write('setMany', operations, call, resultOf);
  }

  expire(key: Key, ttlMs: number, options?: api.WriteOptions): Promise<boolean> {
    return this.#setTtl(key, checkOption(timeToLive, 'ttlMs', ttlMs), options);
  }

  persist(key: Key, options?: api.WriteOptions): Promise<boolean> {
    return this.#setTtl(key, undefined, options);
  }

  atomic(operations: readonly StoreOperation[], call: WriteCall): Promise<api.AtomicResult> {
    if (isOnceKey(call.once) && moveIn(operations)) {
      throw optionError(
        'once',
        "An idempotency key ('once') cannot be combined with move(). Use check() to guard the write instead.",
      );
    }
    return this.#write('atomic', operations, call, (outcome) => outcome);
  }

  /**
   * Sends a transaction's commit. The idempotency record, if any, is already among the operations.
   */
  commit(operations: readonly StoreOperation[], call: WriteCall): Promise<api.AtomicResult> {
    const write = {
      method: 'atomic',
      operations,
      call,
      use: undefined,
      isOfTransaction: true,
    } as const;
    return this.#engine.write(write);
  }

  encode(value: Value): Uint8Array {
    const { codec, valueBytesMax, outstanding } = this.#engine;
    outstanding.admit();
    return codec.encode(value, valueBytesMax);
  }

  #setTtl(key: Key, ttlMs: number | undefined, options?: api.WriteOptions): Promise<boolean> {
    const engine = this.#engine;
    const call = checkOption(engine.options.write, '', options);
    const operation = { kind: 'expire', key: keyBytes(key, engine), ttlMs } as const;
    return this.#write(
      ttlMs ? 'expire' : 'persist',
      [operation],
      call,
      ({ succeeded }) => succeeded,
    );
  }

  #write<Result>(
    method: WriteMethod,
    operations: readonly StoreOperation[],
    call: WriteCall,
    resultIn: (outcome: Outcome) => Result,
  ): Promise<Result> {
    const use = isOnceKey(call.once)
      ? new IdempotentCall(call.once, { method, operations, codec: this.#engine.codec })
      : undefined;
    const { client } = this.#engine.info;
    if (currentScope()) {
      const name = method === 'atomic' ? 'write.commit' : `store.${method}`;
      refuseInTransaction(client, name, insteadOf[method]);
    }
    return sendFenced(client, call, (fenced) => {
      const outcome = this.#engine.write({ method, operations, call: fenced, use });
      return use ? use.after(outcome, resultIn) : outcome.then(resultIn);
    });
  }
}

/** Converts an outcome to a single-key result, which has `entry` instead of `entries`. */
function resultOf({ succeeded, revision, index, entries }: Outcome): api.SetResult {
  const entry = entries?.[0];
  return entry ? { succeeded, revision, index, entry } : { succeeded, revision, index };
}

function totalOf({ total = 0 }: Outcome): number {
  return total;
}

function deletionOf(outcome: Outcome): api.DeleteResult {
  const { succeeded, revision, index, deleted = 0, entries } = outcome;
  const result = { succeeded, revision, index, deleted, existed: deleted > 0 };
  const entry = entries?.[0];
  return entry ? { ...result, entry } : result;
}
