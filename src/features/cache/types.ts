/**
 * The public types of `balsa/cache`, a size-limited cache inside a balsa store: the `Cache`
 * interface that `openCache` returns, its options, and its statistics. The implementation is in
 * `cache.ts`.
 */
import type { BasicTransaction, Value } from '../../for-features.ts';

/** The options of `openCache`. */
export interface CacheOptions {
  /**
   * The cache's size limit: the maximum number of bytes that it may use in the store. The bytes are
   * counted as for the store's `storeBytes`, including keys and bookkeeping. At least 1,024.
   */
  readonly bytesMax: number;
  /** The default time to live of the cache's entries, in milliseconds. Default: no TTL. */
  readonly ttlMs?: number;
  /**
   * The timeout for every cache call except `getOrLoad`, in milliseconds. Without it, calls on a
   * store that was opened with `retry: true` wait for as long as the store is down. Default: the
   * store's request timeout.
   */
  readonly timeoutMs?: number | undefined;
  /**
   * How long `cache.getOrLoad` waits for the cache to respond, in milliseconds. After that, it
   * bypasses the cache and gets the value from your `load` function. The limit applies separately
   * to each of the three steps of a miss: reading the key, locking it for loading, and storing the
   * value. In a burst of thousands of misses, the writes queue up, and a step may take up to ten
   * times as long, provided that the store keeps completing those writes. Default: 1,000, or
   * `timeoutMs` if that is given.
   */
  readonly storeWaitMs?: number | undefined;
  /**
   * How long `getOrLoad` waits for another caller that is loading the key, in milliseconds. After
   * that, each waiting `Cache` object starts its own load, and the first result is cached. A
   * call waits for at most two loads, unless a loading process dies. Default: 30,000.
   */
  readonly loadWaitMs?: number | undefined;
  /**
   * A callback for store errors that do not make a cache call fail. For example, if the store is
   * down, `getOrLoad` still returns the loaded value and reports the error here. Default: none.
   */
  readonly onError?: ((error: unknown) => void) | undefined;
}

/** The timeout and abort signal of a cache call. */
export interface CacheCallOptions {
  /** The timeout for this call, in milliseconds. Default: `timeoutMs` of the cache. */
  readonly timeoutMs?: number | undefined;
  /** Aborts the call, which then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/** Options that control when a cache entry expires or is invalidated. */
export interface CacheEntryOptions {
  /**
   * The entry's time to live in milliseconds, or `Infinity` for no expiry. Default: `ttlMs` of the
   * cache.
   */
  readonly ttlMs?: number;
  /**
   * Up to 128 tags for the entry. Passing any of them to `cache.invalidate` invalidates the entry.
   * Default: none.
   */
  readonly tags?: readonly string[];
}

/** The options of `cache.set`. */
export interface CacheSetOptions extends CacheEntryOptions, CacheCallOptions {}

/** The options of `cache.getOrLoad`. */
export interface CacheLoadOptions extends CacheEntryOptions {
  /**
   * Aborts the call, which then rejects with the signal's reason. If the `load` function has
   * already started, it keeps running so that other callers can use its result.
   */
  readonly signal?: AbortSignal | undefined;
}

/** The options of `cache.delete` and `cache.invalidate`. */
export interface CacheChangeOptions extends CacheCallOptions {
  /**
   * An open transaction on the cache's store. The change takes effect if and when that transaction
   * commits. Default: none.
   */
  readonly tx?: BasicTransaction;
}

/**
 * The size and counters of a cache, as returned by `stats`. The counters cover all processes since
 * the last `clear`.
 */
export interface CacheStats {
  /**
   * The number of entries in the cache. This includes invalidated entries that have not been
   * removed yet, and keys whose value `getOrLoad` is still loading.
   */
  readonly entries: number;
  /**
   * The bytes that the cache uses in the store, including keys and bookkeeping. For a cache larger
   * than 64 MiB, the number is an estimate that may be too high, but not too low.
   */
  readonly bytes: number;
  /**
   * The size limit that this `Cache` object currently obeys, in bytes. It can be lower than the
   * `bytesMax` that you passed, if the same cache was opened elsewhere with a lower limit.
   */
  readonly bytesMax: number;
  /** The number of `get` and `getOrLoad` calls that found a value. */
  readonly hits: number;
  /** The number of `get` and `getOrLoad` calls that found no value. */
  readonly misses: number;
  /** `hits` divided by the sum of `hits` and `misses`, or 0 if both are 0. */
  readonly hitRatio: number;
  /** The number of times that `getOrLoad` called a `load` function. */
  readonly loads: number;
  /** The number of entries that were evicted to free space. */
  readonly evictions: number;
}

/**
 * A size-limited cache in a store, as returned by `openCache`.
 *
 * All threads and processes that open the cache share its entries and its size limit. Keys and tags
 * can be any string. Values can be anything that the default codec supports, whichever codec the
 * store uses. An object with a custom `toJSON` method, at any depth, is replaced by the result of
 * that method.
 *
 * Writes through one `Cache` object are applied in the order of the calls. A call rejects with
 * `RAFT_INVALID_OPTION` if an argument is invalid. If the underlying store fails, all methods
 * except `getOrLoad` reject with the store's error.
 */
export interface Cache<T = Value> {
  /** The name that was passed to `openCache`. */
  readonly name: string;

