/** The internal bounds of a queue. Handles of one queue may have different ones. */

export interface QueueLimits {
  /** So much data keeps a commit short. A larger job has a commit of its own. */
  readonly commitBytesMax: number;
  /** The writes of one commit, unless the store allows fewer. */
  readonly commitOperationsMax: number;
  /** Of the calls of `add` that wait for a commit. More are refused. */
  readonly waitingBytesMax: number;
  /** How many jobs are read at once. */
  readonly pageJobs: number;
  /** A new worker moves up to so many pages of due jobs before its first claim: they may be first. */
  readonly firstPages: number;
  /** Beyond so many workers, the turns are shared. */
  readonly turnsMax: number;
  /** So many parts of counters may lie apart on etcd before they are added up. */
  readonly deltasMax: number;
  /** The notices of groups that are read at once. One commit on etcd can delete so many. */
  readonly pageNotices: number;
  /** Beyond so many times in the record of the latest starts, the closest ones are merged. */
  readonly startTimesMax: number;
  /** So many workers of a store start at once, and so many queues are measured at once. */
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
