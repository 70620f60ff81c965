/**
 * Defines `Scenario`, the input of the deterministic simulator: the cluster and its options, the
 * faults to inject, and the calls that clients make. A scenario determines a run completely.
 *
 * Scenarios are plain data, so they can be printed as JSON, sent to another thread, and shrunk
 * piece by piece until only the cause of a failure remains. `swarm/swarm.ts` generates them from
 * seeds, and `simulation.ts` runs them.
 */

import type { Consistency } from '../../protocol/frames.ts';
import type { ReplicaRecord, StoreOptions } from '../../replica/boot.ts';
import { snapshotBytesFor, withReserve } from '../../state-machine/capacity.ts';
import type { OperationName } from '../check/fields.ts';
import type { EarlyEnd } from '../faults/early-end.ts';
import type { PlannedFault } from '../faults/fault.ts';
import type { Request } from '../faults/request.ts';
import { boundsOf, type SimBounds } from './bounds.ts';
import type { PlannedOrder } from './coordinator/order.ts';
import type { DiskSizes } from './disk/disk.ts';
import type { Endpoint } from './wire.ts';

/** One simulator run. Times are in virtual ms since the run started, and ticks are Raft ticks. */
export interface Scenario {
  /** Seeds every random choice of the run that the scenario itself does not specify. */
  readonly seed: number;
  /** The initial number of voters. Faults of the kind `change` add and remove nodes later. */
  readonly nodes: number;
  readonly clients: number;
  readonly options: ScenarioOptions;
  /** The speed of each node's clock relative to virtual time; 1 is accurate. */
  readonly clockRates: readonly number[];
  readonly faults: readonly PlannedFault[];
  readonly operations: readonly PlannedOperation[];
  /**
   * Membership changes to request from the real cluster's coordinator. If this is set, no fault may
   * be of the kind `change`. Default: none.
   */
  readonly orders?: readonly PlannedOrder[];
  /**
   * Self-checking workloads, at most one of each kind. Their calls are not recorded in the history.
   * Default: none.
   */
  readonly programs?: readonly PlannedProgram[];
  /**
   * Whether an extra client process watches all keys, and responses are recorded with their
   * revisions. The store is then checked as a whole. By default, each key is checked independently.
   */
  readonly isObserved?: boolean;
  /**
   * How long after a call fails with an unknown outcome its `settle()` is called, to find out what
   * happened. Calls that are still unsettled at `safetyMs` are settled once the cluster has
   * converged. By default, `settle()` is never called.
   */
  readonly settleAfterMs?: number;
  /**
   * The length of the fault phase. Faults and operations start before this time; then all faults
   * end.
   */
  readonly safetyMs: number;
  /**
   * A minority of the nodes that stays down after the fault phase, until the others have converged.
   */
  readonly absent: readonly string[];
  /**
   * How long the cluster may take to converge: first without the `absent` nodes, and again with
   * them.
   */
  readonly livenessMs: number;
}

