/**
 * The workloads of `balsa bench queue`. They run in a participant, a child process that the
 * benchmark controls by calling the methods of `QueueDriver` over IPC.
 *
 * The driver adds jobs, runs a worker and reads the job counts through the `QueueBackend`
 * interface, which has one implementation for balsa's queue and one for BullMQ. Both therefore get
 * the same workload.
 */
import type { Store } from '../../src/api/store.ts';
import { spreadOf } from '../../src/base/format/spread.ts';
import { sleep, systemClock } from '../../src/base/time/clock.ts';
import { timeToAdopt } from '../../src/base/time/thread-time.ts';
import type { openQueue, WorkLimits } from '../../src/features/queue/index.ts';
import { stopwatch } from '../../src/lab/measure/stopwatch.ts';
import { loadInstalled } from '../harness/installed-package.ts';

export interface QueueName {
  readonly name: string;
  /** The path of a Redis socket, which selects BullMQ. Default: balsa's queue. */
  readonly redis?: string | undefined;
}

/** A worker's results. `count` is the number of handler calls. */
export interface WorkerStats {
  readonly count: number;
  /** The delay from `add` to the handler, for each job that `trickle` added. */
  readonly waitsMs: readonly number[];
}

/** Options for the jobs that `fill` adds. With BullMQ, only `delayMs` is supported. */
export interface JobKind {
  readonly delayMs?: number;
  /** How long to keep each job's result. If set, the handler returns a short string. */
  readonly keepMs?: number;
  /** The number of groups that the jobs are distributed over, round-robin. */
  readonly groups?: number;
  /** Limits that are set on the whole queue, until it is cleared. */
  readonly limits?: WorkLimits;
}

export const batchJobs = 100;
export const pollMs = 25;
export const pauseMs = 5;
const countSamples = 21;

/**
 * The queue is imported through the package's public entry, as an application would. A string
 * literal in `import()` would make the bundler include a copy.
 */
const queueEntry = 'balsa/queue';

type JobData = { readonly order: number; readonly addedAtMs?: number; readonly isKept?: true };

interface Closable {
  close(): Promise<void>;
}

/** The common interface of balsa's queue and BullMQ. */
interface QueueBackend {
  add(data: JobData): Promise<unknown>;
  addMany(list: JobData[], kind: JobKind): Promise<unknown>;
  /** Returns the number of jobs that are waiting or active. */
  left(): Promise<number>;
  work(handler: (job: { data: JobData }) => Promise<unknown>, concurrency: number): Closable;
  clear(): Promise<void>;
}

/** Acts as a producer or a worker for one queue in this process. */
export class QueueDriver {
  readonly #backend: QueueBackend;
  #worked = { count: 0, waitsMs: [] as number[] };
  #worker: Closable | undefined;
  #releaseHeldJob: (() => void) | undefined;

  constructor(backend: QueueBackend) {
    this.#backend = backend;
  }

  /** Adds `count` jobs in batches of `batchJobs`. */
  async fill(count: number, kind: JobKind = {}): Promise<void> {
    const mark = kind.keepMs === undefined ? {} : ({ isKept: true } as const);
    for (let added = 0; added < count; added += batchJobs) {
      const length = Math.min(batchJobs, count - added);
      const list = Array.from({ length }, (_, at) => ({ order: added + at, ...mark }));
      await this.#backend.addMany(list, kind);
    }
  }

  /**
   * Adds timestamped jobs one by one with pauses, so that each arrives while the workers are idle.
   */
  async trickle(count: number): Promise<void> {
    for (let order = 0; order < count; order += 1) {
      await this.#backend.add({ order, addedAtMs: machineMs() });
      await sleep(systemClock, pauseMs);
    }
  }

  /** Polls until at most `countMax` jobs are waiting or active, and returns their number. */
  async untilLeft(countMax: number): Promise<number> {
    for (;;) {
      const left = await this.#backend.left();
      if (left <= countMax) return left;
      await sleep(systemClock, pollMs);
    }
  }

