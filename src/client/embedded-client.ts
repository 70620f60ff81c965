/**
 * The store in this process: it turns a call into bytes, and an answer into its result.
 *
 *     set() ── encode ──> batch of this tick ── ring ──> leader ── log, quorum, apply ─┐
 *     await <── one result for each call <── one answer for the batch <── ring ────────┘
 *
 *     get() ── a look into the leader's memory, or a message if that is not possible
 *
 * A `set` passes `Batcher`, `Requests` and `Sender`, and comes back through `batches/answers.ts`.
 * A client lives in one thread, which can be any thread; `connect` (open-clusters.ts) opens it.
 */

import { inspect } from 'node:util';
import { step } from '../api/atomic.js';
import type { CheckedCall, ReadCall, WriteCall } from '../api/call-options.js';
import { checkValue } from '../api/codec.js';
import type { Observation } from '../api/key-locks.js';
import { deletedSpanOf, isRange, keyBytes, keyText, watchedSpanOf } from '../api/key-range.js';
import { lastValues } from '../api/last-values.js';
import type { CommitResult, Page, PageQuery, StoreOperation } from '../api/operation.js';
import type { Hold } from '../api/pages.js';
import { notANumber, rejectSoon, stopped, tryGet } from '../api/refusal.js';
import type * as api from '../api/store.js';
import type { Key, KeyRange } from '../api/store.js';
import { StoreMethods } from '../api/store-methods.js';
import { anyList, checkOption, invalidOption, type Option, whole } from '../options/options.js';
import type { BatchWriter } from '../protocol/batch-writer.js';
import { op } from '../protocol/command.js';
import { numberAt } from '../protocol/number.js';
import { outcome } from '../protocol/outcome.js';
import { EncodedValue, type Value } from '../protocol/value.js';
import { type CommandAnswer, setResultOf } from './batches/answers.js';
import type { BatchOptions } from './batches/batch.js';
import type { Batcher } from './batches/batcher.js';
import { CalendarWatch } from './calendar.js';
import type { Client, ClientCounters, MachineClient } from './client.js';
import { clientName } from './client-name.js';
import { CommandEncoder } from './command-encoder.js';
import { type ClientCore, coreOf } from './core.js';
import type { ImportStep } from './import-step.js';
import { Holdings } from './leases/holdings.js';
import { listLocks } from './leases/lock-list.js';
import { checkLockName } from './leases/lock-name.js';
import { Tickets } from './leases/tickets.js';
import { readTimeLeft } from './leases/time-left.js';
import { machineClient, noMachine } from './machine-client.js';
import { withManySets } from './many-sets.js';
import { unreadable } from './reads/memory-reads.js';
import { type Begun, MessageReads } from './reads/message-reads.js';
import { commitResultOf, deleteResultOf, refuseRevision, unlessEnded } from './results.js';
import type { ClientSetup } from './setup.js';
import { WatchIterator } from './watches/watch.js';

type BatchCall = CheckedCall & Partial<ReadCall & WriteCall> & Begun;

const listOfKeys: Option<readonly Key[]> = anyList('keys');
const compactable = whole({ min: 1 });

export class EmbeddedClient extends StoreMethods implements Client {
  readonly id: string;
  /** No other client of any cluster has this name. */
  readonly owner: string;
  readonly #core: ClientCore;
  readonly #encoder: CommandEncoder;
  readonly #messages: MessageReads;
  readonly #leave: () => Promise<void>;
  readonly #tickets: Tickets;
  readonly #holdings: Holdings;
  readonly #calendar: CalendarWatch | undefined;
  #closing: Promise<void> | undefined;

