/**
 * The storage of the Keyv and unstorage adapters when `bytesMax` is set: the namespace's entries
 * live in a size-limited cache (`balsa/cache`), which evicts them as needed.
 *
 *     KEY     the value
 *     #HASH   [key, value], for a key that the cache would hash and so could not list
 *
 * Without `bytesMax`, the same namespace uses ordinary store keys (_plain_ entries). This class
 * never serves those. It does delete the plain entry for every key that it changes, because that
 * entry would be stale if `bytesMax` were later removed.
 */

import { invalidValue } from '../../../base/options/options.ts';
import { allSettled } from '../../../base/runtime/promises.ts';
import {
  type Call,
  failureOf,
  type ReadOptions,
  type Store,
  type Value,
} from '../../../for-features.ts';
import { isPlain } from '../../cache/format/keys.ts';
import type { CacheScan } from '../../cache/scan.ts';
import type { Cache } from '../../cache/types.ts';
import { expiryAfter, hashedKey, isHashed, readKeysMax, writeInGroups } from '../namespace.ts';
import type { Entries, PlainEntries, WatchedKeys } from './entries.ts';

export interface OpenedCache {
  readonly cache: Cache;
  readonly scan: CacheScan;
}

type Named<T> = readonly [key: string, value: T];

export class CachedEntries<T> implements Entries<T>, WatchedKeys {
  readonly #plain: PlainEntries<T>;
  readonly #call: Call;
  readonly #open: (name: string) => OpenedCache;
  readonly #store: Store;

  constructor(plain: PlainEntries<T>, call: Call, open: (name: string) => OpenedCache) {
    this.#plain = plain;
    this.#call = call;
    this.#open = open;
    this.#store = plain.opened.store as Store;
  }

  get prefix(): string {
    return this.#cacheOf().scan.prefix;
  }

  async read(keys: readonly string[]): Promise<(T | undefined)[]> {
    const values: (T | undefined)[] = [];
    for (let at = 0; at < keys.length; at += readKeysMax) {
      const reads = keys.slice(at, at + readKeysMax).map((key) => this.#read(key));
      values.push(...(await Promise.all(reads)));
    }
    return values;
  }

  async write(key: string, value: T, ttlMs: number): Promise<boolean> {
    const name = cacheKeyOf(key);
    const options = { ...expiryAfter(ttlMs), signal: this.#call.signal };
    const writing = this.#cacheOf(key).cache.set(
      name,
      name === key ? value : [key, value],
      options,
    );
    return await this.#alsoRemovePlain([key], this.#call.track(writing));
  }

  async remove(keys: readonly string[]): Promise<boolean[]> {
    const existed = await this.#alsoRemovePlain(keys, this.#delete(keys));
    return keys.map((key) => existed.has(key));
  }

  async clear(base: string): Promise<void> {
    await this.#plain.clear(base);
    const { signal } = this.#call;
    if (base === '') return await this.#call.track(this.#cacheOf().cache.clear({ signal }));
    const keys: string[] = [];
    for await (const [key] of this.list(base)) keys.push(key);
    await this.#delete(keys);
  }

  async *list(base: string): AsyncGenerator<Named<T>> {
    const { scan } = this.#cacheOf();
    const { revision } = await this.#store.atomic().commit();
    // Hashed keys need their own scan, except with an empty base, whose range already covers them.
    const starts = base === '' ? [''] : cacheKeyOf(base) === base ? [base, '#'] : ['#'];
    for (const start of starts) {
      for await (const entry of scan.entries(this.#store, start, revision)) {
        const named = (isHashed(entry[0]) ? entry[1] : entry) as Named<T>;
        if (named[0].startsWith(base)) yield named;
      }
    }
  }

  async originalKeyOf(stored: Value, at: ReadOptions): Promise<string | undefined> {
    const named = await this.#cacheOf().scan.valueIn(this.#store, stored, at);
    return (named as Named<T> | undefined)?.[0];
  }

  #cacheOf(key?: string): OpenedCache {
    return this.#open(this.#plain.cachesOf(key)[0]);
  }

  async #read(key: string): Promise<T | undefined> {
    const name = cacheKeyOf(key);
    const { signal } = this.#call;
    const found = await this.#cacheOf(key).cache.get(name, signal && { signal });
    return name === key ? (found as T | undefined) : (found as Named<T> | undefined)?.[1];
  }

  /** Deletes keys from the cache. Resolves to those that had an entry. */
  async #delete(keys: readonly string[]): Promise<Set<string>> {
    const { signal } = this.#call;
    const existed = new Set<string>();
    await writeInGroups(keys, async (key) => {
      const deleting = this.#cacheOf(key).cache.delete(cacheKeyOf(key), { signal });
      if (await this.#call.track(deleting)) existed.add(key);
    });
    return existed;
  }

  /**
   * Waits for a change to the cache while deleting the plain entries of the same keys. The caller
   * starts the change first, so that cache writes keep the order of the calls.
   */
  async #alsoRemovePlain<R>(keys: readonly string[], change: Promise<R>): Promise<R> {
    const [changed, removed] = await allSettled([change, this.#removePlain(keys)]);
    if (changed.status === 'rejected') throw changed.reason;
    if (removed.status === 'rejected') throw failureOf(removed.reason, 'unknown');
    return changed.value;
  }

  /**
   * Deletes plain entries. Reads first, because most keys have none and a read is cheaper than a
   * delete.
   */
  async #removePlain(keys: readonly string[]): Promise<void> {
    const values = await this.#plain.read(keys);
    const left = keys.filter((_, at) => values[at] !== undefined);
    if (left.length > 0) await this.#plain.remove(left);
  }
}

/** Returns the cache key for a framework's key. */
function cacheKeyOf(key: string): string {
  if (typeof key !== 'string') throw invalidValue('key', key, 'a string');
  return isPlain(key) && !isHashed(key) ? key : hashedKey(key);
}
