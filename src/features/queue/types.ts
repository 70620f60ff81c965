/**
 * The base public types of the job queue (`balsa/queue`): `Queue`, `Job` and `Worker`, and their
 * options and results. `balsa-queue.ts` extends these interfaces with further methods. The user
 * guide is docs/guide/queues.md.
 */
import type { Transaction, Value } from '../../api/store.js';
import type { PassedOn } from './passed-on.js';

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

/**
 * The timeout and abort signal of a queue call. Both cover the whole call, however many store
 * requests it makes. An aborted call rejects with the signal's reason, which carries no write
 * outcome.
 */
export interface QueueCallOptions {
  /**
   * The timeout for the whole call, in milliseconds. When it expires, the call rejects with
   * `RAFT_TIMEOUT`. Overrides the queue's `callTimeoutMs`.
   */
  readonly timeoutMs?: number | undefined;
  /** Aborts the call, which then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * The timeout and abort signal of a call to `queue.add`, `queue.addMany` or `queue.schedule`. The
 * timeout is named `callTimeoutMs`, because the `timeoutMs` option of these methods limits how long
 * the job itself may run.
 */
export interface AddCallOptions {
  /**
   * The timeout for the whole call, in milliseconds. When it expires, the call rejects with
   * `RAFT_TIMEOUT`. Overrides the queue's `callTimeoutMs`.
   */
  readonly callTimeoutMs?: number | undefined;
  /**
   * Aborts the call, which then rejects with the signal's reason. That reason carries no write
   * outcome to tell you whether the job was added. A job that has already been added is not
   * affected.
   */
  readonly signal?: AbortSignal | undefined;
}

/** Options that control how a job is run. */
export interface JobOptions {
  /**
   * The job's priority, an integer that may be negative. Among the jobs that are due, those with a
   * higher priority start first. Default: 0.
   */
  readonly priority?: number;
  /** The maximum number of attempts, after which the job fails permanently. Default: 3. */
  readonly attemptsMax?: number;
  /**
   * The delay before a failed job's first retry, in milliseconds. The delay doubles with each
   * further retry, up to one day. Up to 50% of random jitter is added, so that jobs that failed
   * together are not all retried together. The worker runs other jobs during the delay.
   * Default: 1,000.
   */
  readonly backoffMs?: number;
  /**
   * The timeout for each attempt at the job, in milliseconds. An attempt that runs longer fails
   * with `RAFT_TIMEOUT`. Default: no timeout.
   */
  readonly timeoutMs?: number;
  /**
   * How long to keep the job and its result after it completes, in milliseconds. The completed job
   * is stored with a TTL, so it expires on time even if no worker is running. Without this option,
   * a job is removed as soon as it completes.
   */
  readonly keepMs?: number | undefined;
  /**
   * The name of the job's group, up to 256 bytes long. Jobs in the same group run one at a time, in
   * the order in which they were added.
   */
  readonly group?: string | undefined;
}

/** The options of `queue.addMany`. They apply to every job in the list. */
export interface AddManyOptions extends JobOptions, AddCallOptions {
  /**
   * A transaction in which to add the jobs. The jobs are added only when the transaction commits.
   * Pass the `tx` from `store.transaction()`, on the store that holds the queue. If you do not
   * await the call, the transaction waits for it, and fails if the call fails.
   */
  readonly tx?: Transaction<never>;
  /**
   * How long to wait before the job can start, as an integer number of milliseconds. To run a job
   * at a given date, pass `Math.max(0, date - Date.now())`. Default: 0.
   */
  readonly delayMs?: number;
}

/** The options of `queue.add`. */
export interface AddOptions extends AddManyOptions {
  /**
   * A custom job id for deduplication, up to 256 bytes long. Nothing is added while a job with this
   * id exists, in any state. Default: a generated id.
   */
  readonly id?: string;
  /**
   * Whether to replace an existing job with the same `id`, in any state, which is useful for
   * debouncing. If that job is running, the new job runs after it. With this option, `added` in the
   * result is always true. Requires `id`. Default: false.
   */
  readonly replace?: boolean;
}

/** The result of `queue.add`: the job's id, and whether the job was added. */
export interface AddResult {
  /** The job's id: the one that you passed, or a generated one. */
  readonly id: string;
  /**
   * Whether the job was added. False if a job with this id already exists, in which case the
   * existing job is left unchanged.
   */
  readonly added: boolean;
}

/** The options of `queue.work`, which starts a worker. */
export interface WorkOptions {
  /**
   * The maximum number of jobs that the worker runs concurrently. An integer from 1 to 10,000.
   * Default: 1.
   */
  readonly concurrency?: number;
  /**
   * How long a dead or disconnected worker keeps its running jobs, in milliseconds. This is the TTL
   * of the lease that the worker holds in the store. When it expires, other workers take over the
   * jobs. Default: 1,000, or 10,000 on etcd.
   *
   * An embedded or shared store knows whether the worker's thread is alive, so the lease needs no
   * renewal and a short TTL is safe. When the thread exits, its jobs are taken over immediately.
   * The TTL applies if the store goes down with the worker, and then counts from the restart.
   *
   * On etcd, the worker has to renew the lease, which it cannot do while its event loop is blocked.
   * Choose a TTL above the longest time for which a handler blocks the event loop.
   */
  readonly leaseTtlMs?: number;
}

/** The options of `queue.schedule`, including the options of the jobs that the schedule adds. */
export interface ScheduleOptions<T = Value> extends JobOptions, AddCallOptions {
  /** The IANA time zone of the cron pattern, such as `Europe/Berlin`. Default: `UTC`. */
  readonly timeZone?: string;
  /**
   * The data of each job that the schedule adds. Without this option, `job.data` is `undefined`.
   */
  readonly data?: T;
  /**
   * Whether to add a job while the schedule's previous job is still waiting or running. `allow`
   * adds the job anyway, and `skip` omits it. Default: `allow`.
   */
  readonly overlap?: 'allow' | 'skip';
}

/** The pagination options of `queue.jobs`. */
export interface PageOptions extends QueueCallOptions {
  /** The maximum number of jobs per page. An integer from 1 to 1,000. Default: 100. */
  readonly limit?: number;
  /** The cursor to continue from, which is the `next` field of the previous page. */
  readonly after?: string | undefined;
  /**
   * Lists the jobs in reverse order, for example to get the newest failure first. Default: false.
   */
  readonly reverse?: boolean;
}

/** The options of `queue.retry` and `queue.cancel`. */
export interface JobChangeOptions extends QueueCallOptions {
  /**
   * An open transaction on the queue's store. The job changes if and when that transaction commits.
   */
  readonly tx?: Transaction<never>;
}

/** The options of `queue.remove`. */
export interface RemoveOptions extends JobChangeOptions {
  /** Removes the job only if it is still in this state. Default: any state. */
  readonly state?: JobState;
}

/** The options of `Worker.close`. */
export interface CloseOptions {
  /**
   * A signal that makes `close` stop waiting for running jobs. Those jobs are then aborted, and
   * their attempts count as failed.
   */
  readonly signal?: AbortSignal;
  /**
   * How long `close` waits for running jobs, in milliseconds. After that they are aborted, and
   * their attempts count as failed. Default: no timeout.
   */
  readonly timeoutMs?: number;
}

/** One attempt at a job, as passed to a worker's handler. */
export interface Job<T = Value> {
  /**
   * The job's id, which is the same in every attempt. Use it as the idempotency key for side
   * effects outside the store.
   */
  readonly id: string;
  /** A copy of the data that the job was added with, after `toJSON` was applied to its objects. */
  readonly data: T;
  /** The number of the current attempt at this job, starting at 1. */
  readonly attempt: number;
  /** The maximum number of attempts, after which the job fails permanently. */
  readonly attemptsMax: number;
  /**
   * When the job was added, in milliseconds since the Unix epoch. For a job that a cron schedule
   * added, this is the scheduled time.
   */
  readonly addedAt: number;
  /** The name of the schedule that added the job, if any. */
  readonly schedule: string | undefined;
  /**
   * A signal that tells the handler to stop. It aborts when the job times out or is cancelled, when
   * `worker.close()` stops waiting for running jobs, when the store is closed, or when the worker
   * no longer owns the job, for example because it was cut off and its lease expired.
   */
  readonly signal: AbortSignal;
  /**
   * Completes the job atomically with your own writes to the store.
   *
   * Runs `code` in a transaction that also marks the job as completed, and resolves to the result
   * of `code`. The transaction commits at most once across all attempts at the job. It has the same
   * timeout as any other transaction, unless you pass `timeoutMs` or the queue has a
   * `callTimeoutMs`, so do slow work before calling `finish`.
   *
   * If this worker no longer owns the job, `finish` rejects with the reason of `job.signal`:
   * `RAFT_LEASE_ENDED` if the worker lost its lease, `RAFT_JOB_CANCELLED` if the job was cancelled,
   * or `RAFT_TIMEOUT` if the attempt exceeded the job's `timeoutMs`.
   *
   * If `finish` rejects, the attempt fails with that error even if the handler catches it, unless
   * the handler then snoozes the job or calls `finish` again with success.
   *
   * Use `tx.increment` to update counters in `code`, because it causes no conflicts between jobs
   * that finish at the same time.
   *
   * To chain jobs, add the next one in `code` with `await queue.add(next, { tx })`. The next job
   * can even reuse `id: job.id`, because that id is already free within the transaction.
   */
  finish<R, V = Value>(
    code: (tx: Transaction<V>) => Promise<R> | R,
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
   * Emitted when one of the worker's store requests fails, when a handler throws after
   * `job.finish()` has committed, or when the worker loses its lease and has to give up its running
   * jobs. The worker keeps running and retries automatically. Only a closed store stops it, with
   * the error `RAFT_STOPPED`.
   *
   * Without a listener, the error becomes a process warning with the code `BALSA_WORKER_ERROR`. A
   * worker emits at most 10 warnings per minute, plus 10 about a full store. Within that minute, it
   * omits a warning that differs from an earlier one only in numbers or generated ids.
   */
  error: [error: Error & { readonly code?: string }];
  /**
   * Emitted after an attempt is recorded as failed, because its handler threw or timed out, or its
   * worker died. `state` is the job's new state, which is `failed` if the job will not be retried.
   */
  failed: [job: Job<T>, error: unknown, state?: Exclude<JobState, 'active'>];
  /** Emitted when the worker has stopped, because `close` was called or its store was closed. */
  close: [];
}

/**
 * A queue worker, which runs jobs until you close it. `queue.work()` returns a `BalsaWorker`, which
 * extends this interface with a `completed` event.
 */
export interface Worker<T = Value> extends AsyncDisposable {
  /** Adds a listener for the worker's `failed`, `error` or `close` event. */
  on<E extends keyof WorkerEvents>(event: E, listener: (...args: WorkerEvents<T>[E]) => void): this;
  /** Adds a listener that is called only the next time the worker emits the event. */
  once<E extends keyof WorkerEvents>(
    event: E,
    listener: (...args: WorkerEvents<T>[E]) => void,
  ): this;
  /** Removes an event listener that was added with `on` or `once`. */
  off<E extends keyof WorkerEvents>(
    event: E,
    listener: (...args: WorkerEvents<T>[E]) => void,
  ): this;
  /**
   * Closes the worker: stops starting new jobs, and waits for the running ones to finish. The
   * promise also resolves if `signal` or `timeoutMs` cuts that wait short. It is safe to call
   * `close` more than once.
   *
   * Jobs that the worker has claimed but not started are returned to the queue. Never await `close`
   * inside a handler, because the handler would be waiting for itself.
   */
  close(options?: CloseOptions): Promise<void>;
}

/**
 * The state of a job that has not completed: `waiting` for a worker, `delayed` until a later time,
 * `active` in a worker, or `failed` permanently.
 */
export type JobState = 'waiting' | 'delayed' | 'active' | 'failed';

/** How many jobs a queue has in each state. */
export type JobCounts = Readonly<Record<JobState, number>>;

/**
 * The result of `queue.metrics()`: the number of jobs in each state, and how long the oldest due
 * job has been waiting.
 */
export interface QueueMetrics extends JobCounts {
  /**
   * How long the oldest due job has been waiting for a worker, in milliseconds. 0 if no job is
   * waiting.
   *
   * To stay cheap, the search reads only the first jobs of each priority and each group, and stops
   * after 200 requests or 32 MiB. It covers at least 200 priorities and groups, or 48,000 small
   * jobs. In a queue with more than that, it can miss an older job. A group's next job can be
   * queued behind newer jobs, so those are read separately, for up to about 15,000 groups.
   */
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
   * The `code` property of the error that a job failed with, if it had one. The code is
   * `RAFT_LEASE_ENDED` if the job's worker died or was cut off from the store.
   */
  readonly code?: string;
  /** The error's stack trace. It is stored only if the job has failed permanently. */
  readonly stack?: string;
}

/**
 * A stored job, as returned by `queue.job` and `queue.jobs`. `T` is the type of its data, and `R`
 * is the type of its result. Times are in milliseconds since the Unix epoch.
 */
export interface JobInfo<T = Value, R = unknown> {
  /** The job's id, which you can pass to `queue.job()`, `queue.retry()` and `queue.remove()`. */
  readonly id: string;
  /**
   * The job's current state. Its TypeScript type includes `completed` only if you pass a result
   * type to `openQueue`.
   */
  readonly state: unknown extends R ? JobState : JobState | 'completed';
  /** The data that the job was added with. */
  readonly data: T;
  /** The job's priority. Jobs with a higher priority start first. */
  readonly priority: number;
  /** The number of attempts at this job that have failed so far. */
  readonly attempts: number;
  /** The maximum number of attempts, after which the job fails permanently. */
  readonly attemptsMax: number;
  /** When the job was added, in milliseconds since the Unix epoch. */
  readonly addedAt: number;
  /**
   * When the job is or was due to run, in milliseconds since the Unix epoch. Each retry sets a new
   * due time. The time is in the future if the job is delayed.
   */
  readonly dueAt: number;
  /**
   * When the job failed permanently, in milliseconds since the Unix epoch. Set only in the `failed`
   * state.
   */
  readonly failedAt: number | undefined;
  /** The error of the most recent failed attempt. */
  readonly error: JobError | undefined;
  /** The name of the schedule that added the job, if any. */
  readonly schedule: string | undefined;
  /** The `group` that the job was added with, if any. Jobs in the same group run one at a time. */
  readonly group?: string;
  /**
   * The progress that the handler last reported with `job.progress()` in the latest attempt. Absent
   * if it reported none.
   */
  readonly progress?: Value;
  /**
   * When the job was completed, in milliseconds since the Unix epoch. Set only in the `completed`
   * state.
   */
  readonly completedAt?: number;
  /** The handler's return value, if the job is in the `completed` state. */
  readonly result?: R;
}

/** One page of jobs, as returned by `queue.jobs`. */
export interface JobPage<T = Value, R = unknown> {
  /**
   * The jobs on this page. Waiting jobs are listed in the order in which they will start. Jobs that
   * must wait for another job come last, for example those behind an earlier job in their `group`.
   * Delayed, failed and completed jobs are sorted by time.
   */
  readonly jobs: readonly JobInfo<T, R>[];
  /**
   * The cursor for the next page, to pass as the `after` option of `queue.jobs()`. `undefined` on
   * the last page.
   */
  readonly next: string | undefined;
}

/** A stored cron schedule, as returned by `queue.schedules`. */
export interface ScheduleInfo {
  /** The name of the schedule. */
  readonly name: string;
  /** The schedule's cron pattern. */
  readonly cron: string;
  /** The IANA time zone of the schedule's cron pattern. */
  readonly timeZone: string;
  /**
   * When the schedule next adds a job, in milliseconds since the Unix epoch. Only workers add
   * scheduled jobs, so the time can be in the past if no worker is running.
   */
  readonly nextAt: number;
  /**
   * Whether the schedule prevents overlapping jobs. With `skip`, it adds no job while its previous
   * job is still waiting or running. The field is absent if the schedule's jobs may overlap.
   */
  readonly overlap?: 'skip';
}

/**
 * A job queue that keeps its jobs in a store. `T` is the type of the jobs' data, and `R` is the
 * type of their results. These types are not checked at run time. `openQueue` returns a
 * `BalsaQueue`, which extends this interface with more methods.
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
   * Starts a worker that runs `handler` for each job. The worker also adds the jobs of the queue's
   * schedules when they are due.
   */
  work(handler: JobHandler<T>, options?: WorkOptions): Worker<T>;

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

