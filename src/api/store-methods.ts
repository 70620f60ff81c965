/**
 * The abstract base class of both store engines: the client of balsa's own cluster (`src/client/`)
 * and the etcd client (`src/etcd/`). It implements most of `Store` on top of two primitives
 * that the engine provides, `readPage` and `write`:
 *
 *     readPage         has, ttl, entry, getMany, entries, keys, count
 *     write            all key writes (`writes/`)
 *     readPage, write  transaction
 *
 * An engine may override any of these methods with a faster version. One client can have several
 * handles, which are instances of this class that share their state but are closed separately.
 */

import { type ErrorCode, isRaftError } from '../base/errors.ts';
import { anyList, checkOption, copyOptions } from '../base/options/options.ts';
import { storeClasses } from '../base/runtime/simulated.ts';
import { cleanUp } from '../base/time/clean-up.ts';
import type { Clock } from '../base/time/clock.ts';
import { AtomicWrite } from './atomic.ts';
import { locksOn, refuseInTransaction } from './call-context.ts';
import {
  type CheckedCall,
  type CheckedLease,
  type CheckedRead,
  type ReadCall,
  remainderOf,
} from './call-options.ts';
import { type Common, commonOf, type EngineOptions } from './client-state.ts';
import { hooksOf, withHooks } from './hooks.ts';
import { fieldsOfRange, keyBytes, spanOfKey, spanOfRange } from './key-range.ts';
import type { KeySpan, Page, PageQuery } from './operation.ts';
import { type Hold, oneEntry, pagesOf } from './pages.ts';
import type * as api from './store.ts';
import type {
  BalsaAtomic,
  Key,
  KeyRange,
  LockedCode,
  Store,
  StoreInfo,
  Transaction,
  Value,
  Watch,
} from './store.ts';
import { deferError, orRejected } from './store-errors.ts';
import { Deadlines } from './transactions/deadlines.ts';
import type { Observation } from './transactions/key-locks.ts';
import { runTransaction, type TransactionEngine } from './transactions/transaction.ts';
import { visibleReader } from './visible-ranges.ts';
import { refuseHeld, withLock } from './with-lock.ts';
import type { CalledWrite } from './writes/called-write.ts';
import { KeyWrites } from './writes/key-writes.ts';
import type { Outcome } from './writes/write.ts';

/**
 * How long disposing of a lease or lock may wait if the store has `retry`. The disposer cannot know
 * whether it is delaying an error from its scope, so it must not wait indefinitely.
 */
const disposalMsMax = 5_000;

/** The read options that a range may contain in addition to its prefix and bounds. */
const readFields: readonly string[] = ['limit', 'reverse', 'revision'];

export abstract class StoreMethods implements Store {
  /** The engine's options, and the state shared by all handles of the client. */
  protected readonly common: Common;
  /**
   * Aborted by the engine when it closes, with `RAFT_STOPPED` as the reason. This cancels
   * transactions and lock calls that are waiting for something other than a response from the
   * engine.
   */
  protected readonly closing: AbortController = new AbortController();
  readonly #keyWrites: KeyWrites;
  readonly #engine: TransactionEngine;

