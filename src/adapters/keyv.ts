/** `balsa/keyv`: keeps the entries of Keyv in a store. */
import { EventEmitter } from 'node:events';
import type { Call } from '../api/bounds/bounded-call.js';
import { CallLimit, callTimeout } from '../api/bounds/call-limit.js';
import type { CodecName } from '../api/codec.js';
import type { Store, Value } from '../api/store.js';
import { anyList, checkOption, invalidValue, refuseExtra } from '../options/options.js';
import { calendarMs } from '../time/clock.js';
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
  boundTo,
  expiryAfter,
  inGroups,
  isHashed,
  jsonToValue,
  namespaceOption,
  type OpenedStore,
  readMany,
  valueToJson,
  whenOpen,
} from './namespace.js';
import type { TimeoutOptions } from './options.js';

export type { TimeoutOptions };

/** What Keyv has stored under a key. */
export type KeyvData<T> = T | { value?: T; expires?: number | undefined } | undefined;

/** One write of `setMany`. */
export interface KeyvWrite {
  /** The key, as Keyv has made it. */
  readonly key: string;
  /** The value, as Keyv has serialized it. */
  readonly value: unknown;
  /** The TTL in ms, as in `set`. */
  readonly ttl?: number | undefined;
  /** When the key expires, in ms since 1970. It counts only without a `ttl`. */
  readonly expires?: number | undefined;
}

/** What the adapter tells Keyv 6 about itself. */
export interface KeyvCapabilities {
  /** It has all methods that Keyv 6 requires. */
  readonly compatible: true;
  /** It is a storage adapter, not a map. */
  readonly store: 'keyvStorage';
  /** Which methods it has. */
  readonly methods: Record<KeyvMethod, { exists: boolean; methodType: 'async' | 'none' }>;
  /** It accepts an absolute expiry time. */
  readonly expires: true;
}

/** The methods that Keyv 6 asks about. */
export type KeyvMethod =
  | ('get' | 'getMany' | 'has' | 'hasMany' | 'set' | 'setMany')
  | ('delete' | 'deleteMany' | 'clear' | 'iterator' | 'disconnect');

/** What a hashed key holds. Other keys hold only the value. */
interface NamedValue {
  readonly key: string;
  readonly value: unknown;
}

const method = { exists: true, methodType: 'async' } as const;

const capabilities: KeyvCapabilities = {
  compatible: true,
  store: 'keyvStorage',
  methods: {
    ...{ get: method, getMany: method, has: method, hasMany: method, iterator: method },
    ...{ set: method, setMany: method, delete: method, deleteMany: method, clear: method },
    disconnect: { exists: false, methodType: 'none' },
  },
  expires: true,
};

const listOfKeys = anyList<string>('keys');
const listOfWrites = anyList<KeyvWrite>('{ key, value, ttl }');

/**
 * A storage adapter for Keyv, up to version 6. Give each `Keyv` a `KeyvStore` of its own.
 *
 * It has the interface of the Keyv that uses it. Without a Keyv, `set` and `deleteMany` are those
 * of Keyv 5.
 *
 * @example
 * const cache = new Keyv(new KeyvStore(store, { timeoutMs: 1_000 }), { namespace: 'pages' });
 */
export class KeyvStore extends EventEmitter {
  /** Keyv 4 and 5 offer `iterator()` only if this names a database that they know. */
  declare readonly opts: object;
  readonly #opening: Promise<OpenedStore>;
  readonly #limit: CallLimit;
  #namespace: string | undefined;
  #places = placesOfKeyv5('');
  #isKeyv6 = false;
  /** Whether the code that runs now has read `capabilities`. */
  #isAsked = false;
  /** Each Keyv adds an `error` listener, and then sets its namespace. This counts up to the last. */
  #listeners = 0;

