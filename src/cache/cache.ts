/** The handle of a cache: it checks arguments, and reads. docs/internals/cache.md has the design. */
import type { BalsaStore, BalsaTransaction } from '../api/balsa-store.js';
import type { Call } from '../api/bounds/bounded-call.js';
import { type Bounds, CallLimit } from '../api/bounds/call-limit.js';
import type { Value } from '../api/store.js';
import { boundsOf, changeOf, checkOwn, checkStore, nameOption } from '../feature/arguments.js';
import { callback, checkOption, checkOptions, invalidValue } from '../options/options.js';
import { pack } from './format/payload.js';
import { kindOf, linksOf, payloadOf, type StoredRecord } from './format/record.js';
import { CacheSpace } from './format/space.js';
import { Bound } from './format/state.js';
import { type CacheLimits, cacheLimits } from './limits.js';
import { Loader, type LoaderParts } from './loads/loader.js';
import { Notes } from './notes.js';
import {
  type CheckedLoad,
  cacheOptions,
  checkKey,
  checkLoad,
  checkSet,
  checkTags,
} from './options.js';
import { type Found, isExpired, Reader } from './reader.js';
import { Reporter } from './reporter.js';
import { statsOf } from './stats.js';
import type * as api from './types.js';
import { entryBytesMaxOf, fits, type Step, tagSteps, valueSteps } from './writes/steps.js';
import { Writer, type Written } from './writes/writer.js';

const callNames = ['get', 'set', 'getOrLoad', 'delete', 'invalidate', 'clear', 'stats'];

const unlimited = new CallLimit(undefined);

export class StoreCache<T = Value> implements api.Cache<T> {
  readonly name: string;
  readonly #parts: LoaderParts;
  readonly #space: CacheSpace;
  readonly #limit: CallLimit;
  readonly #loader: Loader;
  readonly #reporter: Reporter;

