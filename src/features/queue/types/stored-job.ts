/** The public types for reading, retrying and removing the stored jobs of a queue. */
import type { Transaction, Value } from '../../../for-features.ts';
import type { QueueCallOptions } from './call-options.ts';

/**
 * The state of a job that has not completed: `waiting` for a worker, `delayed` until a later time,
 * `active` in a worker, or `failed` permanently.
 */
export type JobState = 'waiting' | 'delayed' | 'active' | 'failed';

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
   * The id that the job was added with, if the job failed and a new job has taken that id. `id` is
   * then a generated one.
   */
  readonly originalId?: string;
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

/** The pagination options of `queue.jobs`. */
export interface PageOptions extends QueueCallOptions {
  /** The maximum number of jobs per page. An integer from 1 to 1,000. Default: 100. */
  readonly limit?: number | undefined;
  /** The cursor to continue from, which is the `next` field of the previous page. */
  readonly after?: string | undefined;
  /**
   * Lists the jobs in reverse order, for example to get the newest failure first. Default: false.
   */
  readonly reverse?: boolean | undefined;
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
  readonly state?: JobState | 'completed';
}
