/**
 * One run of the code of a transaction: what it has read, and what it wants to write.
 *
 * All reads see one revision, but nobody chooses it in advance. Whatever was read was so from one
 * revision to another, and the run keeps what these times have in common:
 *
 *     ann        |--------------------|
 *     bob   |-------------|
 *     run        |--------|            carl is read at the end of this time
 *
 * Nobody knows since when a range was as it is, so a range leaves the run one revision.
 */

import { isRaftError, type RaftError } from '../base/errors.js';
import { anyList, checkOption, invalidOption, refuseExtra } from '../base/options/options.js';
import { step } from './atomic.js';
import type {
  BalsaTransaction,
  StoreInfo,
  TransactionRange,
  TransactionRangeOptions,
} from './balsa-store.js';
import type { CheckedCall, MethodOptions, ReadCall } from './call-options.js';
import { checkValue } from './codec.js';
import type { EngineBounds } from './engine-bounds.js';
import { type KeyLocker, type Observation, observationOf } from './key-locks.js';
import { checkedKeyText, isEmptySpan, keyBytes, keyText, spanOfKey } from './key-range.js';
import type { Page, PageQuery, RawEntry } from './operation.js';
import { optionalRead, optionalWrite } from './optional-read.js';
import { type Hold, type Holder, oneEntry, pagesOf, type ReadPage } from './pages.js';
import type { ReadBudget } from './read-budget.js';
import { deferError, rejectSoon } from './refusal.js';
import type { ExpiryOptions, IncrementOptions, Key, StoreEntry, Value } from './store.js';
import { decodeAt } from './stored-value.js';
import {
  type Found,
  lockOfRange,
  type RangeQuery,
  RangeRead,
  rangeQueryOf,
} from './transaction-range.js';
import { folded, valueAfter, type Write } from './transaction-writes.js';
import { bytesOfWrite, tooLarge, type WriteLimits } from './write-limits.js';

/** What a run needs of its store. */
export interface RunEngine extends Pick<Holder, 'hold'>, WriteLimits {
  readonly info: StoreInfo;
  readonly bounds: EngineBounds;
  readonly readBudget?: ReadBudget;
  readonly keyBytesMax: number;
  readonly options: MethodOptions;
  readonly readPage: ReadPage;
  /** Reads a key without waiting, if the engine can; revision 0 stands for the present. */
  readonly observe: (key: Key, revision: number, call: CheckedCall) => Observation | undefined;
}

/** What the reads of a transaction carry, beside its options. */
export interface InTransaction {
  /**
   * When it was called. A read of an earlier revision rejects with `RAFT_COMPACTED` if it finds a
   * key whose time was over by then. The next run gets a revision without that key.
   */
  readonly beganMs?: number;
}

/** What all runs of a transaction share. */
export interface RunOwner extends Required<InTransaction> {
  readonly engine: RunEngine;
  readonly call: CheckedCall;
  readonly locker: KeyLocker;
}

/** What the run before has left behind. */
export interface Known {
  /** What the store has answered to the last commit, by key. */
  readonly observations: ReadonlyMap<string, Observation>;
  /** What was seen earlier is outdated. */
  readonly from: number;
  /** Believes the store only, and not what other transactions have seen. */
  readonly isAlone: boolean;
}

const limitCodes: readonly string[] = ['RAFT_VALUE_TOO_LARGE', 'RAFT_OVERLOADED'];

export class TransactionRun implements BalsaTransaction {
  readonly reads: Map<string, Observation> = new Map();
  readonly ranges: RangeRead[] = [];
  readonly writes: Map<string, Write> = new Map();
  /** The keys that were set with `optionalWrite`. */
  optionalWrites: Map<string, Write> | undefined;
  /** The store itself has answered since the transaction began, and not only a key lock. */
  isProven = true;
  /** The history that the run needs is forgotten. */
  isOutdated = false;
  /** A limit has refused a write. The others must not commit, even if the code catches this. */
  refusal: RaftError | undefined;
  /** It has to call `resolveTtls` before it commits. */
  hasOpenTtls = false;
  /** Of `writes`. They count as outstanding until `release`. */
  #bytes = 0;
  #isOver = false;
  /** The keys that were read only with `optionalRead`. */
  #optional: Set<string> | undefined;
  /** Keeps the history for the later reads of the run. */
  #hold: Hold | undefined;
  readonly #engine: RunEngine;
  readonly #call: CheckedCall;
  readonly #locker: KeyLocker;
  readonly #beganMs: number;
  readonly #known: Known;
  #from: number;
  #to = Number.POSITIVE_INFINITY;

