/**
 * Detects the deadlock that occurs when a `withLock` callback awaits a `lock` or `withLock` call
 * for the same lock, and rejects the inner call. A call that the callback only starts in the
 * background is allowed, and gets the lock after the callback has finished.
 */
import { optionError } from '../base/options/options.js';
import { type Clock, sleep } from '../base/time/clock.js';
import type { Activity } from './activity.js';
import { awaiting } from './nesting.js';
import type { OutsideCalls } from './outside-calls.js';
import type { Lock } from './store.js';

interface Use {
  /** The number of callbacks that are running under the lock, and of calls that are being checked. */
  count: number;
  /** The number of callbacks that have finished. */
  finished: number;
}

/** The locks that are in use in this thread, by the id of the store and the name of the lock. */
const uses = new Map<string, Use>();

/** How soon a waiting call is checked again, in case the callback awaits it only later. */
const recheckMs = { min: 50, max: 1_000 } as const;

let unnamedStores = 0;

export class NestedLocks {
  readonly #storeId: string;
  readonly #clock: Clock;
  readonly #outside: OutsideCalls;

  /** `storeId` is the same for all clients of one store, if the engine can tell. */
  constructor(storeId: string | undefined, clock: Clock, outside: OutsideCalls) {
    this.#outside = outside;
    this.#storeId = storeId ?? `client ${unnamedStores++}`;
    this.#clock = clock;
  }

  /** Runs the callback of a `withLock`. */
  async hold<T>(lock: Lock, code: () => Promise<T> | T): Promise<T> {
    const id = this.#idOf(lock.name);
    const use = enter(id);
    try {
      return await this.#outside.runLocked(lock, id, code);
    } finally {
      use.finished += 1;
      leave(id, use);
    }
  }

  /** Calls `acquire`, unless the caller runs under the same lock and would therefore deadlock. */
  acquire(name: string, acquire: () => Promise<Lock>): Promise<Lock> {
    const isInUse = uses.size > 0 && typeof name === 'string' && uses.has(this.#idOf(name));
    return isInUse ? this.#acquireChecked(name, acquire) : acquire();
  }

  async #acquireChecked(name: string, acquire: () => Promise<Lock>): Promise<Lock> {
    const id = this.#idOf(name);
    const isHolder = (one: Activity): boolean =>
      one.kind === 'lock' && one.id === id && !one.lock.signal.aborted;
    // Calls that arrive during the check are checked too, and therefore keep their order.
    const use = enter(id);
    const { finished } = use;
    const activities = await awaiting();
    leave(id, use);
    if (activities.some(isHolder)) throw notReentrant(name);
    const acquiring = acquire();
    const until = acquiring.catch(() => undefined);
    const mayBeEnclosed = (): boolean => use.finished === finished && use.count > 0;
    for (let ms: number = recheckMs.min; mayBeEnclosed(); ms = Math.min(recheckMs.max, 2 * ms)) {
      if (await sleep(this.#clock, ms, { until })) break;
      if (!mayBeEnclosed() || !(await awaiting()).some(isHolder)) continue;
      acquiring.then((lock) => lock.release()).catch(() => undefined);
      throw notReentrant(name);
    }
    return await acquiring;
  }

  #idOf(name: string): string {
    return `${this.#storeId}\0${name}`;
  }
}

function enter(id: string): Use {
  const use = uses.get(id) ?? { count: 0, finished: 0 };
  uses.set(id, use);
  use.count += 1;
  return use;
}

function leave(id: string, use: Use): void {
  use.count -= 1;
  if (use.count === 0) uses.delete(id);
}

export function notReentrant(name: string): Error {
  return optionError(
    'name',
    `The lock '${name}' is already held by an enclosing withLock() call. Locks are not ` +
      'reentrant, so acquiring it again would wait forever. Acquire it only in the outer call.',
  );
}
