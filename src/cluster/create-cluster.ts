/**
 * `createCluster`, the public function that starts a Raft cluster in this process.
 *
 * It validates the options and opens the cluster. If a CLI command holds the data directory, it
 * first asks the command to release it. Inside a simulated test, it returns the simulator's store
 * instead.
 */

import { newCluster } from '../base/copies.ts';
import { copyOptions, undefinedValue } from '../base/options/options.ts';
import { simulatedStore } from '../base/runtime/simulated.ts';
import { Cluster } from './cluster.ts';
import { withoutMemoryName } from './data-dir-names.ts';
import { openWith } from './opening.ts';
import { clusterOptions } from './options.ts';
import { openAfterCommands, rejectSharedOption, warnInClusterWorker } from './other-processes.ts';
import type { ClusterOptions } from './public-options.ts';

/**
 * Starts a cluster, and resolves when all of its nodes are running. The first leader is elected
 * soon afterwards (see `waitForLeader`), and requests made before then wait for it.
 *
 * Rejects with `RAFT_INVALID_OPTION` for an invalid option, `RAFT_MACHINE_FAILED` for a state
 * machine that cannot be loaded, and `RAFT_WORKER_FAILED` if a thread cannot start. In these cases
 * nothing is left behind. Rejects with `RAFT_STORAGE_NEWER`, without changing any file, if a later
 * version wrote the `dataDir`. For an invalid `restoreFrom` file, rejects with
 * `RAFT_SNAPSHOT_FOREIGN`, `RAFT_SNAPSHOT_NEWER`, `RAFT_STORAGE_CORRUPT` or `RAFT_WRONG_MACHINE`,
 * and creates no directory.
 *
 * @example
 * await using cluster = await createCluster({ size: 3 });
 * await cluster.set('answer', 42);
 */
export function createCluster(options?: ClusterOptions): Promise<Cluster>;
export async function createCluster(...args: [options?: ClusterOptions]): Promise<Cluster> {
  const [options = {}] = args;
  const simulated = simulatedStore<Cluster>(options, newCluster);
  if (simulated !== undefined) return simulated;
  if (args.length > 0 && args[0] === undefined) {
    throw undefinedValue('options', "Pass the cluster's options, or {} for a cluster in memory.");
  }
  const given = withoutMemoryName(copyClusterOptions(options));
  rejectSharedOption(given);
  warnInClusterWorker();
  return openWith(given, (own) => openAfterCommands(own, () => Cluster.open(own)));
}

/**
 * Copies the cluster options, plus the options named in `more`, into a plain object. Throws
 * `RAFT_INVALID_OPTION`.
 */
export function copyClusterOptions<T extends ClusterOptions>(given: T, ...more: string[]): T {
  return copyOptions(given, [...Object.keys(clusterOptions), 'shared', ...more]);
}
