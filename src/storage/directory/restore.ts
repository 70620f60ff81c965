/**
 * Creates the data directories of a new cluster from a backup, in two phases:
 *
 * 1. Each directory gets an identity file (`identity.json`, which names its cluster and node) with
 *    the state "restoring", a log and the snapshot.
 * 2. Each identity is changed to "founded".
 *
 * Every node starts with its own copy of the snapshot, so none has to be sent. By the time the
 * first directory is "founded", all of them are complete. The two phases protect against a crash
 * partway through: if a partly restored cluster could start, the nodes without data could elect one
 * of themselves. Until a directory is "founded", the directories therefore belong to no cluster,
 * and only another restore may use them.
 *
 * The functions are generators that yield between disk operations.
 * `cluster/directories/in-steps.ts` runs them without blocking the thread.
 */
import { join } from 'node:path';
import { bugError, RaftError } from '../../base/errors.ts';
import type { Entry } from '../../raft/index.ts';
import type { Identity } from '../descriptions.ts';
import { openFileStorage } from '../file-storage.ts';
import type { FileStorageOptions } from '../file-storage-options.ts';
import { type FileSystem, nodeFileSystem } from '../file-system/file-system.ts';
import { dataFormat } from '../format.ts';
import type { BackupState } from '../snapshot/backup-file.ts';
import type { Storage } from '../storage.ts';
import { storageFailure } from '../storage-error.ts';
import { directoryIdOf, readIdentity, writeIdentity } from './identity.ts';
import { membersFilePath } from './members-file.ts';
import { rejectNewerFiles } from './newer-files.ts';

/** The initial state of a restored cluster. */
export interface RestoredState extends BackupState {
  /** The entry that follows the snapshot, in the same term. */
  readonly next: Entry;
}

export interface NewCluster {
  readonly clusterId: string;
  /** The data directory of each node, keyed by node id. */
  readonly directories: Readonly<Record<string, string>>;
}

/**
 * Bootstraps a cluster with the state from a backup. The caller must lock the directories.
 *
 * Throws `RAFT_INVALID_OPTION` if any directory already has data, and `RAFT_STORAGE_FAILED` for I/O
 * errors. If the restore fails, the files that it wrote are removed.
 */
export function* restoreDirectories(
  backup: RestoredState,
  { clusterId, directories }: NewCluster,
  options: Partial<FileStorageOptions> = {},
): Generator<void> {
  const { fileSystem: fs = nodeFileSystem } = options;
  const paths = Object.values(directories);
  try {
    rejectNewerFiles(fs, paths);
    for (const directory of paths) assertNew(fs, directory);
    for (const directory of paths) fs.makeDirectory(directory);
    yield* bootstrap(backup, { clusterId, directories }, { ...options, fileSystem: fs });
  } catch (error) {
    throw storageFailure(error, 'restoring a backup', paths.join(', '));
  }
}

function* bootstrap(
  backup: RestoredState,
  { clusterId, directories }: NewCluster,
  options: Partial<FileStorageOptions> & { readonly fileSystem: FileSystem },
): Generator<void> {
  const { fileSystem: fs } = options;
  const { machines, codec } = backup.description;
  const nodes = Object.keys(directories);
  const storages: Storage[] = [];
  let isBootstrapped = false;
  const writeState = (state: Identity['state'], nodeId: string, directory: string): void =>
    writeIdentity(fs, directory, {
      format: dataFormat,
      clusterId,
      nodeId,
      nodes,
      state,
      machines,
      codec,
    });
  try {
    for (const [nodeId, directory] of Object.entries(directories)) {
      removeFiles(fs, directory);
      writeState('restoring', nodeId, directory);
      yield;
      const target = { directory, directoryId: directoryIdOf(clusterId, nodeId) };
      const limits = { logBytesMax: 2 ** 22, ...options, snapshotBytesMax: backup.byteLength };
      storages.push(openFileStorage({ ...target, ...limits }));
    }
    yield* fillStorages(backup, storages);
    for (const storage of storages) storage.close();
    for (const [nodeId, directory] of Object.entries(directories)) {
      writeState('founded', nodeId, directory);
    }
    yield;
    isBootstrapped = true;
  } finally {
    if (!isBootstrapped) {
      for (const storage of storages) yield* tryTo(() => storage.close());
      for (const directory of Object.values(directories)) {
        yield* tryTo(() => removeFiles(fs, directory));
      }
    }
  }
}

/** Cleans up after a failed restore, and ignores further errors. */
function* tryTo(cleanUp: () => void): Generator<void> {
  try {
    cleanUp();
    yield;
  } catch {
    // The identity marks any remaining files as belonging to no cluster.
  }
}

/** Writes the state from a backup into empty storages, which must have space for it. */
export function* fillStorages(
  backup: RestoredState,
  storages: readonly Storage[],
): Generator<void> {
  const { name, byteLength, next } = backup;
  const sinks = storages.map((storage) => storage.beginSnapshot(name));
  for (const bytes of backup.parts()) {
    for (const sink of sinks) sink.write(bytes);
    yield;
  }
  for (const [at, storage] of storages.entries()) {
    // Adopt the snapshot's term, so that the next election is in a later term than any entry.
    storage.saveHardState({ currentTerm: name.term });
    if (sinks[at]?.finish() !== 'ok' || storage.append([next]) !== 'ok') {
      throw bugError(`A node's storage has no space for the backup (${byteLength} bytes).`);
    }
    storage.sync(() => {});
  }
}

/**
 * Throws `RAFT_INVALID_OPTION` if a directory has data. Leftovers of an interrupted restore do not
 * count.
 */
export function assertNew(fs: FileSystem, directory: string): void {
  if (fs.exists(membersFilePath(directory))) throw hasDataError(directory);
  if (filesIn(fs, directory).length === 0) return;
  if (readIdentity(fs, directory)?.state === 'restoring') return;
  throw hasDataError(directory);
}

export function hasDataError(directory: string): RaftError {
  return new RaftError(
    'RAFT_INVALID_OPTION',
    `Cannot restore a backup into ${directory}, because it already contains data. Use a new ` +
      'directory, or run "balsa snapshot import --replace" to overwrite a closed cluster.',
    { details: { option: 'dataDir', directory } },
  );
}

function removeFiles(fs: FileSystem, directory: string): void {
  for (const name of filesIn(fs, directory)) fs.remove(join(directory, name));
  fs.syncDirectory(directory);
}

/**
 * Lists a node's files in removal order. The identity comes last, because it says what the others
 * are.
 */
function filesIn(fs: FileSystem, directory: string): string[] {
  if (!fs.exists(directory)) return [];
  const names = fs.list(directory);
  return [
    ...names.filter((name) => /\.(?:wal|snapshot|snapshot-part)$/.test(name)),
    ...names.filter((name) => name === 'identity.json'),
  ];
}
