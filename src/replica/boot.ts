/**
 * Boot: makes a running replica from what the storage of a node holds. It is the same on a thread,
 * in the simulator and in tests.
 */

import type { ActorId } from '../actor/space.js';
import type { Member, MemberTable } from '../base/memory/member-table.js';
import { Prng } from '../base/prng.js';
import { decodeConfiguration, encodeConfiguration } from '../protocol/configuration-entry.js';
import { type NodeId, Raft, type RaftMembership, type RaftOptions } from '../raft/index.js';
import { type HistoryLimits, historyLimitsOf } from '../state-machine/keys/history.js';
import type { StoreLimits } from '../state-machine/settings.js';
import { StateMachine, type StoreParts } from '../state-machine/state-machine.js';
import type { Storage } from '../storage/storage.js';
import { type NodeBounds, nodeBounds } from './bounds.js';
import type { Exchange } from './channel.js';
import { checkReplay, ownSettings, trimEarlierVersions } from './own-settings.js';
import type { ReplicaLimits, ReplicaOptions } from './parts.js';
import { Replica } from './replica.js';
import { completeSnapshot, restoreSnapshot } from './snapshots/snapshot-reader.js';
import type { UsageOptions } from './usage-warning.js';

/** The limits that a node logs when it leads, and those of its own history. */
export type StoreOptions = Partial<StoreLimits & HistoryLimits>;

/** What stays the same in all incarnations of a node. Structured-cloneable. */
export interface ReplicaRecord {
  readonly self: Member;
  /**
   * The voters that the cluster began with, also for a node that joins later. Default: those in the
   * table of members, which must never change then.
   */
  readonly founders?: readonly NodeId[];
  readonly seed: number | string;
  readonly raft: Omit<RaftOptions, 'id' | 'configuration' | 'drawElectionTicks'>;
  readonly store: StoreOptions;
  /** See `Identity.initialLimits`. Default: the log has settings from its first command on. */
  readonly initialLimits?: Partial<StoreLimits> | undefined;
  /** See `Identity.replayFormat`. */
  readonly replayFormat?: number | undefined;
  readonly limits: ReplicaLimits;
  /** The same for all nodes of a cluster, and for a playback. Default: `nodeBounds`. */
  readonly bounds?: NodeBounds | undefined;
  readonly shortages?: UsageOptions['shortages'];
  /** The unit of the core's timers, in ms. */
  readonly tickMs: number;
  /** When this incarnation began, on the monotonic clock that all nodes of the run share. */
  readonly startedAtMs: number;
  /** The calendar minus that clock when the run began. Default 0. */
  readonly calendarOffsetMs?: number;
  /** Names this run of the cluster. Threads of other runs are gone. */
  readonly run: string;
  /** All nodes live in this process, and no earlier process has them any longer. */
  readonly isOneProcess?: boolean;
  /**
   * `hasPeers`: clients of the last run may be waiting, with their watches. Default: no gateway.
   */
  readonly gateway?: { readonly actor: ActorId; readonly hasPeers: boolean };
}

/** What belongs to one incarnation. */
export interface Incarnation
  extends Pick<
    ReplicaOptions,
    'onLeadership' | 'onDurable' | 'onMembership' | 'onDigest' | 'onSpaceFreed'
  > {
  readonly onWarning?: UsageOptions['onWarning'];
  /** Hears of a machine with a version that will replay commands without one. */
  readonly onUnversioned?: (slot: string) => void;
  /** From 1. */
  readonly incarnation: number;
  /** Reads that clock. If it is given, the incarnation begins when the state has been restored. */
  readonly nowMs?: () => number;
  readonly members: MemberTable;
  readonly storage: Storage;
  readonly exchange: Exchange;
  /** Actors that are connected already, with their incarnations; nodes among them are left out. */
  readonly clients: Iterable<readonly [actor: ActorId, incarnation: number]>;
  /** The custom state machines. Default: none. */
  readonly machines?: StoreParts['machines'];
  /** Where the store keeps its keys, so that other threads can read them. Default: new memory. */
  readonly memory?: StoreParts['memory'];
}

export interface BootedReplica {
  readonly raft: Raft;
  readonly machine: StateMachine;
  readonly replica: Replica;
  /** The ticks of the replica count from here. */
  readonly startedAtMs: number;
}

/** Restores the state machine and the core from storage, and joins them. */
export function bootReplica(record: ReplicaRecord, own: Incarnation): BootedReplica {
  const { self, limits, gateway, initialLimits, replayFormat, bounds = nodeBounds } = record;
  const { members, storage, exchange, onLeadership, onDurable } = own;
  const { machines = new Map(), memory } = own;
  // A new machine writes over the keys that the last one has left.
  completeSnapshot(storage, memory);
  const history = historyLimitsOf(record.store);
  const parts = { memory, machines, history, replayFormat, bounds };
  const machine = new StateMachine(initialLimits, parts);
  if (storage.log.snapshotIndex > 0) restoreSnapshot(storage, machine, bounds.restoreBytes);
  for (const slot of checkReplay(storage.log, machine)) own.onUnversioned?.(slot);
  if (own.incarnation === 1) trimEarlierVersions(storage, machines);
  machine.promisedTerm = storage.log.hardState.currentTerm;
  const raft = createCore(record, own, machine.membership);
  const startedAtMs = own.nowMs?.() ?? record.startedAtMs;
  const replica = new Replica({
    self,
    members,
    raft,
    storage,
    machine,
    exchange,
    limits,
    bounds,
    settings: ownSettings(record.store, machines, limits.entryBytesMax),
    gateway: gateway?.actor,
    clock: { ...record, startedAtMs },
    usage: { shortages: record.shortages, onWarning: own.onWarning },
    onLeadership,
    onDurable,
    onMembership: own.onMembership,
    onDigest: own.onDigest,
    onSpaceFreed: own.onSpaceFreed,
  });
  // Clients may have begun to read before this node restarted or joined.
  const isLate = own.incarnation > 1 || record.founders?.includes(self.id) === false;
  for (const [actor, incarnation] of own.clients) {
    replica.attachClient(actor, incarnation);
    const isClient = members.withActor(actor) === undefined;
    if (isClient && isLate) replica.watches.askForHolds(actor);
  }
  // Its peers wait even while it is down.
  if (gateway?.hasPeers) replica.watches.askForHolds(gateway.actor);
  return { raft, machine, replica, startedAtMs };
}

function createCore(
  { self, founders, raft, seed, isOneProcess = false }: ReplicaRecord,
  { members, storage, incarnation }: Incarnation,
  membership: RaftMembership | undefined,
): Raft {
  // Every incarnation draws anew, or a node that restarts would repeat its timeouts (§5.2).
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
    // Before its first incarnation here the node may have promised a leader something. That one is
    // gone.
    ...(isOneProcess && incarnation === 1 ? { mayHavePromised: false } : {}),
    drawElectionTicks: (min, max) => prng.int(min, max),
  });
}