/** The settings of the nodes and their clients, and of the simulated network and disks. */
export interface ScenarioOptions {
  readonly tickMs: number;
  readonly heartbeatTicks: number;
  readonly electionTicksMin: number;
  readonly electionTicksMax: number;
  readonly preVote: boolean;
  readonly checkQuorum: boolean;
  /**
   * Whether a leader sends entries in bulk to the followers that no majority needs, as in a real
   * cluster (`raft/spare-peers.ts`). Default false.
   */
  readonly sparesPeers?: boolean;
  readonly leaseDriftTicks: number;
  readonly entryBytesMax: number;
  readonly logBytesMax: number;
  readonly checkpointBytes: number;
  /**
   * The state size from which checkpoints are partial (see `ReplicaLimits`). Ignored if `disk` or
   * `syncMs` is set.
   */
  readonly partialBytesMin?: number;
  /** Additional space in a snapshot for the responses that client sessions cache. Default 0. */
  readonly keptResponseBytes?: number;
  readonly inflightEntriesMax: number;
  /** Default: half of `bulkBytes`. */
  readonly inflightBytesMax?: number;
  /** The number of entries that a log can hold. Default: derived from `logBytesMax`. */
  readonly logEntriesMax?: number;
  /** The address space reserved for the keys of a node. Default: 256 MiB. */
  readonly storeMemoryBytes?: number;
  /** How long a node takes to wake up. Must be above 0. Default: a random time of up to 0.1 ms. */
  readonly wakeMs?: number;
  /** Whether each node has a `BlockingDisk`. Do not combine with `syncMs` or `disk`. */
  readonly hasBlockingDisk?: boolean;
  /** Scaled-down limits for the store. Default: those of a real cluster. */
  readonly store?: StoreOptions;
  /** The size above which the store accepts no new data. Default: that of a real cluster. */
  readonly storeBytesMax?: number;
  /**
   * The number of keys that a node may change in one loop iteration. Default: as in a real cluster.
   */
  readonly applyStepsMax?: number;
  /** Overrides for the database's internal limits. Default: none. */
  readonly bounds?: Partial<SimBounds>;
  readonly sessionsMax: number;
  readonly serialWindowMax: number;
  /**
   * Sets of option overrides. A node that restarts or joins applies a random one. Default: none.
   */
  readonly restarts?: readonly RestartOptions[];
  /** The interval at which the nodes compare their state digests. Default: never. */
  readonly corruptionCheckMs?: number;
  readonly forwardsMax: number;
  readonly requestTimeoutMs: number;
  /** The `retry` option of all clients. Default false. */
  readonly retry?: boolean;
  /**
   * The bytes that may be in flight on one link: `controlBytes` in the control lane to a node,
   * `bulkBytes` in the bulk lane, and `responseBytes` in the control lane to a client.
   */
  readonly controlBytes: number;
  readonly bulkBytes: number;
  readonly responseBytes: number;
  /** The range of one-way latencies on a link without faults. */
  readonly latencyMs: { readonly minMs: number; readonly maxMs: number };
  /**
   * The range of durations of a disk sync. If absent, writes are durable immediately and a crash
   * loses nothing.
   */
  readonly syncMs?: { readonly minMs: number; readonly maxMs: number };
  /**
   * Gives each node a write-ahead log on a simulated disk that can fail. If absent, logs are in
   * memory.
   */
  readonly disk?: {
    readonly segmentBytes: number;
    /** The capacity of the disk. Default: unlimited. */
    readonly freeBytes?: number;
    /** How long each sync of the log blocks the node, in ms. Default 0. */
    readonly syncMs?: number;
  };
}

/** The options that may differ between nodes, and between two starts of the same node. */
type RestartOptions = Partial<
  Pick<ScenarioOptions, 'sessionsMax' | 'serialWindowMax' | 'checkpointBytes' | 'store'>
>;

/**
 * One planned call to the store. A `process` is a logical client that makes its calls one after the
 * other, so this call starts at the time `at` or when the previous one completes, whichever is
 * later.
 */
export interface PlannedOperation {
  readonly process: number;
  readonly at: number;
  /**
   * The kind of call. `watch` waits for the next change to any key, and `entries` reads all keys.
   */
  readonly op: Exclude<OperationName, 'revoke'>;
  readonly key: string;
  /** For a transaction: a second key that it reads and writes. */
  readonly other?: string;
  /**
   * The value to write. It is unique within a scenario, except in retries of an idempotent write.
   */
  readonly value?: string | number | null;
  /** For a set: the key expires after this time. */
  readonly ttlMs?: number;
  /** For a get: whether it reads shared memory directly, with `peek`. */
  readonly peek?: boolean;
  /** For a transaction: whether it only reads, using `getMany`. */
  readonly isReadOnly?: boolean;
  /**
   * For a read in a run with `isObserved`: whether it reads at the revision that its process saw
   * last.
   */
  readonly isPast?: boolean;
  /**
   * The node to send the call to. If that node does not exist at the time, the most recently added
   * node is used. Default: the leader.
   */
  readonly node?: string;
  readonly consistency?: Consistency;
  /**
   * For a write: the name of a session that makes it idempotent. A later operation with the same
   * name retries the same request.
   */
  readonly writeName?: string;
  /**
   * The complete request, used instead of building one from the other fields. If it is a write and
   * the process holds a lock, the write is fenced by that lock.
   */
  readonly request?: Request;
  /** For an unlock: whether it breaks the lock that any process acquired most recently. */
  readonly isForced?: boolean;
  /** How the application interrupts the call: by throwing, by aborting, or with a short timeout. */
  readonly earlyEnd?: EarlyEnd;
}

