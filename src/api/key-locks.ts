/**
 * Key locks: transactions of one client that touch the same keys run one after the other, so that
 * none of them works with values that another one is about to change.
 *
 *     ann   held by T1   T2 and T3 wait
 *     bob   held by T1   T4 waits
 *
 * The locks only save repeats: whatever a transaction has read is checked when it commits. So
 * nobody waits for long, and who would wait in a circle goes on at once. With a lock, the next
 * transaction gets what the last one knows of the key, and need not ask the store. A range is
 * locked under a name that no key has (`transaction-range.ts`).
 */
import type { Clock, Timer } from '../base/time/clock.js';

/** What a client knows of a key: it was so from `since` until `seenAt`, and maybe is still. */
export interface Observation {
  /** Encoded; `undefined` for a key that does not exist. */
  readonly value: Uint8Array | undefined;
  /** The revision of the key, or 0. */
  readonly revision: number;
  readonly since: number;
  readonly seenAt: number;
}

/** `value` is encoded; without one, the key does not exist. */
export function observationOf(
  value: Uint8Array | undefined,
  revision: number,
  seenAt: number,
): Observation {
  // Nobody knows since when a key does not exist.
  return { value, revision, since: value ? revision : seenAt, seenAt };
}

function newest(a: Observation | undefined, b: Observation | undefined): Observation | undefined {
  return (a?.seenAt ?? 0) > (b?.seenAt ?? 0) ? a : b;
}

interface KeyLock {
  readonly key: string;
  holder: KeyLocker;
  readonly waiting: Waiting[];
  /** The newest that any of them knows. */
  observation: Observation | undefined;
  /** Takes the lock from a holder that takes too long. */
  timer: Timer | undefined;
}

interface Waiting {
  readonly locker: KeyLocker;
  readonly go: () => void;
}

/** A transaction holds a key at most this long while others wait for it. */
const holdMsMax = 1_000;

/** The locked keys of one client. */
export class KeyLocks {
  readonly clock: Clock;
  readonly byKey: Map<string, KeyLock> = new Map();
  /** The holder of the locks that are no longer in use. */
  readonly nobody: KeyLocker = new KeyLocker(this);

  constructor(clock: Clock) {
    this.clock = clock;
  }
}

/** Takes and holds the locks of one transaction. */
export class KeyLocker {
  readonly #locks: KeyLocks;
  readonly #held = new Set<string>();
  /** At most one lock, so a circle is found by going from holder to holder. */
  #waitsFor: KeyLock | undefined;
  #wait: Promise<void> | undefined;
  /** What it has told, and what it was told by those whose locks it took over. */
  readonly #told = new Map<string, Observation>();
  #observations: Map<string, Observation> | undefined;
  /** The keys that it has waited for in order to write them. */
  #wanted: Set<string> | undefined;
  isOver = false;

  constructor(locks: KeyLocks) {
    this.#locks = locks;
  }

  /** Waits for the key, and resolves to what is known of it. */
  async take(key: string): Promise<Observation | undefined> {
    for (;;) {
      const lock = this.#locks.byKey.get(key);
      if (lock === undefined) this.takeIfFree(key);
      if (lock === undefined || this.isOver || this.#isInCircle(lock)) break;
      if (this.#waitsFor === undefined) {
        await this.#join(lock);
        break;
      }
      await this.#wait;
    }
    return newest(this.latest(key), this.#observations?.get(key));
  }

  /** As `take`. From now on it keeps its place in the line of the key when others `share` it. */
  async takeToWrite(key: string): Promise<void> {
    this.#wanted ??= new Set();
    this.#wanted.add(key);
    await this.take(key);
  }

  /** Takes the key if nobody holds it. True if so, and if `take` would know nothing of it. */
  takeIfFree(key: string): boolean {
    const { byKey } = this.#locks;
    if (this.isOver || byKey.has(key)) return false;
    byKey.set(key, { key, holder: this, waiting: [], observation: undefined, timer: undefined });
    this.#held.add(key);
    return !this.#observations?.has(key);
  }

  holds(key: string): boolean {
    return this.#locks.byKey.get(key)?.holder === this;
  }

  /** What others have told of the key since then. */
  latest(key: string): Observation | undefined {
    return this.#locks.byKey.get(key)?.observation;
  }

  /** What those have told whose locks it took over, also of other keys. */
  get observations(): Iterable<readonly [key: string, observation: Observation]> {
    return this.#observations ?? [];
  }

  /** Tells the others who wait for the key, or will lock it after this one. */
  tell(key: string, observation: Observation): void {
    this.#told.set(key, observation);
    const lock = this.#locks.byKey.get(key);
    if (lock) lock.observation = newest(lock.observation, observation);
  }

  /**
   * It did not and will not change the key: all who wait to read it may go on together. Writers
   * would only make each other run again, once for each reader among them.
   */
  share(key: string): void {
    const lock = this.#release(key);
    if (lock === undefined) return;
    for (const waiting of lock.waiting.splice(0)) {
      if (waiting.locker.#wanted?.has(key)) lock.waiting.push(waiting);
      else this.#letGo(waiting);
    }
    this.#pass(lock);
  }

  /** Releases all its locks. */
  end(): void {
    this.isOver = true;
    for (const key of this.#held) {
      const lock = this.#release(key);
      if (lock) this.#pass(lock);
    }
    // Who still waits finds out that it is too late.
    for (const waiting of this.#waitsFor?.waiting ?? []) {
      if (waiting.locker === this) this.#letGo(waiting);
    }
  }

  #isInCircle(lock: KeyLock): boolean {
    for (let at: KeyLock | undefined = lock; at; at = at.holder.#waitsFor) {
      if (at.holder === this) return true;
    }
    return false;
  }

  #join(lock: KeyLock): Promise<void> {
    this.#waitsFor = lock;
    this.#wait = new Promise((go) => {
      lock.waiting.push({ locker: this, go });
    });
    this.#limit(lock);
    return this.#wait;
  }

  #letGo({ locker, go }: Waiting): void {
    locker.#waitsFor = undefined;
    locker.#observations ??= new Map();
    for (const [key, observation] of this.#told) locker.#observations.set(key, observation);
    go();
  }

  /** The lock of a key that it holds. It may have lost it, because it took too long. */
  #release(key: string): KeyLock | undefined {
    if (!this.isOver) this.#held.delete(key);
    const lock = this.#locks.byKey.get(key);
    return lock?.holder === this ? lock : undefined;
  }

  #pass(lock: KeyLock): void {
    lock.timer?.[Symbol.dispose]();
    lock.timer = undefined;
    let next = lock.waiting.shift();
    while (next?.locker.isOver) next = lock.waiting.shift();
    if (next === undefined) {
      this.#locks.byKey.delete(lock.key);
      // The former tables of the map keep the lock for a long time (`base/memory/linked-list.ts`).
      lock.holder = this.#locks.nobody;
      lock.observation = undefined;
      return;
    }
    lock.holder = next.locker;
    next.locker.#held.add(lock.key);
    this.#letGo(next);
    if (lock.waiting.length > 0) this.#limit(lock);
  }

  #limit(lock: KeyLock): void {
    const end = (): void => lock.holder.#pass(lock);
    lock.timer ??= this.#locks.clock.setTimer(holdMsMax, end, { keepsAlive: false });
  }
}
