/**
 * Implements the public `Cache` interface: a size-limited cache whose entries are keys in a balsa
 * store.
 *
 * Each `openCache` call creates one `StoreCache`, called a _handle_. Handles with the same name
 * share their entries, across threads and processes. The handle validates arguments, serializes
 * values, and delegates the rest:
 *
 * - `Reader` looks up entries and checks that they are still valid.
 * - `Writer` batches `set`, `delete`, `invalidate` and `clear` into atomic commits.
 * - `Loader` handles a miss in `getOrLoad`, so that only one caller loads the value.
 * - `SpaceAllocator` keeps writes within the size limit and starts eviction.
 * - `Reporter` stores statistics and recently read keys in the background.
 *
 * docs/internals/cache.md describes the design.
 */

import { tryOrUndefined } from '../../base/errors.ts';
import {
  callback,
  checkOption,
  checkOptions,
  invalidValue,
  optionError,
} from '../../base/options/options.ts';
import { currentScope, unscoped } from '../../base/runtime/scope.ts';
import {
  type Call,
  CallLimit,
  type CallLimitOptions,
  type Store,
  type Transaction,
  type Value,
} from '../../for-features.ts';
import {
  checkCallOptions,
  checkChangeOptions,
  checkSameStore,
  checkStore,
  nameOption,
} from '../shared/arguments.ts';
import { withinTransaction, withoutTransaction } from '../shared/transactions.ts';
import { SizeLimit } from './capacity/size-limit.ts';
import { SpaceAllocator } from './capacity/space-allocator.ts';
import { monitorFreeSpace } from './capacity/store-share.ts';
import { tagPath } from './format/keys.ts';
import { type Packed, pack } from './format/payload.ts';
import { isExpired, kindOf } from './format/record.ts';
import { CacheSpace } from './format/space.ts';
import type { UsageCounters } from './format/usage-counters.ts';
import { type CacheLimits, cacheLimits } from './limits.ts';
import { LoadContext, refuseNestedLoad } from './loads/load-context.ts';
import { Loader, type LoaderParts, type LoadRequest } from './loads/loader.ts';
import {
  type CheckedLoad,
  cacheOptions,
  checkKey,
  checkLoad,
  checkSet,
  checkTags,
} from './options.ts';
import { statsOf } from './overview.ts';
import { ReadLog } from './read-log.ts';
import { type LookupResult, Reader } from './reader.ts';
import { Reporter } from './reporter.ts';
import type * as api from './types.ts';
import {
  entryBytesMaxOf,
  fits,
  removeStep,
  type Step,
  tagSteps,
  valueSteps,
} from './writes/steps.ts';
import { type WriteResult, Writer } from './writes/writer.ts';

const callNames = ['get', 'set', 'getOrLoad', 'delete', 'invalidate', 'clear', 'stats'];

/**
 * The size limit for serializing a loaded value that is too large to cache. Such a value is still
 * serialized, so that each waiting caller can get its own copy.
 */
const copyBytesMax = 2 ** 28;

const setting = { method: 'cache.set', advice: 'Remove the entry with delete(key, { tx })' };
const clearing = { method: 'cache.clear', advice: 'Remove entries with invalidate(tags, { tx })' };

const noTimeout = new CallLimit(undefined);

export class StoreCache<T = Value> implements api.Cache<T> {
  readonly name: string;
  readonly #parts: LoaderParts;
  readonly #space: CacheSpace;
  readonly #callLimit: CallLimit;
  readonly #loader: Loader;
  readonly #reporter: Reporter;
  /**
   * The writer for explicit changes. Loads use a separate writer (in `#parts`), so an invalidation
   * is never queued behind a load that is waiting for space.
   */
  readonly #writer: Writer;

