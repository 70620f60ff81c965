/** What the queues of balsa offer beside `Queue`, `Job` and `Worker`, which a mock may implement alone. */
import type { Value } from '../../api/store.js';
import type { PassedOn } from './passed-on.js';
import type {
  Job,
  JobChangeOptions,
  JobPage,
  JobState,
  PageOptions,
  Queue,
  QueueCallOptions,
  QueueMetrics,
  Worker,
  WorkerEvents,
  WorkOptions,
} from './types.js';

/** The `job` of a handler. */
export interface BalsaJob<T = Value> extends WithExtras<Job<T>> {}

/** A mapped type turns methods into properties, which a subclass cannot override as methods. */
type WithExtras<Base> = Base &
  (JobExtras extends Pick<Job, keyof JobExtras & keyof Job> ? JobExtras : FittingExtras);

/** Leaves out a member that a program has declared on `Job` with another type. */
type FittingExtras = {
  [K in keyof JobExtras as JobExtras extends Pick<Job, K & keyof Job> ? K : never]: JobExtras[K];
};

interface JobExtras {
  /** The group of the job, if it has one. */
  readonly group: string | undefined;

  /**
   * Stores a value of up to 16 KiB, which `queue.job(id)` shows as `progress`. Rejects with the
   * reason of `signal` if the worker no longer has the job. You need not await it.
   *
   * It resolves when the value is stored. But after 10 calls in quick succession it resolves at
   * once, and the newest value is stored about ten times a second.
   */
  progress(value: Value): Promise<void>;

  /**
   * When the handler has returned, the job is delayed for this time. That uses no attempt, and the
   * job keeps its priority and its place in its group.
   *
   * @example
   * mails.work((job) => (isThrottled ? job.snooze(30_000) : send(job.data)));
   */
  snooze(ms: number): undefined;
}

/** Works on a job. What it returns is the result of the job. */
export type BalsaJobHandler<T = Value, R = unknown> = (
  job: BalsaJob<T>,
) => Promise<R | undefined> | R | undefined;

/** The arguments of the listeners of a `BalsaWorker`, by event. */
export interface BalsaWorkerEvents<T = Value> extends WorkerEvents<T> {
  /** The store has the job as completed. `result` is what the handler has returned. */
  completed: [job: Job<T>, result: unknown];
}

/** What `work` returns. */
export interface BalsaWorker<T = Value> extends Worker<T> {
  /** @hidden The compiler compares overloads without their `E`, so a mock of `Worker` fits. */
  on<_ extends keyof BalsaWorkerEvents>(event: never, listener: never): this;
  /** Adds a listener. */
  on<E extends keyof BalsaWorkerEvents>(
    event: E,
    listener: (...args: BalsaWorkerEvents<T>[E]) => void,
  ): this;
  /** @hidden As for `on`. */
  once<_ extends keyof BalsaWorkerEvents>(event: never, listener: never): this;
  /** Adds a listener for the next such event. */
  once<E extends keyof BalsaWorkerEvents>(
    event: E,
    listener: (...args: BalsaWorkerEvents<T>[E]) => void,
  ): this;
  /** @hidden As for `on`. */
  off<_ extends keyof BalsaWorkerEvents>(event: never, listener: never): this;
  /** Removes a listener. */
  off<E extends keyof BalsaWorkerEvents>(
    event: E,
    listener: (...args: BalsaWorkerEvents<T>[E]) => void,
  ): this;
}

/** The options of `BalsaQueue.remove`. */
export interface BalsaRemoveOptions extends JobChangeOptions {
  /** Removes the job only if it is still in this state. */
  readonly state?: JobState | 'completed';
}

/** The limits of a queue. They hold for all its workers together. */
export interface WorkLimits {
  /** How many jobs may run at the same time. */
  readonly activeMax?: number | undefined;
  /** How many attempts may start within any span of `windowMs`. */
  readonly startsMax?: number | undefined;
  /** The window of `startsMax`. Give both or neither. */
  readonly windowMs?: number | undefined;
}

/** The metrics of a queue, with its counters. `clear` sets them back to 0. */
export interface BalsaQueueMetrics extends QueueMetrics {
  /** How many jobs were completed. */
  readonly completedTotal: number;
  /** How often a job has failed for good. */
  readonly failedTotal: number;
}

/** What `openQueue` returns. */
export interface BalsaQueue<T = Value, R = unknown> extends Queue<T, R> {
  /** As `Queue.work`. The handler can also report progress, and snooze its job. */
  work(handler: BalsaJobHandler<T, R>, options?: WorkOptions): BalsaWorker<T>;
  /** For a handler whose type of job has its own `progress`, `snooze` or `group`. */
  work(
    handler: (job: Job<T>) => ReturnType<BalsaJobHandler<T, R>>,
    options?: WorkOptions,
  ): BalsaWorker<T>;
  // `Parameters` and `call` see the last signature.
  work(handler: BalsaJobHandler<T, R>, options?: WorkOptions): BalsaWorker<T>;

  /** As `Queue.jobs`. It also lists the completed jobs that are kept. */
  jobs(state: JobState | 'completed', options?: PageOptions): Promise<JobPage<T, R>>;

  /** As `Queue.remove`. Its `state` may also be `completed`. */
  remove(id: string, options?: BalsaRemoveOptions): Promise<boolean>;

  /** As `Queue.metrics`, with the numbers of completed and failed jobs. */
  metrics(options?: QueueCallOptions): Promise<BalsaQueueMetrics>;

  /** @hidden For wrappers. */
  result(id: never, options?: PassedOn): Promise<R>;
  /**
   * Waits until a job with `keepMs` is completed, and resolves to what its handler has returned.
   * Rejects with the job's error if it fails for good, and with `RAFT_NO_JOB` if it does not exist,
   * or no longer. The `callTimeoutMs` of the queue does not limit the wait. A `RAFT_TIMEOUT` of the
   * job has `details.jobId`, and one of the wait does not.
   *
   * @example
   * const { id } = await reports.add({ user }, { keepMs: 3_600_000 });
   * const url = await reports.result(id, { timeoutMs: 60_000 });
   */
  result(id: string, options?: QueueCallOptions): Promise<R>;
  result(id: string): Promise<R>;

  /** @hidden For wrappers. */
  cancel(id: never, options?: PassedOn): Promise<boolean>;
  /**
   * Removes a waiting, delayed or running job. The signal of a running one aborts with
   * `RAFT_JOB_CANCELLED`, and its `finish` is refused. Resolves to false for any other job.
   */
  cancel(id: string, options?: JobChangeOptions): Promise<boolean>;
  cancel(id: string): Promise<boolean>;

  /** No worker claims a job until `resume`. Running jobs go on, and jobs can still be added. */
  pause(options?: QueueCallOptions): Promise<void>;

  /** Ends a pause. */
  resume(options?: QueueCallOptions): Promise<void>;

  /** Whether the queue is paused. */
  isPaused(options?: QueueCallOptions): Promise<boolean>;

  /** Replaces all limits of the queue. `{}` removes them. Running jobs go on. */
  setLimits(limits: WorkLimits, options?: QueueCallOptions): Promise<void>;

  /** Reads the limits that are set. */
  limits(options?: QueueCallOptions): Promise<WorkLimits>;
}
