/**
 * `balsa/keyv`: a Keyv storage adapter that keeps its entries in a balsa store.
 *
 * Entries are ordinary store keys (`KeyvEntries`), or with `bytesMax` the entries of a size-limited
 * cache. `Placement` chooses between the two.
 *
 * One class supports every Keyv version up to 6, although their interfaces and key layouts differ.
 * It detects the version from the properties that Keyv reads while attaching the adapter, which is
 * why some getters have side effects.
 */
import { EventEmitter } from 'node:events';
import {
  anyList,
  checkOption,
  checkOptions,
  describe,
  invalidValue,
  optionError,
  rejectExtraOptions,
} from '../../base/options/options.ts';
import { suggestion } from '../../base/options/similar-names.ts';
import { wallClockMs } from '../../base/time/clock.ts';
import { type BasicStore, type Call, unboundedCall } from '../../for-features.ts';
import { AdapterCalls } from './adapter-calls.ts';
import type { Entries } from './entries/entries.ts';
import { Placement, type PlacementOptions, placementOptions } from './entries/placement.ts';
import { checkFramework } from './framework-version.ts';
import { EarlierKeys, KeyvEntries } from './keyv-entries.ts';
import {
  type KeyLayouts,
  layoutsOfKey,
  layoutsOfKeyv5,
  layoutsOfKeyv6,
  sharedAdapterError,
} from './keyv-layouts.ts';
import { bindToCall, namespaceOption, whenOpen, writeInGroups } from './namespace.ts';
import { type BoundOptions, missingNamespace, type TimeoutOptions } from './options.ts';

export type { BoundOptions, TimeoutOptions };

/** The options of a `KeyvStore`. Set the namespace and the TTL on Keyv itself. */
export interface KeyvStoreOptions extends TimeoutOptions, BoundOptions {
  /**
   * Pass `'default'` to use the entries of a Keyv instance that has no namespace, such as those that
   * balsa 0.8.0 or earlier stored. All instances that do so share their entries. Pass any other
   * name to Keyv itself, whose namespace takes precedence over this option. Default: none, so Keyv
   * needs a namespace.
   */
  readonly namespace?: 'default' | undefined;
}

/**
 * A stored value, as returned by `KeyvStore.get()`. Keyv may have wrapped the value in
 * `{ value, expires }`. The result is `undefined` if the key does not exist.
 */
export type KeyvData<T> = T | { value?: T; expires?: number | undefined } | undefined;

/** One entry to write with `KeyvStore.setMany`. */
export interface KeyvWrite {
  /** The key, as passed by Keyv. */
  readonly key: string;
  /** The value, as serialized by Keyv. */
  readonly value: unknown;
  /** The entry's TTL in milliseconds. 0 means no expiry, and a negative value deletes the key. */
  readonly ttl?: number | undefined;
  /** When the entry expires, in milliseconds since the Unix epoch. Ignored if `ttl` is set. */
  readonly expires?: number | undefined;
}

/** The capabilities that the adapter reports to Keyv 6. */
export interface KeyvCapabilities {
  /** Tells Keyv 6 that the adapter implements every method that Keyv requires. */
  readonly compatible: true;
  /** Tells Keyv 6 that this object is a storage adapter rather than a `Map`. */
  readonly store: 'keyvStorage';
  /** Tells Keyv 6 which methods the adapter implements. */
  readonly methods: Record<KeyvMethod, { exists: boolean; methodType: 'async' | 'none' }>;
  /** Tells Keyv 6 that the adapter accepts absolute expiry times. */
  readonly expires: true;
}

/** The names of the methods that Keyv 6 looks for on a storage adapter. */
export type KeyvMethod =
  | ('get' | 'getMany' | 'has' | 'hasMany' | 'set' | 'setMany')
  | ('delete' | 'deleteMany' | 'clear' | 'iterator' | 'disconnect');

