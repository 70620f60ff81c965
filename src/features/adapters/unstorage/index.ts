/**
 * `balsa/unstorage`: a driver that keeps the items of unstorage in a balsa store.
 *
 * unstorage is the storage layer of Nitro and Nuxt. `balsaDriver` validates each call, applies the
 * timeout, and gets the namespace's items from a `Connection`, which opens the store on first use.
 * Items are ordinary store keys (`Items`), or with `bytesMax` the entries of a size-limited cache.
 * `ItemWatch` turns changes in the store into unstorage events.
 */

import {
  anyList,
  callback,
  checkOption,
  checkOptions,
  invalidValue,
} from '../../../base/options/options.ts';
import { wallClockMs } from '../../../base/time/clock.ts';
import type { BasicStore } from '../../../for-features.ts';
import { AdapterCalls } from '../adapter-calls.ts';
import type { Entries } from '../entries/entries.ts';
import { writeInGroups } from '../namespace.ts';
import { Connection } from './connection.ts';
import { checkContent, contentOf, type Item, itemOf, type Write } from './items.ts';
import { itemTtl, type UnstorageOptions, unstorageOptions } from './options.ts';

export type { UnstorageOptions };

/** The options for writing an unstorage item. Options meant for other drivers are ignored. */
export interface ItemOptions {
  /**
   * The item's TTL in seconds. 0 means no expiry, and a negative value removes the item. Default:
   * `ttl` of the driver.
   */
  readonly ttl?: number | undefined;
}

/** One item to write with `setItems`. */
export interface ItemWrite {
  /** The item's key, without the prefix at which the driver is mounted in unstorage. */
  readonly key: string;
  /** The value, as serialized by unstorage. */
  readonly value: string;
  /** Options for this item, which override those passed to `setItems`. */
  readonly options?: ItemOptions | undefined;
}

/**
 * An unstorage driver, as returned by `balsaDriver`. Keys are relative to the mount point. If a
 * store request fails, the method rejects with the store's error.
 */
export interface UnstorageDriver {
  /** The driver's name, `balsa`. */
  readonly name: string;
  /** The features that this driver declares to unstorage. `ttl` means that items can expire. */
  readonly flags: { readonly ttl: boolean };
  /**
   * Resolves to the underlying balsa store, which you can use for transactions, locks and queues.
   */
  getInstance(): Promise<BasicStore>;
  /** Resolves to whether an item exists. */
  hasItem(key: string): Promise<boolean>;
  /**
   * Reads an item as a string, decoding bytes as UTF-8. Resolves to `null` if it does not exist.
   */
  getItem(key: string): Promise<string | null>;
  /** Reads an item in the form in which it was set: a string, or bytes as a `Buffer`. */
  getItemRaw(key: string): Promise<string | Uint8Array | null>;
  /** Reads any number of items, and returns them in the requested order. */
  getItems(items: readonly { key: string }[]): Promise<{ key: string; value: string | null }[]>;
  /** Resolves to an item's metadata: its modification time, and any remaining TTL in seconds. */
  getMeta(key: string): Promise<{ mtime: Date; ttl?: number } | null>;
  /**
   * Lists the keys that start with a base prefix, such as `user:`. With `maxDepth`, lists only the
   * keys that contain at most that many colons.
   */
  getKeys(base?: string, options?: { maxDepth?: number | undefined }): Promise<string[]>;
  /** Writes an item, replacing any previous value and TTL. */
  setItem(key: string, value: string, options?: ItemOptions): Promise<void>;
  /**
   * Writes a string, an `ArrayBuffer` or a view of one as an item, without serializing it. Replaces
   * any previous value and TTL.
   */
  setItemRaw(key: string, value: unknown, options?: ItemOptions): Promise<void>;
  /**
   * Writes any number of items, but not atomically. If any writes fail, the call rejects with the
   * error of the first one.
   */
  setItems(items: readonly ItemWrite[], options?: ItemOptions): Promise<void>;
  /** Removes an item. */
  removeItem(key: string): Promise<void>;
  /**
   * Removes the items whose keys start with the prefix `base`, such as `user:`. Without `base`,
   * removes all items of this driver.
   *
   * unstorage does not pass `storage.clear(base)` on to the driver if `base` is below a mount
   * point. To clear part of a mount point, call the driver directly:
   * `useStorage().getMount('cache').driver.clear('nitro:handlers')`.
   */
  clear(base?: string): Promise<void>;
  /**
   * Calls `listener` for every change to an item, in order, whichever process made it. An expiry or
   * eviction is reported as `remove`. Resolves to a function that stops the watch.
   *
   * The watch continues after a host failover in a shared store. If it falls so far behind that the
   * store no longer has the changes it missed, it emits a process warning. It then reports each
   * item that was set or removed in the meantime once. For this, it keeps all keys in memory.
   */
  watch(listener: (event: 'update' | 'remove', key: string) => unknown): Promise<() => void>;
  /** Stops all watches, and closes the store if the driver opened it. No items are removed. */
  dispose(): Promise<void>;
}

