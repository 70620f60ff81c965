/**
 * Names, lists, writes and reads the snapshot files in a node's data directory.
 *
 * A snapshot is written under a temporary name, synced, and then renamed to `INDEX-TERM.snapshot`.
 * The storage normally keeps the newest two. The files use the checksummed format of
 * `piece-file.ts`. Their metadata is the directory id followed by four zero bytes, so a snapshot
 * copied from another node is rejected.
 */
import { join } from 'node:path';
import type { FileSystem } from '../file-system/file-system.ts';
import { dataFormat, isKnownVersion, rejectNewerFormat } from '../format.ts';
import type { SnapshotBytes, SnapshotName, StoredSnapshots } from '../storage.ts';
import { corruptionError } from '../wal/wal-segment.ts';
import { type FoundHead, PieceReader, PieceWriter } from './piece-file.ts';

const magic = 'balsaSNP';
/** The temporary file name of a snapshot that is being written. */
export const partName = 'unfinished.snapshot-part';

/** A node's directory, and the id that is stamped on its files. */
export interface SnapshotDirectory {
  readonly directory: string;
  readonly directoryId: number;
}

/** The snapshots of a directory, newest first. */
export function listSnapshots(fs: FileSystem, directory: string): SnapshotName[] {
  const names: SnapshotName[] = [];
  for (const name of fs.list(directory)) {
    const match = /^(\d{16})-(\d{16})\.snapshot$/.exec(name);
    if (match) names.push({ index: Number(match[1]), term: Number(match[2]) });
  }
  return names.sort((a, b) => b.index - a.index || b.term - a.term);
}

export function snapshotPath(directory: string, { index, term }: SnapshotName): string {
  const digits = (value: number): string => String(value).padStart(16, '0');
  return join(directory, `${digits(index)}-${digits(term)}.snapshot`);
}

/** Writes a snapshot file in chunks. The file gets its final name in `finish`. */
export class SnapshotFileWriter extends PieceWriter {
  constructor(
    fs: FileSystem,
    location: SnapshotDirectory,
    name: SnapshotName,
    version: number = dataFormat,
  ) {
    const { directory } = location;
    const partPath = join(directory, partName);
    const head = { magic, version, name, metadata: metadataOf(location) };
    super(fs, { path: snapshotPath(directory, name), partPath }, head);
  }
}

/**
 * Reads a snapshot file. Throws `RAFT_STORAGE_CORRUPT` unless the file is the expected snapshot and
 * belongs to this directory.
 */
export class SnapshotFileReader extends PieceReader {
  constructor(fs: FileSystem, location: SnapshotDirectory, name: SnapshotName) {
    const require = (head: FoundHead | undefined, path: string): FoundHead => {
      if (!head?.isSound) throw corruptionError(path, 0, 'the snapshot header is invalid');
      rejectNewerFormat(path, head.version);
      if (!isKnownVersion(head.version)) {
        throw corruptionError(
          path,
          8,
          `the header has an invalid format version (${head.version})`,
        );
      }
      if (!head.metadata.equals(metadataOf(location))) {
        throw corruptionError(path, 0, 'the snapshot belongs to a different node or cluster');
      }
      if (head.name.index !== name.index || head.name.term !== name.term) {
        throw corruptionError(
          path,
          16,
          `the header (index ${head.name.index}) does not match the file name`,
        );
      }
      return head;
    };
    super(fs, snapshotPath(location.directory, name), { magic, require });
  }
}

function metadataOf({ directoryId }: SnapshotDirectory): Buffer {
  const metadata = Buffer.alloc(8);
  metadata.writeUInt32LE(directoryId, 0);
  return metadata;
}

/** Reads the snapshot files of one node. */
export class SnapshotFiles implements StoredSnapshots, Disposable {
  readonly #fs: FileSystem;
  readonly #location: SnapshotDirectory;
  /** Runs a disk operation. Any error puts the storage into a failed state. */
  readonly #attempt: <T>(action: () => T) => T;
  /**
   * The most recently read snapshot. It is kept open, so it stays readable if its file is removed.
   */
  #last: SnapshotFileReader | undefined;
  /** The snapshot pinned by `keep`, which stays open while others are read. */
  #kept: SnapshotFileReader | undefined;
  /** Snapshots below this index are no longer opened (see `forgetBefore`). */
  #firstIndex = 0;

  constructor(fs: FileSystem, location: SnapshotDirectory, attempt: <T>(action: () => T) => T) {
    this.#fs = fs;
    this.#location = location;
    this.#attempt = attempt;
  }

  part(name: SnapshotName, offset: number, byteLengthMax: number): SnapshotBytes | undefined {
    return this.#attempt(() => {
      const reader = this.#readerOf(name);
      if (reader === undefined) return undefined;
      const bytes = reader.read(offset, byteLengthMax);
      return { bytes, isLast: offset + bytes.length >= reader.byteLength };
    });
  }

  keep(name: SnapshotName | undefined): void {
    if (isReaderOf(this.#kept, name)) return;
    this.#attempt(() => {
      this.#kept?.[Symbol.dispose]();
      this.#kept = undefined;
      if (name === undefined) return;
      this.#kept = this.#readerOf(name);
      this.#last = undefined;
    });
  }

  isKept(name: SnapshotName): boolean {
    return isReaderOf(this.#kept, name);
  }

  /**
   * Prevents snapshots older than `index` from being opened again. Their files may still exist for
   * a while, but are about to be truncated.
   */
  forgetBefore(index: number): void {
    this.#firstIndex = index;
  }

  /**
   * Closes the most recently read snapshot, because a removed file occupies space while it is open.
   */
  release(): void {
    this.#last?.[Symbol.dispose]();
    this.#last = undefined;
  }

  [Symbol.dispose](): void {
    this.#last?.[Symbol.dispose]();
    this.#kept?.[Symbol.dispose]();
  }

  #readerOf(name: SnapshotName): SnapshotFileReader | undefined {
    if (isReaderOf(this.#kept, name)) return this.#kept;
    if (isReaderOf(this.#last, name)) return this.#last;
    this.release();
    if (name.index < this.#firstIndex) return undefined;
    if (!this.#fs.exists(snapshotPath(this.#location.directory, name))) return undefined;
    this.#last = new SnapshotFileReader(this.#fs, this.#location, name);
    return this.#last;
  }
}

/** Whether the reader is for this snapshot. Also true if both are `undefined`. */
function isReaderOf(
  reader: SnapshotFileReader | undefined,
  name: SnapshotName | undefined,
): boolean {
  return reader?.name.index === name?.index && reader?.name.term === name?.term;
}
