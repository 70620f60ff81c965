/**
 * Defines the stored form of the unstorage driver's items, and reads and writes them as ordinary
 * store keys:
 *
 *     unstorage/NAMESPACE/KEY     { text or bytes, updatedAt, expiresAt }
 *     unstorage/NAMESPACE/#HASH   the same plus `key`, for a key that cannot be stored verbatim
 *
 * If the driver has a `bytesMax`, it keeps the same `Item` objects in a size-limited cache instead.
 */

import { isAnyArrayBuffer } from 'node:util/types';
import { describe, optionError } from '../../../base/options/options.ts';
import { wallClockMs } from '../../../base/time/clock.ts';
import {
  bufferOf,
  infoOf,
  plainBytesOf,
  type Value,
  valueTooLarge,
} from '../../../for-features.ts';
import {
  type CacheNames,
  cacheNameOf,
  type PlainEntries,
  type WatchedKeys,
} from '../entries/entries.ts';
import {
  expiryAfter,
  isHashed,
  jsonToValue,
  type OpenedStore,
  prefixOf,
  readMany,
  storableKey,
  valueToJson,
} from '../namespace.ts';

/** A stored item. Times are in ms since 1970. */
export interface Item {
  readonly key?: string;
  readonly text?: string;
  /** Binary content. In an ordinary store key it is Base64, unless the store's codec is `balsa`. */
  readonly bytes?: Uint8Array | string;
  readonly updatedAt: number;
  /** Reads check this, because on etcd a key that balsa 0.7.0 or earlier wrote outlives its TTL. */
  readonly expiresAt?: number;
}

export interface Write {
  readonly key: string;
  readonly value: string | Buffer;
  /** `Infinity` means no expiry, and a negative value deletes the key. */
  readonly ttlMs: number;
}

/** The items of one namespace, kept as ordinary keys in an open store. */
export class Items implements PlainEntries<Item>, WatchedKeys {
  readonly opened: OpenedStore;
  readonly prefix: string;
  readonly #namespace: string;

  constructor(opened: OpenedStore, namespace: string) {
    this.opened = opened;
    this.prefix = prefixOf('unstorage', namespace);
    this.#namespace = namespace;
  }

  cachesOf(): CacheNames {
    return [cacheNameOf('unstorage', this.#namespace)];
  }

  /** Reads items, with `undefined` for one that does not exist or has expired. */
  async read(keys: readonly string[]): Promise<(Item | undefined)[]> {
    const storeKeys = keys.map((key) => this.prefix + storableKey(key));
    const values = await readMany(this.opened.store, storeKeys);
    return values
      .map((value) => this.#decode(value))
      .map((one) => (isAlive(one) ? one : undefined));
  }

  async write(key: string, item: Item, ttlMs: number): Promise<boolean> {
    const { store, codec, valueBytesMax } = this.opened;
    const content = (item.text ?? item.bytes) as string | Uint8Array;
    if (content.length > valueBytesMax) {
      throw valueTooLarge({ byteLength: Buffer.byteLength(content), valueBytesMax });
    }
    const name = storableKey(key);
    const isBase64 = typeof content !== 'string' && codec !== 'balsa';
    const stored: Item = {
      ...(isHashed(name) && { key }),
      ...item,
      ...(isBase64 && { bytes: bufferOf(content).toString('base64') }),
    };
    const value = jsonToValue(stored, codec, valueBytesMax);
    await store.set(this.prefix + name, value, expiryAfter(ttlMs));
    return true;
  }

  async remove(keys: readonly string[]): Promise<boolean[]> {
    const deletes = keys.map((key) => this.opened.store.delete(this.prefix + storableKey(key)));
    return (await Promise.all(deletes)).map(({ existed }) => existed);
  }

  /** Yields the keys of the unexpired items under `base`, reading them in pages at one revision. */
  async *list(base: string): AsyncGenerator<readonly [string]> {
    const { store } = this.opened;
    const { revision } = await store.atomic().commit();
    const range = { prefix: this.prefix + base, revision };
    const hasPlainKeys = storableKey(base) === base;
    // A balsa cluster hides a key as soon as it expires, so the values need not be read.
    if (hasPlainKeys && infoOf(store)?.engine === 'balsa') {
      for await (const key of store.keys(range)) {
        if (!this.#isHashed(key)) yield [key.slice(this.prefix.length)];
      }
    } else if (hasPlainKeys) {
      for await (const entry of store.entries(range)) {
        if (!this.#isHashed(entry.key) && isAlive(this.#decode(entry.value)))
          yield [entry.key.slice(this.prefix.length)];
      }
    }
    for await (const { value } of store.entries({ prefix: `${this.prefix}#`, revision })) {
      const item = this.#decode(value);
      if (isAlive(item) && item.key?.startsWith(base)) yield [item.key];
    }
  }

  async clear(base: string): Promise<void> {
    const { store } = this.opened;
    if (storableKey(base) === base) await store.delete({ prefix: this.prefix + base });
    if (base === '') return;
    for await (const entry of store.entries({ prefix: `${this.prefix}#` })) {
      if (this.#decode(entry.value)?.key?.startsWith(base)) await store.delete(entry.key);
    }
  }

  async originalKeyOf(stored: Value): Promise<string | undefined> {
    return this.#decode(stored)?.key;
  }

  #isHashed(storeKey: string): boolean {
    return isHashed(storeKey.slice(this.prefix.length));
  }

  #decode(value: Value | undefined): Item | undefined {
    return valueToJson<Item>(value, this.opened.codec);
  }
}

/** Builds the item to store for a write. */
export function itemOf({ value, ttlMs }: Write): Item {
  const expiry = expiryAfter(ttlMs);
  const updatedAt = Math.floor(wallClockMs());
  return {
    ...(typeof value === 'string' ? { text: value } : { bytes: plainBytesOf(value) }),
    updatedAt,
    ...(expiry.ttlMs !== undefined && { expiresAt: updatedAt + expiry.ttlMs }),
  };
}

/** Returns the string or bytes that an item was set to. */
export function contentOf({ text, bytes = '' }: Item): string | Buffer {
  return text ?? (typeof bytes === 'string' ? Buffer.from(bytes, 'base64') : Buffer.from(bytes));
}

/**
 * Validates a value to store. Bytes are copied, because the caller may change them while the write
 * waits.
 */
export function checkContent(value: unknown): string | Buffer {
  if (typeof value === 'string') return value;
  if (isAnyArrayBuffer(value)) return Buffer.from(new Uint8Array(value));
  if (!ArrayBuffer.isView(value)) {
    throw optionError(
      'value',
      `A raw item must be a string or bytes, but the value is ${describe(value)}. ` +
        "Use the storage's setItem() for other values.",
    );
  }
  return Buffer.from(new Uint8Array(value.buffer, value.byteOffset, value.byteLength));
}

function isAlive(item: Item | undefined): item is Item {
  return item !== undefined && (item.expiresAt ?? Number.POSITIVE_INFINITY) > wallClockMs();
}
