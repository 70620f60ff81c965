/**
 * Internal limits of the `Store` methods that both engines (balsa's own cluster and etcd) share.
 * They are not user options. Tests set tiny values to reach the code that handles each limit.
 */

export interface EngineLimits {
  /**
   * The maximum number of entries to request per page of a range read. An engine may return fewer.
   */
  readonly pageEntriesMax: number;
  /**
   * The number of keys that `getMany` reads concurrently, unless the engine overrides `getMany`.
   */
  readonly parallelReadsMax: number;
  /**
   * The number of calls that `CallQueue` runs concurrently when it throttles. In a larger burst,
   * each call would take so long that it is resent, and leases would expire.
   */
  readonly runningMax: number;
  /** The number of keys for which a client keeps contention statistics (`contention.ts`). */
  readonly contendedKeysMax: number;
  /**
   * The size of a read window, in keys. A client-side move reads only this far into its prefix
   * (`writes/head-reader.ts`).
   */
  readonly windowKeys: number;
  /**
   * The number of reads before a window is recomputed, since many keys may have been added to it.
   */
  readonly windowReads: number;
  /** The maximum number of prefixes that have a window. */
  readonly windowsMax: number;
}

export const engineLimits: EngineLimits = {
  pageEntriesMax: 1_000,
  parallelReadsMax: 256,
  runningMax: 512,
  contendedKeysMax: 1_024,
  windowKeys: 1_000,
  windowReads: 1_000,
  windowsMax: 256,
};
