/**
 * Runs a workload against live stores and records a Jepsen-style history for the linearizability
 * checker. `balsa chaos` and the live dashboard use it.
 *
 * A process is a logical client that makes one call at a time. Each call emits an `invoke` event
 * and then a completion: `ok`, `fail`, or `info` if the outcome is unknown. After an unknown
 * outcome, the client continues under a new process number, while the recorder tries to resolve the
 * old call in the background with `settle()`.
 *
 * A full run starts `observe`, awaits `run`, and then calls `finish`. `observe` runs the
 * _observer_, an extra client that watches all keys except those of locks, and records each change.
 */

import type { BasicStore } from '../../api/store.ts';
import { Prng } from '../../base/prng.ts';
import { type Clock, sleep } from '../../base/time/clock.ts';
import { onAbort } from '../../base/time/on-abort.ts';
import type { HistoryEvent } from '../check/event.ts';
import { Caller } from './caller.ts';
import type { OperationResponse } from './request.ts';
import type { UnknownOutcome } from './unknown-outcome.ts';
import {
  keysEnd,
  needsOf,
  SharedState,
  type WorkloadCall,
  type WorkloadName,
  workloads,
} from './workload.ts';

export interface RecordOptions {
  /**
   * The stores to use. One process starts per store, although some workloads make several processes
   * share one.
   */
  readonly stores: readonly BasicStore[];
  readonly workload: WorkloadName;
  /** The seed that determines the processes' requests. */
  readonly seed: number;
  readonly clock: Clock;
  /**
   * The time on `clock` at which the processes stop. The property is read again before each call.
   */
  readonly endMs: number;
  /** Stops the processes early. */
  readonly signal: AbortSignal;
  /** The timeout of a request in ms. Default 700, which is longer than an election takes. */
  readonly timeoutMs?: number;
  /** The source of keys and unique values. Default: a new one. */
  readonly shared?: SharedState;
  /** Called with each event as it happens, so events arrive in timestamp order. */
  readonly onEvent: (event: HistoryEvent) => void;
}

/**
 * Identifies who makes a call. A client keeps its name, but gets a new process number after a call
 * with an unknown outcome.
 */
interface ProcessIdentity {
  readonly process: number;
  readonly client: string;
}

/** The maximum of the random delay between two requests of a process. */
const thinkMsMax = 6;

const defaultTimeoutMs = 700;

/**
 * The maximum number of `settle()` attempts for one call. `settleAgainMs` is the delay between
 * them.
 */
const settleTriesMax = 4;
const settleAgainMs = 100;

/** The number of recently used keys that every client reads at the end, to expose lost writes. */
const lastKeysMax = 12;

/** The key of the final write, which tells the observer to stop. */
const lastKey = 'the end';

/** Runs the processes of one workload, and reports their events to `onEvent`. */
export class HistoryRecorder {
  readonly #options: RecordOptions;
  /** The time on the clock that corresponds to time 0 in the history. */
  readonly startMs: number;
  readonly #shared: SharedState;
  readonly #lastKeys = new Set<string>();
  /**
   * The background `settle()` loops. Each resolves once it has completed its operation. A rejected
   * one stays in the set, so that `run` and `finish` report its error.
   */
  readonly #settling = new Set<Promise<void>>();
  readonly #delays: Prng;
  #observing: Promise<void> = Promise.resolve();
  #processes: number;
  #latest = 0;

  constructor(options: RecordOptions) {
    this.#options = options;
    this.#shared = options.shared ?? new SharedState();
    this.startMs = options.clock.nowMs();
    this.#processes = options.stores.length;
    this.#delays = new Prng(options.seed).fork('settle');
  }

  /** Converts a time on the clock to a history timestamp, in integer nanoseconds. */
  nanoseconds(atMs: number): number {
    return Math.round((atMs - this.startMs) * 1e6);
  }

