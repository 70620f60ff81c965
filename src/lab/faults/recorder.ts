/** Runs the processes of a workload against stores, and records what they asked and were told. */

import type { Store } from '../../api/store.js';
import { Prng } from '../../base/prng.js';
import { type Clock, sleep } from '../../base/time/clock.js';
import { onAbort } from '../../base/time/on-abort.js';
import type { HistoryEvent } from '../check/event.js';
import { Caller } from './call.js';
import type { Answer } from './request.js';
import type { UnknownOutcome } from './unknown-outcome.js';
import {
  keysEnd,
  needsOf,
  SharedState,
  type WorkloadCall,
  type WorkloadName,
  workloads,
} from './workload.js';

export interface RecordOptions {
  /** One process begins for each store. Some workloads let several of them share one. */
  readonly stores: readonly Store[];
  readonly workload: WorkloadName;
  /** Draws what the processes do. */
  readonly seed: number;
  readonly clock: Clock;
  /** When the processes end, on the clock. It is read before each call. */
  readonly endMs: number;
  /** Ends them early. */
  readonly signal: AbortSignal;
  /** Time limit of a request in ms. Default 700: more than an election takes. */
  readonly timeoutMs?: number;
  /** Gives out keys and values. Default: a new one. */
  readonly shared?: SharedState;
  /** Hears every event when it happens, so in the order of their times. */
  readonly onEvent: (event: HistoryEvent) => void;
}

/** A client goes on as another process when nobody knows whether its last call was done. */
interface Who {
  readonly process: number;
  readonly client: string;
}

/** Time between two requests of a process, drawn again each time. */
const thinkMsMax = 6;

const standardTimeoutMs = 700;

/** How often `settle()` is tried for one call, and the time between two tries. */
const settleTriesMax = 4;
const settleAgainMs = 100;

/** So many keys are read at the end by every process, so that a lost write is seen. */
const lastKeysMax = 12;

/** The key that is written last. */
const lastKey = 'the end';

export class HistoryRecorder {
  readonly #options: RecordOptions;
  /** When the time of the history is 0, on the clock. */
  readonly startMs: number;
  readonly #shared: SharedState;
  readonly #lastKeys = new Set<string>();
  /** Each ends when `settle()` has ended an operation. One that has rejected stays. */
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

  /** A time of the clock in the whole nanoseconds of the history. */
  nanoseconds(atMs: number): number {
    return Math.round((atMs - this.startMs) * 1e6);
  }

