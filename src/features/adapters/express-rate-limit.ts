/**
 * `balsa/express-rate-limit`: keeps the request counts of express-rate-limit in a balsa store.
 *
 * Each client has a fixed window that starts with its first request, and two keys:
 *
 *     WINDOW_MS/window/KEY          the end of the client's window, in ms since 1970
 *     WINDOW_MS/hits/REVISION/KEY   its request count in the window opened at REVISION
 *
 * Processes compete only to open a window, which is a compare-and-set. They count with `increment`,
 * which cannot conflict. Because the counter's key includes the revision, a delayed increment goes
 * to its own window and never to the next one. Concurrent requests from one client are batched into
 * a single write.
 */

import {
  checkOption,
  checkOptions,
  decimal,
  type Option,
  optionError,
} from '../../base/options/options.ts';
import { inMicrotask } from '../../base/runtime/promises.ts';
import { wallClockMs } from '../../base/time/clock.ts';
import type { BasicStore, Call, StoreEntry } from '../../for-features.ts';
import { AdapterCalls } from './adapter-calls.ts';
import { checkFramework } from './framework-version.ts';
import { KeyQueues } from './key-queues.ts';
import {
  bindToCall,
  expiryAfter,
  jsonToValue,
  type OpenedStore,
  prefixOf,
  storableKey,
  valueToJson,
  whenOpen,
} from './namespace.ts';
import { type AdapterOptions, rateLimitOptions } from './options.ts';

export type { AdapterOptions };

/** A client's request count in its current rate-limit window. */
export interface RateLimitHits {
  /** The number of requests that the client has made in the current window. */
  totalHits: number;
  /** The time at which the current window ends and the client's count resets. */
  resetTime: Date;
}

interface Window {
  readonly endsAt: number;
  readonly counterKey: string;
}

/** The result of writing a batch to a counter. */
interface Count {
  readonly total: number;
  readonly endsAt: number;
  /** The number of calls that the write counted. */
  readonly size: number;
}

/** One call in a batch. */
interface BatchedCall {
  readonly call: Call;
  /** The call's position among those that the write counts, starting at 1. */
  position: number;
}

/** The calls for one key that arrived while a write was in flight. They share the next write. */
interface Batch {
  readonly members: BatchedCall[];
  readonly counted: Promise<Count>;
}

/** Writes a batch. `opened` is bound to the timeout of the batch's newest call. */
type BatchWrite = (opened: OpenedStore, members: readonly BatchedCall[]) => Promise<Count>;

/** A counter outlives its window by this long, so that a late increment does not restart at 1. */
const counterGraceMs = 10_000;

/** The latest time that a `Date` can represent. */
const dateMsMax = 8.64e15;

/**
 * Rejects objects that stringify to `[object Object]`, since those clients would share a counter.
 */
const idObject: Option<string> = {
  expected: 'a string, a number, or an object with a custom toString() method',
  accept: (id) => (/^\[object \w+\]$/.test(String(id)) ? undefined : String(id)),
};

const windowOption = decimal({ min: Number.MIN_VALUE });

/**
 * A store for express-rate-limit that keeps request counts in a balsa store.
 *
 * A client's window begins with its first request. Create a separate `RateLimitStore` for each
 * limiter. Limiters with the same `namespace` and `windowMs` share their counts, in all processes.
 *
 * Each client takes two keys in the store. One expires with the client's window, and the other 10
 * seconds later.
 *
 * @example
 * const counts = new RateLimitStore(store, { namespace: 'api', timeoutMs: 1_000 });
 * app.use(rateLimit({ windowMs: 60_000, limit: 100, store: counts }));
 */
export class RateLimitStore {
  /**
   * Tells express-rate-limit whether the request counts are private to this instance. Always false,
   * because the counts are shared with other processes.
   */
  readonly localKeys: boolean = false;
  readonly #opening: Promise<OpenedStore>;
  readonly #writes = new KeyQueues();
  readonly #batches = new Map<string, Batch>();
  readonly #namespacePrefix: string;
  readonly #limit: AdapterCalls;
  #windowMs: number | undefined;

