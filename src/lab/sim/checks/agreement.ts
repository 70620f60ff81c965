/**
 * The simulator's convergence check, used after all faults have ended. A cluster has converged when
 * it has one leader, all nodes have the same log and state, and no request is pending. If it has
 * not converged, the check says why.
 */
import { counted } from '../../../base/format/figures.ts';
import { isMember } from '../../../raft/configuration.ts';
import type { SimClient } from '../client.ts';
import type { SimNode } from '../node.ts';

/** Returns the leader with the highest term among `nodes`, or `undefined` if none is a leader. */
export function leaderOf(nodes: readonly SimNode[]): SimNode | undefined {
  let found: SimNode | undefined;
  for (const node of nodes) {
    const raft = node.booted?.raft;
    if (raft?.role !== 'leader') continue;
    if (raft.currentTerm > (found?.booted?.raft.currentTerm ?? -1)) found = node;
  }
  return found;
}

/**
 * Returns the first reason why the cluster has not converged, or `undefined` if it has. A node's
 * `booted` holds its running components, and is `undefined` while the node is down.
 */
export function convergenceProblem(
  nodes: readonly SimNode[],
  clients: readonly SimClient[],
): string | undefined {
  const leader = leaderOf(nodes);
  const led = leader?.booted;
  if (leader === undefined || led === undefined) return 'there is no leader';
  if (led.machine.isBusy) return `${leader.id} is still applying an entry`;
  if (led.raft.configuration.outgoing) return `${leader.id} is still in a joint configuration`;
  const digest = led.machine.digest();
  for (const node of nodes) {
    if (!isMember(led.raft.configuration, node.id))
      return `${node.id} is running but is not a member`;
    // The node's storage has lost data, so the node stays down until somebody repairs it.
    if (node.isRefused) continue;
    const booted = node.booted;
    if (booted === undefined) return `${node.id} is down`;
    const { raft, replica, machine } = booted;
    const { id } = node;
    if (node.isStalled) return `${id} is still waiting for its disk`;
    if (raft.leaderId !== leader.id)
      return `${id} follows ${raft.leaderId ?? 'no leader'} instead of ${leader.id}`;
    if (raft.currentTerm !== led.raft.currentTerm)
      return `${id} is in term ${raft.currentTerm}, not in the leader's term`;
    const last = led.raft.lastLogIndex;
    if (raft.lastLogIndex !== last)
      return `the log of ${id} ends at index ${raft.lastLogIndex} instead of ${last}`;
    if (raft.commitIndex !== last)
      return `${id} has committed ${raft.commitIndex} of ${last} entries`;
    if (replica.lastApplied !== last)
      return `${id} has applied ${replica.lastApplied} of ${last} entries`;
    if (machine.isBusy) return `${id} is still applying an entry`;
    if (machine.digest() !== digest) return `the state of ${id} differs from the leader's`;
    const { pending } = replica.gauges;
    if (pending > 0) return `${id} still has ${counted(pending, 'pending request')}`;
  }
  for (const [id, progress] of Object.entries(led.raft.status().progress ?? {})) {
    const { inflightEntries } = progress;
    const isHere = nodes.some((node) => node.id === id && !node.isRefused);
    if (isHere && inflightEntries > 0)
      return `entries are still in flight to ${id} (${inflightEntries})`;
  }
  for (const { store } of clients) {
    const { pendingCalls } = store.counters;
    if (pendingCalls > 0) return `a client still has ${counted(pendingCalls, 'pending call')}`;
  }
  return undefined;
}
