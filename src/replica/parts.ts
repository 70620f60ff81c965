/** What a replica is made of, and its limits. */

import type { ActorId } from '../actor/space.js';
import type { Member, MemberTable } from '../base/memory/member-table.js';
import type { Raft, RaftMembership, Ready } from '../raft/index.js';
import type { StoreSettings } from '../state-machine/settings.js';
import type { StateMachine } from '../state-machine/state-machine.js';
import type { Storage } from '../storage/storage.js';
import type { NodeBounds } from './bounds.js';
import type { Exchange } from './channel.js';
import type { DigestReport } from './corruption/digest-tally.js';
import type { LeaseExpiryOptions } from './leases/lease-expiry.js';
import type { NodeClockOptions } from './node-clock.js';
import type { UsageOptions } from './usage-warning.js';

export interface ReplicaLimits {
  /** The largest payload of an entry, in bytes: what one drain may gather. */
  readonly entryBytesMax: number;
  /** Bytes of entries that one flush applies before it lets others have their turn. */
  readonly applyBytesMax: number;
  /** Log bytes after which the state is saved and the log may be trimmed. */
  readonly checkpointBytes: number;
  /** Whether a small state is saved sooner, and a new leader replays first. Default: false. */
  readonly boundsReplay?: boolean;
  /**
   * From so many bytes of keys on, checkpoints are partial snapshots. Default: never. The memory of
   * the store must outlive the node as its storage does, and that must be durable at once.
   */
  readonly partialBytesMin?: number;
  /** Bytes above which the store takes no new data. Default: 1.75 GiB. */
  readonly storeBytesMax?: number;
  /** Replaces that limit, because the nodes share one memory: with one node, with two, and so on. */
  readonly storeBytesBySize?: readonly number[] | undefined;
  /** With that, the store counts what its keys take in memory, but always takes so many bytes. */
  readonly leastBytesBySize?: readonly number[] | undefined;
  /** The state lacks a custom machine, so it is never saved. Default: false. */
  readonly isIncomplete?: boolean;
  /** How often digests are compared, from which time of the nodes' clock on. Default: never. */
  readonly corruptionCheck?: { readonly intervalMs: number; readonly sinceMs: number };
  /** Client batches that may be on their way to the leader through this node. */
  readonly forwardsMax: number;
  /** Ticks after which a forwarded request or a read that got no word is given up. */
  readonly patienceTicks: number;
}

export interface ReplicaParts {
  readonly raft: Raft;
  readonly storage: Storage;
  readonly machine: StateMachine;
  readonly limits: ReplicaLimits;
  readonly bounds: NodeBounds;
}

export interface ReplicaOptions extends ReplicaParts {
  readonly self: Member;
  /** What it logs when it leads. Its state machine gets them only from the log. */
  readonly settings: StoreSettings;
  readonly members: MemberTable;
  readonly exchange: Exchange;
  /** The actor through which other processes come. Default: there is none. */
  readonly gateway?: ActorId | undefined;
  readonly usage?: UsageOptions;
  readonly clock: Omit<LeaseExpiryOptions, 'machine' | 'bounds' | 'peers' | 'clock'> &
    NodeClockOptions;
  /** Called when role, leader or term changed. */
  readonly onLeadership: (leadership: NonNullable<Ready['leadership']>) => void;
  /** Called when this leader has made a change of members, or taken it a step further. */
  readonly onMembership?: ((membership: RaftMembership) => void) | undefined;
  /** Called with each result of the corruption check. */
  readonly onDigest?: ((report: DigestReport) => void) | undefined;
  /** Called when a write has freed space in the store, before the write is acknowledged. */
  readonly onSpaceFreed?: (() => void) | undefined;
  /** Called when durability came later than the call that asked for it: flush again. */
  readonly onDurable: () => void;
}
