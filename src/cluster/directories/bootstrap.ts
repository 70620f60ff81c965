/**
 * Bootstraps a new cluster: gives the data directory of each initial member an identity file, which
 * names the cluster and the node, and an empty log.
 *
 * The work has two passes. Every directory gets a `founding` identity and an empty log before any
 * of them is marked as `founded`. A start that follows a crash can therefore tell an interrupted
 * bootstrap, which it may repeat, from a cluster that has lost files (`decision.ts`).
 *
 * The caller must hold the directory locks and run the generators with `inSteps` (`in-steps.ts`).
 */

import type { NodeId } from '../../raft/index.ts';
import type { Identity, StoredCodec } from '../../storage/descriptions.ts';
import { directoryIdOf, writeIdentity } from '../../storage/directory/identity.ts';
import type { FileSystem } from '../../storage/file-system/file-system.ts';
import { dataFormat } from '../../storage/format.ts';
import { type FileStorageOptions, openFileStorage } from '../../storage/index.ts';
import { attempt, storageFailure } from '../../storage/storage-error.ts';
import type { Directories } from './layout.ts';

interface NewCluster {
  readonly clusterId: string;
  readonly directories: Directories;
  readonly codec: StoredCodec | undefined;
  /** The options for the new logs. */
  readonly storage: Partial<FileStorageOptions> | undefined;
}

/** Writes the files of a new cluster. Calls `onCreated` for each node once its log is durable. */
export function* bootstrap(
  fs: FileSystem,
  { clusterId, directories, codec, storage }: NewCluster,
  onCreated: (nodeId: NodeId, directory: string) => void,
): Generator<void> {
  const identityOf = (nodeId: NodeId, state: Identity['state']): Identity => {
    return { format: dataFormat, clusterId, nodeId, nodes: Object.keys(directories), state, codec };
  };
  for (const [nodeId, directory] of Object.entries(directories)) {
    attempt('opening the directory', directory, () => fs.makeDirectory(directory));
    writeIdentity(fs, directory, identityOf(nodeId, 'founding'));
    const directoryId = directoryIdOf(clusterId, nodeId);
    const options = { directory, directoryId, logBytesMax: 2 ** 22 };
    openFileStorage({ ...options, ...storage, fileSystem: fs }).close();
    yield* untilDurable('creating the cluster', directory);
    onCreated(nodeId, directory);
  }
  for (const [nodeId, directory] of Object.entries(directories)) {
    writeIdentity(fs, directory, identityOf(nodeId, 'founded'));
    yield* untilDurable('creating the cluster', directory);
  }
}

/**
 * Yields until the queued writes are durable, and converts a failure into a storage error. Yields
 * once for each of `steps`, and once by default. `what` describes the writes, as for `attempt`.
 */
export function* untilDurable(
  what: string,
  directory: string,
  steps: Iterable<void> = [undefined],
): Generator<void> {
  try {
    for (const _ of steps) yield;
  } catch (error) {
    throw storageFailure(error, what, directory);
  }
}