  constructor(
    store: BalsaStore,
    name: string,
    given: api.CacheOptions,
    limits: CacheLimits = cacheLimits,
  ) {
    const traits = checkStore(store);
    this.name = checkOption(nameOption, 'name', name);
    const options = checkOptions(cacheOptions, given ?? {});
    const space = new CacheSpace(store, name, traits, limits);
    const notes = new Notes(limits.notesMax);
    const directory = { space, notes, bound: new Bound(options.bytesMax) };
    const writer = new Writer(directory, () => notes.hasPages && this.#reporter.wake());
    // A failing callback must not fail the call, which goes on without the store.
    const report = async (error: unknown): Promise<void> => await options.onError?.(error);
    const onError = (error: unknown): void => void report(error).catch(() => undefined);
    this.#parts = { ...directory, writer, reader: new Reader(space, notes), options, onError };
    this.#space = space;
    this.#limit = new CallLimit(options.timeoutMs);
    this.#loader = new Loader(this.#parts);
    this.#reporter = new Reporter(notes, writer, onError);
    space.observer?.methods(this, name, callNames);
  }

  get<V extends T = T>(key: string, options?: api.CacheCallOptions): Promise<V | undefined> {
    try {
      checkKey(key);
      const value = options === undefined ? this.#parts.reader.peek(key) : undefined;
      if (value !== undefined) return Promise.resolve(this.#count(value) as V);
      const get = (call: Call): Promise<Value> => this.#get(key, call.bind(this.#space.store));
      return this.#limit.run(get, boundsOf(options)) as Promise<V | undefined>;
    } catch (error) {
      return Promise.reject(error);
    }
  }

  async set(key: string, value: T, options?: api.CacheSetOptions): Promise<boolean> {
    const space = this.#space;
    const { bytesMax } = this.#parts.bound;
    const storeKey = space.keys.entry(checkKey(key));
    const checked = checkSet(options);
    if (value === undefined) throw invalidValue('value', value, 'a value; `delete` removes a key');
    const packed = pack(value, entryBytesMaxOf(bytesMax));
    const tags = tagSteps(space, checked.tags);
    const target = { key: storeKey, ttlMs: this.#ttlOf(checked), tags: tags.links };
    const steps = packed && [...tags.steps, ...valueSteps(space, target, packed)];
    const isCached = steps !== undefined && fits(space, steps, bytesMax);
    const written = await this.#write(isCached ? steps : removalOf([storeKey]), checked);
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
      const value = signal?.aborted ? undefined : this.#parts.reader.peek(key);
      if (value !== undefined) return Promise.resolve(this.#count(value) as V);
      return unlimited.run(() => this.#getOrLoad(key, load, checked), { signal }) as Promise<V>;
    } catch (error) {
      return Promise.reject(error);
    }
  }

  async delete(key: string, options?: api.CacheChangeOptions): Promise<boolean> {
    const keys = [this.#space.keys.entry(checkKey(key))];
    const change = changeOf(options);
    const record = change.tx
      ? (await this.#removeWithin(change.tx, keys, change))[0]
      : (await this.#write(removalOf(keys), change)).replaced;
    return record !== undefined && kindOf(record) !== 'l' && !isExpired(record);
  }

  async invalidate(
    tags: string | readonly string[],
    options?: api.CacheChangeOptions,
  ): Promise<void> {
    const keys = checkTags(tags).map((tag) => this.#space.keys.tag(tag));
    const change = changeOf(options);
    // The transaction need not wait for the notes, and does without them.
    if (change.tx) this.#removeWithin(change.tx, keys, change).catch(() => undefined);
    else if (keys.length > 0) await this.#write(removalOf(keys), change);
  }

  async clear(options?: api.CacheCallOptions): Promise<void> {
    const clear = (call: Call): Promise<unknown> =>
      call.track(this.#parts.writer.clear(checkOf(call)));
    await this.#limit.run(clear, boundsOf(options));
  }

  async stats(options?: api.CacheCallOptions): Promise<api.CacheStats> {
    const { space, notes, writer, onError } = this.#parts;
    return await this.#limit.run(async (call) => {
      // A full store may refuse the report, and still has figures.
      if (notes.hasPages) await writer.report().catch(onError);
      return await statsOf(this.#parts, call.bind(space.store));
    }, boundsOf(options));
  }

  #get(key: string, store: BalsaStore): Promise<Value | undefined> {
    return this.#parts.reader.find(key, store).then((found) => this.#count(valueIn(found)));
  }

  #getOrLoad(key: string, load: (key: string) => Value, options: CheckedLoad): Promise<Value> {
    return this.#loader.find(key).then((found) => {
      const value = this.#count(found && valueIn(found));
      if (value !== undefined) return value;
      const request = { key, load, ttlMs: this.#ttlOf(options), tags: options.tags };
      return this.#loader.load(request, found);
    });
  }

  #count(value: Value | undefined): Value | undefined {
    const { counts } = this.#parts.notes;
    if (value === undefined) counts.misses += 1;
    else counts.hits += 1;
    this.#reporter.wake();
    return value;
  }

  #ttlOf({ ttlMs = this.#parts.options.ttlMs }: Pick<CheckedLoad, 'ttlMs'>): number | undefined {
    return ttlMs === Infinity ? undefined : ttlMs;
  }

  #write(steps: readonly Step[], bounds: Bounds): Promise<Written> {
    const { writer, bound, onError } = this.#parts;
    const write = (call: Call): Promise<Written> => call.track(writer.write(steps, checkOf(call)));
    return this.#limit.run(write, bounds).then((written) => {
      // The process may end now, and its notes with it. Much room must not stay taken then.
      if (!isLarge(written.replaced, bound.bytesMax)) return written;
      const report = (): Promise<unknown> => writer.report().catch(onError);
      // The write is done, even if the caller cannot wait for the report.
      const end = (): Written => written;
      return this.#limit.run(report, bounds).then(end, end);
    });
  }

  /** It adds the deletes at once, or throws. Resolves to the records that the keys have now. */
  #removeWithin(
    tx: BalsaTransaction,
    keys: readonly string[],
    bounds: Bounds,
  ): Promise<(StoredRecord | undefined)[]> {
    const { space, notes } = this.#parts;
    checkOwn(space.traits, tx, 'openCache');
    bounds.signal?.throwIfAborted();
    for (const key of keys) tx.delete(key);
    return this.#limit.run(async (call) => {
      // A read through `tx` would make the transaction conflict with the cache.
      const records = await space.records(keys, call.bind(space.store));
      for (const [at, record] of records.entries()) {
        if (record) notes.expectGarbage(space, keys[at] as string, record);
      }
      this.#reporter.wake();
      return records;
    }, bounds);
  }
}

function removalOf(keys: readonly string[]): Step[] {
  return keys.map((key) => ({ kind: 'remove', key }));
}

function isLarge(record: StoredRecord | undefined, bytesMax: number): boolean {
  if (record === undefined) return false;
  return payloadOf(record).length >= bytesMax / 64 || linksOf(record).chunks !== undefined;
}

function checkOf({ signal }: Call): (() => void) | undefined {
  return signal && (() => signal.throwIfAborted());
}

function valueIn(found: Found): Value | undefined {
  return found.kind === 'hit' ? found.value : undefined;
}
