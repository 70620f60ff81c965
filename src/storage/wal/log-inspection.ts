/**
 * Read-only inspection of a node's data directory, for the `balsa log` and `balsa status` commands.
 * `inspectLog` decodes every record of the write-ahead log and returns a summary, and `verifyLog`
 * also checks every snapshot. Both work while the node is running.
 */

import type { HardState } from '../../raft/index.ts';
import type { Identity } from '../descriptions.ts';
import { parseJsonObject } from '../directory/checked-json.ts';
import { directoryIdOf, readIdentity } from '../directory/identity.ts';
import { rejectNewerFiles } from '../directory/newer-files.ts';
import { finishedFiles } from '../directory/replacement.ts';
import { type FileSystem, readOnlyFileSystem } from '../file-system/file-system.ts';
import { recoverState } from '../recovery.ts';
import {
  listSnapshots,
  type SnapshotDirectory,
  SnapshotFileReader,
} from '../snapshot/snapshot-files.ts';
import type { SnapshotName } from '../storage.ts';
import { logLostError, storageFailure } from '../storage-error.ts';
import {
  type LogBounds,
  type RecordPosition,
  readBounds,
  readEntryRow,
  readHardState,
  readHead,
  recordType,
} from './wal-record.ts';
import { type RecordVisitor, type RecoveredWal, recoverWal } from './wal-recovery.ts';
import { corruptionError, listSegments, segmentPath } from './wal-segment.ts';

/** One decoded log record, as plain data. */
export interface LogLine {
  readonly segment: number;
  readonly offset: number;
  readonly type: keyof typeof recordType;
  readonly fields: Readonly<Record<string, unknown>>;
}

/** The summary of a data directory, as plain data. */
export interface LogSummary {
  readonly directory: string;
  readonly clusterId: string | undefined;
  readonly nodeId: string | undefined;
  /** The data format of the log, or `undefined` if the identity file is missing. */
  readonly format: number | undefined;
  readonly hardState: HardState;
  readonly bounds: LogBounds;
  readonly segments: number;
  readonly snapshots: readonly SnapshotName[];
  /**
   * The bytes after the last valid record, left by an interrupted write. 0 after a clean shutdown.
   */
  readonly tornBytes: number;
}

const typeNames: ReadonlyMap<number, keyof typeof recordType> = new Map(
  Object.entries(recordType).map(([name, type]) => [type, name as keyof typeof recordType]),
);

/**
 * Calls `visit` for every record, oldest first, and returns a summary. Changes nothing on disk.
 *
 * Throws `RAFT_STORAGE_CORRUPT` on reaching damage, after visiting the records before it. Returns
 * `undefined` if the directory has no log.
 */
export function inspectLog(
  directory: string,
  visit: (line: LogLine) => void,
  fs: FileSystem = readOnlyFileSystem,
): LogSummary | undefined {
  let last = { segment: 0, offset: 0 };
  const visitOnce = (line: LogLine): void => {
    const { segment, offset } = line;
    if (segment < last.segment || (segment === last.segment && offset <= last.offset)) return;
    last = { segment, offset };
    visit(line);
  };
  return retryWhileFilesChange(fs, directory, (files) => inspectOnce(files, directory, visitOnce));
}

/** The maximum number of attempts to read a directory whose files keep changing. */
const triesMax = 100;

/**
 * Reads a directory that a running node may be writing to. The read can fail if the node adds or
 * removes files after they were listed, so it is retried whenever the list of files has changed. If
 * the list is unchanged, the error is real.
 */
function retryWhileFilesChange<T>(
  fs: FileSystem,
  directory: string,
  read: (files: FileSystem) => T,
): T {
  rejectNewerFiles(fs, [directory]);
  for (let tries = 1; ; tries++) {
    let before = '';
    try {
      before = namesIn(fs, directory);
      return read(finishedFiles(fs, directory, identityIfSound(fs, directory)));
    } catch (error) {
      const failure = storageFailure(error, 'reading data', directory);
      if (tries === triesMax || before === '' || before === namesIn(fs, directory)) throw failure;
    }
  }
}

/**
 * Reads the identity and ignores errors, because a damaged identity is reported after the records.
 */
function identityIfSound(fs: FileSystem, directory: string): Identity | undefined {
  try {
    return readIdentity(fs, directory);
  } catch {
    return undefined;
  }
}

