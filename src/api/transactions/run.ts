/**
 * The `tx` object that a transaction's callback receives. A `TransactionRun` is one run (attempt)
 * of the callback: it records what was read and buffers the writes. `transaction.ts` then commits
 * them, or starts another run after a conflict. `run-reader.ts` keeps the reads consistent, and
 * `run-engine.ts` defines what a run needs from its store.
 */

import { isRaftError, type RaftError } from '../../base/errors.js';
import {
  anyList,
  checkOption,
  optionError,
  rejectExtraOptions,
} from '../../base/options/options.js';
import type { CheckedCall } from '../call-options.js';
import { finiteTtl } from '../call-options.js';
import { checkValue } from '../codec.js';
import { JoinedReads } from '../joined-reads.js';
import { checkedKeyText, isEmptySpan, keyBytes, keyText, spanOfKey } from '../key-range.js';
import type { Page, PageQuery } from '../operation.js';
import { optionalRead, optionalWrite } from '../optional-access.js';
import { pagesOf, type ReadPage } from '../pages.js';
import type {
  Amount,
  ExpiryOptions,
  IncrementOptions,
  Key,
  StoreEntry,
  StoreInfo,
  Transaction,
  TransactionRange,
  TransactionRangeOptions,
  Value,
} from '../store.js';
import { deferError, rejectSoon } from '../store-errors.js';
import { decodeAt } from '../stored-value.js';
import { bytesOfWrite, tooLarge } from '../write-limits.js';
import { incrementOf } from '../writes/write.js';
import type { KeyLocker, Observation } from './key-locks.js';
import { PendingWork } from './pending-calls.js';
import { lockOfRange, type MergedKey, type RangeQuery, RangeRead, rangeQueryOf } from './range.js';
import {
  observeLatest,
  type RunEngine,
  type RunHints,
  type RunOwner,
  tooMany,
} from './run-engine.js';
import { RunReader } from './run-reader.js';
import { mergeWrites, valueAfter, type Write, withResolvedTtl } from './writes.js';

const limitCodes: readonly string[] = ['RAFT_VALUE_TOO_LARGE', 'RAFT_OVERLOADED'];

export class TransactionRun implements Transaction {
  readonly reads: Map<string, Observation> = new Map();
  readonly ranges: RangeRead[] = [];
  readonly writes: Map<string, Write> = new Map();
  /** The queue and the cache find this on `tx` (`features/shared/transactions.ts`). */
  readonly work: PendingWork;
  readonly joined: JoinedReads;
  readonly reader: RunReader;
  /** The keys that were set with `optionalWrite`. */
  optionalWrites: Map<string, Write> | undefined;
  /** Set when a write exceeds a limit. Nothing may then commit, even if the callback catches it. */
  limitError: RaftError | undefined;
  /** Whether `resolveTtls` must be called before the commit. */
  hasUnresolvedTtls = false;
  /** The size of the values in `writes`, which counts as outstanding until `release`. */
  #bytes = 0;
  /** The keys that were read only with `optionalRead`. */
  #optional: Set<string> | undefined;
  readonly #engine: RunEngine;
  readonly #call: CheckedCall;
  readonly #locker: KeyLocker;

  constructor(owner: RunOwner, hints: RunHints) {
    const { engine, call, locker } = owner;
    this.work = new PendingWork(engine.workDelays);
    this.reader = new RunReader(owner, hints);
    this.joined = new JoinedReads(this, owner);
    this.#engine = engine;
    this.#call = call;
    this.#locker = locker;
    // The callback may destructure `tx`. Getters could bind on demand, but spies need plain
    // properties. Closures are several times cheaper to create than the results of `bind`.
    const methods = TransactionRun.prototype;
    this.info = () => methods.info.call(this);
    this.get = (key, mode) => methods.get.call(this, key, mode) as never;
    this.getMany = (keys) => methods.getMany.call(this, keys) as never;
    this.entries = (range, options) => methods.entries.call(this, range, options) as never;
    this.keys = (range, options) => methods.keys.call(this, range, options);
    this.count = (range, options) => methods.count.call(this, range, options);
    this.set = (key, value, options, mode) => methods.set.call(this, key, value, options, mode);
    this.delete = (key, extra) => methods.delete.call(this, key, extra);
    this.increment = (key, ...args) => methods.increment.call(this, key, ...args);
  }

  info(): StoreInfo {
    return this.#engine.info;
  }

