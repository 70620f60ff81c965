/**
 * The full public types of the job queue: `BalsaQueue`, `BalsaJob` and `BalsaWorker`.
 *
 * They extend the base interfaces `Queue`, `Job` and `Worker` (`types.ts`) with results,
 * cancellation, pausing, limits, progress and snoozing. The extra members are declared separately
 * so that a user's mock only has to implement the base interfaces.
 */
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

/** The `job` argument of a handler. */
export interface BalsaJob<T = Value> extends WithExtras<Job<T>> {}

/**
 * Adds `JobExtras` to `Base`. The mapped type `FittingExtras` is used only if a member conflicts,
 * because a mapped type turns methods into properties, which a subclass cannot override as methods.
 */
type WithExtras<Base> = Base &
  (JobExtras extends Pick<Job, keyof JobExtras & keyof Job> ? JobExtras : FittingExtras);

/** `JobExtras` without the members that user code has declared on `Job` with a different type. */
type FittingExtras = {
  [K in keyof JobExtras as JobExtras extends Pick<Job, K & keyof Job> ? K : never]: JobExtras[K];
};

interface JobExtras {
  /** The job's group, if it has one. */
  readonly group: string | undefined;

  /**
   * Stores a progress value of up to 16 KiB, which `queue.job(id)` returns as `progress`. Rejects
   * with the reason of `signal` if the worker no longer owns the job. You don't need to await the
   * call.
   *
   * The promise resolves when the value is stored. After 10 calls in quick succession it resolves
   * immediately instead, and the latest value is stored about ten times per second.
   */
  progress(value: Value): Promise<void>;

  /**
   * Delays the job by `ms` milliseconds once the handler returns, and then runs it again. Snoozing
   * does not use up an attempt, and the job keeps its priority and its place in its group.
   *
   * @example
   * mails.work((job) => (isThrottled ? job.snooze(30_000) : send(job.data)));
   */
  snooze(ms: number): undefined;
}

/** A function that processes a job. Its return value is the job's result. */
export type BalsaJobHandler<T = Value, R = unknown> = (
  job: BalsaJob<T>,
) => Promise<R | undefined> | R | undefined;

/** The events of a `BalsaWorker`, with the arguments that their listeners receive. */
export interface BalsaWorkerEvents<T = Value> extends WorkerEvents<T> {
  /** The job's completion was committed to the store. `result` is the handler's return value. */
  completed: [job: Job<T>, result: unknown];
}

/** A worker, as returned by `work`. */
export interface BalsaWorker<T = Value> extends Worker<T> {
  /**
   * @hidden TypeScript compares overloaded signatures without their type parameter `E`, so this
   * extra overload keeps a mock of `Worker` assignable.
   */
  on<_ extends keyof BalsaWorkerEvents>(event: never, listener: never): this;
  /** Adds a listener. */
  on<E extends keyof BalsaWorkerEvents>(
    event: E,
    listener: (...args: BalsaWorkerEvents<T>[E]) => void,
  ): this;
  /** @hidden Exists for the same reason as the hidden overload of `on`. */
  once<_ extends keyof BalsaWorkerEvents>(event: never, listener: never): this;
  /** Adds a listener that is called only the next time the event is emitted. */
  once<E extends keyof BalsaWorkerEvents>(
    event: E,
    listener: (...args: BalsaWorkerEvents<T>[E]) => void,
  ): this;
  /** @hidden Exists for the same reason as the hidden overload of `on`. */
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

/** The concurrency and rate limits of a queue. They apply to all its workers combined. */
export interface WorkLimits {
  /** How many jobs may run at the same time. */
  readonly activeMax?: number | undefined;
  /** How many attempts may start within any span of `windowMs`. */
  readonly startsMax?: number | undefined;
  /** The window of `startsMax`, in milliseconds. Set both options or neither. */
  readonly windowMs?: number | undefined;
}

/** A queue's metrics, including its cumulative counters. `clear` resets the counters to 0. */
export interface BalsaQueueMetrics extends QueueMetrics {
  /** How many jobs were completed. */
  readonly completedTotal: number;
  /** How many times a job failed permanently. */
  readonly failedTotal: number;
}

/** A job queue, as returned by `openQueue`. */
export interface BalsaQueue<T = Value, R = unknown> extends Queue<T, R> {
  /**
   * Starts a worker, like `Queue.work`. The handler can also report progress and snooze its job.
   */
  work(handler: BalsaJobHandler<T, R>, options?: WorkOptions): BalsaWorker<T>;
  /** Accepts a handler whose job type declares its own `progress`, `snooze` or `group`. */
  work(
    handler: (job: Job<T>) => ReturnType<BalsaJobHandler<T, R>>,
    options?: WorkOptions,
  ): BalsaWorker<T>;
  // The first signature is repeated because `Parameters` and `call` use the last overload.
  work(handler: BalsaJobHandler<T, R>, options?: WorkOptions): BalsaWorker<T>;

  /** Like `Queue.jobs`, but can also list the completed jobs that `keepMs` retains. */
  jobs(state: JobState | 'completed', options?: PageOptions): Promise<JobPage<T, R>>;

  /** Like `Queue.remove`, but the `state` option may also be `completed`. */
  remove(id: string, options?: BalsaRemoveOptions): Promise<boolean>;

  /** Like `Queue.metrics`, but includes the totals of completed and failed jobs. */
  metrics(options?: QueueCallOptions): Promise<BalsaQueueMetrics>;

  /** @hidden Lets wrappers forward their arguments (see `passed-on.ts`). */
  result(id: never, options?: PassedOn): Promise<R>;
  /**
   * Waits until a job with `keepMs` completes, and resolves to its handler's return value. Rejects
   * with the job's error if the job fails permanently, and with `RAFT_NO_JOB` if it does not exist
   * or no longer exists.
   *
   * The queue's `callTimeoutMs` does not limit the wait. A `RAFT_TIMEOUT` error has `details.jobId`
   * if the job timed out, but not if the wait did.
   *
   * @example
   * const { id } = await reports.add({ user }, { keepMs: 3_600_000 });
   * const url = await reports.result(id, { timeoutMs: 60_000 });
   */
  result(id: string, options?: QueueCallOptions): Promise<R>;
  result(id: string): Promise<R>;

  /** @hidden Lets wrappers forward their arguments (see `passed-on.ts`). */
  cancel(id: never, options?: PassedOn): Promise<boolean>;
  /**
   * Removes a waiting, delayed or running job. If the job is running, its signal aborts with
   * `RAFT_JOB_CANCELLED` and its `finish` rejects. Resolves to false for any other job.
   */
  cancel(id: string, options?: JobChangeOptions): Promise<boolean>;
  cancel(id: string): Promise<boolean>;

  /**
   * Stops all workers from claiming jobs until `resume` is called. Running jobs continue, and jobs
   * can still be added.
   */
  pause(options?: QueueCallOptions): Promise<void>;

  /** Resumes a paused queue. */
  resume(options?: QueueCallOptions): Promise<void>;

  /** Resolves to whether the queue is paused. */
  isPaused(options?: QueueCallOptions): Promise<boolean>;

  /** Replaces all limits of the queue. Pass `{}` to remove them. Running jobs continue. */
  setLimits(limits: WorkLimits, options?: QueueCallOptions): Promise<void>;

  /** Reads the limits that are currently set. */
  limits(options?: QueueCallOptions): Promise<WorkLimits>;
}
