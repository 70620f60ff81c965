/** Reads a node's directory for people: every record of its log, and a summary. */

import type { HardState } from '../../raft/index.js';
import type { Identity } from '../descriptions.js';
import { parseMembers } from '../directory/checked-json.js';
import { directoryIdOf, readIdentity } from '../directory/identity.js';
import { refuseNewerFiles } from '../directory/newer-files.js';
import { finishedFiles } from '../directory/replacement.js';
import { type FileSystem, readOnlyFileSystem } from '../file-system/file-system.js';
import { recoverState } from '../recovery.js';
import {
  listSnapshots,
  type SnapshotDirectory,
  SnapshotFileReader,
} from '../snapshot/snapshot-files.js';
import type { SnapshotName } from '../storage.js';
import { lost, storageFailure } from '../storage-error.js';
import {
  type LogBounds,
  type RecordPosition,
  readBounds,
  readEntryRow,
  readHardState,
  readHead,
  recordType,
} from './wal-record.js';
import { type RecoveredWal, recoverWal } from './wal-recovery.js';
import { corrupt, listSegments, segmentPath } from './wal-segment.js';

/** One record. Plain data. */
export interface LogLine {
  readonly segment: number;
  readonly offset: number;
  readonly type: keyof typeof recordType;
  readonly fields: Readonly<Record<string, unknown>>;
}

/** The summary of a directory. Plain data. */
export interface LogSummary {
  readonly directory: string;
  readonly clusterId: string | undefined;
  readonly nodeId: string | undefined;
  /** The data format of the log. Absent: the identity is gone. */
  readonly format: number | undefined;
  readonly hardState: HardState;
  readonly bounds: LogBounds;
  readonly segments: number;
  readonly snapshots: readonly SnapshotName[];
  /** Bytes after the last record that were being written when the node ended; 0 after a close. */
  readonly tornBytes: number;
}

const typeNames: ReadonlyMap<number, keyof typeof recordType> = new Map(
  Object.entries(recordType).map(([name, type]) => [type, name as keyof typeof recordType]),
);

/**
 * Calls `visit` for every record, oldest first, and returns a summary. Changes nothing.
 *
 * Throws `RAFT_STORAGE_CORRUPT` for damage, after it has visited the records before. Returns
 * `undefined` for a directory without a log.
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
  return whileFilesCome(fs, directory, (files) => inspectOnce(files, directory, visitOnce));
}

/** How often a directory is read again because its files changed in the meantime. */
const triesMax = 100;

/**
 * Reads a directory that a node may be writing to. If the node adds or removes files after the
 * reader has listed them, the reader fails and tries again. If the files stay the same, the damage
 * is real.
 */
function whileFilesCome<T>(fs: FileSystem, directory: string, look: (files: FileSystem) => T): T {
  refuseNewerFiles(fs, [directory]);
  for (let tries = 1; ; tries++) {
    let before = '';
    try {
      before = namesIn(fs, directory);
      return look(finishedFiles(fs, directory, identityIfSound(fs, directory)));
    } catch (error) {
      const failure = storageFailure(error, 'reading it', directory);
      if (tries === triesMax || before === '' || before === namesIn(fs, directory)) throw failure;
    }
  }
}

/** A damaged identity is reported after the records. */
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
  const wal = recoverWal(fs, directory, (position, bytes, segment) => {
    const { type, offset } = position;
    visit({
      segment,
      offset,
      type: typeNames.get(type) ?? 'mark',
      fields: fieldsOf(position, bytes),
    });
  });
  const identity = readIdentity(fs, directory);
  if (wal === undefined) {
    if (identity?.state === 'founded') throw lost(directory);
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

/** The log must have the mark of the node that the identity names. */
function assertOwn(directory: string, wal: RecoveredWal, identity: Identity | undefined): void {
  if (identity === undefined) return;
  const { clusterId, nodeId } = identity;
  if (wal.directoryId === directoryIdOf(clusterId, nodeId)) return;
  const path = segmentPath(directory, wal.segments[0]?.sequence ?? 1);
  throw corrupt(path, 16, `this log is not that of ${nodeId} of cluster ${clusterId}`);
}

/**
 * Reads everything, each snapshot too. Throws `RAFT_STORAGE_CORRUPT` for the first damage, and
 * `RAFT_STORAGE_LOST` if the log of a node that had one is gone.
 */
export function verifyLog(
  directory: string,
  fs: FileSystem = readOnlyFileSystem,
): LogSummary | undefined {
  return whileFilesCome(fs, directory, (files) => verifyOnce(files, directory));
}

function verifyOnce(fs: FileSystem, directory: string): LogSummary | undefined {
  const summary = inspectOnce(fs, directory, () => {});
  const state = recoverState(fs, directory);
  if (state !== undefined) verifySnapshots(fs, { directory, directoryId: state.wal.directoryId });
  if (summary !== undefined && state?.snapshot.index !== summary.bounds.snapshotIndex) {
    const newest = listSegments(fs, directory).at(-1) ?? 0;
    const path = segmentPath(directory, newest);
    throw corrupt(path, 0, `the snapshot of entry ${summary.bounds.snapshotIndex} is gone`);
  }
  return summary;
}

/** Checks all of them: a start uses the newest, or an older one if that is damaged. */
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
      const configuration = parseMembers(bytes.toString('utf8', start, start + byteLength));
      return { index, term, kind, byteLength, ...('voters' in configuration && { configuration }) };
    }
    default:
      return { durableOffset: position.durableOffset };
  }
}
