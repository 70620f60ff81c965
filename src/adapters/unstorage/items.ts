/**
 * How the items of unstorage are stored.
 *
 *     unstorage/NAMESPACE/KEY     { text or bytes, updatedAt, expiresAt }
 *     unstorage/NAMESPACE/#HASH   the same with `key`, for a key that the store would refuse
 */
import { isAnyArrayBuffer } from 'node:util/types';
import type { Call } from '../../api/bounds/bounded-call.js';
import type { Value } from '../../api/store.js';
import { infoOf } from '../../api/write-limits.js';
import { invalidValue } from '../../options/options.js';
import { valueTooLarge } from '../../protocol/encoding/refusal.js';
import { calendarMs } from '../../time/clock.js';
import {
  boundTo,
  expiryAfter,
  isHashed,
  jsonToValue,
  type OpenedStore,
  readMany,
  storableKey,
  valueToJson,
} from '../namespace.js';

/** What a key holds. Times are in ms since 1970. */
export interface Item {
  readonly key?: string;
  readonly text?: string;
  /** In Base64, unless the codec is `balsa`. */
  readonly bytes?: Uint8Array | string;
  readonly updatedAt: number;
  /** Reads check it, because etcd deletes a key late. */
  readonly expiresAt?: number;
}

export interface Write {
  readonly key: string;
  readonly value: string | Buffer;
  /** `Infinity` for no expiry. Below 0, the write deletes the key. */
  readonly ttlMs: number;
}

/** The items of one namespace in a store that is open. */
export class Items {
  readonly opened: OpenedStore;
  readonly prefix: string;

  constructor(opened: OpenedStore, prefix: string) {
    this.opened = opened;
    this.prefix = prefix;
  }

  /** The same items, as one call must use them. */
  boundTo(call: Call): Items {
    return new Items(boundTo(call, this.opened), this.prefix);
  }

  /** `undefined` for a key that does not exist, or has expired. */
  async read(keys: readonly string[]): Promise<(Item | undefined)[]> {
    const storeKeys = keys.map((key) => this.prefix + storableKey(key));
    const values = await readMany(this.opened.store, storeKeys);
    return values
      .map((value) => this.#decode(value))
      .map((one) => (isAlive(one) ? one : undefined));
  }

  async write({ key, value, ttlMs }: Write): Promise<void> {
    if (ttlMs < 0) return await this.remove(key);
    const { store, codec, valueBytesMax } = this.opened;
    if (value.length > valueBytesMax) {
      throw valueTooLarge({ byteLength: Buffer.byteLength(value), valueBytesMax });
    }
    const name = storableKey(key);
    const expiry = expiryAfter(ttlMs);
    const updatedAt = Math.floor(calendarMs());
    const item: Item = {
      ...(isHashed(name) && { key }),
      ...(typeof value === 'string'
        ? { text: value }
        : { bytes: codec === 'balsa' ? value : value.toString('base64') }),
      updatedAt,
      ...(expiry.ttlMs !== undefined && { expiresAt: updatedAt + expiry.ttlMs }),
    };
    await store.set(this.prefix + name, jsonToValue(item, codec, valueBytesMax), expiry);
  }

  async remove(key: string): Promise<void> {
    await this.opened.store.delete(this.prefix + storableKey(key));
  }

  /** The keys that begin with `base`, as they were at one moment, read in pages. */
  async *keys(base: string): AsyncGenerator<string> {
    const { store } = this.opened;
    const { revision } = await store.atomic().commit();
    const range = { prefix: this.prefix + base, revision };
    const hasPlainKeys = storableKey(base) === base;
    // A cluster hides a key when it expires, so there the values need not be read.
    if (hasPlainKeys && infoOf(store)?.engine === 'balsa') {
      for await (const key of store.keys(range)) {
        if (!this.isHashed(key)) yield key.slice(this.prefix.length);
      }
    } else if (hasPlainKeys) {
      for await (const entry of store.entries(range)) {
        if (!this.isHashed(entry.key) && isAlive(this.#decode(entry.value)))
          yield this.keyOf(entry);
      }
    }
    for await (const { value } of store.entries({ prefix: `${this.prefix}#`, revision })) {
      const item = this.#decode(value);
      if (isAlive(item) && item.key?.startsWith(base)) yield item.key;
    }
  }

  async clear(base: string): Promise<void> {
    const { store } = this.opened;
    if (storableKey(base) === base) await store.delete({ prefix: this.prefix + base });
    if (base === '') return;
    for await (const entry of store.entries({ prefix: `${this.prefix}#` })) {
      if (this.keyOf(entry).startsWith(base)) await store.delete(entry.key);
    }
  }

  /** The key of unstorage for an entry of the store. */
  keyOf({ key, value }: { readonly key: string; readonly value: Value }): string {
    const named = this.isHashed(key) ? this.#decode(value)?.key : undefined;
    return named ?? key.slice(this.prefix.length);
  }

  isHashed(storeKey: string): boolean {
    return isHashed(storeKey.slice(this.prefix.length));
  }

  #decode(value: Value | undefined): Item | undefined {
    return valueToJson<Item>(value, this.opened.codec);
  }
}

/** The string or the bytes that were set. */
export function contentOf({ text, bytes = '' }: Item): string | Buffer {
  return text ?? (typeof bytes === 'string' ? Buffer.from(bytes, 'base64') : Buffer.from(bytes));
}

/** Copies bytes, because the caller may change them while the write waits. */
export function checkContent(value: unknown): string | Buffer {
  if (typeof value === 'string') return value;
  if (isAnyArrayBuffer(value)) return Buffer.from(new Uint8Array(value));
  if (!ArrayBuffer.isView(value)) {
    throw invalidValue('value', value, 'a string or bytes; call setItem for other values');
  }
  return Buffer.from(new Uint8Array(value.buffer, value.byteOffset, value.byteLength));
}

function isAlive(item: Item | undefined): item is Item {
  return item !== undefined && (item.expiresAt ?? Number.POSITIVE_INFINITY) > calendarMs();
}
