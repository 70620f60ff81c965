/** The bounds of a cache that have no option. Tests make them tiny. */

export interface CacheLimits {
  /** The room that a writer takes beyond its next commit. */
  readonly grantBytesMax: number;
  /** Keys whose hits wait for a report. Further hits are only counted. */
  readonly notesMax: number;
  /** What the writes that wait in one handle may take. */
  readonly waitingBytesMax: number;
  /** Commits in a row that may fail because of other processes. */
  readonly conflictsMax: number;
  /** A sweep reads or deletes so many records in one step. */
  readonly pageRecords: number;
  /** It remembers so many of the oldest records. To evict more, it needs a second pass. */
  readonly poolRecords: number;
}

export const cacheLimits: CacheLimits = {
  grantBytesMax: 2 ** 20,
  notesMax: 32_768,
  waitingBytesMax: 192 * 2 ** 20,
  conflictsMax: 200,
  pageRecords: 1_000,
  poolRecords: 50_000,
};
