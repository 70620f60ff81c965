/** What the dashboard and `balsa cache` show of the caches of a store. It opens no handle. */
import type { BalsaStore } from '../api/balsa-store.js';
import { namesBelow } from '../feature/names.js';
import { traitsOf } from '../feature/traits.js';
import { CacheKeys, rootPrefix } from './format/keys.js';
import { CacheSpace } from './format/space.js';
import { cacheLimits } from './limits.js';
import { statsOf } from './stats.js';
import type { CacheStats } from './types.js';

/** Its `bytesMax` is that of the handle that was opened last, or 0 before the first write. */
export interface CacheOverview extends CacheStats {
  readonly name: string;
}

export function cacheNamesFrom(store: BalsaStore, first?: string): AsyncGenerator<string> {
  return namesBelow(store, { root: rootPrefix, pageKeys: 1, first });
}

export async function cacheOverviewOf(store: BalsaStore, name: string): Promise<CacheOverview> {
  const space = new CacheSpace(store, name, traitsOf(store), cacheLimits);
  const bound = { in: ({ bytesMax }: { bytesMax: number }): number => bytesMax };
  const notes = { counts: { hits: 0, misses: 0, loads: 0 } };
  return { name, ...(await statsOf({ space, bound, notes }, store)) };
}

/** Does what `clear()` of a handle does. Resolves to false if the cache has no keys. */
export async function clearCache(store: BalsaStore, name: string): Promise<boolean> {
  return (await store.delete({ prefix: new CacheKeys(name).prefix })).existed;
}
