/**
 * The methods that are the same on every engine, built on the few that an engine provides.
 *
 *     readPage   has, ttl, entry, getMany, entries, keys, count
 *     both       all writes of keys (`writes/`), transaction
 *
 * An engine may override any of them if it has a faster way.
 */

import { type ErrorCode, isRaftError } from '../base/errors.js';
import { anyList, checkOption, copyOptions } from '../base/options/options.js';
import { storeClasses } from '../base/runtime/simulated.js';
import { cleanUp } from '../base/time/clean-up.js';
import type { Clock } from '../base/time/clock.js';
import { AtomicWrite } from './atomic.js';
import type {
  BalsaAtomic,
  BalsaStore,
  BalsaTransaction,
  LockedCode,
  StoreInfo,
  Watch,
} from './balsa-store.js';
import {
  type CheckedCall,
  type CheckedLease,
  type CheckedRead,
  type MethodOptions,
  type MethodSettings,
  methodOptions,
  type ReadCall,
  remainderOf,
} from './call-options.js';
import { CallQueue } from './call-queue.js';
import { Contention } from './contention.js';
import { Deadlines } from './deadlines.js';
import { type EngineBounds, engineBounds } from './engine-bounds.js';
import { KeyLocks, type Observation } from './key-locks.js';
import { fieldsOfRange, keyBytes, spanOfKey, spanOfRange } from './key-range.js';
import { Nesting } from './nesting.js';
import type {
  CommitCall,
  CommitResult,
  KeySpan,
  Page,
  PageQuery,
  StoreOperation,
} from './operation.js';
import { type Hold, oneEntry, pagesOf } from './pages.js';
import type { ReadBudget } from './read-budget.js';
import { deferError, orRejected } from './refusal.js';
import type * as api from './store.js';
import type { Key, KeyRange, Value } from './store.js';
import { newInfo } from './store-info.js';
import { runTransaction, type TransactionEngine } from './transaction.js';
import { withLock } from './with-lock.js';
import type { WriteLimits } from './write-limits.js';
import { HeadReader } from './writes/head-reader.js';
import { type Decider, KeyWrites } from './writes/key-writes.js';
import { isBasic } from './writes/plans.js';

/** What the methods have to know of their engine. */
export interface EngineOptions extends MethodSettings, WriteLimits {
  readonly clock: Clock;
  /** A clock that stands still while the process is frozen. Default: `clock` does. */
  readonly limitClock?: Clock;
  readonly keyBytesMax: number;
  /** For an engine that answers reads from memory. */
  readonly readBudget?: ReadBudget;
  /** Whether a key may have no bytes. Default false. */
  readonly hasEmptyKey?: boolean;
  /** Whether commits happen in the order in which they are made. Default false. */
  readonly keepsOrder?: boolean;
  /** The keys of one `setMany` or `deleteMany`. Default: only their bytes limit them. */
  readonly keysMax?: number;
  /** The option `retry`. Default false. */
  readonly retry?: boolean;
  /** Default: `engineBounds`. */
  readonly bounds?: EngineBounds;
}

/** What all handles of one client share. */
interface Common extends EngineOptions {
  readonly info: StoreInfo;
  readonly bounds: EngineBounds;
  /** Checks the options of each method. */
  readonly options: MethodOptions;
  readonly keyLocks: KeyLocks;
  readonly contention: Contention;
  readonly nesting: Nesting;
  /** The writes that others of their keys have to wait for. */
  readonly order: CallQueue;
}

/** The end of a scope cannot know whether it holds back an error. So even `retry` has a limit. */
const disposalMsMax = 5_000;

export abstract class StoreMethods implements BalsaStore {
  /** The options of the engine, and what its handles share. */
  protected readonly common: Common;
  /**
   * The engine aborts it when it closes, with `RAFT_STOPPED` as the reason. This ends transactions
   * and locks that wait for something else than an answer of the engine.
   */
  protected readonly closing: AbortController = new AbortController();
  protected readonly keyWrites: KeyWrites;
  /** Set by an engine that decides whole writes. Other writes are plans, and end in `commit`. */
  protected decider: Decider | undefined;
  readonly #engine: TransactionEngine;

