/**
 * The base public types of the job queue (`balsa/queue`): `Queue`, `Job` and `Worker`, and their
 * options and results. `balsa-queue.ts` extends these interfaces with further methods. The user
 * guide is docs/guide/queues.md.
 */
import type { BalsaTransaction } from '../../api/balsa-store.js';
import type { Value } from '../../api/store.js';
import type { PassedOn } from './passed-on.js';

/** The options of `openQueue`. */
export interface QueueOptions {
  /** How many failed jobs to keep. Workers remove the oldest ones above this limit. */
  readonly failedMax?: number;
  /**
   * The maximum total size of the failed jobs, in bytes. Workers remove the oldest ones above this
   * limit.
   */
  readonly failedBytesMax?: number | undefined;
  /** How long to keep a failed job before the workers remove it, in milliseconds. */
  readonly failedKeepMs?: number | undefined;
  /**
   * The timeout of queue calls and of `job.finish`, unless a call sets its own. Without this option
   * only the store's request timeout applies, so if the store uses `retry`, a call can wait
   * indefinitely.
   */
  readonly callTimeoutMs?: number | undefined;
}

/** The timeout and abort signal of a queue call. */
export interface QueueCallOptions {
  /**
   * The timeout of the whole call, which then rejects with `RAFT_TIMEOUT`. Overrides the queue's
   * `callTimeoutMs`.
   */
  readonly timeoutMs?: number | undefined;
  /** Aborts the call, which then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * The timeout and abort signal of `add`, `addMany` and `schedule`. The timeout is named
 * `callTimeoutMs` here, because in these calls `timeoutMs` limits the job's handler.
 */
export interface AddCallOptions {
  /**
   * The timeout of the whole call, which then rejects with `RAFT_TIMEOUT`. Overrides the queue's
   * `callTimeoutMs`.
   */
  readonly callTimeoutMs?: number | undefined;
  /**
   * Aborts the call, which then rejects with the signal's reason. The signal never aborts a job.
   */
  readonly signal?: AbortSignal | undefined;
}

/** Options that control how a job is run. */
export interface JobOptions {
  /** Among the jobs that are due, those with a higher priority start first. May be negative. */
  readonly priority?: number;
  /** The job fails permanently after this many attempts. */
  readonly attemptsMax?: number;
  /**
   * The delay before the first retry. The delay doubles with each further retry, up to one day, and
   * up to 50 % of jitter is added.
   */
  readonly backoffMs?: number;
  /** How long an attempt may run before it fails with `RAFT_TIMEOUT`. */
  readonly timeoutMs?: number;
  /**
   * How long to keep the job and its result after it completes. Without this option, a completed
   * job is removed.
   */
  readonly keepMs?: number | undefined;
  /**
   * Jobs with the same group run one at a time, in the order in which they were added. The name can
   * be up to 256 bytes long.
   */
  readonly group?: string | undefined;
}

/** The options of `addMany`. They apply to each job. */
export interface AddManyOptions extends JobOptions, AddCallOptions {
  /**
   * An open transaction on the queue's store. The job is added if and when that transaction
   * commits.
   */
  readonly tx?: BalsaTransaction<never>;
  /** How long to wait before the job becomes due. */
  readonly delayMs?: number;
}

/** The options of `add`. */
export interface AddOptions extends AddManyOptions {
  /**
   * An id for deduplication: nothing is added while a job with this id exists, in any state. The id
   * can be up to 256 bytes long.
   */
  readonly id?: string;
  /**
   * Replaces the existing job with the same `id`, which is useful for debouncing. If that job is
   * running, the new job runs after it.
   */
  readonly replace?: boolean;
}

/** The result of `add`. */
export interface AddResult {
  /** The job's id: the one that you passed, or a generated one. */
  readonly id: string;
  /** False if a job with this id already exists. The existing job is left unchanged. */
  readonly added: boolean;
}

/** The options of `work`. */
export interface WorkOptions {
  /** How many jobs the worker runs at the same time. */
  readonly concurrency?: number;
  /**
   * The TTL of the worker's lease. A worker that is cut off from the store for this long loses its
   * jobs.
   */
  readonly leaseTtlMs?: number;
}

/** The options of `schedule`, and of the jobs that it adds. */
export interface ScheduleOptions<T = Value> extends JobOptions, AddCallOptions {
  /** An IANA time zone, such as `Europe/Berlin`. */
  readonly timeZone?: string;
  /** The data of each job. Without this option, `job.data` is `undefined`. */
  readonly data?: T;
  /** With `skip`, no job is added while the schedule's previous job is waiting or running. */
  readonly overlap?: 'allow' | 'skip';
}

/** Options that select a page of jobs. */
export interface PageOptions extends QueueCallOptions {
  /** The page size. */
  readonly limit?: number;
  /** The cursor to continue from, which is the `next` field of the previous page. */
  readonly after?: string | undefined;
  /** Lists the jobs in reverse order, for example to get the newest failure first. */
  readonly reverse?: boolean;
}

/** The options of `retry` and `cancel`. */
export interface JobChangeOptions extends QueueCallOptions {
  /**
   * An open transaction on the queue's store. The job changes if and when that transaction commits.
   */
  readonly tx?: BalsaTransaction<never>;
}

/** The options of `remove`. */
export interface RemoveOptions extends JobChangeOptions {
  /** Removes the job only if it is still in this state. */
  readonly state?: JobState;
}

/** The options of `Worker.close`. */
export interface CloseOptions {
  /** Stops the wait for running jobs. They are aborted, and their attempts count as failed. */
  readonly signal?: AbortSignal;
  /** Stops the wait for running jobs after this time, with the same effect as `signal`. */
  readonly timeoutMs?: number;
}

/** One attempt at a job, as its handler sees it. */
export interface Job<T = Value> {
  /**
   * The job's id, which is the same in every attempt. Use it as the idempotency key for side
   * effects outside the store.
   */
  readonly id: string;
  /** A copy of the data that the job was added with. */
  readonly data: T;
  /** The number of this attempt, starting at 1. */
  readonly attempt: number;
  /** The maximum number of attempts. */
  readonly attemptsMax: number;
  /** When the job was added, in ms since 1970. For a scheduled job, this is its due time. */
  readonly addedAt: number;
  /** The name of the schedule that added the job, if any. */
  readonly schedule: string | undefined;
  /** Aborted when the job is lost, is cancelled or times out, or when `close` stops waiting. */
  readonly signal: AbortSignal;
  /**
   * Runs `code` in a transaction that also completes the job, and resolves to its result. The
   * transaction commits at most once across all attempts of the job. Rejects with the reason of
   * `signal` if the worker no longer owns the job.
   */
  finish<R, V = Value>(
    code: (tx: BalsaTransaction<V>) => Promise<R> | R,
    options?: QueueCallOptions,
  ): Promise<R>;
}

/**
 * A function that processes a job. If it returns, the job is completed. If it throws, the attempt
 * fails.
 */
export type JobHandler<T = Value> = (job: Job<T>) => unknown;

/** The events of a worker, with the arguments that their listeners receive. */
export interface WorkerEvents<T = Value> {
  /**
   * A call to the store failed, or the worker lost its jobs. Without a listener, the error becomes
   * a process warning.
   */
  error: [error: Error & { readonly code?: string }];
  /**
   * An attempt was recorded as failed: its handler threw or timed out, or its worker died. `state`
   * is the job's new state, which is `failed` if the job failed permanently.
   */
  failed: [job: Job<T>, error: unknown, state?: Exclude<JobState, 'active'>];
  /** The worker stopped, because `close` was called or its store was closed. */
  close: [];
}

/**
 * A worker, which runs the jobs of a queue until it is closed. `BalsaWorker` adds the `completed`
 * event.
 */
export interface Worker<T = Value> extends AsyncDisposable {
  /** Adds a listener. */
  on<E extends keyof WorkerEvents>(event: E, listener: (...args: WorkerEvents<T>[E]) => void): this;
  /** Adds a listener that is called only the next time the event is emitted. */
  once<E extends keyof WorkerEvents>(
    event: E,
    listener: (...args: WorkerEvents<T>[E]) => void,
  ): this;
  /** Removes a listener. */
  off<E extends keyof WorkerEvents>(
    event: E,
    listener: (...args: WorkerEvents<T>[E]) => void,
  ): this;
  /**
   * Stops starting jobs, and waits for the running ones to finish. The promise also resolves if the
   * signal or the timeout cuts that wait short. It is safe to call `close` more than once.
   */
  close(options?: CloseOptions): Promise<void>;
}

/** The states of a job before it completes. A completed job is removed, unless it has `keepMs`. */
export type JobState = 'waiting' | 'delayed' | 'active' | 'failed';

/** How many jobs a queue has in each state. */
export type JobCounts = Readonly<Record<JobState, number>>;

/** The metrics of a queue, including the fields of `JobCounts`. */
export interface QueueMetrics extends JobCounts {
  /** How long the oldest due job has been waiting for a worker, in ms. 0 if no job is waiting. */
  readonly oldestDueMs: number;
}

/** The stored form of an error that a job failed with. Long strings are truncated. */
export interface JobError {
  /** The error's name, such as `TypeError`. */
  readonly name: string;
  /**
   * The error's message, followed by those of its causes. If the thrown value was not an error,
   * this is a description of that value.
   */
  readonly message: string;
  /**
   * The error's code, if it had one. The code is `RAFT_LEASE_ENDED` if the job's worker was lost.
   */
  readonly code?: string;
  /** The stack trace, which is stored only for a job's last attempt. */
  readonly stack?: string;
}

/**
 * A stored job, as returned by `job` and `jobs`. `R` is the type of its result. Times are in ms
 * since 1970.
 */
export interface JobInfo<T = Value, R = unknown> {
  /** The job's id, which you can pass to `job`, `retry` and `remove`. */
  readonly id: string;
  /** The job's state. The type includes `completed` if you pass a result type to `openQueue`. */
  readonly state: unknown extends R ? JobState : JobState | 'completed';
  /** The data that was passed to `add`. */
  readonly data: T;
  /** The job's priority. Jobs with a higher priority start first. */
  readonly priority: number;
  /** How many attempts have failed. */
  readonly attempts: number;
  /** The job fails permanently after this many attempts. */
  readonly attemptsMax: number;
  /** When the job was added. */
  readonly addedAt: number;
  /** When the job's latest attempt became due, or will become due. */
  readonly dueAt: number;
  /** When the last attempt failed, if the job is in the `failed` state. */
  readonly failedAt: number | undefined;
  /** The error of the most recent failed attempt. */
  readonly error: JobError | undefined;
  /** The name of the schedule that added the job, if any. */
  readonly schedule: string | undefined;
  /** The job's group, if it has one. */
  readonly group?: string;
  /** The last value that the latest attempt passed to `job.progress`. */
  readonly progress?: Value;
  /** When the job was completed, if it is in the `completed` state. */
  readonly completedAt?: number;
  /** The handler's return value, if the job is in the `completed` state. */
  readonly result?: R;
}

/** A page of jobs. */
export interface JobPage<T = Value, R = unknown> {
  /**
   * The jobs on this page. Waiting jobs are listed in the order in which they will start, followed
   * by those that are blocked by another job. Delayed, failed and completed jobs are sorted by
   * time.
   */
  readonly jobs: readonly JobInfo<T, R>[];
  /** The cursor to pass as `after` for the next page. `undefined` on the last page. */
  readonly next: string | undefined;
}

/** A stored schedule, as returned by `schedules`. */
export interface ScheduleInfo {
  /** The name of the schedule. */
  readonly name: string;
  /** The schedule's cron pattern. */
  readonly cron: string;
  /** The time zone of the pattern. */
  readonly timeZone: string;
  /**
   * The next due time, in ms since 1970. This time is in the past if no worker has run since then.
   */
  readonly nextAt: number;
  /** Present if the schedule skips due times while its previous job is unfinished. */
  readonly overlap?: 'skip';
}

/**
 * A job queue that keeps its jobs in a store. `T` is the type of the jobs' data, and `R` is the
 * type of their results. These types are not checked at run time. `BalsaQueue` has additional
 * methods.
 */
export interface Queue<T = Value, R = unknown> {
  /** The name of the queue. */
  readonly name: string;