  /** If `origin` is a client, this is a handle to it. Closing the handle leaves the other open. */
  constructor(origin: ClientSetup | EmbeddedClient) {
    const isHandle = origin instanceof EmbeddedClient;
    const core = isHandle ? origin.#core : coreOf(origin);
    super(isHandle ? origin : core.engine);
    this.id = isHandle ? origin.id : (origin.id ?? clientName(origin.actor.id, origin.members));
    this.owner = core.owner;
    this.#core = core;
    this.#encoder = new CommandEncoder(core.engine, core.tickMs);
    this.#messages = new MessageReads(core, (call, instead) =>
      this.#optionsOf(call, true, instead),
    );
    const { clock } = this.common;
    const tickets = isHandle ? origin.#tickets : new Tickets(core, clock);
    this.#tickets = tickets;
    this.#holdings = new Holdings({ core, tickets, clock });
    this.#calendar = isHandle
      ? origin.#calendar
      : origin.calendar && new CalendarWatch(core, clock.steady ?? clock, origin.calendar);
    this.#leave = async () => {
      this.closing.abort(stopped('rejected'));
      await Promise.all([this.#holdings.close(), isHandle || this.#calendar?.close()]);
      if (isHandle) return;
      this.stop();
      await origin.leave();
    };
  }

  get isClosed(): boolean {
    return this.#closing !== undefined || this.#core.isStopped;
  }

  get counters(): ClientCounters {
    return this.#core.requests.counters;
  }

  get leaderId(): string | undefined {
    return this.#core.requests.routing.leaderId;
  }

  // ── reads ──

