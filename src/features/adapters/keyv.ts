/** `balsa/keyv`: keeps the entries of Keyv in a store. */
import { EventEmitter } from 'node:events';
import { unboundedCall } from '../../api/bounds/bounded-call.js';
import { CallLimit } from '../../api/bounds/call-limit.js';
import type { Store } from '../../api/store.js';
import {
  anyList,
  checkOption,
  checkOptions,
  invalidValue,
  refuseExtra,
} from '../../base/options/options.js';
import { wallClockMs } from '../../base/time/clock.js';
import type { Entries } from './entries/entries.js';
import { Placement, type PlacementOptions, placementOptions } from './entries/placement.js';
import { checkFramework } from './framework-version.js';
import { KeyvEntries } from './keyv-entries.js';
import {
  type Places,
  placesOfKey,
  placesOfKeyv5,
  placesOfKeyv6,
  sharedAdapter,
} from './keyv-places.js';
import { boundTo, inGroups, namespaceOption, whenOpen } from './namespace.js';
import type { BoundOptions, TimeoutOptions } from './options.js';

export type { BoundOptions, TimeoutOptions };

/** The options of a `KeyvStore`. The namespace and the TTL are options of Keyv. */
export interface KeyvStoreOptions extends TimeoutOptions, BoundOptions {}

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
  readonly #opening: Promise<Placement>;
  readonly #limit: CallLimit;
  #namespace: string | undefined;
  #places = placesOfKeyv5('');
  #isKeyv6 = false;
  /** Whether the code that runs now has read `capabilities`. */
  #isAsked = false;
  /** Each Keyv adds an `error` listener, and then sets its namespace. This counts up to the last. */
  #listeners = 0;

  /** Uses a store, and never closes it. Throws `RAFT_INVALID_OPTION`. */
  constructor(store: Store | PromiseLike<Store>, options?: KeyvStoreOptions) {
    super();
    checkFramework('keyv');
    const checked = optionsIn(options);
    this.#limit = new CallLimit(checked.timeoutMs);
    this.#opening = whenOpen(store).then((opened) => new Placement(opened, checked));
    // Each call gets the error.
    this.#opening.catch(() => undefined);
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
    const list = checkKeys(keys, this.#places);
    return (await this.#use((entries) => entries.read(list))) as KeyvData<T>[];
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
   * With `bytesMax`, it resolves to `false` if the value is too large for the cache.
   */
  // biome-ignore lint/suspicious/noExplicitAny: the versions of Keyv declare different results.
  async set(key: string, value: unknown, ttl?: number): Promise<any> {
    // A program may still pass a TTL beside Keyv 6. No TTL is half as long as the time since 1970.
    const isTime = this.#isKeyv6 && typeof ttl === 'number' && ttl > wallClockMs() / 2;
    const write = isTime ? { key, value, expires: ttl } : { key, value, ttl };
    checkWrite(write);
    const isKept = await this.#use((entries) => writeTo(entries, write));
    return isKept && (this.#isKeyv6 || undefined);
  }

  /** Sets keys, each by itself. Resolves to whether each is stored, or rejects with the first error. */
  // biome-ignore lint/suspicious/noExplicitAny: Keyv declares `void`, and returns it as a list.
  async setMany(writes: KeyvWrite[]): Promise<any> {
    const list = checkOption(listOfWrites, 'entries', writes).map(checkWrite);
    const last = new Map(list.map((write) => [write.key, write]));
    const tooLarge = new Set<string>();
    await this.#use((entries) =>
      inGroups([...last.values()], async (write) => {
        if (!(await writeTo(entries, write))) tooLarge.add(write.key);
      }),
    );
    return list.map(({ key }) => !tooLarge.has(key));
  }

  /** Deletes a key. Resolves to whether it existed. */
  async delete(key: string): Promise<boolean> {
    return (await this.#delete([key])).every(Boolean);
  }

  /** Deletes keys, each by itself. Resolves to whether all existed; for Keyv 6, to a list. */
  // biome-ignore lint/suspicious/noExplicitAny: the versions of Keyv declare different results.
  async deleteMany(keys: string[]): Promise<any> {
    const existed = await this.#delete(keys);
    return this.#isKeyv6 ? existed : existed.every(Boolean);
  }

  /**
   * Deletes all keys of this namespace, whether they were set with or without `bytesMax`. Keys
   * without a namespace are a namespace, too. Rejects with `RAFT_INVALID_OPTION` if several Keyv
   * with different namespaces share the adapter.
   */
  async clear(): Promise<void> {
    if (this.#places.shared) throw sharedAdapter();
    await this.#use((entries) => entries.clear(''));
  }

  /** Yields the keys of this namespace with their values, as they were at one moment. */
  async *iterator<T>(): AsyncGenerator<[string, Awaited<T>], void> {
    yield* this.#limit.steps(this.#entries<T>());
  }

  async *#entries<T>(): AsyncGenerator<[string, Awaited<T>], void> {
    const places = this.#places;
    const placement = await this.#opening;
    const store = this.#limit.forScans(placement.opened.store);
    const plain = new KeyvEntries({ ...placement.opened, store }, places);
    for await (const [key, value] of placement.entries(plain, unboundedCall).list('')) {
      yield [key, value as Awaited<T>];
    }
  }

  /** Resolves to whether each key existed. */
  #delete(keys: string[]): Promise<boolean[]> {
    const list = checkKeys(keys, this.#places);
    return this.#use((entries) => entries.remove(list));
  }

  /** One call, in the namespace that the adapter has now. */
  #use<T>(work: (entries: Entries<unknown>) => Promise<T>): Promise<T> {
    const places = this.#places;
    return this.#limit.run(async (call) => {
      const placement = await this.#opening;
      const plain = new KeyvEntries(boundTo(call, placement.opened), places);
      return await work(placement.entries(plain, call));
    });
  }
}

/** Resolves to false if the value is too large for the cache. */
async function writeTo(entries: Entries<unknown>, write: KeyvWrite): Promise<boolean> {
  const { key, value, ttl, expires } = write;
  const ttlMs = ttl ?? (expires == null ? 0 : expires - wallClockMs() || -1);
  if (ttlMs >= 0) return await entries.write(key, value, ttlMs || Infinity);
  await entries.remove([key]);
  return true;
}

/** An index, as `map` adds it, is no option. */
function optionsIn(options: unknown): PlacementOptions {
  const given: KeyvStoreOptions = Object(options);
  const hasOwn = typeof options === 'object' && ('timeoutMs' in given || 'bytesMax' in given);
  const { timeoutMs, bytesMax, ...others } = hasOwn ? given : {};
  const expected = 'only timeoutMs and bytesMax; give namespace and ttl to Keyv';
  refuseExtra(hasOwn ? others : options, expected);
  return checkOptions(placementOptions, { timeoutMs, bytesMax });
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

/** Copies the list, and throws for a key that has no place. */
function checkKeys(keys: string[], places: Places): string[] {
  const list = [...checkOption(listOfKeys, 'keys', keys)];
  for (const key of list) placesOfKey(places, key);
  return list;
}
