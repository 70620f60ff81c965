/**
 * A scenario: everything that decides a run, as plain data. It can be written down, sent to another
 * thread, and made smaller piece by piece until only what breaks is left.
 */

import type { Consistency } from '../../protocol/frames.js';
import type { ReplicaRecord, StoreOptions } from '../../replica/boot.js';
import { snapshotBytesFor, withReserve } from '../../state-machine/capacity.js';
import type { OperationName } from '../check/event.js';
import type { EarlyEnd } from '../faults/early-end.js';
import type { PlannedFault } from '../faults/fault.js';
import type { Request } from '../faults/request.js';
import { boundsOf, type SimBounds } from './bounds.js';
import type { PlannedOrder } from './coordinator/order.js';
import type { DiskSizes } from './disk/disk.js';
import type { End } from './wire.js';

/** Times are virtual ms since the run began; ticks are those of the nodes. */
export interface Scenario {
  /** Fixes all draws of the run that this scenario does not fix. */
  readonly seed: number;
  /** The voters that the cluster begins with. Faults of the kind `change` bring others. */
  readonly nodes: number;
  readonly clients: number;
  readonly options: ScenarioOptions;
  /** How fast the clock of each node runs, 1 being right. */
  readonly clockRates: readonly number[];
  readonly faults: readonly PlannedFault[];
  readonly operations: readonly PlannedOperation[];
  /** Calls of the coordinator of a live cluster. No fault may be a `change` then. Default: none. */
  readonly orders?: readonly PlannedOrder[];
  /** At most one of each kind. Their calls are not in the history. Default: none. */
  readonly programs?: readonly PlannedProgram[];
  /**
   * One more process watches all keys, and answers are recorded with their revisions. So the store
   * is judged as a whole. Default: each key is judged by itself.
   */
  readonly isObserved?: boolean;
  /**
   * `settle()` is asked this long after each unknown outcome. Calls still open at `safetyMs` are
   * settled when the cluster has come to rest. Default: it is never asked.
   */
  readonly settleAfterMs?: number;
  /** Faults are drawn and operations begin until here; then everything heals. */
  readonly safetyMs: number;
  /** A minority that stays down after that until the others have agreed. */
  readonly absent: readonly string[];
  /** How long the cluster may take to agree, without them and then with them. */
  readonly livenessMs: number;
}

/** What the nodes, their clients and the machines under them are like. */
export interface ScenarioOptions {
  readonly tickMs: number;
  readonly heartbeatTicks: number;
  readonly electionTicksMin: number;
  readonly electionTicksMax: number;
  readonly preVote: boolean;
  readonly checkQuorum: boolean;
  readonly leaseDriftTicks: number;
  readonly entryBytesMax: number;
  readonly logBytesMax: number;
  readonly checkpointBytes: number;
  /** See `ReplicaLimits`. It has no effect beside `disk` or `syncMs`. */
  readonly partialBytesMin?: number;
  /** Room in a snapshot for answers that sessions keep, beside the usual room. Default 0. */
  readonly keptAnswerBytes?: number;
  readonly inflightEntriesMax: number;
  /** Default: half of `bulkBytes`. */
  readonly inflightBytesMax?: number;
  /** The number of entries that a log can hold. Default: derived from `logBytesMax`. */
  readonly logEntriesMax?: number;
  /** The address space reserved for the keys of a node. Default: 256 MiB. */
  readonly storeMemoryBytes?: number;
  /** How long a node takes to wake up, above 0. Default: a random time of up to 0.1 ms. */
  readonly wakeMs?: number;
  /** Whether each node has a `BlockingDisk`. Do not combine with `syncMs` or `disk`. */
  readonly hasBlockingDisk?: boolean;
  /** Limits of the store that are scaled down. Default: those of a real cluster. */
  readonly store?: StoreOptions;
  /** Default: that of a real cluster. */
  readonly storeBytesMax?: number;
  /** Keys that one turn may change. Default: as in a real cluster. */
  readonly applyStepsMax?: number;
  /** Internal bounds that differ from those of a real cluster. Default: none. */
  readonly bounds?: Partial<SimBounds>;
  readonly sessionsMax: number;
  readonly serialWindowMax: number;
  /** A node that restarts or joins picks one of these in place of its options. Default: none. */
  readonly restarts?: readonly RestartOptions[];
  /** How often the nodes compare their digests. Default: never. */
  readonly corruptionCheckMs?: number;
  readonly forwardsMax: number;
  readonly requestTimeoutMs: number;
  /** The option of all clients. Default false. */
  readonly retry?: boolean;
  /** Bytes under way on one link, in either lane, and in the control lane to a client. */
  readonly controlBytes: number;
  readonly bulkBytes: number;
  readonly answerBytes: number;
  /** Time under way between two actors when nothing is wrong. */
  readonly latencyMs: { readonly minMs: number; readonly maxMs: number };
  /** Time that a sync takes; absent: none, and a crash forgets nothing. */
  readonly syncMs?: { readonly minMs: number; readonly maxMs: number };
  /** A write-ahead log on a disk that may fail. Absent: memory. */
  readonly disk?: {
    readonly segmentBytes: number;
    /** The size of the disk. Default: it has no end. */
    readonly freeBytes?: number;
  };
}

