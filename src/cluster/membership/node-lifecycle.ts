/**
 * Makes the nodes that join a running cluster, and ends those that leave. It knows nothing of Raft.
 *
 *     roster on disk ─> directory ─> row, memory, links ─> thread ─> (the leader adds it)
 *     (the removal is committed) ─> thread ─> row, memory, links ─> roster on disk, directory
 */

import type { NodeId } from '../../raft/index.js';
import type { ChangeHost } from './host.js';
import type { NewNode } from './plan.js';

/** Resolves when the node exists, and is down. If this rejects, `retireNode` may still be needed. */
export async function createNode(
  host: ChangeHost,
  { id, dataDir }: NewNode,
  leaderId: NodeId,
): Promise<void> {
  const { list, directories } = host;
  const { membershipRecord } = list;
  const [nodes, tentative] = [
    membershipRecord.nodes.concat(id),
    membershipRecord.tentative.concat(id),
  ];
  let admitted: Promise<void>;
  try {
    await directories?.add(id, dataDir, { ...membershipRecord, nodes, tentative });
    host.closing.throwIfAborted();
    // A client may have taken the name meanwhile.
    list.checkName(id);
    admitted = host.create(id, leaderId);
  } catch (error) {
    // The next start removes what is left, because the roster on disk calls it tentative.
    if (!list.has(id)) await directories?.remove(id, membershipRecord).catch(() => undefined);
    throw error;
  }
  host.emit('node-added', id);
  await admitted;
}

export async function retireNode(
  host: ChangeHost,
  id: NodeId,
  options: { readonly mayHaveVoted: boolean },
): Promise<void> {
  try {
    await host.end(id, options);
    await host.directories?.remove(id, host.list.membershipRecord);
  } finally {
    if (!host.list.has(id)) host.emit('node-removed', id);
  }
}
