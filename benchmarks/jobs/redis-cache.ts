/**
 * Uses a Redis server as a size-limited LRU cache, so that `balsa bench cache` can run the same
 * workloads on Redis as on balsa's cache. It connects over a Unix socket, and requires the ioredis
 * package to be installed.
 */
import { loadInstalled } from '../harness/installed-package.ts';

interface Redis {
  connect(): Promise<void>;
  get(key: string): Promise<string | null>;
  set(key: string, value: string): Promise<unknown>;
  call(command: string, ...words: (string | number)[]): Promise<unknown>;
}

export class RedisCache {
  readonly #redis: Redis;
  /** The memory that Redis uses when it has no keys. */
  #emptyBytes = 0;

  constructor(path: string) {
    const ioredis = loadInstalled<{ Redis: new (options: object) => Redis }>('ioredis');
    if (ioredis === undefined)
      throw new Error(
        'ioredis is not installed. Run "npm install ioredis" in the working directory.',
      );
    // Disable reconnection, so that calls fail if the server exits.
    this.#redis = new ioredis.Redis({ path, lazyConnect: true, retryStrategy: null });
  }

  async connect(): Promise<void> {
    await this.#redis.connect();
  }

  /** Removes all keys, and limits Redis's memory to `bytesMax` more than it uses when empty. */
  async empty(bytesMax: number): Promise<void> {
    const redis = this.#redis;
    await redis.call('CONFIG', 'SET', 'maxmemory-policy', 'allkeys-lru');
    // Run each command once before measuring the empty size. Redis allocates statistics on a
    // command's first use, and they count toward its memory.
    await Promise.all([this.set('key', ''), this.get('key'), this.sizes()]);
    await redis.call('FLUSHALL');
    this.#emptyBytes = 0;
    this.#emptyBytes = (await this.sizes()).storeBytes;
    await redis.call('CONFIG', 'SET', 'maxmemory', this.#emptyBytes + bytesMax);
  }

  async get(key: string): Promise<string | undefined> {
    return (await this.#redis.get(key)) ?? undefined;
  }

  /** Stores a string as it is, and any other value as JSON. */
  set(key: string, value: unknown): Promise<unknown> {
    return this.#redis.set(key, typeof value === 'string' ? value : JSON.stringify(value));
  }

  async getOrLoad(key: string, load: (key: string) => string): Promise<string> {
    const found = await this.#redis.get(key);
    if (found !== null) return found;
    const value = load(key);
    await this.#redis.set(key, value);
    return value;
  }

  /**
   * Returns the server's resident memory, and in `storeBytes` the memory that counts toward the
   * cache's size limit.
   */
  async sizes(): Promise<Record<'residentBytes' | 'storeBytes', number>> {
    const info = String(await this.#redis.call('INFO', 'memory'));
    const field = (name: string): number => Number(RegExp(`^${name}:(\\d+)`, 'm').exec(info)?.[1]);
    const storeBytes = field('used_memory') - field('mem_not_counted_for_evict') - this.#emptyBytes;
    return { residentBytes: field('used_memory_rss'), storeBytes };
  }
}
