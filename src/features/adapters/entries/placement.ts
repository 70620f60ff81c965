/**
 * Chooses where the Keyv and unstorage adapters keep their entries: in ordinary store keys (_plain_
 * entries), or in a size-limited cache if `bytesMax` is set.
 *
 * An earlier deployment with other settings may have left a cache that this adapter does not use.
 * The adapter's first change would make that cache stale, so it also deletes the cache. Plain
 * entries are never deleted wholesale like this, because they may be the only copy of their data.
 */

import { type OptionTable, optional } from '../../../base/options/options.ts';
import type { BasicStore, Call, Store } from '../../../for-features.ts';
import { StoreCache } from '../../cache/cache.ts';
import { CacheKeys } from '../../cache/format/keys.ts';
import { bytesMaxOption } from '../../cache/options.ts';
import { CacheScan } from '../../cache/scan.ts';
import type { OpenedStore } from '../namespace.ts';
import { timeoutOptions } from '../options.ts';
import { CachedEntries, type OpenedCache } from './cached-entries.ts';
import type { Entries, PlainEntries } from './entries.ts';

export interface PlacementOptions {
  readonly timeoutMs: number | undefined;
  readonly bytesMax: number | undefined;
}

export const placementOptions: OptionTable<PlacementOptions> = {
  ...timeoutOptions,
  bytesMax: optional(bytesMaxOption),
};

export class Placement {
  readonly opened: OpenedStore;
  readonly #options: PlacementOptions;
  /** The open caches by name, one for each namespace that the adapter has used. */
  readonly #caches = new Map<string, OpenedCache>();
  /** The names of the unused caches that have been deleted or are being deleted. */
  readonly #dropped = new Set<string>();

  constructor(opened: OpenedStore, options: PlacementOptions) {
    this.opened = opened;
    this.#options = options;
  }

  /**
   * Returns the entries for one call: the namespace's cache if there is a size limit, and otherwise
   * `plain`. Changes made through the result also delete the namespace's unused caches.
   */
  entries<T>(plain: PlainEntries<T>, call: Call): Entries<T> {
    const cached = this.cached(plain, call);
    const entries = cached ?? plain;
    const { store, late } = plain.opened;
    const change = <R>(write: () => Promise<R>): Promise<R> => late.run(write, call.signal);
    const unused = (key?: string): readonly string[] => plain.cachesOf(key).slice(cached ? 1 : 0);
    return {
      read: (keys) => entries.read(keys),
      list: (base) => entries.list(base),
      write: (key, value, ttlMs) =>
        change(() => this.#alsoDropCaches(store, unused(key), entries.write(key, value, ttlMs))),
      remove: (keys) =>
        change(() => this.#alsoDropCaches(store, keys.flatMap(unused), entries.remove(keys))),
      async clear(base) {
        await change(() => entries.clear(base));
        for (const name of unused()) await dropCache(store, name);
      },
    };
  }

  /** Returns the namespace's entries in its cache, or `undefined` if there is no `bytesMax`. */
  cached<T>(plain: PlainEntries<T>, call: Call): CachedEntries<T> | undefined {
    const { bytesMax, timeoutMs } = this.#options;
    if (bytesMax === undefined) return undefined;
    return new CachedEntries(plain, call, (name) => {
      const store = this.opened.store as Store;
      return this.#caches.getOrInsertComputed(name, () => ({
        cache: new StoreCache(store, name, { bytesMax, timeoutMs }),
        scan: new CacheScan(store, name),
      }));
    });
  }

  /**
   * Deletes the named caches while `change` runs, and settles like `change`. If a cache cannot be
   * deleted, the next change tries again.
   */
  #alsoDropCaches<R>(store: BasicStore, names: readonly string[], change: Promise<R>): Promise<R> {
    const drops: Promise<unknown>[] = [];
    for (const name of names) {
      if (this.#dropped.has(name)) continue;
      this.#dropped.add(name);
      drops.push(dropCache(store, name).catch(() => this.#dropped.delete(name)));
    }
    return drops.length === 0 ? change : Promise.allSettled([change, ...drops]).then(() => change);
  }
}

/** Deletes all keys of a cache. Writes nothing if the cache does not exist. */
async function dropCache(store: BasicStore, name: string): Promise<void> {
  const { state, prefix } = new CacheKeys(name);
  if ((await store.get(state)) !== undefined) await store.delete({ prefix });
}
