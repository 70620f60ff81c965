/** The public types of a job queue's counts and metrics. */
import type { JobState } from './stored-job.ts';

/** How many jobs a queue has in each state. */
export type JobCounts = Readonly<Record<JobState, number>>;

/**
 * The result of `queue.metrics()`: the number of jobs in each state, how long the oldest due job
 * has been waiting, and running totals of completed and failed jobs. `queue.clear` resets the
 * totals to 0.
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
  /** The total number of jobs completed since the queue was created or last cleared. */
  readonly completedTotal: number;
  /** The total number of permanent job failures since the queue was created or last cleared. */
  readonly failedTotal: number;
}