  /**
   * Creates an express-rate-limit store backed by `store`. The adapter never closes `store`. Throws
   * `RAFT_INVALID_OPTION` if an argument is invalid, or without a `namespace`.
   */
  constructor(store: BasicStore | PromiseLike<BasicStore>, options: AdapterOptions) {
    checkFramework('express-rate-limit');
    const { namespace, timeoutMs } = checkOptions(rateLimitOptions, options ?? {});
    this.#limit = new AdapterCalls(timeoutMs);
    this.#namespacePrefix = prefixOf('express-rate-limit', namespace);
    this.#opening = whenOpen(store, 'express-rate-limit');
  }

  /**
   * The prefix of this limiter's keys in the store. express-rate-limit uses it to distinguish
   * limiters.
   */
  get prefix(): string {
    return `${this.#namespacePrefix}${this.#windowMs ?? ''}/`;
  }

  /**
   * Initializes the adapter with the limiter's options. express-rate-limit calls this method.
   *
   * Throws `RAFT_INVALID_OPTION` unless `windowMs` is greater than 0, or if this adapter already
   * serves a limiter with another `windowMs`. Until `init` has succeeded, the other methods reject
   * with the same code.
   */
  init(options: { readonly windowMs: number }): void {
    const windowMs = checkOption(windowOption, 'windowMs', options?.windowMs);
    if (this.#windowMs !== undefined && windowMs !== this.#windowMs) {
      const error = reusedError();
      throwOnNextRead(this, 'resetKey', error);
      throw error;
    }
    this.#windowMs = windowMs;
  }

  /**
   * Reads a client's request count. Resolves to `undefined` if the client has no current rate-limit
   * window.
   */
  async get(key: string): Promise<RateLimitHits | undefined> {
    return await this.#limit.run(async (call) => {
      const opened = bindToCall(call, await this.#opening);
      const window = await this.#findWindow(opened, clientKeyOf(key));
      if (window === undefined) return undefined;
      const total = valueToJson<number>(await opened.store.get(window.counterKey), opened.codec);
      return { totalHits: Math.max(0, total ?? 0), resetTime: new Date(window.endsAt) };
    });
  }

  /**
   * Adds one to a client's request count, and resolves to the new count and its reset time. Starts
   * a new window if the client has none. Concurrent requests get distinct counts.
   */
  async increment(key: string): Promise<RateLimitHits> {
    const name = clientKeyOf(key);
    const { total, endsAt, size, position } = await this.#addToBatch(
      `+${name}`,
      async (opened, members) => {
        const window = await this.#openWindow(opened, name);
        return await countBatch(members, window, (size) => addToCounter(opened, window, size));
      },
    );
    return { totalHits: Math.max(0, total - size) + position, resetTime: new Date(endsAt) };
  }

  /**
   * Subtracts one from a client's request count. Never starts a new window, and never leaves the
   * count below 0.
   */
  async decrement(key: string): Promise<void> {
    const name = clientKeyOf(key);
    await this.#addToBatch(`-${name}`, async (opened, members) => {
      const window = await this.#findWindow(opened, name);
      if (window === undefined) return { total: 0, endsAt: 0, size: 0 };
      return await countBatch(members, window, async (size) => {
        const total = await addToCounter(opened, window, -size);
        return total < 0 ? await addToCounter(opened, window, Math.min(size, -total)) : total;
      });
    });
  }

  /** Resets a client's request count, so that its next request starts a new window. */
  async resetKey(key: string): Promise<void> {
    await this.#limit.run(async (call) => {
      // The counter is unreachable without its window key, and expires automatically.
      await bindToCall(call, await this.#opening).store.delete(this.#windowKey(clientKeyOf(key)));
    });
  }

  /** Resets the counts of all clients of this limiter. */
  async resetAll(): Promise<void> {
    this.#checkInit();
    await this.#limit.run(async (call) => {
      await bindToCall(call, await this.#opening).store.delete({ prefix: this.prefix });
    });
  }

  /**
   * Adds a call to the pending batch for `queue`. A flood of requests from one client therefore has
   * only one write in flight at a time.
   */
  #addToBatch(queue: string, write: BatchWrite): Promise<Count & Pick<BatchedCall, 'position'>> {
    return this.#limit.run(async (call) => {
      const batch: Batch = this.#batches.get(queue) ?? {
        members: [],
        counted: this.#writes.add(queue, async () => {
          this.#batches.delete(queue);
          const newest = batch.members.at(-1) as BatchedCall;
          return await write(bindToCall(newest.call, await this.#opening), batch.members);
        }),
      };
      const member = { call, position: 0 };
      this.#batches.set(queue, batch);
      batch.members.push(member);
      return { ...(await batch.counted), position: member.position };
    });
  }

  async #findWindow(opened: OpenedStore, name: string): Promise<Window | undefined> {
    const entry = await opened.store.entry(this.#windowKey(name));
    const window = entry && this.#windowOf(name, entry, opened);
    // Check the time, because on etcd a key that balsa 0.7.0 or earlier wrote outlives its TTL.
    return window && window.endsAt > wallClockMs() ? window : undefined;
  }

  async #openWindow(opened: OpenedStore, name: string): Promise<Window> {
    const windowMs = this.#checkInit();
    const { store, codec } = opened;
    const key = this.#windowKey(name);
    let entry = await store.entry(key);
    const found = entry && this.#windowOf(name, entry, opened);
    if (found && found.endsAt > wallClockMs()) return found;
    // The loop runs at most twice: a write that expects no key either succeeds or returns the
    // existing one.
    for (;;) {
      const value = jsonToValue(Math.min(Math.ceil(wallClockMs() + windowMs), dateMsMax), codec);
      const condition = { ifRevision: entry?.revision ?? 0, ...expiryAfter(windowMs) };
      const { succeeded, revision, entry: other } = await store.set(key, value, condition);
      if (succeeded) return this.#windowOf(name, { value, revision }, opened);
      // Another process opened the window during this call.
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

  /** Returns `windowMs`, or throws if `init` has not been called. */
  #checkInit(): number {
    if (this.#windowMs !== undefined) return this.#windowMs;
    throw optionError(
      'windowMs',
      'The RateLimitStore is not initialized. ' +
        "Pass it to rateLimit(), or call init() with a 'windowMs' greater than 0.",
    );
  }
}

