/**
 * The public types that the Raft core returns to its caller.
 *
 * The main one is `Ready`. The core does no I/O, so it describes what has to be persisted, sent and
 * applied in a `Ready` batch, and the caller carries it out in the order that `index.ts` specifies.
 * The file also defines the results of the `Raft` methods that can reject a request, and the status
 * reports for monitoring.
 */

import type { RaftMembership } from './configuration.ts';
import type { ChangeRefusal } from './membership/change.ts';
import type { Entry, HardState, NodeId, OutboundMessage, SnapshotPart } from './message.ts';
import type { ProgressState } from './progress.ts';

/**
 * The role of a node. A pre-candidate is checking whether it could win an election before it
 * increments its term (Raft dissertation 9.6).
 */
export type Role = 'follower' | 'pre-candidate' | 'candidate' | 'leader';

/**
 * A linearizable read that the leader has confirmed, as listed in `Raft.ready().reads`. Serve the
 * read once the state machine has applied the log up to `index`.
 */
export interface ConfirmedRead {
  /** The id of this read, as returned by the `Raft.readIndex` call that started it. */
  readonly readId: number;
  /** The log index that the state machine must have applied before you serve this read. */
  readonly index: number;
}

/** A node's role, and its view of the current term and leader. */
export interface Leadership {
  /** The role of this node. */
  readonly role: Role;
  /** The id of the leader, or absent if no leader is known. */
  readonly leaderId?: NodeId;
  /** The latest term that this node has seen. */
  readonly currentTerm: number;
}

/** A batch of work from `Raft.ready`: what to persist, send and apply, and which reads to serve. */
export interface Ready {
  /**
   * The sequence number of this batch of work from `Raft.ready()`, starting at 1. If you persist
   * batches asynchronously, pass it to `Raft.durable` to report which one has reached the disk.
   */
  readonly batch: number;
  /**
   * The node's new term and vote, or absent if they are unchanged. Persist them together with this
   * batch's log `entries`, before you send the messages in `messagesAfterDurable`.
   */
  readonly hardState?: HardState;
  /**
   * The new log entries to append to storage. If storage already has an entry at the index of the
   * first one, delete that entry and all later ones before you append.
   */
  readonly entries: readonly Entry[];
  /**
   * The messages to send immediately. This lets a leader replicate entries in parallel with its own
   * disk write (Raft dissertation 10.2.1).
   */
  readonly messages: readonly OutboundMessage[];
  /**
   * The Raft messages to send only after you have persisted this batch and all earlier ones. A
   * batch is the result of one call to `Raft.ready()`.
   */
  readonly messagesAfterDurable: readonly OutboundMessage[];
  /**
   * The chunks of a snapshot that this node has received from the leader. First store the log
   * `entries` from the same `Raft.ready()` result, and then store the chunks in order. Once the
   * last chunk is stored, replace the state machine's state with the snapshot and call
   * `Raft.installed`.
   */
  readonly snapshotParts: readonly SnapshotPart[];
  /**
   * The index up to which log entries are committed and may be applied. You can apply the entries
   * in chunks of any size. The index never decreases. You already have every entry up to this
   * index: each was either in your storage at startup or returned by `Raft.ready()`.
   */
  readonly commitIndex: number;
  /**
   * The linearizable reads, started with `Raft.readIndex`, that have been confirmed. Serve each one
   * once its `index` is applied. Each read is reported once.
   */
  readonly reads: readonly ConfirmedRead[];
  /** The ids of the `Raft.readIndex` reads that could not be confirmed. Retrying them is safe. */
  readonly readsAborted: readonly number[];
  /** The node's role, leader and term, if any of them changed since the last `Raft.ready()`. */
  readonly leadership?: Leadership;
  /**
   * The cluster configuration in effect, if it changed since the last `Raft.ready()`. The change
   * can be a return to an earlier configuration, if the log was truncated. Handle this field first,
   * because the messages, commits and reads in the same `ready()` result may depend on the new
   * configuration.
   */
  readonly membership?: RaftMembership;
}

/**
 * The result of `Raft.propose`. An accepted entry is in the leader's log, but is not committed yet.
 */
export type ProposeResult =
  | { readonly accepted: true; readonly index: number; readonly term: number }
  | {
      readonly accepted: false;
      readonly reason: 'not-leader' | 'transferring' | 'uncommitted-limit';
      readonly leaderId?: NodeId;
    };

/**
 * The result of `Raft.proposeChange`. If the membership change is accepted, the leader has appended
 * it to its log and already uses the new configuration. The change is not committed yet.
 *
 * The rejection reason `no-commit-in-term` means that the leader is newly elected, so retry
 * shortly. `stale-configuration` means that you passed the `expectedIndex` option, and its value is
 * not the log index of the current configuration.
 */
export type ProposeChangeResult =
  | { readonly accepted: true; readonly index: number; readonly term: number }
  | {
      readonly accepted: false;
      readonly reason: 'not-leader' | 'transferring' | 'no-commit-in-term' | 'stale-configuration';
      readonly leaderId?: NodeId;
    }
  | ChangeRefusal;

