/**
 * Guards against downgrades: scans data directories for files written by a later release of balsa.
 * Callers run this before they change anything, so that such a directory is left untouched.
 */
import { isRaftError } from '../../base/errors.ts';
import type { FileSystem } from '../file-system/file-system.ts';
import { mayBeFlipped, rejectNewerFormat } from '../format.ts';
import { listSnapshots, SnapshotFileReader, snapshotPath } from '../snapshot/snapshot-files.ts';
import {
  listSegments,
  readSegmentHeader,
  segmentHeaderBytes,
  segmentPath,
} from '../wal/wal-segment.ts';
import { readIdentity } from './identity.ts';

/**
 * Throws `RAFT_STORAGE_NEWER` if any file in these directories has a later format. Only headers are
 * read. Corruption and I/O errors are ignored here, and are reported by whatever needs the file.
 */
export function rejectNewerFiles(fs: FileSystem, directories: Iterable<string>): void {
  for (const directory of directories) {
    onlyNewer(() => readIdentity(fs, directory));
    for (const sequence of onlyNewer(() => listSegments(fs, directory)) ?? []) {
      const path = segmentPath(directory, sequence);
      onlyNewer(() => readSegmentHeader(checkedHeader(fs, path), sequence, path));
    }
    for (const name of onlyNewer(() => listSnapshots(fs, directory)) ?? []) {
      onlyNewer(() => {
        checkedHeader(fs, snapshotPath(directory, name));
        using _reader = new SnapshotFileReader(fs, { directory, directoryId: 0 }, name);
      });
    }
  }
}

/**
 * Reads a file's header, and throws if its version is too new. Every format begins with 8 letters
 * and a version number, but a later format may use a different checksum. The version is therefore
 * trusted without a checksum unless it looks like damage, in which case the caller's checksum test
 * decides.
 */
function checkedHeader(fs: FileSystem, path: string): Buffer {
  using file = fs.open(path, 'existing');
  const header = Buffer.alloc(segmentHeaderBytes);
  file.read(header, 0);
  const version = header.readUInt32LE(8);
  const isPlausible = header.toString('latin1', 0, 5) === 'balsa' && version < 2 ** 16;
  if (isPlausible && !mayBeFlipped(version)) rejectNewerFormat(path, version);
  return header;
}

/** Runs `read`, ignoring every error except `RAFT_STORAGE_NEWER`. */
function onlyNewer<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (isRaftError(error, 'RAFT_STORAGE_NEWER')) throw error;
    return undefined;
  }
}
