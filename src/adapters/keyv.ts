/** `balsa/keyv`: keeps the entries of Keyv in a store. */
import { EventEmitter } from 'node:events';
import type { CodecName } from '../api/codec.js';
import type { Store, Value } from '../api/store.js';
import { anyList, checkOption, invalidValue, refuseExtra } from '../options/options.js';
import { checkFramework } from './framework-version.js';
import {
  keyIn,
  type Place,
  type Places,
  placesOfKey,
  placesOfKeyv5,
  placesOfKeyv6,
  sharedAdapter,
} from './keyv-places.js';
import {
  expiryAfter,
  isHashed,
  jsonToValue,
  namespaceOption,
  type OpenedStore,
  readMany,
  valueToJson,
  whenOpen,
} from './namespace.js';

/** What Keyv has stored under a key. */
export type KeyvData<T> = T | { value?: T; expires?: number | undefined } | undefined;

/** One write of `setMany`. */
export interface KeyvWrite {
  /** The key, as Keyv has made it. */
  readonly key: string;
  /** The value, as Keyv has serialized it. */
  readonly value: unknown;
  /** As the `ttl` of `set`. */
  readonly ttl?: number | undefined;
}

/** What a hashed key holds. Other keys hold only the value. */
interface NamedValue {
  readonly key: string;
  readonly value: unknown;
}

/** Writes of one call that are under way together. A store refuses too many. */
const writesMax = 1_000;

const listOfKeys = anyList<string>('keys');
const listOfWrites = anyList<KeyvWrite>('{ key, value, ttl }');

/**
 * A storage adapter for Keyv, up to version 6. Give each `Keyv` a `KeyvStore` of its own.
 *
 * @example
 * const cache = new Keyv(new KeyvStore(store), { namespace: 'pages' });
 */
export class KeyvStore extends EventEmitter {
  /** Keyv 4 and 5 offer `iterator()` only if this names a database that they know. */
  readonly opts: object = { dialect: 'sqlite' };
  /**
   * @internal Keyv 6 passes on its namespace only to an adapter that has these two. Without them,
   * earlier versions read the expiry in the value, which is exact even on etcd.
   */
  declare has?: (key: string) => Promise<boolean>;
  /** @internal */
  declare hasMany?: (keys: string[]) => Promise<boolean[]>;
  readonly #opening: Promise<OpenedStore>;
  #namespace: string | undefined;
  #places = placesOfKeyv5('');
  #isKeyv6 = false;
  /** Each Keyv adds an `error` listener, and then sets its namespace. This counts up to the last. */
  #listeners = 0;

  /** Uses a store, and never closes it. Throws `RAFT_INVALID_OPTION`. */
  constructor(store: Store | PromiseLike<Store>) {
    super();
    checkFramework('keyv');
    // biome-ignore lint/complexity/noArguments: the public signature has only the store.
    refuseExtra(arguments[1], 'only a store; give namespace and ttl to Keyv');
    this.#opening = whenOpen(store);
  }

