/**
 * Runs the planned client operations of a simulator scenario, and records them for the
 * linearizability checker.
 *
 * A `ClientProcess` is a process in Jepsen's sense, not an operating-system process: a logical
 * client that has at most one call in flight. Several of them can share one store client. All
 * processes write the invocation and completion of each call to one `HistoryWriter`. A call
 * completes as `ok`, as `fail` (it certainly had no effect) or as `info` (its outcome is unknown).
 */
import type { ReadOptions } from '../../api/store.ts';
import { type HistoryEvent, keyUsed, noTtl, precondition } from '../check/event.ts';
import type { Json } from '../check/json.ts';
import { Caller } from '../faults/caller.ts';
import { interrupted } from '../faults/early-end.ts';
import type { OperationResponse, Request } from '../faults/request.ts';
import { breakLockRequest, type Fence, fenced } from '../faults/safe-calls.ts';
import type { UnknownOutcome } from '../faults/unknown-outcome.ts';
import { keysEnd } from '../faults/workload.ts';
import { UnsettledCalls } from './checks/unsettled-calls.ts';
import type { SimClient } from './client.ts';
import type { PlannedOperation, Scenario } from './scenario.ts';
import type { World } from './world.ts';

/** Errors that the workload provokes on purpose, and that are not `RAFT_` codes. */
const workloadErrors: readonly string[] = [precondition, keyUsed, noTtl, interrupted];

/**
 * Transient errors. With `retry`, a call that has no explicit timeout must not fail with these.
 */
const transientErrors = /^RAFT_(?:TIMEOUT|NO_LEADER|NODE_DOWN|LOG_FULL)$/;

/** Collects the history of a run: every invocation and completion by every process, in order. */
export class HistoryWriter {
  readonly world: World;
  readonly history: HistoryEvent[] = [];
  /** The number of completed calls, by outcome. */
  readonly ended = { ok: 0, fail: 0, info: 0 };
  readonly unsettled: UnsettledCalls;
  /**
   * The first request of each idempotent write, by session name. A retry must be the same request.
   */
  readonly named: Map<string, Request> = new Map();
  /** The lock that any process acquired most recently. */
  lastLock: Fence | undefined;
  readonly #isObserved: boolean;
  /** When each process started its current call, in virtual ms. */
  readonly #begunMs = new Map<number, number>();
  #processes = 0;
  /** The timestamp of the last event, in ns. */
  #time = -1;

  /**
   * Unless an extra client, the observer, watches all keys (`isObserved`), revisions are omitted
   * from the history, and the checker then checks each key independently.
   */
  constructor(
    world: World,
    {
      isObserved = false,
      settleAfterMs,
      safetyMs,
    }: Pick<Scenario, 'isObserved' | 'settleAfterMs' | 'safetyMs'>,
  ) {
    this.world = world;
    this.unsettled = new UnsettledCalls(world, { afterMs: settleAfterMs, untilMs: safetyMs });
    this.#isObserved = isObserved;
  }

  /** Allocates an unused process number. */
  nextProcess(): number {
    this.#processes += 1;
    return this.#processes - 1;
  }

