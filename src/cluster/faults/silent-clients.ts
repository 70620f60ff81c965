/**
 * Tracks which clients are cut off from the cluster by injected network faults, and marks them as
 * "silent" in shared memory (`actor/silences.ts`).
 *
 * In-process clients read the nodes' memory directly and never renew their leases, so cutting their
 * links would not affect them on its own. A silent client stops reading shared memory and loses its
 * leases, as it would on a real network.
 */
import type { Space } from '../../actor/space.ts';
import type { LiveNetwork } from '../../network/live/live-network.ts';
import { LinkSet } from '../../network/partition.ts';
import { cutOffClients } from '../../network/reachability.ts';
import type { NodeId } from '../../raft/index.ts';
import type { ClusterMembers } from '../members.ts';

export class SilentClients {
  /** The most recently elected leader. */
  leaderId: NodeId | undefined;
  readonly #space: Space;
  readonly #members: ClusterMembers;
  #isAnySilent = false;

  constructor(space: Space, members: ClusterMembers) {
    this.#space = space;
    this.#members = members;
  }

  /**
   * Recomputes which clients are silent. If that has changed, wakes the affected clients and all
   * nodes. Call this whenever a fault, a client or a node is added or removed.
   */
  update(network: LiveNetwork): void {
    if (!network.hasFaults && !this.#isAnySilent) return;
    const space = this.#space;
    const { clients, table } = this.#members;
    // An incarnation of 0 means that the node or client is not running.
    const running = table.all.filter(({ actor }) => {
      return space.incarnation(actor) > 0 && !space.isPaused(actor);
    });
    const blocked = new LinkSet();
    for (const link of network.router.call('blocked'))
      blocked.add([link.source], [link.destination]);
    const cutOff = cutOffClients(clients.keys(), {
      nodes: table.ids,
      configuration: table.configuration,
      running: running.map(({ id }) => id),
      leaderId: this.leaderId,
      isBlocked: (source, destination) => blocked.has({ source, destination }),
    });
    this.#isAnySilent = cutOff.size > 0;
    const changed = [...clients].filter(([id, actor]) => {
      // Skip a client that has just closed. Its row was cleared, and must stay clear for the next
      // client with that actor id.
      return space.incarnation(actor) > 0 && space.silences.of(actor).setSilent(cutOff.has(id));
    });
    if (changed.length === 0) return;
    for (const [, actor] of changed) space.remind(actor);
    for (const actor of table.actors) space.remind(actor);
  }
}
