/**
 * Makes the nodes that join a running cluster, and ends those that leave. It knows nothing of Raft.
 *
 *     roster on disk ─> directory ─> row, memory, links ─> thread ─> (the leader adds it)
 *     (the removal is committed) ─> thread ─> row, memory, links ─> roster on disk, directory
 */

import type { NodeId } from '../../raft/index.js';
import { systemClock } from '../../time/clock.js';
import type { Assembly } from '../assembly.js';
import type { MemberNode } from '../members.js';
import type { NewNode } from './plan.js';

/**
 * Resolves when the node exists, and is down. In a partition, it is on the side of `leaderId`. If
 * this rejects, `retireNode` may still be needed.
 */
export async function createNode(
  assembly: Assembly,
  { id, dataDir }: NewNode,
  leaderId: NodeId,
): Promise<void> {
  const { members, supervisor, data, gateway } = assembly;
  const { roster } = members;
  const [nodes, tentative] = [roster.nodes.concat(id), roster.tentative.concat(id)];
  let node: MemberNode;
  try {
    await data?.add(id, dataDir, { ...roster, nodes, tentative });
    assembly.assertOpen();
    node = members.add(id, supervisor);
  } catch (error) {
    // The next start removes what is left, because the roster on disk calls it tentative.
    await data?.remove(id, roster).catch(() => undefined);
    throw error;
  }
  const admitted = gateway?.addNode(node);
  supervisor.prepare(assembly.specOf(node));
  // A peer that is paused or busy opens its link later. Frames wait for it.
  for (const peer of [...members.table.actors, ...members.clients.values()]) {
    if (peer !== node.actor) void supervisor.connect(node.actor, peer);
  }
  assembly.networkFaults.addNode(id, leaderId);
  assembly.emit({ kind: 'node-added', nodeId: id, at: systemClock.nowMs() });
  await admitted;
}

/** `mayHaveVoted`: a leader may have counted it as a voter, so its name must never come back. */
export async function retireNode(
  assembly: Assembly,
  id: NodeId,
  { mayHaveVoted }: { readonly mayHaveVoted: boolean },
): Promise<void> {
  const { members, supervisor } = assembly;
  const node = members.node(id);
  members.leaving.add(id);
  // The program may start it again while it ends.
  do await supervisor.crash(id, { restart: false });
  while (supervisor.child(id).state !== 'down');
  assembly.forgetFailures(id);
  members.remove(id, { mayHaveVoted });
  assembly.networkFaults.removeNode(id);
  const forgotten = assembly.gateway?.removeNode(node);
  supervisor.remove(id);
  try {
    await forgotten;
    await assembly.data?.remove(id, members.roster);
  } finally {
    assembly.emit({ kind: 'node-removed', nodeId: id, at: systemClock.nowMs() });
  }
}
