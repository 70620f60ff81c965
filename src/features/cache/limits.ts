/**
 * The cache's internal limits, which users cannot configure. Tests pass tiny values to reach edge
 * cases with little data. A _handle_ is the result of one `openCache` call. An _eviction pass_
 * scans the cache's keys (its _records_) and deletes the least recently used ones.
 */

export interface CacheLimits {
  /**
   * The most space that a handle reserves ahead of time, unless its next commit alone needs more.
   */
  readonly grantBytesMax: number;
  /**
   * The most keys whose hits a handle remembers until it reports them for eviction order. Further
   * hits only count in the statistics.
   */
  readonly notesMax: number;
  /**
   * The most bytes that the queued writes of one handle may hold. Removals may use twice as much.
   */
  readonly waitingBytesMax: number;
  /** How many consecutive attempts to write may fail because of conflicts with other processes. */
  readonly conflictsMax: number;
  /** How many records an eviction pass reads or deletes in one step. */
  readonly pageRecords: number;
  /**
   * How many of the oldest records an eviction pass remembers as candidates. To evict more, it has
   * to scan the cache a second time. A handle keeps an inventory only of a cache with at most this
   * many entries, and with at most twice as many keys.
   */
  readonly poolRecords: number;
  /**
   * The most memory that a handle uses to remember record headers between eviction passes. If the
   * headers take more, each pass reads all records.
   */
  readonly headerBytesMax: number;
}

export const cacheLimits: CacheLimits = {
  grantBytesMax: 2 ** 20,
  notesMax: 32_768,
  waitingBytesMax: 192 * 2 ** 20,
  conflictsMax: 200,
  pageRecords: 1_000,
  poolRecords: 50_000,
  headerBytesMax: 16 * 2 ** 20,
};