const listOfKeys = anyList<{ key: string }>('{ key } objects');
const listOfWrites = anyList<ItemWrite>('{ key, value, options } objects');

/**
 * Creates an unstorage driver that keeps items in a balsa store.
 *
 * This function is also the default export, which Nitro loads for `driver: 'balsa/unstorage'`.
 * Throws `RAFT_INVALID_OPTION` for invalid options, or without a `namespace`.
 *
 * @example
 * const driver = balsaDriver({ store, namespace: 'cache', ttl: 3600, timeoutMs: 5_000 });
 */
export function balsaDriver(options: UnstorageOptions): UnstorageDriver {
  const checked = checkOptions(unstorageOptions, options);
  const connection = new Connection(checked);
  const limit = new AdapterCalls(checked.timeoutMs);
  const use = <T>(work: (items: Entries<Item>) => Promise<T>): Promise<T> =>
    limit.run(async (call) => await work(await connection.items(call)));
  const read = async (key: string): Promise<Item | undefined> =>
    (await use((items) => items.read([key])))[0];
  const writeOf = (key: string, value: unknown, ttl: unknown): Write => {
    if (typeof key !== 'string') throw invalidValue('key', key, 'a string');
    return { key, value: checkContent(value), ttlMs: ttlMsOf(ttl ?? checked.ttl) };
  };
  const set = async (key: string, value: unknown, options?: ItemOptions): Promise<void> => {
    const write = writeOf(key, value, options?.ttl);
    await use((items) => writeTo(items, write));
  };
  // No method uses `this`, because unstorage calls them without it.
  return {
    name: 'balsa',
    flags: { ttl: true },
    getInstance: () => limit.run(async () => (await connection.open()).opened.store),
    hasItem: async (key) => (await read(key)) !== undefined,
    getItem: async (key) => textOf(await read(key)),
    getItemRaw: (key) => read(key).then((item) => (item ? contentOf(item) : null)),
    getMeta: (key) => read(key).then((item) => (item ? metaOf(item) : null)),
    async getItems(list) {
      const keys = checkOption(listOfKeys, 'items', list).map((item) => item?.key);
      const found = await use((items) => items.read(keys));
      return keys.map((key, at) => ({ key, value: textOf(found[at]) }));
    },
    async getKeys(base, options) {
      const depthMax = options?.maxDepth ?? Number.POSITIVE_INFINITY;
      const keys: string[] = [];
      await use(async (items) => {
        for await (const [key] of items.list(baseOf(base))) {
          if (key.split(':').length - 1 <= depthMax) keys.push(key);
        }
      });
      return keys;
    },
    setItem: set,
    setItemRaw: set,
    async setItems(list, options) {
      const writes = checkOption(listOfWrites, 'items', list).map((item) =>
        writeOf(item?.key, item?.value, item?.options?.ttl ?? options?.ttl),
      );
      await use((items) => writeInGroups(writes, (write) => writeTo(items, write)));
    },
    removeItem: (key) => use(async (items) => void (await items.remove([key]))),
    clear: (base) => use((items) => items.clear(baseOf(base))),
    async watch(listener) {
      checkOption(callback, 'listener', listener);
      return await limit.run(({ signal }) => connection.watch(listener, signal));
    },
    // If the call times out, the store still finishes closing.
    dispose: () => limit.run((call) => call.track(connection.close())),
  };
}

/** @alias */
// biome-ignore lint/style/noDefaultExport: Nitro imports a driver this way.
export default balsaDriver;

/**
 * Stores an item, or removes it if its TTL is negative. unstorage has no way to report that a value
 * is too large for the cache, so such an item behaves as if it had been evicted.
 */
async function writeTo(items: Entries<Item>, write: Write): Promise<void> {
  if (write.ttlMs < 0) await items.remove([write.key]);
  else await items.write(write.key, itemOf(write), write.ttlMs);
}

function ttlMsOf(given: unknown): number {
  const ttl = checkOption(itemTtl, 'ttl', given);
  return ttl === 0 ? Number.POSITIVE_INFINITY : ttl * 1_000;
}

/** Normalizes a base to end with a colon, so that `user` does not match `users:1`. */
function baseOf(base: unknown = ''): string {
  if (typeof base !== 'string') throw invalidValue('base', base, 'a string');
  return base === '' || base.endsWith(':') ? base : `${base}:`;
}

function textOf(item: Item | undefined): string | null {
  return item === undefined ? null : contentOf(item).toString();
}

function metaOf({ updatedAt, expiresAt }: Item): { mtime: Date; ttl?: number } {
  const mtime = new Date(updatedAt);
  if (expiresAt === undefined) return { mtime };
  return { mtime, ttl: Math.max(1, Math.ceil((expiresAt - wallClockMs()) / 1_000)) };
}
