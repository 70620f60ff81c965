/** The options of a storage on disk. */

import type { StorageBounds } from './bounds.js';
import type { GradualRemoval } from './directory/gradual-removal.js';
import type { FileSystem } from './file-system/file-system.js';

/**
 * When a node calls fsync.
 *
 * `always`: before it answers; a loss of power loses no acknowledged write. `interval`: when
 * `syncIntervalMs` have passed since the last time. `none`: never; the operating system decides.
 * With these two, a loss of power may lose acknowledged writes. A crash of the process alone never
 * loses any, and term and vote are always synced.
 */
export type SyncPolicy = 'always' | 'interval' | 'none';

export interface FileStorageOptions {
  /** The directory of the files; made if it is missing. Only one storage may use it at a time. */
  readonly directory: string;
  /**
   * Marks the files as those of this directory, a whole number below 2^32. A log with another mark
   * is refused with `RAFT_STORAGE_CORRUPT`: it holds the votes of another node.
   */
  readonly directoryId: number;
  /** Refuse a directory without a log, with `RAFT_STORAGE_LOST`. Default: begin an empty one. */
  readonly mustExist?: boolean;
  /** Default `always`. */
  readonly syncPolicy?: SyncPolicy;
  /** Ms between two waits under `interval`. Default 100. */
  readonly intervalMs?: number;
  /** The time for `interval`, in ms from any point. Default: it stands still. */
  readonly nowMs?: () => number;
  /** Bytes of a segment's file; more, if an entry would not fit. Default: from 2 to 16 MiB. */
  readonly segmentBytes?: number;
  /** Nodes that keep their data on this disk, this one included. Default 1. */
  readonly nodesOnDisk?: number;
  /** As `MemoryStorageOptions` has them. */
  readonly logBytesMax?: number;
  readonly entriesMax?: number;
  readonly entryBytesMax?: number;
  readonly snapshotBytesMax?: number;
  /** Whether the log may exceed `logBytesMax` beside a large snapshot. Default false. */
  readonly logGrows?: boolean;
  /** Default: `storageBounds`. */
  readonly bounds?: StorageBounds | undefined;
  /** Default: the disks of this machine. */
  readonly fileSystem?: FileSystem;
  /** Keeps the room of removed files until `DiskUsage.free`. Default: it is free at once. */
  readonly removal?: Pick<GradualRemoval, 'hold' | 'free' | 'close' | 'isDone'>;
  /** For a file system that works later: calls `done` when everything so far is done. */
  readonly whenDone?: (done: (error?: unknown) => void) => void;
}