  /**
   * Creates a new client from an engine's options, or another handle that shares the state of an
   * existing one.
   */
  constructor(origin: EngineOptions | StoreMethods) {
    this.common = 'common' in origin ? origin.common : commonOf(origin);
    storeClasses().add(new.target.prototype);
    this.#keyWrites = new KeyWrites({ ...this.common, write: (write) => this.write(write) });
    this.#engine = {
      ...this.common,
      closing: this.closing.signal,
      readPage: visibleReader(
        (query, call) => this.readPage(query, call),
        (revision) => this.hold(revision),
      ),
      deadlines: new Deadlines(this.#limitClock, this.closing.signal),
      observe: (key, revision, call) => this.observe(key, revision, call),
      hold: (revision) => this.hold(revision),
      write: (operations, call) => orRejected(() => this.#keyWrites.commit(operations, call)),
    };
  }

  abstract get<T = Value>(key: Key, options?: api.ReadOptions): Promise<T | undefined>;
  abstract peek<T = Value>(key: Key): T | undefined;
  abstract watch<T = Value>(target: Key | KeyRange, options?: api.WatchOptions): Watch<T>;
  abstract locks(options?: api.CallOptions): Promise<api.LockInfo[]>;
  abstract breakLock(name: string, options?: api.BreakLockOptions): Promise<boolean>;
  abstract compact(revision: number, options?: api.CallOptions): Promise<void>;
  abstract close(): Promise<void>;

  /** Reads one page of a range. The call's options have already been validated. */
  protected abstract readPage(query: PageQuery, call: ReadCall): Promise<Page>;

  /**
   * Applies all operations of a write in one revision, or none if a guard fails. With no operations,
   * it resolves to the store's current revision. The call's options have already been validated.
   *
   * Writes to the same key must take effect in the order of the calls to this method. It may throw
   * instead of rejecting.
   */
  protected abstract write(write: CalledWrite): Promise<Outcome>;

  protected abstract openLease(call: CheckedLease): Promise<api.Lease>;

  /**
   * Acquires a lock. If `hasLimit` is true, the call's timeout covers the whole wait. Otherwise it
   * applies only to each request.
   */
  protected abstract takeLock(
    name: string,
    call: CheckedLease,
    hasLimit: boolean,
  ): Promise<api.Lock>;

  /**
   * Resolves to the time in ms until a lease or a key's TTL expires, or 0 if it already has. A TTL
   * is also identified by a lease id.
   */
  protected abstract timeLeft(leaseId: api.LeaseId, call: ReadCall): Promise<number>;

  /** Keeps a revision (0 for the latest) from being compacted, if the engine supports that. */
  protected hold(_revision: number): Hold | undefined {
    return undefined;
  }

  /** Reads a key synchronously for a transaction. Returns `undefined` if the engine cannot. */
  protected observe(_key: Key, _revision: number, _call: CheckedCall): Observation | undefined {
    return undefined;
  }

  /** Refuses a call inside a transaction. `KeyWrites` does the same for the writes. */
  protected checkContext(call: string, advice?: string): void {
    refuseInTransaction(this.common.info.client, call, advice);
  }

  async entry<T = Value>(
    key: Key,
    options?: api.ReadOptions,
  ): Promise<api.StoreEntry<T> | undefined> {
    const call = checkOption(this.common.options.read, '', options);
    const span = spanOfKey(keyBytes(key, this.common));
    this.checkContext('store.entry');
    const { entries } = await this.readPage(oneEntry(span, call.revision), call);
    return entries[0] as api.StoreEntry<T> | undefined;
  }

  async has(key: Key, options?: api.ReadOptions): Promise<boolean> {
    const call = checkOption(this.common.options.read, '', options);
    this.checkContext('store.has');
    return await this.exists(key, call);
  }

  /** Implements `has` for options that have already been validated. */
  protected async exists(key: Key, call: CheckedRead): Promise<boolean> {
    const query = oneEntry(spanOfKey(keyBytes(key, this.common)), call.revision);
    return (await this.readPage({ ...query, what: 'keys' }, call)).entries.length > 0;
  }

  async ttl(key: Key, options?: Omit<api.ReadOptions, 'revision'>): Promise<number | undefined> {
    const call = checkOption(this.common.options.present, '', options);
    const own = keyBytes(key, this.common);
    this.checkContext('store.ttl');
    const left = remainderOf(call, this.common.clock);
    for (let entry = await this.#entryWithoutValue(own, call); entry !== undefined;) {
      const { leaseId } = entry;
      if (leaseId === undefined) return Number.POSITIVE_INFINITY;
      const leftMs = await this.timeLeft(leaseId, left());
      // The key may have been given a new TTL or lease in the meantime, and the old one may be
      // gone.
      if (leftMs === 0) entry = await this.#entryWithoutValue(own, left());
      if (entry?.leaseId === leaseId) return leftMs;
    }
    return undefined;
  }

  async getMany<T = Value>(
    keys: Iterable<Key>,
    options?: api.ReadOptions,
  ): Promise<(T | undefined)[]> {
    const call = checkOption(this.common.options.read, '', options);
    const list = checkOption(anyList<Key>('keys'), 'keys', keys);
    const spans = list.map((key) => spanOfKey(keyBytes(key, this.common)));
    this.checkContext('store.getMany');
    const read = (left: CheckedRead): Promise<unknown[]> => this.#valuesAt(spans, left);
    const values = call.revision === 0 ? this.#retryOn('RAFT_COMPACTED', call, read) : read(call);
    return (await values) as (T | undefined)[];
  }

  entries<T = Value>(
    range?: api.ReadRange,
    options?: api.RangeOptions,
    /** @internal */
    mode?: unknown,
  ): AsyncIterableIterator<api.StoreEntry<T>> {
    const what = hooksOf(mode)?.omitsValues ? 'keys' : 'entries';
    const pages = deferError(() => this.#pages(range, options, what));
    return withHooks(entriesIn<T>(pages), { pages });
  }

  keys(range?: api.ReadRange, options?: api.RangeOptions): AsyncIterableIterator<string> {
    return keysIn(deferError(() => this.#pages(range, options, 'keys')));
  }

  async count(range?: api.ReadRange, options?: api.RangeOptions): Promise<number> {
    const { span, call } = this.#rangeRead('count', range, options);
    const { start, end } = span;
    const { revision } = call;
    const query = { start, end, limit: 1, isReverse: false, revision, what: 'count' } as const;
    return Math.min(call.limit, (await this.#engine.readPage(query, call)).count);
  }

  set(key: Key, value: Value, options?: api.SetOptions): Promise<api.SetResult> {
    return orRejected(() => this.#keyWrites.set(key, value, options));
  }

  delete(target: Key | KeyRange, options?: api.DeleteOptions): Promise<api.DeleteResult> {
    return orRejected(() => this.#keyWrites.delete(target, options));
  }

  deleteMany(keys: Iterable<string>, options?: api.WriteOptions): Promise<api.DeleteResult> {
    return orRejected(() => this.#keyWrites.deleteMany(keys, options));
  }

  increment(key: Key, ...args: api.IncrementArguments<api.IncrementOptions>): Promise<number> {
    return orRejected(() => this.#keyWrites.increment(key, args));
  }

  cas(
    key: Key,
    expected: Value | undefined,
    value: Value,
    options?: api.WriteOptions & api.ExpiryOptions,
  ): Promise<api.CasResult> {
    return orRejected(() => this.#keyWrites.cas(key, [expected, value], options));
  }

  setMany(
    entries: Iterable<readonly [key: Key, value: Value]>,
    options?: api.WriteOptions & api.ExpiryOptions,
  ): Promise<api.SetResult> {
    return orRejected(() => this.#keyWrites.setMany(entries, options));
  }

  expire(key: Key, ttlMs: number, options?: api.WriteOptions): Promise<boolean> {
    return orRejected(() => this.#keyWrites.expire(key, ttlMs, options));
  }

  persist(key: Key, options?: api.WriteOptions): Promise<boolean> {
    return orRejected(() => this.#keyWrites.persist(key, options));
  }

  atomic<Write extends api.Atomic = BalsaAtomic>(): Write;
  atomic(): api.Atomic;
  atomic(): BalsaAtomic {
    return new AtomicWrite(this.common, async (operations, options) => {
      const call = checkOption(this.common.options.commit, '', options);
      return await this.#keyWrites.atomic(operations, call);
    });
  }

  transaction<T>(
    run: (tx: Transaction) => Promise<T> | T,
    options?: api.TransactionOptions,
  ): Promise<T> {
    return runTransaction(this.#engine, run, options);
  }

  async lease(options?: api.LeaseOptions): Promise<api.Lease> {
    const call = checkOption(this.common.options.lease, '', options);
    this.checkContext('store.lease');
    return await this.#acquire(call, options?.timeoutMs, (left) => this.openLease(left));
  }

  async lock(name: string, options?: api.LeaseOptions): Promise<api.Lock> {
    const call = checkOption(this.common.options.lease, '', options);
    const givenMs = options?.timeoutMs;
    this.checkContext('store.lock');
    refuseHeld(locksOn(this.common.info.client), name);
    const hasLimit = givenMs !== undefined;
    return await this.#acquire(call, givenMs, (left) => this.takeLock(name, left, hasLimit));
  }

  withLock<T>(name: string, code: LockedCode<T>, options?: api.LeaseOptions): Promise<T> {
    const owner = { store: this, client: this.common.info.client, clock: this.#limitClock };
    return withLock({ ...owner, held: [] }, { name, code, options });
  }

  info(): StoreInfo {
    return this.common.info;
  }

  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  get #limitClock(): Clock {
    return this.common.limitClock ?? this.common.clock;
  }

  /**
   * Acquires a lease or a lock through `attempt`. Wraps its disposer, so that leaving an
   * `await using` scope respects the caller's signal and explicit timeout (`givenMs`).
   */
  async #acquire<T extends AsyncDisposable>(
    call: CheckedLease,
    givenMs: number | undefined,
    attempt: (call: CheckedLease) => Promise<T>,
  ): Promise<T> {
    const clock = this.#limitClock;
    const endMs = clock.nowMs() + (givenMs ?? Infinity);
    // A waiter that was disconnected for `ttlMs` loses its position, and must rejoin the wait
    // queue.
    const held = await this.#retryOn('RAFT_LEASE_ENDED', call, attempt);
    const dispose = held[Symbol.asyncDispose];
    const value = async (): Promise<void> => {
      const timeoutMs = Math.min(
        endMs - clock.nowMs(),
        this.common.retry ? disposalMsMax : Infinity,
      );
      await cleanUp(Promise.resolve(dispose.call(held)), { clock, signal: call.signal, timeoutMs });
    };
    return Object.defineProperty(held, Symbol.asyncDispose, {
      value,
      writable: true,
      configurable: true,
    });
  }

  /**
   * Runs `attempt`. If the store has `retry`, runs it again whenever it fails with `code` or
   * `RAFT_SESSION_EXPIRED`. Such a failure means that the attempt had no effect.
   */
  #retryOn<Call extends CheckedCall, T>(
    code: ErrorCode,
    call: Call,
    attempt: (call: Call) => Promise<T>,
  ): Promise<T> {
    if (!this.common.retry) return attempt(call);
    const left = remainderOf(call, this.common.clock);
    const again = (error: unknown): Promise<T> => {
      const isTransient = isRaftError(error, code) || isRaftError(error, 'RAFT_SESSION_EXPIRED');
      if (!isTransient || call.signal?.aborted) throw error;
      return attempt(left()).catch(again);
    };
    return attempt(call).catch(again);
  }

  /** Reads a key's entry with its lease id, but without its value. */
  async #entryWithoutValue(key: Uint8Array, call: ReadCall): Promise<api.StoreEntry | undefined> {
    const query = { ...oneEntry(spanOfKey(key), 0), what: 'keys', needsLease: true } as const;
    return (await this.readPage(query, call)).entries[0];
  }

  async #valuesAt(
    spans: readonly KeySpan[],
    call: CheckedRead,
    latestAtMs?: number,
  ): Promise<unknown[]> {
    const values: unknown[] = [];
    let { revision } = call;
    let isOutdated = false;
    while (values.length < spans.length) {
      // Read one key first, to learn the revision at which to read the others.
      const count = revision === 0 ? 1 : this.common.bounds.parallelReadsMax;
      const pages = await Promise.all(
        spans
          .slice(values.length, values.length + count)
          .map((span) => this.readPage({ ...oneEntry(span, revision), latestAtMs }, call)),
      );
      values.push(...pages.map(({ entries }) => entries[0]?.value));
      ({ revision, latestAtMs } = pages[0] as Page);
      isOutdated ||= pages.some((page) => page.isOutdated);
    }
    return isOutdated ? await this.#valuesAt(spans, call, latestAtMs) : values;
  }

  #pages(
    range: api.ReadRange | undefined,
    options: api.RangeOptions | undefined,
    what: 'entries' | 'keys',
  ): AsyncGenerator<Page> {
    const { span, call } = this.#rangeRead(what, range, options);
    return pagesOf(this.#engine, span, call, what, this.#engine);
  }

  #rangeRead(method: string, range: api.ReadRange = {}, options?: api.RangeOptions) {
    this.checkContext(`store.${method}`);
    const { limit, reverse, revision, ...ends } = fieldsOfRange(range);
    const known = this.common.options.range;
    let call = checkOption(known, '', options);
    if (limit !== undefined || reverse !== undefined || revision !== undefined) {
      call = checkOption(known, '', {
        ...copyOptions(options ?? {}, Object.keys(call)),
        limit: options?.limit ?? limit,
        reverse: options?.reverse ?? reverse,
        revision: options?.revision ?? revision,
      });
    }
    return { span: spanOfRange(ends, this.common, readFields), call };
  }
}

async function* entriesIn<T>(pages: () => AsyncIterable<Page>): AsyncGenerator<api.StoreEntry<T>> {
  for await (const { entries } of pages()) {
    for (const entry of entries) yield entry as api.StoreEntry<T>;
  }
}

async function* keysIn(pages: () => AsyncIterable<Page>): AsyncGenerator<string> {
  for await (const { entries } of pages()) {
    for (const { key } of entries) yield key;
  }
}
