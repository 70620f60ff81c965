/** What a participant does with a job queue: that of balsa, or BullMQ. */
import type { BalsaStore } from '../../src/api/balsa-store.js';
import { spreadOf } from '../../src/base/format/spread.js';
import { sleep, systemClock } from '../../src/base/time/clock.js';
import { timeToAdopt } from '../../src/base/time/thread-time.js';
import type { openQueue, WorkLimits } from '../../src/features/queue/index.js';
import { stopwatch } from '../../src/lab/measure/stopwatch.js';
import { loadInstalled } from '../harness/installed-package.js';

export interface QueueName {
  readonly name: string;
  /** The socket of redis, for BullMQ. Default: the queue is that of balsa. */
  readonly redis?: string | undefined;
}

/** What a worker has done. */
export interface Worked {
  readonly count: number;
  /** From `add` to the handler, for the jobs of `trickle`. */
  readonly waitsMs: readonly number[];
}

/** How the jobs of `fill` differ from plain ones. Only balsa knows more than `delayMs`. */
export interface JobKind {
  readonly delayMs?: number;
  /** Their handler then returns a short text. */
  readonly keepMs?: number;
  /** The jobs go to so many groups, in turn. */
  readonly groups?: number;
  /** Of the queue, until it is cleared. */
  readonly limits?: WorkLimits;
}

export const batchJobs = 100;
export const pollMs = 25;
export const pauseMs = 5;
const countings = 21;

/** The entry of this package, as a program gets it. A literal would put a copy into the bundle. */
const queueEntry = 'balsa/queue';

type JobData = { readonly order: number; readonly addedAtMs?: number; readonly isKept?: true };

interface Closable {
  close(): Promise<void>;
}

/** What both products have. */
interface Product {
  add(data: JobData): Promise<unknown>;
  addMany(list: JobData[], kind: JobKind): Promise<unknown>;
  /** The jobs that are waiting or active. */
  left(): Promise<number>;
  work(handler: (job: { data: JobData }) => Promise<unknown>, concurrency: number): Closable;
  clear(): Promise<void>;
}

/** One queue, in one process. */
export class QueueDriver {
  readonly #product: Product;
  #worked = { count: 0, waitsMs: [] as number[] };
  #worker: Closable | undefined;
  #letGo: (() => void) | undefined;

  constructor(product: Product) {
    this.#product = product;
  }

  async fill(count: number, kind: JobKind = {}): Promise<void> {
    const mark = kind.keepMs === undefined ? {} : ({ isKept: true } as const);
    for (let added = 0; added < count; added += batchJobs) {
      const length = Math.min(batchJobs, count - added);
      const list = Array.from({ length }, (_, at) => ({ order: added + at, ...mark }));
      await this.#product.addMany(list, kind);
    }
  }

  /** Adds jobs one by one, so that each finds the workers idle. */
  async trickle(count: number): Promise<void> {
    for (let order = 0; order < count; order += 1) {
      await this.#product.add({ order, addedAtMs: machineMs() });
      await sleep(systemClock, pauseMs);
    }
  }

  /** Gives how many jobs are left, as soon as that is at most so many. */
  async untilLeft(countMax: number): Promise<number> {
    for (;;) {
      const left = await this.#product.left();
      if (left <= countMax) return left;
      await sleep(systemClock, pollMs);
    }
  }

  /** The median time of reading the counts. */
  async countingMs(): Promise<number> {
    const timesMs: number[] = [];
    while (timesMs.length < countings) {
      const elapsed = stopwatch();
      await this.#product.left();
      timesMs.push(elapsed().ms);
    }
    return spreadOf(timesMs).median;
  }

  async work(concurrency: number): Promise<void> {
    this.#worked = { count: 0, waitsMs: [] };
    this.#worker = this.#product.work(async ({ data: { order, addedAtMs, isKept } }) => {
      this.#worked.count += 1;
      if (addedAtMs !== undefined) this.#worked.waitsMs.push(machineMs() - addedAtMs);
      return isKept && `/exports/${order}.zip`;
    }, concurrency);
  }

  /** Starts the first job, and keeps it running until `stop`. */
  hold(): Promise<void> {
    const stopped = new Promise<void>((resolve) => {
      this.#letGo = resolve;
    });
    return new Promise((onStart) => {
      this.#worker = this.#product.work(() => {
        onStart();
        return stopped;
      }, 1);
    });
  }

  async stop(): Promise<Worked> {
    this.#letGo?.();
    await this.#worker?.close();
    return this.#worked;
  }

  async clear(): Promise<void> {
    await this.#product.clear();
  }
}

/** The same in all processes, also in Bun and Deno. */
function machineMs(): number {
  return systemClock.nowMs() + (timeToAdopt() ?? 0);
}

export async function driverOf(
  store: BalsaStore,
  { name, redis }: QueueName,
): Promise<QueueDriver> {
  return new QueueDriver(
    redis === undefined ? await ownQueue(store, name) : bullQueue(redis, name),
  );
}

async function ownQueue(store: BalsaStore, name: string): Promise<Product> {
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

function bullQueue(path: string, name: string): Product {
  const bullmq = loadInstalled<BullMq>('bullmq');
  if (bullmq === undefined) throw new Error('bullmq is not installed');
  // Without a retry, calls fail when the server is gone.
  const connection = { path, retryStrategy: null };
  let opened: BullQueue | undefined;
  // A process that only works needs no such connection.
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
