/**
 * The `tx` object that a transaction's callback receives. A `TransactionRun` is one run (attempt)
 * of the callback: it records what was read and buffers the writes. `commit.ts` then commits them,
 * or prepares another run after a conflict. `run-reader.ts` keeps the reads consistent, and
 * `run-engine.ts` defines what a run needs from its store.
 */

import {
  anyList,
  checkOption,
  optionError,
  rejectExtraOptions,
} from '../../base/options/options.ts';
import { isThenable } from '../../base/runtime/promises.ts';
import { type CheckedCall, type Expiry, finiteTtl } from '../call-options.ts';
import { checkValue } from '../codec.ts';
import { hooksOf } from '../hooks.ts';
import {
  checkedKeyText,
  deletedSpanOf,
  isEmptySpan,
  isRange,
  keyBytes,
  keyText,
  spanOfKey,
} from '../key-range.ts';
import type { Page, PageQuery, RawEntry } from '../operation.ts';
import { timeToLive } from '../option-fields.ts';
import { oneEntry, pagesOf, type ReadPage } from '../pages.ts';
import { lastValues, stringKeys } from '../set-many-entries.ts';
import type * as api from '../store.ts';
import type { Key, StoreEntry, Value } from '../store.ts';
import { deferError, noTtlToKeep, rejectSoon } from '../store-errors.ts';
import { decodeAt } from '../stored-value.ts';
import { incrementOf, setOf } from '../writes/write.ts';
import type { EnclosingRun } from './enclosing.ts';
import type { KeyLocker, Observation } from './key-locks.ts';
import { openScan, PendingCalls, type Scan } from './pending-calls.ts';
import { lockOfRange, type MergedKey, type RangeQuery, RangeRead, rangeQueryOf } from './range.ts';
import { observeLatest, type RunEngine, type RunHints, type RunOwner } from './run-engine.ts';
import { RunReader } from './run-reader.ts';
import { type NamedWrite, WriteBuffer } from './write-buffer.ts';
import { valueAfter, type Write, withResolvedTtl } from './writes.ts';

/** Computes the result of a read from the key's name, and what the run had written to it. */
type Result<T> = (name: string, written: Write | undefined) => Promise<T> | T;

const noOptions =
  'tx.delete() takes no options. For a conditional delete, read the key with tx.get() first.';

/** The methods of `Transaction` are properties, because the callback may destructure `tx`. */
export class TransactionRun implements api.Transaction, EnclosingRun {
  readonly reads: Map<string, Observation> = new Map();
  readonly ranges: RangeRead[] = [];
  readonly writes: WriteBuffer;
  /** The queue and the cache find this on `tx` (`enclosing.ts`). */
  readonly pending: PendingCalls = new PendingCalls();
  readonly reader: RunReader;
  /** The keys that were read only with `getOptional`. */
  #optional: Set<string> | undefined;
  readonly #engine: RunEngine;
  readonly #call: CheckedCall;
  readonly #locker: KeyLocker;

  constructor(owner: RunOwner, hints: RunHints) {
    this.writes = new WriteBuffer(owner.engine);
    this.reader = new RunReader(owner, hints);
    this.#engine = owner.engine;
    this.#call = owner.call;
    this.#locker = owner.locker;
  }

  info = (): api.StoreInfo => this.#engine.info;

  // ── reads ──

  get = <T = Value>(key: Key, mode?: unknown): Promise<T | undefined> =>
    this.#read(() => this.#lookUp(this.#nameOf(key), this.#valueOf<T>, mode));

