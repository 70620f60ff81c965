/** The way from the options of a program to its cluster. */
import { Cluster } from './cluster.js';
import { openWith } from './opening.js';
import type { ClusterOptions } from './options.js';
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
  refuseShared(options);
  warnInClusterWorker();
  return openWith(options, (own) => openAfterCommands(own, () => Cluster.open(own)));
}
