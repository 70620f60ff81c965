/**
 * Exports a backup by copying a snapshot file from a cluster's data directories, without starting
 * the cluster. `balsa snapshot export` uses this when it cannot ask a node for the current state.
 */
import { RaftError } from '../../base/errors.ts';
import { readableSnapshot } from '../../old-formats/format-2-snapshot.ts';
import type { KnownDirectory } from '../../storage/descriptions.ts';
import { directoryIdOf } from '../../storage/directory/identity.ts';
import { nodeFileSystem, readOnlyFileSystem } from '../../storage/file-system/file-system.ts';
import { BackupWriter } from '../../storage/snapshot/backup-file.ts';
import type { FilePaths } from '../../storage/snapshot/piece-file.ts';
import { listSnapshots, SnapshotFileReader } from '../../storage/snapshot/snapshot-files.ts';
import type { SnapshotName } from '../../storage/storage.ts';
import { storageFailure } from '../../storage/storage-error.ts';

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
