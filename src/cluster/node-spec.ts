/**
 * Builds the specification for a node's thread. The supervisor, which manages the cluster's
 * threads, uses it to start the node and to restart it after a crash.
 *
 * `specOf` translates the cluster's options into the node's startup data (`NodeRecord`): its shared
 * memory, its storage (memory or files), its Raft options and its limits. The storage part is
 * computed again for every start.
 */

import { statSync } from 'node:fs';
import type { Host } from '../actor/host.ts';
import type { ChildSpec } from '../actor/supervisor/child-spec.ts';
import type { Inheritance } from '../actor/supervisor/preloads.ts';
import { packError } from '../base/errors.ts';
import type { Filled } from '../base/options/options.ts';
import { wallClockMs } from '../base/time/clock.ts';
import { isAbsentMachine } from '../replica/node/absent-machine.ts';
import type { NodeRecord } from '../replica/node/node-record.ts';
import type { NodeStorage } from '../replica/node/node-storage.ts';
import { type ReceiptPlaces, readSettled } from '../replica/node/receipt-file.ts';
import type { InitialLimits } from '../storage/descriptions.ts';
import { threadLimits } from './address-space.ts';
import type { CorruptionMonitor } from './corruption-monitor.ts';
import type { LogCapacity } from './directories/log-capacity.ts';
import type { NodeDirectories } from './directories/node-directories.ts';
import { limitsToRecord } from './directories/stored-limits.ts';
import type { GatewayThread } from './gateway-thread.ts';
import type { ClusterMembers, MemberNode } from './members.ts';
import { limitsBySize } from './memory-limit.ts';
import type { ResolvedOptions } from './options.ts';

/**
 * Whether all nodes start empty and at the same time: the cluster is in memory and starts
 * automatically.
 */
export function startsEmpty({ autostart, dataDir }: ResolvedOptions): boolean {
  return autostart && dataDir === undefined;
}

/**
 * How many bytes of entries a node applies in one loop iteration before it checks its mailbox
 * again.
 */
const applyBytesMax = 2 ** 18;
/**
 * The smallest size of the keys for which an in-memory node takes a partial checkpoint, which
 * leaves the keys in place. Anything smaller is quick to copy into a full snapshot.
 */
export const partialBytesMin: number = 2 ** 16;
/** How many client batches a follower may be forwarding to the leader at the same time. */
export const forwardsMax = 65_536;

/**
 * Returns how many commands a client may have in flight in one session. The nodes remember the same
 * number, to detect duplicates.
 */
export function serialWindowOf({ outstandingMax }: ResolvedOptions): number {
  return outstandingMax;
}

/** The inputs to `specOf` that are the same for all nodes. */
export interface SharedParts {
  readonly members: ClusterMembers;
  readonly data: NodeDirectories | undefined;
  /** The threads that several nodes share. Empty if each node has its own. */
  readonly hosts: readonly Host[];
  /** The script that the nodes' threads run. */
  readonly worker: URL;
  /** The wall clock minus the nodes' monotonic clock. */
  readonly calendarOffsetMs?: number;
  /** The thread through which other processes reach the nodes. */
  readonly gateway?: GatewayThread | undefined;
  /** The worker options that pass the application's preloaded modules on to the nodes. */
  readonly inheritance?: Inheritance;
  readonly machineInputs?: NodeRecord['machineInputs'];
  readonly runningCode?: NodeRecord['runningCode'];
  /** The log and entry sizes that the storage must support. Default: those in the options. */
  readonly capacity?: LogCapacity;
  /**
   * Whether the cluster is still starting its nodes and has not yet triggered the first election.
   */
  isOpening?(): boolean;
  /** Default: digests are not compared. */
  readonly corruption?: Pick<CorruptionMonitor, 'schedule' | 'refusalOf'>;
}

