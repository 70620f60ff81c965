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
}

export const cacheLimits: CacheLimits = {
  grantBytesMax: 2 ** 20,
  notesMax: 32_768,
  waitingBytesMax: 192 * 2 ** 20,
  conflictsMax: 200,
};
