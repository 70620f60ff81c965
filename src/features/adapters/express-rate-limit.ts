/**
 * `balsa/express-rate-limit`: counts the requests for express-rate-limit in a store.
 *
 *     WINDOW_MS/window/KEY          when the window of a client ends, in ms since 1970
 *     WINDOW_MS/hits/REVISION/KEY   its requests in the window that this revision has opened
 *
 * Processes compete only to open a window. They count with `increment`, which cannot conflict. A
 * count that comes late goes to its own window, and never to the next one.
 */
import type { Call } from '../../api/bounds/bounded-call.js';
import { CallLimit } from '../../api/bounds/call-limit.js';
import type { Store, StoreEntry } from '../../api/store.js';
import {
  checkOption,
  checkOptions,
  decimal,
  invalidOption,
  type Option,
} from '../../base/options/options.js';
import { wallClockMs } from '../../base/time/clock.js';
import { checkFramework } from './framework-version.js';
import { KeyQueues } from './key-queues.js';
import {
  boundTo,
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
  /** How many calls it has counted. */
  readonly size: number;
}

/** A call in a batch. */
interface Member {
  readonly call: Call;
  /** Among the calls that the write counts, from 1. */
  place: number;
}

/** Calls for one key that have come while a write was under way. They share the next write. */
interface Batch {
  readonly members: Member[];
  readonly counted: Promise<Count>;
}

/** Writes a batch. `opened` has the time limit of its newest call. */
type BatchWrite = (opened: OpenedStore, members: readonly Member[]) => Promise<Count>;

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
 * const counts = new RateLimitStore(store, { timeoutMs: 1_000 });
 * app.use(rateLimit({ windowMs: 60_000, limit: 100, store: counts }));
 */
export class RateLimitStore {
  /** False, because other processes see the same counters. */
  readonly localKeys: boolean = false;
  readonly #opening: Promise<OpenedStore>;
  readonly #writes = new KeyQueues();
  readonly #batches = new Map<string, Batch>();
  readonly #namespacePrefix: string;
  readonly #limit: CallLimit;
  #windowMs: number | undefined;

  /** Uses a store, and never closes it. Throws `RAFT_INVALID_OPTION`. */
  constructor(store: Store | PromiseLike<Store>, options: AdapterOptions = {}) {
    checkFramework('express-rate-limit');
    const { namespace, timeoutMs } = checkOptions(adapterOptions, options);
    this.#limit = new CallLimit(timeoutMs);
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
    return await this.#limit.run(async (call) => {
      const opened = boundTo(call, await this.#opening);
      const window = await this.#findWindow(opened, nameOf(key));
      if (window === undefined) return undefined;
      const total = valueToJson<number>(await opened.store.get(window.counterKey), opened.codec);
      return { totalHits: Math.max(0, total ?? 0), resetTime: new Date(window.endsAt) };
    });
  }

  /** Counts a request, and opens a window if there is none. Each request gets its own number. */
  async increment(key: string): Promise<RateLimitHits> {
    const name = nameOf(key);
    const { total, endsAt, size, place } = await this.#join(`+${name}`, async (opened, members) => {
      const window = await this.#openWindow(opened, name);
      return await count(members, window, (size) => add(opened, window, size));
    });
    return { totalHits: Math.max(0, total - size) + place, resetTime: new Date(endsAt) };
  }

  /** Takes a request back. It opens no window, and leaves no count below 0. */
  async decrement(key: string): Promise<void> {
    const name = nameOf(key);
    await this.#join(`-${name}`, async (opened, members) => {
      const window = await this.#findWindow(opened, name);
      if (window === undefined) return { total: 0, endsAt: 0, size: 0 };
      return await count(members, window, async (size) => {
        const total = await add(opened, window, -size);
        return total < 0 ? await add(opened, window, Math.min(size, -total)) : total;
      });
    });
  }

  /** Ends the window of a client. */
  async resetKey(key: string): Promise<void> {
    await this.#limit.run(async (call) => {
      // Nobody finds the counter without its window, and it expires by itself.
      await boundTo(call, await this.#opening).store.delete(this.#windowKey(nameOf(key)));
    });
  }

  /** Ends the windows of all clients of this limiter. */
  async resetAll(): Promise<void> {
    this.#checkInit();
    await this.#limit.run(async (call) => {
      await boundTo(call, await this.#opening).store.delete({ prefix: this.prefix });
    });
  }

  /** A flood from one client takes one write at a time, however many requests it has. */
  #join(queue: string, write: BatchWrite): Promise<Count & Pick<Member, 'place'>> {
    return this.#limit.run(async (call) => {
      const batch: Batch = this.#batches.get(queue) ?? {
        members: [],
        counted: this.#writes.add(queue, async () => {
          this.#batches.delete(queue);
          const newest = batch.members.at(-1) as Member;
          return await write(boundTo(newest.call, await this.#opening), batch.members);
        }),
      };
      const member = { call, place: 0 };
      this.#batches.set(queue, batch);
      batch.members.push(member);
      return { ...(await batch.counted), place: member.place };
    });
  }

  async #findWindow(opened: OpenedStore, name: string): Promise<Window | undefined> {
    const entry = await opened.store.entry(this.#windowKey(name));
    const window = entry && this.#windowOf(name, entry, opened);
    // etcd deletes a key late.
    return window && window.endsAt > wallClockMs() ? window : undefined;
  }

  async #openWindow(opened: OpenedStore, name: string): Promise<Window> {
    const windowMs = this.#checkInit();
    const { store, codec } = opened;
    const key = this.#windowKey(name);
    let entry = await store.entry(key);
    const found = entry && this.#windowOf(name, entry, opened);
    if (found && found.endsAt > wallClockMs()) return found;
    // This ends in the second round at the latest: without a key, a write succeeds or finds one.
    for (;;) {
      const value = jsonToValue(Math.min(Math.ceil(wallClockMs() + windowMs), dateMsMax), codec);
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

/** Counts the calls of a batch, apart from those that have timed out while they waited. */
async function count(
  members: readonly Member[],
  { endsAt }: Window,
  write: (size: number) => Promise<number>,
): Promise<Count> {
  const waiting = members.filter(({ call }) => !call.signal?.aborted);
  const total = write(waiting.length);
  for (const [at, member] of waiting.entries()) {
    member.place = at + 1;
    // The store of the newest call counts the write by itself.
    if (member.call.signal && member !== members.at(-1)) member.call.track(total).catch(() => {});
  }
  return { total: await total, endsAt, size: waiting.length };
}

async function add({ store }: OpenedStore, window: Window, by: number): Promise<number> {
  const leftMs = Math.max(0, window.endsAt - wallClockMs());
  return await store.increment(window.counterKey, by, expiryAfter(leftMs + counterGraceMs));
}

/** A `keyGenerator` may return the number of a user, or `undefined` for a missing header. */
function nameOf(key: unknown): string {
  return storableKey(typeof key === 'object' ? checkOption(idObject, 'key', key) : String(key));
}
