/** The public face of a queue. docs/guide/queues.md explains it. */
import type { BalsaTransaction } from '../../api/balsa-store.js';
import type { Value } from '../../api/store.js';
import type { PassedOn } from './passed-on.js';

/** The options of `openQueue`. */
export interface QueueOptions {
  /** How many failed jobs are kept. The workers remove the oldest ones beyond that. */
  readonly failedMax?: number;
  /** How many bytes the failed jobs may take. The workers remove the oldest ones beyond that. */
  readonly failedBytesMax?: number | undefined;
  /** The workers remove a failed job after this time. */
  readonly failedKeepMs?: number | undefined;
  /**
   * The timeout of each call of the queue, and of `job.finish`, that states none. Without it, only
   * the store limits its requests, and with `retry` it does not.
   */
  readonly callTimeoutMs?: number | undefined;
}

/** How long a call of a queue may take. */
export interface QueueCallOptions {
  /** The whole call rejects with `RAFT_TIMEOUT` after this time. It replaces `callTimeoutMs`. */
  readonly timeoutMs?: number | undefined;
  /** Aborts the call, which then rejects with the reason of the signal. */
  readonly signal?: AbortSignal | undefined;
}

/** The same for `add`, `addMany` and `schedule`. Their `timeoutMs` is that of the job's handler. */
export interface AddCallOptions {
  /** The whole call rejects with `RAFT_TIMEOUT` after this time. It replaces that of the queue. */
  readonly callTimeoutMs?: number | undefined;
  /** Aborts the call, which then rejects with the reason of the signal. It never aborts a job. */
  readonly signal?: AbortSignal | undefined;
}

/** How a job is run. */
export interface JobOptions {
  /** Due jobs with a higher priority start first. It may be negative. */
  readonly priority?: number;
  /** The job fails permanently after this many attempts. */
  readonly attemptsMax?: number;
  /** The delay before the first retry. It doubles up to a day, and gets up to 50 % of jitter. */
  readonly backoffMs?: number;
  /** An attempt fails with `RAFT_TIMEOUT` after this time. */
  readonly timeoutMs?: number;
  /** The completed job stays for this time, with its result. Without it, the job is removed. */
  readonly keepMs?: number | undefined;
  /** The jobs of one group run one at a time, in the order of adding. Up to 256 bytes. */
  readonly group?: string | undefined;
}

/** The options of `addMany`. They apply to each job. */
export interface AddManyOptions extends JobOptions, AddCallOptions {
  /** A running transaction of the queue's store. The job exists if and when that commits. */
  readonly tx?: BalsaTransaction<never>;
  /** The job is due after this time. */
  readonly delayMs?: number;
}

/** The options of `add`. */
export interface AddOptions extends AddManyOptions {
  /** Deduplicates: no job is added while one with this id exists, in any state. Up to 256 bytes. */
  readonly id?: string;
  /**
   * Debounces: the new job replaces the one with this `id`. If that one is running, the new job
   * runs after it.
   */
  readonly replace?: boolean;
}

/** What `add` resolves to. */
export interface AddResult {
  /** The id of the job: yours, or a generated one. */
  readonly id: string;
  /** False if a job with this id exists. That job stays as it is. */
  readonly added: boolean;
}

/** The options of `work`. */
export interface WorkOptions {
  /** How many jobs run at the same time. */
  readonly concurrency?: number;
  /** The TTL of the worker's lease: it loses its jobs if it is cut off for so long. */
  readonly leaseTtlMs?: number;
}

/** The options of `schedule`, and of the jobs that it adds. */
export interface ScheduleOptions<T = Value> extends JobOptions, AddCallOptions {
  /** An IANA time zone, such as `Europe/Berlin`. */
  readonly timeZone?: string;
  /** The data of each job. Without it, `job.data` is `undefined`. */
  readonly data?: T;
  /** With `skip`, a due time adds no job while the schedule's last job waits or runs. */
  readonly overlap?: 'allow' | 'skip';
}

/** Which page of jobs to read. */
export interface PageOptions extends QueueCallOptions {
  /** The page size. */
  readonly limit?: number;
  /** The cursor: `next` of the previous page. */
  readonly after?: string | undefined;
  /** Begins at the end of the list: with the newest failure, for example. */
  readonly reverse?: boolean;
}

/** The options of `retry` and `cancel`. */
export interface JobChangeOptions extends QueueCallOptions {
  /** A running transaction of the queue's store. The job changes if and when that commits. */
  readonly tx?: BalsaTransaction<never>;
}