  constructor(
    store: Store,
    name: string,
    given: api.CacheOptions,
    limits: CacheLimits = cacheLimits,
  ) {
    const traits = checkStore(store);
    this.name = checkOption(nameOption, 'name', name);
    const options = checkOptions(cacheOptions, given ?? {});
    const space = new CacheSpace(store, name, traits, limits);
    const readLog = new ReadLog(limits.notesMax);
    const sizeLimit = new SizeLimit(options.bytesMax);
    // Ignore errors from the user's `onError`. They must not fail the call, which continues without
    // the store.
    const report = async (error: unknown): Promise<void> => await options.onError?.(error);
    const onError = (error: unknown): void => void report(error).catch(() => undefined);
    const onUsageCounters = (usageCounters: UsageCounters): void =>
      this.#reporter.onUsageCounters(usageCounters);
    const allocator = new SpaceAllocator({
      space,
      sizeLimit,
      hits: readLog.hits,
      onUsageCounters,
      onError,
    });
    const waiting = { bytes: 0 };
    const [reader, writer] = [new Reader(space, readLog), new Writer(space, allocator, waiting)];
    const pack = (value: Value): Packed | undefined =>
      this.#pack(value) ?? tryOrUndefined(() => this.#pack(value, copyBytesMax));
    this.#parts = { space, readLog, sizeLimit, allocator, reader, writer, options, onError, pack };
    this.#writer = new Writer(space, allocator, waiting);
    this.#space = space;
    this.#callLimit = new CallLimit(options.timeoutMs);
    this.#loader = new Loader(this.#parts);
    this.#reporter = new Reporter(this.#parts);
    unscoped(() => monitorFreeSpace(space));
    space.observer?.methods(this, name, callNames);
  }

