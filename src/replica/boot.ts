/**
 * Starts a node: `bootReplica` rebuilds the state machine and the Raft core from the node's
 * storage, and connects them in a `Replica`. Worker threads, the simulator and tests all use this
 * code.
 *
 * Its input has two parts. `ReplicaRecord` is the node's configuration, which survives restarts.
 * `Incarnation` holds the resources and callbacks of one incarnation: one lifetime of the node,
 * from a start until it stops or crashes. A "run" is one lifetime of the whole cluster.
 */

import type { ActorId } from '../actor/space.js';
import type { Member, MemberTable } from '../base/memory/member-table.js';
import { Prng } from '../base/prng.js';
import { decodeConfiguration, encodeConfiguration } from '../protocol/configuration-entry.js';
import { type NodeId, Raft, type RaftMembership, type RaftOptions } from '../raft/index.js';
import { type HistoryLimits, historyLimitsOf } from '../state-machine/keys/history.js';
import type { StoreLimits } from '../state-machine/settings.js';
import { StateMachine, type StateMachineOptions } from '../state-machine/state-machine.js';
import type { Storage } from '../storage/storage.js';
import { type NodeBounds, nodeBounds } from './bounds.js';
import type { Exchange } from './channel.js';
import { checkReplay, leaderSettings, trimEarlierVersions } from './leader-settings.js';
import { Replica } from './replica.js';
import type { ReplicaLimits, ReplicaOptions } from './replica-options.js';
import { completeSnapshot, restoreSnapshot } from './snapshots/snapshot-reader.js';
import type { UsageOptions } from './usage-warning.js';

/**
 * The store limits that a node writes to the log when it leads, and the limits of its own history.
 */
export type StoreOptions = Partial<StoreLimits & HistoryLimits>;

/** The configuration that all incarnations of a node share. Structured-cloneable. */
export interface ReplicaRecord {
  readonly self: Member;
  /**
   * The cluster's initial voters, even if this node joined later. Default: those in the member
   * table, which must then never change.
   */
  readonly founders?: readonly NodeId[];
  readonly seed: number | string;
  readonly raft: Omit<RaftOptions, 'id' | 'configuration' | 'drawElectionTicks'>;
  readonly store: StoreOptions;
  /**
   * The limits that apply until the log contains settings (see `Identity.initialLimits`). Default:
   * the log has settings from its first command on.
   */
  readonly initialLimits?: Partial<StoreLimits> | undefined;
  /** The data format whose rules apply when replaying an older log. See `Identity.replayFormat`. */
  readonly replayFormat?: number | undefined;
  readonly limits: ReplicaLimits;
  /**
   * Internal limits. They must be the same on all nodes of a cluster, and when an input log is
   * played back. Default: `nodeBounds`.
   */
  readonly bounds?: NodeBounds | undefined;
  readonly shortages?: UsageOptions['shortages'];
  /** The length of a tick, the unit of the Raft core's timers, in ms. */
  readonly tickMs: number;
  /** When this incarnation began, on the monotonic clock that all nodes of the run share. */
  readonly startedAtMs: number;
  /** The wall clock minus the monotonic clock at the start of the run. Default 0. */
  readonly calendarOffsetMs?: number;
  /** Identifies this run of the cluster. Client threads of other runs no longer exist. */
  readonly run: string;
  /** True if all nodes run in this process, and no earlier process is still running any of them. */
  readonly isOneProcess?: boolean;
  /**
   * The gateway, the actor that serves clients in other processes. `hasPeers` is true if clients
   * from the previous run may be waiting to resume their watches. Default: no gateway.
   */
  readonly gateway?: { readonly actor: ActorId; readonly hasPeers: boolean };
}

/** The resources and callbacks that belong to one incarnation of a node. */
export interface Incarnation
  extends Pick<
    ReplicaOptions,
    'onLeadership' | 'onDurable' | 'onMembership' | 'onDigest' | 'onSpaceFreed'
  > {
  readonly onWarning?: UsageOptions['onWarning'];
  /**
   * Called for each versioned custom state machine that will replay commands logged without a
   * version.
   */
  readonly onUnversioned?: (slot: string) => void;
  /** Counts the starts of this node, from 1. */
  readonly incarnation: number;
  /**
   * Reads the shared monotonic clock. If given, the incarnation's start time is taken after the
   * state has been restored, and replaces `ReplicaRecord.startedAtMs`.
   */
  readonly nowMs?: () => number;
  readonly members: MemberTable;
  readonly storage: Storage;
  readonly exchange: Exchange;
  /**
   * The actors that are already connected, with their incarnations. Nodes in this list are ignored.
   */
  readonly clients: Iterable<readonly [actor: ActorId, incarnation: number]>;
  /** The custom state machines. Default: none. */
  readonly machines?: StateMachineOptions['machines'];
  /**
   * The shared memory for the store's keys, which other threads read directly. Default: new memory.
   */
  readonly memory?: StateMachineOptions['memory'];
}

