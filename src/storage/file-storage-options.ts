/** The options of `openFileStorage`, which keeps a node's Raft log and snapshots on disk. */

import type { StorageLimits } from './bounds.ts';
import type { GradualRemoval } from './directory/gradual-removal.ts';
import type { FileSystem } from './file-system/file-system.ts';

/**
 * When a node calls fsync.
 *
 * With `always`, a node syncs before it responds, so a power failure loses no acknowledged write.
 * With `interval`, it syncs once `syncIntervalMs` have passed since the last sync. With `none`, it
 * leaves flushing to the operating system. With `interval` or `none`, a power failure may lose
 * acknowledged writes.
 *
 * Under every policy, the node syncs its term and vote, and a crash of the process alone loses no
 * acknowledged write.
 */
export type SyncPolicy = 'always' | 'interval' | 'none';

export interface FileStorageOptions {
  /** The directory for the files, created if missing. Only one storage may use it at a time. */
  readonly directory: string;
  /**
   * An integer below 2^32 that marks the files as belonging to this directory. A log with a
   * different id is rejected with `RAFT_STORAGE_CORRUPT`, because it holds the votes of another
   * node.
   */
  readonly directoryId: number;
  /** Whether to fail with `RAFT_STORAGE_LOST` if there is no log. Default: create an empty log. */
  readonly mustExist?: boolean;
  /** Default `always`. */
  readonly syncPolicy?: SyncPolicy;
  /** Milliseconds between syncs under the `interval` policy. Default 100. */
  readonly intervalMs?: number;
  /**
   * The clock, in milliseconds from any origin, used for `interval`. Default: a clock that never
   * advances.
   */
  readonly nowMs?: () => number;
  /**
   * The size of a log segment file, raised if an entry would not fit. Default: from 2 to 16 MiB.
   */
  readonly segmentBytes?: number;
  /** The number of nodes that keep their data on this disk, including this one. Default 1. */
  readonly nodesOnDisk?: number;
  /** This limit and the next three have the same meaning as in `MemoryStorageOptions`. */
  readonly logBytesMax?: number;
  readonly entriesMax?: number;
  readonly entryBytesMax?: number;
  readonly snapshotBytesMax?: number;
  /** Whether the log may grow beyond `logBytesMax` when the snapshot is large. Default false. */
  readonly logGrows?: boolean;
  /** Internal buffer and cache sizes. Default: `storageLimits`. */
  readonly bounds?: StorageLimits | undefined;
  /** The file system to use. Default: the real one. */
  readonly fileSystem?: FileSystem;
  /**
   * Frees the blocks of removed files gradually, as `DiskUsage.free` is called. Default: they are
   * freed immediately.
   */
  readonly removal?: Pick<GradualRemoval, 'hold' | 'free' | 'close' | 'isDone'>;
  /**
   * For a file system that queues its operations: calls `done` once all earlier ones have finished.
   */
  readonly whenDone?: (done: (error?: unknown) => void) => void;
}