/** The options of `remove`. */
export interface RemoveOptions extends JobChangeOptions {
  /** Removes the job only if it is still in this state. */
  readonly state?: JobState;
}

/** The options of `Worker.close`. */
export interface CloseOptions {
  /** Ends the wait: the running jobs are aborted, and their attempts count as failed. */
  readonly signal?: AbortSignal;
  /** Ends the wait after this time, as the signal does. */
  readonly timeoutMs?: number;
}

/** One attempt at a job, as its handler sees it. */
export interface Job<T = Value> {
  /** The same in every attempt. Use it as the idempotency key of effects outside the store. */
  readonly id: string;
  /** A copy of what was added. */
  readonly data: T;
  /** The number of this attempt, from 1. */
  readonly attempt: number;
  /** The number of the last attempt. */
  readonly attemptsMax: number;
  /** When the job was added, in ms since 1970. For the job of a schedule, its due time. */
  readonly addedAt: number;
  /** The name of the schedule that has added the job, if one has. */
  readonly schedule: string | undefined;
  /** Aborted when the job is lost, cancelled or out of time, or when `close` stops waiting. */
  readonly signal: AbortSignal;
  /**
   * Runs a transaction that also completes the job, and resolves to what the code returns. It
   * commits at most once, in all attempts together. Rejects with the reason of `signal` if the
   * worker no longer has the job.
   */
  finish<R, V = Value>(
    code: (tx: BalsaTransaction<V>) => Promise<R> | R,
    options?: QueueCallOptions,
  ): Promise<R>;
}

/** Works on a job. If it returns, the job is completed. If it throws, the attempt has failed. */
export type JobHandler<T = Value> = (job: Job<T>) => unknown;

/** The arguments of the listeners of a worker, by event. */
export interface WorkerEvents<T = Value> {
  /** A call of the store has failed, or jobs were lost. Without a listener, it is a warning. */
  error: [error: Error & { readonly code?: string }];
  /**
   * The store has counted an attempt as failed: it has thrown or timed out, or its worker has died.
   * `state` is where the job is then. It is `failed` if the job has failed for good.
   */
  failed: [job: Job<T>, error: unknown, state?: Exclude<JobState, 'active'>];
  /** The worker has stopped: by `close`, or because its store was closed. */
  close: [];
}

/** Runs the jobs of a queue until it is closed. `BalsaWorker` has one more event. */
export interface Worker<T = Value> extends AsyncDisposable {
  /** Adds a listener. */
  on<E extends keyof WorkerEvents>(event: E, listener: (...args: WorkerEvents<T>[E]) => void): this;
  /** Adds a listener for the next such event. */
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
   * Starts no more jobs, and waits for those that run. It also resolves if the signal or the
   * timeout ends that wait. Closing twice is allowed.
   */
  close(options?: CloseOptions): Promise<void>;
}

/** Where a job is until it is completed. Then it is removed, unless it has `keepMs`. */
export type JobState = 'waiting' | 'delayed' | 'active' | 'failed';

/** How many jobs a queue has in each state. */
export type JobCounts = Readonly<Record<JobState, number>>;

/** The metrics of a queue, with the fields of `JobCounts`. */
export interface QueueMetrics extends JobCounts {
  /** For how long the oldest due job has waited for a worker, in ms. 0 if none waits. */
  readonly oldestDueMs: number;
}

/** What a job keeps of an error. Long strings are truncated. */
export interface JobError {
  /** Such as `TypeError`. */
  readonly name: string;
  /** The message with those of its causes, or what else was thrown. */
  readonly message: string;
  /** The code, if the error had one. A lost worker gives `RAFT_LEASE_ENDED`. */
  readonly code?: string;
  /** The stack trace. A job keeps it only after its last attempt. */
  readonly stack?: string;
}

/** A job as it is stored. `R` is the type of its result. Times are in ms since 1970. */
export interface JobInfo<T = Value, R = unknown> {
  /** For `job`, `retry` and `remove`. */
  readonly id: string;
  /** Where the job is. The type has `completed` if you give `openQueue` the type of the results. */
  readonly state: unknown extends R ? JobState : JobState | 'completed';
  /** The data that was given to `add`. */
  readonly data: T;
  /** A higher one starts first. */
  readonly priority: number;
  /** How many attempts have failed. */
  readonly attempts: number;
  /** The job fails permanently after this many attempts. */
  readonly attemptsMax: number;
  /** When it was added. */
  readonly addedAt: number;
  /** When its newest attempt became due, or will. */
  readonly dueAt: number;
  /** When its last attempt failed, if the job is failed. */
  readonly failedAt: number | undefined;
  /** Why its newest attempt has failed. */
  readonly error: JobError | undefined;
  /** The name of the schedule that has added it. */
  readonly schedule: string | undefined;
  /** Its group, if it has one. */
  readonly group?: string;
  /** The last value that its newest attempt has given to `job.progress`. */
  readonly progress?: Value;
  /** When it was completed, if it is. */
  readonly completedAt?: number;
  /** What its handler has returned, if it is completed. */
  readonly result?: R;
}

