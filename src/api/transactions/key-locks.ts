/**
 * In-memory key locks that make one client's transactions on the same keys run one after another,
 * so that none works with values that another is about to change. They are unrelated to
 * `store.lock`.
 *
 *     ann   held by T1   T2 and T3 wait
 *     bob   held by T1   T4 waits
 *
 * The locks only avoid retries. Correctness comes from the commit, which checks everything that the
 * transaction read. A lock can therefore be taken from a slow holder, and a transaction whose wait
 * would deadlock simply continues without the lock.
 *
 * A lock also passes on what its holder knows about the key (an `Observation`), so the next
 * transaction does not have to read it from the store. A range is locked under a name that cannot
 * be a key (`range.ts`).
 */
import type { Clock, Timer } from '../../base/time/clock.ts';

/**
 * The state of a key, known to be valid from revision `since` through revision `seenAt`. It may
 * still be current.
 */
export interface Observation {
  /** The encoded value, or `undefined` if the key does not exist. */
  readonly value: Uint8Array | undefined;
  /** The revision of the key, or 0 if it does not exist. */
  readonly revision: number;
  readonly since: number;
  readonly seenAt: number;
}

/**
 * Creates the observation of a key that was read at revision `seenAt`. `value` is encoded, or
 * `undefined` if the key does not exist.
 */
export function observationOf(
  value: Uint8Array | undefined,
  revision: number,
  seenAt: number,
): Observation {
  // There is no way to know how long a key has been absent.
  return { value, revision, since: value ? revision : seenAt, seenAt };
}

function newest(a: Observation | undefined, b: Observation | undefined): Observation | undefined {
  return (a?.seenAt ?? 0) > (b?.seenAt ?? 0) ? a : b;
}

interface KeyLock {
  readonly key: string;
  holder: KeyLocker;
  readonly waiting: Waiting[];
  /** The newest observation of the key that any transaction has published. */
  observation: Observation | undefined;
  /** Takes the lock away from a holder that keeps it too long. */
  timer: Timer | undefined;
}

interface Waiting {
  readonly locker: KeyLocker;
  readonly go: () => void;
}

/** A transaction holds a key at most this long while others wait for it. */
export const holdMsMax = 1_000;

/** The table of locked keys, shared by all transactions of one client. */
export class KeyLocks {
  readonly clock: Clock;
  readonly byKey: Map<string, KeyLock> = new Map();
  /** The number of transactions that are waiting for a lock. */
  waiters = 0;
  /** The placeholder holder of locks that are no longer in use. */
  readonly nobody: KeyLocker = new KeyLocker(this);

  constructor(clock: Clock) {
    this.clock = clock;
  }
}

/** Acquires and holds the key locks of one transaction. */
export class KeyLocker {
  readonly #locks: KeyLocks;
  readonly #held = new Set<string>();
  /**
   * The lock that this transaction is waiting for. There is at most one, so a deadlock can be
   * detected by following the chain of holders.
   */
  #waitsFor: KeyLock | undefined;
  #wait: Promise<void> | undefined;
  /**
   * The observations that this transaction has published while others were waiting. They are copied
   * into `#inherited` of each waiter that it wakes.
   */
  #published: Map<string, Observation> | undefined;
  #inherited: Map<string, Observation> | undefined;
  /** The keys that this transaction has requested in order to write them. */
  #keysToWrite: Set<string> | undefined;
  isFinished = false;

  constructor(locks: KeyLocks) {
    this.#locks = locks;
  }