  /** @hidden Lets wrappers forward their arguments (see `passed-on.ts`). */
  unschedule(name: never, options?: PassedOn): Promise<boolean>;
  /**
   * Deletes a schedule, but not the jobs that it already added. Resolves to false if there is no
   * such schedule.
   */
  unschedule(name: string, options?: QueueCallOptions): Promise<boolean>;
  unschedule(name: string): Promise<boolean>;

  /** Lists the queue's cron schedules, sorted by name. */
  schedules(options?: QueueCallOptions): Promise<ScheduleInfo[]>;

  /**
   * Counts the jobs in each state. The call reads counters instead of the waiting jobs, so it is as
   * cheap for a million jobs as for ten.
   */
  counts(options?: QueueCallOptions): Promise<JobCounts>;

  /** Reads the number of jobs in each state, and how long the oldest due job has been waiting. */
  metrics(options?: QueueCallOptions): Promise<QueueMetrics>;

  /** @hidden Lets wrappers forward their arguments (see `passed-on.ts`). */
  job(id: never, options?: PassedOn): Promise<JobInfo<T, R> | undefined>;
  /**
   * Reads a job by its id. Resolves to `undefined` if the id is unknown, if the job was removed, or
   * if it has completed and is no longer stored. A completed job is stored only for as long as its
   * `keepMs` option says.
   */
  job(id: string, options?: QueueCallOptions): Promise<JobInfo<T, R> | undefined>;
  job(id: string): Promise<JobInfo<T, R> | undefined>;

  /** Reads one page of the jobs in the given state. */
  jobs(state: JobState, options?: PageOptions): Promise<JobPage<T, R>>;

  /** @hidden Lets wrappers forward their arguments (see `passed-on.ts`). */
  retry(id: never, options?: PassedOn): Promise<boolean>;
  /**
   * Makes a failed or delayed job ready to run immediately. A failed job's attempt count is reset.
   * Resolves to false if the job does not exist or is in another state.
   */
  retry(id: string, options?: JobChangeOptions): Promise<boolean>;
  retry(id: string): Promise<boolean>;

  /**
   * Removes a job. Resolves to false if there is no such job, or if a live worker is running it.
   */
  remove(id: string, options?: RemoveOptions): Promise<boolean>;

  /**
   * Deletes all jobs and schedules of the queue. Running jobs are deleted too, and their
   * `job.signal` aborts, but the workers stay open. The queue keeps its concurrency and rate
   * limits, and earlier job starts still count against the rate limit. A paused queue stays paused.
   */
  clear(options?: QueueCallOptions): Promise<void>;
}