  get<T = Value>(key: Key, mode?: unknown): Promise<T | undefined> {
    try {
      this.#checkOpen();
      const name = checkedKeyText(key, this.#engine);
      const written = this.writes.get(name);
      if (mode !== optionalRead) {
        this.#optional?.delete(name);
      } else if (!this.reads.has(name)) {
        this.#optional ??= new Set();
        this.#optional.add(name);
      }
      const { readBudget } = this.#engine;
      if (needsStore(written)) this.reader.hold();
      this.work.markLoads();
      return this.work.read(
        readBudget?.isSpent()
          ? readBudget.wait().then(() => this.#get<T>(name, written))
          : this.#get<T>(name, written),
      );
    } catch (error) {
      return rejectSoon(error);
    }
  }

  /** `written` is what the run had written to the key when `get` was called. */
  #get<T>(name: string, written: Write | undefined): Promise<T | undefined> | T | undefined {
    if (needsStore(written) && !this.reads.has(name)) {
      const observation = this.reader.observeSync(name);
      if (observation === undefined) return this.#getLater(name, written);
      this.reads.set(name, observation);
    }
    return this.#valueOf(name, written);
  }

  async #getLater<T>(name: string, written: Write | undefined): Promise<T | undefined> {
    const { readBudget } = this.#engine;
    const observation = await this.reader.observe(name);
    // A concurrent `get` of the same key may have finished first.
    if (!this.reads.has(name)) this.reads.set(name, observation);
    // All transactions that waited for this key may resume together, so check the budget again.
    if (readBudget?.isSpent()) await readBudget.wait();
    return this.#valueOf(name, written);
  }

