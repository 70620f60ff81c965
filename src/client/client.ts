/**
 * The store in this process: it turns a call into bytes, and an answer into its result.
 *
 *     set() ── encode ──> batch of this tick ── ring ──> leader ── log, quorum, apply ─┐
 *     await <── one result for each call <── one answer for the batch <── ring ────────┘
 *
 *     get() ── a look into the leader's memory, or a message if that is not possible
 *
 * A client lives in one thread, which can be any thread; `connect` (open-clusters.ts) opens it.
 */
import { inspect } from 'node:util';
import { step } from '../api/atomic.js';
import type { CheckedCall, CheckedSet, WriteCall } from '../api/call-options.js';
import { checkValue, codecs } from '../api/codec.js';
import { isRange, keyBytes, keyText, spanOf } from '../api/key-range.js';
import type { CommitResult, StoreOperation } from '../api/operation.js';
import { leaseEnded, notANumber } from '../api/refusal.js';
import type * as api from '../api/store.js';
import type { Key, KeyRange } from '../api/store.js';
import { systemClock } from '../clock.js';
import { checkOption, invalidOption, text, whole } from '../options.js';
import type { BatchWriter } from '../protocol/batch-writer.js';
import { op } from '../protocol/command.js';
import { numberAt } from '../protocol/number.js';
import { outcome } from '../protocol/outcome.js';
import { EncodedValue, type Value } from '../protocol/value.js';
import type { LockPage } from '../store/leases/lock-table.js';
import { CommandAnswer, entriesOf, entryThere, setResultOf } from './answers.js';
import type { BatchOptions } from './batch.js';
import { CalendarWatch } from './calendar.js';
import { clientName } from './client-name.js';
import { ClientReads, refuseRevision } from './client-reads.js';
import { coreOf } from './core.js';
import { stopped } from './failure.js';
import { Holdings } from './leases/holdings.js';
import { Tickets } from './leases/tickets.js';
import { type MachineClient, machineClient, noMachine } from './machine-client.js';
import type { ClientSetup } from './setup.js';

/** The most checks, and the most writes, of one atomic write. */
const operationsMax = 1_024;
/** Instead of a revision: every one will do. */
const anyRevision = -1;
const compactable = whole({ min: 1 });
const lockName = text('the name of a lock');

/** Since the client was opened. */
export interface ClientCounters {
  /** Calls that are not settled. */
  readonly pendingCalls: number;
  /** Watches, scans and transactions that have not ended. */
  readonly readers: number;
  /** Batches sent, each attempt counted. */
  readonly attempts: number;
  /** Attempts that still need an answer. */
  readonly awaited: number;
  /** Times that a batch found its ring full. */
  readonly blocked: number;
  /** Attempts that a node refused. */
  readonly refusals: number;
  /** Attempts that nobody answered in time. */
  readonly silences: number;
}

/** `op.stage` or `op.adopt`. */
interface ImportStep {
  readonly code: number;
  readonly id: string;
  readonly part: Uint8Array | undefined;
  readonly terms: readonly number[];
}

/** A store in the thread that has connected to a cluster. `connect` makes one. */
export class Client extends ClientReads {
  /** Its name in faults, as in `cluster.isolate(client.id)`. Handles of one client share it. */
  readonly id: string;
  readonly #leave: () => Promise<void>;
  readonly #tickets: Tickets;
  readonly #holdings: Holdings;
  readonly #calendar: CalendarWatch | undefined;
  #closing: Promise<void> | undefined;

