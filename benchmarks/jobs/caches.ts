/**
 * The workloads of `balsa bench cache`. They run in a participant, a child process that the
 * benchmark controls by calling the methods of `CacheDriver` over IPC.
 *
 * Most workloads can run against any of three "sides", so that the results are comparable: balsa's
 * cache, plain keys in the same store, or Redis.
 */

import type { Store } from '../../src/api/store.ts';
import type { Cluster } from '../../src/cluster/cluster.ts';
import type { Cache, CacheStats, openCache } from '../../src/features/cache/index.ts';
import { type WrittenBytes, writtenBytes } from './cache-writes.ts';
import { rateOf } from './rate.ts';
import { RedisCache } from './redis-cache.ts';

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
  /** If set, all processes write the same key. */
  readonly isOneKey?: true;
}

export type Sizes = Readonly<Record<'residentBytes' | 'storeBytes', number>>;

/**
 * The cache is imported through the package's public entry, as an application would. A string
 * literal in `import()` would make the bundler include a copy.
 */
const cacheEntry = 'balsa/cache';

/**
 * The number of reads per clock check. Reading the clock costs a significant fraction of an
 * in-memory read.
 */
const hitsPerClockCheck = 16;
const floodOutstanding = 256;

/** Runs cache workloads in this process. Call `open` first. */
export class CacheDriver {
  readonly #store: Store;
  readonly #redis: RedisCache | undefined;
  readonly #sets = { cache: 0, plain: 0, redis: 0 };
  #opened: Cache | undefined;
  #bytesMax = 0;

  constructor(store: Store, redis: RedisCache | undefined) {
    this.#store = store;
    this.#redis = redis;
  }

  get #cache(): Cache {
    if (this.#opened === undefined)
      throw new Error('The benchmark process has not opened a cache yet.');
    return this.#opened;
  }

  get #server(): RedisCache {
    if (this.#redis === undefined)
      throw new Error('The benchmark process is not connected to Redis.');
    return this.#redis;
  }

  /** The number of text values whose total size equals the cache's size limit. */
  get #keysPerSizeLimit(): number {
    return Math.ceil(this.#bytesMax / textBytes);
  }

  async open(bytesMax: number): Promise<void> {
    const entry: { openCache: typeof openCache } = await import(cacheEntry);
    // With the default `storeWaitMs`, `getOrLoad` could bypass the store on a slow machine and
    // cache nothing.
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

  /** Calls `getOrLoad` for each key of a trace, and returns the number of hits. */
  async replay(side: 'cache' | 'redis', keys: readonly number[]): Promise<number> {
    const target: Pick<RedisCache, 'getOrLoad'> = side === 'cache' ? this.#cache : this.#server;
    let hits = keys.length;
    const load = (key: string): string => {
      hits -= 1;
      return key.padEnd(textBytes, '.');
    };
    for (const number of keys) {
      const value = await target.getOrLoad(`k${number}`, load);
      if (!value.startsWith(`k${number}.`))
        throw new Error(`The cache returned a wrong value for the key 'k${number}'.`);
    }
    return hits;
  }

  /** Writes the keys that `hits` reads, on all sides. */
  async prepare({ value: kind, isTagged, keys }: HitLoad): Promise<void> {
    const value = values[kind];
    const writes = Array.from({ length: keys }, (_, at) => [
      this.#cache.set(`page/${at}`, value, { tags: isTagged ? [`product/${at}`] : [] }),
      this.#store.set(`page/${at}`, value),
      this.#redis?.set(`page/${at}`, value),
    ]);
    await Promise.all(writes.flat());
  }

  /** Reads for `sliceMs` and returns the hits per second. Throws on a miss. */
  async hits(side: CacheSide, load: HitLoad, sliceMs: number): Promise<number> {
    const read = this.#readerOf(side, load);
    const { keys, outstanding: loops } = load;
    let next = 0;
    const several = async (): Promise<true> => {
      for (let left = hitsPerClockCheck; left > 0; left -= 1) {
        next = (next + 1) % keys;
        const key = `page/${next}`;
        if ((await read(key)) === undefined) missing(key);
      }
      return true;
    };
    return hitsPerClockCheck * (await rateOf(several, { loops, keys: 1, sliceMs }));
  }

  /** Writes for `sliceMs` and returns the writes per second. */
  sets(side: CacheSide, load: SetLoad, sliceMs: number): Promise<number> {
    const set = (): Promise<unknown> => this.#set(side, load.isOneKey ? 'hot' : this.#keyFor(side));
    return rateOf(set, { loops: load.outstanding, keys: 1, sliceMs });
  }

  /** Writes values whose total size equals the cache's size limit. */
  async flood(side: CacheSide): Promise<void> {
    let left = this.#keysPerSizeLimit;
    const loop = async (): Promise<void> => {
      while (left > 0) {
        left -= 1;
        if (!(await this.#set(side, this.#keyFor(side))))
          throw new Error('The cache did not store a value while the benchmark was filling it.');
      }
    };
    await Promise.all(Array.from({ length: floodOutstanding }, loop));
  }

  /**
   * Throws unless the cache has evicted entries and is within its size limit. Otherwise its results
   * would look better than they should.
   */
  async assertFull(): Promise<void> {
    const { bytes, bytesMax, evictions } = await this.stats();
    if (evictions > 0 && bytes <= bytesMax) return;
    throw new Error(
      `The cache should have evicted entries and stayed within its limit of ${bytesMax} ` +
        `bytes, but it holds ${bytes} bytes after ${evictions} evictions.`,
    );
  }

  /**
   * Returns the resident memory and the size of the stored data. For balsa, this works only in the
   * host, the process that runs the nodes.
   */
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

  /**
   * Returns the next key to write. The caches always get a new key. Plain keys are reused, because
   * nothing would evict them.
   */
  #keyFor(side: CacheSide): string {
    this.#sets[side] += 1;
    const sets = this.#sets[side];
    return `page/${process.pid}/${side === 'plain' ? sets % this.#keysPerSizeLimit : sets}`;
  }

  #set(side: CacheSide, key: string): Promise<unknown> {
    if (side === 'plain') return this.#store.set(key, values.text);
    return (side === 'cache' ? this.#cache : this.#server).set(key, values.text);
  }
}

function missing(key: string): never {
  throw new Error(`The key '${key}' is missing, although the benchmark wrote it earlier.`);
}

/** Creates a driver. `socket` is the path of the Redis socket, if Redis is being measured. */
export async function cacheDriverOf(store: Store, socket?: string): Promise<CacheDriver> {
  const redis = socket === undefined ? undefined : new RedisCache(socket);
  await redis?.connect();
  return new CacheDriver(store, redis);
}
