/** The public types of `balsa/cache`. */
import type { Transaction, Value } from '../../api/store.js';

/** The options of `openCache`. */
export interface CacheOptions {
  /** The most bytes that the cache takes in the store. Whole number from 1,024. */
  readonly bytesMax: number;
  /** The TTL of an entry that is stored without one. Whole ms > 0. Default: no TTL. */
  readonly ttlMs?: number | undefined;
  /** The timeout of each call but `getOrLoad`. Whole ms > 0. Default: that of the store. */
  readonly timeoutMs?: number | undefined;
  /**
   * How long `getOrLoad` waits for an answer of the store. After that it goes on without the cache.
   * Whole ms > 0. Default: 1,000, or `timeoutMs` if that is given.
   */
  readonly storeWaitMs?: number | undefined;
  /**
   * How long `getOrLoad` waits for the load of another caller. After that it loads the value
   * itself. Whole ms > 0, default 30,000.
   */
  readonly loadWaitMs?: number | undefined;
  /** Gets the errors of the store that no call rejects with, as in `getOrLoad`. Default: none. */
  readonly onError?: ((error: unknown) => void) | undefined;
}

/** What ends a call of a cache early. */
export interface CacheCallOptions {
  /** The timeout of the call. Whole ms > 0. Default: `timeoutMs` of the cache. */
  readonly timeoutMs?: number | undefined;
  /** Rejects the call with the signal's reason when aborted. */
  readonly signal?: AbortSignal | undefined;
}

/** When an entry stops being valid. */
export interface CacheEntryOptions {
  /** The TTL. Whole ms > 0, or `Infinity` for none. Default: `ttlMs` of the cache. */
  readonly ttlMs?: number | undefined;
  /** Up to 128 strings. `invalidate` with one of them ends the entry. Default: none. */
  readonly tags?: readonly string[] | undefined;
}

/** The options of `set`. */
export interface CacheSetOptions extends CacheEntryOptions, CacheCallOptions {}

/** The options of `getOrLoad`. */
export interface CacheLoadOptions extends CacheEntryOptions {
  /** Rejects the call with the signal's reason when aborted. The load goes on for the others. */
  readonly signal?: AbortSignal | undefined;
}

/** The options of `delete` and `invalidate`. */
export interface CacheChangeOptions extends CacheCallOptions {
  /** The change takes effect when this transaction of the same store commits. Default: none. */
  readonly tx?: Transaction | undefined;
}

/** What `stats` resolves to. The counters are those of all processes since the last `clear`. */
export interface CacheStats {
  /** How many entries the store has. Invalidated entries and running loads count, too. */
  readonly entries: number;
  /** What the cache takes in the store, with its keys and its own records. Above 64 MiB, an upper bound. */
  readonly bytes: number;
  /** The bound that this handle keeps to. */
  readonly bytesMax: number;
  /** Calls of `get` and `getOrLoad` that have found a value. */
  readonly hits: number;
  /** Calls of `get` and `getOrLoad` that have found none. */
  readonly misses: number;
  /** `hits` divided by the sum of `hits` and `misses`; 0 before the first of them. */
  readonly hitRatio: number;
  /** How often `getOrLoad` has called a `load`. */
  readonly loads: number;
  /** Entries that were removed to make room. */
  readonly evictions: number;
}

/**
 * A cache in a store. All threads and processes share its entries and its bound.
 *
 * A key or a tag is any string. A value is whatever `structuredClone` can copy, under every codec.
 * An object with a custom `toJSON` method, at any depth, is replaced by the result of that method.
 * The writes of one handle happen in the order of their calls. A wrong argument rejects with
 * `RAFT_INVALID_OPTION`, and all methods but `getOrLoad` reject with the errors of the store.
 */
export interface Cache<T = Value> {
  /** The name that was given to `openCache`. */
  readonly name: string;

  /** Reads an entry. Resolves to `undefined` if there is none, or if it is no longer valid. */
  get<V extends T = T>(key: string, options?: CacheCallOptions): Promise<V | undefined>;

  /**
   * Stores a value, and evicts other entries of this cache if it needs their room.
   *
   * Resolves to false if the value is not cached, because it takes more than a quarter of the
   * bound. The key then has no entry. `undefined` is refused.
   */
  set(key: string, value: T, options?: CacheSetOptions): Promise<boolean>;

  /**
   * Resolves to the cached value, or calls `load` and caches its result.
   *
   * Of all callers that miss a key, in all processes, one loads, and the others wait for it. If the
   * store is full, down or slow, the caller gets the loaded value all the same. A result of
   * `undefined` is not cached. Rejects with the error of `load`, and with
   * `RAFT_VALUE_NOT_CLONEABLE` for a result that no cache could hold.
   *
   * An entry that lacks one of `tags` is a miss, and the reloaded entry gets both its old tags and
   * the new ones, up to 128. `load` must not read through a transaction.
   *
   * @example
   * const html = await pages.getOrLoad(url, render, { tags: ['product/7'] });
   */
  getOrLoad<V extends T | undefined = T>(
    key: string,
    load: (key: string) => PromiseLike<V> | V,
    options?: CacheLoadOptions,
  ): Promise<V>;

  /**
   * Removes an entry. No later call gets the old value, not even from a load that is running.
   *
   * Resolves to whether it has removed an entry, which may have been invalidated before. With `tx`
   * it resolves to whether there is one now.
   */
  delete(key: string, options?: CacheChangeOptions): Promise<boolean>;

  /**
   * Ends all entries that have a tag, or one of several tags, as `delete` ends one. It takes one
   * write for each tag, however many entries have it.
   *
   * @example
   * await store.transaction(async (tx) => {
   *   tx.set('product/7', product);
   *   await pages.invalidate('product/7', { tx });
   * });
   */
  invalidate(tags: string | readonly string[], options?: CacheChangeOptions): Promise<void>;

  /** Removes all entries at once, as `delete` removes one, and sets the counters to zero. */
  clear(options?: CacheCallOptions): Promise<void>;

  /**
   * Reads the size and the counters. Other handles report their counts within a second. On etcd, one
   * with few calls may take 30 s.
   */
  stats(options?: CacheCallOptions): Promise<CacheStats>;
}
