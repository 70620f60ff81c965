/**
 * Handles a miss in the cache's `getOrLoad`. Of all callers that miss a key, in all processes, one
 * runs the user's `load` function and the others wait for it, which prevents a cache stampede.
 *
 *     write a load lock at the key ──> load ──> replace the lock with the value, if still there
 *
 * Callers in the same handle (one `openCache` result) share the load's promise, and other handles
 * poll the key. If the store is full, down or slow, the value is loaded without a lock and is not
 * cached.
 *
 * A load that began before an invalidation may return a stale value, which later callers must not
 * get. Anything that would delete or invalidate the entry therefore cancels the load lock (a
 * "claim" in the stored format) too. A caller may use the result of a load only if the caller has
 * seen that load's lock in the store, or if the load began after the call.
 *
 * A result that may depend on a transaction's snapshot or uncommitted writes is _private_: it is
 * neither cached nor shared, and the callers that waited for it try again (`load-context.ts`). If
 * the transaction's commit can make the result valid, the load's lock is _parked_: the lock stays
 * in the store until the transaction ends, for at most `storeWaitMs`, and other callers in this
 * handle do not wait for it.
 */

import assert from 'node:assert';
import type { Value } from '../../../for-features.ts';
import { pause } from '../backoff.ts';
import { copyOf, type Packed } from '../format/payload.ts';
import type { CheckedCache } from '../options.ts';
import type { ReadLog } from '../read-log.ts';
import type { LoadLock, LookupResult, Miss, Reader } from '../reader.ts';
import type { LoadContext } from './load-context.ts';
import {
  type HeldLoadLock,
  type LoadLockParts,
  type LoadLockResult,
  LoadLocks,
  type LoadTarget,
} from './load-locks.ts';
import { StoreWaits } from './store-waits.ts';
import { Timeouts } from './timeouts.ts';

/** One call of `getOrLoad`. */
export interface LoadRequest extends LoadTarget {
  readonly load: (key: string) => Value;
  readonly context: LoadContext;
}

/**
 * The result of a load. `packed` is the serialized value, or `undefined` if there is none to copy
 * or store.
 */
interface Loaded {
  readonly request: LoadRequest;
  readonly value: Value;
  readonly packed: Packed | undefined;
  /** Present if only the caller that ran the load may see its value, or its error. */
  readonly own?: { readonly failure: { readonly reason: unknown } | undefined };
  /** Resolves to whether a private value may be cached after all. */
  readonly validated?: Promise<boolean> | undefined;
}

/** A load that this handle is running under a load lock. */
interface Run {
  /** Settles after the lock has been replaced with the value or released. */
  readonly result: Promise<Loaded>;
  /**
   * 0 for the load that acquired the lock. Additional loads under an existing lock get increasing
   * numbers.
   */
  readonly serial: number;
}

/**
 * The states of a waiting call, named after the loads that it will still wait for. A call only
 * moves down this list.
 *
 *     any-load    a load in any handle
 *     local-load  only a load in this handle, because one elsewhere finished without a value
 *     newer-load  only a load that this handle began after the call, because `loadWaitMs` passed
 *     no-load     none, because `loadWaitMs` passed twice
 */
const states = ['any-load', 'local-load', 'newer-load', 'no-load'] as const;

interface Waiter {
  /** The serial number of the handle's latest run at the time of the call. */
  readonly serial: number;
  state: (typeof states)[number];
  wake: () => void;
}

/**
 * The outcome of polling a load lock:
 *
 * - `filled`: the key now holds a value.
 * - `died`: the lock's lease is gone. Its holder died, which does not suggest that the next load
 *   will fail.
 * - `no value`: the lock disappeared without leaving a value, or the store did not respond.
 * - `running`: the lock was still there after `loadWaitMs`.
 */
type LockOutcome = 'filled' | 'died' | 'no value' | 'running';