/** Returns the supervisor's child specification for one node. */
export function specOf(node: MemberNode, shared: SharedParts, options: ResolvedOptions): ChildSpec {
  const { members, data, hosts, worker, gateway, inheritance } = shared;
  const isIncomplete = Object.values(options.machines).some(isAbsentMachine);
  const corruptionCheck = isIncomplete ? undefined : shared.corruption?.schedule;
  const host = hosts[node.slot % hosts.length];
  const { recordTo, newClusterId } = options;
  const startTicks = Math.ceil(options.startTimeoutMs / options.tickMs);
  const record: Omit<NodeRecord, 'storage' | 'startedAtMs'> = {
    self: { id: node.id, actor: node.actor },
    founders: members.list.initialMembers,
    members: members.table.memory,
    gauges: node.gaugeMemory,
    storeSize: members.storeSize,
    shortages: members.shortages,
    seed: options.seed,
    isOneProcess: true,
    isShared: host !== undefined,
    isFirst: startsEmpty(options) && node.id === members.list.initialMembers[0],
    machines: options.machines,
    machineInputs: shared.machineInputs,
    runningCode: shared.runningCode,
    ...(options.threads > 0 && { ownThread: { startTimeoutMs: options.startTimeoutMs } }),
    memory: node.storeMemory,
    ...gateway?.startupDataFor(node),
    run: newClusterId,
    calendarOffsetMs: shared.calendarOffsetMs ?? 0,
    tickMs: options.tickMs,
    ...(recordTo === undefined ? {} : { recordTo: { directory: recordTo, run: newClusterId } }),
    raft: raftOptionsOf(options),
    store: {
      ...sessionLimitsOf(options),
      historyBytes: options.historyBytes,
      historyBytesMax: options.historyBytesMax,
    },
    initialLimits: data && initialLimitsIn(data, options),
    replayFormat: data?.replayFormat,
    limits: {
      entryBytesMax: options.entryBytesMax,
      applyBytesMax,
      checkpointBytes: options.checkpointBytes,
      boundsReplay: options.statedCheckpointBytes === undefined,
      // Not while recording: an input log must not depend on memory that its playback lacks.
      ...(node.memory && recordTo === undefined && { partialBytesMin }),
      storeBytesMax: options.storeBytesMax,
      ...limitsBySize(options),
      ...(isIncomplete && { isIncomplete, settled: data && readSettled(receiptPlacesOf(data)) }),
      ...(corruptionCheck && { corruptionCheck }),
      forwardsMax,
      patienceTicks: 2 * Math.ceil(options.electionTimeout.maxMs / options.tickMs),
    },
  };
  return {
    id: node.id,
    actor: node.actor,
    worker,
    ...(inheritance && { inheritance }),
    ...(host && { host }),
    restart: 'permanent',
    // Evaluated at every start, because a failed node's directory may have been repaired.
    data: (): NodeRecord => ({
      ...record,
      // Delay campaigns: the first ready node may be a stale copy, and the newest log must win.
      ...(shared.isOpening?.() && { raft: { ...record.raft, startTicks } }),
      storage: storageOf(node, shared, options),
      startedAtMs: wallClockMs(),
    }),
    // Keep the heap small: a large heap delays the thread's exit, and so the next election.
    resourceLimits: { maxYoungGenerationSizeMb: 8, ...threadLimits() },
    startTimeoutMs: options.startTimeoutMs,
    shutdownTimeoutMs: 1000,
  };
}

/** Whether the nodes run the code of custom state machines, as opposed to none or placeholders. */
export function runsMachines({ machines }: ResolvedOptions): boolean {
  const urls = Object.values(machines);
  return urls.length > 0 && !urls.some(isAbsentMachine);
}

function receiptPlacesOf({ clusterId, directories }: NodeDirectories): Omit<ReceiptPlaces, 'own'> {
  return { clusterId, all: Object.values(directories) };
}

function sessionLimitsOf(options: ResolvedOptions): InitialLimits {
  const { sessionsMax, sessionTtlMs } = options;
  return { sessionsMax, serialWindowMax: serialWindowOf(options), sessionTtlMs };
}

