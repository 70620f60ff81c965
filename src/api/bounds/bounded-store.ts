/**
 * A store wrapper that adds the same timeout and abort signal to every call, and reports each write
 * to a tracker, which needs to know after a failure whether anything may have been written.
 * Adapters, queues and caches use it, through `bounded-call.ts`, to limit an operation that makes
 * several store calls. It relies only on the store's public methods.
 */
import type { BalsaAtomic, BasicStore, CallOptions, StoreInfo } from '../store.ts';
import { infoOf } from '../write-limits.ts';

interface Writes {
  track<T>(write: Promise<T>): Promise<T>;
}

type Method = (...args: unknown[]) => unknown;

/** The wrapped methods, each with the index of its options argument. */
const reads = { get: 1, getMany: 1, entry: 1, count: 1, entries: 1, keys: 1 };
const writes = { set: 2, setMany: 1, delete: 1, increment: 2, transaction: 1 };
const operations = ['set', 'delete', 'increment', 'move'];

/**
 * Wraps a store. Despite its type, the result has only the methods listed above, plus `atomic` and
 * `info`. Once the signal is aborted, calls fail without sending anything.
 */
export function boundedStore<S extends BasicStore>(
  store: S,
  options: CallOptions,
  call: Writes,
): S {
  return new BoundedStore({ store, options, call }) as unknown as S;
}

interface Parts {
  readonly store: BasicStore;
  readonly options: CallOptions;
  readonly call: Writes;
}

class BoundedStore {
  readonly parts: Parts;

  constructor(parts: Parts) {
    this.parts = parts;
  }

  info(): StoreInfo | undefined {
    return infoOf(this.parts.store);
  }

  atomic(): BoundedAtomic {
    return new BoundedAtomic(this.parts);
  }
}

class BoundedAtomic {
  readonly write: BalsaAtomic;
  /**
   * Whether any write was added. A commit without writes only reads the revision, and is not
   * tracked.
   */
  hasWrites = false;
  readonly #parts: Parts;

  constructor(parts: Parts) {
    this.write = parts.store.atomic() as BalsaAtomic;
    this.#parts = parts;
  }

  check(condition: Parameters<BalsaAtomic['check']>[0]): this {
    this.write.check(condition);
    return this;
  }

  async commit(own?: object): Promise<unknown> {
    const commit = this.write.commit(merged(own, this.#parts));
    return await (this.hasWrites ? this.#parts.call.track(commit) : commit);
  }
}

function merged(own: unknown, { options }: Parts): CallOptions {
  options.signal?.throwIfAborted();
  return own === undefined ? options : { ...own, ...options };
}

function invoke(target: object, name: string, args: unknown[]): unknown {
  return (Reflect.get(target, name) as Method).apply(target, args);
}

for (const [name, at] of Object.entries({ ...reads, ...writes })) {
  const isWrite = name in writes;
  Reflect.set(BoundedStore.prototype, name, function (this: BoundedStore, ...args: unknown[]) {
    if (name === 'increment' && args.length === 1) args.push(1);
    args[at] = merged(args[at], this.parts);
    const result = invoke(this.parts.store, name, args);
    return isWrite ? this.parts.call.track(result as Promise<unknown>) : result;
  });
}

for (const name of operations) {
  Reflect.set(BoundedAtomic.prototype, name, function (this: BoundedAtomic, ...args: unknown[]) {
    invoke(this.write, name, args);
    this.hasWrites = true;
    return this;
  });
}