  constructor({ engine, call, locker, beganMs }: RunOwner, known: Known) {
    this.#beganMs = beganMs;
    this.#engine = engine;
    this.#call = call;
    this.#locker = locker;
    this.#known = known;
    this.#from = known.from;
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
    this.increment = (key, by, options) => methods.increment.call(this, key, by, options);
  }

  info(): StoreInfo {
    return this.#engine.info;
  }

  get<T = Value>(key: Key, mode?: unknown): Promise<T | undefined> {
    try {
      this.#checkOpen();
      const name = checkedKeyText(key, this.#engine);
      const written = this.writes.get(name);
      if (mode !== optionalRead) this.#optional?.delete(name);
      else if (!this.reads.has(name)) this.#optional = (this.#optional ?? new Set()).add(name);
      const { readBudget } = this.#engine;
      if (needsStore(written)) this.#hold ??= this.#engine.hold(0);
      if (readBudget?.isSpent()) return readBudget.wait().then(() => this.#get<T>(name, written));
      return Promise.resolve(this.#get<T>(name, written));
    } catch (error) {
      return rejectSoon(error);
    }
  }

  /** `written` is what the run had written to the key when `get` was called. */
  #get<T>(name: string, written: Write | undefined): Promise<T | undefined> | T | undefined {
    if (needsStore(written) && !this.reads.has(name)) {
      const observation = this.#lookAtOnce(name);
      if (observation === undefined) return this.#getLater(name, written);
      this.reads.set(name, observation);
    }
    return this.#valueOf(name, written);
  }

  async #getLater<T>(name: string, written: Write | undefined): Promise<T | undefined> {
    const { readBudget } = this.#engine;
    const observation = await this.#look(name);
    // Another `get` of the same key may have been faster.
    if (!this.reads.has(name)) this.reads.set(name, observation);
    // All that have waited for one key go on together.
    if (readBudget?.isSpent()) await readBudget.wait();
    return this.#valueOf(name, written);
  }

  #valueOf<T>(name: string, written: Write | undefined): T | undefined {
    return this.#decode(name, valueAfter(written, this.reads.get(name)?.value, this.#engine.codec));
  }