  /** If `origin` is a client, this is a handle to it. Closing the handle leaves the other open. */
  constructor(origin: ClientSetup | Client) {
    const isHandle = origin instanceof Client;
    const core = isHandle ? origin.core : coreOf(origin);
    const { codec, requestTimeoutMs, keyBytesMax } = core.requests.limits;
    const limits = {
      codec: codecs[codec],
      requestTimeoutMs,
      keyBytesMax,
      operationsMax,
      // Only the size of a log entry limits it.
      setManyMax: Number.POSITIVE_INFINITY,
      hasEmptyKey: true,
      hasSessions: true,
    };
    super(core, isHandle ? origin : { clock: origin.clock ?? systemClock, ...limits });
    this.id = isHandle ? origin.id : clientName(origin.actor.id, origin.members);
    const { clock } = this.common;
    const tickets = isHandle ? origin.#tickets : new Tickets(core, clock);
    this.#tickets = tickets;
    this.#holdings = new Holdings({ core, tickets, clock, closing: this.closing.signal });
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

  /** Whether every call is refused. */
  override get isClosed(): boolean {
    return this.#closing !== undefined || this.core.isStopped;
  }

  /** What it has counted. */
  get counters(): ClientCounters {
    return this.core.requests.counters;
  }

  /** The node that gets the next request without a `node`, if it is known. */
  get leaderId(): string | undefined {
    return this.core.requests.routing.leaderId;
  }

  /** Reads the frames that have arrived. Called by the loop of the thread. */
  turn(): boolean {
    return this.core.requests.turn();
  }

  /** Tells the store of jumps of the calendar until it is closed. Programs do not call this. */
  watchCalendar(): void {
    this.#calendar?.watch();
  }

  /** A node has died: its requests are sent elsewhere at once. */
  peerDown(): void {
    this.core.requests.lookForDeaths();
  }

  /** Rejects all pending calls, and every later call, but keeps the actor. */
  stop(): void {
    const { writes, reads, requests, isStopped } = this.core;
    if (isStopped) return;
    this.core.isStopped = true;
    for (const batcher of [writes, reads]) batcher.reject(stopped('rejected'));
    requests.close();
    this.#tickets.stop();
    this.core.reader?.close();
  }

  // ── writes ──

  set(key: Key, value: Value, options?: api.SetOptions): Promise<api.SetResult> {
    const { writes } = this.core;
    try {
      checkValue(value);
      const own = this.#encoded(value);
      if (options === undefined)
        return writes.add(this.usualOptions(writes), op.set, this.key(key), own);
      const call = checkOption(this.common.options.set, '', options);
      const batchOptions = this.batchOptionsOf(call, false);
      const result = writes.add<unknown>(
        batchOptions,
        op.set,
        this.key(key),
        own,
        this.#numbersOf(call),
      );
      return unlessEnded(result, call.leaseId);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  async delete(target: Key | KeyRange, options?: api.DeleteOptions): Promise<api.DeleteResult> {
    const { writes } = this.core;
    const call = checkOption(this.common.options.delete, '', options);
    const batchOptions = this.batchOptionsOf(call, false);
    const { ifRevision } = call;
    const answer = isRange(target)
      ? await this.#deleteRange(target, batchOptions, ifRevision)
      : await writes.add<CommandAnswer>(
          batchOptions,
          op.delete,
          this.key(target),
          undefined,
          ifRevision === undefined ? undefined : [ifRevision],
        );
    const { index, revision, bytes } = answer;
    if (answer.outcome === outcome.mismatch) {
      const entry = entryThere(answer, this.common.codec);
      const nothing = { succeeded: false, revision, index, deleted: 0, existed: false };
      return entry ? { ...nothing, entry } : nothing;
    }
    const isOne = answer.outcome === outcome.ok && bytes.length === 0;
    const deleted = isOne ? 1 : bytes.length > 0 ? bytes.readDoubleLE() : 0;
    return { succeeded: true, revision, index, deleted, existed: deleted > 0 };
  }

  #deleteRange(
    range: KeyRange,
    batchOptions: BatchOptions,
    ifRevision: number | undefined,
  ): Promise<CommandAnswer> {
    if (ifRevision !== undefined) {
      throw invalidOption('ifRevision', 'is given for a range', 'it for one key only');
    }
    const span = spanOf(range, this.common);
    return this.core.writes.addBy(batchOptions, op.deleteSpan, (writer) =>
      writer.addSpan(op.deleteSpan, span),
    );
  }

  async increment(key: Key, by?: number, options?: api.IncrementOptions): Promise<number> {
    const call = checkOption(this.common.options.increment, '', options);
    const number = this.#number(checkOption(step, 'by', by));
    const batchOptions = this.batchOptionsOf(call, false);
    const answer = await this.core.writes.add<CommandAnswer>(
      batchOptions,
      op.increment,
      this.key(key),
      number,
      this.#ttlArguments(call.ttlMs),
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
    const batchOptions = this.batchOptionsOf(
      checkOption(this.common.options.write, '', options),
      false,
    );
    const pair = { expected: this.#encoded(expected), value: this.#encoded(value) };
    const own = this.key(key);
    const answer = await this.core.writes.addBy<CommandAnswer>(batchOptions, op.cas, (writer) =>
      writer.cas(own, pair),
    );
    return setResultOf(answer, this.common.codec);
  }

  protected override async commit(
    operations: readonly StoreOperation[],
    call: CheckedCall & Partial<WriteCall>,
  ): Promise<CommitResult> {
    if (operations.length === 0) {
      const { index, revision } = await this.now({ ...call, consistency: 'linearizable' });
      return { succeeded: true, revision, index };
    }
    const [whole, ...answers] = await this.core.writes.addWhole<CommandAnswer[]>(
      this.batchOptionsOf(call, false),
      (writer) =>
        writer.add(op.atomic, '') &&
        operations.every((operation) => this.#addOperation(writer, operation)),
    );
    const { index = 0, revision = 0, outcome: code } = whole ?? {};
    if (code === outcome.ok || code === outcome.done) return { succeeded: true, revision, index };
    if (code === outcome.notNumber || code === outcome.leaseEnded) {
      const culprit = operations[answers.findIndex((answer) => answer.outcome === code)];
      if (culprit?.kind === 'set') throw leaseEnded(culprit.leaseId ?? '');
      if (culprit?.kind === 'increment') throw notANumber(keyText(culprit.key));
    }
    const entries = operations.flatMap(({ kind }, at) =>
      kind === 'check'
        ? [entriesOf(answers[at]?.bytes ?? Buffer.alloc(0), this.common.codec)[0]]
        : [],
    );
    return { succeeded: false, revision, index, entries };
  }

  async lease(options?: api.LeaseOptions): Promise<api.Lease> {
    const call = checkOption(this.common.options.lease, '', options);
    return await this.#holdings.lease({
      options: this.batchOptionsOf(call, false),
      ttlMs: call.ttlMs,
    });
  }

  async lock(name: string, options?: api.LeaseOptions): Promise<api.Lock> {
    const call = checkOption(this.common.options.lease, '', options);
    const request = { options: this.batchOptionsOf(call, false), ttlMs: call.ttlMs };
    const timeoutMs = options?.timeoutMs;
    return await this.#holdings.lock(this.#lockName(name), { ...request, timeoutMs });
  }

  async locks(options?: api.CallOptions): Promise<api.LockInfo[]> {
    const call = checkOption(this.common.options.call, '', options);
    const batchOptions = this.batchOptionsOf(
      { ...call, sinceMs: this.core.requests.clock.nowMs() },
      true,
    );
    const pages: LockPage[] = [];
    for (let next = 0; next > 0 || pages.length === 0; ) {
      const answer = this.core.reads.add<CommandAnswer>(batchOptions, op.locks, '', undefined, [
        next,
      ]);
      const page = JSON.parse((await answer).bytes.toString()) as LockPage;
      pages.push(page);
      next = page.next;
    }
    return pages
      .flatMap(({ rows }) => rows)
      .map(([name, token, waiters]) => ({
        order: Buffer.from(name),
        lock: { name, token, waiters },
      }))
      .sort((a, b) => a.order.compare(b.order))
      .map(({ lock }) => lock);
  }

  async breakLock(name: string, options?: api.BreakLockOptions): Promise<boolean> {
    const call = checkOption(this.common.options.breakLock, '', options);
    const answer = await this.core.writes.add<CommandAnswer>(
      this.batchOptionsOf(call, false),
      op.breakLock,
      this.#lockName(name),
      undefined,
      [call.token ?? 0],
    );
    return answer.outcome !== outcome.absent;
  }

  /** On etcd, the name begins a key. It has to leave room for the rest here, too. */
  #lockName(name: string): string {
    keyBytes(`${checkOption(lockName, 'name', name)}/0`, this.common);
    return name;
  }

  async compact(revision: number, options?: api.CallOptions): Promise<void> {
    const call = checkOption(this.common.options.call, '', options);
    const oldest = checkOption(compactable, 'revision', revision);
    const batchOptions = this.batchOptionsOf(call, false);
    const { writes } = this.core;
    const answer = await writes.add<CommandAnswer>(batchOptions, op.compact, '', undefined, [
      oldest,
    ]);
    refuseRevision(answer, oldest);
  }

  /** Sends a command of `Cluster.importSnapshot`. Programs do not call this. */
  async importStep(
    { code, id, part, terms }: ImportStep,
    call: CheckedCall,
  ): Promise<CommandAnswer> {
    const { writes, owner } = this.core;
    const value = part && new EncodedValue(part);
    return await writes.add(this.batchOptionsOf(call, false), code, `${owner} ${id}`, value, terms);
  }

  // ── custom state machines ──

  /** The custom state machine at a place of the cluster; see `createCluster({ machines })`. */
  machine(name: string): MachineClient {
    const { machines, writes, reads } = this.core;
    if (!machines.includes(name)) throw noMachine(name, machines);
    return machineClient(name, writes, reads, (batcher, options) => {
      // A command may look at `context.nowMs`.
      if (batcher === writes && !this.isClosed) this.#calendar?.check();
      if (options === undefined) return this.usualOptions(batcher);
      const { isRead } = batcher.options;
      const checked = isRead
        ? checkOption(this.common.options.read, '', options)
        : checkOption(this.common.options.write, '', options);
      return this.batchOptionsOf(checked, isRead);
    });
  }

  /** Sends a command to the machine of the option `stateMachine`; see `MachineClient`. */
  async submit(command: Value, options?: api.WriteOptions): Promise<api.SubmitResult> {
    return await this.machine('').submit(command, options);
  }

  /** Asks the machine of the option `stateMachine`. */
  async query(question: Value, options?: api.ReadOptions): Promise<Value> {
    return await this.machine('').query(question, options);
  }

  // ── the end ──

  close(): Promise<void> {
    this.#closing ??= this.#leave();
    return this.#closing;
  }

  /** What `console.log(client)` prints. */
  override toString(): string {
    const { pendingCalls } = this.counters;
    if (this.isClosed) return 'Client (closed)';
    return `Client: ${this.leaderId ?? 'nobody'} leads, ${pendingCalls} calls are pending`;
  }

  /** The usual codec writes a value straight into the batch. */
  #encoded(value: Value | undefined): Value | undefined {
    const { codec } = this.common;
    if (codec === codecs.balsa || value === undefined) return value;
    return new EncodedValue(codec.encode(value));
  }

  /** A number to add. Other programs write numbers as text. */
  readonly #number = (by: number): Value => {
    return this.common.codec === codecs.balsa ? by : new EncodedValue(Buffer.from(`${by}`));
  };

