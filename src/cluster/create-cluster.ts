/** The way from the options of a program to its cluster. */

import { copyOptions } from '../base/options/options.js';
import { simulatedStore } from '../base/runtime/simulated.js';
import { Cluster } from './cluster.js';
import { openWith } from './opening.js';
import { type ClusterOptions, clusterOptions } from './options.js';
import { openAfterCommands, refuseShared, warnInClusterWorker } from './other-processes.js';

/**
 * Starts a cluster and resolves when all of its nodes run; the first leader is elected soon after
 * (`waitForLeader`), and requests made before wait for it.
 *
 * Rejects with `RAFT_INVALID_OPTION` for a bad option, `RAFT_MACHINE_FAILED` for a state machine
 * that cannot be loaded and `RAFT_WORKER_FAILED` when a thread cannot start; then nothing is left
 * behind. It rejects with `RAFT_STORAGE_NEWER` for a `dataDir` of a later version, and changes
 * nothing in it. For a bad file in `restoreFrom` it rejects with `RAFT_SNAPSHOT_FOREIGN`,
 * `RAFT_SNAPSHOT_NEWER`, `RAFT_STORAGE_CORRUPT` or `RAFT_WRONG_MACHINE`, and makes no directory.
 *
 * @example
 * await using cluster = await createCluster({ size: 3 });
 * await cluster.set('answer', 42);
 */
export async function createCluster(options: ClusterOptions = {}): Promise<Cluster> {
  const simulated = simulatedStore<Cluster>(options);
  if (simulated !== undefined) return simulated;
  const given = copyClusterOptions(options);
  refuseShared(given);
  warnInClusterWorker();
  return openWith(given, (own) => openAfterCommands(own, () => Cluster.open(own)));
}

/** A plain copy of the options of a cluster, and of `more`. Throws `RAFT_INVALID_OPTION`. */
export function copyClusterOptions<T extends ClusterOptions>(given: T, ...more: string[]): T {
  return copyOptions(given, [...Object.keys(clusterOptions), 'shared', ...more]);
}
