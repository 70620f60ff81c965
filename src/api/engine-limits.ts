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
  /** The number of keys for which a client keeps contention statistics (`contention.ts`). */
  readonly contendedKeysMax: number;
}

export const engineLimits: EngineLimits = {
  pageEntriesMax: 1_000,
  parallelReadsMax: 256,
  contendedKeysMax: 1_024,
};
