/**
 * The types that describe what a `Replica` (one node of the cluster) is built from: its Raft core,
 * storage and state machine, its configurable limits, and its callbacks. `boot.ts` assembles these,
 * and the replica passes them on to its components.
 */

import type { ActorId } from '../actor/space.ts';
import type { Member, MemberTable } from '../base/memory/member-table.ts';
import type { LogPosition } from '../protocol/receipt.ts';
import type { Raft, RaftMembership, Ready } from '../raft/index.ts';
import type { Receipts } from '../state-machine/receipts.ts';
import type { StoreSettings } from '../state-machine/settings.ts';
import type { StateMachine } from '../state-machine/state-machine.ts';
import type { Storage } from '../storage/storage.ts';
import type { NodeBounds } from './bounds.ts';
import type { Exchange } from './channel.ts';
import type { DigestReport } from './corruption/digest-tally.ts';
import type { LeaseExpiryOptions } from './leases/lease-expiry.ts';
import type { NodeClockOptions } from './node-clock.ts';
import type { UsageOptions } from './usage-warning.ts';

/** The limits that follow from the cluster's options. Fixed internal limits are in `NodeBounds`. */
export interface ReplicaLimits {
  /**
   * The maximum payload size of a log entry, and so the most that the leader buffers before storing
   * it.
   */
  readonly entryBytesMax: number;
  /** The bytes of entries that one flush applies before it yields to other work. */
  readonly applyBytesMax: number;
  /** The number of log bytes after which a snapshot is saved and the log may be trimmed. */
  readonly checkpointBytes: number;
  /**
   * Whether the node adapts its snapshots to the workload: a small state is saved sooner to shorten
   * replay at startup, and a high write rate may postpone a snapshot. A new leader then also
   * replays before its followers do. Default: false.
   */
  readonly boundsReplay?: boolean;
  /**
   * Once the keys take this many bytes, checkpoints are partial snapshots, which leave the keys in
   * the store's memory. That memory must outlive the node as its storage does, and writes to the
   * storage must be durable immediately. Default: never.
   */
  readonly partialBytesMin?: number;
  /** The size above which the store accepts no new data. Default: 1.75 GiB. */
  readonly storeBytesMax?: number;
  /**
   * Replaces `storeBytesMax` when the nodes share the process's memory limit. The first item is the
   * limit for a cluster of one node, the second for two nodes, and so on.
   */
  readonly storeBytesBySize?: readonly number[] | undefined;
  /**
   * The guaranteed capacity, indexed like `storeBytesBySize`. Under that limit, keys are charged
   * for their memory overhead, but the store always accepts at least this many bytes.
   */
  readonly leastBytesBySize?: readonly number[] | undefined;
  /**
   * True if a custom state machine is missing, so the state must never be saved. Default: false.
   */
  readonly isIncomplete?: boolean;
  /** If one is missing, entries up to which the log has all deferral markers. Default: none. */
  readonly settled?: readonly LogPosition[] | undefined;
  /**
   * How often the nodes compare state digests, and when the first interval starts on their
   * monotonic clock. Default: never.
   */
  readonly corruptionCheck?: { readonly intervalMs: number; readonly sinceMs: number };
  /** The maximum number of client batches that this node may be forwarding to the leader. */
  readonly forwardsMax: number;
  /**
   * The number of ticks after which a forwarded write or a read times out without a response. It
   * also limits how long reads wait for expired keys and leases to be removed.
   */
  readonly patienceTicks: number;
}

export interface ReplicaParts {
  readonly raft: Raft;
  readonly storage: Storage;
  readonly machine: StateMachine;
  readonly limits: ReplicaLimits;
  readonly bounds: NodeBounds;
  /** Present if the node runs custom state machines and has a data directory. */
  readonly receipts?: Receipts | undefined;
}

export interface ReplicaOptions extends ReplicaParts {
  readonly self: Member;
  /**
   * The settings that the node logs when it leads. Its own state machine gets them only from the
   * log.
   */
  readonly settings: StoreSettings;
  readonly members: MemberTable;
  readonly exchange: Exchange;
  /** The actor through which clients in other processes connect. Default: there is none. */
  readonly gateway?: ActorId | undefined;
  readonly usage?: UsageOptions;
  readonly clock: Omit<LeaseExpiryOptions, 'machine' | 'bounds' | 'peers' | 'clock'> &
    NodeClockOptions;
  /** Called when the role, the leader or the term has changed. */
  readonly onLeadership: (leadership: NonNullable<Ready['leadership']>) => void;
  /** Called when this node, as leader, has started a membership change or advanced it by a step. */
  readonly onMembership?: ((membership: RaftMembership) => void) | undefined;
  /** Called with each result of the corruption check. */
  readonly onDigest?: ((report: DigestReport) => void) | undefined;
  /** Called when a write has freed space in the store, before the write is acknowledged. */
  readonly onSpaceFreed?: (() => void) | undefined;
  /**
   * Called when a storage sync completes asynchronously. The caller must then call `flush` again.
   */
  readonly onDurable: () => void;
}
