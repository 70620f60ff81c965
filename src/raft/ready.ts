/**
 * Ready: one batch of what the core wants done. `index.ts` tells in which order.
 */

import type { RaftMembership } from './configuration.js';
import type { ChangeRefusal } from './membership/change.js';
import type { Entry, HardState, NodeId, OutboundMessage, SnapshotPart } from './message.js';
import type { ProgressState } from './progress.js';

/** A pre-candidate asks whether it could win before it raises its term (dissertation 9.6). */
export type Role = 'follower' | 'pre-candidate' | 'candidate' | 'leader';

/** A read that may be served once `lastApplied >= index`. */
export interface ConfirmedRead {
  /** The id that `Raft.readIndex` returned. */
  readonly readId: number;
  /** The index that has to be applied first. */
  readonly index: number;
}

/** Who leads, as this node sees it. */
export interface Leadership {
  /** The role of this node. */
  readonly role: Role;
  /** Absent while no leader is known. */
  readonly leaderId?: NodeId;
  /** The latest term that this node has seen. */
  readonly currentTerm: number;
}

/** One batch of what the caller has to store, send, apply and answer. */
export interface Ready {
  /** Number of the batch, counted from 1; pass it to `durable()` when writes take time. */
  readonly batch: number;
  /**
   * To be stored together with `entries`, before `messagesAfterDurable` are sent. Absent:
   * unchanged.
   */
  readonly hardState?: HardState;
  /**
   * To be appended. If the first index is not beyond the end of storage, truncate from there first.
   */
  readonly entries: readonly Entry[];
  /** To be sent at once; a leader's appends overlap with its own write (dissertation 10.2.1). */
  readonly messages: readonly OutboundMessage[];
  /** To be sent once this batch and all earlier ones are on stable storage. */
  readonly messagesAfterDurable: readonly OutboundMessage[];
  /**
   * Parts of a snapshot to be stored, in order, after `entries`. When the last one is, the caller
   * puts the state in the place of its own and calls `installed()`.
   */
  readonly snapshotParts: readonly SnapshotPart[];
  /**
   * Apply up to here, in pages of any size. Never decreases, never beyond the entries handed out.
   */
  readonly commitIndex: number;
  /** Confirmed reads, each reported once. */
  readonly reads: readonly ConfirmedRead[];
  /** Reads that ended without an answer; asking again is safe. */
  readonly readsAborted: readonly number[];
  /** Present when role, leader or term differ from the batch before. */
  readonly leadership?: Leadership;
  /**
   * The configuration in force, if it has changed since the last batch, even by a rollback. Act on
   * it first: the messages, commits and reads of this batch may depend on it.
   */
  readonly membership?: RaftMembership;
}

/** The answer to a proposal. Accepted means appended here, not committed. */
export type ProposeResult =
  | { readonly accepted: true; readonly index: number; readonly term: number }
  | {
      readonly accepted: false;
      readonly reason: 'not-leader' | 'transferring' | 'uncommitted-limit';
      readonly leaderId?: NodeId;
    };

/**
 * The answer to `Raft.proposeChange`. Accepted means appended and in force here, not committed.
 * `no-commit-in-term`: the leader is new, so try again soon. `stale-configuration`: `expectedIndex`
 * is not the index of the configuration.
 */
export type ProposeChangeResult =
  | { readonly accepted: true; readonly index: number; readonly term: number }
  | {
      readonly accepted: false;
      readonly reason: 'not-leader' | 'transferring' | 'no-commit-in-term' | 'stale-configuration';
      readonly leaderId?: NodeId;
    }
  | ChangeRefusal;

/** The answer to `Raft.transferLeadership`. Accepted means begun, not done. */
export type TransferResult =
  | { readonly accepted: true }
  | {
      readonly accepted: false;
      readonly reason: 'not-leader' | 'unknown-node' | 'learner' | 'already-leader';
      readonly leaderId?: NodeId;
    };

/** The answer to `Raft.readIndex`. A later `Ready` names an accepted read by its `readId`. */
export type ReadIndexResult =
  | { readonly accepted: true; readonly readId: number }
  | { readonly accepted: false; readonly reason: 'no-leader' | 'reads-limit' };

/** A leader's view of one peer, for people and tests. */
export interface ProgressStatus {
  /** How the leader sends to it. */
  readonly state: ProgressState;
  /** Whether it receives the log without a vote. */
  readonly isLearner: boolean;
  /** The highest index that is known to be durable there and equal to the leader's log. */
  readonly matchIndex: number;
  /** The index that is sent next. */
  readonly nextIndex: number;
  /** Entries that were sent and are not acknowledged. */
  readonly inflightEntries: number;
  /** The payload bytes of those entries. */
  readonly inflightBytes: number;
  /** While it gets a snapshot: which one, and how many bytes of it are there. */
  readonly snapshot?: { readonly index: number; readonly offset: number };
}

/** A snapshot of the core as plain data. */
export interface RaftStatus {
  /** The name of this node. */
  readonly id: NodeId;
  /** What it is in `currentTerm`. */
  readonly role: Role;
  /** The latest term that it has seen. */
  readonly currentTerm: number;
  /** Whom it has voted for in that term. */
  readonly votedFor?: NodeId;
  /** The leader of that term, if it is known. */
  readonly leaderId?: NodeId;
  /** The highest index that is known to be committed. */
  readonly commitIndex: number;
  /** The highest index that the caller has reported as applied. */
  readonly lastApplied: number;
  /** The index of the last entry in the log. */
  readonly lastLogIndex: number;
  /** The term of that entry. */
  readonly lastLogTerm: number;
  /** First index still held; lastLogIndex + 1 when none is. */
  readonly firstLogIndex: number;
  /** Everything up to here is on stable storage at this node. */
  readonly stableIndex: number;
  /** Every member has stored the log up to here. */
  readonly replicatedByAll: number;
  /** The node that a leader is handing over to. */
  readonly transferee?: NodeId;
  /** Reads waiting at this node, for its own clients and for followers. */
  readonly readsWaiting: number;
  /** The configuration in force. It is committed if its index is not above `commitIndex`. */
  readonly membership?: RaftMembership;
  /** At a leader: every other member, and those whose removal it has yet to commit. */
  readonly progress?: Readonly<Record<NodeId, ProgressStatus>>;
}

/** What a viewer can show of a node's elections. */
export interface ElectionStatus {
  /** The election timer. Absent in a leader, in a node that may not campaign, and during quiescence. */
  readonly timer?: {
    /** The timeout that the node has drawn. */
    readonly timeoutTicks: number;
    /** The node campaigns after these, unless it hears a leader or grants a vote. */
    readonly leftTicks: number;
  };
  /** The last eight votes that the node has refused, oldest first. */
  readonly refusals: readonly VoteRefusal[];
}

/** A vote that a node has refused. */
export interface VoteRefusal {
  /** The refusals since the node started, with this one. */
  readonly count: number;
  /** Who has asked. */
  readonly candidate: NodeId;
  /** The term that it has asked for. */
  readonly term: number;
  /** The kind of its request. */
  readonly kind: 'request-vote' | 'pre-vote';
  /** The candidate's term or log is behind, or this node has voted for another or knows a leader. */
  readonly reason: 'old-term' | 'old-log' | 'has-voted' | 'has-leader';
}