export interface LoaderParts extends LoadLockParts {
  readonly readLog: ReadLog;
  readonly reader: Reader;
  readonly options: CheckedCache;
  readonly onError: (error: unknown) => void;
  readonly pack: (value: Value) => Packed | undefined;
}

const pollMs = { min: 2, max: 200, growth: 1.25 } as const;

export class Loader {
  readonly #parts: LoaderParts;
  readonly #storeWaits: StoreWaits;
  readonly #loadWaits: Timeouts;
  readonly #locks: LoadLocks;
  /**
   * The attempts to lock and load, by key. Other callers can join one until its load begins. An
   * attempt resolves to `undefined` if someone else changed the key first.
   */
  readonly #attempts = new Map<string, Promise<Loaded | undefined>>();
  /** For each key, the latest load that is running without a lock. */
  readonly #unlockedLoads = new Map<string, Promise<Loaded>>();
  /** The running loads, by the token of their lock. */
  readonly #runs = new Map<string, Run>();
  readonly #polls = new Map<string, Promise<LockOutcome>>();
  /** The tokens of the parked locks. */
  readonly #parked = new Set<string>();
  #serial = 0;

  constructor(parts: LoaderParts) {
    const { options, writer, onError } = parts;
    this.#parts = parts;
    this.#storeWaits = new StoreWaits(options.storeWaitMs, writer, onError);
    this.#loadWaits = new Timeouts(options.loadWaitMs);
    this.#locks = new LoadLocks(parts);
  }

  /** Looks up a key. Resolves to `undefined` if the store fails or does not respond in time. */
  find(key: string, tags?: readonly string[]): Promise<LookupResult | undefined> {
    return this.#storeWaits.run(() => this.#parts.reader.find(key, this.#parts.space.store, tags));
  }

