/**
 * The job queue's internal batch sizes and other tuning limits. They are not user options, but
 * tests pass tiny values to reach edge cases. Handles of the same queue may use different values.
 */

export interface QueueLimits {
  /**
   * The maximum job data in one commit, which keeps commits fast. A larger job gets its own commit.
   */
  readonly commitBytesMax: number;
  /** The maximum number of writes in one commit, unless the store allows fewer. */
  readonly commitOperationsMax: number;
  /** The maximum size of the `add` calls that wait for a commit. Further calls are rejected. */
  readonly waitingBytesMax: number;
  /** How many jobs are read per request. */
  readonly pageJobs: number;
  /**
   * How many pages of due jobs a new worker promotes from `delayed` before its first claim, since
   * those jobs may belong at the front of the queue.
   */
  readonly firstPages: number;
  /**
   * The number of steps by which workers stagger their work. Any further workers share the longest
   * delay.
   */
  readonly turnsMax: number;
  /** How many counter deltas may accumulate on etcd before they are merged. */
  readonly deltasMax: number;
  /** How many group change markers are read per request. One etcd commit can delete this many. */
  readonly pageNotices: number;
  /**
   * The maximum number of timestamps in the rate limiter's log of recent starts. Above it, the
   * closest ones are merged.
   */
  readonly startTimesMax: number;
  /**
   * How many workers of a store start up concurrently, and how many queues have their metrics read
   * concurrently.
   */
  readonly queuesAtOnce: number;
}

export const queueLimits: QueueLimits = {
  commitBytesMax: 256 * 1_024,
  commitOperationsMax: 1_024,
  waitingBytesMax: 192 * 2 ** 20,
  pageJobs: 250,
  firstPages: 20,
  turnsMax: 20,
  deltasMax: 32,
  pageNotices: 100,
  startTimesMax: 128,
  queuesAtOnce: 32,
};
