/**
 * The internal limits of the store's state machine. No option changes them. They are collected in
 * one object so that the simulator can make them tiny and reach the edge cases.
 *
 * The limits inherited from `ResponseLimits` affect the results of commands, and `rowResponsesMax`
 * affects the state digest. They are therefore part of the versioned rules for applying the log
 * (`settings.ts`): all nodes of a cluster, and every replay of its log, must use the same values.
 */
import { type ResponseLimits, responseLimits } from './sessions/response-limits.ts';

export interface StoreBounds extends ResponseLimits {
  /** The maximum number of cached responses in one session row of a snapshot. */
  readonly rowResponsesMax: number;
  /** How many sessions a lowered limit evicts between two checks of the work budget. */
  readonly evictedAtOnce: number;
  /** The maximum number of keys that one batch of reads scans, shared among its range reads. */
  readonly pageLooksMax: number;
  /**
   * The maximum bytes of entries in one page of a range read, which the last value may exceed. All
   * pages of a batch together get four times as much.
   */
  readonly pageBytesMax: number;
  /**
   * If more keys than this have expired but are not deleted yet, a range read waits without
   * checking whether the remaining ones are in its range.
   */
  readonly dueKeysMax: number;
  /** The target number of locks per page, and of leases per chunk, when they are listed. */
  readonly leaseRowsWanted: number;
  /** How many changes are published to reader threads per step of the work budget. */
  readonly publishedPerStep: number;
  /**
   * How many old changes each batch may discard from the history, in addition to as many as it
   * made.
   */
  readonly forgottenMin: number;
  /** How many discards from the history may be postponed until the end of the loop iteration. */
  readonly unforgottenMax: number;
  /** The maximum number of keys in one block of the sorted key index. Must be even. */
  readonly blockKeysMax: number;
  /**
   * The maximum number of keys to prefetch for a log entry. This many fit into an L2 cache together
   * with the entry.
   */
  readonly prefetchedMax: number;
  /** How many stale items the lease expiry heap may hold, in addition to two per lease. */
  readonly staleEndsMax: number;
}

export const storeBounds: StoreBounds = {
  ...responseLimits,
  rowResponsesMax: 512,
  evictedAtOnce: 1_024,
  pageLooksMax: 20_000,
  pageBytesMax: 2 ** 18,
  dueKeysMax: 1_024,
  leaseRowsWanted: 2_000,
  publishedPerStep: 16,
  forgottenMin: 64,
  unforgottenMax: 2_048,
  blockKeysMax: 256,
  prefetchedMax: 2_048,
  staleEndsMax: 1_000,
};