  /**
   * Resolves to the value for a call that missed, either by loading it or by waiting for another
   * caller's load. `first` is the result of the caller's initial `find`.
   */
  async load(request: LoadRequest, first: LookupResult | undefined): Promise<Value> {
    const waiter: Waiter = { serial: this.#serial, state: 'any-load', wake: () => undefined };
    const onTimeout = (): void => {
      advance(waiter, waiter.state === 'newer-load' ? 'no-load' : 'newer-load');
      if (waiter.state === 'newer-load') wait = this.#loadWaits.begin(onTimeout);
      waiter.wake();
    };
    let wait = this.#loadWaits.begin(onTimeout);
    let isAlone = false;
    try {
      for (let found = first; ; found = await this.find(request.key, request.tags)) {
        if (found?.kind === 'hit') return found.value;
        if (isAlone) return valueFor(request, await this.#callLoad(request));
        if (found?.kind === 'claim' || this.#attempts.has(request.key)) request.context.shareKeys();
        const loaded = await (found?.kind === 'claim'
          ? this.#handleLocked(request, found.claim, waiter)
          : this.#handleMiss(request, found, waiter));
        if (loaded === undefined) continue;
        if (!loaded.own || loaded.request === request) return valueFor(request, loaded);
        // The other load's result was private. If this caller is in a transaction, its result will
        // probably be private too, so it loads independently instead of waiting in turn.
        isAlone = request.context.isInTransaction;
      }
    } finally {
      this.#loadWaits.end(wait);
    }
  }

  /**
   * Handles a key that has no valid value or lock: joins this handle's attempt to load it, or
   * starts one. Resolves to `undefined` if the caller must read the key again.
   */
  #handleMiss(
    request: LoadRequest,
    miss: Miss | undefined,
    waiter: Waiter,
  ): Promise<Loaded | undefined> {
    if (waiter.state === 'no-load') return this.#callLoad(request);
    const shared = this.#attempts.get(request.key);
    if (shared) return waitFor([shared], waiter);
    const attempt = this.#attempt(request, miss);
    this.#attempts.set(request.key, attempt);
    return attempt;
  }

  /**
   * Handles a key that is locked for loading. The caller waits for that load if its state allows,
   * and otherwise starts an additional load under the same lock. The first result fills the key.
   * Resolves to `undefined` if the caller must read the key again.
   */
  async #handleLocked(
    request: LoadRequest,
    lock: LoadLock,
    waiter: Waiter,
  ): Promise<Loaded | undefined> {
    const run = this.#runs.get(lock.token);
    if (run && canWaitFor(run, waiter)) {
      // The caller has seen the lock, so it may use the result even after an invalidation.
      const poll = this.#poll(request.key, lock);
      const filled = poll.then((end) =>
        end === 'filled' ? this.find(request.key, request.tags) : undefined,
      );
      const hit = filled.then((found) =>
        found?.kind === 'hit' ? { request, value: found.value, packed: undefined } : run.result,
      );
      return await waitFor([run.result, hit], waiter);
    }
    if (waiter.state !== 'any-load' || this.#parked.has(lock.token))
      return await this.#run(request, lock);
    const end = await waitFor([this.#poll(request.key, lock)], waiter);
    if (end !== 'died' && end !== 'running' && waiter.state === 'any-load')
      advance(waiter, 'local-load');
    return undefined;
  }

  /**
   * Tries to acquire the lock, then loads the value, without a lock if necessary. `miss` is
   * `undefined` if the store did not respond to the lookup.
   */
  async #attempt(request: LoadRequest, miss: Miss | undefined): Promise<Loaded | undefined> {
    const { key } = request;
    // Without a store response, pause briefly so that all calls that timed out in the same tick
    // share one load.
    const lock = await (miss ? this.#lock(request, miss) : pause(0));
    const running = this.#unlockedLoads.get(key);
    // A full store rejects the lock immediately. Without this wait, each caller would start its own
    // load.
    if (lock === 'none' && running) await this.#storeWaits.until(running);
    assert(
      this.#attempts.delete(key),
      'A pending cache load must still be registered when it starts. ' +
        'This is a bug in balsa. Please report it.',
    );
    if (lock === 'taken') return undefined;
    if (typeof lock === 'object') return await this.#run(request, lock);
    const loading = this.#callLoad(request);
    this.#unlockedLoads.set(key, loading);
    try {
      return await loading;
    } finally {
      if (this.#unlockedLoads.get(key) === loading) this.#unlockedLoads.delete(key);
    }
  }

  /**
   * Tries to acquire the lock. Resolves to `none` if the write fails, and to `undefined` if the
   * store does not respond in time.
   */
  async #lock(request: LoadRequest, miss: Miss): Promise<LoadLockResult | undefined> {
    let failure: 'none' | undefined;
    let acquiring: Promise<LoadLockResult> | undefined;
    const lock = await this.#storeWaits.run((check) => {
      acquiring = this.#locks.acquire(request, miss, check);
      acquiring.catch(() => {
        failure = 'none';
      });
      return acquiring;
    });
    if (lock !== undefined) return lock;
    // The load now begins without a lock. A lock that arrives later cannot prove that the value is
    // fresh, so release it.
    const release = (late: LoadLockResult): unknown =>
      typeof late === 'object' && this.#locks.release(request, late);
    acquiring?.then(release, () => undefined);
    return failure;
  }

  /** Loads the value under a lock, then stores it or releases the lock. */
  #run(request: LoadRequest, lock: HeldLoadLock): Promise<Loaded> {
    const fill = async (): Promise<Loaded> => {
      let loaded: Loaded | undefined;
      try {
        loaded = await this.#callLoad(request);
        return loaded;
      } finally {
        if (loaded?.validated) void this.#park(lock, loaded);
        else await this.#fill(request, lock, loaded?.own ? undefined : loaded?.packed);
        if (this.#runs.get(lock.token) === run) this.#runs.delete(lock.token);
      }
    };
    this.#serial += 1;
    // Only a lock that this load acquired itself has `use`, the reference to its lease.
    const run: Run = { result: fill(), serial: lock.use ? 0 : this.#serial };
    this.#runs.set(lock.token, run);
    return run.result;
  }

  /** Keeps the lock until the transaction has ended, then stores the value if it is valid. */
  async #park(lock: HeldLoadLock, { request, packed, validated }: Loaded): Promise<void> {
    let isValid = false;
    this.#parked.add(lock.token);
    await this.#storeWaits.until(Promise.resolve(validated).then((is) => (isValid = is === true)));
    this.#parked.delete(lock.token);
    // Another caller may be loading under this lock, and needs it to store its value.
    if (!isValid) await this.#runs.get(lock.token)?.result.catch(() => undefined);
    await this.#fill(request, lock, isValid ? packed : undefined);
  }

  async #fill(request: LoadRequest, lock: HeldLoadLock, packed: Packed | undefined): Promise<void> {
    await this.#storeWaits.run(() => this.#locks.fill(request, lock, packed));
  }

  /** Calls the user's `load` function and serializes its result. */
  async #callLoad(request: LoadRequest): Promise<Loaded> {
    const { readLog, pack } = this.#parts;
    readLog.counts.loads += 1;
    const { context, load, key } = request;
    const { value, failure, isPrivate, validated } = await context.run(load, key);
    if (failure && !isPrivate) throw failure.reason;
    const packed = value === undefined ? undefined : pack(value);
    if (!isPrivate) return { request, value, packed };
    return { request, value, packed, own: { failure }, validated };
  }

  /**
   * Polls the key until the lock is gone or `loadWaitMs` passes. Callers share one poll per lock. A
   * watch would not do, because it would miss an invalidated tag or a store that is down.
   */
  #poll(key: string, { token }: LoadLock): Promise<LockOutcome> {
    const poll = async (): Promise<LockOutcome> => {
      const [locks, waits] = [this.#locks, this.#storeWaits];
      const lease = this.#runs.has(token) ? undefined : waits.run(() => locks.leaseAt(key));
      let ms: number = pollMs.min;
      for (let waitedMs = 0; waitedMs < this.#parts.options.loadWaitMs; waitedMs += ms) {
        await pause(ms);
        const found = await this.find(key);
        if (found?.kind === 'hit') return 'filled';
        if (found?.kind !== 'claim' || found.claim.token !== token) {
          const id = found && (await lease);
          return id && (await waits.run(() => locks.isLeaseGone(id))) ? 'died' : 'no value';
        }
        ms = Math.min(pollMs.max, pollMs.growth * ms);
      }
      return 'running';
    };
    return this.#polls.getOrInsertComputed(token, () =>
      poll().finally(() => this.#polls.delete(token)),
    );
  }
}

/** Whether the waiter's state lets it wait for a load that this handle is running. */
function canWaitFor(run: Run, { state, serial }: Waiter): boolean {
  return state === 'newer-load' ? run.serial > serial : state !== 'no-load';
}

function advance(waiter: Waiter, state: Waiter['state']): void {
  assert(
    states.indexOf(state) > states.indexOf(waiter.state),
    'A getOrLoad() call must not return to an earlier stage of waiting. ' +
      'This is a bug in balsa. Please report it.',
  );
  waiter.state = state;
}

/**
 * Returns a caller's own copy of the loaded value, as a hit would. The call that ran the load keeps
 * the original if a copy would be equal to it.
 */
function valueFor(caller: LoadRequest, { request, value, packed, own }: Loaded): Value {
  if (own?.failure) throw own.failure.reason;
  return packed && (request !== caller || !packed.isLossless) ? copyOf(packed) : value;
}

/**
 * Settles like the first of `results` to settle, or resolves to `undefined` when `loadWaitMs`
 * passes.
 */
function waitFor<T>(results: readonly Promise<T>[], waiter: Waiter): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    waiter.wake = () => resolve(undefined);
    for (const result of results) result.then(resolve, reject);
  });
}