  /**
   * @internal Only Keyv 6 reads this, and it does so first. So the adapter recognizes Keyv 6, even
   * beside other versions. Without capabilities, Keyv 6 passes a `ttl` as the others do.
   */
  get capabilities(): undefined {
    const listeners = this.listenerCount('error');
    // Its keys do not tell their namespace, so two cannot share an adapter.
    if (this.#isKeyv6 && listeners >= this.#listeners) throw sharedAdapter();
    this.#listeners = listeners + 1;
    this.#isKeyv6 = true;
    this.#places = placesOfKeyv6(this.#namespace || '');
    this.has ??= async (key) => (await this.get(key)) !== undefined;
    this.hasMany ??= async (keys) => (await this.getMany(keys)).map((one) => one !== undefined);
    return undefined;
  }

  /** Keyv sets it. One of more than 128 bytes throws `RAFT_INVALID_OPTION`. */
  get namespace(): string | undefined {
    return this.#namespace;
  }

  set namespace(name: string | undefined) {
    const checked = name ? checkOption(namespaceOption, 'namespace', name) : '';
    const listeners = this.listenerCount('error');
    const isSecond = this.#listeners > 0 && listeners > this.#listeners;
    const last = this.#namespace || '';
    const shared = this.#places.shared ?? (isSecond && checked !== last ? [last] : undefined);
    this.#listeners = listeners;
    this.#places = this.#isKeyv6 ? placesOfKeyv6(checked) : placesOfKeyv5(checked);
    if (shared && !this.#isKeyv6)
      this.#places = { ...this.#places, shared: [...new Set([...shared, checked])] };
    this.#namespace = name;
  }

  /** Reads a key. Resolves to `undefined` if it does not exist. */
  async get<T>(key: string): Promise<KeyvData<T> | undefined> {
    const [value] = await this.getMany<T>([key]);
    return value as KeyvData<T> | undefined;
  }

  /** Reads any number of keys. Resolves to their values, in the order of the keys. */
  async getMany<T>(keys: string[]): Promise<KeyvData<T | undefined>[]> {
    const lists = storeKeysOf(keys, this.#places);
    const { store, codec } = await this.#opening;
    const storeKeys = lists.flat().map(({ key }) => key);
    const values = (await readMany(store, storeKeys)).values();
    return lists.map((list) => {
      const found = list.map(({ place, key }) => {
        return unpack(place, { key, value: values.next().value }, codec);
      });
      return found.find(Boolean)?.value as KeyvData<T>;
    });
  }

  /** Sets a key for `ttl` ms. Without a `ttl`, or with 0, it stays. One below 0 deletes it. */
  async set(key: string, value: unknown, ttl?: number): Promise<void> {
    await this.#write(this.#places, checkWrite({ key, value, ttl }));
  }

  /** Sets keys, each by itself. Resolves to `true` for each, or rejects with the first error. */
  // biome-ignore lint/suspicious/noExplicitAny: Keyv declares `void`, and returns it as a list.
  async setMany(writes: KeyvWrite[]): Promise<any> {
    const places = this.#places;
    const list = checkOption(listOfWrites, 'entries', writes).map(checkWrite);
    const last = new Map(list.map((write) => [write.key, write]));
    await inGroups([...last.values()], (write) => this.#write(places, write));
    return list.map(() => true);
  }

  /** Deletes a key. Resolves to whether it existed. */
  async delete(key: string): Promise<boolean> {
    return (await this.#delete(this.#places, [key])).every(Boolean);
  }

  /** Deletes keys, each by itself. Resolves to whether all existed; for Keyv 6, to a list. */
  async deleteMany(keys: string[]): Promise<boolean> {
    const existed = await this.#delete(this.#places, keys);
    return this.#isKeyv6 ? (existed as never) : existed.every(Boolean);
  }

  /**
   * Deletes all keys of this namespace. Keys without a namespace are a namespace, too. Rejects with
   * `RAFT_INVALID_OPTION` if several Keyv with different namespaces share the adapter.
   */
  async clear(): Promise<void> {
    const { own, earlier, shared } = this.#places;
    if (shared) throw sharedAdapter();
    const { store, codec } = await this.#opening;
    for (const place of [own, ...earlier]) {
      await store.delete({ prefix: place.prefix + place.keyPrefix });
      if (place.keyPrefix === '') continue;
      for await (const entry of store.entries({ prefix: `${place.prefix}#` })) {
        if (unpack(place, entry, codec)) await store.delete(entry.key);
      }
    }
  }

  /** Yields the keys of this namespace with their values, as they were at one moment. */
  async *iterator<T>(): AsyncGenerator<[string, Awaited<T>], void> {
    const { own, earlier } = this.#places;
    const places = [...earlier, own];
    const { store, codec } = await this.#opening;
    const earlierKeys = new Set<string>();
    for (const prefix of new Set(places.map((place) => place.prefix))) {
      const here = places.filter((place) => place.prefix === prefix);
      for await (const entry of store.entries({ prefix })) {
        const found = here.map((place) => unpack(place, entry, codec)).find(Boolean);
        if (found === undefined || earlierKeys.has(found.key)) continue;
        if (prefix !== own.prefix) earlierKeys.add(found.key);
        yield [found.key, found.value as Awaited<T>];
      }
    }
  }

  async #write(places: Places, { key, value, ttl }: KeyvWrite): Promise<void> {
    const ttlMs = ttl ?? 0;
    if (ttlMs < 0) return void (await this.#delete(places, [key]));
    const { own, earlier } = placesOfKey(places, key);
    const storeKey = keyIn(own, key);
    const { store, codec, valueBytesMax } = await this.#opening;
    const json = isHashed(storeKey.slice(own.prefix.length)) ? { key, value } : value;
    const stored = jsonToValue(json, codec, valueBytesMax);
    const expiry = ttlMs === 0 ? undefined : expiryAfter(ttlMs);
    if (earlier.length === 0) return void (await store.set(storeKey, stored, expiry));
    const move = store.atomic().set(storeKey, stored, expiry);
    for (const place of earlier) move.delete(keyIn(place, key));
    await move.commit();
  }

  /** Resolves to whether each key existed. */
  async #delete(places: Places, keys: string[]): Promise<boolean[]> {
    const lists = storeKeysOf(keys, places).map((list) => list.map(({ key }) => key));
    const { store } = await this.#opening;
    const existed = new Set<string>();
    await inGroups([...new Set(lists.flat())], async (key) => {
      if ((await store.delete(key)).existed) existed.add(key);
    });
    return lists.map((storeKeys) => storeKeys.some((key) => existed.has(key)));
  }
}

function checkWrite(write: KeyvWrite): KeyvWrite {
  const { key, value, ttl } = Object(write) as KeyvWrite;
  if (typeof key !== 'string') throw invalidValue('key', key, 'a text');
  if (typeof (ttl ?? 0) !== 'number' || Number.isNaN(ttl)) throw invalidValue('ttl', ttl, 'ms');
  if (value === undefined) throw invalidValue('value', value, 'a serialized value');
  return { key, value, ttl };
}

/** For each key of Keyv, its key of the store in each place. The first one that exists counts. */
function storeKeysOf(keys: string[], places: Places): { place: Place; key: string }[][] {
  return checkOption(listOfKeys, 'keys', keys).map((key) => {
    const { own, earlier } = placesOfKey(places, key);
    return [...earlier, own].map((place) => ({ place, key: keyIn(place, key) }));
  });
}

/** `undefined` if the entry does not exist, or lacks the `keyPrefix` of the place. */
function unpack(
  { prefix, keyPrefix }: Place,
  entry: { readonly key: string; readonly value: Value | undefined },
  codec: CodecName,
): NamedValue | undefined {
  const json = valueToJson(entry.value, codec);
  if (json === undefined) return undefined;
  const name = entry.key.slice(prefix.length);
  const { key, value } = isHashed(name) ? (json as NamedValue) : { key: name, value: json };
  return key.startsWith(keyPrefix) ? { key: key.slice(keyPrefix.length), value } : undefined;
}

async function inGroups<T, R>(items: readonly T[], write: (item: T) => Promise<R>): Promise<R[]> {
  const results: R[] = [];
  for (let at = 0; at < items.length; at += writesMax) {
    const writes = items.slice(at, at + writesMax).map(write);
    // No write may still be under way when the caller hears of a failure.
    await Promise.allSettled(writes);
    results.push(...(await Promise.all(writes)));
  }
  return results;
}
