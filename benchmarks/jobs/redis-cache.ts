/** Redis as a cache with a bound. */
import { loadInstalled } from '../harness/installed-package.js';

interface Redis {
  connect(): Promise<void>;
  get(key: string): Promise<string | null>;
  set(key: string, value: string): Promise<unknown>;
  call(command: string, ...words: (string | number)[]): Promise<unknown>;
}

export class RedisCache {
  readonly #redis: Redis;
  /** What it uses without a key. */
  #emptyBytes = 0;

  constructor(path: string) {
    const ioredis = loadInstalled<{ Redis: new (options: object) => Redis }>('ioredis');
    if (ioredis === undefined) throw new Error('ioredis is not installed');
    // Without a retry, calls fail when the server is gone.
    this.#redis = new ioredis.Redis({ path, lazyConnect: true, retryStrategy: null });
  }

  async connect(): Promise<void> {
    await this.#redis.connect();
  }

  /** Removes all keys, and leaves so many bytes for new ones. */
  async empty(bytesMax: number): Promise<void> {
    const redis = this.#redis;
    await redis.call('CONFIG', 'SET', 'maxmemory-policy', 'allkeys-lru');
    // Redis allocates statistics at the first use of each command, and they count as its memory.
    await Promise.all([this.set('key', ''), this.get('key'), this.sizes()]);
    await redis.call('FLUSHALL');
    this.#emptyBytes = 0;
    this.#emptyBytes = (await this.sizes()).storeBytes;
    await redis.call('CONFIG', 'SET', 'maxmemory', this.#emptyBytes + bytesMax);
  }

  async get(key: string): Promise<string | undefined> {
    return (await this.#redis.get(key)) ?? undefined;
  }

  /** An object is stored as JSON. */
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

  /** `storeBytes` is what counts against the bound. */
  async sizes(): Promise<Record<'residentBytes' | 'storeBytes', number>> {
    const info = String(await this.#redis.call('INFO', 'memory'));
    const field = (name: string): number => Number(RegExp(`^${name}:(\\d+)`, 'm').exec(info)?.[1]);
    const storeBytes = field('used_memory') - field('mem_not_counted_for_evict') - this.#emptyBytes;
    return { residentBytes: field('used_memory_rss'), storeBytes };
  }
}
