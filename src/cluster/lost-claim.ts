/** What becomes of a node whose directory may have passed to another process. */
import type { Supervisor } from '../actor/supervisor/supervisor.js';
import type { NodeId } from '../raft/index.js';
import { MemoryView } from '../state-machine/memory/memory.js';
import { forfeitPromise } from '../state-machine/memory/published.js';
import type { ClusterMembers } from './members.js';

interface Owner {
  readonly supervisor: Supervisor;
  readonly members: ClusterMembers;
  fail(nodeId: NodeId, error: unknown): void;
}

/** An idle node does not look at its disk. Its memory answers reads, even after it has ended. */
export function deposeNode(cluster: Owner, nodeId: NodeId, error: unknown): void {
  const node = cluster.members.nodes.find(({ id }) => id === nodeId);
  if (node === undefined) return;
  forfeitPromise(new MemoryView(node.storeMemory));
  const child = cluster.supervisor.children.find(({ id }) => id === nodeId);
  if (child?.state === 'ready') cluster.fail(nodeId, error);
}
