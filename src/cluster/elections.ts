/** What the supervisor has to do with elections: it reports them, and calls one after a death. */
import type { Supervisor } from '../actor/supervisor/supervisor.js';
import { systemClock } from '../base/time/clock.js';
import { isVoter } from '../raft/configuration.js';
import type { NodeId } from '../raft/index.js';
import { failoverCandidate } from '../replica/failover.js';
import type { LeadershipNotice } from '../replica/node/node.js';
import type { ClusterEvent } from '../status/event.js';
import type { ClusterMembers } from './members.js';

/** The parts of `Assembly` that are needed here. */
interface ElectionParts {
  readonly supervisor: Supervisor;
  readonly members: ClusterMembers;
  readonly failures: ReadonlyMap<NodeId, unknown>;
  readonly counts: { elections: number };
  readonly closing: AbortSignal;
  emit(event: ClusterEvent): void;
}

export class Elections {
  wasCalled = false;
  readonly #assembly: ElectionParts;
  /** The nodes that have said that they lead, each in its own term. */
  readonly #leading = new Set<NodeId>();
  /** The nodes that are being killed with `announce: false`. */
  readonly #unannounced = new Set<NodeId>();
  /**
   * The last term whose leader died that way. Its gauges say that it leads until it has started
   * again, so a failed start would give the death away.
   */
  #unannouncedTerm = 0;

  constructor(assembly: ElectionParts) {
    this.#assembly = assembly;
  }

  hear({ nodeId, role, currentTerm: term }: LeadershipNotice): void {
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

  /** No election is called when the present thread of this node ends. */
  withholdDeath(nodeId: NodeId): void {
    if (this.#assembly.supervisor.child(nodeId).incarnation > 0) this.#unannounced.add(nodeId);
  }

  /** The thread of a node has ended. */
  nodeEnded(nodeId: NodeId): void {
    const { members, closing } = this.#assembly;
    this.#leading.delete(nodeId);
    const { role, currentTerm } = members.node(nodeId).gauges();
    const isUnannounced = this.#unannounced.delete(nodeId);
    if (role !== 'leader' || closing.aborted || currentTerm <= this.#unannouncedTerm) return;
    if (isUnannounced) this.#unannouncedTerm = currentTerm;
    else this.call(currentTerm);
  }

  /**
   * The leader of this term has certainly ended: its thread no longer runs. So the voter whose log
   * is most up to date (§5.4.1) campaigns at once, without waiting for an election timeout. All
   * rules for votes hold, and the timeouts keep running: if this campaign fails, another one
   * follows.
   */
  call(endedTerm: number): void {
    const { supervisor, members, failures } = this.#assembly;
    const isFirst = !this.wasCalled;
    this.wasCalled = true;
    const living = members.nodes.filter(({ id, actor }) => {
      const isReady = supervisor.child(id).state === 'ready' && !failures.has(id);
      return isReady && !supervisor.space.isPaused(actor);
    });
    const voters = living.filter(({ id }) => isVoter(members.table.configuration, id));
    const successor = failoverCandidate(voters.map(({ id, gauges }) => ({ id, ...gauges() })));
    // Only at a start can a majority be old copies, which must not elect one of themselves later.
    const committed = isFirst ? Math.max(0, ...voters.map((one) => one.gauges().commitIndex)) : 0;
    for (const { id } of living) {
      const news = [endedTerm, id === successor, committed];
      // A node that dies or does not answer does not need the news.
      void supervisor
        .child(id)
        .call('leaderEnded', news)
        .catch(() => undefined);
    }
  }
}