  /**
   * Appends an event to the history. An error that the store should never return is reported as a
   * violation, unless it is `expectedError`.
   */
  add(untimed: Omit<HistoryEvent, 'time'>, expectedError?: string): void {
    const { world } = this;
    const { revision, entries, ...others } = untimed;
    const recorded = this.#isObserved ? untimed : others;
    // The checker treats events with equal timestamps as concurrent. Their order is known here, so
    // timestamps increase strictly.
    this.#time = Math.max(this.#time + 1, Math.round(world.time.nowMs() * 1e6));
    const event = { ...recorded, time: this.#time };
    this.history.push(event);
    if (event.type !== 'invoke') this.ended[event.type] += 1;
    world.traceEvent(JSON.stringify(event));
    const { error = precondition } = event;
    const begunMs = this.#begunMs.get(event.process);
    this.#begunMs.delete(event.process);
    if (begunMs !== undefined) world.callFailed(error, begunMs);
    // Idempotent writes are not timed, because another process's `settle()` may have abandoned
    // them.
    if (event.type === 'invoke' && !event.writeName)
      this.#begunMs.set(event.process, world.time.nowMs());
    if (error === expectedError) return;
    if (workloadErrors.includes(error) || /^RAFT_(?!BROKEN|INVALID)/.test(error)) return;
    world.report(
      'client and nodes understand each other',
      `A call failed with an unexpected error: ${error}`,
    );
  }

  /** Checks that the log index with which a write was acknowledged is committed. */
  acknowledged(index: number): void {
    if (index <= this.world.invariants.clusterHistory.commitIndex) return;
    this.world.report(
      'acknowledged is committed',
      `A write was acknowledged at log index ${index}, which is not committed.`,
    );
  }
}

/** A logical client that makes the calls of its plan one after the other. */
export class ClientProcess {
  readonly #writer: HistoryWriter;
  readonly #client: SimClient;
  readonly #plan: readonly PlannedOperation[];
  readonly #untilMs: number;
  /** The last value seen for each key, which a compare-and-swap uses as its expected value. */
  readonly #seen = new Map<string, Json>();
  #caller: Caller;
  /**
   * The store client that `#caller` uses. It is replaced when the thread or its process restarts.
   */
  #store: SimClient['store'];
  /** The last revision that this process's own watch reported. */
  #since: number | undefined;
  /** The last revision reported in any response. */
  #revision: number | undefined;
  #lock: Fence | undefined;
  readonly #name: string;
  #number: number;
  #lastError: string | undefined;
  #next = 0;
  #isBusy = false;

  /** No planned call starts at or after `untilMs`. */
  constructor(
    writer: HistoryWriter,
    client: SimClient,
    plan: readonly PlannedOperation[] = [],
    untilMs: number = 0,
  ) {
    this.#writer = writer;
    this.#client = client;
    this.#plan = plan;
    this.#caller = new Caller(client.store, client.clock);
    this.#store = client.store;
    this.#untilMs = untilMs;
    this.#number = writer.nextProcess();
    this.#name = `c${this.#number + 1}`;
  }

  /** The error of the last call, if it failed. */
  get lastError(): string | undefined {
    return this.#lastError;
  }

  get isBusy(): boolean {
    return this.#isBusy;
  }

  /** The name of the lock that this process holds, if any. */
  get heldLock(): string | undefined {
    return this.#lock?.name;
  }

