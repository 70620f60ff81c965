/**
 * Simulates how the supervisor tells the surviving nodes that their leader has died, so that they
 * can hold an election without waiting for a timeout. The supervisor chooses one successor to
 * campaign. Some nodes get the notification late, as if the application were busy, and some never
 * get it. The supervisor is the component that starts the nodes' threads and notices when one
 * exits.
 */

import type { Prng } from '../../base/prng.ts';
import { failoverCandidate } from '../../replica/failover.ts';
import type { SimNode } from './node.ts';
import type { VirtualTime } from './virtual-time.ts';

/** The part of the simulator's `World` that the notifications use. */
interface NotifiedWorld {
  readonly time: VirtualTime;
  readonly nodes: readonly SimNode[];
  countCoverage(what: string): void;
}

/** Schedules each node's notification that the leader of `endedTerm` has died. */
export function notifyOfLeaderDeath(world: NotifiedWorld, endedTerm: number, prng: Prng): void {
  const living = world.nodes.flatMap(({ booted }) => (booted ? [booted.raft.status()] : []));
  // A real supervisor may have outdated information about the logs, so sometimes pick the
  // successor at random.
  const isKnown = prng.chance(0.8);
  const successor = isKnown ? failoverCandidate(living) : prng.pick(world.nodes).id;
  for (const node of world.nodes) {
    const delayMs = prng.pick([0, 0, 0, 0, 10, 300, 2_000, Number.POSITIVE_INFINITY]);
    if (delayMs === Number.POSITIVE_INFINITY) continue;
    world.time.setTimer(delayMs, () => {
      const campaigns = node.id === successor;
      world.countCoverage(delayMs > 0 ? 'late news of a death' : 'news of a death');
      if (!node.isPaused) node.act(({ raft }) => raft.leaderEnded(endedTerm, { campaigns }));
    });
  }
}
