/** `balsa/keyv`: keeps the entries of Keyv 5 in a store. */
import { EventEmitter } from 'node:events';
import type { KeyvStoreAdapter, StoredData } from 'keyv';
import type { CodecName } from '../api/codec.js';
import type { Store, Value } from '../api/store.js';
import { anyList, checkOption, invalidValue, refuseExtra } from '../options/options.js';
import {
  expiryAfter,
  isHashed,
  jsonToValue,
  namespaceOption,
  type OpenedStore,
  prefixOf,
  readMany,
  storableKey,
  valueToJson,
  whenOpen,
} from './namespace.js';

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
 * A storage adapter for Keyv 5. Give each `Keyv` a `KeyvStore` of its own.
 *
 * It has no `has`, on purpose. Keyv then reads the deadline in the value, which is exact also on
 * etcd.
 *
 * @example
 * const cache = new Keyv(new KeyvStore(store), { namespace: 'pages' });
 */
export class KeyvStore extends EventEmitter implements KeyvStoreAdapter {
  /** Keyv offers `iterator()` only if this names a database that it knows. */
  readonly opts: object = { dialect: 'etcd' };
  readonly #opening: Promise<OpenedStore>;
  #namespace: string | undefined;
  #prefix = prefixOf('keyv', '');

  /** Uses a store, and never closes it. Throws `RAFT_INVALID_OPTION`. */
  constructor(store: Store | PromiseLike<Store>) {
    super();
    // biome-ignore lint/complexity/noArguments: the public signature has only the store.
    refuseExtra(arguments[1], 'only a store; give namespace and ttl to Keyv');
    this.#opening = whenOpen(store);
  }

  /** Keyv sets it. One of more than 128 bytes throws `RAFT_INVALID_OPTION`. */
  get namespace(): string | undefined {
    return this.#namespace;
  }

  set namespace(name: string | undefined) {
    this.#prefix = prefixOf('keyv', name ? checkOption(namespaceOption, 'namespace', name) : '');
    this.#namespace = name;
  }

  /** Reads a key. Resolves to `undefined` if it does not exist. */
  async get<T>(key: string): Promise<StoredData<T> | undefined> {
    const [value] = await this.getMany<T>([key]);
    return value as StoredData<T> | undefined;
  }

  /** Reads any number of keys. Resolves to their values, in the order of the keys. */
  async getMany<T>(keys: string[]): Promise<StoredData<T | undefined>[]> {
    const prefix = this.#prefix;
    const names = checkOption(listOfKeys, 'keys', keys).map(storableKey);
    const { store, codec } = await this.#opening;
    const values = await readMany(
      store,
      names.map((name) => prefix + name),
    );
    return names.map((name, at) => unpack(name, values[at], codec)?.value as StoredData<T>);
  }

  /** Sets a key for `ttl` ms. Without a `ttl`, or with 0, it stays. One below 0 deletes it. */
  async set(key: string, value: unknown, ttl?: number): Promise<void> {
    await this.#write(this.#prefix, checkWrite({ key, value, ttl }));
  }

  /** Sets keys, each by itself. Resolves to `true` for each, or rejects with the first error. */
  // biome-ignore lint/suspicious/noExplicitAny: Keyv declares `void`, and returns it as a list.
  async setMany(writes: KeyvWrite[]): Promise<any> {
    const prefix = this.#prefix;
    const list = checkOption(listOfWrites, 'entries', writes).map(checkWrite);
    const last = new Map(list.map((write) => [write.key, write]));
    await inGroups([...last.values()], (write) => this.#write(prefix, write));
    return list.map(() => true);
  }

  /** Deletes a key. Resolves to whether it existed. */
  async delete(key: string): Promise<boolean> {
    return await this.deleteMany([key]);
  }

  /** Deletes keys, each by itself. Resolves to whether all of them existed. */
  async deleteMany(keys: string[]): Promise<boolean> {
    const list = checkOption(listOfKeys, 'keys', keys);
    const unique = [...new Set(list)].map((key) => this.#prefix + storableKey(key));
    const { store } = await this.#opening;
    const results = await inGroups(unique, (key) => store.delete(key));
    return results.every(({ existed }) => existed);
  }

  /** Deletes all keys of this namespace. Keys without a namespace are a namespace, too. */
  async clear(): Promise<void> {
    const prefix = this.#prefix;
    await (await this.#opening).store.delete({ prefix });
  }

  /** Yields the keys of this namespace with their values, as they were at one moment. */
  async *iterator<T>(): AsyncGenerator<[string, Awaited<T>], void> {
    const prefix = this.#prefix;
    const { store, codec } = await this.#opening;
    for await (const entry of store.entries({ prefix })) {
      const found = unpack(entry.key.slice(prefix.length), entry.value, codec);
      if (found) yield [found.key, found.value as Awaited<T>];
    }
  }

  async #write(prefix: string, { key, value, ttl }: KeyvWrite): Promise<void> {
    const ttlMs = ttl ?? 0;
    const name = storableKey(key);
    const { store, codec, valueBytesMax } = await this.#opening;
    if (ttlMs < 0) return void (await store.delete(prefix + name));
    const stored = jsonToValue(isHashed(name) ? { key, value } : value, codec, valueBytesMax);
    await store.set(prefix + name, stored, ttlMs === 0 ? undefined : expiryAfter(ttlMs));
  }
}

function checkWrite(write: KeyvWrite): KeyvWrite {
  const { key, value, ttl } = Object(write) as KeyvWrite;
  if (typeof key !== 'string') throw invalidValue('key', key, 'a text');
  if (typeof (ttl ?? 0) !== 'number' || Number.isNaN(ttl)) throw invalidValue('ttl', ttl, 'ms');
  if (value === undefined) throw invalidValue('value', value, 'a serialized value');
  return { key, value, ttl };
}

function unpack(name: string, stored: Value | undefined, codec: CodecName): NamedValue | undefined {
  const value = valueToJson(stored, codec);
  if (value === undefined) return undefined;
  return isHashed(name) ? (value as NamedValue) : { key: name, value };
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
