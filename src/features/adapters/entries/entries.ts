/**
 * The storage interface that the Keyv and unstorage adapters are written against.
 *
 * `Entries` is the key-value data of one namespace, as seen by one adapter call. It has two kinds
 * of implementation: ordinary store keys (`PlainEntries`), and, if the adapter has a `bytesMax`, a
 * size-limited cache (`CachedEntries`). `Placement` chooses between them.
 */
import { createHash } from 'node:crypto';
import type { ReadOptions, Value } from '../../../for-features.ts';
import type { OpenedStore } from '../namespace.ts';

/** The entries of one namespace. Keys are the framework's keys, not store keys. */
export interface Entries<T> {
  /** Reads the values in the order of the keys, with `undefined` for a missing entry. */
  read(keys: readonly string[]): Promise<(T | undefined)[]>;
  /**
   * Stores a value. `ttlMs` is positive, or `Infinity`. Resolves to false if the value is too large
   * for the cache.
   */
  write(key: string, value: T, ttlMs: number): Promise<boolean>;
  /** Removes entries, and resolves to whether each one existed. */
  remove(keys: readonly string[]): Promise<boolean[]>;
  /** Removes the entries whose keys begin with `base`. Keyv always passes `''`. */
  clear(base: string): Promise<void>;
  /**
   * Yields a consistent snapshot of the entries whose keys begin with `base`. Values may be omitted
   * for unstorage, which does not need them.
   */
  list(base: string): AsyncGenerator<readonly [key: string, value?: T]>;
}

/** Entries that are stored as ordinary store keys, which is the case without `bytesMax`. */
export interface PlainEntries<T> extends Entries<T> {
  readonly opened: OpenedStore;
  /**
   * Returns the name of the cache that would hold the key with `bytesMax`, followed by any caches
   * that may have held it earlier.
   */
  cachesOf(key?: string): CacheNames;
}

export type CacheNames = readonly [own: string, ...earlier: string[]];

/**
 * What a watch needs to map store keys back to the framework's keys. Each entry is one store key:
 * `prefix`, followed by the framework's key or by `#HASH`.
 */
export interface WatchedKeys {
  readonly prefix: string;
  /**
   * Recovers the framework's key from the value of a hashed key. Resolves to `undefined` if it is
   * no longer available.
   */
  originalKeyOf(stored: Value, at: ReadOptions): Promise<string | undefined>;
}

const nameBytesMax = 128;

/**
 * Returns the name of an adapter's cache: `balsa:ADAPTER:NAMESPACE`, or `balsa:ADAPTER#HASH` if
 * that would be too long.
 */
export function cacheNameOf(adapter: string, namespace: string): string {
  const name = `balsa:${adapter}:${namespace}`;
  if (Buffer.byteLength(name) <= nameBytesMax) return name;
  return `balsa:${adapter}#${createHash('sha256').update(namespace).digest('hex')}`;
}