  #valueOf<T>(name: string, written: Write | undefined): T | undefined {
    return this.#decode(name, valueAfter(written, this.reads.get(name)?.value, this.#engine.codec));
  }

  /** Reads the transaction's idempotency record (`once`), before any other key. */
  getRecord(key: Uint8Array): Promise<Value | undefined> {
    return this.reader.readRecord(() => this.get(key));
  }

  async getMany<T = Value>(keys: Iterable<Key>): Promise<(T | undefined)[]> {
    const list = checkOption(anyList<Key>('keys'), 'keys', keys);
    return await Promise.all(list.map((key) => this.get<T>(key)));
  }

  entries<T = Value>(
    range?: TransactionRange,
    options?: TransactionRangeOptions,
  ): AsyncIterableIterator<StoreEntry<T>> {
    return this.#entries<T>(this.#queryOf(range, options));
  }

  async *#entries<T>(query: () => RangeQuery): AsyncGenerator<StoreEntry<T>> {
    const read = this.#beginRange(query);
    for await (const found of read.merge(this.#pages(read, 'entries'))) {
      yield this.#entryOf<T>(found);
      this.#checkOpen();
    }
  }

  keys(range?: TransactionRange, options?: TransactionRangeOptions): AsyncIterableIterator<string> {
    return this.#keys(this.#queryOf(range, options));
  }

  async *#keys(query: () => RangeQuery): AsyncGenerator<string> {
    const read = this.#beginRange(query);
    for await (const { key } of read.merge(this.#pages(read, 'keys'))) {
      yield key;
      this.#checkOpen();
    }
  }

  async count(range?: TransactionRange, options?: TransactionRangeOptions): Promise<number> {
    const read = this.#beginRange(this.#queryOf(range, options));
    let count = 0;
    if (read.isPlain) {
      for await (const page of this.#pages(read, 'count')) count = read.counted(page);
    } else {
      for await (const _ of read.merge(this.#pages(read, 'keys'))) count += 1;
    }
    return count;
  }

  set(key: Key, value: Value, options?: ExpiryOptions, mode?: unknown): void {
    const bytes = this.#keyOf(key);
    checkValue(value);
    const { ttlMs, leaseId, keepTtl } = checkOption(this.#engine.options.expiry, '', options);
    const { codec, valueBytesMax, outstanding } = this.#engine;
    const writeOf = (): Write => {
      outstanding.admit(this.#bytes);
      const encoded = codec.encode(value, valueBytesMax);
      return { kind: 'set', key: bytes, value: encoded, ttlMs: finiteTtl(ttlMs), leaseId, keepTtl };
    };
    if (mode === optionalWrite) {
      this.optionalWrites ??= new Map();
      this.optionalWrites.set(nameOf(key, bytes), writeOf());
    } else {
      this.joined.checkSet(nameOf(key, bytes));
      this.#write(nameOf(key, bytes), writeOf);
    }
  }

  delete(key: Key, extra?: never): void {
    rejectExtraOptions(
      extra,
      'tx.delete() takes no options. For a conditional delete, read the key with tx.get() first.',
    );
    const bytes = this.#keyOf(key);
    this.#write(nameOf(key, bytes), () => ({ kind: 'delete', span: spanOfKey(bytes) }));
  }

  increment(key: Key, ...args: Amount<Pick<IncrementOptions, 'ttlMs'>>): void {
    const bytes = this.#keyOf(key);
    const write = incrementOf(bytes, args, checkOption(this.#engine.options.ttl, '', args[1]));
    this.#write(nameOf(key, bytes), () => write);
  }

  /** Resolves each `set` with `keepTtl` (see `Write`) by reading its key. */
  async resolveTtls(): Promise<void> {
    for (const [name, write] of this.writes) {
      if (write.kind !== 'set' || !write.keepTtl) continue;
      this.reader.hold();
      const observation = this.reads.get(name) ?? (await this.reader.observe(name));
      this.#checkOpen();
      this.reads.set(name, observation);
      this.writes.set(name, withResolvedTtl(write, { exists: observation.value !== undefined }));
    }
  }

  /** Adds a key to those that the commit checks. */
  addRead(name: string, observation: Observation, { isOptional }: { isOptional: boolean }): void {
    this.reads.set(name, observation);
    if (!isOptional) return;
    this.#optional ??= new Set();
    this.#optional.add(name);
  }

  /** Whether everything that the callback has read through `tx` is committed and still current. */
  async isCurrent(): Promise<boolean> {
    if (this.writes.size > 0 || this.ranges.length > 0) return false;
    const isSame = async ([name, { revision }]: [string, Observation]): Promise<boolean> =>
      (await observeLatest(this.#engine, name, this.#call)).revision === revision;
    return (await Promise.all(Array.from(this.reads, isSame))).every(Boolean);
  }

  /** Releases the key locks before waiting for other work that might need them. */
  shareKeys(): void {
    this.#locker.shareAll();
  }

  /** Drops the optional writes from a commit that is too large. Returns whether there were any. */
  dropOptionalWrites(): boolean {
    const hadWrites = this.optionalWrites !== undefined;
    this.optionalWrites = undefined;
    return hadWrites;
  }

  /** Drops the optional reads from a commit that is too large. Returns whether there were any. */
  dropOptionalReads(): boolean {
    // Optional writes may depend on these reads.
    this.dropOptionalWrites();
    const { size } = this.reads;
    for (const name of this.#optional ?? []) this.reads.delete(name);
    return this.reads.size < size;
  }

  /** Closes the run after the callback has finished. Any later use of `tx` fails. */
  end(): void {
    if (!this.work.isFinished) this.#engine.outside.end();
    this.work.isFinished = true;
    this.reader.release();
  }

  /**
   * Stops counting the writes toward the limit on in-flight bytes. If they are sent, the engine
   * counts them again.
   */
  release(): void {
    this.#engine.outstanding.count(-this.#bytes);
    this.#bytes = 0;
  }

  #write(name: string, writeOf: () => Write): void {
    const { writeBytesMax, outstanding, codec } = this.#engine;
    const operationsMax = this.#engine.keysMax ?? this.#engine.operationsMax;
    if (this.writes.size >= operationsMax && !this.writes.has(name)) {
      this.limitError ??= tooMany('writes', `more than ${operationsMax} keys`, { operationsMax });
    }
    if (this.limitError) throw this.limitError;
    try {
      const earlier = this.writes.get(name);
      const operation = mergeWrites(earlier, writeOf(), codec);
      const change = bytesOfWrite(operation) - bytesOfWrite(earlier);
      if (this.#bytes + change > writeBytesMax) throw tooLarge(writeBytesMax);
      this.#bytes += change;
      outstanding.count(change);
      this.writes.set(name, operation);
      this.hasUnresolvedTtls ||= operation.kind === 'set' && operation.keepTtl === true;
    } catch (error) {
      if (isRaftError(error) && limitCodes.includes(error.code)) this.limitError = error;
      throw error;
    }
  }

  #checkOpen(): void {
    this.work.calls += 1;
    if (!this.work.isFinished) return;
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

  #queryOf(range: unknown, options: TransactionRangeOptions | undefined): () => RangeQuery {
    return deferError(() => rangeQueryOf(range, options, this.#engine));
  }

  #beginRange(query: () => RangeQuery): RangeRead {
    this.#checkOpen();
    this.work.markLoads();
    const read = new RangeRead(query(), this.writes);
    if (!isEmptySpan(read.query.span)) this.ranges.push(read);
    return read;
  }

  /** Yields the stored pages of a range at the run's revision. A count has a single page. */
  async *#pages(read: RangeRead, what: PageQuery['what']): AsyncGenerator<Page> {
    const { span, reverse } = read.query;
    if (isEmptySpan(span)) return;
    this.reader.hold();
    await this.work.read(this.#locker.take(lockOfRange(span)));
    const readPage: ReadPage = (query, call) =>
      this.work.read(this.reader.readPage({ ...query, isRaw: true }, call));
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

function needsStore(written: Write | undefined): boolean {
  return written === undefined || written.kind === 'increment';
}

/** Returns the key as a string, so that its string and byte forms map to the same entry. */
function nameOf(key: Key, bytes: Uint8Array): string {
  return typeof key === 'string' ? key : keyText(bytes);
}
