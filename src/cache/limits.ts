/** The bounds of a cache that have no option. Tests make them tiny. */

export interface CacheLimits {
  /** The text of a page. A writer sends its open page with each commit. */
  readonly pageBytesMax: number;
  /** The room that a writer takes beyond its next commit. */
  readonly grantBytesMax: number;
  /** How many pages a sweep reads from each index. */
  readonly sweptPagesMax: number;
  /** Keys whose hits wait for a report. Further hits are only counted. */
  readonly notesMax: number;
  /** What the writes that wait in one handle may take. */
  readonly waitingBytesMax: number;
  /** Commits in a row that may fail because of other processes. */
  readonly conflictsMax: number;
}

export const cacheLimits: CacheLimits = {
  pageBytesMax: 2_048,
  grantBytesMax: 2 ** 20,
  sweptPagesMax: 64,
  notesMax: 32_768,
  waitingBytesMax: 192 * 2 ** 20,
  conflictsMax: 200,
};
