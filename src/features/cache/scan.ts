/**
 * Lists the entries of a cache, for the adapters that have to iterate over their keys.
 *
 * A scan affects neither the hit counters nor the eviction order. It finds only keys that are
 * stored verbatim (`isPlain`), not those stored as a hash, and it does not check whether an entry's
 * tags were invalidated.
 */
import type { ReadOptions, Store, Value } from '../../for-features.ts';
import { checkStore } from '../shared/arguments.ts';
import { bytesIn, unpack } from './format/payload.ts';
import { isExpired, kindOf, linksOf, payloadOf, type StoredRecord } from './format/record.ts';
import { CacheSpace } from './format/space.ts';
import { cacheLimits } from './limits.ts';

/**
 * How many chunks of a large value are read at a time. This many keys fit in a request to any
 * store.
 */
const chunksPerRead = 64;

export class CacheScan {
  /** The store key of an entry is this prefix followed by the entry's cache key. */
  readonly prefix: string;
  readonly #space: CacheSpace;

  constructor(store: Store, name: string) {
    this.#space = new CacheSpace(store, name, checkStore(store), cacheLimits);
    this.prefix = this.#space.keys.entry('');
  }

  /**
   * Yields the unexpired entries whose keys begin with `start`, as of `revision`. `store` carries
   * the call's timeout and signal.
   */
  async *entries(
    store: Store,
    start: string,
    revision: number,
  ): AsyncGenerator<readonly [key: string, value: Value]> {
    for await (const entry of store.entries({ prefix: this.prefix + start }, { revision })) {
      if (isExpired(this.#recordIn(entry.value))) continue;
      const value = await this.valueIn(store, entry.value, { revision });
      if (value !== undefined) yield [entry.key.slice(this.prefix.length), value];
    }
  }

  /**
   * Decodes the cached value from `stored`, the raw value of an entry's key, even if the entry has
   * since expired. The chunks of a large value are read at the revision in `at`. Returns
   * `undefined` if the key holds a load lock instead of a value, or if a chunk had been evicted.
   */
  async valueIn(store: Store, stored: Value, at: ReadOptions): Promise<Value | undefined> {
    const record = this.#recordIn(stored);
    const { chunks, claim } = linksOf(record);
    if (claim !== undefined) return undefined;
    if (chunks === undefined) return unpack(kindOf(record), payloadOf(record));
    const keys = this.#space.linkedKeys({ chunks });
    const parts: Buffer[] = [];
    for (let from = 0; from < keys.length; from += chunksPerRead) {
      for (const chunk of await store.getMany(keys.slice(from, from + chunksPerRead), at)) {
        if (chunk === undefined) return undefined;
        parts.push(bytesIn(payloadOf(this.#recordIn(chunk))));
      }
    }
    return unpack(kindOf(record), Buffer.concat(parts));
  }

  #recordIn(stored: Value): StoredRecord {
    return this.#space.fromValue(stored) as StoredRecord;
  }
}