  /** Resolves when every process has ended, with nothing under way. */
  async run(): Promise<void> {
    const { stores, workload } = this.#options;
    const { processesPerClient } = needsOf(workload);
    const storeOf = (process: number) => stores[process - (process % processesPerClient)] as Store;
    await Promise.all(stores.map((_, process) => this.#live(storeOf(process), process)));
    await Promise.all(this.#settling);
  }

  /**
   * Watches all keys until a last write, which `finish` makes. This tells the check in which order
   * everything has happened, also what nobody got an answer for.
   */
  observe(): Promise<void> {
    this.#observing = this.#observe();
    return this.#observing;
  }

  async #observe(): Promise<void> {
    const { stores, clock, signal } = this.#options;
    const caller = new Caller(stores[0] as Store, clock);
    const who = { process: this.#nextProcess(), client: 'observer' };
    let since = 1;
    while (!signal.aborted) {
      const request = { op: 'watch', key: '', range: { lt: keysEnd }, since } as const;
      const { revision = since, entries = [], error } = await this.#ask(caller, who, request);
      since = revision;
      if (error === 'RAFT_STOPPED' || entries.some(({ key }) => key === lastKey)) return;
    }
  }

  /** Every process reads the keys that were used last. Then `observe` ends. */
  async finish(): Promise<void> {
    const { stores, clock, signal } = this.#options;
    const keys = [...this.#lastKeys];
    const read = async (store: Store, position: number): Promise<void> => {
      const caller = new Caller(store, clock);
      const who = { process: this.#nextProcess(), client: `c${position + 1}` };
      for (const key of keys) {
        if (!signal.aborted) await this.#ask(caller, who, { op: 'get', key });
      }
    };
    await Promise.all(stores.map(read));
    const caller = new Caller(stores[0] as Store, clock);
    const request = { op: 'set', key: lastKey, value: 0 } as const;
    while (!signal.aborted) {
      const { type, error } = await this.#ask(
        caller,
        { process: this.#nextProcess(), client: 'c1' },
        request,
      );
      if (error === 'RAFT_STOPPED') break;
      // A store may lose this write, too. The observer must not wait for it for ever.
      const until = this.#observing.catch(() => undefined);
      if (type === 'ok' && (await sleep(clock, standardTimeoutMs, { until }))) break;
    }
    await Promise.all(this.#settling);
  }

  async #live(store: Store, firstProcess: number): Promise<void> {
    const { workload, seed, clock, signal } = this.#options;
    const prng = new Prng(seed).fork(`client ${firstProcess}`);
    const doing = workloads[workload](prng.fork('workload'), this.#shared);
    const caller = new Caller(store, clock);
    const client = `c${firstProcess + 1}`;
    let process = firstProcess;
    let answer: Answer = { type: 'ok' };
    let unlock: WorkloadCall | undefined;
    while (clock.nowMs() < this.#options.endMs && !signal.aborted) {
      const { value: request } = doing.next(answer);
      answer = await this.#ask(caller, { process, client }, request);
      if (request.op === 'unlock' && !request.isForced) unlock = undefined;
      if (request.op === 'lock' && answer.type === 'ok') {
        unlock = { op: 'unlock', key: request.key, value: answer.value ?? null };
      }
      // Nobody knows when such an operation ends, so the next one belongs to a new process.
      if (answer.type === 'info') process = this.#nextProcess();
      await sleep(clock, prng.next() * thinkMsMax);
    }
    // The time may end while it holds a lock.
    if (unlock && !signal.aborted) await this.#ask(caller, { process, client }, unlock);
  }

  async #ask(caller: Caller, { process, client }: Who, call: WorkloadCall): Promise<Answer> {
    const { earlyEnd, isPatient, ...request } = call;
    const { onEvent, timeoutMs = standardTimeoutMs } = this.#options;
    for (const part of [request, ...(request.steps ?? [])]) {
      if ('key' in part && part.key !== '' && part.key < keysEnd) this.#use(part.key);
    }
    onEvent({ process, client, type: 'invoke', ...request, time: this.#time(Math.floor) });
    const { op, key } = request;
    const { answer, outcome } = await caller.ask(request, isPatient ? {} : { timeoutMs }, earlyEnd);
    const end = (last: Answer): void => {
      onEvent({ process, op, key, ...last, time: this.#time(Math.ceil) });
    };
    if (outcome === undefined) {
      end(answer);
      return answer;
    }
    // The client goes on meanwhile, so `settle()` also has to be right after later writes.
    const settling = this.#settle(outcome).then(end);
    this.#settling.add(settling);
    settling.then(
      () => this.#settling.delete(settling),
      () => undefined,
    );
    return { ...answer, type: 'info' };
  }

  /** The signal ends the waiting at once. */
  async #settle(outcome: UnknownOutcome): Promise<Answer> {
    const { clock, signal } = this.#options;
    let delayMs = this.#delays.pick([0, 0, 20, 300]);
    for (let tries = 0; tries < settleTriesMax && !signal.aborted; tries += 1) {
      if (delayMs > 0) await sleep(clock, delayMs);
      const answer = await new Promise<Answer | undefined>((resolve, reject) => {
        const listener = onAbort(signal, () => resolve(undefined));
        outcome
          .settle()
          .then(resolve, reject)
          .finally(() => listener[Symbol.dispose]());
      });
      if (answer !== undefined) return answer;
      delayMs = settleAgainMs;
    }
    return outcome.unsettled;
  }

  #nextProcess(): number {
    this.#processes += 1;
    return this.#processes - 1;
  }

  /** Rounded so that an operation never seems shorter than it was; events stay in their order. */
  #time(round: (time: number) => number): number {
    const time = round((this.#options.clock.nowMs() - this.startMs) * 1e6);
    this.#latest = Math.max(this.#latest, time);
    return this.#latest;
  }

  #use(key: string): void {
    this.#lastKeys.delete(key);
    this.#lastKeys.add(key);
    const [oldest] = this.#lastKeys;
    if (this.#lastKeys.size > lastKeysMax && oldest !== undefined) this.#lastKeys.delete(oldest);
  }
}