export interface BootedReplica {
  readonly raft: Raft;
  readonly machine: StateMachine;
  readonly replica: Replica;
  /** The time from which the replica counts its ticks. */
  readonly startedAtMs: number;
}

/**
 * Restores the state machine and the Raft core from storage, and creates the `Replica` for them.
 */
export function bootReplica(record: ReplicaRecord, resources: Incarnation): BootedReplica {
  const { self, limits, gateway, initialLimits, replayFormat, bounds = nodeBounds } = record;
  const { members, storage, exchange, onLeadership, onDurable } = resources;
  const { machines = new Map(), memory } = resources;
  // A partial snapshot refers to the keys that the previous incarnation left in memory. Complete it
  // first, because the new state machine overwrites that memory.
  completeSnapshot(storage, memory);
  const history = historyLimitsOf(record.store);
  const parts = { memory, machines, history, replayFormat, bounds };
  const machine = new StateMachine(initialLimits, parts);
  if (storage.log.snapshotIndex > 0) restoreSnapshot(storage, machine, bounds.restoreBytes);
  for (const slot of checkReplay(storage.log, machine)) resources.onUnversioned?.(slot);
  if (resources.incarnation === 1) trimEarlierVersions(storage, machines);
  machine.promisedTerm = storage.log.hardState.currentTerm;
  const raft = createCore(record, resources, machine.membership);
  const startedAtMs = resources.nowMs?.() ?? record.startedAtMs;
  const replica = new Replica({
    self,
    members,
    raft,
    storage,
    machine,
    exchange,
    limits,
    bounds,
    settings: leaderSettings(record.store, machines, limits.entryBytesMax),
    gateway: gateway?.actor,
    clock: { ...record, startedAtMs },
    usage: { shortages: record.shortages, onWarning: resources.onWarning },
    onLeadership,
    onDurable,
    onMembership: resources.onMembership,
    onDigest: resources.onDigest,
    onSpaceFreed: resources.onSpaceFreed,
  });
  // Clients may have begun to read before this node restarted or joined, so the node has to ask
  // them which old revisions they still need.
  const isLate = resources.incarnation > 1 || record.founders?.includes(self.id) === false;
  for (const [actor, incarnation] of resources.clients) {
    replica.attachClient(actor, incarnation);
    const isClient = members.withActor(actor) === undefined;
    if (isClient && isLate) replica.watches.requestHolds(actor);
  }
  // Clients in other processes keep waiting even while the gateway is down.
  if (gateway?.hasPeers) replica.watches.requestHolds(gateway.actor);
  return { raft, machine, replica, startedAtMs };
}

function createCore(
  { self, founders, raft, seed, isOneProcess = false }: ReplicaRecord,
  { members, storage, incarnation }: Incarnation,
  membership: RaftMembership | undefined,
): Raft {
  // Seed by incarnation. Otherwise a restarted node would repeat the same election timeouts (§5.2).
  const prng = new Prng(seed).fork(`election ${self.id} ${incarnation}`);
  const { log } = storage;
  const entries = log.headers().map((header) => {
    if (header.kind !== 'configuration') return header;
    return { ...header, configuration: decodeConfiguration(log.payload(header.index)) };
  });
  const baseTerm = log.termAt(log.firstIndex - 1);
  return new Raft({
    ...raft,
    id: self.id,
    configuration: founders ? { voters: founders } : members.configuration,
    encodeConfiguration,
    hardState: log.hardState,
    log: {
      snapshotIndex: log.snapshotIndex,
      snapshotTerm: log.snapshotTerm,
      entries,
      ...(baseTerm === undefined ? {} : { baseTerm }),
      ...(membership && { membership }),
    },
    incarnation,
    // In an earlier process, the node may have promised a leader not to vote for anyone else during
    // its lease. That leader is gone, so the node can vote immediately.
    ...(isOneProcess && incarnation === 1 ? { mayHavePromised: false } : {}),
    drawElectionTicks: (min, max) => prng.int(min, max),
  });
}
