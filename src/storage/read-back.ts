/**
 * Verifies the files of a running node by reading them back as its next startup would, in small
 * steps so that the node can keep working. This implements `Storage.verify`.
 *
 * Unlike crash recovery, this check knows exactly where the log ends. It therefore also detects
 * damage that recovery would mistake for a torn tail (a final write that a crash interrupted).
 */
import { readIdentity } from './directory/identity.ts';
import type { FileSystem } from './file-system/file-system.ts';
import {
  type SnapshotDirectory,
  SnapshotFileReader,
  snapshotPath,
} from './snapshot/snapshot-files.ts';
import type { SnapshotName } from './storage.ts';
import { attempt } from './storage-error.ts';
import {
  readAnyRecord,
  readHead,
  recordBytes,
  recordHeaderBytes,
  recordType,
  type SegmentName,
} from './wal/wal-record.ts';
import {
  corruptionError,
  readSegmentHeader,
  segmentHeaderBytes,
  segmentPath,
} from './wal/wal-segment.ts';

/** The files to verify: what was durable at one point in time. */
export interface StoredFiles {
  /** The sequence numbers of the log segments, oldest first. */
  readonly sequences: readonly number[];
  /** The offset at which the records of the newest segment end. */
  readonly end: number;
  readonly snapshot: SnapshotName;
}

/**
 * The bytes of log that one step checks, as for a snapshot. A larger record takes a single step.
 */
const stepBytes = 2 ** 18;
const reading = 'reading data';

/**
 * Checks the identity file, the log segments from newest to oldest, and the snapshot. Throws
 * `RAFT_STORAGE_CORRUPT` or `RAFT_STORAGE_FAILED`. Files that the node removes in the meantime are
 * skipped, because a newer snapshot has replaced them.
 */
export function* readBack(
  fs: FileSystem,
  location: SnapshotDirectory,
  { sequences, end, snapshot }: StoredFiles,
): Generator<undefined, void, undefined> {
  const { directory, directoryId } = location;
  attempt(reading, directory, () => readIdentity(fs, directory));
  let segmentEnd = end;
  for (const sequence of sequences.toReversed()) {
    const path = segmentPath(directory, sequence);
    const steps = readSegment(fs, path, { sequence, directoryId }, segmentEnd);
    const previousEnd = yield* unlessRemoved(fs, path, steps);
    if (previousEnd === undefined) break;
    segmentEnd = previousEnd;
  }
  if (snapshot.index === 0) return;
  yield* unlessRemoved(fs, snapshotPath(directory, snapshot), readSnapshot(fs, location, snapshot));
}

/**
 * Runs `steps`, but ignores errors if the file has been removed. `GradualRemoval` truncates a
 * removed file step by step, even while it is open here.
 */
function* unlessRemoved<T>(
  fs: FileSystem,
  path: string,
  steps: Generator<undefined, T, undefined>,
): Generator<undefined, T | undefined, undefined> {
  if (!fs.exists(path)) return undefined;
  try {
    return yield* steps;
  } catch (error) {
    if (fs.exists(path)) throw error;
    return undefined;
  }
}

function* readSnapshot(
  fs: FileSystem,
  location: SnapshotDirectory,
  name: SnapshotName,
): Generator<undefined, void, undefined> {
  using reader = new SnapshotFileReader(fs, location, name);
  for (const _ of reader.parts()) yield;
}

/**
 * Verifies a segment up to `end`. Returns the offset at which the previous segment's records end.
 */
function* readSegment(
  fs: FileSystem,
  path: string,
  name: SegmentName,
  end: number,
): Generator<undefined, number, undefined> {
  using file = attempt(reading, path, () => fs.open(path, 'existing'));
  const read = (at: number, byteLength: number): Buffer => {
    const bytes = Buffer.allocUnsafe(byteLength);
    return bytes.subarray(
      0,
      attempt(reading, file.path, () => file.read(bytes, at)),
    );
  };
  const header = read(0, segmentHeaderBytes);
  readSegmentHeader(header, name.sequence, file.path, file.size());
  let previousEnd = 0;
  for (let offset = segmentHeaderBytes; offset < end; yield) {
    // A record's header has the length of its body at byte 4, and its own offset at byte 12.
    const first = read(offset, recordHeaderBytes);
    const firstBytes = first.length < recordHeaderBytes ? 0 : recordBytes(first.readUInt32LE(4));
    const bytes = read(offset, Math.min(end - offset, Math.max(stepBytes, firstBytes)));
    let at = 0;
    for (;;) {
      const record = readAnyRecord(bytes, at, name);
      if (record === undefined || bytes.readUInt32LE(at + 12) !== offset + at) break;
      if (record.type === recordType.head) {
        ({ previousEnd } = readHead(bytes, record.bodyStart, record.bodyEnd));
      }
      at = record.end;
    }
    if (at === 0)
      throw corruptionError(
        file.path,
        offset,
        'a log record that was already synced to disk is damaged',
      );
    offset += at;
  }
  return previousEnd;
}
