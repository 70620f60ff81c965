/**
 * Provides open-loop clients: like a web server, they start calls at a given rate and never wait
 * for an earlier call. A client that waits has no backlog when an outage ends, so it cannot show
 * whether the store recovers from one.
 *
 * The clients work on any store. By default they use the ambient timers, which are virtual under
 * `simulate`.
 */
import type { Store } from '../../src/api/store.ts';
import type { RaftError } from '../../src/base/errors.ts';
import { type Clock, sleep } from '../../src/base/time/clock.ts';
import { openQueue } from '../../src/features/queue/index.ts';

/** One call of an open-loop client. */
export interface TimedCall {
  /** The position of the call, starting at 0. */
  readonly serial: number;
  readonly startMs: number;
  /** Undefined while the call is pending. */
  endMs?: number;
  result?: unknown;
  error?: RaftError;
}

export interface Workload {
  call(serial: number): Promise<unknown>;
  close?(): Promise<void>;
}

/** The time after which a wait for a lock or for a job gives up. They have no default timeout. */
const waitMsMax = 5_000;

/** Each workload keeps its keys under `prefix`, so that several can share a store. */
export const workloads = {
  'writes of many keys': (store, prefix) => ({
    call: (serial) => store.set(`${prefix}${serial}`, serial),
  }),
  'writes of one key': (store, prefix) => ({ call: (serial) => store.set(prefix, serial) }),
  'writes with a TTL': (store, prefix) => ({
    call: (serial) => store.set(`${prefix}${serial}`, serial, { ttlMs: 3_600_000 }),
  }),
  increments: (store, prefix) => ({ call: () => store.increment(prefix) }),
  reads: (store, prefix) => ({ call: () => store.get(prefix) }),
  'range reads': (store, prefix) => ({ call: () => store.count({ prefix }) }),
  'transactions on many keys': (store, prefix) => ({
    call: (serial) => addOne(store, `${prefix}${serial}`),
  }),
  'transactions on one key': (store, prefix) => ({ call: () => addOne(store, prefix) }),
  'locks with many names': (store, prefix) => ({
    call: (serial) => store.withLock(`${prefix}${serial}`, () => {}, { timeoutMs: waitMsMax }),
  }),
  'locks with one name': (store, prefix) => ({
    call: () => store.withLock(prefix, () => {}, { timeoutMs: waitMsMax }),
  }),
  jobs: jobsOn,
} satisfies Record<string, (store: Store, prefix: string) => Workload>;

export type WorkloadName = keyof typeof workloads;

function addOne(store: Store, key: string): Promise<void> {
  return store.transaction(async (tx) => {
    tx.set(key, ((await tx.get<number>(key)) ?? 0) + 1);
  });
}

/** Each call adds a job, and succeeds when a worker has started it. */
function jobsOn(store: Store, prefix: string): Workload {
  const queue = openQueue<number>(store, prefix.replace(/\W/g, '-'));
  const waiting = new Map<number, () => void>();
  const worker = queue.work((job) => waiting.get(job.data)?.(), { concurrency: 16 });
  // A worker reports the calls that fail during an outage, and keeps running.
  worker.on('error', () => {});
  async function call(serial: number): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    waiting.set(serial, resolve);
    queue.add(serial).catch(reject);
    const timer = setTimeout(() => reject(new Error('the job did not start')), 2 * waitMsMax);
    await promise.finally(() => {
      clearTimeout(timer);
      waiting.delete(serial);
    });
  }
  return { call, close: () => worker.close() };
}

const ambientClock: Clock = {
  nowMs: () => performance.now(),
  setTimer: (delayMs, callback) => setTimeout(callback, delayMs),
};

export class OpenLoop {
  readonly calls: TimedCall[] = [];
  /** Returns the time until the next call. Replace it to change the rate. */
  gapMs: () => number;
  readonly #workload: Workload;
  readonly #clock: Clock;
  readonly #pending = new Set<Promise<unknown>>();
  readonly #running: Promise<void>;
  #isStopped = false;

  /** Starts making calls. */
  constructor(workload: Workload, gapMs: () => number, clock: Clock = ambientClock) {
    this.#workload = workload;
    this.#clock = clock;
    this.gapMs = gapMs;
    this.#running = this.#run();
  }

  /** Stops making calls, and resolves when all of them have finished. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
    await Promise.all(this.#pending);
    await this.#workload.close?.();
  }

  /**
   * Returns the start time of the last call that failed, is still pending, or took longer than
   * `latencyMsMax`. The client has recovered since then. Returns `-Infinity` if there is none.
   */
  lastTroubleMs(latencyMsMax = Number.POSITIVE_INFINITY): number {
    const last = this.calls.findLast(
      ({ startMs, endMs, error }) => error || endMs === undefined || endMs - startMs > latencyMsMax,
    );
    return last?.startMs ?? Number.NEGATIVE_INFINITY;
  }

  async #run(): Promise<void> {
    // A late timer does not lower the rate: the calls that were due meanwhile start at once.
    for (let dueMs = this.#clock.nowMs(); !this.#isStopped;) {
      for (; dueMs <= this.#clock.nowMs(); dueMs += this.gapMs()) this.#start();
      await sleep(this.#clock, Math.max(0, dueMs - this.#clock.nowMs()));
    }
  }

  #start(): void {
    const call: TimedCall = { serial: this.calls.length, startMs: this.#clock.nowMs() };
    this.calls.push(call);
    const pending = this.#workload
      .call(call.serial)
      .then(
        (result) => Object.assign(call, { result }),
        (error) => Object.assign(call, { error }),
      )
      .then(() => {
        call.endMs = this.#clock.nowMs();
        this.#pending.delete(pending);
      });
    this.#pending.add(pending);
  }
}