/**
 * A workload that uses the store like an application and checks the responses itself (`programs/`).
 */
export interface PlannedProgram {
  readonly kind:
    | 'feed'
    | 'table'
    | 'deadlines'
    | 'payments'
    | 'sweeps'
    | 'polls'
    | 'locks'
    | 'queue'
    | 'filling'
    | 'moves'
    | 'steady';
  /** The maximum number of calls in a burst, keys in a group or a move, or waiters for a lock. */
  readonly count: number;
  readonly valueBytes: number;
  /** The longest pause between two rounds of the workload. */
  readonly pauseMs: number;
  /**
   * For `payments`: whether the writes use idempotency keys. By default they use named sessions.
   */
  readonly hasKeys?: boolean;
}

/** The number of entries that the smallest log can hold. The replica reserves 2,048 of them. */
const entriesMin = 4096;
const snapshotBytesMin = 2 ** 16;

/** Translates the scenario's options into the startup settings of one node. */
export function recordOf(
  self: Endpoint,
  { options, seed }: Pick<Scenario, 'options' | 'seed'>,
): ReplicaRecord {
  const { partialBytesMin, applyStepsMax, corruptionCheckMs: intervalMs } = options;
  return {
    self,
    seed,
    raft: {
      heartbeatTicks: options.heartbeatTicks,
      electionTicksMin: options.electionTicksMin,
      electionTicksMax: options.electionTicksMax,
      preVote: options.preVote,
      checkQuorum: options.checkQuorum,
      sparesPeers: options.sparesPeers,
      leaseDriftTicks: options.leaseDriftTicks,
      inflightEntriesMax: options.inflightEntriesMax,
      inflightBytesMax: options.inflightBytesMax ?? options.bulkBytes / 2,
      appendBytesMax: options.entryBytesMax,
      uncommittedBytesMax: options.logBytesMax / 4,
    },
    tickMs: options.tickMs,
    startedAtMs: 0,
    run: `${seed}`,
    store: {
      ...options.store,
      sessionsMax: options.sessionsMax,
      serialWindowMax: options.serialWindowMax,
    },
    bounds: { ...boundsOf(options), ...(applyStepsMax && { applyStepsMax }) },
    limits: {
      entryBytesMax: options.entryBytesMax,
      applyBytesMax: 4 * options.entryBytesMax,
      ...(options.storeBytesMax && { storeBytesMax: options.storeBytesMax }),
      checkpointBytes: options.checkpointBytes,
      boundsReplay: true,
      ...(partialBytesMin && !options.disk && !options.syncMs && { partialBytesMin }),
      ...(intervalMs && { corruptionCheck: { intervalMs, sinceMs: 0 } }),
      forwardsMax: options.forwardsMax,
      patienceTicks: 2 * options.electionTicksMax,
    },
  };
}

/** Derives the sizes of a node's log and snapshots from the scenario's options. */
export function diskSizesOf(options: ScenarioOptions): DiskSizes {
  const { logBytesMax, entryBytesMax, keptResponseBytes = 0, storeBytesMax, disk } = options;
  const usualBytes = disk?.freeBytes ?? Math.max(snapshotBytesMin, logBytesMax / 4);
  return {
    logBytesMax,
    entryBytesMax,
    entriesMax: options.logEntriesMax ?? Math.max(entriesMin, logBytesMax / 128),
    snapshotBytesMax: storeBytesMax
      ? snapshotBytesFor(withReserve(storeBytesMax), { sessionBytes: keptResponseBytes })
      : usualBytes + keptResponseBytes,
  };
}
