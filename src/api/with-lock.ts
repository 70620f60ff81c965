/**
 * Implements `store.withLock`: acquires a lock, runs a callback, and releases the lock.
 *
 * The callback receives a `LockedStore`, a wrapper that adds the lock to the `lock` option of every
 * write. The store therefore rejects those writes once the lock is lost. The lock is released only
 * after the wrapper's pending writes have settled.
 */
import { tryOrUndefined } from '../base/errors.js';
import { callback, checkOption, copyOptions } from '../base/options/options.js';
import { CallDeadline } from '../base/time/call-deadline.js';
import { cleanUp } from '../base/time/clean-up.js';
import type { Clock } from '../base/time/clock.js';
import { writeOptionNames } from './method-options.js';
import { type MethodName, methodsWhere, methodTable } from './method-table.js';
import { type NestedLocks, notReentrant } from './nested-locks.js';
import type { LeaseOptions, Lock, LockedCode, LockedStore, Store, WriteOptions } from './store.js';

type Method = (...args: unknown[]) => unknown;

const reads = methodsWhere(({ on, effect }) => on === 'keys' && effect === 'read');
const writes = methodsWhere(({ on, effect }) => on === 'keys' && effect === 'write');

/** The context of a `withLock` call. */
interface Scope {
  readonly store: Store;
  /** The clock for timeouts. */
  readonly clock: Clock;
  readonly nested: NestedLocks;
  /** The locks held by enclosing `withLock` calls. */
  readonly locks: readonly Lock[];
}

export async function withLock<T>(
  { store, clock, nested, locks: outer }: Scope,
  { name, code, options }: { name: string; code: LockedCode<T>; options: LeaseOptions | undefined },
): Promise<T> {
  checkOption(callback, 'code', code);
  if (outer.some((lock) => lock.name === name)) throw notReentrant(name);
  const beganMs = clock.nowMs();
  const locking = store.lock(name, options);
  // Copy these now, because the caller may modify `options` during the wait. If reading them
  // throws, `lock` reports the error.
  const limits = tryOrUndefined(() => ({ timeoutMs: options?.timeoutMs, signal: options?.signal }));
  const lock = await locking;
  let endMs = beganMs + (limits?.timeoutMs ?? Infinity);
  const pendingWrites = new Set<Promise<unknown>>();
  const others = [...outer, limits].map((one) => one?.signal);
  // Creating a signal costs more than acquiring the lock, so combine signals only if necessary.
  const end = others.some((signal) => signal !== undefined)
    ? new CallDeadline({
        clock,
        signals: [lock.signal, ...others],
        timeoutMs: undefined,
        late: () => {},
      })
    : undefined;
  const release = async (): Promise<void> => {
    if (pendingWrites.size > 0) await Promise.allSettled(pendingWrites);
    // Ignore a failure: the work is done, and the lock is released as soon as the store is
    // reachable.
    await lock.release().catch(() => undefined);
    end?.[Symbol.dispose]();
  };
  try {
    const locked = lockedStoreOf({ store, clock, nested, locks: [...outer, lock] }, pendingWrites);
    return await nested.hold(lock, () => code(locked, (end ?? lock).signal));
  } catch (error) {
    // Leave no time for the release beyond the grace period of `cleanUp`, so that the error is
    // reported promptly.
    endMs = beganMs;
    throw error;
  } finally {
    await cleanUp(release(), { clock, signal: limits?.signal, timeoutMs: endMs - clock.nowMs() });
  }
}

/**
 * Builds the store that the callback receives. Its writes are kept in `pendingWrites` until they
 * settle.
 */
function lockedStoreOf(scope: Scope, pendingWrites: Set<Promise<unknown>>): LockedStore {
  const { store, locks } = scope;
  /** Calls `write` with the held locks added to its options. */
  const fenced = async (
    write: (options: WriteOptions) => unknown,
    given: unknown,
  ): Promise<unknown> => {
    const options = copyOptions<WriteOptions>(given ?? {}, writeOptionNames);
    const lock = ['lock' in options ? options.lock : [], locks].flat() as Lock[];
    const result = write({ ...options, lock }) as Promise<unknown>;
    pendingWrites.add(result);
    // `result.finally()` would cut the async stack trace short under zone.js (`nesting.ts`).
    try {
      return await result;
    } finally {
      pendingWrites.delete(result);
    }
  };
  const call = (name: MethodName, args: unknown[]): unknown =>
    (store[name] as Method).apply(store, args);
  const locked: Record<string, unknown> = {
    token: locks.at(-1)?.token,
    withLock: (name: string, code: LockedCode<unknown>, options?: LeaseOptions) =>
      withLock(scope, { name, code, options }),
    atomic: () => {
      const write = store.atomic();
      const commit = write.commit.bind(write);
      return Object.assign(write, { commit: (options?: WriteOptions) => fenced(commit, options) });
    },
  };
  for (const name of reads) locked[name] = (...args: unknown[]) => call(name, args);
  for (const name of writes) {
    const at = methodTable[name].args.indexOf('options');
    locked[name] = (...args: unknown[]) => {
      // The options follow the amount of `increment`, so an omitted amount must be spelled out.
      if (name === 'increment' && args.length === 1) args.push(1);
      const before = Array.from({ length: at }, (_, position) => args[position]);
      return fenced((options) => call(name, [...before, options]), args[at]);
    };
  }
  return locked as unknown as LockedStore;
}
