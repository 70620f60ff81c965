/**
 * Reads and writes backup files.
 *
 * A backup is a snapshot that can be used outside its cluster. It is a single file in the
 * checksummed format of `piece-file.ts`, whose metadata is a JSON description (state machines and
 * codec) padded to a multiple of 8 bytes. The file is written under a temporary name, and renamed
 * once it is complete and durable.
 */
import { dirname, join } from 'node:path';
import { RaftError } from '../../base/errors.ts';
import type { BackupDescription } from '../descriptions.ts';
import { markedName, removeLeftovers } from '../directory/process-mark.ts';
import type { FileSystem } from '../file-system/file-system.ts';
import { dataFormat } from '../format.ts';
import type { SnapshotName } from '../storage.ts';
import { attempt } from '../storage-error.ts';
import { corruptionError } from '../wal/wal-segment.ts';
import { type FilePaths, type FoundHead, PieceReader, PieceWriter } from './piece-file.ts';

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
    this.description = descriptionIn(this.head.metadata);
  }
}

/**
 * The description in data format 1. The backup holds either the key-value store or one unnamed
 * custom state machine, and there is only one codec.
 */
interface Format1Description {
  readonly machine: 'store' | 'own';
}

/** Formats 1 and 2 both label their files as version 1, so the fields tell them apart. */
function descriptionIn(metadata: Buffer): BackupDescription {
  const description: BackupDescription | Format1Description = JSON.parse(metadata.toString());
  if (!('machine' in description)) return description;
  return { machines: description.machine === 'own' ? { '': '' } : {}, codec: 'balsa' };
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
