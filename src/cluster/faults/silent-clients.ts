/** Keeps the clients silent that the faults of the network cut off (`actor/silences.ts`). */
import type { Space } from '../../actor/space.js';
import type { LiveNetwork } from '../../network/live/live-network.js';
import { LinkSet } from '../../network/partition.js';
import { cutOffClients } from '../../network/reach.js';
import type { NodeId } from '../../raft/index.js';
import type { ClusterMembers } from '../members.js';

export class SilentClients {
  /** The node that was elected last. */
  leaderId: NodeId | undefined;
  readonly #space: Space;
  readonly #members: ClusterMembers;
  #isAnySilent = false;

  constructor(space: Space, members: ClusterMembers) {
    this.#space = space;
    this.#members = members;
  }

  /** Call it when a fault, a client or a node has come or gone. */
  review(network: LiveNetwork): void {
    if (!network.hasFaults && !this.#isAnySilent) return;
    const space = this.#space;
    const { clients, table } = this.#members;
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
      // The row of a client that has just ended is clear, and must stay so for the next one.
      return space.incarnation(actor) > 0 && space.silences.of(actor).setSilent(cutOff.has(id));
    });
    if (changed.length === 0) return;
    for (const [, actor] of changed) space.remind(actor);
    for (const actor of table.actors) space.remind(actor);
  }
}
