/**
 * Reports leader elections as cluster events, and triggers a fast failover. This code runs
 * alongside the _supervisor_, which starts the nodes' threads and monitors them.
 *
 * Nodes notify the supervisor of their role changes, which `Elections` turns into cluster events.
 * Because all nodes run in one process, the supervisor also knows for certain when the leader's
 * thread has exited. It then notifies the other nodes and makes one of them campaign immediately,
 * instead of waiting for an election timeout. The first election after a cluster is reopened is
 * triggered in the same way.
 */
import type { Supervisor } from '../actor/supervisor/supervisor.ts';
import { systemClock } from '../base/time/clock.ts';
import { isVoter } from '../raft/configuration.ts';
import type { NodeId } from '../raft/index.ts';
import { failoverCandidate } from '../replica/failover.ts';
import type { LeadershipNotice } from '../replica/node/node-notices.ts';
import type { ClusterEvent } from '../status/event.ts';
import type { ClusterMembers } from './members.ts';
import type { NodeFailures } from './node-failures.ts';

/** The parts of `Assembly` that `Elections` uses. */
interface ElectionParts {
  readonly supervisor: Supervisor;
  readonly members: ClusterMembers;
  readonly failures: Pick<NodeFailures, 'has'>;
  readonly counts: { elections: number };
  readonly closing: AbortSignal;
  emit(event: ClusterEvent): void;
}

export class Elections {
  /** Whether `triggerElection` has triggered an election since the cluster started. */
  wasTriggered = false;
  readonly #assembly: ElectionParts;
  /**
   * The nodes that last reported themselves as leader. There can be several, in different terms.
   */
  readonly #leading = new Set<NodeId>();
  /** The nodes that are being killed with `announce: false`, which suppresses the fast failover. */
  readonly #unannounced = new Set<NodeId>();
  /**
   * The latest term whose leader was killed with `announce: false`. That node's gauges (its status
   * in shared memory) still show it as leader until it has restarted, so without this field a
   * failed restart would trigger the failover after all.
   */
  #unannouncedTerm = 0;

  constructor(assembly: ElectionParts) {
    this.#assembly = assembly;
  }

  /** Handles a node's report of a role change, and emits the matching events. */
  handleRoleChange({ nodeId, role, currentTerm: term }: LeadershipNotice): void {
    const assembly = this.#assembly;
    const at = systemClock.nowMs();
    const wasLeader = this.#leading.has(nodeId);
    if (role === 'leader') {
      if (wasLeader) return;
      this.#leading.add(nodeId);
      assembly.counts.elections += 1;
      assembly.emit({ kind: 'leader-elected', nodeId, term, at });
      return;
    }
    this.#leading.delete(nodeId);
    if (wasLeader) assembly.emit({ kind: 'leader-stepped-down', nodeId, term, at });
    if (role === 'candidate') assembly.emit({ kind: 'campaign-started', nodeId, term, at });
  }

  /**
   * Suppresses the fast failover for the exit of this node's current thread. Does nothing if the
   * node is down, which its incarnation (start number) of 0 indicates.
   */
  suppressFailover(nodeId: NodeId): void {
    if (this.#assembly.supervisor.child(nodeId).incarnation > 0) this.#unannounced.add(nodeId);
  }

  /** Handles the exit of a node's thread, and triggers an election if the node was the leader. */
  handleNodeExit(nodeId: NodeId): void {
    const { members, closing } = this.#assembly;
    this.#leading.delete(nodeId);
    const { role, currentTerm } = members.node(nodeId).gauges();
    const isUnannounced = this.#unannounced.delete(nodeId);
    if (role !== 'leader' || closing.aborted || currentTerm <= this.#unannouncedTerm) return;
    if (isUnannounced) this.#unannouncedTerm = currentTerm;
    else this.triggerElection(currentTerm);
  }

  /**
   * Triggers an election, given that the leader of `endedTerm` is certainly no longer running.
   *
   * The voter with the most up-to-date log (§5.4.1) campaigns immediately, without waiting for an
   * election timeout. All the usual voting rules apply, and the election timers keep running, so
   * another campaign follows if this one fails.
   */
  triggerElection(endedTerm: number): void {
    const { supervisor, members, failures } = this.#assembly;
    const isFirst = !this.wasTriggered;
    this.wasTriggered = true;
    const running = members.nodes.filter(({ id, actor }) => {
      const isReady = supervisor.child(id).state === 'ready' && !failures.has(id);
      return isReady && !supervisor.space.isPaused(actor);
    });
    const voters = running.filter(({ id }) => isVoter(members.table.configuration, id));
    const successor = failoverCandidate(voters.map(({ id, gauges }) => ({ id, ...gauges() })));
    // Only at startup can a majority of the nodes be running on stale copies of their directories.
    // The highest known commit index keeps those nodes from electing one of themselves later.
    const committed = isFirst ? Math.max(0, ...voters.map((one) => one.gauges().commitIndex)) : 0;
    for (const { id } of running) {
      const args = [endedTerm, id === successor, committed];
      // Errors are ignored: a node that dies or does not respond does not need the notification.
      void supervisor
        .child(id)
        .call('leaderEnded', args)
        .catch(() => undefined);
    }
  }
}
