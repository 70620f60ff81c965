/** Kills the leader of a cluster that is under load, and times the failover. */

import { RaftError } from '../../base/errors.js';
import { systemClock } from '../../base/time/clock.js';
import type { Cluster } from '../../cluster/cluster.js';
import type { NodeId } from '../../raft/index.js';
import type { NodeStatus } from '../../status/status.js';
import type { SteadyLoad } from './steady-load.js';

/** The end of one leader. Times are in ms since its thread was told to end. */
export interface EndedLeader {
  readonly successor: { readonly nodeId: NodeId; readonly term: number; readonly afterMs: number };
  /** A write that was sent after the leader's thread had ended was acknowledged. */
  readonly resumedAfterMs: number;
}

export interface EndLeaderOptions {
  readonly signal: AbortSignal;
  /** See `CrashOptions`. Default true. */
  readonly announce?: boolean;
  readonly onDown?: (nodeId: NodeId) => void;
  /** The thread of the old leader runs again. */
  readonly onRestarted?: (nodeId: NodeId, afterMs: number) => void;
}

/** Ends the thread of the leader and waits until the cluster is whole and serves again. */
export async function endLeader(
  cluster: Cluster,
  load: SteadyLoad,
  { signal, announce = true, onDown, onRestarted }: EndLeaderOptions,
): Promise<EndedLeader> {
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
    comesBack(cluster, nodeId, signal).then((isBack) => {
      if (isBack) onRestarted?.(nodeId, sinceMs());
    }),
    // `--against` may give a cluster of an older release, which refuses the option.
    cluster.crash([nodeId], announce ? {} : { announce }),
  ]);
  return { successor, resumedAfterMs: resumedAtMs - beganMs };
}

/** Resolves when the node starts again, or to false when somebody removes it first. */
async function comesBack(cluster: Cluster, id: NodeId, signal: AbortSignal): Promise<boolean> {
  const decided = new AbortController();
  const options = {
    signal: AbortSignal.any([signal, decided.signal]),
    when: ({ nodeId }: { readonly nodeId: NodeId }): boolean => nodeId === id,
  };
  const events = [cluster.once('node-started', options), cluster.once('node-removed', options)];
  const { kind } = await Promise.race(events).finally(() => decided.abort());
  return kind === 'node-started';
}

/** The leader with the term that it leads; whoever leads after it does so in a later one. */
export async function leaderOf(
  cluster: Cluster,
  signal: AbortSignal,
): Promise<{ readonly nodeId: NodeId; readonly term: number }> {
  for (;;) {
    await cluster.waitForLeader({ signal });
    // One look gives both: in the next one it may follow already, in the term of its successor.
    const { leaderId, nodes } = cluster.status();
    const leader = nodes.find(({ id }) => id === leaderId);
    if (leader !== undefined) return { nodeId: leader.id, term: leader.currentTerm };
  }
}

/** What a node says. Its term may be older than that of the cluster: somebody else may campaign. */
export function statusOf(cluster: Cluster, id: NodeId): NodeStatus {
  const status = cluster.status().nodes.find((node) => node.id === id);
  if (status !== undefined) return status;
  throw new RaftError('RAFT_UNKNOWN_NODE', `${id} is no node of this cluster`);
}