  /** The terms of a `set`, as `op.set` has them. */
  #numbersOf({ ifRevision, leaseId, ttlMs }: CheckedSet | SetOperation): readonly number[] {
    const wholeMs = this.#ttlArguments(ttlMs)?.[0] ?? 0;
    return [ifRevision ?? anyRevision, Number.parseInt(leaseId ?? '0', 16), wholeMs];
  }

  /** A tick is added, because the write may come just before the store's time goes on. */
  #ttlArguments(ttlMs: number | undefined): readonly number[] | undefined {
    return ttlMs === undefined ? undefined : [ttlMs + this.core.tickMs];
  }

  #addOperation(writer: BatchWriter, operation: StoreOperation): boolean {
    switch (operation.kind) {
      case 'check':
        return writer.add(op.check, operation.key, undefined, [operation.revision]);
      case 'set': {
        const value = new EncodedValue(operation.value);
        // Without terms, more commands fit into an entry.
        const isPlain = operation.ttlMs === undefined && operation.leaseId === undefined;
        const numbers = isPlain ? undefined : this.#numbersOf(operation);
        return writer.add(op.set, operation.key, value, numbers);
      }
      case 'delete':
        return writer.addSpan(op.deleteSpan, operation.span);
      case 'increment': {
        const { key, by, ttlMs } = operation;
        return writer.add(op.increment, key, this.#number(by), this.#ttlArguments(ttlMs));
      }
    }
  }
}

Object.defineProperty(Client.prototype, inspect.custom, { value: Client.prototype.toString });

type SetOperation = Extract<StoreOperation, { kind: 'set' }> & { readonly ifRevision?: undefined };

async function unlessEnded(result: Promise<unknown>, leaseId = ''): Promise<api.SetResult> {
  const known = await result;
  if (known instanceof CommandAnswer) throw leaseEnded(leaseId);
  return known as api.SetResult;
}
