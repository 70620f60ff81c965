/**
 * Takes a node out of service when this process has lost the ownership claim (lock file) on the
 * node's data directory. Another process may then be running a node on the same files.
 *
 * The node must be stopped from outside, because an idle node never touches its disk and would not
 * notice the loss. Stopping it is not enough, though. Clients read directly from the leader's
 * shared memory for as long as a majority of the nodes shows no later term in theirs, and that
 * memory stays readable after a node has stopped. If the other process elected a new leader, such
 * reads would be stale. The node is therefore also withdrawn from that majority.
 */
import type { Supervisor } from '../actor/supervisor/supervisor.ts';
import type { NodeId } from '../raft/index.ts';
import { MemoryView } from '../state-machine/memory/memory.ts';
import { forfeitPromise } from '../state-machine/memory/published.ts';
import type { ClusterMembers } from './members.ts';

interface Owner {
  readonly supervisor: Supervisor;
  readonly members: ClusterMembers;
  fail(nodeId: NodeId, error: unknown): void;
}

/**
 * Withdraws the node from the majority that validates shared-memory reads. If the node is running,
 * also stops it with `error` as a storage failure.
 */
export function handleLostClaim(cluster: Owner, nodeId: NodeId, error: unknown): void {
  const node = cluster.members.nodes.find(({ id }) => id === nodeId);
  if (node === undefined) return;
  forfeitPromise(new MemoryView(node.storeMemory));
  const child = cluster.supervisor.children.find(({ id }) => id === nodeId);
  if (child?.state === 'ready') cluster.fail(nodeId, error);
}
