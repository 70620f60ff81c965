/**
 * Implements `store.withLock`: acquires a lock, runs a callback, and releases the lock.
 *
 * The callback's writes carry the lock in their `lock` option, so the store rejects them once the
 * lock is lost. For a write on the store, the call context adds it (`call-context.ts`). The callback
 * also receives a `LockedStore`, which adds it in any context. The lock is released only after those
 * writes have settled.
 */
import { tryOrUndefined } from '../base/errors.ts';
import { callback, checkOption, copyOptions, optionError } from '../base/options/options.ts';
import { currentScope, Scope } from '../base/runtime/scope.ts';
import { CallDeadline } from '../base/time/call-deadline.ts';
import { cleanUp } from '../base/time/clean-up.ts';
import type { Clock } from '../base/time/clock.ts';
import { type HeldLock, locksOn, refuseInTransaction, whileHeld } from './call-context.ts';
import { writeOptionNames } from './method-options.ts';
import { type MethodName, methodsWhere, methodTable } from './method-table.ts';
import type { LeaseOptions, Lock, LockedCode, LockedStore, Store, WriteOptions } from './store.ts';

type Method = (...args: unknown[]) => unknown;

const reads = methodsWhere(({ on, effect }) => on === 'keys' && effect === 'read');
const writes = methodsWhere(({ on, effect }) => on === 'keys' && effect === 'write');

/** The store on which `withLock` is called. */
interface Owner {
  readonly store: Store;
  readonly client: object;
  /** The clock for timeouts. */
  readonly clock: Clock;
  /** For a `LockedStore`, its locks. */
  readonly held: readonly HeldLock[];
}

export async function withLock<T>(
  owner: Owner,
  { name, code, options }: { name: string; code: LockedCode<T>; options: LeaseOptions | undefined },
): Promise<T> {
  checkOption(callback, 'code', code);
  const { store, client, clock, held: outer } = owner;
  refuseInTransaction(client, 'store.withLock', 'Run the transaction inside withLock()');
  refuseHeld(outer, name);
  const beganMs = clock.nowMs();
  const locking = store.lock(name, options);
  // Copy these now, because the caller may modify `options` during the wait. If reading them
  // throws, `lock` reports the error.
  const limits = tryOrUndefined(() => ({ timeoutMs: options?.timeoutMs, signal: options?.signal }));
  const lock = await locking;
  let endMs = beganMs + (limits?.timeoutMs ?? Infinity);
  const held: HeldLock = { kind: 'lock', client, lock, writes: new Set() };
  const scope = new Scope(held, currentScope());
  const others = [...outer.map((one) => one.lock.signal), limits?.signal];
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
    // Pass an array, because the `allSettled` of zone.js treats a set as empty.
    if (held.writes.size > 0) await Promise.allSettled([...held.writes]);
    // Ignore a failure: the work is done, and the lock is released as soon as the store is
    // reachable.
    await lock.release().catch(() => undefined);
    end?.[Symbol.dispose]();
  };
  try {
    const locked = lockedStoreOf({ ...owner, held: [...outer, held] });
    return await scope.run((signal) => code(locked, signal), (end ?? lock).signal);
  } catch (error) {
    // Leave no time for the release beyond the grace period of `cleanUp`, so that the error is
    // reported promptly.
    endMs = beganMs;
    throw error;
  } finally {
    scope.end();
    await cleanUp(release(), { clock, signal: limits?.signal, timeoutMs: endMs - clock.nowMs() });
  }
}

/** Throws if the lock is among those that the caller holds, because it would wait for itself. */
export function refuseHeld(held: readonly HeldLock[], name: string): void {
  if (!held.some(({ lock }) => lock.name === name)) return;
  throw optionError(
    'name',
    `The lock '${name}' is already held by an enclosing withLock() call. Locks are not ` +
      'reentrant, so acquire it only in the outer call. For background work that should get the ' +
      'lock afterwards, write outside(() => store.withLock(…)), and do not await it.',
  );
}

/** Builds the store that the callback receives. */
function lockedStoreOf(owner: Owner): LockedStore {
  const { store, client } = owner;
  /** Calls `write` with the held locks added to its options. */
  const fenced = async (
    write: (options: WriteOptions) => unknown,
    given: unknown,
  ): Promise<unknown> => {
    const options = copyOptions<WriteOptions>(given ?? {}, writeOptionNames);
    const held = [...new Set([...locksOn(client), ...owner.held])];
    const lock = ['lock' in options ? options.lock : [], held.map((one) => one.lock)].flat();
    return await whileHeld(held, write({ ...options, lock: lock as Lock[] }) as Promise<unknown>);
  };
  const call = (name: MethodName, args: unknown[]): unknown =>
    (store[name] as Method).apply(store, args);
  const locked: Record<string, unknown> = {
    token: owner.held.at(-1)?.lock.token,
    withLock: (name: string, code: LockedCode<unknown>, options?: LeaseOptions) =>
      withLock(owner, { name, code, options }),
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