  /**
   * Adds a job. The data is copied during the call. Rejects with the same errors as any write to
   * the store.
   *
   * @example
   * await store.transaction(async (tx) => {
   *   tx.set('order/7', order);
   *   await mails.add({ to: order.email }, { tx });
   * });
   */
  add(data: T, options?: AddOptions): Promise<AddResult>;

  /**
   * Adds jobs in the order of the list, and resolves to their ids. If the data of any job is
   * invalid, no job is added. A long list takes several commits. If one of them fails, the error's
   * `details.addedCount` is the number of jobs that were added before it.
   */
  addMany(list: Iterable<T>, options?: AddManyOptions): Promise<string[]>;

  /**
   * Starts a worker that runs `handler` for each job. The worker also adds the jobs of the queue's
   * schedules when they are due.
   */
  work(handler: JobHandler<T>, options?: WorkOptions): Worker<T>;

  /**
   * Creates a cron schedule, or replaces the one with this name. Each due time adds one job, as
   * long as the queue has a worker. The cron pattern has five fields, or six with seconds first.
   */
  schedule(name: string, cron: string, options?: ScheduleOptions<T>): Promise<void>;

  /** @hidden Lets wrappers forward their arguments (see `passed-on.ts`). */
  unschedule(name: never, options?: PassedOn): Promise<boolean>;
  /**
   * Deletes a schedule, but not the jobs that it already added. Resolves to false if there is no
   * such schedule.
   */
  unschedule(name: string, options?: QueueCallOptions): Promise<boolean>;
  unschedule(name: string): Promise<boolean>;