  /** Runs the workload. Resolves when every process has stopped and no call is in flight. */
  async run(): Promise<void> {
    const { stores, workload } = this.#options;
    const { processesPerClient } = needsOf(workload);
    const storeOf = (process: number) =>
      stores[process - (process % processesPerClient)] as BasicStore;
    await Promise.all(stores.map((_, process) => this.#runClient(storeOf(process), process)));
    await Promise.all([...this.#settling]);
  }

  /**
   * Watches all keys until it sees the final write, which `finish` makes. The watch shows the
   * checker the order of all writes, including those whose callers never got a response.
   */
  observe(): Promise<void> {
    this.#observing = this.#observe();
    return this.#observing;
  }

  async #observe(): Promise<void> {
    const { stores, clock, signal } = this.#options;
    const caller = new Caller(stores[0] as BasicStore, clock);
    const who = { process: this.#nextProcess(), client: 'observer' };
    let since = 1;
    while (!signal.aborted) {
      const request = { op: 'watch', key: '', range: { lt: keysEnd }, since } as const;
      const {
        revision = since,
        entries = [],
        error,
      } = await this.#recordCall(caller, who, request);
      since = revision;
      if (error === 'RAFT_STOPPED' || entries.some(({ key }) => key === lastKey)) return;
    }
  }

  /**
   * Makes every client read the most recently used keys, and then writes `lastKey` to stop
   * `observe`.
   */
  async finish(): Promise<void> {
    const { stores, clock, signal } = this.#options;
    const keys = [...this.#lastKeys];
    const read = async (store: BasicStore, position: number): Promise<void> => {
      const caller = new Caller(store, clock);
      const who = { process: this.#nextProcess(), client: `c${position + 1}` };
      for (const key of keys) {
        if (!signal.aborted) await this.#recordCall(caller, who, { op: 'get', key });
      }
    };
    await Promise.all(stores.map(read));
    const caller = new Caller(stores[0] as BasicStore, clock);
    const request = { op: 'set', key: lastKey, value: 0 } as const;
    while (!signal.aborted) {
      const { type, error } = await this.#recordCall(
        caller,
        { process: this.#nextProcess(), client: 'c1' },
        request,
      );
      if (error === 'RAFT_STOPPED') break;
      // A faulty store may lose this write too, so repeat it until the observer has stopped.
      const until = this.#observing.catch(() => undefined);
      if (type === 'ok' && (await sleep(clock, defaultTimeoutMs, { until }))) break;
    }
    await Promise.all([...this.#settling]);
  }

  /** Runs one client's sequence of requests until the time is up. */
  async #runClient(store: BasicStore, firstProcess: number): Promise<void> {
    const { workload, seed, clock, signal } = this.#options;
    const prng = new Prng(seed).fork(`client ${firstProcess}`);
    const requests = workloads[workload](prng.fork('workload'), this.#shared);
    const caller = new Caller(store, clock);
    const client = `c${firstProcess + 1}`;
    let process = firstProcess;
    let response: OperationResponse = { type: 'ok' };
    let unlock: WorkloadCall | undefined;
    while (clock.nowMs() < this.#options.endMs && !signal.aborted) {
      const { value: request } = requests.next(response);
      response = await this.#recordCall(caller, { process, client }, request);
      if (request.op === 'unlock' && !request.isForced) unlock = undefined;
      if (request.op === 'lock' && response.type === 'ok') {
        unlock = { op: 'unlock', key: request.key, value: response.value ?? null };
      }
      // A process may have only one open operation, and this one may take effect at any later time.
      if (response.type === 'info') process = this.#nextProcess();
      await sleep(clock, prng.next() * thinkMsMax);
    }
    // Release the lock if the client still holds one when the time is up.
    if (unlock && !signal.aborted) await this.#recordCall(caller, { process, client }, unlock);
  }

  async #recordCall(
    caller: Caller,
    { process, client }: ProcessIdentity,
    call: WorkloadCall,
  ): Promise<OperationResponse> {
    const { earlyEnd, hasNoTimeout, ...request } = call;
    const { onEvent, timeoutMs = defaultTimeoutMs } = this.#options;
    for (const part of [request, ...(request.steps ?? [])]) {
      if ('key' in part && part.key !== '' && part.key < keysEnd) this.#markKeyUsed(part.key);
    }
    onEvent({ process, client, type: 'invoke', ...request, time: this.#time(Math.floor) });
    const { op, key } = request;
    const { response, outcome } = await caller.execute(
      request,
      hasNoTimeout ? {} : { timeoutMs },
      earlyEnd,
    );
    const end = (last: OperationResponse): void => {
      onEvent({ process, op, key, ...last, time: this.#time(Math.ceil) });
    };
    if (outcome === undefined) {
      end(response);
      return response;
    }
    // The client continues in the meantime, which tests that `settle()` is still correct after
    // later writes.
    const settling = this.#settle(outcome).then(end);
    this.#settling.add(settling);
    settling.then(
      () => this.#settling.delete(settling),
      () => undefined,
    );
    return { ...response, type: 'info' };
  }

  /**
   * Calls `settle()` until it finds the outcome or the attempts run out. Aborting the signal
   * cancels the wait for a pending `settle()` immediately.
   */
  async #settle(outcome: UnknownOutcome): Promise<OperationResponse> {
    const { clock, signal } = this.#options;
    let delayMs = this.#delays.pick([0, 0, 20, 300]);
    for (let tries = 0; tries < settleTriesMax && !signal.aborted; tries += 1) {
      if (delayMs > 0) await sleep(clock, delayMs);
      const response = await new Promise<OperationResponse | undefined>((resolve, reject) => {
        const listener = onAbort(signal, () => resolve(undefined));
        outcome
          .settle()
          .then(resolve, reject)
          .finally(() => listener[Symbol.dispose]());
      });
      if (response !== undefined) return response;
      delayMs = settleAgainMs;
    }
    return outcome.unsettled;
  }

  #nextProcess(): number {
    this.#processes += 1;
    return this.#processes - 1;
  }

  /**
   * Returns the current history timestamp. Invocations round down and completions round up, so an
   * operation never appears shorter than it was. Timestamps never decrease.
   */
  #time(round: (time: number) => number): number {
    const time = round((this.#options.clock.nowMs() - this.startMs) * 1e6);
    this.#latest = Math.max(this.#latest, time);
    return this.#latest;
  }

  /** Records `key` as the most recently used one. */
  #markKeyUsed(key: string): void {
    this.#lastKeys.delete(key);
    this.#lastKeys.add(key);
    const [oldest] = this.#lastKeys;
    if (this.#lastKeys.size > lastKeysMax && oldest !== undefined) this.#lastKeys.delete(oldest);
  }
}
