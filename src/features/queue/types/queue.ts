/** The public `Queue` interface, with the settings that apply to a whole queue. */
import type { Value } from '../../../for-features.ts';
import type { QueueCallOptions } from './call-options.ts';
import type { JobHandler } from './job.ts';
import type { JobCounts, QueueMetrics } from './metrics.ts';
import type { AddManyOptions, AddOptions, AddResult } from './new-job.ts';
import type { ScheduleInfo, ScheduleOptions } from './schedule.ts';
import type {
  JobChangeOptions,
  JobInfo,
  JobPage,
  JobState,
  PageOptions,
  RemoveOptions,
} from './stored-job.ts';
import type { Worker, WorkOptions } from './worker.ts';

/** The options of `openQueue`. */
export interface QueueOptions {
  /**
   * The maximum number of failed jobs to keep. Workers remove the oldest ones above this limit.
   * Default: no limit.
   */
  readonly failedMax?: number | undefined;
  /**
   * The maximum total size of the failed jobs, in bytes. Workers remove the oldest ones above this
   * limit. Default: no limit.
   */
  readonly failedBytesMax?: number | undefined;
  /**
   * How long to keep a failed job before the workers remove it, in milliseconds. Default: no limit.
   */
  readonly failedKeepMs?: number | undefined;
  /**
   * The default timeout for the queue's methods and for `job.finish()`, in milliseconds. A call
   * that times out rejects with `RAFT_TIMEOUT`. Without this option, only the store's request
   * timeout applies. A store opened with `retry: true` has no default timeout, so a call can then
   * wait indefinitely.
   *
   * The timeout covers the whole call, however many store requests it makes. It does not apply to
   * `queue.result()`, or to the requests that a worker makes in the background: a worker simply
   * continues when the store responds again.
   */
  readonly callTimeoutMs?: number | undefined;
}

/** The concurrency and rate limits of a queue. They apply to all its workers combined. */
export interface WorkLimits {
  /**
   * The maximum number of jobs that run concurrently, across all workers. A handler that keeps
   * running after its job has timed out no longer counts. Default: no limit.
   */
  readonly activeMax?: number;
  /**
   * The rate limit: the maximum number of job attempts that start within any `windowMs`. Applies
   * across all workers, and requires `windowMs`. Default: no limit.
   */
  readonly startsMax?: number;
  /** The length of the rate limit's sliding window, in milliseconds. Requires `startsMax`. */
  readonly windowMs?: number | undefined;
}

/**
 * A job queue that keeps its jobs in a store, as returned by `openQueue`. `T` is the type of the
 * jobs' data, and `R` is the type of their results. These types are not checked at run time.
 */
export interface Queue<T = Value, R = unknown> {
  /** The name of the queue. */
  readonly name: string;

  /**
   * Adds a job to the queue, and resolves to its id and whether it was added. The data is copied
   * during the call.
   *
   * Rejects with `RAFT_INVALID_OPTION` if an option is invalid, and with `RAFT_VALUE_TOO_LARGE` or
   * `RAFT_VALUE_NOT_CLONEABLE` if the data cannot be stored. Like any write to the store, it can
   * also reject with errors such as `RAFT_TIMEOUT` and `RAFT_OVERLOADED`.
   *
   * @example
   * await store.transaction(async (tx) => {
   *   tx.set('order/7', order);
   *   await mails.add({ to: order.email }, { tx });
   * });
   */
  add(data: T, options?: AddOptions): Promise<AddResult>;

  /**
   * Adds one job for each element of `list`, in order, and resolves to their ids. The options apply
   * to every job, so `id` and `replace` are not allowed. If the data of any job is invalid, no job
   * is added.
   *
   * A long list is not added atomically. To keep commits short, it is written in several commits of
   * about 500 small jobs each, or 120 on etcd. If a commit fails, the error's `details.addedCount`
   * is the number of jobs that were added before it. To add all jobs or none, pass a transaction as
   * `tx`.
   */
  addMany(list: Iterable<T>, options?: AddManyOptions): Promise<string[]>;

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
  work(handler: JobHandler<T, R>, options?: WorkOptions): Worker<T>;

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

  /**
   * Creates a cron schedule that adds jobs, or replaces the schedule with this name. One job is
   * added each time the pattern matches, as long as the queue has a worker.
   *
   * The pattern has five fields, or six with seconds first. It is parsed by Croner, which also
   * supports `L`, `#` and names such as `@daily`. Rejects with `RAFT_INVALID_OPTION` if the pattern
   * or an option is invalid.
   *
   * Declaring a schedule again with the same pattern and time zone updates its data and options. It
   * keeps its next due time, even one that has passed, so a restart skips no job. With a different
   * pattern or time zone, the schedule starts over from the current time and drops any missed
   * times.
   *
   * @example
   * await reports.schedule('nightly', '0 3 * * *', { timeZone: 'Europe/Berlin' });
   */
  schedule(name: string, cron: string, options?: ScheduleOptions<T>): Promise<void>;

  /**
   * Deletes a schedule, but not the jobs that it already added. Resolves to false if there is no
   * such schedule.
   */
  unschedule(name: string, options?: QueueCallOptions): Promise<boolean>;

  /** Lists the queue's cron schedules, sorted by name. */
  schedules(options?: QueueCallOptions): Promise<ScheduleInfo[]>;

  /**
   * Counts the jobs in each state. The call reads counters instead of the waiting jobs, so it is as
   * cheap for a million jobs as for ten.
   */
  counts(options?: QueueCallOptions): Promise<JobCounts>;

  /**
   * Reads the queue's metrics: the number of jobs in each state, how long the oldest due job has
   * been waiting, and the totals of completed and failed jobs.
   */
  metrics(options?: QueueCallOptions): Promise<QueueMetrics>;

  /**
   * Reads a job by its id. Resolves to `undefined` if the id is unknown, if the job was removed, or
   * if it has completed and is no longer stored. A completed job is stored only for as long as its
   * `keepMs` option says.
   */
  job(id: string, options?: QueueCallOptions): Promise<JobInfo<T, R> | undefined>;

  /**
   * Reads one page of the jobs in the given state. Completed jobs are listed only if they were
   * added with the `keepMs` option, which retains them for that many milliseconds.
   */
  jobs(state: JobState | 'completed', options?: PageOptions): Promise<JobPage<T, R>>;

  /**
   * Makes a failed or delayed job ready to run immediately. A failed job's attempt count is reset.
   * Resolves to false if the job does not exist or is in another state.
   */
  retry(id: string, options?: JobChangeOptions): Promise<boolean>;

  /**
   * Removes a job, including a completed one that is still stored because it was added with the
   * `keepMs` option. Resolves to false if there is no such job, or if a live worker is running it.
   * To stop a running job, use `cancel`.
   */
  remove(id: string, options?: RemoveOptions): Promise<boolean>;

  /**
   * Cancels and removes a waiting, delayed or running job. Resolves to true if the job was
   * cancelled, and to false if it does not exist or has already completed or failed.
   *
   * If the job is running, its handler sees `job.signal` abort with `RAFT_JOB_CANCELLED`, and can
   * no longer complete the job: `job.finish()` rejects.
   */
  cancel(id: string, options?: JobChangeOptions): Promise<boolean>;

  /**
   * Deletes all jobs and schedules of the queue. Running jobs are deleted too, and their
   * `job.signal` aborts, but the workers stay open. The queue keeps its concurrency and rate
   * limits, and earlier job starts still count against the rate limit. A paused queue stays paused.
   */
  clear(options?: QueueCallOptions): Promise<void>;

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
