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

/**
 * One attempt at a job, as passed to a worker's handler. In addition to the basic `Job` interface,
 * it has the job's `group`, and methods to report `progress` and to postpone the job (`snooze`).
 */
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
  /** The `group` that the job was added with, if any. Jobs in the same group run one at a time. */
  readonly group: string | undefined;

  /**
   * Reports the job's progress, which `queue.job(id)` and `queue.jobs(state)` then return as
   * `progress`. The value can be up to 16 KiB. You don't need to await the call. Each attempt
   * starts without progress, and the job keeps the last value when the attempt finishes.
   *
   * Resolves when the value is stored. Because each stored value costs a commit, calls are
   * throttled after 10 in quick succession: they resolve immediately, and the latest value is
   * stored about ten times per second. Each 100 ms pause between calls lets one more call wait for
   * its commit.
   *
   * Rejects with the reason of `job.signal` if this worker no longer owns the job, so an old
   * attempt cannot overwrite the progress of a newer one.
   */
  progress(value: Value): Promise<void>;

  /**
   * Delays the job by `ms` milliseconds once the handler returns, and then runs it again. A
   * fraction of a millisecond is rounded up.
   *
   * Snoozing does not use up an attempt. The job keeps its id, its priority and its place in the
   * queue's order. If the job has a `group`, the later jobs of that group wait for it.
   *
   * @example
   * mails.work((job) => (isThrottled ? job.snooze(30_000) : send(job.data)));
   */
  snooze(ms: number): undefined;
}

/**
 * A function that processes a job. Its return value is the job's result. If it throws, the attempt
 * fails.
 */
export type BalsaJobHandler<T = Value, R = unknown> = (
  job: BalsaJob<T>,
) => Promise<R | undefined> | R | undefined;

/** The events of a `BalsaWorker`, with the arguments that their listeners receive. */
export interface BalsaWorkerEvents<T = Value> extends WorkerEvents<T> {
  /** Emitted after a job's completion is committed. `result` is the handler's return value. */
  completed: [job: Job<T>, result: unknown];
}

/**
 * A worker that runs a queue's jobs until it is closed, as returned by `queue.work`. In addition to
 * the events of balsa's basic `Worker` interface, it emits `completed`.
 */
export interface BalsaWorker<T = Value> extends Worker<T> {
  /**
   * @hidden TypeScript compares overloaded signatures without their type parameter `E`, so this
   * extra overload keeps a mock of `Worker` assignable.
   */
  on<_ extends keyof BalsaWorkerEvents>(event: never, listener: never): this;
  /** Adds a listener for the worker's `completed`, `failed`, `error` or `close` event. */
  on<E extends keyof BalsaWorkerEvents>(
    event: E,
    listener: (...args: BalsaWorkerEvents<T>[E]) => void,
  ): this;
  /** @hidden Exists for the same reason as the hidden overload of `on`. */
  once<_ extends keyof BalsaWorkerEvents>(event: never, listener: never): this;
  /** Adds a listener that is called only the next time the worker emits the event. */
  once<E extends keyof BalsaWorkerEvents>(
    event: E,
    listener: (...args: BalsaWorkerEvents<T>[E]) => void,
  ): this;
  /** @hidden Exists for the same reason as the hidden overload of `on`. */
  off<_ extends keyof BalsaWorkerEvents>(event: never, listener: never): this;
  /** Removes an event listener that was added with `on` or `once`. */
  off<E extends keyof BalsaWorkerEvents>(
    event: E,
    listener: (...args: BalsaWorkerEvents<T>[E]) => void,
  ): this;
}

/** The options of `BalsaQueue.remove`. */
export interface BalsaRemoveOptions extends JobChangeOptions {
  /** The state that the job must be in for `queue.remove()` to remove it. Default: any state. */
  readonly state?: JobState | 'completed';
}

/** The concurrency and rate limits of a queue. They apply to all its workers combined. */
export interface WorkLimits {
  /**
   * The maximum number of jobs that run concurrently, across all workers. A handler that keeps
   * running after its job has timed out no longer counts. Default: no limit.
   */
  readonly activeMax?: number | undefined;
  /**
   * The rate limit: the maximum number of job attempts that start within any `windowMs`. Applies
   * across all workers, and requires `windowMs`. Default: no limit.
   */
  readonly startsMax?: number | undefined;
  /** The length of the rate limit's sliding window, in milliseconds. Requires `startsMax`. */
  readonly windowMs?: number | undefined;
}

/**
 * The result of `queue.metrics()`: the number of jobs in each state, and running totals of
 * completed and failed jobs. `queue.clear` resets the totals to 0.
 */
export interface BalsaQueueMetrics extends QueueMetrics {
  /** The total number of jobs completed since the queue was created or last cleared. */
  readonly completedTotal: number;
  /** The total number of permanent job failures since the queue was created or last cleared. */
  readonly failedTotal: number;
}

