/** What a participant does with a cache, with plain keys of the same store, and with Redis. */

import type { BalsaStore } from '../../src/api/balsa-store.js';
import type { Cluster } from '../../src/cluster/cluster.js';
import type { Cache, CacheStats, openCache } from '../../src/features/cache/index.js';
import { type WrittenBytes, writtenBytes } from './cache-writes.js';
import { rateOf } from './rate.js';
import { RedisCache } from './redis-cache.js';

export type CacheSide = 'cache' | 'plain' | 'redis';

export const textBytes = 1_000;

const values: Readonly<Record<'text' | 'short' | 'object', unknown>> = {
  text: Buffer.alloc(textBytes, 'a').toString(),
  short: Buffer.alloc(20, 'a').toString(),
  object: { id: 7, name: 'Ann', roles: ['editor'], isActive: true },
};

export interface HitLoad {
  readonly call: 'get' | 'getOrLoad';
  readonly value: keyof typeof values;
  readonly isTagged: boolean;
  readonly keys: number;
  readonly outstanding: number;
}

export interface SetLoad {
  readonly outstanding: number;
  /** All processes write the same key. */
  readonly isOneKey?: true;
}

export type Sizes = Readonly<Record<'residentBytes' | 'storeBytes', number>>;

/** The entry of this package, as a program gets it. A literal would put a copy into the bundle. */
const cacheEntry = 'balsa/cache';

/** The clock costs a good part of a read from memory, so it is not read after each. */
const hitsTogether = 16;
const floodOutstanding = 256;

export class CacheDriver {
  readonly #store: BalsaStore;
  readonly #redis: RedisCache | undefined;
  readonly #sets = { cache: 0, plain: 0, redis: 0 };
  #opened: Cache | undefined;
  #bytesMax = 0;

  constructor(store: BalsaStore, redis: RedisCache | undefined) {
    this.#store = store;
    this.#redis = redis;
  }

  get #cache(): Cache {
    if (this.#opened === undefined) throw new Error('no cache is open');
    return this.#opened;
  }

  get #server(): RedisCache {
    if (this.#redis === undefined) throw new Error('there is no Redis');
    return this.#redis;
  }

  /** So many values are as large as the bound. */
  get #boundKeys(): number {
    return Math.ceil(this.#bytesMax / textBytes);
  }

  async open(bytesMax: number): Promise<void> {
    const entry: { openCache: typeof openCache } = await import(cacheEntry);
    // On a slow machine `getOrLoad` would go on without the store, and cache nothing.
    const options = { bytesMax, storeWaitMs: 600_000 };
    this.#opened = entry.openCache(this.#store, `c${bytesMax}`, options);
    this.#bytesMax = bytesMax;
  }

  async empty(): Promise<void> {
    await this.#cache.clear();
    await this.#redis?.empty(this.#bytesMax);
  }

  stats(): Promise<CacheStats> {
    return this.#cache.stats();
  }

  writes(accesses: number): Promise<WrittenBytes> {
    return writtenBytes(this.#store, this.#cache, accesses);
  }

  /** Gives the hits. */
  async replay(side: 'cache' | 'redis', keys: readonly number[]): Promise<number> {
    const target: Pick<RedisCache, 'getOrLoad'> = side === 'cache' ? this.#cache : this.#server;
    let hits = keys.length;
    const load = (key: string): string => {
      hits -= 1;
      return key.padEnd(textBytes, '.');
    };
    for (const number of keys) {
      const value = await target.getOrLoad(`k${number}`, load);
      if (!value.startsWith(`k${number}.`)) throw new Error(`k${number} has a wrong value`);
    }
    return hits;
  }

  /** Writes what `hits` reads, on all sides. */
  async prepare({ value: kind, isTagged, keys }: HitLoad): Promise<void> {
    const value = values[kind];
    const writes = Array.from({ length: keys }, (_, at) => [
      this.#cache.set(`page/${at}`, value, { tags: isTagged ? [`product/${at}`] : [] }),
      this.#store.set(`page/${at}`, value),
      this.#redis?.set(`page/${at}`, value),
    ]);
    await Promise.all(writes.flat());
  }

  /** Hits a second. A miss throws. */
  async hits(side: CacheSide, load: HitLoad, sliceMs: number): Promise<number> {
    const read = this.#readerOf(side, load);
    const { keys, outstanding: loops } = load;
    let next = 0;
    const several = async (): Promise<true> => {
      for (let left = hitsTogether; left > 0; left -= 1) {
        next = (next + 1) % keys;
        const key = `page/${next}`;
        if ((await read(key)) === undefined) missing(key);
      }
      return true;
    };
    return hitsTogether * (await rateOf(several, { loops, keys: 1, sliceMs }));
  }

  /** Sets a second. */
  sets(side: CacheSide, load: SetLoad, sliceMs: number): Promise<number> {
    const set = (): Promise<unknown> => this.#set(side, load.isOneKey ? 'hot' : this.#keyFor(side));
    return rateOf(set, { loops: load.outstanding, keys: 1, sliceMs });
  }

  /** Sets values that are together as large as the bound. */
  async flood(side: CacheSide): Promise<void> {
    let left = this.#boundKeys;
    const loop = async (): Promise<void> => {
      while (left > 0) {
        left -= 1;
        if (!(await this.#set(side, this.#keyFor(side)))) throw new Error('a value was not cached');
      }
    };
    await Promise.all(Array.from({ length: floodOutstanding }, loop));
  }

  /** A figure of a cache that need not evict, or that keeps too much, would flatter it. */
  async assertFull(): Promise<void> {
    const { bytes, bytesMax, evictions } = await this.stats();
    if (evictions > 0 && bytes <= bytesMax) return;
    throw new Error(`the cache has ${bytes} of ${bytesMax} bytes, after ${evictions} evictions`);
  }

  /** Only in the host. */
  async sizes(side: 'cache' | 'redis'): Promise<Sizes> {
    if (side === 'redis') return await this.#server.sizes();
    const { nodes } = await (this.#store as Cluster).status();
    const storeBytes = Math.max(...nodes.map((node) => node.storeBytes));
    return { residentBytes: process.memoryUsage.rss(), storeBytes };
  }

  #readerOf(side: CacheSide, { call, value }: HitLoad): (key: string) => Promise<unknown> {
    const [store, cache] = [this.#store, this.#cache];
    if (side === 'plain') return (key) => store.get(key);
    if (side === 'cache') {
      return call === 'get' ? (key) => cache.get(key) : (key) => cache.getOrLoad(key, missing);
    }
    const redis = this.#server;
    if (value !== 'object') return (key) => redis.get(key);
    return async (key) => JSON.parse((await redis.get(key)) ?? missing(key));
  }

  /** A cache always gets a new key. Plain keys return, because nothing would evict them. */
  #keyFor(side: CacheSide): string {
    this.#sets[side] += 1;
    const sets = this.#sets[side];
    return `page/${process.pid}/${side === 'plain' ? sets % this.#boundKeys : sets}`;
  }

  #set(side: CacheSide, key: string): Promise<unknown> {
    if (side === 'plain') return this.#store.set(key, values.text);
    return (side === 'cache' ? this.#cache : this.#server).set(key, values.text);
  }
}

function missing(key: string): never {
  throw new Error(`the key ${key} is missing`);
}

/** `socket`: that of Redis, if it takes part. */
export async function cacheDriverOf(store: BalsaStore, socket?: string): Promise<CacheDriver> {
  const redis = socket === undefined ? undefined : new RedisCache(socket);
  await redis?.connect();
  return new CacheDriver(store, redis);
}
