/**
 * Creates the components of a `Replica` (one node of the cluster) and connects them to each other.
 * The replica calls them from its loop (`replica.ts`). The main ones are:
 *
 * - Writes: on the leader, `Admission` checks for space, `Proposer` packs client batches into log
 *   entries, and `Proposals` tracks who is waiting for them. On other nodes, `Forwards` relays the
 *   batches to the leader. `Applier` applies committed entries.
 * - Reads: `Reads` serves ReadIndex, lease and stale reads when `ReadGate` allows them. `Watches`
 *   streams changes to clients.
 * - Output: `PeerSender` sends Raft messages, and `Responses` sends responses to clients.
 * - Housekeeping: `LeaseExpiry` expires leases and TTLs, `Checkpoint` saves snapshots, `LogSpace`
 *   trims the log, `UsageMonitor` tracks free space, and `Pace` throttles background work.
 */

import type { ActorId } from '../actor/space.ts';
import { Admission } from './admission.ts';
import { Applier } from './applier.ts';
import { DuplicateFilter } from './duplicate-filter.ts';
import { Forwards } from './forwards.ts';
import { KnownLeader } from './known-leader.ts';
import { LeaderHints } from './leader-hint.ts';
import { LeaseExpiry } from './leases/lease-expiry.ts';
import { LockNotifier } from './leases/lock-notifier.ts';
import { PeerOwners } from './leases/peer-owners.ts';
import { LeaderChanges } from './membership/leader-changes.ts';
import { NodeClock } from './node-clock.ts';
import { PeerSender } from './peer-sender.ts';
import { PendingNotices } from './pending-notices.ts';
import { Proposals } from './proposals.ts';
import { Proposer } from './proposer.ts';
import { ReadGate } from './read-gate.ts';
import { Reads } from './reads.ts';
import type { ReplicaOptions } from './replica-options.ts';
import { Responses } from './responses.ts';
import { Checkpoint } from './snapshots/checkpoint.ts';
import { IdleEntries } from './snapshots/idle-entries.ts';
import { LogSpace } from './snapshots/log-space.ts';
import { Pace } from './snapshots/pace.ts';
import { StorageMaintenance } from './storage-maintenance.ts';
import { UsageMonitor } from './usage-monitor.ts';
import { Watches } from './watches/watches.ts';
import { WriteHold } from './write-hold.ts';

export interface ReplicaComponents {
  readonly leader: KnownLeader;
  readonly proposals: Proposals;
  readonly duplicateFilter: DuplicateFilter;
  readonly responses: Responses;
  readonly hints: LeaderHints;
  readonly forwards: Forwards;
  readonly clock: NodeClock;
  readonly reads: Reads;
  readonly watches: Watches;
  readonly space: LogSpace;
  readonly pace: Pace;
  readonly checkpoint: Checkpoint;
  readonly changes: LeaderChanges;
  readonly usage: UsageMonitor;
  readonly storageMaintenance: StorageMaintenance;
  readonly notices: PendingNotices;
  readonly applier: Applier;
  /** Present only if the cluster has a gateway for clients in other processes. */
  readonly peers: PeerOwners | undefined;
  readonly leases: LeaseExpiry;
  readonly proposer: Proposer;
  /** Present only if the storage's syncs can block the thread. */
  readonly writeHold: WriteHold | undefined;
  readonly idleEntries: IdleEntries;
  readonly gate: ReadGate;
  readonly lockNotifier: LockNotifier;
  readonly sender: PeerSender;
}

/**
 * Creates the components of one replica. `processReady` must store and send the Raft core's pending
 * output. It is not called before this function returns.
 */
export function createComponents(
  options: ReplicaOptions,
  processReady: () => void,
): ReplicaComponents {
  const { members, raft, exchange, limits, bounds, machine, gateway } = options;
  const leader = new KnownLeader(options);

  // Client requests and their responses.
  const proposals = new Proposals(limits.entryBytesMax, bounds.entryBytesWanted);
  const duplicateFilter = new DuplicateFilter(bounds.windowIds);
  const isClient = (actor: ActorId): boolean => members.withActor(actor) === undefined;
  const responses = new Responses(exchange, isClient, () => leader.actor, bounds);
  const hints = new LeaderHints(responses, () => {
    return { leader: leader.actor, term: raft.currentTerm, ticks: raft.ticks };
  });
  const forwards = new Forwards({ exchange, responses, forwardsMax: limits.forwardsMax });
  const clock = new NodeClock(options.clock, raft);
  const reads = new Reads(options, responses, clock);
  const watches = new Watches(options, responses);

  // Snapshots, membership and free space.
  const space = new LogSpace(options);
  const pace = new Pace(options.clock.tickMs, bounds);
  const checkpoint = new Checkpoint({ ...options, space, pace });
  const changes = new LeaderChanges(options, space);
  const usage = new UsageMonitor(options, checkpoint);
  const storageMaintenance = new StorageMaintenance(options, usage);

  // Proposing and applying entries.
  const parts = { ...options, proposals, responses };
  const notices = new PendingNotices(parts);
  // A client that has freed space must see that in the gauges as soon as its call resolves.
  const beforeResponse = (): void => {
    if (usage.measureIfShrunk()) options.onSpaceFreed?.();
  };
  const applier = new Applier({ ...parts, checkpoint, pace, beforeResponse });
  const peers = gateway === undefined ? undefined : new PeerOwners(responses, gateway, bounds);
  const leases = new LeaseExpiry({ ...options.clock, clock, machine, peers, bounds });
  const admission = new Admission(options, usage, space);
  const proposer = new Proposer({ ...parts, space, expiry: leases, admission, processReady });
  const onReadable = (): void => changes.publish();
  const gate = new ReadGate({ ...options, expiry: leases, proposer, onReadable });

  // Lock notifications.
  const lockNotifier = new LockNotifier(responses, options.clock.run, gateway, bounds);
  machine.onLockUpdate = (request, state) => {
    if (leader.isSelf) lockNotifier.add(request, state);
  };

  return {
    leader,
    proposals,
    duplicateFilter,
    responses,
    hints,
    forwards,
    clock,
    reads,
    watches,
    space,
    pace,
    checkpoint,
    changes,
    usage,
    storageMaintenance,
    notices,
    applier,
    peers,
    leases,
    proposer,
    writeHold: options.storage.blockedMs === undefined ? undefined : new WriteHold(parts),
    idleEntries: new IdleEntries({ raft, applier, checkpoint, proposer }),
    gate,
    lockNotifier,
    sender: new PeerSender(options, pace),
  };
}