  /**
   * Waits for the key's lock, and resolves to the newest known observation of the key, if any. The
   * caller may resume without the lock: if waiting would deadlock, or if the holder calls `share`.
   */
  async take(key: string): Promise<Observation | undefined> {
    for (;;) {
      const lock = this.#locks.byKey.get(key);
      if (lock === undefined) this.takeIfFree(key);
      if (lock === undefined || this.isFinished || this.#wouldDeadlock(lock)) break;
      if (this.#waitsFor === undefined) {
        await this.#join(lock);
        break;
      }
      await this.#wait;
    }
    return newest(this.latest(key), this.#inherited?.get(key));
  }

  /**
   * Like `take`, but from now on this transaction stays in the key's wait queue when a holder calls
   * `share`.
   */
  async takeToWrite(key: string): Promise<void> {
    this.#keysToWrite ??= new Set();
    this.#keysToWrite.add(key);
    await this.take(key);
  }

  /**
   * Takes the key's lock if it is free. Returns true if it was, and if there is no inherited
   * observation that `take` would have returned.
   */
  takeIfFree(key: string): boolean {
    const { byKey } = this.#locks;
    if (this.isFinished || byKey.has(key)) return false;
    byKey.set(key, { key, holder: this, waiting: [], observation: undefined, timer: undefined });
    this.#held.add(key);
    return !this.#inherited?.has(key);
  }

  /** Whether another transaction is waiting for a key that this one holds. */
  get hasWaiters(): boolean {
    const { byKey } = this.#locks;
    return this.#held.values().some((key) => (byKey.get(key)?.waiting.length ?? 0) > 0);
  }

  holds(key: string): boolean {
    return this.#locks.byKey.get(key)?.holder === this;
  }

  /** Returns the newest observation published for the key while it has been locked. */
  latest(key: string): Observation | undefined {
    return this.#locks.byKey.get(key)?.observation;
  }

  /**
   * The observations inherited from the transactions that this one waited for, including those of
   * other keys.
   */
  get observations(): Iterable<readonly [key: string, observation: Observation]> {
    return this.#inherited ?? [];
  }

  /** Publishes an observation to the transactions that are waiting for the key or lock it next. */
  publish(key: string, observation: Observation): void {
    if (this.#locks.waiters > 0) this.#published ??= new Map();
    this.#published?.set(key, observation);
    const lock = this.#locks.byKey.get(key);
    if (lock) lock.observation = newest(lock.observation, observation);
  }

  /**
   * Releases a key that this transaction only read, and wakes all waiting readers together. Waiting
   * writers still get the lock one at a time, because they would otherwise only force each other to
   * retry, once for each of them that read the key.
   */
  share(key: string): void {
    const lock = this.#release(key);
    if (lock === undefined) return;
    for (const waiting of lock.waiting.splice(0)) {
      if (waiting.locker.#keysToWrite?.has(key)) lock.waiting.push(waiting);
      else this.#wake(waiting);
    }
    this.#passToNext(lock);
  }

  /** Like `share`, for every lock that this transaction holds. */
  shareAll(): void {
    for (const key of [...this.#held]) this.share(key);
  }

  /** Releases all locks of this transaction. */
  end(): void {
    this.isFinished = true;
    for (const key of this.#held) {
      const lock = this.#release(key);
      if (lock) this.#passToNext(lock);
    }
    // If this transaction is still waiting for a lock, wake it so that it sees that it has
    // finished.
    for (const waiting of this.#waitsFor?.waiting ?? []) {
      if (waiting.locker === this) this.#wake(waiting);
    }
  }

  #wouldDeadlock(lock: KeyLock): boolean {
    for (let at: KeyLock | undefined = lock; at; at = at.holder.#waitsFor) {
      if (at.holder === this) return true;
    }
    return false;
  }

  #join(lock: KeyLock): Promise<void> {
    this.#waitsFor = lock;
    this.#locks.waiters += 1;
    this.#wait = new Promise((go) => {
      lock.waiting.push({ locker: this, go });
    });
    this.#startHoldTimer(lock);
    return this.#wait;
  }

  #wake({ locker, go }: Waiting): void {
    if (locker.#waitsFor) this.#locks.waiters -= 1;
    locker.#waitsFor = undefined;
    locker.#inherited ??= new Map();
    for (const [key, observation] of this.#published ?? []) locker.#inherited.set(key, observation);
    go();
  }

  /**
   * Returns the key's lock if this transaction still holds it, for the caller to pass on. The lock
   * may have been taken away after `holdMsMax`.
   */
  #release(key: string): KeyLock | undefined {
    if (!this.isFinished) this.#held.delete(key);
    const lock = this.#locks.byKey.get(key);
    return lock?.holder === this ? lock : undefined;
  }

  /** Gives the lock to the next waiter, or deletes it if there is none. */
  #passToNext(lock: KeyLock): void {
    lock.timer?.[Symbol.dispose]();
    lock.timer = undefined;
    let next = lock.waiting.shift();
    while (next?.locker.isFinished) next = lock.waiting.shift();
    if (next === undefined) {
      this.#locks.byKey.delete(lock.key);
      // Clear the references, because V8's discarded hash tables can keep the lock object alive for
      // a long time (see `base/memory/linked-list.ts`).
      lock.holder = this.#locks.nobody;
      lock.observation = undefined;
      return;
    }
    lock.holder = next.locker;
    next.locker.#held.add(lock.key);
    this.#wake(next);
    if (lock.waiting.length > 0) this.#startHoldTimer(lock);
  }

  #startHoldTimer(lock: KeyLock): void {
    const end = (): void => lock.holder.#passToNext(lock);
    lock.timer ??= this.#locks.clock.setTimer(holdMsMax, end, { keepsAlive: false });
  }
}
