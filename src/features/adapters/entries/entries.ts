/** The entries of one namespace of Keyv or unstorage, as one call uses them. */
import { createHash } from 'node:crypto';
import type { ReadOptions, Value } from '../../../api/store.js';
import type { OpenedStore } from '../namespace.js';

/** Its keys are those of the framework. */
export interface Entries<T> {
  /** `undefined` for a key that has no entry. */
  read(keys: readonly string[]): Promise<(T | undefined)[]>;
  /** `ttlMs` is above 0, or `Infinity`. Resolves to false if the value is too large for a cache. */
  write(key: string, value: T, ttlMs: number): Promise<boolean>;
  /** Resolves to whether each key had an entry. */
  remove(keys: readonly string[]): Promise<boolean[]>;
  /** Removes the entries whose keys begin with `base`. Keyv has only the base `''`. */
  clear(base: string): Promise<void>;
  /** Yields them, as they were at one moment. unstorage needs no values, and may get none. */
  list(base: string): AsyncGenerator<readonly [key: string, value?: T]>;
}

/** Entries that are plain keys of the store, as they are without `bytesMax`. */
export interface PlainEntries<T> extends Entries<T> {
  readonly opened: OpenedStore;
  /** The cache that has the key with `bytesMax`, and then those in which it may have been before. */
  cachesOf(key?: string): CacheNames;
}

export type CacheNames = readonly [own: string, ...earlier: string[]];

/** What a watch needs. Each entry is one key of the store: the prefix, and a key or `#HASH`. */
export interface WatchedKeys {
  readonly prefix: string;
  /** The key of the framework, from what a hashed key has held. `undefined` if that is lost. */
  keyIn(stored: Value, at: ReadOptions): Promise<string | undefined>;
}

const nameBytesMax = 128;

/** `balsa:ADAPTER:NAMESPACE`, or `balsa:ADAPTER#HASH` if that is too long for a cache. */
export function cacheNameOf(adapter: string, namespace: string): string {
  const name = `balsa:${adapter}:${namespace}`;
  if (Buffer.byteLength(name) <= nameBytesMax) return name;
  return `balsa:${adapter}#${createHash('sha256').update(namespace).digest('hex')}`;
}
