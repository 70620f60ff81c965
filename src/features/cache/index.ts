/**
 * `balsa/cache`: a size-limited cache whose entries can be invalidated along with your data.
 *
 * The cache is built on the public store API, so it works with an embedded store, a shared store,
 * etcd and `simulate`. `openCache` returns a _handle_ (`Cache`). All handles with the same name
 * share their entries and their size limit.
 *
 * Each entry is one key in the store. The module is organized as follows:
 *
 * - `cache.ts` is the handle, and `reader.ts` is its read path.
 * - `writes/` queues writes and commits them in batches.
 * - `loads/` implements `getOrLoad`, which takes a lock so that only one caller loads a missing
 *   key.
 * - `capacity/` enforces the size limit. Writers reserve space from shared counters, and an
 *   eviction pass deletes the least recently used entries when space runs low.
 * - `format/` defines the stored keys and values, and `old-layout.ts` converts an earlier layout.
 */
import type { Store, Value } from '../../for-features.ts';
import { StoreCache } from './cache.ts';
import type { Cache, CacheOptions } from './types.ts';

export type * from './types.ts';

/**
 * Opens a named cache in `store`.
 *
 * The name can be up to 128 bytes long. You don't need to close the cache. As long as at least one
 * cache is open, entries are evicted automatically from all caches in the store when it runs low on
 * space.
 *
 * `T` is the type of the cached values, and is checked only at compile time. Throws
 * `RAFT_INVALID_OPTION` if an argument is invalid.
 *
 * @example
 * const pages = openCache<string>(store, 'pages', { bytesMax: 32 * 2 ** 20, ttlMs: 60_000 });
 * const html = await pages.getOrLoad(url, render);
 */
export function openCache<T = Value>(store: Store, name: string, options: CacheOptions): Cache<T> {
  return new StoreCache<T>(store, name, options);
}
