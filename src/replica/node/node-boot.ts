/**
 * Boots the `Replica` of a cluster node on a real thread (`node.ts`). The replica is the node's
 * logic, and knows nothing about threads. This file supplies what it needs from the thread runtime
 * (`src/actor/`): links to other nodes and clients, the clock, and callbacks that report its events
 * to the supervisor, which starts and monitors the nodes. The simulator supplies the same things
 * under virtual time (`lab/sim/node.ts`).
 */

import type { ActorContext } from '../../actor/behavior.ts';
import { actorRef } from '../../actor/messages/message.ts';
import { supervisorId } from '../../actor/space.ts';
import type { MemberTable } from '../../base/memory/member-table.ts';
import { bootReplica, type Incarnation } from '../boot.ts';
import type { Exchange } from '../channel.ts';
import { bootWithInputLog, type LoggedReplica } from '../input-log/logged-boot.ts';
import { hostMachines, type Machines } from './node-machines.ts';
import type { ClusterHandlers, NodeNotice } from './node-notices.ts';
import type { NodeRecord } from './node-record.ts';
import type { OpenedStorage } from './node-storage.ts';

/**
 * Boots a replica from an open storage, and records its inputs for playback if `recordTo` is set.
 * `onSpaceFreed` is called when a write has freed space in the store, before the write is
 * acknowledged.
 */
export function bootNode(
  context: ActorContext<NodeRecord>,
  { storage, receipts }: OpenedStorage,
  members: MemberTable,
  machines: Machines,
  onSpaceFreed: () => void,
): LoggedReplica {
  const { data, incarnation, mailbox, space } = context;
  const clients = Array.from(context.peers(), (peer) => [peer, space.incarnation(peer)] as const);
  const exchange: Exchange = {
    channel: (to) => context.link(to),
    hold: (source) => mailbox.hold(source),
    unhold: (source) => mailbox.unhold(source),
  };
  const notifySupervisor = (notice: NodeNotice): void => {
    context.tell(actorRef<ClusterHandlers>(supervisorId), notice);
  };
  const nodeId = data.self.id;
  const own: Incarnation = {
    members,
    incarnation,
    nowMs: () => space.clock.nowMs(),
    storage,
    exchange,
    clients,
    onLeadership: (leadership) => notifySupervisor({ kind: 'leadership', nodeId, ...leadership }),
    onMembership: (membership) =>
      notifySupervisor({ kind: 'membership', term: booted.raft.currentTerm, ...membership }),
    onWarning: (notice) => notifySupervisor(notice),
    onDigest: (report) => notifySupervisor({ kind: 'digest', nodeId, ...report }),
    onUnversioned: (slot) => notifySupervisor({ kind: 'unversioned', slot }),
    onDurable: () => context.wake(),
    onSpaceFreed,
    ...hostMachines(data, machines, receipts),
    memory: data.memory,
  };
  const { recordTo } = data;
  const booted: LoggedReplica = recordTo
    ? bootWithInputLog(data, own, recordTo)
    : bootReplica(data, own);
  return booted;
}
