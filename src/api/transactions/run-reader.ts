/**
 * Reads from the store on behalf of one run (attempt) of a transaction's callback.
 *
 * All reads of a run must be consistent with one revision, but that revision is not chosen in
 * advance. Each value that is read (an `Observation`) is known to be valid over an interval of
 * revisions, and the run keeps the intersection of these intervals:
 *
 *     ann        |--------------------|
 *     bob   |-------------|
 *     run        |--------|            the next key is read at the end of this interval
 *
 * A run can thus use a value that the client already has, from a failed commit or from another
 * transaction (`key-locks.ts`), if the value's interval overlaps the run's. It is not known how
 * long a range has been unchanged, so a range read narrows the interval to a single revision.
 */
import { isRaftError } from '../../base/errors.ts';
import type { CheckedCall, ReadCall } from '../call-options.ts';
import { keyBytes } from '../key-range.ts';
import type { Page, PageQuery } from '../operation.ts';
import type { Hold } from '../pages.ts';
import type { Value } from '../store.ts';
import type { KeyLocker, Observation } from './key-locks.ts';
import { fetchKey, type RunEngine, type RunHints, type RunOwner } from './run-engine.ts';

export class RunReader {
  /**
   * Whether all reads are known to be fresh, because they came from the store after the transaction
   * started. False if a value was inherited through a key lock, so that even a read-only run must
   * be validated.
   */
  areReadsFresh = true;
  /** Whether a read failed because the run's revision has been compacted. */
  isOutdated = false;
  readonly #engine: RunEngine;
  readonly #call: CheckedCall;
  readonly #locker: KeyLocker;
  readonly #beganMs: number;
  readonly #hints: RunHints;
  #hold: Hold | undefined;
  /** The interval of revisions, from `#from` through `#to`, at which all reads so far are valid. */
  #from: number;
  #to = Number.POSITIVE_INFINITY;

  constructor({ engine, call, locker, beganMs }: RunOwner, hints: RunHints) {
    this.#engine = engine;
    this.#call = call;
    this.#locker = locker;
    this.#beganMs = beganMs;
    this.#hints = hints;
    this.#from = hints.from;
  }

  /** The revision for the next read, or 0 for the latest. */
  get revision(): number {
    return Number.isFinite(this.#to) ? this.#to : 0;
  }

  /** Keeps the run's revision from being compacted before its later reads, until `release`. */
  hold(): void {
    this.#hold ??= this.#engine.hold(0);
  }

  release(): void {
    this.#hold?.[Symbol.dispose]();
  }

  /**
   * Reads an idempotency record with `read`. A missing record does not narrow the interval, which
   * would be stale after any wait for a key lock. The commit checks that it is still missing.
   */
  async readRecord(read: () => Promise<Value | undefined>): Promise<Value | undefined> {
    const from = this.#from;
    const to = this.#to;
    const record = await read();
    if (record !== undefined || this.#hints.trustsOnlyStore) return record;
    this.#from = from;
    this.#to = to;
    this.areReadsFresh = false;
    return undefined;
  }

  /** The fast path for a read: the key is not locked, and the engine can read it synchronously. */
  observeSync(name: string): Observation | undefined {
    if (this.#hints.observations.has(name) || !this.#locker.takeIfFree(name)) return undefined;
    const observation = this.#engine.observe(name, this.revision, this.#call);
    return observation && this.narrowTo(observation) ? observation : undefined;
  }

  /**
   * The slow path for a read. Waits for the key lock, and then uses an inherited observation if it
   * fits the run's interval, or else reads from the store.
   */
  async observe(name: string): Promise<Observation> {
    const inherited = await this.#locker.take(name);
    const known = this.#hints.observations.get(name);
    if (known && known.seenAt >= (inherited?.seenAt ?? 0) && this.narrowTo(known)) return known;
    if (inherited && !this.#hints.trustsOnlyStore && this.narrowTo(inherited)) {
      this.areReadsFresh = false;
      return inherited;
    }
    for (;;) {
      const revision = this.revision;
      const seen = this.#engine.observe(name, revision, this.#call);
      const observation = seen ?? (await this.#fetch(keyBytes(name, this.#engine), revision));
      // If a concurrent read has narrowed the interval, this result may be too new. Then read
      // again.
      if (this.narrowTo(observation)) return observation;
    }
  }

  /** If an observation overlaps the run's interval, narrows the interval and returns true. */
  narrowTo({ since, seenAt }: Pick<Observation, 'since' | 'seenAt'>): boolean {
    if (since > this.#to || seenAt < this.#from) return false;
    this.#from = Math.max(this.#from, since);
    this.#to = Math.min(this.#to, seenAt);
    return true;
  }

  async #fetch(key: Uint8Array, revision: number): Promise<Observation> {
    return await fetchKey((query, call) => this.readPage(query, call), key, revision, this.#call);
  }

  async readPage(query: PageQuery, call: ReadCall): Promise<Page> {
    try {
      return await this.#engine.readPage(query, { ...call, beganMs: this.#beganMs } as ReadCall);
    } catch (error) {
      if (isRaftError(error, 'RAFT_COMPACTED')) this.isOutdated = true;
      throw error;
    }
  }
}
