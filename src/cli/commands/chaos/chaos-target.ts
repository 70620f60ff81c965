/**
 * Adapts a live `Cluster` to `FaultTarget`, the interface through which the nemesis (fault
 * injector) of `balsa chaos` injects faults.
 *
 * Most faults map directly to a cluster method. Disk faults need more care, in particular a "lying"
 * disk, which silently corrupts writes. When such a fault is over, the node writes to a healthy
 * disk for a moment and is then restarted, so that it reads its log again and can detect the
 * damage.
 */

import { setTimeout as pass } from 'node:timers/promises';
import { isRaftError, RaftError } from '../../../base/errors.ts';
import type { Cluster } from '../../../cluster/cluster.ts';
import type { FaultTarget } from '../../../lab/faults/nemesis.ts';
import { isStorageFailure } from '../../../replica/node/node-storage.ts';
import type { DiskFaults } from '../../../storage/file-system/faulty.ts';
import type { MembershipChanges } from './chaos-changes.ts';

/** How long to wait for a node to confirm that its disk is repaired. The node may be paused. */
const repairTimeoutMs = 1_000;

/** How long a node writes to a healthy disk after silent corruption, before it is restarted. */
const healthyDiskMs = 300;

/**
 * Restarts those of the given nodes that are down. A node whose directory has lost data stays down.
 */
export async function restartStopped(cluster: Cluster, ids: readonly string[]): Promise<void> {
  const { nodes } = cluster.status();
  const stopped = nodes.filter(({ id, state }) => ids.includes(id) && state === 'down');
  const down = stopped.map(({ id }) => id);
  // Storage failures are expected. The cluster's status reports which nodes stay down, and why.
  await cluster.restart(down).catch((error: unknown) => {
    if (!isStorageFailure(error)) throw error;
  });
}

export function faultTarget(cluster: Cluster, changes: MembershipChanges): FaultTarget {
  /** Filters out nodes that were removed from the cluster while a fault was active. */
  const existing = (ids: readonly string[]): string[] =>
    ids.filter((id) => cluster.nodes.includes(id));
  /**
   * The nodes whose disks are silently corrupting writes. They are exempt from crashes meanwhile,
   * because their last writes could vanish without a trace, which no log can detect.
   */
  const corrupting = new Set<string>();
  const failDisk = (id: string, faults: DiskFaults): Promise<unknown> =>
    cluster.disk(id, faults).catch((error: unknown) => {
      if (!isRaftError(error)) throw error;
    });
  const failDisks = (ids: readonly string[], faults: DiskFaults): void => {
    const { nodes } = cluster.status();
    const running = nodes.filter(({ id, state }) => ids.includes(id) && state === 'running');
    if (running.length === 0)
      throw new RaftError(
        'RAFT_NODE_DOWN',
        'Cannot inject the disk fault: no target node is running.',
      );
    for (const [place, { id }] of running.entries()) {
      if (faults.silentMax !== undefined) corrupting.add(id);
      // Not awaited: a paused node receives the request only later, and a stopping node never does.
      void failDisk(id, { ...faults, seed: (faults.seed ?? 0) + place });
    }
  };
  const repairDisks = async (ids: readonly string[]): Promise<void> => {
    await Promise.all(ids.map((id) => Promise.race([failDisk(id, {}), pass(repairTimeoutMs)])));
    const corrupted = ids.filter((id) => corrupting.delete(id));
    if (corrupted.length > 0) await pass(healthyDiskMs);
    await Promise.all(existing(corrupted).map((id) => cluster.crash(id, { restart: false })));
    await restartStopped(cluster, ids);
  };
  return {
    status: () => cluster.status(),
    partition: (shape, options) => cluster.partition(shape, options),
    link: (options) => cluster.link(options),
    pause: (ids) => cluster.pause(ids),
    resume: (ids) => cluster.resume(existing(ids)),
    crash: (ids, options) =>
      cluster.crash(
        ids.filter((id) => !corrupting.has(id)),
        options,
      ),
    restart: (ids) => restartStopped(cluster, ids),
    change: (fault, ids) => changes.begin(fault, ids),
    transferLeadership: (to) => cluster.transferLeadership(to, { timeoutMs: 1_000 }),
    disk: async (ids, faults) =>
      Object.keys(faults).length === 0 ? repairDisks(ids) : failDisks(ids, faults),
  };
}
