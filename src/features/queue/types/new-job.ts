/** The public types for adding jobs to a queue. */
import type { Transaction } from '../../../for-features.ts';
import type { AddCallOptions } from './call-options.ts';

/** Options that control how a job is run. */
export interface JobOptions {
  /**
   * The job's priority, an integer that may be negative. Among the jobs that are due, those with a
   * higher priority start first. Default: 0.
   */
  readonly priority?: number | undefined;
  /** The maximum number of attempts, after which the job fails permanently. Default: 3. */
  readonly attemptsMax?: number | undefined;
  /**
   * The delay before a failed job's first retry, in milliseconds. The delay doubles with each
   * further retry, up to one day. Up to 50% of random jitter is added, so that jobs that failed
   * together are not all retried together. The worker runs other jobs during the delay.
   * Default: 1,000.
   */
  readonly backoffMs?: number | undefined;
  /**
   * The timeout for each attempt at the job, in milliseconds. An attempt that runs longer fails
   * with `RAFT_TIMEOUT`. Default: no timeout.
   */
  readonly timeoutMs?: number | undefined;
  /**
   * How long to keep the job and its result after it completes, in milliseconds. The completed job
   * is stored with a TTL, so it expires on time even if no worker is running. Without this option,
   * a job is removed as soon as it completes.
   */
  readonly keepMs?: number | undefined;
  /**
   * The name of the job's group, up to 256 bytes long. Jobs in the same group run one at a time, in
   * the order in which they were added. Default: `null`, for no group.
   */
  readonly group?: string | null;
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
  readonly delayMs?: number | undefined;
}

/** The options of `queue.add`. */
export interface AddOptions extends AddManyOptions {
  /**
   * A custom job id for deduplication, up to 256 bytes long. Nothing is added while a job with this
   * id exists, unless that job has failed permanently. The failed job is then kept under a generated
   * id, with this one as its `originalId`. Default: a generated id.
   */
  readonly id?: string;
  /**
   * Whether to replace an existing job with the same `id`, in any state, which is useful for
   * debouncing. If that job is running, the new job runs after it. With this option, `added` in the
   * result is always true. Requires `id`. Default: false.
   */
  readonly replace?: boolean | undefined;
}

/** The result of `queue.add`: the job's id, and whether the job was added. */
export interface AddResult {
  /** The job's id: the one that you passed, or a generated one. */
  readonly id: string;
  /**
   * Whether the job was added. False if a job with this id already exists and has not failed, in
   * which case the existing job is left unchanged.
   */
  readonly added: boolean;
}