  /**
   * Reads the record of `once`, before any other key. If there is none, that does not fix the
   * revision of the run, which would be outdated after any wait for a key. The commit checks it.
   */
  async getRecord(key: Uint8Array): Promise<Value | undefined> {
    const [from, to] = [this.#from, this.#to];
    const record = await this.get(key);
    if (record !== undefined || this.#known.isAlone) return record;
    [this.#from, this.#to] = [from, to];
    this.isProven = false;
    return undefined;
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
    if (read.isPlain)
      for await (const page of this.#pages(read, 'count')) count = read.counted(page);
    else for await (const _ of read.merge(this.#pages(read, 'keys'))) count += 1;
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
      return { kind: 'set', key: bytes, value: encoded, ttlMs, leaseId, keepTtl };
    };
    if (mode === optionalWrite) {
      this.optionalWrites ??= new Map();
      this.optionalWrites.set(nameOf(key, bytes), writeOf());
    } else this.#write(nameOf(key, bytes), writeOf);
  }

  delete(key: Key, extra?: never): void {
    refuseExtra(extra, 'only a key; for a condition, read the key first');
    const bytes = this.#keyOf(key);
    this.#write(nameOf(key, bytes), () => ({ kind: 'delete', span: spanOfKey(bytes) }));
  }

  increment(key: Key, by?: number, options?: Pick<IncrementOptions, 'ttlMs'>): void {
    const bytes = this.#keyOf(key);
    const { ttlMs } = checkOption(this.#engine.options.ttl, '', options);
    const write = {
      kind: 'increment',
      key: bytes,
      by: checkOption(step, 'by', by),
      ttlMs,
    } as const;
    this.#write(nameOf(key, bytes), () => write);
  }

  /** Reads the keys whose TTL depends on whether they exist (see `Write`). */
  async resolveTtls(): Promise<void> {
    for (const [name, write] of this.writes) {
      if (write.kind !== 'set' || !write.keepTtl || write.ttlMs === undefined) continue;
      this.#hold ??= this.#engine.hold(0);
      const observation = this.reads.get(name) ?? (await this.#look(name));
      this.#checkOpen();
      this.reads.set(name, observation);
      const expiry = observation.value ? { ttlMs: undefined } : { keepTtl: false };
      this.writes.set(name, { ...write, ...expiry });
    }
  }

  /** For a commit that is too large. Returns whether it had optional writes. */
  dropOptionalWrites(): boolean {
    const hadWrites = this.optionalWrites !== undefined;
    this.optionalWrites = undefined;
    return hadWrites;
  }

  /** For a commit that is too large. Returns whether it has fewer checks now. */
  dropOptionalReads(): boolean {
    // Optional writes may depend on these reads.
    this.dropOptionalWrites();
    const { size } = this.reads;
    for (const name of this.#optional ?? []) this.reads.delete(name);
    return this.reads.size < size;
  }

  /** The code has ended, and may make no further call. */
  end(): void {
    this.#isOver = true;
    this.#hold?.[Symbol.dispose]();
  }

  /** Its writes are dropped, or handed to the engine, which counts them itself. */
  release(): void {
    this.#engine.outstanding.count(-this.#bytes);
    this.#bytes = 0;
  }

  #write(name: string, writeOf: () => Write): void {
    const { writeBytesMax, operationsMax, outstanding, codec } = this.#engine;
    if (this.writes.size >= operationsMax && !this.writes.has(name)) {
      this.refusal ??= tooMany('writes', `more than ${operationsMax} keys`, operationsMax);
    }
    if (this.refusal) throw this.refusal;
    try {
      const earlier = this.writes.get(name);
      const operation = folded(earlier, writeOf(), codec);
      const change = bytesOfWrite(operation) - bytesOfWrite(earlier);
      if (this.#bytes + change > writeBytesMax) throw tooLarge(writeBytesMax);
      this.#bytes += change;
      outstanding.count(change);
      this.writes.set(name, operation);
      this.hasOpenTtls ||= earlier?.kind === 'increment' && operation.kind === 'set';
    } catch (error) {
      if (isRaftError(error) && limitCodes.includes(error.code)) this.refusal = error;
      throw error;
    }
  }

  /** The revision of the next read; 0 stands for the present. */
  get #revision(): number {
    return Number.isFinite(this.#to) ? this.#to : 0;
  }

  #checkOpen(): void {
    if (!this.#isOver) return;
    throw invalidOption('tx', 'is used after its transaction', 'only calls that the code awaits');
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
    const read = new RangeRead(query(), this.writes);
    if (!isEmptySpan(read.query.span)) this.ranges.push(read);
    return read;
  }

  /** The pages of the store at the revision of the run. A count has one. */
  async *#pages(read: RangeRead, what: PageQuery['what']): AsyncGenerator<Page> {
    const { span, reverse } = read.query;
    if (isEmptySpan(span)) return;
    this.#hold ??= this.#engine.hold(0);
    await this.#locker.take(lockOfRange(span));
    const readPage: ReadPage = (query, call) => this.#readPage({ ...query, isRaw: true }, call);
    const order = { consistency: 'linearizable', limit: read.storedMax, reverse } as const;
    for (let agrees = false; !agrees; ) {
      this.#checkOpen();
      const call = { ...this.#call, ...order, revision: this.#revision };
      for await (const page of pagesOf(
        { readPage, bounds: this.#engine.bounds },
        span,
        call,
        what,
      )) {
        // Only the first page can disagree: another read has chosen the revision meanwhile.
        agrees = this.#agrees({ since: page.revision, seenAt: page.revision });
        if (!agrees) break;
        yield page;
      }
    }
  }

  /** A write of the run has no revision yet. */
  #entryOf<T>({ key, stored, write }: Found): StoreEntry<T> {
    const value = this.#decode<T>(key, valueAfter(write, stored?.value, this.#engine.codec)) as T;
    if (write === undefined) return { ...(stored as StoreEntry), value };
    const { version = 0, createRevision = 0, leaseId: kept } = stored ?? {};
    const leaseId = write.kind === 'set' && !write.keepTtl ? write.leaseId : kept;
    return { key, value, version: version + 1, createRevision, revision: 0, leaseId };
  }

  #decode<T>(name: string, value: Uint8Array | undefined): T | undefined {
    this.#engine.readBudget?.countBytes(value?.length ?? 0);
    // Each caller gets a copy of its own, and may change it.
    return value && (decodeAt(this.#engine.codec, value, name) as T);
  }

  /** The usual case: no other transaction has the key, and the engine need not ask for it. */
  #lookAtOnce(name: string): Observation | undefined {
    if (this.#known.observations.has(name) || !this.#locker.takeIfFree(name)) return undefined;
    const observation = this.#engine.observe(name, this.#revision, this.#call);
    return observation && this.#agrees(observation) ? observation : undefined;
  }

  async #look(name: string): Promise<Observation> {
    const told = await this.#locker.take(name);
    const known = this.#known.observations.get(name);
    if (known && known.seenAt >= (told?.seenAt ?? 0) && this.#agrees(known)) return known;
    if (told && !this.#known.isAlone && this.#agrees(told)) {
      this.isProven = false;
      return told;
    }
    for (;;) {
      const revision = this.#revision;
      const seen = this.#engine.observe(name, revision, this.#call);
      const observation = seen ?? (await this.#ask(keyBytes(name, this.#engine), revision));
      // Of two reads at once, the later one may have seen more. It has to look again.
      if (this.#agrees(observation)) return observation;
    }
  }

  /** Whether it was so at a time of this run; then the run keeps to the time in common. */
  #agrees({ since, seenAt }: Pick<Observation, 'since' | 'seenAt'>): boolean {
    if (since > this.#to || seenAt < this.#from) return false;
    this.#from = Math.max(this.#from, since);
    this.#to = Math.min(this.#to, seenAt);
    return true;
  }

  async #ask(key: Uint8Array, revision: number): Promise<Observation> {
    return await ask((query, call) => this.#readPage(query, call), key, revision, this.#call);
  }

  async #readPage(query: PageQuery, call: ReadCall): Promise<Page> {
    try {
      return await this.#engine.readPage(query, { ...call, beganMs: this.#beganMs } as ReadCall);
    } catch (error) {
      if (isRaftError(error, 'RAFT_COMPACTED')) this.isOutdated = true;
      throw error;
    }
  }
}

/** What a key is at present, outside of any run. */
export async function lookAt(
  engine: RunEngine,
  key: string,
  call: CheckedCall,
): Promise<Observation> {
  return (
    engine.observe(key, 0, call) ?? (await ask(engine.readPage, keyBytes(key, engine), 0, call))
  );
}

async function ask(
  readPage: ReadPage,
  key: Uint8Array,
  revision: number,
  call: CheckedCall,
): Promise<Observation> {
  const query = { ...oneEntry(spanOfKey(key), revision), isRaw: true };
  const page = await readPage(query, { ...call, consistency: 'linearizable' });
  const entry = page.entries[0] as RawEntry | undefined;
  return observationOf(entry?.value, entry?.revision ?? 0, revision || page.revision);
}

export function tooMany(what: 'reads' | 'writes', count: string, most: number): RaftError {
  const expected = `at most ${most} in one transaction of this store`;
  return invalidOption(what, `are ${count}`, expected);
}

function needsStore(written: Write | undefined): boolean {
  return written === undefined || written.kind === 'increment';
}

/** A key may be given as text and as bytes. */
function nameOf(key: Key, bytes: Uint8Array): string {
  return typeof key === 'string' ? key : keyText(bytes);
}
