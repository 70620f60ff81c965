/**
 * Lists the entries of a cache. The adapters need this to iterate over their keys. A scan changes
 * neither the counters of hits nor the order of eviction. It finds only plain keys (`isPlain`), and
 * does not check whether the tags of an entry were invalidated.
 */
import type { BalsaStore } from '../../api/balsa-store.js';
import type { ReadOptions, Value } from '../../api/store.js';
import { checkStore } from '../shared/arguments.js';
import { bytesIn, unpack } from './format/payload.js';
import { isExpired, kindOf, linksOf, payloadOf, type StoredRecord } from './format/record.js';
import { CacheSpace } from './format/space.js';
import { cacheLimits } from './limits.js';

/** So many keys of chunks fit into a request of any store. */
const chunksPerRead = 64;

export class CacheScan {
  /** The key of an entry in the store is this, followed by its key in the cache. */
  readonly prefix: string;
  readonly #space: CacheSpace;

  constructor(store: BalsaStore, name: string) {
    this.#space = new CacheSpace(store, name, checkStore(store), cacheLimits);
    this.prefix = this.#space.keys.entry('');
  }

  /** The entries whose keys begin with `start`, at one revision. `store`: the view of a call. */
  async *entries(
    store: BalsaStore,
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
   * The value of the entry that a key of the store has held at a revision, even if it has expired
   * since. `undefined` for a claim, and if a chunk had been evicted.
   */
  async valueIn(store: BalsaStore, stored: Value, at: ReadOptions): Promise<Value | undefined> {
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
