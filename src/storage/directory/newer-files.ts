/** Looks for files of a later release before anything in a directory is changed. */
import { isRaftError } from '../../base/errors.js';
import type { FileSystem } from '../file-system/file-system.js';
import { mayBeFlipped, refuseNewer } from '../format.js';
import { listSnapshots, SnapshotFileReader, snapshotPath } from '../snapshot/snapshot-files.js';
import {
  listSegments,
  readSegmentHeader,
  segmentHeaderBytes,
  segmentPath,
} from '../wal/wal-segment.js';
import { readIdentity } from './identity.js';

/**
 * Throws `RAFT_STORAGE_NEWER` if a single file in these directories is of a later format. It reads
 * only headers. Damage and errors of the disk are left to whoever needs the file.
 */
export function refuseNewerFiles(fs: FileSystem, directories: Iterable<string>): void {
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
 * Every format begins with 8 letters and its number, but a later one may have another checksum. So
 * the number counts without one, unless it looks like damage. Then the checksum decides.
 */
function checkedHeader(fs: FileSystem, path: string): Buffer {
  using file = fs.open(path, 'existing');
  const header = Buffer.alloc(segmentHeaderBytes);
  file.read(header, 0);
  const version = header.readUInt32LE(8);
  const isPlausible = header.toString('latin1', 0, 5) === 'balsa' && version < 2 ** 16;
  if (isPlausible && !mayBeFlipped(version)) refuseNewer(path, version);
  return header;
}

function onlyNewer<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (isRaftError(error, 'RAFT_STORAGE_NEWER')) throw error;
    return undefined;
  }
}