function namesIn(fs: FileSystem, directory: string): string {
  const isStored = (name: string): boolean => /^[\d-]+\.(?:wal|snapshot)$/.test(name);
  return `files: ${fs.list(directory).filter(isStored).sort().join(' ')}`;
}

function inspectOnce(
  fs: FileSystem,
  directory: string,
  visit: (line: LogLine) => void,
): LogSummary | undefined {
  const visitRecord: RecordVisitor = (position, bytes, segment) => {
    const { type, offset } = position;
    visit({
      segment,
      offset,
      type: typeNames.get(type) ?? 'mark',
      fields: fieldsOf(position, bytes),
    });
  };
  const wal = recoverWal(fs, directory, { visit: visitRecord });
  const identity = readIdentity(fs, directory);
  if (wal === undefined) {
    if (identity?.state === 'founded') throw logLostError(directory);
    return undefined;
  }
  assertOwn(directory, wal, identity);
  return {
    directory,
    clusterId: identity?.clusterId,
    nodeId: identity?.nodeId,
    format: identity?.format1Log?.isMixed === false ? 1 : identity?.format,
    hardState: wal.hardState,
    bounds: wal.bounds,
    segments: wal.segments.length,
    snapshots: listSnapshots(fs, directory),
    tornBytes: wal.active.end.zeroFrom - wal.active.end.offset,
  };
}

/** Throws unless the log's directory id matches the node that the identity names. */
function assertOwn(directory: string, wal: RecoveredWal, identity: Identity | undefined): void {
  if (identity === undefined) return;
  const { clusterId, nodeId } = identity;
  if (wal.directoryId === directoryIdOf(clusterId, nodeId)) return;
  const path = segmentPath(directory, wal.segments[0]?.sequence ?? 1);
  throw corruptionError(path, 16, `the log does not belong to ${nodeId} of cluster ${clusterId}`);
}

/**
 * Reads and verifies the whole log and every snapshot. Throws `RAFT_STORAGE_CORRUPT` at the first
 * damage, and `RAFT_STORAGE_LOST` if a node that had a log has lost it.
 */
export function verifyLog(
  directory: string,
  fs: FileSystem = readOnlyFileSystem,
): LogSummary | undefined {
  return retryWhileFilesChange(fs, directory, (files) => verifyOnce(files, directory));
}

function verifyOnce(fs: FileSystem, directory: string): LogSummary | undefined {
  const summary = inspectOnce(fs, directory, () => {});
  const state = recoverState(fs, directory);
  if (state !== undefined) verifySnapshots(fs, { directory, directoryId: state.wal.directoryId });
  if (summary !== undefined && (state?.snapshot.index ?? -1) < summary.bounds.snapshotIndex) {
    const newest = listSegments(fs, directory).at(-1) ?? 0;
    const path = segmentPath(directory, newest);
    const { snapshotIndex } = summary.bounds;
    throw corruptionError(
      path,
      0,
      `the log refers to a missing snapshot at index ${snapshotIndex}`,
    );
  }
  return summary;
}

/**
 * Verifies every snapshot, because recovery falls back to an older one if the newest is damaged.
 */
function verifySnapshots(fs: FileSystem, location: SnapshotDirectory): void {
  for (const name of listSnapshots(fs, location.directory)) {
    using reader = new SnapshotFileReader(fs, location, name);
    reader.verify();
  }
}

function fieldsOf(position: RecordPosition, bytes: Buffer): Record<string, unknown> {
  const { bodyStart, bodyEnd } = position;
  switch (position.type) {
    case recordType.head:
      return { ...readHead(bytes, bodyStart, bodyEnd) };
    case recordType.hardState:
      return { ...readHardState(bytes, bodyStart, bodyEnd) };
    case recordType.bounds:
      return { ...readBounds(bytes, bodyStart) };
    case recordType.entry: {
      const { index, term, kind, byteLength, start } = readEntryRow(position, bytes, 0);
      if (kind !== 'configuration') return { index, term, kind, byteLength };
      const configuration = parseJsonObject(bytes.toString('utf8', start, start + byteLength));
      return { index, term, kind, byteLength, ...('voters' in configuration && { configuration }) };
    }
    default:
      return { durableOffset: position.durableOffset };
  }
}
