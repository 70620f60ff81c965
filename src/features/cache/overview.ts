/**
 * Lists the caches in a store, computes their statistics, and clears them, without needing an open
 * cache handle. Used by `Cache.stats`, the dashboard, the `balsa cache` command, and the code that
 * shrinks caches when the store fills up.
 */
import type { Store } from '../../for-features.ts';
import { namesBelow } from '../shared/names.ts';
import { traitsOf } from '../shared/traits.ts';
import { pagesOf } from './capacity/records.ts';
import { CacheKeys, rootPrefix } from './format/keys.ts';
import { isExpired } from './format/record.ts';
import { CacheSpace } from './format/space.ts';
import { type CacheState, UsageCounters, usageCountersBytes } from './format/usage-counters.ts';
import { cacheLimits } from './limits.ts';
import type { ReadLog } from './read-log.ts';
import type { CacheStats } from './types.ts';

/**
 * The name and statistics of a cache. `bytesMax` is the size limit of the most recently opened
 * handle, or 0 before the first write.
 */
export interface CacheOverview extends CacheStats {
  readonly name: string;
}

/**
 * The largest cache whose exact size is measured by reading it. A larger one would take too long to
 * read, so the upper bound from its usage counters is reported instead.
 */
const countedBytes = 2 ** 26;

export function cacheNamesFrom(store: Store, first?: string): AsyncGenerator<string> {
  return namesBelow(store, { root: rootPrefix, pageKeys: 1, first });
}

export function spaceOf(store: Store, name: string): CacheSpace {
  return new CacheSpace(store, name, traitsOf(store), cacheLimits);
}

export async function cacheOverviewOf(store: Store, name: string): Promise<CacheOverview> {
  return { name, ...(await statsOf({ space: spaceOf(store, name) }, store)) };
}

/**
 * Computes the statistics of a cache. A handle passes its `sizeLimit` and `readLog`, so that the
 * result reflects its own size limit and unreported counts. `store` carries the call's timeout and
 * signal.
 */
export async function statsOf(
  {
    space,
    sizeLimit,
    readLog,
  }: {
    space: CacheSpace;
    sizeLimit?: { effectiveBytesMax(state: CacheState): number };
    readLog?: ReadLog;
  },
  store: Store,
): Promise<CacheStats> {
  const { kind, state, eviction, allocatedBytes } = await UsageCounters.read(space, store);
  const sumOf = (name: keyof ReadLog['counts']): number =>
    state[name] + (readLog?.counts[name] ?? 0);
  const [hits, misses, loads] = [sumOf('hits'), sumOf('misses'), sumOf('loads')];
  let bytes = kind === 'none' ? 0 : usageCountersBytes(space);
  if (allocatedBytes > countedBytes) bytes = Math.min(bytes + allocatedBytes, state.bytesMax);
  else bytes += await countBytes(space, store);
  const entries = await store.count({ prefix: `${space.keys.prefix}e` });
  const [bytesMax, hitRatio] = [
    sizeLimit?.effectiveBytesMax(state) ?? state.bytesMax,
    hits && hits / (hits + misses),
  ];
  const evictions = state.evictions + eviction.evictions;
  return { entries, bytes, bytesMax, hits, misses, hitRatio, loads, evictions };
}

/**
 * Reads all records of a cache and returns their total size, excluding the usage counters and
 * expired entries.
 */
export async function countBytes(space: CacheSpace, store: Store): Promise<number> {
  let bytes = 0;
  for await (const page of pagesOf(space, ['', '~'], store)) {
    for (const one of page) {
      // The keys of entries begin with `e`.
      if (one.key[space.keys.prefix.length] !== 'e' || !isExpired(one.record)) bytes += one.bytes;
    }
  }
  return bytes;
}

/** Deletes all keys of a cache, like `Cache.clear`. Resolves to false if it had none. */
export async function clearCache(store: Store, name: string): Promise<boolean> {
  return (await store.delete({ prefix: new CacheKeys(name).prefix })).existed;
}