  /** Reads a cached value. Resolves to `undefined` if it is missing, expired or invalidated. */
  get<V extends T = T>(key: string, options?: CacheCallOptions): Promise<V | undefined>;

  /**
   * Stores a value, evicting other entries of this cache if space is needed.
   *
   * Resolves to false if the value is not cached because it takes more than a quarter of the size
   * limit, or more than 64 MiB. Any previous entry for the key is then removed. The value must not
   * be `undefined`.
   *
   * If the store is low on space, the call can also resolve to false for a smaller value.
   */
  set(key: string, value: T, options?: CacheSetOptions): Promise<boolean>;

  /**
   * Resolves to the cached value, or calls `load` and caches its result.
   *
   * If several callers miss the same key, in any process, one of them loads it and the others wait.
   * If the store is full, down or slow, the caller still gets the loaded value. A result of
   * `undefined` is not cached. Rejects with the error from `load`, or with
   * `RAFT_VALUE_NOT_CLONEABLE` if the result cannot be serialized.
   *
   * Callers that use the same `Cache` object share one load. Other `Cache` objects, such as those
   * in other processes, notice within 200 ms that the load has finished. If the load does not
   * produce a cached value, the waiting callers are affected as follows:
   *
   * - If `load` throws, the callers on the same `Cache` object get the error. Each other waiting
   *   `Cache` object then loads the value once itself.
   * - If the value is too large to cache, or the key is invalidated during the load, the callers on
   *   the same `Cache` object still get the value. Each other waiting `Cache` object then loads the
   *   value once itself.
   * - If the loading process dies, one of the waiting processes loads the value. In a shared store,
   *   it starts immediately.
   * - If the store is full, down or slower than `storeWaitMs`, each `Cache` object loads the value
   *   itself and caches nothing.
   *
   * Each caller gets its own copy of the loaded value, even if the value is too large to cache.
   * Only a value of more than 256 MiB is shared between the callers instead of being copied.
   *
   * `options.tags` labels the entry, so that `cache.invalidate` can invalidate it by tag. If the
   * key is already cached but lacks one of these tags, its value is loaded again. The entry then
   * has both its old tags and the new ones, up to 128.
   *
   * Inside a transaction, a value that could be uncommitted or outdated is returned without being
   * cached. Rejects with `RAFT_INVALID_OPTION` if it is awaited by the `load` of the same key.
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
   * Removes an entry. No later call gets the old value, even if a `getOrLoad` that started earlier
   * is still loading it.
   *
   * Resolves to true if an entry was removed, even if that entry had already been invalidated. If
   * you pass a transaction as `options.tx`, the entry is removed when the transaction commits. The
   * call then resolves to true if the entry exists at the time of the call.
   */
  delete(key: string, options?: CacheChangeOptions): Promise<boolean>;

  /**
   * Invalidates all entries that have the given tag, or any tag in a list.
   *
   * No later call gets an invalidated value, even if a `getOrLoad` that started earlier is still
   * loading it. The call costs one write per tag, however many entries have it.
   *
   * @example
   * await store.transaction(async (tx) => {
   *   tx.set('product/7', product);
   *   await pages.invalidate('product/7', { tx });
   * });
   */
  invalidate(tags: string | readonly string[], options?: CacheChangeOptions): Promise<void>;

  /**
   * Atomically removes all entries of the cache and resets its counters. No later call gets a
   * removed value, even if a `getOrLoad` that started earlier is still loading it.
   */
  clear(options?: CacheCallOptions): Promise<void>;

  /**
   * Reads the cache's size and its counters, such as hits and misses.
   *
   * The counters include calls from other threads and processes, which can take up to a second to
   * appear. If the cache is in an etcd-backed store (`openEtcdStore`), calls from a mostly idle
   * process can take up to 30 seconds to appear.
   */
  stats(options?: CacheCallOptions): Promise<CacheStats>;
}
