/** The writes of a store as plans: from their arguments to their results. */
import { anyList, checkOption, invalidOption, invalidValue } from '../../options/options.js';
import { step } from '../atomic.js';
import {
  isGuarded,
  isOnceKey,
  type MethodOptions,
  timeToLive,
  type WriteCall,
} from '../call-options.js';
import { checkValue } from '../codec.js';
import { deletedSpanOf, isRange, type KeyOptions, keyBytes } from '../key-range.js';
import { lastValues } from '../last-values.js';
import type { StoreOperation } from '../operation.js';
import type * as api from '../store.js';
import type { Key, KeyRange, Value } from '../store.js';
import { bytesOfWrite, checkCount, tooLarge } from '../write-limits.js';
import { carryOut, type Outcome, type PlanEngine } from './commits.js';
import {
  casPlan,
  checkOf,
  commitPlan,
  deletePlan,
  expiryPlan,
  incrementPlan,
  rangePlan,
  setOf,
} from './plans.js';

export interface WriteEngine extends PlanEngine, KeyOptions {
  readonly options: MethodOptions;
  /** The keys of one `setMany` or `deleteMany`. Default: only their bytes limit them. */
  readonly keysMax?: number | undefined;
}

const listOfKeys = anyList<unknown>('keys as texts');

/** Each method has encoded its values, and taken its place in the order, when it returns. */
export class PlannedWrites {
  readonly #engine: WriteEngine;

  constructor(engine: WriteEngine) {
    this.#engine = engine;
  }

  async set(key: Key, value: Value, options?: api.SetOptions): Promise<api.SetResult> {
    const engine = this.#engine;
    checkValue(value);
    const call = checkOption(engine.options.set, '', options);
    const own = keyBytes(key, engine);
    const operations = [...checkOf(own, call.ifRevision), setOf(own, this.encode(value), call)];
    return resultOf(await carryOut(engine, commitPlan('set', operations), call));
  }

  async delete(target: Key | KeyRange, options?: api.DeleteOptions): Promise<api.DeleteResult> {
    const engine = this.#engine;
    const call = checkOption(engine.options.delete, '', options);
    const { ifRevision } = call;
    if (ifRevision !== undefined && isRange(target)) {
      throw invalidOption('ifRevision', 'is given for a range', 'it for one key only');
    }
    const span = deletedSpanOf(target, engine);
    const mustKnow = isOnceKey(call.once);
    const plan = isRange(target)
      ? rangePlan(span)
      : deletePlan('delete', [span.start], { ifRevision, mustKnow });
    return deletionOf(await carryOut(engine, plan, call));
  }

  async deleteMany(keys: Iterable<string>, options?: api.WriteOptions): Promise<api.DeleteResult> {
    const engine = this.#engine;
    const call = checkOption(engine.options.write, '', options);
    const own = Array.from(new Set(checkOption(listOfKeys, 'keys', keys)), (key) => {
      if (typeof key !== 'string') throw invalidValue('a key of deleteMany', key, 'a text');
      return keyBytes(key, engine);
    });
    checkCount('keys', own.length, engine.keysMax ?? own.length);
    const plan = deletePlan('deleteMany', own, { mustKnow: isOnceKey(call.once) });
    return deletionOf(await carryOut(engine, plan, call));
  }

  async increment(key: Key, by?: number, options?: api.IncrementOptions): Promise<number> {
    const engine = this.#engine;
    const call = checkOption(engine.options.increment, '', options);
    const plan = incrementPlan(keyBytes(key, engine), checkOption(step, 'by', by), call.ttlMs);
    return (await carryOut(engine, plan, call)).total ?? 0;
  }

  async cas(
    key: Key,
    [expected, value]: readonly [Value | undefined, Value | undefined],
    options?: api.WriteOptions & api.ExpiryOptions,
  ): Promise<api.CasResult> {
    const engine = this.#engine;
    const call = checkOption(engine.options.expiring, '', options);
    const swap = {
      key: keyBytes(key, engine),
      expected: expected === undefined ? undefined : this.encode(expected),
      value: value === undefined ? undefined : this.encode(value),
    };
    return resultOf(await carryOut(engine, casPlan(swap, call, engine.codec), call));
  }

  async setMany(
    entries: Iterable<readonly [key: Key, value: Value]>,
    options?: api.WriteOptions & api.ExpiryOptions,
  ): Promise<api.SetResult> {
    const engine = this.#engine;
    const values = lastValues(entries, engine);
    const call = checkOption(engine.options.expiring, '', options);
    checkCount('writes', values.size, engine.keysMax ?? values.size);
    let bytes = 0;
    const operations = Array.from(values, ([key, value]) => {
      checkValue(value);
      const operation = setOf(keyBytes(key, engine), this.encode(value), call);
      bytes += bytesOfWrite(operation);
      if (bytes > engine.writeBytesMax) throw tooLarge(engine.writeBytesMax);
      return operation;
    });
    return resultOf(await carryOut(engine, commitPlan('setMany', operations), call));
  }

  async expire(key: Key, ttlMs: number, options?: api.WriteOptions): Promise<boolean> {
    return await this.#endAfter(key, checkOption(timeToLive, 'ttlMs', ttlMs), options);
  }

  persist(key: Key, options?: api.WriteOptions): Promise<boolean> {
    return this.#endAfter(key, undefined, options);
  }

  /** For `atomic` and `transaction`. */
  commit(operations: readonly StoreOperation[], call: WriteCall): Promise<api.AtomicResult> {
    const engine = this.#engine;
    const isFree = engine.keepsOrder && engine.order.isEmpty && !isGuarded(call);
    if (isFree && !operations.some((one) => one.kind === 'set' && one.keepTtl)) {
      return engine.commit(operations, call as WriteCall & { readonly once: undefined });
    }
    return carryOut(engine, commitPlan('atomic', operations), call);
  }

  encode(value: Value): Uint8Array {
    const { codec, valueBytesMax, outstanding } = this.#engine;
    outstanding.admit();
    return codec.encode(value, valueBytesMax);
  }

  async #endAfter(
    key: Key,
    ttlMs: number | undefined,
    options?: api.WriteOptions,
  ): Promise<boolean> {
    const engine = this.#engine;
    const call = checkOption(engine.options.write, '', options);
    return (await carryOut(engine, expiryPlan(keyBytes(key, engine), ttlMs), call)).succeeded;
  }
}

/** The result for one key instead of several. */
function resultOf({ succeeded, revision, index, entries: [entry] = [] }: Outcome): api.SetResult {
  return entry ? { succeeded, revision, index, entry } : { succeeded, revision, index };
}

function deletionOf(outcome: Outcome): api.DeleteResult {
  const { deleted = 0 } = outcome;
  return { ...resultOf(outcome), deleted, existed: deleted > 0 };
}