/**
 * The result of `Raft.transferLeadership`. An accepted transfer has started, but may still fail.
 */
export type TransferResult =
  | { readonly accepted: true }
  | {
      readonly accepted: false;
      readonly reason: 'not-leader' | 'unknown-node' | 'learner' | 'already-leader';
      readonly leaderId?: NodeId;
    };

/**
 * The result of `Raft.readIndex`, which starts a linearizable read. If the read is accepted, a
 * later call to `Raft.ready()` reports its outcome under the same `readId`. It is rejected if no
 * leader is known (`no-leader`) or too many reads are pending (`reads-limit`).
 */
export type ReadIndexResult =
  | { readonly accepted: true; readonly readId: number }
  | { readonly accepted: false; readonly reason: 'no-leader' | 'reads-limit' };

/** A leader's view of replication to one peer, for monitoring and tests. */
export interface ProgressStatus {
  /**
   * How the leader is currently replicating to the peer. It is searching for the point where their
   * logs match (`probe`), streaming entries (`replicate`), or sending a `snapshot`.
   */
  readonly state: ProgressState;
  /** Whether the peer is a learner, which receives the log but does not vote. */
  readonly isLearner: boolean;
  /** The highest index known to be durable on the peer and to match the leader's log. */
  readonly matchIndex: number;
  /** The index of the next entry that the leader will send to the peer. */
  readonly nextIndex: number;
  /** The number of entries that were sent to the peer but not yet acknowledged. */
  readonly inflightEntries: number;
  /** The number of payload bytes that were sent to the peer but not yet acknowledged. */
  readonly inflightBytes: number;
  /**
   * The progress of the snapshot that the leader is sending to the peer, if any. `index` is the
   * last log index that the snapshot covers, and `offset` is the number of bytes that the peer has
   * received.
   */
  readonly snapshot?: { readonly index: number; readonly offset: number };
}

/** The result of `Raft.status()`: a point-in-time copy of a node's state, as plain data. */
export interface RaftStatus {
  /** The id of the node. */
  readonly id: NodeId;
  /** The node's role in `currentTerm`. */
  readonly role: Role;
  /** The latest term that the node has seen. */
  readonly currentTerm: number;
  /** The candidate that the node voted for in `currentTerm`, if any. */
  readonly votedFor?: NodeId;
  /** The leader of `currentTerm`, if known. */
  readonly leaderId?: NodeId;
  /** The highest index that is known to be committed. */
  readonly commitIndex: number;
  /** The highest index that the state machine has applied, as reported with `Raft.applied`. */
  readonly lastApplied: number;
  /** The index of the last entry in the log. */
  readonly lastLogIndex: number;
  /** The term of the last entry in the log. */
  readonly lastLogTerm: number;
  /** The first index still in the log, or `lastLogIndex + 1` if the log is empty. */
  readonly firstLogIndex: number;
  /** The highest index up to which the log is on this node's stable storage. */
  readonly stableIndex: number;
  /** The highest log index that every member of the cluster is known to have stored. */
  readonly replicatedByAll: number;
  /** The target of the leadership transfer in progress, if any. */
  readonly transferee?: NodeId;
  /** The number of pending ReadIndex reads at this node, both local and from followers. */
  readonly readsWaiting: number;
  /**
   * The cluster configuration that the node is using, and the index of its log entry. The
   * configuration is committed if `membership.index` is at most `commitIndex`.
   */
  readonly membership?: RaftMembership;
  /**
   * On a leader, the replication progress of every other member. A node that is being removed from
   * the cluster is included until its removal is committed.
   */
  readonly progress?: Readonly<Record<NodeId, ProgressStatus>>;
}

/** A node's election timer and recent vote rejections, for monitoring. */
export interface ElectionStatus {
  /**
   * The state of the election timer. Absent on a leader, and on a node that cannot start an
   * election, such as a learner. Also absent while the cluster is idle and has suspended its
   * heartbeats and elections.
   */
  readonly timer?: {
    /** The randomized election timeout, in ticks. */
    readonly timeoutTicks: number;
    /**
     * The number of ticks left until the node starts an election. The countdown restarts when the
     * node hears from a leader or grants a vote.
     */
    readonly leftTicks: number;
  };
  /** The last eight vote requests that the node rejected, oldest first. */
  readonly refusals: readonly VoteRefusal[];
}

/** A vote request that a node rejected, with the reason, as listed in `Raft.election.refusals`. */
export interface VoteRefusal {
  /** The number of vote requests that the node rejected since it started, including this one. */
  readonly count: number;
  /** The node that requested the vote. */
  readonly candidate: NodeId;
  /** The term for which the vote was requested. */
  readonly term: number;
  /** Whether the rejected request was a RequestVote or a PreVote. */
  readonly kind: 'request-vote' | 'pre-vote';
  /**
   * Why the vote request was rejected. Either the candidate's term or log is out of date, or this
   * node has already voted for another candidate or knows of a leader.
   */
  readonly reason: 'old-term' | 'old-log' | 'has-voted' | 'has-leader';
}