  /** A handle of another store shares all that with it. */
  constructor(origin: EngineOptions | StoreMethods) {
    this.common =
      'common' in origin
        ? origin.common
        : {
            ...origin,
            // Only etcd has no sessions.
            info: newInfo(origin.hasSessions ? 'balsa' : 'etcd', origin),
            bounds: origin.bounds ?? engineBounds,
            options: methodOptions(origin),
            keyLocks: new KeyLocks(origin.clock),
            contention: new Contention(origin.clock, origin.bounds),
            nesting: new Nesting(),
            order: new CallQueue({ ...origin, clock: origin.limitClock ?? origin.clock }),
          };
    storeClasses().add(new.target.prototype);
    const engine = {
      ...this.common,
      closing: this.closing.signal,
      readPage: (query: PageQuery, call: ReadCall) => this.readPage(query, call),
    };
    this.keyWrites = new KeyWrites({
      ...engine,
      commit: (operations, call) => this.commit(operations, call),
      has: (operation) => this.hasOperation(operation),
      heads: new HeadReader(this.common.bounds),
      decider: () => this.decider,
    });
    this.#engine = {
      ...engine,
      deadlines: new Deadlines(this.#limitClock, this.closing.signal),
      observe: (key, revision, call) => this.observe(key, revision, call),
      hold: (revision) => this.hold(revision),
      write: (operations, call) => orRejected(() => this.keyWrites.commit(operations, call)),
    };
  }

  abstract get<T = Value>(key: Key, options?: api.ReadOptions): Promise<T | undefined>;
  abstract peek<T = Value>(key: Key): T | undefined;
  abstract watch<T = Value>(target: Key | KeyRange, options?: api.WatchOptions): Watch<T>;
  abstract locks(options?: api.CallOptions): Promise<api.LockInfo[]>;
  abstract breakLock(name: string, options?: api.BreakLockOptions): Promise<boolean>;
  abstract compact(revision: number, options?: api.CallOptions): Promise<void>;
  abstract close(): Promise<void>;

  /** Reads a page of a range. The call is checked: it needs no further look. */
  protected abstract readPage(query: PageQuery, call: ReadCall): Promise<Page>;

  /**
   * Does all operations in one revision, or none if a check fails. Without operations it resolves
   * to the revision of the store. The call is checked.
   */
  protected abstract commit(
    operations: readonly StoreOperation[],
    call: CommitCall,
  ): Promise<CommitResult>;

  protected abstract openLease(call: CheckedLease): Promise<api.Lease>;

  /** Unless `hasLimit`, the time limit of the call is only that of each request. */
  protected abstract takeLock(
    name: string,
    call: CheckedLease,
    hasLimit: boolean,
  ): Promise<api.Lock>;

  /** The ms until a lease or a deadline ends; 0 if it has ended. */
  protected abstract timeLeft(leaseId: api.LeaseId, call: ReadCall): Promise<number>;

  /** Whether `commit` accepts a guard or an operation. A plan reads the key for any other. */
  protected hasOperation(operation: StoreOperation): boolean {
    return isBasic(operation);
  }

  /** Keeps the history of a revision for a reader, if the engine can; 0 stands for the present. */
  protected hold(_revision: number): Hold | undefined {
    return undefined;
  }

  /** Reads a key for a transaction without waiting, if the engine can. */
  protected observe(_key: Key, _revision: number, _call: CheckedCall): Observation | undefined {
    return undefined;
  }

  async entry<T = Value>(
    key: Key,
    options?: api.ReadOptions,
  ): Promise<api.StoreEntry<T> | undefined> {
    const call = checkOption(this.common.options.read, '', options);
    const span = spanOfKey(keyBytes(key, this.common));
    const { entries } = await this.readPage(oneEntry(span, call.revision), call);
    return entries[0] as api.StoreEntry<T> | undefined;
  }

