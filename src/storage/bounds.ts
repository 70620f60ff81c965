/**
 * Internal buffer and cache sizes for a node's on-disk Raft log. They do not affect the contents of
 * any file. The simulator overrides them with tiny values.
 */

export interface StorageLimits {
  /**
   * The initial size of the staging buffer, which collects log records before they are written.
   * When the buffer is full, its records are written without a `sync`.
   */
  readonly firstStagingBytes: number;
  /** The size that the staging buffer grows to once a single record does not fit into it. */
  readonly stagingBytes: number;
  /** The size of the in-memory cache of the newest entries. A small log gets a smaller cache. */
  readonly cacheBytesMax: number;
  /** Consecutive small entries are read from disk together, up to this many bytes at a time. */
  readonly readWindowBytes: number;
}

export const storageLimits: StorageLimits = {
  firstStagingBytes: 2 ** 16,
  stagingBytes: 2 ** 20,
  cacheBytesMax: 2 ** 22,
  readWindowBytes: 2 ** 18,
};