  /** Uses a store, and never closes it. Throws `RAFT_INVALID_OPTION`. */
  constructor(store: Store | PromiseLike<Store>, options?: TimeoutOptions) {
    super();
    checkFramework('keyv');
    this.#limit = new CallLimit(timeoutOf(options));
    this.#opening = whenOpen(store);
    const opts = { dialect: 'sqlite' };
    Object.defineProperty(this, 'opts', {
      configurable: true,
      get: () => {
        // Only Keyv 4 and 5 read this. Without these methods they check the expiry in the value,
        // which is exact even on etcd, and treat a failure as their options say.
        if (!this.#isKeyv6) Object.assign(this, { has: undefined, hasMany: undefined });
        return opts;
      },
      set: (value) => Object.defineProperty(this, 'opts', { value, writable: true }),
    });
  }

  /** Tells Keyv 6 to use the adapter directly, with absolute expiry times. */
  get capabilities(): KeyvCapabilities {
    this.#isAsked = true;
    queueMicrotask(() => {
      this.#isAsked = false;
    });
    return capabilities;
  }

  /**
   * @internal Keyv 6 reads `capabilities`, and at once listens for errors. So the adapter
   * recognizes it, even beside other versions.
   */
  override on(...[event, listener]: Parameters<EventEmitter['on']>): this {
    if (event === 'error' && this.#isAsked) {
      this.#isAsked = false;
      // Its keys do not tell their namespace, so two cannot share an adapter.
      if (this.#isKeyv6) throw sharedAdapter();
      this.#isKeyv6 = true;
      this.#places = placesOfKeyv6(this.#namespace || '');
      for (const name of ['has', 'hasMany'] as const)
        this[name] ??= KeyvStore.prototype[name] as never;
    }
    return super.on(event, listener);
  }

  /**
   * @internal A `KeyvBridgeAdapter` that a program has made looks for this method, and then asks
   * `'namespace' in adapter`. If that is false, it puts its namespace and separator before each key
   * itself, which is where the entries of balsa 0.3.0 are.
   */
  get disconnect(): undefined {
    if (!Reflect.has(this, 'namespace')) return undefined;
    const has = (target: object, name: string | symbol): boolean =>
      name !== 'namespace' && name in target;
    Object.setPrototypeOf(this, new Proxy(Object.create(Object.getPrototypeOf(this)), { has }));
    return undefined;
  }

  set disconnect(value: unknown) {
    Object.defineProperty(this, 'disconnect', { value, writable: true, configurable: true });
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
    return await this.#limit.run(async (call) => {
      const { store, codec } = boundTo(call, await this.#opening);
      const storeKeys = lists.flat().map(({ key }) => key);
      const values = (await readMany(store, storeKeys)).values();
      return lists.map((list) => {
        const found = list.map(({ place, key }) => {
          return unpack(place, { key, value: values.next().value }, codec);
        });
        return found.find(Boolean)?.value as KeyvData<T>;
      });
    });
  }

  /** Whether a key exists. An adapter that Keyv 4 or 5 uses lacks it: call their own `has`. */
  async has(key: string): Promise<boolean> {
    return (await this.get(key)) !== undefined;
  }

  /** As `has`, for any number of keys, in their order. */
  async hasMany(keys: string[]): Promise<boolean[]> {
    return (await this.getMany(keys)).map((value) => value !== undefined);
  }

  /**
   * Sets a key with a TTL in ms. Without a `ttl`, or with 0, it does not expire. One below 0 deletes
   * it. For Keyv 6, `ttl` may also be the expiry time in ms since 1970, and it resolves to `true`.
   */
  // biome-ignore lint/suspicious/noExplicitAny: the versions of Keyv declare different results.
  async set(key: string, value: unknown, ttl?: number): Promise<any> {
    // A program may still pass a TTL beside Keyv 6. No TTL is half as long as the time since 1970.
    const isTime = this.#isKeyv6 && typeof ttl === 'number' && ttl > calendarMs() / 2;
    const write = isTime ? { key, value, expires: ttl } : { key, value, ttl };
    await this.#limit.run((call) => this.#write(call, this.#places, checkWrite(write)));
    return this.#isKeyv6 || undefined;
  }

  /** Sets keys, each by itself. Resolves to `true` for each, or rejects with the first error. */
  // biome-ignore lint/suspicious/noExplicitAny: Keyv declares `void`, and returns it as a list.
  async setMany(writes: KeyvWrite[]): Promise<any> {
    const places = this.#places;
    const list = checkOption(listOfWrites, 'entries', writes).map(checkWrite);
    const last = new Map(list.map((write) => [write.key, write]));
    await this.#limit.run((call) =>
      inGroups([...last.values()], (write) => this.#write(call, places, write)),
    );
    return list.map(() => true);
  }

  /** Deletes a key. Resolves to whether it existed. */
  async delete(key: string): Promise<boolean> {
    const existed = await this.#limit.run((call) => this.#delete(call, this.#places, [key]));
    return existed.every(Boolean);
  }

  /** Deletes keys, each by itself. Resolves to whether all existed; for Keyv 6, to a list. */
  // biome-ignore lint/suspicious/noExplicitAny: the versions of Keyv declare different results.
  async deleteMany(keys: string[]): Promise<any> {
    const existed = await this.#limit.run((call) => this.#delete(call, this.#places, keys));
    return this.#isKeyv6 ? existed : existed.every(Boolean);
  }

  /**
   * Deletes all keys of this namespace. Keys without a namespace are a namespace, too. Rejects with
   * `RAFT_INVALID_OPTION` if several Keyv with different namespaces share the adapter.
   */
  async clear(): Promise<void> {
    const { own, earlier, shared } = this.#places;
    if (shared) throw sharedAdapter();
    await this.#limit.run(async (call) => {
      const { store, codec } = boundTo(call, await this.#opening);
      for (const place of [own, ...earlier]) {
        await store.delete({ prefix: place.prefix + place.keyPrefix });
        if (place.keyPrefix === '') continue;
        for await (const entry of store.entries({ prefix: `${place.prefix}#` })) {
          if (unpack(place, entry, codec)) await store.delete(entry.key);
        }
      }
    });
  }

