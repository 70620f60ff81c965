/**
 * Starts a node: `bootReplica` rebuilds the state machine and the Raft core from the node's
 * storage, and connects them in a `Replica`. Worker threads, the simulator and tests all use this
 * code.
 *
 * Its input has two parts. `ReplicaRecord` is the node's configuration, as plain data.
 * `Incarnation` holds the resources and callbacks of one incarnation: one lifetime of the node,
 * from a start until it stops or crashes. A "run" is one lifetime of the whole cluster.
 *
 * The configuration has five kinds of limits:
 *
 * - `StoreLimits`, in `store`, are replicated rules such as the maximum number of keys. The leader
 *   writes its own to the log, and every node follows the logged ones.
 * - `initialLimits` are the `StoreLimits` for the entries before the first logged ones.
 * - `HistoryLimits`, also in `store`, say how many bytes of recent changes this node keeps.
 * - `limits` are this node's sizes and timeouts that follow from the cluster's options.
 * - `bounds` are internal batch sizes and work limits, which no user option changes.
 */

import type { ActorId } from '../actor/space.ts';
import type { Member, MemberTable } from '../base/memory/member-table.ts';
import { Prng } from '../base/prng.ts';
import { decodeConfiguration, encodeConfiguration } from '../protocol/configuration-entry.ts';
import { type NodeId, Raft, type RaftMembership, type RaftOptions } from '../raft/index.ts';
import { type HistoryLimits, historyLimitsOf } from '../state-machine/keys/history.ts';
import { type ReceiptStore, Receipts } from '../state-machine/receipts.ts';
import type { StoreLimits } from '../state-machine/settings.ts';
import { StateMachine, type StateMachineOptions } from '../state-machine/state-machine.ts';
import type { Storage } from '../storage/storage.ts';
import { type NodeBounds, nodeBounds } from './bounds.ts';
import type { Exchange } from './channel.ts';
import {
  checkReplay,
  leaderSettings,
  loggedSettings,
  trimEarlierVersions,
} from './leader-settings.ts';
import { Replica } from './replica.ts';
import type { ReplicaLimits, ReplicaOptions } from './replica-options.ts';
import { completeSnapshot, restoreSnapshot } from './snapshots/snapshot-reader.ts';
import type { UsageOptions } from './usage-warning.ts';

/**
 * The store limits that a node writes to the log when it leads, and the limits of its own history.
 */
export type StoreOptions = Partial<StoreLimits & HistoryLimits>;

/**
 * The configuration of a node. Structured-cloneable. The caller supplies it at every start, with a
 * new `startedAtMs`.
 */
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
  /**
   * The version of the stored data format, if this log was begun by an earlier release whose rules
   * must be used to replay it. See `Identity.replayFormat`.
   */
  readonly replayFormat?: number | undefined;
  readonly limits: ReplicaLimits;
  /**
   * Internal limits. They must be the same on all nodes of a cluster, and when an input log is
   * played back. Default: `nodeBounds`.
   */
  readonly bounds?: NodeBounds | undefined;
  /** The shared memory in which each node reports that it is out of disk space or memory. */
  readonly shortages?: UsageOptions['shortages'];
  /** The length of a tick, the unit of the Raft core's timers, in ms. */
  readonly tickMs: number;
  /**
   * When this incarnation began, on the clock that drives the replica. Ignored if
   * `Incarnation.nowMs` is given.
   */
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
   * Called for each versioned custom state machine that will replay commands which an earlier
   * release logged without a version, and has no receipts to check them against. `slot` is the key
   * under which the application registered that state machine.
   */
  readonly onUnversioned?: (slot: string) => void;
  /** Counts the starts of this node within the run, from 1. */
  readonly incarnation: number;
  /**
   * Reads the shared monotonic clock. If given, the incarnation's start time is taken after the
   * state has been restored, and replaces `ReplicaRecord.startedAtMs`.
   */
  readonly nowMs?: () => number;
  readonly members: MemberTable;
  readonly storage: Storage;
  /** The links on which the node sends to clients and to other nodes. */
  readonly exchange: Exchange;
  /**
   * The actors that are already connected, with their incarnations. Nodes in this list are ignored.
   */
  readonly clients: Iterable<readonly [actor: ActorId, incarnation: number]>;
  /** The custom state machines. Default: none. */
  readonly machines?: StateMachineOptions['machines'];
  /** The receipts of the custom state machines. Default: none are stored or checked. */
  readonly receipts?: ReceiptStore | undefined;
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
  const receipts = receiptsOf(record, resources);
  const history = historyLimitsOf(record.store);
  const parts = { memory, machines, receipts, history, replayFormat, bounds };
  const machine = new StateMachine(initialLimits, parts);
  if (storage.log.snapshotIndex > 0) restoreSnapshot(storage, machine, bounds.restoreBytes);
  for (const slot of checkReplay(storage.log, machine)) {
    if (!receipts?.has(slot)) resources.onUnversioned?.(slot);
  }
  if (resources.incarnation === 1) trimEarlierVersions(storage, machines);
  // Publish the newest term in which this node may have voted. Clients that read a leader's memory
  // directly use it to detect that the leader may have been deposed.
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
    receipts,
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

function receiptsOf({ run }: ReplicaRecord, resources: Incarnation): Receipts | undefined {
  const { receipts, machines = new Map(), storage } = resources;
  const { log } = storage;
  return (
    receipts &&
    new Receipts(receipts, machines, {
      run,
      snapshotIndex: log.snapshotIndex,
      lastIndex: log.lastIndex,
      currentTerm: log.hardState.currentTerm,
      termAt: (index) => log.termAt(index),
      logged: loggedSettings(log),
    })
  );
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
    // A restarted node normally refuses to vote for a while, because a leader's read lease (its
    // right to serve reads without contacting a majority) may still rely on it. Here, any such
    // leader exited with the earlier process, so the node can vote immediately.
    ...(isOneProcess && incarnation === 1 ? { mayHavePromised: false } : {}),
    drawElectionTicks: (min, max) => prng.int(min, max),
  });
}
