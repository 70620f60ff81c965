/**
 * Shrinks the caches in a store as the store fills up, so that they don't crowd out other data.
 * Together, the caches may use at most 75% of the space that the other data leaves.
 *
 * `monitorFreeSpace` polls the store's free space in the background: once per second, or every 100
 * ms while it is changing. When the caches exceed their share, `shrinkCaches` runs an eviction pass
 * (`EvictionPass`) on each of them, including caches that this process never opened.
 */

import { isRaftError } from '../../../base/errors.ts';
import type { Store } from '../../../for-features.ts';
import { type Usage, usageOf } from '../../../for-features.ts';
import { startBackgroundTimer } from '../../shared/ambient.ts';
import type { CacheSpace } from '../format/space.ts';
import { UsageCounters, usageCountersBytes } from '../format/usage-counters.ts';
import { readConvertedCounters } from '../old-layout.ts';
import { cacheNamesFrom, countBytes, spaceOf } from '../overview.ts';
import { EvictionPass, isEvictionRunning } from './eviction-pass.ts';

interface CacheSize {
  readonly space: CacheSpace;
  bytes: number;
}

/** The poll intervals while the free space is changing, and while it is not. */
const pollMs = { growing: 100, idle: 1_000 } as const;
const monitoredStores = new WeakSet<object>();

/** Returns how many bytes caches may use in the store, given that they now use at most `bytes`. */
export function cacheShareOf({ storeBytes, storeFreeBytes }: Usage, bytes: number): number {
  return 0.75 * (Math.min(bytes, storeBytes) + storeFreeBytes);
}

/**
 * Starts polling the store's free space and shrinking its caches, once per store. Does nothing in
 * `simulate` or on etcd. The polling keeps neither the store nor the thread alive.
 */
export function monitorFreeSpace({ store, traits, observer }: CacheSpace): void {
  if (observer || monitoredStores.has(store) || (traits.isEtcd && traits.client !== store)) return;
  monitoredStores.add(store);
  schedulePoll(new WeakRef(store), pollMs.growing, Infinity);
}

/**
 * Schedules the next poll. `settledBytes` is the free space at the last poll that found nothing to
 * do. The caches are not inspected while the free space stays at that value.
 */
function schedulePoll(weak: WeakRef<Store>, ms: number, settledBytes: number): void {
  startBackgroundTimer(ms, async () => {
    const store = weak.deref();
    if (store === undefined) return;
    const usage = await usageOf(store);
    if (!usage || usage.storeFreeBytes === settledBytes) {
      return schedulePoll(weak, Math.min(2 * ms, pollMs.idle), settledBytes);
    }
    const isSettled = await shrinkCaches(store, usage).catch(() => undefined);
    const nextMs = isSettled === undefined ? pollMs.idle : pollMs.growing;
    schedulePoll(weak, nextMs, isSettled ? usage.storeFreeBytes : Infinity);
  });
}

/**
 * Shrinks all caches by the same factor to fit their share. Resolves to true if they already fit.
 */
export async function shrinkCaches(store: Store, usage: Usage): Promise<boolean> {
  if (usage.storeBytes <= cacheShareOf(usage, usage.storeBytes)) return true;
  const caches = await upperBoundsOf(store);
  if (caches.length === 0 || shrinkFactorOf(usage, totalBytesOf(caches)) >= 1) return true;
  // An eviction pass measures its own cache, but its target also depends on the actual size of the
  // others, so measure them all first.
  let current = usage;
  if (caches.length > 1) {
    for (const cache of caches) {
      // This capacity is too large to cause eviction, so only expired and invalidated entries are
      // deleted.
      await runEviction(cache.space, (bytes) => 2 * bytes);
      cache.bytes = await countBytes(cache.space, store);
    }
    current = (await usageOf(store)) ?? usage;
    if (shrinkFactorOf(current, totalBytesOf(caches)) >= 1) return false;
  }
  for (const { space, bytes } of caches) {
    const otherBytes = totalBytesOf(caches) - bytes;
    await runEviction(
      space,
      (ownBytes) => ownBytes * shrinkFactorOf(current, ownBytes + otherBytes),
    );
  }
  return false;
}

/** The ratio of the space that the caches may use to the `bytes` that they do use. */
function shrinkFactorOf(usage: Usage, bytes: number): number {
  return cacheShareOf(usage, bytes) / Math.max(1, Math.min(bytes, usage.storeBytes));
}

function totalBytesOf(caches: readonly CacheSize[]): number {
  return caches.reduce((sum, { bytes }) => sum + bytes, 0);
}

/** Lists the caches with an upper bound on the size of each, taken from its usage counters. */
async function upperBoundsOf(store: Store): Promise<CacheSize[]> {
  const caches: CacheSize[] = [];
  for await (const name of cacheNamesFrom(store)) {
    const space = spaceOf(store, name);
    const bytes = (await UsageCounters.read(space)).allocatedBytes;
    // Skip nearly empty caches. Eviction may be unable to free the last few bytes, and must not
    // keep trying forever.
    if (bytes > usageCountersBytes(space)) caches.push({ space, bytes });
  }
  return caches;
}

/**
 * Runs one eviction pass, unless one is already running. If the cache's usage counters are missing,
 * only creates them, so that a later call can evict from it.
 */
async function runEviction(
  space: CacheSpace,
  capacityOf: (bytes: number) => number,
): Promise<void> {
  try {
    const usageCounters = await readConvertedCounters(space);
    if (usageCounters.kind === 'none' || isEvictionRunning(usageCounters)) return;
    if (usageCounters.kind !== 'whole') return void (await usageCounters.withState({}).commit());
    const eviction = new EvictionPass(space, usageCounters);
    if (await eviction.begin()) await eviction.run({ capacityOf });
  } catch (error) {
    // A cache in key layout 1 (`old-layout.ts`) lacks the usage counters, and a full store has no
    // space to create them. Delete the whole cache instead.
    if (!isRaftError(error, 'RAFT_OVERLOADED') || error.details['resource'] !== 'store')
      throw error;
    await space.store.delete({ prefix: space.keys.prefix });
  }
}