  /** Lists the schedules, sorted by name. */
  schedules(options?: QueueCallOptions): Promise<ScheduleInfo[]>;

  /** Counts the jobs in each state. The cost does not grow with the number of waiting jobs. */
  counts(options?: QueueCallOptions): Promise<JobCounts>;

  /** Reads the job counts and the age of the oldest due job. */
  metrics(options?: QueueCallOptions): Promise<QueueMetrics>;

  /** @hidden Lets wrappers forward their arguments (see `passed-on.ts`). */
  job(id: never, options?: PassedOn): Promise<JobInfo<T, R> | undefined>;
  /**
   * Reads a job. Resolves to `undefined` if the id is unknown, or if the job was removed, or
   * completed and not kept.
   */
  job(id: string, options?: QueueCallOptions): Promise<JobInfo<T, R> | undefined>;
  job(id: string): Promise<JobInfo<T, R> | undefined>;

  /** Reads a page of the jobs in one state. */
  jobs(state: JobState, options?: PageOptions): Promise<JobPage<T, R>>;

  /** @hidden Lets wrappers forward their arguments (see `passed-on.ts`). */
  retry(id: never, options?: PassedOn): Promise<boolean>;
  /**
   * Makes a failed or delayed job due immediately. A failed job gets all its attempts back.
   * Resolves to false for any other job.
   */
  retry(id: string, options?: JobChangeOptions): Promise<boolean>;
  retry(id: string): Promise<boolean>;

  /**
   * Removes a job. Resolves to false if there is no such job, or if a live worker is running it.
   */
  remove(id: string, options?: RemoveOptions): Promise<boolean>;

  /**
   * Deletes all jobs and schedules. Workers lose the jobs that they are running, but keep working.
   * The paused state and the limits are preserved.
   */
  clear(options?: QueueCallOptions): Promise<void>;
}
