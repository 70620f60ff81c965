/**
 * `balsa/express-rate-limit`: counts the requests for express-rate-limit in a store.
 *
 *     WINDOW_MS/window/KEY          when the window of a client ends, in ms since 1970
 *     WINDOW_MS/hits/REVISION/KEY   its requests in the window that this revision has opened
 *
 * Processes compete only to open a window. They count with `increment`, which cannot conflict. A
 * count that comes late goes to its own window, and never to the next one.
 */
import type { Store, StoreEntry } from '../api/store.js';
import {
  checkOption,
  checkOptions,
  decimal,
  invalidOption,
  type Option,
} from '../options/options.js';
import { calendarMs } from '../time/clock.js';
import { checkFramework } from './framework-version.js';
import { KeyQueues } from './key-queues.js';
import {
  expiryAfter,
  jsonToValue,
  type OpenedStore,
  prefixOf,
  storableKey,
  valueToJson,
  whenOpen,
} from './namespace.js';
import { type AdapterOptions, adapterOptions } from './options.js';

export type { AdapterOptions };

/** The requests of a client in its window. */
export interface RateLimitHits {
  /** How many were counted. */
  totalHits: number;
  /** When the window ends. */
  resetTime: Date;
}

interface Window {
  readonly endsAt: number;
  readonly counterKey: string;
}

/** A counter after a write. */
interface Count {
  readonly total: number;
  readonly endsAt: number;
}

/** Calls for one key that have come while a write was under way. They share the next write. */
interface Batch {
  size: number;
  readonly counted: Promise<Count>;
}

/** A counter outlasts its window by this time, so that a late count does not begin at 1 again. */
const counterGraceMs = 10_000;

/** The last moment that a `Date` can have. */
const dateMsMax = 8.64e15;

/** Clients whose key is `[object Object]` would all share one counter. */
const idObject: Option<string> = {
  expected: 'a string, a number, or an id with a toString of its own',
  accept: (id) => (/^\[object \w+\]$/.test(String(id)) ? undefined : String(id)),
};

const windowOption = decimal({ min: Number.MIN_VALUE });

/**
 * A store for express-rate-limit. The window of a client begins with its first request. Limiters
 * share their counts if they have the same namespace and the same `windowMs`.
 *
 * @example
 * app.use(rateLimit({ windowMs: 60_000, limit: 100, store: new RateLimitStore(store) }));
 */
export class RateLimitStore {
  /** False, because other processes see the same counters. */
  readonly localKeys: boolean = false;
  readonly #opening: Promise<OpenedStore>;
  readonly #writes = new KeyQueues();
  readonly #batches = new Map<string, Batch>();
  readonly #namespacePrefix: string;
  #windowMs: number | undefined;

  /** Uses a store, and never closes it. Throws `RAFT_INVALID_OPTION`. */
  constructor(store: Store | PromiseLike<Store>, options: AdapterOptions = {}) {
    checkFramework('express-rate-limit');
    const { namespace } = checkOptions(adapterOptions, options);
    this.#namespacePrefix = prefixOf('express-rate-limit', namespace);
    this.#opening = whenOpen(store);
  }

  /** What its keys in the store begin with. express-rate-limit tells limiters apart by it. */
  get prefix(): string {
    return `${this.#namespacePrefix}${this.#windowMs ?? ''}/`;
  }

  /**
   * The limiter calls it with its options. Throws `RAFT_INVALID_OPTION` unless `windowMs` is above
   * 0. Until then, the other methods reject with that code.
   */
  init(options: { readonly windowMs: number }): void {
    this.#windowMs = checkOption(windowOption, 'windowMs', options?.windowMs);
  }

  /** Reads the count of a client. Resolves to `undefined` if it has no open window. */
  async get(key: string): Promise<RateLimitHits | undefined> {
    const { store, codec } = await this.#opening;
    const window = await this.#findWindow(nameOf(key));
    if (window === undefined) return undefined;
    const total = valueToJson<number>(await store.get(window.counterKey), codec) ?? 0;
    return { totalHits: Math.max(0, total), resetTime: new Date(window.endsAt) };
  }

