/**
 * The simulator's convergence check, used after all faults have ended. A cluster has converged when
 * it has one leader, all nodes have the same log and state, and no request is pending. If it has
 * not converged, the check says why.
 */
import { isMember } from '../../../raft/configuration.js';
import type { SimClient } from '../client.js';
import type { SimNode } from '../node.js';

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
  if (leader === undefined || led === undefined) return 'nobody leads';
  if (led.machine.isBusy) return `${leader.id} applies an entry`;
  if (led.raft.configuration.outgoing) return `${leader.id} is in a joint phase`;
  const digest = led.machine.digest();
  for (const node of nodes) {
    if (!isMember(led.raft.configuration, node.id)) return `${node.id} runs, and is no member`;
    // The node's storage has lost data, so the node stays down until somebody repairs it.
    if (node.isRefused) continue;
    const booted = node.booted;
    if (booted === undefined) return `${node.id} is down`;
    const { raft, replica, machine } = booted;
    const { id } = node;
    if (node.isStalled) return `${id} waits for its disk`;
    if (raft.leaderId !== leader.id) return `${id} follows ${raft.leaderId ?? 'nobody'}`;
    if (raft.currentTerm !== led.raft.currentTerm) return `${id} is in term ${raft.currentTerm}`;
    const last = led.raft.lastLogIndex;
    if (raft.lastLogIndex !== last) return `${id} has ${raft.lastLogIndex} of ${last} entries`;
    if (raft.commitIndex !== last) return `${id} has committed ${raft.commitIndex} of ${last}`;
    if (replica.lastApplied !== last) return `${id} has applied ${replica.lastApplied} of ${last}`;
    if (machine.isBusy) return `${id} applies an entry`;
    if (machine.digest() !== digest) return `${id} has another state`;
    const { pending } = replica.gauges;
    if (pending > 0) return `${pending} requests wait at ${id}`;
  }
  for (const [id, progress] of Object.entries(led.raft.status().progress ?? {})) {
    const { inflightEntries } = progress;
    const isHere = nodes.some((node) => node.id === id && !node.isRefused);
    if (isHere && inflightEntries > 0) return `${inflightEntries} entries are under way to ${id}`;
  }
  for (const { store } of clients) {
    const { pendingCalls } = store.counters;
    if (pendingCalls > 0) return `${pendingCalls} calls are pending`;
  }
  return undefined;
}