/**
 * A job queue, as returned by `openQueue`. Extends the basic `Queue` interface with job results,
 * cancellation, pausing, and concurrency and rate limits. `T` is the type of the jobs' data, and
 * `R` is the type of their results.
 */
export interface BalsaQueue<T = Value, R = unknown> extends Queue<T, R> {
  /**
   * Starts a worker that runs `handler` for each job, until the worker is closed.
   *
   * The job is completed if the handler returns, and the attempt fails if it throws. The worker
   * also adds the jobs of the queue's cron schedules when they are due. Throws
   * `RAFT_INVALID_OPTION` if an argument is invalid.
   *
   * The worker claims only as many jobs as it can start immediately, which leaves the rest to other
   * workers. While it is idle, it watches the store instead of polling. It keeps its thread alive
   * until it is closed.
   *
   * @example
   * const worker = mails.work((job) => send(job.data), { concurrency: 8 });
   */
  work(handler: BalsaJobHandler<T, R>, options?: WorkOptions): BalsaWorker<T>;
  /**
   * Starts a worker that runs `handler` for each job. This overload accepts a handler whose job
   * type declares its own `progress`, `snooze` or `group`.
   */
  work(
    handler: (job: Job<T>) => ReturnType<BalsaJobHandler<T, R>>,
    options?: WorkOptions,
  ): BalsaWorker<T>;
  // The first signature is repeated because `Parameters` and `call` use the last overload.
  work(handler: BalsaJobHandler<T, R>, options?: WorkOptions): BalsaWorker<T>;

  /**
   * Reads one page of the jobs in the given state. Completed jobs are listed only if they were
   * added with the `keepMs` option, which retains them for that many milliseconds.
   */
  jobs(state: JobState | 'completed', options?: PageOptions): Promise<JobPage<T, R>>;

  /**
   * Removes a job, including a completed one that is still stored because it was added with the
   * `keepMs` option. Resolves to false if there is no such job, or if a live worker is running it.
   * To stop a running job, use `cancel`.
   */
  remove(id: string, options?: BalsaRemoveOptions): Promise<boolean>;

  /**
   * Reads the queue's metrics: the number of jobs in each state, how long the oldest due job has
   * been waiting, and the totals of completed and failed jobs.
   */
  metrics(options?: QueueCallOptions): Promise<BalsaQueueMetrics>;

  /** @hidden Lets wrappers forward their arguments (see `passed-on.ts`). */
  result(id: never, options?: PassedOn): Promise<R>;
  /**
   * Waits for a job to complete, and resolves to its handler's return value. The job must have been
   * added with the `keepMs` option, which retains its result after it completes. The call watches
   * the job instead of polling.
   *
   * If the job fails permanently, the call rejects with an `Error` that has the stored `name`,
   * `message`, `code` and `stack`. It rejects with `RAFT_NO_JOB` if the job does not exist, for
   * example because it was cancelled or removed, its `keepMs` has expired, or it completed without
   * `keepMs`. If the job completed but its result could not be stored, the call rejects with the
   * reason, such as `RAFT_VALUE_TOO_LARGE`.
   *
   * The call waits indefinitely unless you pass `timeoutMs` or `signal`. The queue's
   * `callTimeoutMs` does not apply.
   *
   * `RAFT_TIMEOUT` can mean that either the job or the wait timed out. Only the job's error has
   * `details.jobId`, and only the wait's error has `details.outcome`. Call `result` again only if
   * the error has no `jobId`.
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
   * Cancels and removes a waiting, delayed or running job. Resolves to true if the job was
   * cancelled, and to false if it does not exist or has already completed or failed.
   *
   * If the job is running, its handler sees `job.signal` abort with `RAFT_JOB_CANCELLED`, and can
   * no longer complete the job: `job.finish()` rejects.
   */
  cancel(id: string, options?: JobChangeOptions): Promise<boolean>;
  cancel(id: string): Promise<boolean>;

  /**
   * Pauses the queue in all processes. Once the call has resolved, no worker claims a job until
   * `resume` is called, even after a restart. Jobs that were already claimed run to the end. During
   * the pause, jobs can still be added, delayed jobs become due, and schedules add their jobs.
   */
  pause(options?: QueueCallOptions): Promise<void>;

  /** Resumes a paused queue. */
  resume(options?: QueueCallOptions): Promise<void>;

  /** Resolves to whether the queue is paused. */
  isPaused(options?: QueueCallOptions): Promise<boolean>;

  /**
   * Sets the queue's concurrency and rate limits, which apply to all its workers combined. The call
   * replaces all previous limits, so pass `{}` to remove them. Running jobs continue.
   *
   * The limits are stored, and every process can safely repeat the same call. A job that a limit
   * holds back stays `waiting`: it does not count against any worker's `concurrency`, and its
   * `timeoutMs` has not started.
   */
  setLimits(limits: WorkLimits, options?: QueueCallOptions): Promise<void>;

  /** Reads the queue's concurrency and rate limits, as last set with `setLimits`. */
  limits(options?: QueueCallOptions): Promise<WorkLimits>;
}