  /** Counts a request, and opens a window if there is none. Each request gets its own number. */
  async increment(key: string): Promise<RateLimitHits> {
    const name = nameOf(key);
    const batch = this.#join(`+${name}`, async (size) => {
      const window = await this.#openWindow(name);
      return { total: await this.#add(window, size), endsAt: window.endsAt };
    });
    const place = batch.size;
    const { total, endsAt } = await batch.counted;
    return { totalHits: Math.max(0, total - batch.size) + place, resetTime: new Date(endsAt) };
  }

  /** Takes a request back. It opens no window, and leaves no count below 0. */
  async decrement(key: string): Promise<void> {
    const name = nameOf(key);
    const batch = this.#join(`-${name}`, async (size) => {
      const window = await this.#findWindow(name);
      if (window === undefined) return { total: 0, endsAt: 0 };
      let total = await this.#add(window, -size);
      if (total < 0) total = await this.#add(window, Math.min(size, -total));
      return { total, endsAt: window.endsAt };
    });
    await batch.counted;
  }

  /** Ends the window of a client. */
  async resetKey(key: string): Promise<void> {
    // Nobody finds the counter without its window, and it expires by itself.
    await (await this.#opening).store.delete(this.#windowKey(nameOf(key)));
  }

  /** Ends the windows of all clients of this limiter. */
  async resetAll(): Promise<void> {
    this.#checkInit();
    await (await this.#opening).store.delete({ prefix: this.prefix });
  }

  /** A flood from one client takes one write at a time, however many requests it has. */
  #join(queue: string, write: (size: number) => Promise<Count>): Batch {
    const batch: Batch = this.#batches.get(queue) ?? {
      size: 0,
      counted: this.#writes.add(queue, () => {
        this.#batches.delete(queue);
        return write(batch.size);
      }),
    };
    this.#batches.set(queue, batch);
    batch.size += 1;
    return batch;
  }

  async #add({ counterKey, endsAt }: Window, by: number): Promise<number> {
    const { store } = await this.#opening;
    const leftMs = Math.max(0, endsAt - calendarMs());
    return await store.increment(counterKey, by, expiryAfter(leftMs + counterGraceMs));
  }

  async #findWindow(name: string): Promise<Window | undefined> {
    const opened = await this.#opening;
    const entry = await opened.store.entry(this.#windowKey(name));
    const window = entry && this.#windowOf(name, entry, opened);
    // etcd deletes a key late.
    return window && window.endsAt > calendarMs() ? window : undefined;
  }

  async #openWindow(name: string): Promise<Window> {
    const windowMs = this.#checkInit();
    const opened = await this.#opening;
    const { store, codec } = opened;
    const key = this.#windowKey(name);
    let entry = await store.entry(key);
    const found = entry && this.#windowOf(name, entry, opened);
    if (found && found.endsAt > calendarMs()) return found;
    // This ends in the second round at the latest: without a key, a write succeeds or finds one.
    for (;;) {
      const value = jsonToValue(Math.min(Math.ceil(calendarMs() + windowMs), dateMsMax), codec);
      const condition = { ifRevision: entry?.revision ?? 0, ...expiryAfter(windowMs) };
      const { succeeded, revision, entry: other } = await store.set(key, value, condition);
      if (succeeded) return this.#windowOf(name, { value, revision }, opened);
      // Another process has opened it during this call.
      if (other) return this.#windowOf(name, other, opened);
      entry = undefined;
    }
  }

  #windowOf(
    name: string,
    { value, revision }: Pick<StoreEntry, 'value' | 'revision'>,
    { codec }: OpenedStore,
  ): Window {
    const endsAt = valueToJson<number>(value, codec) ?? 0;
    return { endsAt, counterKey: `${this.prefix}hits/${revision}/${name}` };
  }

  #windowKey(name: string): string {
    this.#checkInit();
    return `${this.prefix}window/${name}`;
  }

  /** Returns `windowMs`. */
  #checkInit(): number {
    if (this.#windowMs !== undefined) return this.#windowMs;
    throw invalidOption('windowMs', 'is not known', 'a call of init with a number above 0');
  }
}

/** A `keyGenerator` may return the number of a user, or `undefined` for a missing header. */
function nameOf(key: unknown): string {
  return storableKey(typeof key === 'object' ? checkOption(idObject, 'key', key) : String(key));
}