  get<T = Value>(key: Key, options?: api.ReadOptions): Promise<T | undefined> {
    const { memory, reads } = this.#core;
    try {
      if (options === undefined && !memory.mustWait()) {
        if (this.isClosed) throw stopped('rejected');
        const value = memory.value(key);
        if (value !== unreadable) return Promise.resolve(value as T | undefined);
        return reads.add(reads.options, op.get, this.#encoder.key(key));
      }
      const call = checkOption(this.common.options.read, '', options);
      const own = this.#encoder.key(key);
      const ask = (): Promise<unknown> => this.#messages.get(own, call);
      const mustAsk =
        !this.#mayLook(call) || (options !== undefined && this.#messages.isNeededFor(call));
      const value = mustAsk ? ask() : memory.read(call, (past) => memory.value(own, past), ask);
      return value as Promise<T | undefined>;
    } catch (error) {
      return Promise.reject(error);
    }
  }

  peek<T = Value>(key: Key): T | undefined {
    if (this.isClosed) throw stopped('rejected');
    const value = this.#core.memory.value(key);
    if (value !== unreadable) return value as T | undefined;
    throw tryGet(this.#core.memory.obstacle);
  }

  override entry<T = Value>(
    key: Key,
    options?: api.ReadOptions,
  ): Promise<api.StoreEntry<T> | undefined> {
    try {
      const call = checkOption(this.common.options.read, '', options);
      const { memory } = this.#core;
      const own = this.#encoder.key(key);
      const ask = (): Promise<unknown> => this.#messages.entry(own, call);
      const look = (past: number): unknown => memory.entry(own, past);
      const entry = this.#mayLook(call) ? memory.read(call, look, ask) : ask();
      return entry as Promise<api.StoreEntry<T> | undefined>;
    } catch (error) {
      return Promise.reject(error);
    }
  }

  override getMany<T = Value>(
    keys: Iterable<Key>,
    options?: api.ReadOptions,
  ): Promise<(T | undefined)[]> {
    try {
      const call = checkOption(this.common.options.read, '', options);
      const list = checkOption(listOfKeys, 'keys', keys);
      if (list.length === 0) return this.#core.memory.noValues();
      const mayLook = !this.isClosed && !this.#messages.isNeededFor(call);
      // Bytes are copied, because the read may wait.
      const own = list.map((key) => (typeof key === 'string' ? key : this.#encoder.key(key)));
      const ask = (): Promise<unknown[]> =>
        this.#messages.getMany(
          own.map((key) => this.#encoder.key(key)),
          call,
        );
      return (mayLook ? this.#core.memory.values({ keys: own, call, ask }) : ask()) as Promise<T[]>;
    } catch (error) {
      return Promise.reject(error);
    }
  }

  watch<T = Value>(
    target: Key | KeyRange,
    options?: api.WatchOptions,
  ): AsyncIterableIterator<api.RevisionChanges<T>> {
    const changes = new WatchIterator((iterator) => {
      const { since, node, signal } = checkOption(this.common.options.watch, '', options);
      const span = watchedSpanOf(target, this.common);
      const signals = signal ? [this.closing.signal, signal] : [this.closing.signal];
      const { pin } = this.#core.routes.to(node);
      if (this.isClosed) throw stopped('rejected');
      return this.#core.watches.open({ span, since, pin, signals }, iterator);
    });
    return changes as AsyncIterableIterator<api.RevisionChanges<T>>;
  }

  async readIndex(options?: api.ReadOptions): Promise<number> {
    const call = checkOption(this.common.options.read, '', options);
    return (await this.#messages.now(call)).index;
  }

  protected override readPage(query: PageQuery, call: ReadCall): Promise<Page> {
    return this.#messages.readPage(query, call);
  }

  protected override observe(key: Key, past: number, call: CheckedCall): Observation | undefined {
    return this.#mayLook(call) ? this.#core.memory.observe(key, past) : undefined;
  }

  /** Whether a read may look into shared memory. If not, the way of messages knows what to say. */
  #mayLook({ node, signal }: CheckedCall): boolean {
    return node === undefined && !signal?.aborted && !this.isClosed;
  }

  override hold(revision: number): Hold {
    return this.#core.watches.holds.take(revision);
  }

  // ── writes ──

  set(key: Key, value: Value, options?: api.SetOptions): Promise<api.SetResult> {
    const { writes } = this.#core;
    try {
      checkValue(value);
      const own = this.#encoder.value(value);
      if (options === undefined) {
        return writes.add(this.#usual(writes), op.set, this.#encoder.key(key), own);
      }
      const call = checkOption(this.common.options.set, '', options);
      const batch = this.#optionsOf(call, false);
      const result = writes.add<unknown>(
        batch,
        op.set,
        this.#encoder.key(key),
        own,
        this.#encoder.setArguments(call),
      );
      if (call.leaseId !== undefined) return unlessEnded(result, call.leaseId);
      return result as Promise<api.SetResult>;
    } catch (error) {
      return rejectSoon(error);
    }
  }

  async delete(target: Key | KeyRange, options?: api.DeleteOptions): Promise<api.DeleteResult> {
    const { writes } = this.#core;
    const call = checkOption(this.common.options.delete, '', options);
    const batch = this.#optionsOf(call, false);
    const { ifRevision } = call;
    const answer = isRange(target)
      ? await this.#deleteRange(target, batch, ifRevision)
      : await writes.add<CommandAnswer>(
          batch,
          op.delete,
          this.#encoder.key(target),
          undefined,
          ifRevision === undefined ? undefined : [ifRevision],
        );
    return deleteResultOf(answer, this.common.codec);
  }

  #deleteRange(
    range: KeyRange,
    batch: BatchOptions,
    ifRevision: number | undefined,
  ): Promise<CommandAnswer> {
    if (ifRevision !== undefined) {
      throw invalidOption('ifRevision', 'is given for a range', 'it for one key only');
    }
    const span = deletedSpanOf(range, this.common);
    return this.#core.writes.addBy(batch, op.deleteSpan, (writer) =>
      writer.addSpan(op.deleteSpan, span),
    );
  }

  async increment(key: Key, by?: number, options?: api.IncrementOptions): Promise<number> {
    const call = checkOption(this.common.options.increment, '', options);
    const number = this.#encoder.number(checkOption(step, 'by', by));
    const batch = this.#optionsOf(call, false);
    const answer = await this.#core.writes.add<CommandAnswer>(
      batch,
      op.increment,
      this.#encoder.key(key),
      number,
      this.#encoder.ttlArguments(call.ttlMs),
    );
    if (answer.outcome === outcome.notNumber) throw notANumber(keyText(keyBytes(key, this.common)));
    return numberAt(answer.bytes, 0, answer.bytes.length) ?? 0;
  }

  async cas(
    key: Key,
    expected: Value | undefined,
    value: Value | undefined,
    options?: api.WriteOptions,
  ): Promise<api.CasResult> {
    const batch = this.#optionsOf(checkOption(this.common.options.write, '', options), false);
    const pair = { expected: this.#encoder.value(expected), value: this.#encoder.value(value) };
    const own = this.#encoder.key(key);
    const answer = await this.#core.writes.addBy<CommandAnswer>(batch, op.cas, (writer) =>
      writer.cas(own, pair),
    );
    return setResultOf(answer, this.common.codec);
  }

  /** Only the size of a log entry limits the number of keys. */
  override async setMany(
    entries: Iterable<readonly [key: Key, value: Value]>,
    options?: api.WriteOptions,
  ): Promise<api.SetResult> {
    const values = lastValues(entries, this.common);
    const call = checkOption(this.common.options.write, '', options);
    if (values.size === 0) return await this.commit([], call);
    const { writes, requests } = this.#core;
    const answers = await withManySets(values, this.#encoder, requests.limits, (sets) => {
      const batch = this.#optionsOf(call, false);
      const copy = (writer: BatchWriter): boolean => writer.addAll(sets);
      return writes.addWhole<CommandAnswer[]>(batch, copy, sets.byteLength);
    });
    return commitResultOf([], answers, this.common.codec);
  }

  protected override async commit(
    operations: readonly StoreOperation[],
    call: CheckedCall & Partial<WriteCall>,
  ): Promise<CommitResult> {
    if (operations.length === 0) {
      const read = { ...call, consistency: 'linearizable' } as const;
      const { index, revision } = await this.#messages.now(read);
      return { succeeded: true, revision, index };
    }
    const answers = await this.#core.writes.addWhole<CommandAnswer[]>(
      this.#optionsOf(call, false),
      (writer) => this.#encoder.addAtomic(writer, operations),
    );
    return commitResultOf(operations, answers, this.common.codec);
  }

  async compact(revision: number, options?: api.CallOptions): Promise<void> {
    const call = checkOption(this.common.options.call, '', options);
    const oldest = checkOption(compactable, 'revision', revision);
    const batch = this.#optionsOf(call, false);
    const { writes } = this.#core;
    const answer = await writes.add<CommandAnswer>(batch, op.compact, '', undefined, [oldest]);
    refuseRevision(answer, oldest);
  }

  // ── leases and locks ──

  async lease(options?: api.LeaseOptions): Promise<api.Lease> {
    const call = checkOption(this.common.options.lease, '', options);
    return await this.#holdings.lease({
      options: this.#optionsOf(call, false),
      ttlMs: call.ttlMs,
    });
  }

  async lock(name: string, options?: api.LeaseOptions): Promise<api.Lock> {
    const call = checkOption(this.common.options.lease, '', options);
    const timeoutMs = options?.timeoutMs;
    const request = { options: this.#optionsOf(call, false), ttlMs: call.ttlMs, timeoutMs };
    return await this.#holdings.lock(checkLockName(name, this.common), request);
  }

  async locks(options?: api.CallOptions): Promise<api.LockInfo[]> {
    const call = checkOption(this.common.options.call, '', options);
    const { reads, requests } = this.#core;
    return await listLocks(
      reads,
      this.#optionsOf({ ...call, sinceMs: requests.clock.nowMs() }, true),
    );
  }

  /** @internal The ms until a lease or a deadline ends, counted from the last write. */
  timeLeftOf(leaseId: api.LeaseId): Promise<number> {
    return readTimeLeft(this.#core.reads, this.#usual(this.#core.reads), leaseId);
  }

  async breakLock(name: string, options?: api.BreakLockOptions): Promise<boolean> {
    const call = checkOption(this.common.options.breakLock, '', options);
    const answer = await this.#core.writes.add<CommandAnswer>(
      this.#optionsOf(call, false),
      op.breakLock,
      checkLockName(name, this.common),
      undefined,
      [call.token ?? 0],
    );
    return answer.outcome !== outcome.absent;
  }

  // ── custom state machines ──

  machine(name: string): MachineClient {
    const { machines, writes, reads } = this.#core;
    if (!machines.includes(name)) throw noMachine(name, machines);
    return machineClient(name, writes, reads, (batcher, options) => {
      // A command may look at `context.nowMs`.
      if (batcher === writes && !this.isClosed) this.#calendar?.check();
      if (options === undefined) return this.#usual(batcher);
      const { isRead } = batcher.options;
      const checked = isRead
        ? checkOption(this.common.options.read, '', options)
        : checkOption(this.common.options.write, '', options);
      return this.#optionsOf(checked, isRead);
    });
  }

  async submit(command: Value, options?: api.WriteOptions): Promise<api.SubmitResult> {
    return await this.machine('').submit(command, options);
  }

  async query(question: Value, options?: api.ReadOptions): Promise<Value> {
    return await this.machine('').query(question, options);
  }

  // ── for the host of the client ──

  /** Reads the frames that have arrived. Called by the loop of the thread. */
  turn(): boolean {
    return this.#core.requests.turn();
  }

  /** A fault may have made it silent, or revoked its leases. */
  noticeFaults(): void {
    this.#core.lapses.look();
  }

  /** Tells the store of jumps of the calendar until it is closed. */
  watchCalendar(): void {
    this.#calendar?.watch();
  }

  /** A node has died: its requests are sent elsewhere at once. */
  peerDown(): void {
    this.#core.requests.lookForDeaths();
  }

  /** Ends its leases and locks, because the nodes have given them a deadline. */
  endHoldings(): Promise<void> {
    return this.#holdings.close();
  }

  /** Rejects all pending calls, and every later call, but keeps the actor. */
  stop(): void {
    const { writes, reads, requests, isStopped } = this.#core;
    if (isStopped) return;
    this.#core.isStopped = true;
    for (const batcher of [writes, reads]) batcher.reject(stopped('rejected'));
    requests.close();
    this.#tickets.stop();
    this.#core.memory.close();
  }

  /** Sends a command of `Cluster.importSnapshot`. */
  async importStep(
    { code, id, part, args }: ImportStep,
    call: CheckedCall,
  ): Promise<CommandAnswer> {
    const { writes, owner } = this.#core;
    const value = part && new EncodedValue(part);
    return await writes.add(this.#optionsOf(call, false), code, `${owner} ${id}`, value, args);
  }

  // ── the end ──

  close(): Promise<void> {
    this.#closing ??= this.#leave();
    return this.#closing;
  }

  override toString(): string {
    const { pendingCalls } = this.counters;
    if (this.isClosed) return 'Client (closed)';
    return `Client: ${this.leaderId ?? 'nobody'} leads, ${pendingCalls} calls are pending`;
  }

  /** The options of the batch for a call that has none. */
  #usual({ options }: Batcher): BatchOptions {
    if (this.isClosed) throw stopped('rejected');
    return options;
  }

  /** The options of the batch for a checked call. */
  #optionsOf(
    call: BatchCall,
    isRead: boolean,
    consistency = call.consistency ?? 'linearizable',
  ): BatchOptions {
    if (this.isClosed) throw stopped('rejected');
    const { timeoutMs, signal, once, sinceMs } = call;
    const route = this.#core.routes.to(call.node, once?.session);
    return { route, isRead, timeoutMs, signal, consistency, serial: once?.serial, sinceMs };
  }
}

Object.defineProperty(EmbeddedClient.prototype, inspect.custom, {
  value: EmbeddedClient.prototype.toString,
});