  has = (key: Key): Promise<boolean> =>
    this.#read(() =>
      this.#lookUp(
        this.#nameOf(key),
        (name, written) => this.#bytesOf(name, written) !== undefined,
      ),
    );

  entry = <T = Value>(key: Key): Promise<StoreEntry<T> | undefined> =>
    this.#read(() => this.#entry<T>(this.#nameOf(key)));

  getMany = <T = Value>(keys: Iterable<Key>): Promise<(T | undefined)[]> =>
    this.#read(() => {
      const names = checkOption(anyList<Key>('keys'), 'keys', keys).map((key) => this.#nameOf(key));
      return Promise.all(names.map(async (name) => await this.#lookUp(name, this.#valueOf<T>)));
    });

  entries = <T = Value>(
    range?: api.TransactionRange,
    options?: api.TransactionRangeOptions,
  ): AsyncIterableIterator<StoreEntry<T>> => {
    const query = this.#queryOf(range, options);
    return openScan((scan) => this.#scan(scan, query, 'entries', (one) => this.#entryOf<T>(one)));
  };

  keys = (
    range?: api.TransactionRange,
    options?: api.TransactionRangeOptions,
  ): AsyncIterableIterator<string> => {
    const query = this.#queryOf(range, options);
    return openScan((scan) => this.#scan(scan, query, 'keys', ({ key }) => key));
  };

  count = async (
    range?: api.TransactionRange,
    options?: api.TransactionRangeOptions,
  ): Promise<number> => {
    const read = this.#beginRange(this.#queryOf(range, options));
    let count = 0;
    if (read.isPlain) {
      for await (const page of this.#pages(read, 'count')) count = read.counted(page);
    } else {
      for await (const _ of read.merge(this.#pages(read, 'keys'))) count += 1;
    }
    return count;
  };

  // ── writes ──

  set = (key: Key, value: Value, options?: api.ExpiryOptions, mode?: unknown): void => {
    const bytes = this.#keyOf(key);
    const expiry = checkOption(this.#engine.options.expiry, '', options);
    const encode = (): Write => this.#setOf(bytes, value, expiry);
    if (hooksOf(mode)?.isOptional) this.writes.addOptional(nameOf(key, bytes), encode());
    else this.writes.add(nameOf(key, bytes), encode);
  };

  setMany = (entries: Iterable<readonly [Key, Value]>, options?: api.ExpiryOptions): void => {
    this.#checkOpen();
    const expiry = checkOption(this.#engine.options.expiry, '', options);
    this.writes.addAll(() =>
      Array.from(lastValues(entries, this.#engine), ([name, [key, value]]) => [
        name,
        this.#setOf(this.#keyOf(key), value, expiry),
      ]),
    );
  };

  delete = (target: Key | api.KeyRange, extra?: never): void => {
    this.#checkOpen();
    rejectExtraOptions(extra, noOptions);
    if (isRange(target)) this.writes.deleteSpan(deletedSpanOf(target, this.#engine));
    else this.writes.addAll(() => [this.#deletionOf(target)]);
  };

  deleteMany = (keys: Iterable<string>, extra?: never): void => {
    this.#checkOpen();
    rejectExtraOptions(extra, noOptions);
    this.writes.addAll(() => stringKeys(keys).map((key) => this.#deletionOf(key)));
  };

  increment = (
    key: Key,
    ...args: api.IncrementArguments<Pick<api.IncrementOptions, 'ttlMs'>>
  ): void => {
    const bytes = this.#keyOf(key);
    const write = incrementOf(bytes, args, checkOption(this.#engine.options.ttl, '', args[1]));
    this.writes.add(nameOf(key, bytes), () => write);
  };

  expire = (key: Key, ttlMs: number): Promise<boolean> =>
    this.#read(() => this.#expire(this.#nameOf(key), checkOption(timeToLive, 'ttlMs', ttlMs)));

  persist = (key: Key): Promise<boolean> =>
    this.#read(() => this.#expire(this.#nameOf(key), undefined));

  // ── for the retry loop and the cache ──

  /** Reads the transaction's idempotency record (`once`), before any other key. */
  getRecord(key: Uint8Array): Promise<Value | undefined> {
    return this.reader.readRecord(async () => this.#lookUp(this.#nameOf(key), this.#valueOf));
  }

  /** Resolves each `set` with `keepTtl` (see `Write`) by reading its key. */
  async resolveTtls(): Promise<void> {
    const { byKey, requiredKeys = [] } = this.writes;
    for (const name of requiredKeys) {
      if ((await this.#observe(name)).value === undefined) throw noTtlToKeep(name);
      this.#checkOpen();
    }
    for (const [name, write] of byKey) {
      if (write.kind !== 'set' || !write.keepTtl) continue;
      const { value } = await this.#observe(name);
      this.#checkOpen();
      byKey.set(name, withResolvedTtl(write, { exists: value !== undefined }));
    }
  }

  /** Whether everything that the callback has read through `tx` is committed and still current. */
  async isCurrent(): Promise<boolean> {
    if (!this.writes.isEmpty || this.ranges.length > 0) return false;
    const isSame = async ([name, { revision }]: [string, Observation]): Promise<boolean> =>
      (await observeLatest(this.#engine, name, this.#call)).revision === revision;
    return (await Promise.all(Array.from(this.reads, isSame))).every(Boolean);
  }

  /** Releases the key locks before waiting for other work that might need them. */
  shareKeys(): void {
    this.#locker.shareAll();
  }

  /** Drops the optional reads from a commit that is too large. Returns whether there were any. */
  dropOptionalReads(): boolean {
    // Optional writes may depend on these reads.
    this.writes.dropOptional();
    const { size } = this.reads;
    for (const name of this.#optional ?? []) this.reads.delete(name);
    return this.reads.size < size;
  }

  /** Closes the run after the callback has finished. Any later use of `tx` fails. */
  end(): void {
    this.pending.isFinished = true;
    this.reader.release();
  }

  #read<T>(begin: () => Promise<T> | T): Promise<T> {
    try {
      this.#checkOpen();
      return this.pending.read(begin());
    } catch (error) {
      return rejectSoon(error);
    }
  }

  /** Reads a key from the store unless the run has overwritten it, and then computes `result`. */
  #lookUp<T>(name: string, result: Result<T>, mode?: unknown): Promise<T> | T {
    const written = this.writes.get(name);
    if (!hooksOf(mode)?.isOptional) this.#optional?.delete(name);
    else if (!this.reads.has(name)) this.#optional = (this.#optional ?? new Set()).add(name);
    const needsStore = written === undefined || written.kind === 'increment';
    const observing = needsStore ? this.#observe(name) : undefined;
    return isThenable(observing) || this.#engine.readBudget?.isSpent()
      ? this.#later(observing, result.bind(this, name, written))
      : result.call(this, name, written);
  }

  async #later<T>(observing: unknown, result: () => Promise<T> | T): Promise<T> {
    const { readBudget } = this.#engine;
    await observing;
    // All transactions that waited for this key may resume together, so check the budget now.
    if (readBudget?.isSpent()) await readBudget.wait();
    return await result();
  }

  /** Adds the key to those that the commit checks, and returns its state in the store. */
  #observe(name: string): Promise<Observation> | Observation {
    this.reader.hold();
    const observation = this.reads.get(name) ?? this.reader.observeSync(name);
    if (observation) return this.reads.getOrInsert(name, observation);
    // A concurrent read of the same key may finish first.
    return this.reader.observe(name).then((late) => this.reads.getOrInsert(name, late));
  }

  #bytesOf(name: string, written: Write | undefined): Uint8Array | undefined {
    return valueAfter(written, this.reads.get(name)?.value, this.#engine.codec);
  }

  #valueOf<T = Value>(name: string, written: Write | undefined): T | undefined {
    return this.#decode(name, this.#bytesOf(name, written));
  }

  async #entry<T>(key: string): Promise<StoreEntry<T> | undefined> {
    const write = this.writes.get(key);
    if (write?.kind === 'delete') return undefined;
    const stored = await this.#storedEntry(key);
    return (stored ?? write) && this.#entryOf<T>({ key, stored, write });
  }

  /** An observation has no metadata, so this reads the key again at the run's revision. */
  async #storedEntry(name: string): Promise<RawEntry | undefined> {
    this.#optional?.delete(name);
    if (!(await this.#observe(name)).value) return undefined;
    const query = oneEntry(spanOfKey(keyBytes(name, this.#engine)), this.reader.revision);
    const call = { ...this.#call, consistency: 'linearizable' } as const;
    const { entries } = await this.reader.readPage({ ...query, isRaw: true }, call);
    return entries[0] as RawEntry | undefined;
  }

  /** Sets the key to its own value with a new TTL, or with none. */
  async #expire(name: string, ttlMs: number | undefined): Promise<boolean> {
    const stored = await this.#storedEntry(name);
    this.#checkOpen();
    const written = this.writes.get(name);
    const value = valueAfter(written, stored?.value, this.#engine.codec);
    if (value === undefined || !(ttlMs || expiresAfter(written, stored))) return false;
    const key = keyBytes(name, this.#engine);
    this.writes.add(name, () => ({ kind: 'set', key, value, ttlMs, leaseId: undefined }));
    return true;
  }

  #setOf(key: Uint8Array, value: Value, expiry: Expiry): Write {
    const { codec, valueBytesMax, outstanding } = this.#engine;
    checkValue(value);
    outstanding.admit(this.writes.bytes);
    return setOf(key, codec.encode(value, valueBytesMax), expiry) as Write;
  }

  #deletionOf(key: Key): NamedWrite {
    const bytes = this.#keyOf(key);
    return [nameOf(key, bytes), { kind: 'delete', span: spanOfKey(bytes) }];
  }

  #checkOpen(): void {
    if (!this.pending.isFinished) return;
    throw optionError(
      'tx',
      "'tx' was used after its transaction callback had finished. Await every call on 'tx' before " +
        'the callback returns.',
    );
  }

  #keyOf(key: Key): Uint8Array {
    this.#checkOpen();
    return keyBytes(key, this.#engine);
  }

  #nameOf(key: Key): string {
    return checkedKeyText(key, this.#engine);
  }

  #queryOf(range: unknown, options: api.TransactionRangeOptions | undefined): () => RangeQuery {
    return deferError(() => rangeQueryOf(range, options, this.#engine));
  }

  #beginRange(query: () => RangeQuery): RangeRead {
    this.#checkOpen();
    const read = new RangeRead(query(), this.writes);
    if (!isEmptySpan(read.query.span)) this.ranges.push(read);
    return read;
  }

  async *#scan<T>(
    scan: Scan,
    query: () => RangeQuery,
    what: 'entries' | 'keys',
    itemOf: (found: MergedKey) => T,
  ): AsyncGenerator<T> {
    const read = this.#beginRange(query);
    for await (const found of read.merge(this.#pages(read, what, scan))) {
      scan.hasYielded = true;
      yield itemOf(found);
      this.#checkOpen();
    }
  }

  /** Yields the stored pages of a range at the run's revision. A count has a single page. */
  async *#pages(read: RangeRead, what: PageQuery['what'], scan?: Scan): AsyncGenerator<Page> {
    const { span, reverse } = read.query;
    if (isEmptySpan(span)) return;
    this.reader.hold();
    await this.pending.read(this.#locker.take(lockOfRange(span)), scan);
    const readPage: ReadPage = (query, call) =>
      this.pending.read(this.reader.readPage({ ...query, isRaw: true }, call), scan);
    const order = { consistency: 'linearizable', limit: read.storedMax, reverse } as const;
    for (let agrees = false; !agrees;) {
      this.#checkOpen();
      const call = { ...this.#call, ...order, revision: this.reader.revision };
      const pages = pagesOf({ readPage, bounds: this.#engine.bounds }, span, call, what);
      for await (const page of pages) {
        // Only the first page can fall outside the interval, if a concurrent read has narrowed it
        // in the meantime. In that case, start again.
        agrees = this.reader.narrowTo({ since: page.revision, seenAt: page.revision });
        if (!agrees) break;
        yield page;
      }
    }
  }

  /** Builds the entry that the callback sees. An uncommitted write has revision 0. */
  #entryOf<T>({ key, stored, write }: MergedKey): StoreEntry<T> {
    const value = this.#decode<T>(key, valueAfter(write, stored?.value, this.#engine.codec)) as T;
    if (write === undefined) return { ...(stored as StoreEntry), value };
    const { version = 0, createRevision = 0, leaseId: kept } = stored ?? {};
    const leaseId = write.kind === 'set' && !write.keepTtl ? write.leaseId : kept;
    return { key, value, version: version + 1, createRevision, revision: 0, leaseId };
  }

  #decode<T>(name: string, value: Uint8Array | undefined): T | undefined {
    this.#engine.readBudget?.countBytes(value?.length ?? 0);
    // Decode on every read, so that each caller gets its own copy and may modify it.
    return value && (decodeAt(this.#engine.codec, value, name) as T);
  }
}

/** Whether a key has a TTL or a lease after the run's write to it. */
function expiresAfter(write: Write | undefined, stored: RawEntry | undefined): boolean {
  if (write?.kind === 'set' && !write.keepTtl) return (write.ttlMs ?? write.leaseId) !== undefined;
  if (stored) return stored.leaseId !== undefined;
  return write?.kind !== 'delete' && finiteTtl(write?.ttlMs) !== undefined;
}

/** Returns the key as a string, so that its string and byte forms map to the same entry. */
function nameOf(key: Key, bytes: Uint8Array): string {
  return typeof key === 'string' ? key : keyText(bytes);
}