/** Options that may differ between nodes, and between two starts of one. */
type RestartOptions = Partial<
  Pick<ScenarioOptions, 'sessionsMax' | 'serialWindowMax' | 'checkpointBytes' | 'store'>
>;

/**
 * One call of a client. A process makes its calls one after the other: this one not before `at`.
 */
export interface PlannedOperation {
  readonly process: number;
  readonly at: number;
  /** `watch` waits for the next change of any key, `entries` reads all keys. */
  readonly op: Exclude<OperationName, 'revoke'>;
  readonly key: string;
  /** A transaction also reads and writes this key. */
  readonly other?: string;
  /** What is written; different for all operations of a scenario, except for repeats. */
  readonly value?: string | number | null;
  /** Of a set: the key ends after this time. */
  readonly ttlMs?: number;
  /** Of a get: it reads shared memory. */
  readonly peek?: boolean;
  /** Of a transaction: it only reads, with `getMany`. */
  readonly isReadOnly?: boolean;
  /** Of a read in an observed run: it names the revision that the process has seen last. */
  readonly isPast?: boolean;
  /** The node that is asked, or the youngest if it does not exist then. Default: the leader. */
  readonly node?: string;
  readonly consistency?: Consistency;
  /** Of a write: its session. A later operation with the same name repeats the request. */
  readonly writeName?: string;
  /** The whole request. If it is a write and the process holds a lock, that lock fences it. */
  readonly request?: Request;
  /** Of an unlock: it breaks the lock that any process has taken last. */
  readonly isForced?: boolean;
  /** How the program ends the call early. */
  readonly earlyEnd?: EarlyEnd;
}

/** A program that uses the store, and judges its answers itself (`programs/`). */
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
    | 'moves';
  /** The most calls of a burst, keys of a group or a move, or waiters of a lock. */
  readonly count: number;
  readonly valueBytes: number;
  /** The longest pause between two rounds. */
  readonly pauseMs: number;
  /** Of `payments`: they have idempotency keys. Default: sessions. */
  readonly hasKeys?: boolean;
}

/** The smallest log has this many rows. The replica keeps 2,048 of them in reserve. */
const entriesMin = 4096;
const snapshotBytesMin = 2 ** 16;

/** What a node is started with. */
export function recordOf(
  self: End,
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

export function diskSizesOf(options: ScenarioOptions): DiskSizes {
  const { logBytesMax, entryBytesMax, keptAnswerBytes = 0, storeBytesMax, disk } = options;
  const usualBytes = disk?.freeBytes ?? Math.max(snapshotBytesMin, logBytesMax / 4);
  return {
    logBytesMax,
    entryBytesMax,
    entriesMax: options.logEntriesMax ?? Math.max(entriesMin, logBytesMax / 128),
    snapshotBytesMax: storeBytesMax
      ? snapshotBytesFor(withReserve(storeBytesMax), { sessionBytes: keptAnswerBytes })
      : usualBytes + keptAnswerBytes,
  };
}