  get<V extends T = T>(key: string, options?: api.CacheCallOptions): Promise<V | undefined> {
    return unscoped(() => this.#lookUp<V>(key, options));
  }

  #lookUp<V>(key: string, options?: api.CacheCallOptions): Promise<V | undefined> {
    try {
      checkKey(key);
      const value = options === undefined ? this.#parts.reader.peek(key) : undefined;
      if (value !== undefined) return Promise.resolve(this.#recordLookup(value) as V);
      const get = (call: Call): Promise<Value> => this.#get(key, call.bind(this.#space.store));
      return this.#callLimit.run(get, checkCallOptions(options)) as Promise<V | undefined>;
    } catch (error) {
      return Promise.reject(error);
    }
  }

  set(key: string, value: T, options?: api.CacheSetOptions): Promise<boolean> {
    return withoutTransaction(this.#space.traits, setting, () => this.#set(key, value, options));
  }

  async #set(key: string, value: T, options?: api.CacheSetOptions): Promise<boolean> {
    const space = this.#space;
    const { bytesMax } = this.#parts.sizeLimit;
    const storeKey = space.keys.entry(checkKey(key));
    const checked = checkSet(options);
    if (value === undefined) {
      throw optionError('value', 'Cannot cache undefined. To remove an entry, use delete().');
    }
    const packed = this.#pack(value);
    const tags = tagSteps(space, checked.tags.map(tagPath));
    const target = { key: storeKey, ttlMs: this.#ttlOf(checked), tags: tags.links };
    const steps = packed && [...tags.steps, ...valueSteps(space, target, packed)];
    const isCached = steps !== undefined && fits(space, steps, bytesMax);
    // If the value is too large to cache, remove the key so that its old value is not served.
    const written = await this.#write(isCached ? steps : removalOf([storeKey]), checked);
    this.#reporter.schedule();
    return isCached && !written.isTooLarge;
  }

  getOrLoad<V extends T | undefined = T>(
    key: string,
    load: (key: string) => PromiseLike<V> | V,
    options?: api.CacheLoadOptions,
  ): Promise<V> {
    try {
      checkKey(key);
      if (typeof load !== 'function') throw invalidValue('load', load, callback.expected);
      const checked = checkLoad(options);
      const { signal } = checked;
      const caller = currentScope();
      if (caller) refuseNestedLoad(this.#space, key);
      return unscoped(() => {
        const value = signal?.aborted ? undefined : this.#parts.reader.peek(key, checked.tags);
        if (value !== undefined) return Promise.resolve(this.#recordLookup(value));
        const context = new LoadContext(this.#space, caller);
        return noTimeout.run(() => this.#getOrLoad({ key, load, context }, checked), { signal });
      }) as Promise<V>;
    } catch (error) {
      return Promise.reject(error);
    }
  }

  delete(key: string, options?: api.CacheChangeOptions): Promise<boolean> {
    return withinTransaction(this.#space.traits, { method: 'cache.delete', options }, () =>
      this.#delete(key, options),
    );
  }

  async #delete(key: string, options?: api.CacheChangeOptions): Promise<boolean> {
    const keys = [this.#space.keys.entry(checkKey(key))];
    const change = checkChangeOptions(options);
    if (change.tx) this.#removeInTransaction(change.tx, keys, change);
    // Read through the store, because a read through `tx` would make the transaction conflict with
    // the cache's own writes.
    const read = (call: Call) => this.#space.readRecords(keys, call.bind(this.#space.store));
    const record = change.tx
      ? (await this.#callLimit.run(read, change))[0]
      : (await this.#remove(keys, change)).replaced;
    // Kind `l` is a load lock, which occupies the key during a `getOrLoad` and is not an entry.
    return record !== undefined && kindOf(record) !== 'l' && !isExpired(record);
  }

  invalidate(tags: string | readonly string[], options?: api.CacheChangeOptions): Promise<void> {
    return withinTransaction(this.#space.traits, { method: 'cache.invalidate', options }, () =>
      this.#invalidate(tags, options),
    );
  }

  async #invalidate(
    tags: string | readonly string[],
    options?: api.CacheChangeOptions,
  ): Promise<void> {
    const keys = checkTags(tags).map((tag) => this.#space.keys.tag(tag));
    const change = checkChangeOptions(options);
    if (change.tx) this.#removeInTransaction(change.tx, keys, change);
    else if (keys.length > 0) await this.#remove(keys, change);
  }

  async clear(options?: api.CacheCallOptions): Promise<void> {
    const clear = (call: Call): Promise<unknown> =>
      call.track(this.#writer.clear(abortCheckOf(call)).then(() => this.#parts.readLog.clear()));
    const bounds = checkCallOptions(options);
    await withoutTransaction(this.#space.traits, clearing, () =>
      this.#callLimit.run(clear, bounds),
    );
  }

  async stats(options?: api.CacheCallOptions): Promise<api.CacheStats> {
    const { space, readLog, allocator } = this.#parts;
    const collect = async (call: Call): Promise<api.CacheStats> => {
      if (readLog.counts.hits + readLog.counts.misses + readLog.hits.size > 0)
        await this.#reporter.report();
      await allocator.evictionFinished();
      return await statsOf(this.#parts, call.bind(space.store));
    };
    return await unscoped(() => this.#callLimit.run(collect, checkCallOptions(options)));
  }

  #get(key: string, store: Store): Promise<Value | undefined> {
    return this.#parts.reader.find(key, store).then((found) => this.#recordLookup(valueIn(found)));
  }

  async #getOrLoad(
    { key, load, context }: Pick<LoadRequest, 'key' | 'load' | 'context'>,
    options: CheckedLoad,
  ): Promise<Value> {
    const found = await this.#loader.find(key, options.tags);
    const value = this.#recordLookup(found && valueIn(found));
    if (value !== undefined) return value;
    const request = { key, load, context, ttlMs: this.#ttlOf(options), tags: options.tags };
    try {
      return await this.#loader.load(request, found);
    } finally {
      this.#reporter.schedule();
    }
  }

  /** Records a hit, or a miss if `value` is `undefined`, and returns `value`. */
  #recordLookup(value: Value | undefined): Value | undefined {
    const { counts } = this.#parts.readLog;
    if (value === undefined) counts.misses += 1;
    else counts.hits += 1;
    this.#reporter.schedule();
    return value;
  }

  #ttlOf({ ttlMs = this.#parts.options.ttlMs }: Pick<CheckedLoad, 'ttlMs'>): number | undefined {
    return ttlMs === Infinity ? undefined : ttlMs;
  }

  #write(steps: readonly Step[], bounds: CallLimitOptions): Promise<WriteResult> {
    return this.#callLimit.run(
      (call) => call.track(this.#writer.write(steps, abortCheckOf(call))),
      bounds,
    );
  }

  #remove(keys: readonly string[], bounds: CallLimitOptions): Promise<WriteResult> {
    return this.#write(removalOf(keys), bounds);
  }

  #removeInTransaction(
    tx: Transaction,
    keys: readonly string[],
    { signal }: CallLimitOptions,
  ): void {
    checkSameStore(this.#space.traits, tx, 'openCache');
    signal?.throwIfAborted();
    for (const key of keys) tx.delete(key);
  }

  #pack(
    value: Value,
    bytesMax = entryBytesMaxOf(this.#parts.sizeLimit.bytesMax),
  ): Packed | undefined {
    return pack(value, bytesMax);
  }
}

function removalOf(keys: readonly string[]): Step[] {
  return keys.map((key) => removeStep(key));
}

/** Returns a function that throws once the call is aborted, so the writer can skip the call. */
function abortCheckOf({ signal }: Call): (() => void) | undefined {
  return signal && (() => signal.throwIfAborted());
}

function valueIn(found: LookupResult): Value | undefined {
  return found.kind === 'hit' ? found.value : undefined;
}
