/**
 * How a client of this process reads. It looks into the memory of the leader, and sends a message
 * only if that is not possible.
 */

import type { CheckedCall, CheckedRead, ReadCall, WriteCall } from '../api/call-options.js';
import { anyKey, keyBytes, keyText, spanOf, watchedSpanOf } from '../api/key-range.js';
import type { Page, PageQuery } from '../api/operation.js';
import { isOneEntry } from '../api/pages.js';
import { compacted, notYet, tryGet } from '../api/refusal.js';
import type * as api from '../api/store.js';
import type { Key, KeyRange } from '../api/store.js';
import { type EngineOptions, StoreMethods } from '../api/store-methods.js';
import { anyList, checkOption, type Option } from '../options.js';
import type { BatchWriter } from '../protocol/batch-writer.js';
import { commandFlag, op } from '../protocol/command.js';
import { outcome } from '../protocol/outcome.js';
import { isWellFormed, writeUtf8 } from '../protocol/text.js';
import type { Value } from '../protocol/value.js';
import { isAbsent, isUnreadable } from '../store/reader.js';
import { CommandAnswer, decode, entriesOf, leaseName, type WholeRead } from './answers.js';
import type { BatchOptions } from './batch.js';
import type { Batcher } from './batcher.js';
import type { ClientCore } from './core.js';
import { stopped } from './failure.js';
import type { Hold } from './watches/history-holds.js';
import { WatchIterator } from './watches/watch.js';

/** What `look` returns if the memory of the leader cannot be read now. */
const unreadable = Symbol('unreadable');
/** One read in this many asks the leader. The reads in between take a few ms in total. */
const looksMax = 5_000;
/** Keys that one part of a long `getMany` asks for. */
const partKeysMax = 4_096;
const listOfKeys: Option<readonly Key[]> = anyList('keys');

/** When a call began that needs several requests. Its time limit is for all of them. */
type Begun = Pick<BatchOptions, 'sinceMs'>;

export abstract class ClientReads extends StoreMethods {
  protected readonly core: ClientCore;
  /** The bytes of the key that is looked at. */
  readonly #probe: { readonly bytes: Buffer; readonly view: DataView };

  constructor(core: ClientCore, origin: EngineOptions | StoreMethods) {
    super(origin);
    this.core = core;
    const bytes = Buffer.allocUnsafeSlow(this.common.keyBytesMax);
    this.#probe = { bytes, view: new DataView(bytes.buffer, bytes.byteOffset, bytes.length) };
  }

  /** Whether every call is refused. */
  abstract readonly isClosed: boolean;

  get<T = Value>(key: Key, options?: api.ReadOptions): Promise<T | undefined> {
    try {
      if (options === undefined) {
        const value = this.#mustAsk() ? unreadable : this.#look(key);
        if (value !== unreadable) return Promise.resolve(value as T | undefined);
        return this.core.reads.add(this.usualOptions(this.core.reads), op.get, this.key(key));
      }
      const call = checkOption(this.common.options.read, '', options);
      const { revision } = call;
      const numbers = revision === 0 ? undefined : [revision];
      const batchOptions = this.batchOptionsOf(call, true);
      const answer = this.core.reads.add<unknown>(
        batchOptions,
        op.get,
        this.key(key),
        undefined,
        numbers,
      );
      return (revision === 0 ? answer : valueAt(answer, revision)) as Promise<T | undefined>;
    } catch (error) {
      return Promise.reject(error);
    }
  }

  peek<T = Value>(key: Key): T | undefined {
    const value = this.#look(key);
    if (value !== unreadable) return value as T | undefined;
    throw tryGet('no leader can be read now: there is an election, or a node has just started');
  }

