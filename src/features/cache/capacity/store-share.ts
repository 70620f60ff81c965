/** The caches of a store take at most three quarters of the room that its other data leaves. */
import type { BalsaStore } from '../../../api/balsa-store.js';
import { isRaftError } from '../../../base/errors.js';
import { afterInBackground } from '../../shared/ambient.js';
import { type Usage, usageOf } from '../../shared/usage.js';
import type { CacheSpace } from '../format/space.js';
import { UsageCounters, usageCountersBytes } from '../format/usage-counters.js';
import { hasOldPages } from '../format/version-1.js';
import { cacheNamesFrom, countBytes, spaceOf } from '../overview.js';
import { isSweeping, Sweep } from './sweep.js';

interface CacheSize {
  readonly space: CacheSpace;
  bytes: number;
}

const lookMs = { growing: 100, idle: 1_000 } as const;
const guarded = new WeakSet<object>();

/** What caches may take that now have at most so many bytes. */
export function shareOf({ storeBytes, storeFreeBytes }: Usage, bytes: number): number {
  return 0.75 * (Math.min(bytes, storeBytes) + storeFreeBytes);
}

/** From now on, all caches of the store give room back. It keeps no store or thread alive. */
export function guardStore({ store, traits, observer }: CacheSpace): void {
  if (observer || guarded.has(store) || (traits.isEtcd && traits.client !== store)) return;
  guarded.add(store);
  lookLater(new WeakRef(store), lookMs.growing, Infinity);
}

/** `settledBytes`: the free room at the last look that has left nothing to do. */
function lookLater(weak: WeakRef<BalsaStore>, ms: number, settledBytes: number): void {
  afterInBackground(ms, async () => {
    const store = weak.deref();
    if (store === undefined) return;
    const usage = await usageOf(store);
    if (!usage || usage.storeFreeBytes === settledBytes) {
      return lookLater(weak, Math.min(2 * ms, lookMs.idle), settledBytes);
    }
    const isSettled = await shrinkCaches(store, usage).catch(() => undefined);
    const nextMs = isSettled === undefined ? lookMs.idle : lookMs.growing;
    lookLater(weak, nextMs, isSettled ? usage.storeFreeBytes : Infinity);
  });
}

/** Shrinks all caches by the same factor. Resolves to true if there was no need. */
export async function shrinkCaches(store: BalsaStore, usage: Usage): Promise<boolean> {
  if (usage.storeBytes <= shareOf(usage, usage.storeBytes)) return true;
  const caches = await upperBoundsOf(store);
  if (caches.length === 0 || factorOf(usage, totalBytesOf(caches)) >= 1) return true;
  // A sweep counts its own cache, but it also needs the real size of the others.
  let current = usage;
  if (caches.length > 1) {
    for (const cache of caches) {
      // This capacity is too large for any eviction, so only expired and invalidated entries go.
      await sweepCache(cache.space, (bytes) => 2 * bytes);
      cache.bytes = await countBytes(cache.space, store);
    }
    current = (await usageOf(store)) ?? usage;
    if (factorOf(current, totalBytesOf(caches)) >= 1) return false;
  }
  for (const { space, bytes } of caches) {
    const otherBytes = totalBytesOf(caches) - bytes;
    await sweepCache(space, (ownBytes) => ownBytes * factorOf(current, ownBytes + otherBytes));
  }
  return false;
}

/** The ratio of the space that the caches may take to the `bytes` that they take. */
function factorOf(usage: Usage, bytes: number): number {
  return shareOf(usage, bytes) / Math.max(1, Math.min(bytes, usage.storeBytes));
}

function totalBytesOf(caches: readonly CacheSize[]): number {
  return caches.reduce((sum, { bytes }) => sum + bytes, 0);
}

async function upperBoundsOf(store: BalsaStore): Promise<CacheSize[]> {
  const caches: CacheSize[] = [];
  for await (const name of cacheNamesFrom(store)) {
    const space = spaceOf(store, name);
    const bytes = (await UsageCounters.read(space)).paidBytes;
    // A sweep may not be able to free the last few bytes, and must not try that for ever.
    if (bytes > usageCountersBytes(space)) caches.push({ space, bytes });
  }
  return caches;
}

async function sweepCache(space: CacheSpace, capacityOf: (bytes: number) => number): Promise<void> {
  try {
    const usageCounters = await UsageCounters.read(space);
    if (usageCounters.kind === 'none' || isSweeping(usageCounters)) return;
    if (usageCounters.kind !== 'whole') return void (await usageCounters.withState({}).commit());
    const sweep = new Sweep(space, usageCounters, { hasOldPages: await hasOldPages(space) });
    if (await sweep.begin()) await sweep.run({ capacityOf });
  } catch (error) {
    // A full store has no room for the ledger that a cache of version 1 lacks.
    if (!isRaftError(error, 'RAFT_OVERLOADED') || error.details['resource'] !== 'store')
      throw error;
    await space.store.delete({ prefix: space.keys.prefix });
  }
}