  /** Schedules the next call of the plan. */
  scheduleNext(): void {
    const operation = this.#plan[this.#next];
    const { time } = this.#writer.world;
    const untilMs = this.#untilMs;
    if (operation === undefined || operation.at >= untilMs) return;
    this.#next += 1;
    const delayMs = Math.max(0, operation.at - time.nowMs());
    time.setTimer(delayMs, () => {
      this.#client.do(() => {
        if (time.nowMs() < untilMs) this.call(operation);
      });
    });
  }

  /** Makes one call, records it in the history, and schedules the next one when it completes. */
  call(operation: PlannedOperation): void {
    const request = operation.request
      ? fenced(operation.request, this.#lock)
      : this.#withWriteName(this.#requestOf(operation), operation);
    if (request === undefined) {
      this.scheduleNext();
      return;
    }
    const writer = this.#writer;
    const { op, key } = request;
    const { consistency, earlyEnd } = operation;
    const node = this.#nodeOf(operation);
    const { requestTimeoutMs, retry } = writer.world.setup.options;
    // Without a timeout, a watch or a lock would wait forever if no other process acts.
    const timeoutMs = op === 'watch' || op === 'lock' ? requestTimeoutMs : undefined;
    const options: ReadOptions = {
      ...(node && { node }),
      ...(consistency && { consistency }),
      ...(timeoutMs && { timeoutMs }),
    };
    const who = { process: this.#number, client: this.#name };
    const record = (response: OperationResponse): void => {
      writer.add({ process: who.process, op, key, ...response });
    };
    const end = (response: OperationResponse, outcome?: UnknownOutcome): void => {
      this.#updateFromResponse(request, response);
      this.#lastError = response.error;
      if (retry && !timeoutMs && !earlyEnd && !node && transientErrors.test(response.error ?? '')) {
        writer.world.report(
          'with retry a call outlasts faults',
          `A '${op}' call failed with the transient error ${response.error}, although 'retry' is enabled.`,
        );
      }
      if (outcome) writer.unsettled.add({ outcome, client: this.#client, end: record });
      else record(response);
      // A call with an unknown outcome may still take effect, so continue under a new process
      // number.
      if (outcome || response.type === 'info') this.#number = writer.nextProcess();
      this.#isBusy = false;
      this.scheduleNext();
    };
    this.#isBusy = true;
    if (this.#store !== this.#client.store) {
      this.#store = this.#client.store;
      this.#caller = new Caller(this.#store, this.#client.clock);
    }
    writer.add({ ...who, type: 'invoke', ...request });
    this.#caller.execute(request, options, earlyEnd).then(
      ({ response, index, outcome }) => {
        if (response.type === 'ok' && index !== undefined) writer.acknowledged(index);
        end(response, outcome);
      },
      (error: unknown) => end({ type: 'info', error: String(error) }),
    );
  }

  /**
   * Returns the node to send the call to. If the planned node does not exist at this point, the
   * most recently added node is used.
   */
  #nodeOf({ node }: PlannedOperation): string | undefined {
    const { slots, nodes } = this.#writer.world;
    return node === undefined ? undefined : (slots.withId(node) ?? nodes.at(-1))?.id;
  }

  /**
   * Gives an idempotent write its session name. If the name was used before, returns the original
   * request, so that this call is a retry.
   */
  #withWriteName(
    request: Request | undefined,
    { writeName }: PlannedOperation,
  ): Request | undefined {
    if (request === undefined || writeName === undefined) return request;
    const { named, world } = this.#writer;
    if (named.has(writeName)) world.countCoverage('named write repeated');
    else named.set(writeName, { ...request, writeName });
    return named.get(writeName);
  }

  /**
   * Builds the request for a planned operation. Returns `undefined` if there is nothing to do, for
   * example for an unlock when no lock is held.
   */
  #requestOf({
    op,
    key,
    other = key,
    value = null,
    ttlMs,
    peek,
    isReadOnly,
    isPast,
    isForced,
  }: PlannedOperation): Request | undefined {
    const keys = [...new Set([key, other])];
    const past = isPast && this.#revision !== undefined && { revision: this.#revision };
    switch (op) {
      case 'cas':
        return { op, key, expected: this.#seen.get(key) ?? null, value };
      case 'set':
        return { op, key, value, ...(ttlMs && { ttlMs }) };
      case 'increment':
        return { op, key, value: 1 };
      case 'entries':
        return { op, key: '', range: { lt: keysEnd }, ...past };
      case 'watch':
        return { op, key: '', range: { lt: keysEnd }, ...(this.#since && { since: this.#since }) };
      case 'transaction': {
        const reads = keys.map((one) => ({ op: 'get', key: one }) as const);
        if (isReadOnly) return { op, key: '', steps: reads, ...past };
        const writes = keys.map((one) => ({ op: 'set', key: one, value }) as const);
        return { op, key: '', steps: [...reads, ...writes] };
      }
      case 'lock':
        return this.#lock === undefined ? { op, key: keysEnd + key } : undefined;
      case 'unlock': {
        if (isForced) return this.#writer.lastLock && breakLockRequest(this.#writer.lastLock);
        const lock = this.#lock;
        this.#lock = undefined;
        return lock && { op, key: lock.name, value: lock.token };
      }
      default:
        return { op, key, ...(peek ? { peek } : past) };
    }
  }

  /** Records what later requests depend on: the values and revisions seen, and the lock held. */
  #updateFromResponse(
    { op, key, value = null, fencedBy }: Request,
    response: OperationResponse,
  ): void {
    const { world } = this.#writer;
    if (response.isRepeat) world.countCoverage('idempotency key repeated');
    if (response.error === keyUsed) world.countCoverage('idempotency key refused');
    if (fencedBy && response.error === 'RAFT_LEASE_ENDED')
      world.countCoverage('fenced write refused');
    if (response.type !== 'ok' && response.error !== precondition) return;
    const isOk = response.type === 'ok';
    this.#revision = response.revision ?? this.#revision;
    if (op === 'watch' && isOk) this.#since = response.revision;
    else if (op === 'lock' && isOk) {
      this.#lock = { name: key, token: Number(response.value) };
      this.#writer.lastLock = this.#lock;
    } else if (op === 'get' && isOk) this.#seen.set(key, response.value ?? null);
    else this.#seen.set(key, isOk && (op === 'set' || op === 'cas') ? value : null);
  }
}