/** A page of jobs. */
export interface JobPage<T = Value, R = unknown> {
  /**
   * Waiting jobs in the order of their start, and then those that wait for another job. Delayed,
   * failed and completed ones by time.
   */
  readonly jobs: readonly JobInfo<T, R>[];
  /** The cursor to pass as `after` for the next page. `undefined` on the last one. */
  readonly next: string | undefined;
}

/** A schedule as it is stored. */
export interface ScheduleInfo {
  /** The name of the schedule. */
  readonly name: string;
  /** Its cron pattern. */
  readonly cron: string;
  /** The time zone of the pattern. */
  readonly timeZone: string;
  /** Its next due time, in ms since 1970. It is in the past if no worker has run since then. */
  readonly nextAt: number;
  /** Present if it skips due times while its last job is not done. */
  readonly overlap?: 'skip';
}

/**
 * A job queue in a store. `T` is the type of the jobs' data, and `R` that of their results. Only
 * the compiler checks them. `BalsaQueue` has more methods.
 */
export interface Queue<T = Value, R = unknown> {
  /** The name of the queue. */
  readonly name: string;

  /**
   * Adds a job. The data is copied within the call. Rejects as a write of the store does.
   *
   * @example
   * await store.transaction(async (tx) => {
   *   tx.set('order/7', order);
   *   await mails.add({ to: order.email }, { tx });
   * });
   */
  add(data: T, options?: AddOptions): Promise<AddResult>;

  /**
   * Adds jobs in the order of the list, and resolves to their ids. If any data is invalid, no job
   * is added. A long list takes several commits: if one fails, `details.addedCount` says how many
   * jobs came before it.
   */
  addMany(list: Iterable<T>, options?: AddManyOptions): Promise<string[]>;

  /** Starts a worker. It also adds the jobs of the queue's schedules. */
  work(handler: JobHandler<T>, options?: WorkOptions): Worker<T>;

  /**
   * Stores a schedule, or replaces the one of this name. Each due time adds one job, as long as the
   * queue has a worker. The cron pattern has five fields, or six with seconds first.
   */
  schedule(name: string, cron: string, options?: ScheduleOptions<T>): Promise<void>;

  /** @hidden For wrappers. */
  unschedule(name: never, options?: PassedOn): Promise<boolean>;
  /** Deletes a schedule, but not the jobs that it has added. Resolves to false if there is none. */
  unschedule(name: string, options?: QueueCallOptions): Promise<boolean>;
  unschedule(name: string): Promise<boolean>;

  /** Lists the schedules by name. */
  schedules(options?: QueueCallOptions): Promise<ScheduleInfo[]>;

  /** Counts the jobs of each state. Its cost does not grow with the number of waiting jobs. */
  counts(options?: QueueCallOptions): Promise<JobCounts>;

  /** The counts, and the age of the oldest due job. */
  metrics(options?: QueueCallOptions): Promise<QueueMetrics>;

  /** @hidden For wrappers. */
  job(id: never, options?: PassedOn): Promise<JobInfo<T, R> | undefined>;
  /** Reads a job. Resolves to `undefined` if it is unknown, removed, or completed and not kept. */
  job(id: string, options?: QueueCallOptions): Promise<JobInfo<T, R> | undefined>;
  job(id: string): Promise<JobInfo<T, R> | undefined>;

  /** Reads a page of the jobs in one state. */
  jobs(state: JobState, options?: PageOptions): Promise<JobPage<T, R>>;

  /** @hidden For wrappers. */
  retry(id: never, options?: PassedOn): Promise<boolean>;
  /**
   * Makes a failed or delayed job due now. A failed one gets all its attempts again. Resolves to
   * false for any other job.
   */
  retry(id: string, options?: JobChangeOptions): Promise<boolean>;
  retry(id: string): Promise<boolean>;

  /** Removes a job. Resolves to false if there is none, or if a living worker runs it. */
  remove(id: string, options?: RemoveOptions): Promise<boolean>;

  /**
   * Deletes all jobs and schedules. The workers lose their running jobs, and continue. A pause and
   * the limits stay.
   */
  clear(options?: QueueCallOptions): Promise<void>;
}
