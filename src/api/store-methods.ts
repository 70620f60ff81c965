/**
 * The methods that are the same on every engine, built on the few that an engine provides.
 *
 *     readPage   entry, getMany, entries, keys, count
 *     commit     setMany, atomic
 *     both       transaction
 *
 * An engine may override any of them if it has a faster way.
 */

import { anyList, checkOption, copyOptions } from '../options/options.js';
import { onAbort } from '../time/call-deadline.js';
import type { Clock } from '../time/clock.js';
import { AtomicWrite } from './atomic.js';
import {
  type CheckedCall,
  type MethodOptions,
  type MethodSettings,
  methodOptions,
  type ReadCall,
  type WriteCall,
} from './call-options.js';
import { KeyLocks, type Observation } from './key-locks.js';
import { fieldsOfRange, keyBytes, spanOfKey, spanOfRange } from './key-range.js';
import { lastValues } from './last-values.js';
import { Nesting } from './nesting.js';
import type { CommitResult, Page, PageQuery, StoreOperation } from './operation.js';
import { type Hold, oneEntry, pagesOf } from './pages.js';
import type { ReadBudget } from './read-budget.js';
import type * as api from './store.js';
import type { Key, KeyRange, Value } from './store.js';
import { TimeLimits } from './time-limits.js';
import { runTransaction, type TransactionEngine } from './transaction.js';
import type { WriteLimits } from './write-limits.js';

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
}

/** What all handles of one client share. */
interface Common extends EngineOptions {
  /** Checks the options of each method. */
  readonly options: MethodOptions;
  readonly keyLocks: KeyLocks;
  readonly nesting: Nesting;
}

/** Keys that `getMany` asks for at the same time. */
const readsMax = 256;

export abstract class StoreMethods implements api.Store {
  /** The options of the engine, and what its handles share. */
  protected readonly common: Common;
  /**
   * The engine aborts it when it closes, with `RAFT_STOPPED` as the reason. This ends transactions
   * and locks that wait for something else than an answer of the engine.
   */
  protected readonly closing: AbortController = new AbortController();
  readonly #engine: TransactionEngine;

  /** A handle of another store shares all that with it. */
  constructor(origin: EngineOptions | StoreMethods) {
    this.common =
      'common' in origin
        ? origin.common
        : {
            ...origin,
            options: methodOptions(origin),
            keyLocks: new KeyLocks(origin.clock),
            nesting: new Nesting(),
          };
    const limits = new TimeLimits(this.common.limitClock ?? this.common.clock);
    this.#engine = {
      ...this.common,
      limits,
      closing: this.closing.signal,
      readPage: (query, call) => this.readPage(query, call),
      observe: (key, revision, call) => this.observe(key, revision, call),
      hold: (revision) => this.hold(revision),
      commit: (operations, call) => this.commit(operations, call),
    };
    onAbort(this.closing.signal, () => limits[Symbol.dispose]());
  }

  abstract get<T = Value>(key: Key, options?: api.ReadOptions): Promise<T | undefined>;
  abstract peek<T = Value>(key: Key): T | undefined;
  abstract set(key: Key, value: Value, options?: api.SetOptions): Promise<api.SetResult>;
  abstract delete(target: Key | KeyRange, options?: api.DeleteOptions): Promise<api.DeleteResult>;
  abstract increment(key: Key, by?: number, options?: api.IncrementOptions): Promise<number>;
  abstract cas(
    key: Key,
    expected: Value | undefined,
    value: Value | undefined,
    options?: api.WriteOptions,
  ): Promise<api.CasResult>;
  abstract watch<T = Value>(
    target: Key | KeyRange,
    options?: api.WatchOptions,
  ): AsyncIterableIterator<api.RevisionChanges<T>>;
  abstract lease(options?: api.LeaseOptions): Promise<api.Lease>;
  abstract lock(name: string, options?: api.LeaseOptions): Promise<api.Lock>;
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
    call: CheckedCall & Partial<WriteCall>,
  ): Promise<CommitResult>;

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

  async getMany<T = Value>(
    keys: Iterable<Key>,
    options?: api.ReadOptions,
  ): Promise<(T | undefined)[]> {
    const call = checkOption(this.common.options.read, '', options);
    const list = checkOption(anyList<Key>('keys'), 'keys', keys);
    const spans = list.map((key) => spanOfKey(keyBytes(key, this.common)));
    const values: unknown[] = [];
    let { revision } = call;
    while (values.length < spans.length) {
      // The first answer says which revision the others have to read.
      const count = revision === 0 ? 1 : readsMax;
      const pages = await Promise.all(
        spans
          .slice(values.length, values.length + count)
          .map((span) => this.readPage(oneEntry(span, revision), call)),
      );
      values.push(...pages.map(({ entries }) => entries[0]?.value));
      revision = pages[0]?.revision ?? revision;
    }
    return values as (T | undefined)[];
  }

  async *entries<T = Value>(
    range?: api.ReadRange,
    options?: api.RangeOptions,
  ): AsyncIterableIterator<api.StoreEntry<T>> {
    for await (const { entries } of this.#pages(range, options, 'entries')) {
      for (const entry of entries) yield entry as api.StoreEntry<T>;
    }
  }

  async *keys(range?: api.ReadRange, options?: api.RangeOptions): AsyncIterableIterator<string> {
    for await (const { entries } of this.#pages(range, options, 'keys')) {
      for (const { key } of entries) yield key;
    }
  }

  async count(range?: api.ReadRange, options?: api.RangeOptions): Promise<number> {
    const { span, call } = this.#rangeRead(range, options);
    const { start, end } = span;
    const { revision } = call;
    const query = { start, end, limit: 1, isReverse: false, revision, what: 'count' } as const;
    return Math.min(call.limit, (await this.readPage(query, call)).count);
  }

  async setMany(
    entries: Iterable<readonly [key: Key, value: Value]>,
    options?: api.WriteOptions,
  ): Promise<api.SetResult> {
    const write = this.atomic();
    for (const [key, value] of lastValues(entries, this.common)) write.set(key, value);
    return await write.commit(options);
  }

  atomic(): api.Atomic {
    return new AtomicWrite(this.common, async (operations, options) => {
      return await this.commit(operations, checkOption(this.common.options.write, '', options));
    });
  }

  transaction<T>(
    run: (tx: api.Transaction) => Promise<T> | T,
    options?: api.CallOptions,
  ): Promise<T> {
    return runTransaction(this.#engine, run, options);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #pages(
    range: api.ReadRange | undefined,
    options: api.RangeOptions | undefined,
    what: 'entries' | 'keys',
  ): AsyncGenerator<Page> {
    const { span, call } = this.#rangeRead(range, options);
    return pagesOf(this.#engine.readPage, span, call, what, this.#engine);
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
