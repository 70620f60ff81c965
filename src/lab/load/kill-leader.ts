/**
 * Kills the leader of a cluster under write load and times the failover: how long until a new
 * leader is elected, and until writes are acknowledged again. Used by the failover benchmarks and
 * by the demonstration in `balsa start`.
 */

import { RaftError } from '../../base/errors.ts';
import { systemClock } from '../../base/time/clock.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import type { NodeId } from '../../raft/index.ts';
import type { NodeStatus } from '../../status/status.ts';
import type { SteadyLoad } from './steady-load.ts';

/** The timings of one failover, in ms since the leader's thread was told to terminate. */
export interface FailoverTimes {
  readonly successor: { readonly nodeId: NodeId; readonly term: number; readonly afterMs: number };
  /** The time until the first acknowledgment of a write sent after the leader's thread exited. */
  readonly resumedAfterMs: number;
}

export interface KillLeaderOptions {
  readonly signal: AbortSignal;
  /** Whether the other nodes are notified of the crash (see `CrashOptions`). Default true. */
  readonly announce?: boolean;
  readonly onDown?: (nodeId: NodeId) => void;
  /** Called when the old leader's thread has restarted. */
  readonly onRestarted?: (nodeId: NodeId, afterMs: number) => void;
}

/**
 * Kills the leader's thread. Resolves once there is a new leader, writes succeed again, and the old
 * leader has restarted or been removed.
 */
export async function killLeader(
  cluster: Cluster,
  load: SteadyLoad,
  { signal, announce = true, onDown, onRestarted }: KillLeaderOptions,
): Promise<FailoverTimes> {
  const { nodeId, term: afterTerm } = await leaderOf(cluster, signal);
  const isThisNode = (event: { readonly nodeId: NodeId }): boolean => event.nodeId === nodeId;
  const beganMs = systemClock.nowMs();
  const sinceMs = (): number => systemClock.nowMs() - beganMs;
  const down = cluster.once('node-down', { signal, when: isThisNode });
  const [resumedAtMs, successor] = await Promise.all([
    down.then(() => {
      onDown?.(nodeId);
      return load.nextAcknowledged();
    }),
    cluster.waitForLeader({ signal, afterTerm }).then((leaderId) => ({
      nodeId: leaderId,
      term: statusOf(cluster, leaderId).currentTerm,
      afterMs: sinceMs(),
    })),
    waitForRestart(cluster, nodeId, signal).then((isBack) => {
      if (isBack) onRestarted?.(nodeId, sinceMs());
    }),
    // Omit the default: with `--against`, this may be an older release that rejects the option.
    cluster.crash([nodeId], announce ? {} : { announce }),
  ]);
  return { successor, resumedAfterMs: resumedAtMs - beganMs };
}

/** Resolves to true when the node restarts, or to false if it is removed first. */
async function waitForRestart(cluster: Cluster, id: NodeId, signal: AbortSignal): Promise<boolean> {
  const decided = new AbortController();
  const options = {
    signal: AbortSignal.any([signal, decided.signal]),
    when: ({ nodeId }: { readonly nodeId: NodeId }): boolean => nodeId === id,
  };
  const events = [cluster.once('node-started', options), cluster.once('node-removed', options)];
  const { kind } = await Promise.race(events).finally(() => decided.abort());
  return kind === 'node-started';
}

/** Waits for a leader and returns it with its term. Any successor will have a later term. */
export async function leaderOf(
  cluster: Cluster,
  signal: AbortSignal,
): Promise<{ readonly nodeId: NodeId; readonly term: number }> {
  for (;;) {
    await cluster.waitForLeader({ signal });
    // Read both from one status snapshot. In a second one, the node might already be a follower in
    // its successor's term.
    const { leaderId, nodes } = cluster.status();
    const leader = nodes.find(({ id }) => id === leaderId);
    if (leader !== undefined) return { nodeId: leader.id, term: leader.currentTerm };
  }
}

/**
 * Returns a node's own status. Its term may lag behind the cluster's if another node is
 * campaigning.
 */
export function statusOf(cluster: Cluster, id: NodeId): NodeStatus {
  const status = cluster.status().nodes.find((node) => node.id === id);
  if (status !== undefined) return status;
  throw new RaftError('RAFT_UNKNOWN_NODE', `${id} is not a node of this cluster.`);
}