  /** Returns the median time that it takes to read the job counts. */
  async countingMs(): Promise<number> {
    const timesMs: number[] = [];
    while (timesMs.length < countSamples) {
      const elapsed = stopwatch();
      await this.#backend.left();
      timesMs.push(elapsed().ms);
    }
    return spreadOf(timesMs).median;
  }

  /** Starts a worker whose handler only records statistics, which `stop` returns. */
  async work(concurrency: number): Promise<void> {
    this.#worked = { count: 0, waitsMs: [] };
    this.#worker = this.#backend.work(async ({ data: { order, addedAtMs, isKept } }) => {
      this.#worked.count += 1;
      if (addedAtMs !== undefined) this.#worked.waitsMs.push(machineMs() - addedAtMs);
      return isKept && `/exports/${order}.zip`;
    }, concurrency);
  }

  /**
   * Starts a worker that keeps the first job running until `stop`. Resolves when that job has
   * started.
   */
  hold(): Promise<void> {
    const { promise: stopped, resolve } = Promise.withResolvers<void>();
    this.#releaseHeldJob = resolve;
    return new Promise((onStart) => {
      this.#worker = this.#backend.work(() => {
        onStart();
        return stopped;
      }, 1);
    });
  }

  async stop(): Promise<WorkerStats> {
    this.#releaseHeldJob?.();
    await this.#worker?.close();
    return this.#worked;
  }

  async clear(): Promise<void> {
    await this.#backend.clear();
  }
}

/**
 * Returns a timestamp in ms that is comparable between the processes on this machine, including in
 * Bun and Deno.
 */
function machineMs(): number {
  return systemClock.nowMs() + (timeToAdopt() ?? 0);
}

export async function driverOf(store: Store, { name, redis }: QueueName): Promise<QueueDriver> {
  return new QueueDriver(
    redis === undefined ? await balsaQueue(store, name) : bullQueue(redis, name),
  );
}

async function balsaQueue(store: Store, name: string): Promise<QueueBackend> {
  const entry: { openQueue: typeof openQueue } = await import(queueEntry);
  const queue = entry.openQueue<JobData>(store, name);
  return {
    add: (data) => queue.add(data),
    addMany: async (list, { groups, limits, ...options }) => {
      if (limits) await queue.setLimits(limits);
      if (groups === undefined) return queue.addMany(list, options);
      const groupOf = ({ order }: JobData): string => `user/${order % groups}`;
      return Promise.all(list.map((data) => queue.add(data, { ...options, group: groupOf(data) })));
    },
    left: () => queue.counts().then(({ waiting, active }) => waiting + active),
    work: (handler, concurrency) => queue.work(handler, { concurrency }),
    clear: () => queue.setLimits({}).then(() => queue.clear()),
  };
}

interface BullQueue extends Closable {
  add(name: string, data: JobData): Promise<unknown>;
  addBulk(jobs: object[]): Promise<unknown>;
  getJobCountByTypes(...states: string[]): Promise<number>;
  obliterate(): Promise<void>;
}

interface BullMq {
  readonly Queue: new (name: string, options: object) => BullQueue;
  readonly Worker: new (name: string, handler: unknown, options: object) => Closable;
}

function bullQueue(path: string, name: string): QueueBackend {
  const bullmq = loadInstalled<BullMq>('bullmq');
  if (bullmq === undefined)
    throw new Error('bullmq is not installed. Run "npm install bullmq" in the working directory.');
  // Disable reconnection, so that calls fail if the server exits.
  const connection = { path, retryStrategy: null };
  let opened: BullQueue | undefined;
  // Opened lazily, because a process that only runs a worker does not need this connection.
  const queue = (): BullQueue => (opened ??= new bullmq.Queue(name, { connection }));
  return {
    add: (data) => queue().add(name, data),
    addMany: (list, { delayMs: delay = 0 }) =>
      queue().addBulk(list.map((data) => ({ name, data, opts: { delay } }))),
    left: () => queue().getJobCountByTypes('waiting', 'active'),
    work: (handler, concurrency) => {
      const options = { connection, concurrency, removeOnComplete: { count: 0 } };
      return new bullmq.Worker(name, handler, options);
    },
    clear: () =>
      queue()
        .obliterate()
        .finally(() => queue().close()),
  };
}