/**
 * Returns the session limits that apply at the start of the log. The two oldest on-disk formats do
 * not record them, so the limits of the first start apply permanently.
 */
function initialLimitsIn(data: NodeDirectories, options: ResolvedOptions): InitialLimits {
  return data.initialLimits ?? sessionLimitsOf(options);
}

/** Describes a node's storage: memory, files, or the error that keeps the node from serving. */
function storageOf(
  node: MemberNode,
  { data, capacity, corruption }: SharedParts,
  options: ResolvedOptions,
): NodeStorage {
  const { id, memory } = node;
  const own = data?.of(id);
  const refusal = corruption?.refusalOf(node) ?? own?.refusal;
  if (refusal !== undefined) return { kind: 'refused', error: packError(refusal) };
  if (memory !== undefined) return { kind: 'memory', buffers: memory };
  const { syncPolicy, syncIntervalMs } = options;
  const { logBytesMax, entryBytesMax } = capacity ?? options;
  return {
    kind: 'file',
    claimFile: data?.claimFileOf(id),
    receipts:
      data && own && runsMachines(options)
        ? { ...receiptPlacesOf(data), own: own.directory }
        : undefined,
    recorded: {
      limits: limitsToRecord(options),
      initialLimits: data && initialLimitsIn(data, options),
      replayFormat: data?.replayFormat,
      capacity: { entryBytesMax, logBytesMax },
    },
    options: {
      directory: own?.directory ?? '',
      directoryId: own?.directoryId ?? 0,
      mustExist: true,
      syncPolicy,
      intervalMs: syncIntervalMs,
      logBytesMax,
      logGrows: options.statedLogBytesMax === undefined,
      entryBytesMax,
      // Any store that exists must be saveable. The size limit is enforced when writes are
      // admitted.
      snapshotBytesMax: Number.MAX_SAFE_INTEGER,
      nodesOnDisk: nodesOnDisk(id, data?.directories ?? {}),
    },
  };
}

/** Counts the nodes whose directories are on the same device as this node's, including itself. */
function nodesOnDisk(id: string, dataDir: Readonly<Record<string, string>>): number {
  const own = deviceOf(dataDir[id] ?? '');
  return Math.max(1, Object.values(dataDir).filter((path) => deviceOf(path) === own).length);
}

function deviceOf(directory: string): number | undefined {
  try {
    return statSync(directory).dev;
  } catch {
    // The node will report what is wrong with its directory.
    return undefined;
  }
}

type Derived =
  | 'preVote'
  | 'checkQuorum'
  | 'sparesPeers'
  | 'leaseDriftTicks'
  | 'inflightEntriesMax'
  | 'inflightBytesMax'
  | 'appendBytesMax'
  | 'uncommittedBytesMax';

/** Returns the options of the Raft core, with times converted to ticks. */
export function raftOptionsOf(
  options: ResolvedOptions,
): NodeRecord['raft'] & Filled<Pick<NodeRecord['raft'], Derived>> {
  const { tickMs, electionTimeout, heartbeatMs, leaseDriftMs, entryBytesMax } = options;
  const heartbeatTicks = Math.max(1, Math.round(heartbeatMs / tickMs));
  const electionTicksMin = Math.max(heartbeatTicks + 1, Math.ceil(electionTimeout.minMs / tickMs));
  return {
    heartbeatTicks,
    electionTicksMin,
    electionTicksMax: Math.max(electionTicksMin + 1, Math.floor(electionTimeout.maxMs / tickMs)),
    preVote: options.preVote,
    checkQuorum: options.checkQuorum,
    sparesPeers: true,
    leaseDriftTicks: Math.min(electionTicksMin, Math.ceil(leaseDriftMs / tickMs)),
    appendBytesMax: entryBytesMax,
    inflightEntriesMax: options.inflightEntriesMax,
    inflightBytesMax: options.inflightBytesMax,
    uncommittedBytesMax: Math.min(2 ** 26, options.logBytesMax / 4),
  };
}