  /** Yields the keys of this namespace with their values, as they were at one moment. */
  async *iterator<T>(): AsyncGenerator<[string, Awaited<T>], void> {
    yield* this.#limit.steps(this.#entries<T>());
  }

  async *#entries<T>(): AsyncGenerator<[string, Awaited<T>], void> {
    const { own, earlier } = this.#places;
    const places = [...earlier, own];
    const { store, codec } = await this.#opening;
    const earlierKeys = new Set<string>();
    for (const prefix of new Set(places.map((place) => place.prefix))) {
      const here = places.filter((place) => place.prefix === prefix);
      for await (const entry of this.#limit.forScans(store).entries({ prefix })) {
        const found = here.map((place) => unpack(place, entry, codec)).find(Boolean);
        if (found === undefined || earlierKeys.has(found.key)) continue;
        if (prefix !== own.prefix) earlierKeys.add(found.key);
        yield [found.key, found.value as Awaited<T>];
      }
    }
  }

  async #write(call: Call, places: Places, { key, value, ttl, expires }: KeyvWrite): Promise<void> {
    const ttlMs = ttl ?? (expires == null ? 0 : expires - calendarMs() || -1);
    if (ttlMs < 0) return void (await this.#delete(call, places, [key]));
    const { own, earlier } = placesOfKey(places, key);
    const storeKey = keyIn(own, key);
    const { store, codec, valueBytesMax } = boundTo(call, await this.#opening);
    const json = isHashed(storeKey.slice(own.prefix.length)) ? { key, value } : value;
    const stored = jsonToValue(json, codec, valueBytesMax);
    const expiry = ttlMs === 0 ? undefined : expiryAfter(ttlMs);
    if (earlier.length === 0) return void (await store.set(storeKey, stored, expiry));
    const move = store.atomic().set(storeKey, stored, expiry);
    for (const place of earlier) move.delete(keyIn(place, key));
    await move.commit();
  }

  /** Resolves to whether each key existed. */
  async #delete(call: Call, places: Places, keys: string[]): Promise<boolean[]> {
    const lists = storeKeysOf(keys, places).map((list) => list.map(({ key }) => key));
    const { store } = boundTo(call, await this.#opening);
    const existed = new Set<string>();
    await inGroups([...new Set(lists.flat())], async (key) => {
      if ((await store.delete(key)).existed) existed.add(key);
    });
    return lists.map((storeKeys) => storeKeys.some((key) => existed.has(key)));
  }
}

/** An index, as `map` adds it, is no option. */
function timeoutOf(options: unknown): number | undefined {
  const hasTimeout = typeof options === 'object' && options !== null && 'timeoutMs' in options;
  const { timeoutMs, ...others } = hasTimeout ? options : { timeoutMs: undefined };
  refuseExtra(hasTimeout ? others : options, 'only timeoutMs; give namespace and ttl to Keyv');
  return checkOption(callTimeout, 'timeoutMs', timeoutMs);
}

function checkWrite(write: KeyvWrite): KeyvWrite {
  const { key, value, ttl, expires } = Object(write) as KeyvWrite;
  if (typeof key !== 'string') throw invalidValue('key', key, 'a string');
  for (const [name, ms] of Object.entries({ ttl, expires: ttl == null ? expires : 0 })) {
    if (typeof (ms ?? 0) !== 'number' || Number.isNaN(ms)) throw invalidValue(name, ms, 'ms');
  }
  if (value === undefined) throw invalidValue('value', value, 'a serialized value');
  return { key, value, ttl, expires };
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
