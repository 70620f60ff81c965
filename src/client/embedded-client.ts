/**
 * The store client for balsa's own ("embedded") cluster, and the entry file of `src/client/`. It
 * implements the public `Client` interface by encoding calls as commands, sending them to the
 * nodes, and decoding the responses. A client belongs to one thread, which can be any thread;
 * `connect` (open-clusters.ts) opens it.
 *
 *     set() ── encode ──> batch of this tick ── ring ──> leader ── log, quorum, apply ─┐
 *     await <── one result per call <── one response per batch <── ring ───────────────┘
 *
 *     get() ── read the leader's shared memory, or send a request if that is not possible
 *
 * Calls made in the same tick (before the next `process.nextTick` callback) travel together as one
 * _batch_, through a ring buffer in shared memory. `Batcher` fills the batch, `Requests` tracks it
 * until it is settled, `Sender` sends and resends it, and `batches/responses.ts` turns the response
 * into results. `ClientCore` holds these components. `batch-options.ts` derives the options of a
 * batch from those of a call, and `machine-clients.ts` serves the calls to custom state machines.
 *
 * The other directories contain:
 *
 * - `routing/`: choosing the node for a request
 * - `reads/`: reads from shared memory, and reads by request
 * - `writes/`: encoding of conditional and multi-key writes
 * - `watches/`: change subscriptions, and the history that the nodes keep for readers
 * - `leases/`: leases and locks
 */

import { inspect } from 'node:util';
import { mayAffect } from '../api/call-context.ts';
import type { CheckedCall, CheckedLease, ReadCall } from '../api/call-options.ts';
import { checkValue } from '../api/codec.ts';
import { watchedSpanOf } from '../api/key-range.ts';
import { checkSettable } from '../api/level-keys.ts';
import type { Page, PageQuery } from '../api/operation.ts';
import type { Hold } from '../api/pages.ts';
import type * as api from '../api/store.ts';
import type { Key, KeyRange, Watch } from '../api/store.ts';
import { presumedDead, rejectSoon, stopped, tryGet } from '../api/store-errors.ts';
import { StoreMethods } from '../api/store-methods.ts';
import type { Observation } from '../api/transactions/key-locks.ts';
import type { CalledWrite } from '../api/writes/called-write.ts';
import type { Outcome } from '../api/writes/write.ts';
import type { StoreSize } from '../base/memory/size-board.ts';
import { anyList, checkOption, integer, type Option } from '../base/options/options.ts';
import { op } from '../protocol/command.ts';
import { outcome } from '../protocol/outcome.ts';
import type { Value } from '../protocol/value.ts';
import { BatchOptionsResolver } from './batch-options.ts';
import type { DecodedResponse } from './batches/responses.ts';
import type { Client, ClientCounters, MachineClient } from './client.ts';
import { clientName } from './client-name.ts';
import { CommandEncoder } from './command-encoder.ts';
import { type ClientCore, coreOf } from './core.ts';
import { Holdings } from './leases/holdings.ts';
import { LocalLeases } from './leases/local-leases.ts';
import { listLocks } from './leases/lock-list.ts';
import { checkLockName } from './leases/lock-name.ts';
import { readTimeLeft } from './leases/time-left.ts';
import { MachineClients } from './machine-clients.ts';
import { unreadable } from './reads/memory-reads.ts';
import { MessageReads } from './reads/message-reads.ts';
import { throwIfRevisionUnavailable } from './revision-errors.ts';
import type { ClientSetup } from './setup.ts';
import { WallClockWatch } from './wall-clock.ts';
import { WatchIterator } from './watches/watch.ts';
import { CommitSender } from './writes/commit-sender.ts';

const listOfKeys: Option<readonly Key[]> = anyList('keys');
const compactable = integer({ min: 1 });

export class EmbeddedClient extends StoreMethods implements Client {
  readonly id: string;
  /** The name under which the nodes record this client's leases. Unique across all clusters. */
  readonly owner: string;
  readonly #core: ClientCore;
  readonly #encoder: CommandEncoder;
  readonly #batchOptions: BatchOptionsResolver;
  readonly #messages: MessageReads;
  readonly #commits: CommitSender;
  readonly #leave: () => Promise<void>;
  readonly #localLeases: LocalLeases;
  readonly #holdings: Holdings;
  readonly #wallClock: WallClockWatch | undefined;
  readonly #keepAlive: ClientSetup['keepAlive'];
  readonly #size: ClientSetup['size'];
  readonly #machines: MachineClients;
  #closing: Promise<void> | undefined;