  override async getMany<T = Value>(
    keys: Iterable<Key>,
    options?: api.ReadOptions,
  ): Promise<(T | undefined)[]> {
    const call = checkOption(this.common.options.read, '', options);
    const list = Array.from(checkOption(listOfKeys, 'keys', keys), (key) => this.key(key));
    if (list.length === 0) return [];
    const sinceMs = this.core.requests.clock.nowMs();
    const numbers = call.revision === 0 ? undefined : [call.revision];
    const read = await this.core.reads.addWhole<WholeRead>(
      this.batchOptionsOf(call, true),
      (writer) => list.every((key) => writer.add(op.get, key, undefined, numbers)),
    );
    const isWhole = read.answers.length === list.length;
    if (isWhole) return this.#valuesOf(read.answers, list, call.revision) as T[];
    // `compact` respects no hold. Then the read begins again, and at last asks for one long answer.
    const long = { ...call, sinceMs };
    const values = (await this.#getInParts(list, long)) ?? (await this.#getInParts(list, long));
    return (values ?? (await this.#getAtOnce(list, long))) as T[];
  }

  /** Reads large values at one revision. `undefined` if `compact` has overtaken the read. */
  async #getInParts(
    list: readonly Key[],
    call: CheckedRead & Begun,
  ): Promise<unknown[] | undefined> {
    using _hold = this.hold(call.revision);
    const values: unknown[] = [];
    for (let { revision } = call; values.length < list.length; ) {
      const keys = list.slice(values.length, values.length + partKeysMax);
      const numbers = revision === 0 ? undefined : [revision];
      // As many keys as fit, and at least one.
      const encode = (writer: BatchWriter): boolean =>
        keys.findIndex((key) => !writer.add(op.get, key, undefined, numbers)) !== 0;
      const read = await this.#askForPart(call, revision, (batchOptions) =>
        this.core.reads.addWhole<WholeRead>(batchOptions, encode),
      );
      if (call.revision === 0 && read.answers[0]?.outcome === outcome.compacted) return undefined;
      values.push(...this.#valuesOf(read.answers, keys, revision));
      revision ||= read.revision;
    }
    return values;
  }

  async #getAtOnce(list: readonly Key[], call: ReadCall & Begun): Promise<unknown[]> {
    const { answers } = await this.core.reads.addWhole<WholeRead>(
      this.batchOptionsOf(call, true),
      (writer) => writer.add(op.atomic, '') && list.every((key) => writer.add(op.get, key)),
    );
    return this.#valuesOf(answers.slice(1), list, 0);
  }

  #valuesOf(answers: WholeRead['answers'], keys: readonly Key[], revision: number): unknown[] {
    return answers.map((answer, at) => {
      refuseRevision(answer, revision);
      const { bytes } = answer;
      if (answer.outcome !== outcome.ok) return undefined;
      return decode(this.common.codec, keys[at] ?? '', { bytes, start: 0, end: bytes.length });
    });
  }

  watch<T = Value>(
    target: Key | KeyRange,
    options?: api.WatchOptions,
  ): AsyncIterableIterator<api.RevisionChanges<T>> {
    const changes = new WatchIterator((iterator) => {
      const { since, node, signal } = checkOption(this.common.options.watch, '', options);
      const span = watchedSpanOf(target, this.common);
      const signals = signal ? [this.closing.signal, signal] : [this.closing.signal];
      const { pin } = this.core.routes.to(node);
      if (this.isClosed) throw stopped('rejected');
      return this.core.watches.open({ span, since, pin, signals }, iterator);
    });
    return changes as AsyncIterableIterator<api.RevisionChanges<T>>;
  }

  /**
   * Resolves to a log index. Every write that was acknowledged so far is at or before it, so a node
   * that has applied the log up to there has them all (ReadIndex, dissertation §6.4). Rejects as
   * `get` does.
   */
  async readIndex(options?: api.ReadOptions): Promise<number> {
    const call = checkOption(this.common.options.read, '', options);
    return (await this.now(call)).index;
  }

  /** Where log and store are, at least. */
  protected now(call: ReadCall): Promise<WholeRead> {
    return this.core.reads.addWhole(this.batchOptionsOf(call, true), () => true);
  }

  protected override hold(revision: number): Hold {
    return this.core.watches.holds.take(revision);
  }