interface Opened {
  readonly placement: Placement;
  readonly earlierKeys: EarlierKeys;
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

const optionNames = ['timeoutMs', 'bytesMax', 'namespace'];
const listOfKeys = anyList<string>('keys');
const listOfWrites = anyList<KeyvWrite>('{ key, value, ttl } objects');

/**
 * A storage adapter for Keyv, up to version 6, that keeps entries in a balsa store. Create a
 * separate `KeyvStore` for each `Keyv` instance, and give each instance a `namespace`.
 *
 * Without a namespace, `new Keyv()` throws `RAFT_INVALID_OPTION`. The name `keyv`, which Keyv 5 and
 * earlier use by default, does not count as a namespace there. If you use the adapter without Keyv,
 * set its `namespace` property before the first call.
 *
 * The adapter follows the interface of the Keyv version that uses it. When it is used without Keyv,
 * `set` and `deleteMany` behave as for Keyv 5. Keyv 6 uses the adapter directly, with absolute
 * expiry times, so you don't need a `KeyvBridgeAdapter`.
 *
 * After an upgrade from Keyv 5 to Keyv 6, existing entries remain readable, unless Keyv 5
 * compressed them. With the adapter's `namespace: 'default'`, Keyv 6 also reads and clears Keyv 5's
 * default namespace, `keyv`. Keyv 6 writes to the store key `keyv6/NAMESPACE/KEY`, which Keyv 5 does not
 * read, so upgrade all processes that use the store together.
 *
 * If a read from the store fails, Keyv may report a miss instead of an error. Keyv 5 does so unless
 * you set its `throwOnErrors` option. Keyv 6 does so if it has an `error` listener.
 *
 * Sharing one adapter between `Keyv` instances is not supported. With Keyv 6, creating the second
 * instance throws `RAFT_INVALID_OPTION`. With earlier versions, if the instances have different
 * namespaces, `clear` fails with that code, and so does any call on a key when `useKeyPrefix` is
 * off. `iterator` then yields only the namespace of the instance that was created last.
 *
 * @example
 * const cache = new Keyv(new KeyvStore(store, { timeoutMs: 1_000 }), { namespace: 'pages' });
 */
export class KeyvStore extends EventEmitter {
  /**
   * Settings that Keyv 4 and 5 read from a storage adapter. Those versions offer `keyv.iterator()`
   * only if `opts.dialect` names a database that they know. The adapter therefore reports the name
   * of such a database.
   */
  declare readonly opts: object;
  readonly #opening: Promise<Opened>;
  /** The result of `#opening`, once no call is waiting for it, so that none can be overtaken. */
  #opened: Opened | undefined;
  #callsWaiting = 0;
  /** The entries of all calls without a timeout, until the namespace changes. */
  #unbounded: { readonly layouts: KeyLayouts; readonly entries: Entries<unknown> } | undefined;
  readonly #limit: AdapterCalls;
  /** Whether the application has chosen the entries of a Keyv without a namespace. */
  readonly #usesDefault: boolean;
  #namespace: string | undefined;
  #layouts = layoutsOfKeyv5('');
  #isKeyv6 = false;
  /** Whether `capabilities` was just read. Reset in a microtask. */
  #wereCapabilitiesRead = false;
  /**
   * The number of `error` listeners when `namespace` was last set. Each Keyv adds a listener and
   * then sets its namespace, so a higher count reveals that another Keyv shares the adapter.
   */
  #errorListenerCount = 0;

