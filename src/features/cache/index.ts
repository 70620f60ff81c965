/**
 * `balsa/cache`: a cache with a bound of its own, whose entries are invalidated with the data. It
 * stands on the public store, so it works embedded, shared, on etcd and in `simulate`.
 */
import type { BalsaStore } from '../../api/balsa-store.js';
import type { Value } from '../../api/store.js';
import { StoreCache } from './cache.js';
import type { Cache, CacheOptions } from './types.js';

export type * from './types.js';

/**
 * Opens the cache of this name, which has up to 128 bytes. It needs no closing. From then on, all
 * caches of the store give room back when the store fills up.
 *
 * `T` is the type of its values, which only the compiler checks. Throws
 * `RAFT_INVALID_OPTION`.
 *
 * @example
 * const pages = openCache<string>(store, 'pages', { bytesMax: 32 * 2 ** 20, ttlMs: 60_000 });
 * const html = await pages.getOrLoad(url, render);
 */
export function openCache<T = Value>(
  store: BalsaStore,
  name: string,
  options: CacheOptions,
): Cache<T> {
  return new StoreCache<T>(store, name, options);
}
