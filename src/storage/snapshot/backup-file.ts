/**
 * Reads and writes backup files, and exports a backup from a cluster's data directories.
 *
 * A backup is a snapshot that can be used outside its cluster. It is a single file in the
 * checksummed format of `piece-file.ts`, whose metadata is a JSON description (state machines and
 * codec) padded to a multiple of 8 bytes. The file is written under a temporary name, and renamed
 * once it is complete and durable.
 */
import { dirname, join } from 'node:path';
import { RaftError } from '../../base/errors.js';
import { descriptionOfAnyFormat } from '../../old-formats/export-description.js';
import { readableSnapshot } from '../../old-formats/format-2-snapshot.js';
import type { BackupDescription, Identity } from '../descriptions.js';
import { directoryIdOf } from '../directory/identity.js';
import { markedName, removeLeftovers } from '../directory/process-mark.js';
import { type FileSystem, nodeFileSystem, readOnlyFileSystem } from '../file-system/file-system.js';
import { dataFormat } from '../format.js';
import type { SnapshotName } from '../storage.js';
import { attempt, storageFailure } from '../storage-error.js';
import { corruptionError } from '../wal/wal-segment.js';
import { type FilePaths, type FoundHead, PieceReader, PieceWriter } from './piece-file.js';
import { listSnapshots, SnapshotFileReader } from './snapshot-files.js';

/** The state in a backup of any data format, in the form in which a node reads it. */
export interface BackupState {
  /** The last log entry that the backup covers. */
  readonly name: SnapshotName;
  readonly description: BackupDescription;
  /** The total size of all chunks. */
  readonly byteLength: number;
  /** Reads the state in chunks, each valid only until the next. May be called more than once. */
  parts(): Iterable<Uint8Array>;
}

const magic = 'balsaBAK';

/**
 * Returns the final and temporary paths for a backup. Also removes the temporary files that killed
 * exports left in the same directory.
 */
export function pathsOfBackup(path: string): FilePaths {
  const directory = dirname(path);
  attempt('exporting a snapshot', path, () => removeLeftovers(directory));
  return { path, partPath: join(directory, markedName('backup.part')) };
}

export class BackupWriter extends PieceWriter {
  constructor(
    fs: FileSystem,
    paths: FilePaths,
    name: SnapshotName,
    description: BackupDescription,
  ) {
    const text = JSON.stringify(description);
    const metadata = Buffer.alloc(Math.ceil(Buffer.byteLength(text) / 8) * 8, ' ');
    metadata.write(text);
    super(fs, paths, { magic, version: dataFormat, name, metadata });
  }
}

/**
 * Reads a backup file. The constructor throws `RAFT_SNAPSHOT_FOREIGN` if the file is not a backup,
 * `RAFT_SNAPSHOT_NEWER` if a later release wrote it, `RAFT_STORAGE_CORRUPT` if its header is
 * damaged, and `RAFT_STORAGE_FAILED` if it cannot be read.
 */
export class BackupReader extends PieceReader {
  readonly description: BackupDescription;

  constructor(fs: FileSystem, path: string) {
    super(fs, path, { magic, require: requireBackup });
    this.description = descriptionOfAnyFormat(JSON.parse(this.head.metadata.toString()));
  }
}

function requireBackup(head: FoundHead | undefined, path: string): FoundHead {
  if (head === undefined) {
    throw new RaftError(
      'RAFT_SNAPSHOT_FOREIGN',
      `${path} is not a backup file exported by balsa. Use a file that was written by ` +
        'exportSnapshot() or "balsa snapshot export".',
      {
        details: { file: path },
      },
    );
  }
  if (head.version > dataFormat) {
    const known = `this version of balsa reads only formats 1 to ${dataFormat}`;
    throw new RaftError(
      'RAFT_SNAPSHOT_NEWER',
      `${path} uses data format ${head.version}, but ${known}. Upgrade balsa to read it.`,
      {
        details: { file: path, version: head.version },
      },
    );
  }
  if (!head.isSound) throw corruptionError(path, 0, 'the header is damaged');
  return head;
}

/** The directory of a node, and its identity. */
export interface KnownDirectory {
  readonly directory: string;
  readonly identity: Identity;
}

/** A snapshot and the directory of the node that has it. */
interface Found extends KnownDirectory {
  readonly name: SnapshotName;
}

/**
 * Copies the newest undamaged snapshot from a cluster's directories into a backup file, and returns
 * its index, term and size. The cluster may keep running. The backup contains everything committed
 * up to that index and nothing later. `check` is called with the index before the copy starts, and
 * may throw to prevent it.
 *
 * Throws `RAFT_INVALID_OPTION` if no snapshot exists yet, the newest snapshot's error if all are
 * damaged, and `RAFT_STORAGE_FAILED` for I/O errors.
 */
export function exportStoredSnapshot(
  nodes: readonly KnownDirectory[],
  paths: FilePaths,
  check: (index: number) => void,
): SnapshotName & { readonly byteLength: number } {
  const found = nodes
    .flatMap((node) => {
      const names = listSnapshots(readOnlyFileSystem, node.directory);
      return names.map((name): Found => ({ ...node, name }));
    })
    .sort((a, b) => b.name.index - a.name.index);
  let damage: unknown;
  for (const each of found) {
    check(each.name.index);
    try {
      return { ...each.name, byteLength: copy(each, paths) };
    } catch (error) {
      if (!(error instanceof RaftError) || error.code !== 'RAFT_STORAGE_CORRUPT') throw error;
      damage ??= error;
    }
  }
  if (damage !== undefined) throw damage;
  const places = nodes.map(({ directory }) => directory).join(', ');
  throw new RaftError(
    'RAFT_INVALID_OPTION',
    `There is no snapshot to export from ${places}: no node has written one yet, so all data ` +
      'is still in the log.',
    { details: { option: 'dataDir' } },
  );
}

function copy({ directory, identity, name }: Found, paths: FilePaths): number {
  let writer: BackupWriter | undefined;
  try {
    const directoryId = directoryIdOf(identity.clusterId, identity.nodeId);
    using reader = new SnapshotFileReader(readOnlyFileSystem, { directory, directoryId }, name);
    writer = new BackupWriter(nodeFileSystem, paths, name, {
      machines: identity.machines ?? {},
      codec: identity.codec,
    });
    for (const bytes of readableSnapshot(reader).parts()) writer.write(bytes);
    writer.finish();
    return writer.byteLength;
  } catch (error) {
    writer?.abandon();
    throw storageFailure(error, 'exporting a snapshot', paths.path);
  }
}