  /**
   * Creates a Keyv storage adapter backed by `store`. The adapter never closes `store`. Throws
   * `RAFT_INVALID_OPTION` if an argument is invalid.
   */
  constructor(store: BasicStore | PromiseLike<BasicStore>, options?: KeyvStoreOptions) {
    super();
    checkFramework('keyv');
    const { usesDefault, ...checked } = optionsIn(options);
    this.#usesDefault = usesDefault;
    this.#limit = new AdapterCalls(checked.timeoutMs);
    this.#opening = whenOpen(store, 'keyv', 'keyv6').then((opened) => ({
      placement: new Placement(opened, checked),
      earlierKeys: new EarlierKeys(opened.store),
    }));
    // Avoid an unhandled rejection. If the store fails to open, each call rejects with the error.
    this.#opening.catch(() => undefined);
    const opts = { dialect: 'sqlite' };
    Object.defineProperty(this, 'opts', {
      configurable: true,
      get: () => {
        // Only Keyv 4 and 5 read `opts`. Hide `has` and `hasMany` from them, so that they check the
        // expiry time in the value, and handle failures according to their own options.
        if (!this.#isKeyv6) Object.assign(this, { has: undefined, hasMany: undefined });
        return opts;
      },
      set: (value) => Object.defineProperty(this, 'opts', { value, writable: true }),
    });
  }

  /**
   * The features that this adapter reports to Keyv 6. As a result, Keyv uses the adapter without a
   * compatibility wrapper. Keyv also passes absolute expiry times instead of TTLs.
   */
  get capabilities(): KeyvCapabilities {
    this.#wereCapabilitiesRead = true;
    queueMicrotask(() => {
      this.#wereCapabilitiesRead = false;
    });
    return capabilities;
  }

  /**
   * @internal Detects Keyv 6, which reads `capabilities` and then immediately adds an `error`
   * listener. This works even if other Keyv versions are installed too.
   */
  override on(...[event, listener]: Parameters<EventEmitter['on']>): this {
    if (event === 'error' && this.#wereCapabilitiesRead) {
      this.#wereCapabilitiesRead = false;
      // Keyv 6 keys do not include their namespace, so two instances cannot share an adapter.
      if (this.#isKeyv6) throw sharedAdapterError();
      this.#isKeyv6 = true;
      this.#layouts = layoutsOfKeyv6(this.#namespace || '');
      for (const name of ['has', 'hasMany'] as const)
        this[name] ??= KeyvStore.prototype[name] as never;
    }
    return super.on(event, listener);
  }

  /**
   * @internal Detects a `KeyvBridgeAdapter` created by the application, which looks for this method
   * and then tests `'namespace' in adapter`. This getter makes that test false, so the bridge adds
   * its namespace and separator to each key itself. That is where balsa 0.3.0 stored the entries.
   */
  get disconnect(): undefined {
    if (!Reflect.has(this, 'namespace')) return undefined;
    const has = (target: object, name: string | symbol): boolean => {
      if (name !== 'namespace') return name in target;
      // The adapter never learns whether the bridge has a namespace.
      this.#checkNamed(this.#namespace);
      return false;
    };
    Object.setPrototypeOf(this, new Proxy(Object.create(Object.getPrototypeOf(this)), { has }));
    return undefined;
  }

  /** @internal */
  set disconnect(value: unknown) {
    Object.defineProperty(this, 'disconnect', { value, writable: true, configurable: true });
  }

  /**
   * The namespace in which the adapter stores its keys. Keyv sets this property. Setting an
   * empty namespace, or one longer than 128 bytes, throws `RAFT_INVALID_OPTION`.
   */
  get namespace(): string | undefined {
    // Keyv 6 reads this property in its constructor if it has no namespace of its own. Failing there
    // is important, because Keyv can turn a failed call into a cache miss.
    if (this.#isKeyv6) this.#checkNamed(this.#namespace);
    return this.#namespace;
  }

  set namespace(name: string | undefined) {
    this.#checkNamed(name === 'keyv' && !this.#isKeyv6 ? undefined : name);
    const checked = name ? checkOption(namespaceOption, 'namespace', name) : '';
    const listeners = this.listenerCount('error');
    const isSecond = this.#errorListenerCount > 0 && listeners > this.#errorListenerCount;
    const last = this.#namespace || '';
    const shared = this.#layouts.shared ?? (isSecond && checked !== last ? [last] : undefined);
    this.#errorListenerCount = listeners;
    this.#layouts = this.#isKeyv6 ? layoutsOfKeyv6(checked) : layoutsOfKeyv5(checked);
    if (shared && !this.#isKeyv6)
      this.#layouts = { ...this.#layouts, shared: [...new Set([...shared, checked])] };
    this.#namespace = name;
  }

  /** Reads a key. Resolves to `undefined` if it does not exist. */
  async get<T>(key: string): Promise<KeyvData<T> | undefined> {
    layoutsOfKey(this.#layouts, key);
    const values = await this.#withEntries((entries) => entries.read([key]));
    return values[0] as KeyvData<T> | undefined;
  }

  /**
   * Reads any number of keys, non-atomically. Resolves to their values, in the order of the keys.
   */
  async getMany<T>(keys: string[]): Promise<KeyvData<T | undefined>[]> {
    const list = checkKeys(keys, this.#layouts);
    return (await this.#withEntries((entries) => entries.read(list))) as KeyvData<T>[];
  }

  /**
   * Resolves to whether a key exists. This method is not available when the adapter is used with
   * Keyv 4 or 5. With those versions, call `keyv.has()` instead.
   */
  async has(key: string): Promise<boolean> {
    return (await this.get(key)) !== undefined;
  }

  /** Resolves to whether each key exists, in the order of the keys. */
  async hasMany(keys: string[]): Promise<boolean[]> {
    return (await this.getMany(keys)).map((value) => value !== undefined);
  }

  /**
   * Sets a key, with an optional TTL in milliseconds.
   *
   * If `ttl` is omitted or 0, the key does not expire. A negative `ttl` deletes the key. Keyv 6.3
   * also deletes the key if the TTL that you pass to `keyv.set()` is 0.
   *
   * With Keyv 6, `ttl` may also be an expiry time in milliseconds since the Unix epoch, and the
   * call resolves to `true`. With any Keyv version, it resolves to `false` if the value is not
   * stored because it is too large for the adapter's size limit, the `bytesMax` option.
   */
  // biome-ignore lint/suspicious/noExplicitAny: the versions of Keyv declare different results.
  async set(key: string, value: unknown, ttl?: number): Promise<any> {
    // An application may still pass a TTL when it uses Keyv 6. Treat the number as a timestamp if
    // it exceeds half the time since 1970, which no real TTL does.
    const isTime = this.#isKeyv6 && typeof ttl === 'number' && ttl > wallClockMs() / 2;
    const write = isTime ? { key, value, expires: ttl } : { key, value, ttl };
    checkWrite(write);
    const isKept = await this.#withEntries((entries) => writeTo(entries, write));
    return isKept && (this.#isKeyv6 || undefined);
  }

  /**
   * Sets any number of keys, non-atomically. Each entry can have a `ttl` or an absolute expiry
   * time, `expires`. Resolves to whether each was stored, or rejects with the first error.
   */
  // biome-ignore lint/suspicious/noExplicitAny: Keyv declares `void`, and returns it as a list.
  async setMany(writes: KeyvWrite[]): Promise<any> {
    const list = checkOption(listOfWrites, 'entries', writes).map(checkWrite);
    const last = new Map(list.map((write) => [write.key, write]));
    const tooLarge = new Set<string>();
    await this.#withEntries((entries) =>
      writeInGroups([...last.values()], async (write) => {
        if (!(await writeTo(entries, write))) tooLarge.add(write.key);
      }),
    );
    return list.map(({ key }) => !tooLarge.has(key));
  }

  /** Deletes a key. Resolves to whether it existed. */
  async delete(key: string): Promise<boolean> {
    return (await this.#delete([key])).every(Boolean);
  }

  /**
   * Deletes any number of keys, non-atomically. Resolves to whether all of them existed. With Keyv
   * 6, the result is instead an array that says whether each key existed.
   */
  // biome-ignore lint/suspicious/noExplicitAny: the versions of Keyv declare different results.
  async deleteMany(keys: string[]): Promise<any> {
    const existed = await this.#delete(keys);
    return this.#isKeyv6 ? existed : existed.every(Boolean);
  }

  /**
   * Deletes all keys in the adapter's namespace. This includes keys that other `KeyvStore`
   * instances wrote to the namespace, whatever their size limit (the `bytesMax` option).
   *
   * Rejects with `RAFT_INVALID_OPTION` if several Keyv instances with different namespaces share the
   * adapter.
   */
  async clear(): Promise<void> {
    if (this.#layouts.shared) throw sharedAdapterError();
    await this.#withEntries((entries) => entries.clear(''));
  }

  /** Iterates over the keys and values in the adapter's namespace, as of one point in time. */
  async *iterator<T>(): AsyncGenerator<[string, Awaited<T>], void> {
    yield* this.#limit.steps(this.#entries<T>());
  }

  async *#entries<T>(): AsyncGenerator<[string, Awaited<T>], void> {
    this.#checkNamed(this.#namespace);
    const layouts = this.#layouts;
    const { placement, earlierKeys } = await this.#opening;
    const store = this.#limit.forScans(placement.opened.store);
    const plain = new KeyvEntries({ ...placement.opened, store }, layouts, earlierKeys);
    for await (const [key, value] of placement.entries(plain, unboundedCall).list('')) {
      yield [key, value as Awaited<T>];
    }
  }

  #checkNamed(name: string | undefined): void {
    if (name || this.#usesDefault) return;
    throw missingNamespace(
      "A Keyv with a KeyvStore needs a 'namespace' other than the default.",
      "new Keyv({ store: new KeyvStore(store), namespace: 'pages' })",
      "new KeyvStore(store, { namespace: 'default' })",
    );
  }

  /** Deletes keys, and resolves to whether each existed. */
  #delete(keys: string[]): Promise<boolean[]> {
    const list = checkKeys(keys, this.#layouts);
    return this.#withEntries((entries) => entries.remove(list));
  }

  /** Runs one call, with its timeout, on the entries of the adapter's current namespace. */
  #withEntries<T>(work: (entries: Entries<unknown>) => Promise<T>): Promise<T> {
    this.#checkNamed(this.#namespace);
    const layouts = this.#layouts;
    return this.#limit.run((call) => {
      if (this.#opened) return work(this.#entriesFor(this.#opened, layouts, call));
      this.#callsWaiting += 1;
      return this.#opening.then((opened) => {
        this.#callsWaiting -= 1;
        if (this.#callsWaiting === 0) this.#opened = opened;
        return work(this.#entriesFor(opened, layouts, call));
      });
    });
  }

  #entriesFor(
    { placement, earlierKeys }: Opened,
    layouts: KeyLayouts,
    call: Call,
  ): Entries<unknown> {
    const isUnbounded = call === unboundedCall;
    if (isUnbounded && this.#unbounded?.layouts === layouts) return this.#unbounded.entries;
    const plain = new KeyvEntries(bindToCall(call, placement.opened), layouts, earlierKeys);
    const entries = placement.entries(plain, call);
    if (isUnbounded) this.#unbounded = { layouts, entries };
    return entries;
  }
}

/**
 * Stores an entry, or deletes it if it has already expired. Resolves to false if the value is too
 * large for the cache.
 */
function writeTo(entries: Entries<unknown>, write: KeyvWrite): Promise<boolean> {
  const { key, value, ttl, expires } = write;
  const ttlMs = ttl ?? (expires == null ? 0 : expires - wallClockMs() || -1);
  if (ttlMs >= 0) return entries.write(key, value, ttlMs || Infinity);
  return entries.remove([key]).then(() => true);
}

/**
 * Validates the constructor's options. Tolerates the index that `Array.map` passes in their place.
 */
function optionsIn(options: unknown): PlacementOptions & { readonly usesDefault: boolean } {
  const given: KeyvStoreOptions = Object(options);
  const hasOwn = typeof options === 'object' && optionNames.some((name) => name in given);
  const { timeoutMs, bytesMax, namespace, ...others } = hasOwn ? given : {};
  const [unknown = ''] = Object.keys(hasOwn ? others : given);
  const advice =
    suggestion(unknown, optionNames) ??
    "Expected an object with 'timeoutMs' or 'bytesMax'. Pass 'namespace' and 'ttl' to Keyv itself.";
  const problem =
    unknown === '' ? 'Invalid options for KeyvStore' : `Unknown option ${describe(unknown)}`;
  rejectExtraOptions(hasOwn ? others : options, `${problem}. ${advice}`);
  const usesDefault = namespace !== undefined;
  if (usesDefault && namespace !== 'default') {
    throw optionError(
      'namespace',
      `A KeyvStore's 'namespace' can only be 'default', but is ${describe(namespace)}. Pass any ` +
        "other name to Keyv itself: new Keyv({ store: new KeyvStore(store), namespace: 'pages' }).",
    );
  }
  return { ...checkOptions(placementOptions, { timeoutMs, bytesMax }), usesDefault };
}

function checkWrite(write: KeyvWrite): KeyvWrite {
  const { key, value, ttl, expires } = Object(write) as KeyvWrite;
  if (typeof key !== 'string') throw invalidValue('key', key, 'a string');
  checkMs('ttl', ttl);
  if (ttl == null) checkMs('expires', expires);
  if (value === undefined) throw invalidValue('value', value, 'the value to store in Keyv');
  return { key, value, ttl, expires };
}

function checkMs(name: string, ms: unknown): void {
  if (typeof (ms ?? 0) !== 'number' || Number.isNaN(ms)) {
    throw invalidValue(name, ms, 'a number of milliseconds');
  }
}

/** Validates and copies a list of keys. Throws for a key whose namespace cannot be determined. */
function checkKeys(keys: string[], layouts: KeyLayouts): string[] {
  const list = [...checkOption(listOfKeys, 'keys', keys)];
  for (const key of list) layoutsOfKey(layouts, key);
  return list;
}