  protected override async readPage(query: PageQuery, call: ReadCall): Promise<Page> {
    const known = this.#lookAt(query, call);
    if (known !== undefined) return known;
    // A count may take many parts. A scan of entries has a hold already.
    using _hold = query.what === 'count' ? this.hold(query.revision) : undefined;
    const { codec } = this.common;
    const isCount = query.what === 'count';
    const flags =
      (query.isReverse ? commandFlag.isReverse : 0) |
      (query.what === 'keys' ? commandFlag.isKeysOnly : 0) |
      (isCount ? commandFlag.isCount : 0);
    let { start, end, revision } = query;
    let count = 0;
    for (;;) {
      const limit = isCount ? Number.MAX_SAFE_INTEGER : query.limit;
      const encode = (writer: BatchWriter): boolean =>
        writer.addSpan(op.page, { start, end }, [limit, revision], flags);
      const answer = await this.#askForPart(call, revision, (batchOptions) =>
        this.core.reads.addBy<CommandAnswer>(batchOptions, op.page, encode),
      );
      refuseRevision(answer, revision);
      revision ||= answer.revision;
      const hasMore = answer.outcome === outcome.done;
      const entries = entriesOf(answer.bytes, codec, isCount ? 8 : 0);
      if (isCount) count += answer.bytes.readDoubleLE();
      // The last one only says where the next page begins.
      const last = hasMore ? entries.pop() : undefined;
      if (last === undefined || (!isCount && entries.length > 0)) {
        return { revision, entries, hasMore, count };
      }
      // A part without entries: there are many deleted keys, or they are only counted.
      const next = spanOf(last.key, anyKey);
      if (query.isReverse) end = next.start;
      else start = next.end ?? start;
    }
  }

  /**
   * Asks for a part of a long read. A node may lack the revision of the earlier parts. If it lags,
   * it has to catch up first. If it has caught up by a snapshot, the leader is asked instead.
   */
  async #askForPart<Read extends WholeRead | CommandAnswer>(
    call: ReadCall & Begun,
    revision: number,
    send: (batchOptions: BatchOptions) => Promise<Read>,
  ): Promise<Read> {
    const { requests } = this.core;
    const ask = (other?: Partial<ReadCall>): Promise<Read> =>
      send(this.batchOptionsOf({ ...call, ...other }, true));
    const read = await ask();
    const code = read instanceof CommandAnswer ? read.outcome : read.answers[0]?.outcome;
    if (call.node !== undefined) return read;
    if (code === outcome.future && revision <= requests.newestRevision) {
      return await ask({ consistency: 'linearizable' });
    }
    if (code !== outcome.compacted) return read;
    return await ask({ node: requests.routing.leaderId }).catch(() => read);
  }

  /** What a call without options has. */
  protected usualOptions({ options }: Batcher): BatchOptions {
    if (this.isClosed) throw stopped('rejected');
    return options;
  }

  /** What a checked call has. */
  protected batchOptionsOf(
    call: CheckedCall & Partial<ReadCall & WriteCall> & Begun,
    isRead: boolean,
  ): BatchOptions {
    if (this.isClosed) throw stopped('rejected');
    const { timeoutMs, signal, consistency = 'linearizable', once, sinceMs } = call;
    const route = this.core.routes.to(call.node, once?.session);
    return { route, isRead, timeoutMs, signal, consistency, serial: once?.serial, sinceMs };
  }

  /** A key as it can be encoded. Throws `RAFT_INVALID_OPTION` or `RAFT_KEY_TOO_LONG`. */
  protected key(key: Key): Key {
    const isPlain = typeof key === 'string' && isWellFormed(key);
    return isPlain ? key : keyBytes(key, this.common);
  }

  /**
   * A program may read in a loop until a value changes. If no read ever waited, nothing else on
   * this thread would run, not even what changes the value. So now and then one asks the leader.
   */
  #mustAsk(): boolean {
    this.core.looks = (this.core.looks + 1) % looksMax;
    return this.core.looks === 0;
  }

  /** The entry of one key in the memory of the leader; `undefined` if that cannot be read now. */
  #lookAt(query: PageQuery, { node, signal, consistency }: ReadCall): Page | undefined {
    const { reader } = this.core;
    const { start, revision } = query;
    const isPlain = node === undefined && consistency === 'linearizable';
    if (reader === undefined || !isPlain || !isOneEntry(query)) return undefined;
    if (this.#mustAsk()) return undefined;
    if (this.isClosed) throw stopped('rejected');
    signal?.throwIfAborted();
    this.#probe.bytes.set(start);
    const length = reader.read(this.#probe, 0, start.length);
    if (length === isUnreadable || (revision !== 0 && revision !== reader.revision)) {
      return undefined;
    }
    const page = { revision: reader.revision, entries: [], hasMore: false, count: 0 };
    if (length === isAbsent) return page;
    const { leaseId, ...head } = reader.head;
    const value = decode(this.common.codec, start, { bytes: reader.bytes, start: 0, end: length });
    const entry = { ...head, key: keyText(start), value, leaseId: leaseName(leaseId) };
    return { ...page, entries: [entry] };
  }

  /** The value of a key in the memory of the leader. */
  #look(key: Key): unknown {
    if (this.isClosed) throw stopped('rejected');
    const { reader } = this.core;
    if (reader === undefined) return unreadable;
    const { bytes } = this.#probe;
    const own = this.key(key);
    const end = typeof own === 'string' ? writeUtf8(own, bytes, 0, bytes.length) : own.length;
    if (end < 0) return keyBytes(key, this.common); // It is too long, and this says so.
    if (typeof own !== 'string') bytes.set(own);
    const length = reader.read(this.#probe, 0, end);
    if (length === isUnreadable) return unreadable;
    if (length === isAbsent) return undefined;
    return decode(this.common.codec, key, { bytes: reader.bytes, start: 0, end: length });
  }
}

/** Refuses the answer to a call that has named a wrong revision. */
export function refuseRevision({ outcome: code, bytes }: CommandAnswer, revision: number): void {
  if (code === outcome.compacted) throw compacted(revision, bytes.readDoubleLE());
  if (code === outcome.future) throw notYet(revision, bytes.readDoubleLE());
}

async function valueAt(answer: Promise<unknown>, revision: number): Promise<unknown> {
  const value = await answer;
  if (value instanceof CommandAnswer) refuseRevision(value, revision);
  return value;
}
