/** The public types of a job handler, and of the running job that it receives. */
import type { Transaction, Value } from '../../../for-features.ts';
import type { QueueCallOptions } from './call-options.ts';

/** One attempt at a job, as passed to a worker's handler. */
export interface Job<T = Value> {
  /**
   * The job's id. It changes only if the job fails permanently and a new job takes its id, so use
   * `job.originalId ?? job.id` as the idempotency key for side effects outside the store.
   */
  readonly id: string;
  /** The id that the job was added with, if it was retried after a new job had taken that id. */
  readonly originalId?: string | undefined;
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
  /** The `group` that the job was added with, if any. Jobs in the same group run one at a time. */
  readonly group: string | undefined;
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
export type JobHandler<T = Value, R = unknown> = (
  job: Job<T>,
) => Promise<R | undefined> | R | undefined;