/**
 * Makes a property throw once, if the current synchronous code reads it. express-rate-limit 8 only
 * logs an error from `init`, and with `passOnStoreError` would then let every request through. It
 * reads `resetKey` next, so throwing there makes `rateLimit()` itself fail.
 */
function throwOnNextRead(object: object, name: string, error: unknown): void {
  const restore = (): boolean => Reflect.deleteProperty(object, name);
  const get = (): never => {
    restore();
    throw error;
  };
  Object.defineProperty(object, name, { configurable: true, get });
  void inMicrotask(restore);
}

function reusedError(): Error {
  return optionError(
    'store',
    "This RateLimitStore already serves a limiter with another 'windowMs'. " +
      'Create a separate RateLimitStore for each limiter.',
  );
}

/** Counts the calls of a batch with one write, skipping those that timed out while waiting. */
async function countBatch(
  members: readonly BatchedCall[],
  { endsAt }: Window,
  write: (size: number) => Promise<number>,
): Promise<Count> {
  const waiting = members.filter(({ call }) => !call.signal?.aborted);
  const total = write(waiting.length);
  for (const [at, member] of waiting.entries()) {
    member.position = at + 1;
    // Track the shared write in each call, so that a timeout reports the right outcome. The newest
    // call already tracks it, because the write goes through its store.
    if (member.call.signal && member !== members.at(-1)) member.call.track(total).catch(() => {});
  }
  return { total: await total, endsAt, size: waiting.length };
}

async function addToCounter({ store }: OpenedStore, window: Window, by: number): Promise<number> {
  const leftMs = Math.max(0, window.endsAt - wallClockMs());
  return await store.increment(window.counterKey, by, expiryAfter(leftMs + counterGraceMs));
}

/**
 * Converts a client's key to a string that can be stored. A `keyGenerator` may return a numeric
 * user id, or `undefined` for a missing header.
 */
function clientKeyOf(key: unknown): string {
  return storableKey(typeof key === 'object' ? checkOption(idObject, 'key', key) : String(key));
}
