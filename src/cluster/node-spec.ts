/** What the thread of each node is started with, from the options of the cluster. */

import { statSync } from 'node:fs';
import type { Host } from '../actor/host.js';
import type { ChildSpec } from '../actor/supervisor/child-spec.js';
import type { Inheritance } from '../actor/supervisor/preloads.js';
import { packError } from '../base/errors.js';
import { wallClockMs } from '../base/time/clock.js';
import { isAbsentMachine } from '../replica/node/absent-machine.js';
import type { NodeRecord } from '../replica/node/node.js';
import type { NodeStorage } from '../replica/node/node-storage.js';
import type { InitialLimits } from '../storage/descriptions.js';
import type { CorruptionMonitor } from './corruption-monitor.js';
import type { LogCapacity } from './directories/log-capacity.js';
import type { NodeDirectories } from './directories/node-directories.js';
import { limitsToRecord } from './directories/stored-limits.js';
import type { GatewayThread } from './gateway-thread.js';
import type { ClusterMembers, MemberNode } from './members.js';
import { limitsBySize } from './memory-limit.js';
import type { ResolvedOptions } from './options.js';
import { threadLimits } from './reservation.js';

/** Whether all nodes start empty and at the same time. */
export function isNew({ autostart, dataDir }: ResolvedOptions): boolean {
  return autostart && dataDir === undefined;
}

/** Bytes of entries that a replica applies in one turn before it looks at its mailbox again. */
const applyBytesMax = 2 ** 18;
/** Fewer bytes of keys are quickly copied into a snapshot. */
export const partialBytesMin: number = 2 ** 16;
/** Client batches that one follower may pass on at the same time. */
export const forwardsMax = 65_536;

/** Commands that a client may have under way in one session. The nodes remember as many. */
export function serialWindowOf({ outstandingMax }: ResolvedOptions): number {
  return outstandingMax;
}

/** What all nodes share. */
export interface SharedParts {
  readonly members: ClusterMembers;
  readonly data: NodeDirectories | undefined;
  readonly hosts: readonly Host[];
  /** What their threads run. */
  readonly worker: URL;
  /** The calendar minus the clock of the nodes. */
  readonly calendarOffsetMs?: number;
  readonly gateway?: GatewayThread | undefined;
  readonly inheritance?: Inheritance;
  /** Default: that of the options. */
  readonly capacity?: LogCapacity;
  /** Whether the cluster is still starting its nodes, and has called no election. */
  isOpening?(): boolean;
  /** Default: digests are not compared. */
  readonly corruption?: Pick<CorruptionMonitor, 'schedule' | 'refusalOf'>;
}

export function specOf(node: MemberNode, shared: SharedParts, options: ResolvedOptions): ChildSpec {
  const {
    members,
    data,
    hosts,
    worker,
    calendarOffsetMs: wallClockOffsetMs = 0,
    gateway,
    inheritance,
  } = shared;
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
    isFirst: isNew(options) && node.id === members.list.initialMembers[0],
    machines: options.machines,
    memory: node.storeMemory,
    ...gateway?.describeTo(node),
    run: newClusterId,
    calendarOffsetMs: wallClockOffsetMs,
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
      // An input log must not depend on memory that its playback does not have.
      ...(node.memory && recordTo === undefined && { partialBytesMin }),
      storeBytesMax: options.storeBytesMax,
      ...limitsBySize(options),
      ...(isIncomplete && { isIncomplete }),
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
    // Somebody may repair the directory of a node that is down before its next start.
    data: (): NodeRecord => ({
      ...record,
      // A node that is ready first may be an old copy. The newest log must get the first election.
      ...(shared.isOpening?.() && { raft: { ...record.raft, startTicks } }),
      storage: storageOf(node, shared, options),
      startedAtMs: wallClockMs(),
    }),
    // A thread with a large heap takes longer to end, and a new election starts only after that.
    resourceLimits: { maxYoungGenerationSizeMb: 8, ...threadLimits() },
    startTimeoutMs: options.startTimeoutMs,
    shutdownTimeoutMs: 1000,
  };
}

function sessionLimitsOf(options: ResolvedOptions): InitialLimits {
  const { sessionsMax, sessionTtlMs } = options;
  return { sessionsMax, serialWindowMax: serialWindowOf(options), sessionTtlMs };
}

/** Data formats 1 and 2 record no limits. So those of the first start count, for ever. */
function initialLimitsIn(data: NodeDirectories, options: ResolvedOptions): InitialLimits {
  return data.initialLimits ?? sessionLimitsOf(options);
}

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
      // Whatever a store holds can be saved. Its limit is kept where writes come in.
      snapshotBytesMax: Number.MAX_SAFE_INTEGER,
      nodesOnDisk: nodesOnDisk(id, data?.directories ?? {}),
    },
  };
}

/** How many nodes have their directories on the same disk as this one. */
function nodesOnDisk(id: string, dataDir: Readonly<Record<string, string>>): number {
  const own = deviceOf(dataDir[id] ?? '');
  return Math.max(1, Object.values(dataDir).filter((path) => deviceOf(path) === own).length);
}

function deviceOf(directory: string): number | undefined {
  try {
    return statSync(directory).dev;
  } catch {
    // Its node says what is wrong with it.
    return undefined;
  }
}

type Derived = 'preVote' | 'checkQuorum' | 'leaseDriftTicks' | 'inflightEntriesMax';

/** The options of the Raft core, with times converted to ticks. */
export function raftOptionsOf(
  options: ResolvedOptions,
): NodeRecord['raft'] & Required<Pick<NodeRecord['raft'], Derived>> {
  const { tickMs, electionTimeout, heartbeatMs, leaseDriftMs, entryBytesMax } = options;
  const heartbeatTicks = Math.max(1, Math.round(heartbeatMs / tickMs));
  const electionTicksMin = Math.max(heartbeatTicks + 1, Math.ceil(electionTimeout.minMs / tickMs));
  return {
    heartbeatTicks,
    electionTicksMin,
    electionTicksMax: Math.max(electionTicksMin + 1, Math.floor(electionTimeout.maxMs / tickMs)),
    preVote: options.preVote,
    checkQuorum: options.checkQuorum,
    leaseDriftTicks: Math.min(electionTicksMin, Math.ceil(leaseDriftMs / tickMs)),
    appendBytesMax: entryBytesMax,
    inflightEntriesMax: options.inflightEntriesMax,
    inflightBytesMax: options.inflightBytesMax,
    uncommittedBytesMax: Math.min(2 ** 26, options.logBytesMax / 4),
  };
}