  async has(key: Key, options?: api.ReadOptions): Promise<boolean> {
    const call = checkOption(this.common.options.read, '', options);
    return await this.exists(key, call);
  }

  /** Implements `has` for options that are already checked. */
  protected async exists(key: Key, call: CheckedRead): Promise<boolean> {
    const query = oneEntry(spanOfKey(keyBytes(key, this.common)), call.revision);
    return (await this.readPage({ ...query, what: 'keys' }, call)).entries.length > 0;
  }

  async ttl(key: Key, options?: Omit<api.ReadOptions, 'revision'>): Promise<number | undefined> {
    const call = checkOption(this.common.options.present, '', options);
    const own = keyBytes(key, this.common);
    const left = remainderOf(call, this.common.clock);
    for (let entry = await this.#head(own, call); entry !== undefined; ) {
      const { leaseId } = entry;
      if (leaseId === undefined) return Number.POSITIVE_INFINITY;
      const leftMs = await this.timeLeft(leaseId, left());
      // The key may have got another end meanwhile, and the old one may be gone.
      if (leftMs === 0) entry = await this.#head(own, left());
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
    const read = (left: CheckedRead): Promise<unknown[]> => this.#valuesAt(spans, left);
    const values = call.revision === 0 ? this.#despite('RAFT_COMPACTED', call, read) : read(call);
    return (await values) as (T | undefined)[];
  }

  entries<T = Value>(
    range?: api.ReadRange,
    options?: api.RangeOptions,
  ): AsyncIterableIterator<api.StoreEntry<T>> {
    return entriesIn<T>(deferError(() => this.#pages(range, options, 'entries')));
  }

  keys(range?: api.ReadRange, options?: api.RangeOptions): AsyncIterableIterator<string> {
    return keysIn(deferError(() => this.#pages(range, options, 'keys')));
  }

  async count(range?: api.ReadRange, options?: api.RangeOptions): Promise<number> {
    const { span, call } = this.#rangeRead(range, options);
    const { start, end } = span;
    const { revision } = call;
    const query = { start, end, limit: 1, isReverse: false, revision, what: 'count' } as const;
    return Math.min(call.limit, (await this.readPage(query, call)).count);
  }

  set(key: Key, value: Value, options?: api.SetOptions): Promise<api.SetResult> {
    return orRejected(() => this.keyWrites.set(key, value, options));
  }

  delete(target: Key | KeyRange, options?: api.DeleteOptions): Promise<api.DeleteResult> {
    return orRejected(() => this.keyWrites.delete(target, options));
  }

  deleteMany(keys: Iterable<string>, options?: api.WriteOptions): Promise<api.DeleteResult> {
    return orRejected(() => this.keyWrites.deleteMany(keys, options));
  }

  increment(key: Key, by?: number, options?: api.IncrementOptions): Promise<number> {
    return orRejected(() => this.keyWrites.increment(key, by, options));
  }

  cas(
    key: Key,
    expected: Value | undefined,
    value: Value | undefined,
    options?: api.WriteOptions & api.ExpiryOptions,
  ): Promise<api.CasResult> {
    return orRejected(() => this.keyWrites.cas(key, [expected, value], options));
  }

  setMany(
    entries: Iterable<readonly [key: Key, value: Value]>,
    options?: api.WriteOptions & api.ExpiryOptions,
  ): Promise<api.SetResult> {
    return orRejected(() => this.keyWrites.setMany(entries, options));
  }

  expire(key: Key, ttlMs: number, options?: api.WriteOptions): Promise<boolean> {
    return orRejected(() => this.keyWrites.expire(key, ttlMs, options));
  }

  persist(key: Key, options?: api.WriteOptions): Promise<boolean> {
    return orRejected(() => this.keyWrites.persist(key, options));
  }

  atomic<Write extends api.Atomic = api.Atomic>(): Write;
  atomic(): api.Atomic;
  atomic(): BalsaAtomic {
    return new AtomicWrite(this.common, async (operations, options) => {
      const call = checkOption(this.common.options.commit, '', options);
      return await this.keyWrites.atomic(operations, call);
    });
  }

  transaction<T>(
    run: (tx: BalsaTransaction) => Promise<T> | T,
    options?: api.TransactionOptions,
  ): Promise<T> {
    return runTransaction(this.#engine, run, options);
  }

  async lease(options?: api.LeaseOptions): Promise<api.Lease> {
    const call = checkOption(this.common.options.lease, '', options);
    return await this.#take(call, options?.timeoutMs, (left) => this.openLease(left));
  }

  async lock(name: string, options?: api.LeaseOptions): Promise<api.Lock> {
    const call = checkOption(this.common.options.lease, '', options);
    const hasLimit = options?.timeoutMs !== undefined;
    return await this.#take(call, options?.timeoutMs, (left) =>
      this.takeLock(name, left, hasLimit),
    );
  }

  withLock<T>(name: string, code: LockedCode<T>, options?: api.LeaseOptions): Promise<T> {
    return withLock({ store: this, clock: this.#limitClock, locks: [] }, { name, code, options });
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

  /** Takes a lease or a lock. The end of its scope keeps to the limits that the caller gave. */
  async #take<T extends AsyncDisposable>(
    call: CheckedLease,
    givenMs: number | undefined,
    attempt: (call: CheckedLease) => Promise<T>,
  ): Promise<T> {
    const clock = this.#limitClock;
    const endMs = clock.nowMs() + (givenMs ?? Infinity);
    // A waiter that was cut off for its `ttlMs` has lost its place, and joins the line again.
    const held = await this.#despite('RAFT_LEASE_ENDED', call, attempt);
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

  /** With `retry`, a call that fails with this code has done nothing, and begins again. */
  #despite<Call extends CheckedCall, T>(
    code: ErrorCode,
    call: Call,
    attempt: (call: Call) => Promise<T>,
  ): Promise<T> {
    if (!this.common.retry) return attempt(call);
    const left = remainderOf(call, this.common.clock);
    const again = (error: unknown): Promise<T> => {
      const isPassing = isRaftError(error, code) || isRaftError(error, 'RAFT_SESSION_EXPIRED');
      if (!isPassing || call.signal?.aborted) throw error;
      return attempt(left()).catch(again);
    };
    return attempt(call).catch(again);
  }

  /** The entry of a key with its lease, and without its value. */
  async #head(key: Uint8Array, call: ReadCall): Promise<api.StoreEntry | undefined> {
    const query = { ...oneEntry(spanOfKey(key), 0), what: 'keys', needsLease: true } as const;
    return (await this.readPage(query, call)).entries[0];
  }

  async #valuesAt(spans: readonly KeySpan[], call: CheckedRead): Promise<unknown[]> {
    const values: unknown[] = [];
    let { revision } = call;
    while (values.length < spans.length) {
      // The first answer says which revision the others have to read.
      const count = revision === 0 ? 1 : this.common.bounds.parallelReadsMax;
      const pages = await Promise.all(
        spans
          .slice(values.length, values.length + count)
          .map((span) => this.readPage(oneEntry(span, revision), call)),
      );
      values.push(...pages.map(({ entries }) => entries[0]?.value));
      revision = pages[0]?.revision ?? revision;
    }
    return values;
  }

  #pages(
    range: api.ReadRange | undefined,
    options: api.RangeOptions | undefined,
    what: 'entries' | 'keys',
  ): AsyncGenerator<Page> {
    const { span, call } = this.#rangeRead(range, options);
    return pagesOf(this.#engine, span, call, what, this.#engine);
  }

  #rangeRead(range: api.ReadRange = {}, options?: api.RangeOptions) {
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
    return { span: spanOfRange(ends, this.common), call };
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