  /**
   * Creates a new client from a `ClientSetup`, or a _handle_ to an existing client. A handle shares
   * the client's connection, but closing it releases only its own leases, locks and watches and
   * leaves the client open.
   */
  constructor(origin: ClientSetup | EmbeddedClient) {
    const isHandle = origin instanceof EmbeddedClient;
    const core = isHandle ? origin.#core : coreOf(origin);
    super(isHandle ? origin : core.engine);
    this.id = isHandle ? origin.id : (origin.id ?? clientName(origin.actor.id, origin.members));
    this.owner = core.owner;
    this.#core = core;
    this.#size = isHandle ? origin.#size : origin.size;
    this.#keepAlive = isHandle ? undefined : origin.keepAlive;
    this.#encoder = new CommandEncoder(core.engine);
    this.#batchOptions = new BatchOptionsResolver(this, core.routes);
    this.#messages = new MessageReads(core, (call, instead) =>
      this.#batchOptions.of(call, true, instead),
    );
    this.#commits = new CommitSender(core, this.#encoder, {
      optionsOf: (call) => this.#batchOptions.of(call, false),
      now: (call) => this.#messages.now({ ...call, consistency: 'linearizable' }),
    });
    const { clock } = this.common;
    const localLeases = isHandle ? origin.#localLeases : new LocalLeases(core, clock);
    this.#localLeases = localLeases;
    this.#holdings = new Holdings({ core, localLeases, clock });
    this.#wallClock = isHandle
      ? origin.#wallClock
      : origin.wallClock && new WallClockWatch(core, clock.steady ?? clock, origin.wallClock);
    this.#machines = new MachineClients({
      client: this,
      core,
      context: this.common.info.client,
      methodOptions: this.common.options,
      batchOptions: this.#batchOptions,
      wallClock: this.#wallClock,
    });
    this.#leave = async () => {
      this.closing.abort(stopped('rejected'));
      await Promise.all([this.#holdings.close(), isHandle || this.#wallClock?.close()]);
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

  /**
   * @internal Returns how full the store is, for callers that have a client but no cluster
   * `status`.
   */
  storeSize(): StoreSize | undefined {
    return this.isClosed ? undefined : this.#size?.read();
  }

  // ── reads ──

  get<T = Value>(key: Key, options?: api.ReadOptions): Promise<T | undefined> {
    const { memory, reads } = this.#core;
    try {
      this.checkContext('store.get');
      if (options === undefined && !memory.mustWait()) {
        if (this.isClosed) throw stopped('rejected');
        const value = memory.value(key);
        if (value !== unreadable) return Promise.resolve(value as T | undefined);
        return reads.add(reads.options, op.get, this.#encoder.key(key));
      }
      const call = checkOption(this.common.options.read, '', options);
      const own = this.#encoder.key(key);
      const ask = (): Promise<unknown> => this.#messages.get(own, call);
      const needsRequest =
        !this.#mayReadMemory(call) || (options !== undefined && this.#messages.isNeededFor(call));
      const value = needsRequest
        ? ask()
        : memory.read(call, (past) => memory.value(own, past), ask);
      return value as Promise<T | undefined>;
    } catch (error) {
      return Promise.reject(error);
    }
  }

  peek<T = Value>(key: Key): T | undefined {
    if (this.isClosed) throw stopped('rejected');
    this.checkContext('store.peek', 'Use tx.get()');
    const value = this.#core.memory.value(key);
    if (value !== unreadable) return value as T | undefined;
    throw tryGet(this.#core.memory.unreadableReason);
  }

  override entry<T = Value>(
    key: Key,
    options?: api.ReadOptions,
  ): Promise<api.StoreEntry<T> | undefined> {
    try {
      const call = checkOption(this.common.options.read, '', options);
      const { memory } = this.#core;
      const own = this.#encoder.key(key);
      this.checkContext('store.entry');
      const ask = (): Promise<unknown> => this.#messages.entry(own, call);
      const readMemory = (past: number): unknown => memory.entry(own, past);
      const entry = this.#mayReadMemory(call) ? memory.read(call, readMemory, ask) : ask();
      return entry as Promise<api.StoreEntry<T> | undefined>;
    } catch (error) {
      return Promise.reject(error);
    }
  }

  override async has(key: Key, options?: api.ReadOptions): Promise<boolean> {
    const call = checkOption(this.common.options.read, '', options);
    const { memory } = this.#core;
    const own = this.#encoder.key(key);
    this.checkContext('store.has');
    const ask = (): Promise<boolean> => this.exists(own, call);
    return await (this.#mayReadMemory(call)
      ? memory.read(call, (past) => memory.has(own, past), ask)
      : ask());
  }

  override getMany<T = Value>(
    keys: Iterable<Key>,
    options?: api.ReadOptions,
  ): Promise<(T | undefined)[]> {
    try {
      const call = checkOption(this.common.options.read, '', options);
      const list = checkOption(listOfKeys, 'keys', keys);
      this.checkContext('store.getMany');
      if (list.length === 0) return this.#core.memory.noValues();
      const mayReadMemory = !this.isClosed && !this.#messages.isNeededFor(call);
      // Binary keys are copied, because the read may be postponed and the caller could modify them
      // meanwhile.
      const own = list.map((key) => (typeof key === 'string' ? key : this.#encoder.key(key)));
      const ask = (): Promise<unknown[]> =>
        this.#messages.getMany(
          own.map((key) => this.#encoder.key(key)),
          call,
        );
      return (
        mayReadMemory ? this.#core.memory.values({ keys: own, call, ask }) : ask()
      ) as Promise<T[]>;
    } catch (error) {
      return Promise.reject(error);
    }
  }

  watch<T = Value>(target: Key | KeyRange, options?: api.WatchOptions): Watch<T> {
    const changes = new WatchIterator((iterator) => {
      const { since, node, signal } = checkOption(this.common.options.watch, '', options);
      this.checkContext('store.watch');
      const span = watchedSpanOf(target, this.common);
      const signals = signal ? [this.closing.signal, signal] : [this.closing.signal];
      const { pin } = this.#core.routes.to(node);
      if (this.isClosed) throw stopped('rejected');
      return this.#core.watches.open({ span, since, pin, signals }, iterator);
    });
    return changes as Watch<T>;
  }

  async readIndex(options?: api.ReadOptions): Promise<number> {
    const call = checkOption(this.common.options.read, '', options);
    this.checkContext('store.readIndex');
    return (await this.#messages.now(call)).index;
  }

  protected override readPage(query: PageQuery, call: ReadCall): Promise<Page> {
    return this.#messages.readPage(query, call);
  }

  protected override observe(key: Key, past: number, call: CheckedCall): Observation | undefined {
    return this.#mayReadMemory(call) ? this.#core.memory.observe(key, past) : undefined;
  }

  /**
   * Whether a read may use shared memory. If not, the read takes the request path, which also
   * produces the right error for an aborted signal or a closed client.
   */
  #mayReadMemory({ node, signal }: CheckedCall): boolean {
    return node === undefined && !signal?.aborted && !this.isClosed;
  }

  override hold(revision: number): Hold {
    return this.#core.watches.holds.take(revision);
  }

  // ── writes ──

  /**
   * Sets a key. This is the only write with a fast path: without options, it is encoded directly
   * into its batch, unless the call context may have to fence or refuse it.
   */
  override set(key: Key, value: Value, options?: api.SetOptions): Promise<api.SetResult> {
    const { writes } = this.#core;
    if (options !== undefined || mayAffect(this.common.info.client))
      return super.set(key, value, options);
    try {
      checkValue(value);
      const own = this.#encoder.value(value);
      const ownKey = this.#encoder.key(key);
      checkSettable(ownKey);
      return writes.add(this.#batchOptions.defaultsOf(writes), op.set, ownKey, own);
    } catch (error) {
      return rejectSoon(error);
    }
  }

  /** The nodes evaluate every write, and apply a client's writes in the order in which it sent them. */
  protected override write(write: CalledWrite): Promise<Outcome> {
    return this.#commits.send(write);
  }

  async compact(revision: number, options?: api.CallOptions): Promise<void> {
    const call = checkOption(this.common.options.call, '', options);
    this.checkContext('store.compact');
    const oldest = checkOption(compactable, 'revision', revision);
    const batch = this.#batchOptions.of(call, false);
    const { writes } = this.#core;
    const response = await writes.add<DecodedResponse>(batch, op.compact, '', undefined, [oldest]);
    throwIfRevisionUnavailable(response, oldest);
  }

  // ── leases and locks ──

  protected override openLease(call: CheckedLease): Promise<api.Lease> {
    const { ttlMs, reserveBytes } = call;
    return this.#holdings.lease({
      options: this.#batchOptions.of(call, false),
      ttlMs,
      reserveBytes,
    });
  }

  protected override takeLock(
    name: string,
    call: CheckedLease,
    hasLimit: boolean,
  ): Promise<api.Lock> {
    const timeoutMs = hasLimit ? call.timeoutMs : undefined;
    const { ttlMs, reserveBytes } = call;
    const request = { options: this.#batchOptions.of(call, false), ttlMs, reserveBytes, timeoutMs };
    return this.#holdings.lock(checkLockName(name, this.common), request);
  }

  async locks(options?: api.CallOptions): Promise<api.LockInfo[]> {
    const call = checkOption(this.common.options.call, '', options);
    this.checkContext('store.locks');
    const { reads, requests } = this.#core;
    return await listLocks(
      reads,
      this.#batchOptions.of({ ...call, sinceMs: requests.clock.nowMs() }, true),
    );
  }

  protected override timeLeft(leaseId: api.LeaseId, call: ReadCall): Promise<number> {
    return readTimeLeft(this.#core, this.#batchOptions.of(call, true), leaseId);
  }

  /** @internal Resolves to the ms until a lease, or the TTL of a key, expires. */
  timeLeftOf(leaseId: api.LeaseId): Promise<number> {
    return readTimeLeft(this.#core, this.#batchOptions.defaultsOf(this.#core.reads), leaseId);
  }

  async breakLock(name: string, options?: api.BreakLockOptions): Promise<boolean> {
    const call = checkOption(this.common.options.breakLock, '', options);
    this.checkContext('store.breakLock');
    const response = await this.#core.writes.add<DecodedResponse>(
      this.#batchOptions.of(call, false),
      op.breakLock,
      checkLockName(name, this.common),
      undefined,
      [call.token ?? 0],
    );
    return response.outcome !== outcome.absent;
  }

  // ── custom state machines ──

  machine(name: string): MachineClient {
    return { ...this.#machines.get(name) };
  }

  submit(command: Value, options?: api.WriteOptions): Promise<api.SubmitResult> {
    try {
      return this.#machines.get('').submit(command, options);
    } catch (error) {
      return rejectSoon(error);
    }
  }

  query(question: Value, options?: api.ReadOptions): Promise<Value> {
    try {
      return this.#machines.get('').query(question, options);
    } catch (error) {
      return rejectSoon(error);
    }
  }

  // ── for the code that runs the client ──

  /**
   * Processes the frames that have arrived, and returns whether there were any. The thread's actor
   * loop calls this.
   */
  turn(): boolean {
    return this.#core.requests.turn();
  }

  /** Checks whether an injected fault has cut this client off or revoked its leases. */
  checkFaults(): void {
    this.#core.lapses.check();
  }

  /** Starts reporting wall-clock jumps to the store, until the client is closed. */
  watchWallClock(): void {
    this.#wallClock?.watch();
  }

  /** Handles the death of a node by immediately resending its requests to another node. */
  peerDown(): void {
    this.#core.requests.checkForDeadNodes();
  }

  /**
   * Releases this handle's leases and locks. Called when a shared store has concluded that this
   * process died, and has already scheduled them to expire.
   */
  releaseHoldings(): Promise<void> {
    return this.#holdings.close(presumedDead);
  }

  /** Rejects all pending and future calls. Unlike `close`, this does not release the actor. */
  stop(): void {
    const { writes, reads, requests, isStopped } = this.#core;
    if (isStopped) return;
    this.#core.isStopped = true;
    for (const batcher of [writes, reads]) batcher.reject(stopped('rejected'));
    requests.close();
    this.#localLeases.stop();
    this.#core.memory.close();
  }

  // ── closing ──

  override ref(): this {
    this.#keepAlive?.ref();
    return this;
  }

  override unref(): this {
    if (!this.isClosed) this.#keepAlive?.unref();
    return this;
  }

  close(): Promise<void> {
    // Keep the process alive, because the caller may be awaiting the close.
    this.#keepAlive?.ref();
    this.#closing ??= this.#leave();
    return this.#closing;
  }

  override toString(): string {
    const { pendingCalls } = this.counters;
    if (this.isClosed) return 'Client (closed)';
    return `Client (leader: ${this.leaderId ?? 'unknown'}, pending calls: ${pendingCalls})`;
  }
}

Object.defineProperty(EmbeddedClient.prototype, inspect.custom, {
  value: EmbeddedClient.prototype.toString,
});
