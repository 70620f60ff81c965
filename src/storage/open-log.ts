/**
 * Opens the log of a `FileStorage`, the on-disk storage of a Raft node. In a new directory, it
 * creates an empty write-ahead log (`Wal`). Otherwise it recovers the state that reached the disk
 * (`recovery.ts`), checks that the log belongs to this directory, and resumes it. In both cases it
 * also builds the log's in-memory index (`DiskLog`).
 */

import { releaseScratch } from '../base/memory/scratch.ts';
import type { DiskSpace } from './disk-space.ts';
import type { FileStorageOptions } from './file-storage-options.ts';
import type { FileSystem } from './file-system/file-system.ts';
import { type RecoveredState, recoverState } from './recovery.ts';
import { listSnapshots } from './snapshot/snapshot-files.ts';
import { logLostError, withRepairAdvice } from './storage-error.ts';
import { DiskLog } from './wal/disk-log.ts';
import { Wal } from './wal/wal.ts';
import { corruptionError, segmentPath } from './wal/wal-segment.ts';

const mebi = 2 ** 20;
/**
 * With `logGrows`, the log limit is at least this multiple of the snapshot size. A snapshot is due
 * after a quarter of the log at the latest, so each byte of log then costs about two bytes of
 * snapshot writes, however large the state is.
 */
const logBytesPerSnapshotByte = 2;

/** What the log needs from the storage that owns it. */
interface LogOwner {
  /** The options that control the sizes of the log's segment files. */
  readonly segments: DiskSpace['segments'];
  /** Called before the log starts a new segment file. */
  readonly beforeRoll: () => void;
  /** Runs a read from the log's files, and fails the storage if it throws. */
  readonly attemptRead: (action: () => number) => number;
}

export interface OpenedLog {
  readonly wal: Wal;
  readonly log: DiskLog;
  /** The size of the newest usable snapshot, or 0 if there is none. */
  readonly snapshotBytes: number;
  /** The log after this index must stay on disk, in case the newest snapshot is damaged. */
  readonly fallbackIndex: number;
  /** Whether recovery replaced the log with a snapshot that was ahead of it. */
  readonly replacesLog: boolean;
}

/** Opens the files. For an existing node, adds repair instructions to corruption errors. */
export function openLog(fs: FileSystem, options: FileStorageOptions, owner: LogOwner): OpenedLog {
  try {
    return createOrResume(fs, options, owner);
  } catch (error) {
    const { directory, mustExist = false } = options;
    throw mustExist ? withRepairAdvice(error, directory) : error;
  }
}

/** Returns the size limit of the log, given the size of the newest snapshot. */
export function logBytesMaxOf(options: FileStorageOptions, snapshotBytes: number): number {
  const { logBytesMax = 256 * mebi, logGrows = false } = options;
  return Math.max(logBytesMax, logGrows ? logBytesPerSnapshotByte * snapshotBytes : 0);
}

function createOrResume(fs: FileSystem, options: FileStorageOptions, owner: LogOwner): OpenedLog {
  const { directory, directoryId, bounds } = options;
  fs.makeDirectory(directory);
  const state = recoverState(fs, directory);
  const walOptions = { fs, directory, ...owner.segments, beforeRoll: owner.beforeRoll, bounds };
  if (state === undefined) {
    const hasRun = options.mustExist === true || listSnapshots(fs, directory).length > 0;
    if (hasRun) throw logLostError(directory);
    const wal = Wal.create(walOptions, directoryId);
    const log = createDiskLog(fs, options, owner, undefined);
    return { wal, log, snapshotBytes: 0, fallbackIndex: 0, replacesLog: false };
  }
  if (state.wal.directoryId !== directoryId) {
    const path = segmentPath(directory, state.wal.segments[0]?.sequence ?? 1);
    // 16 is the offset of the directory id in a segment's header.
    throw corruptionError(path, 16, 'the log belongs to a different node or cluster');
  }
  const { snapshotBytes, fallbackIndex, replacesLog } = state;
  const log = createDiskLog(fs, options, owner, state);
  const wal = Wal.resume(walOptions, state.wal);
  releaseScratch(state.wal.active.bytes);
  return { wal, log, snapshotBytes, fallbackIndex, replacesLog };
}

function createDiskLog(
  fs: FileSystem,
  options: FileStorageOptions,
  owner: LogOwner,
  state: RecoveredState | undefined,
): DiskLog {
  const { directory, directoryId, entriesMax = 2 ** 18, entryBytesMax = mebi } = options;
  const logBytesMax = logBytesMaxOf(options, state?.snapshotBytes ?? 0);
  const limits = { logBytesMax, entriesMax, entryBytesMax };
  const parts = { fs, attempt: owner.attemptRead, bounds: options.bounds };
  return new DiskLog({ ...limits, ...parts, directory, directoryId }, state);
}
