/**
 * Creates the nodes that a membership change adds to a running cluster, and deletes those that it
 * removes. This file handles only their local resources; the caller changes the Raft configuration.
 * The steps in parentheses happen elsewhere:
 *
 *     add:    membership record ─> directory ─> memory, links ─> (start) ─> (the leader adds it)
 *     remove: (the removal commits) ─> thread ─> memory, links ─> membership record, directory
 *
 * The membership record is the on-disk list of nodes. A crash during a change could leave files
 * that belong to no member, so the record lists a new node as _tentative_ before any of its files
 * exist. The next start can then clean up.
 */

import type { NodeId } from '../../raft/index.ts';
import type { ChangeHost } from './host.ts';
import type { NewNode } from './plan.ts';

/**
 * Creates a node without starting it. If this rejects, the node may exist anyway and need
 * `retireNode`.
 */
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
    // A client may have taken the name in the meantime.
    list.checkName(id);
    admitted = host.create(id, leaderId);
  } catch (error) {
    // If this cleanup fails, the next start finishes it, because the stored record marks the node
    // as tentative.
    if (!list.has(id)) await directories?.remove(id, membershipRecord).catch(() => undefined);
    throw error;
  }
  host.emit('node-added', id);
  await admitted;
}

/** Stops a node permanently, updates the membership record, and deletes the node's files. */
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
