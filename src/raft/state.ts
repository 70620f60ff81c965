/**
 * The complete state of one Raft node, as plain data, and a few small operations on it. Nearly
 * every function of the Raft core takes a `RaftState` as its first argument and mutates it. Field
 * names follow Figure 2 of the Raft paper where it has them.
 *
 * A field is changed only by the role transitions in `roles/transition.ts` and by the handler that
 * owns it. "The caller" is the code that drives the core and does its I/O. It receives its work in
 * `Ready` batches, which are built from `outbox` and tracked in `handed`.
 */
import { assert } from './assert.ts';
import type { Configuration, RaftMembership } from './configuration.ts';
import { createLog, type Log, membershipAt, newestMembership } from './log.ts';
import type { HardState, NodeId, OutboundMessage, SnapshotPart } from './message.ts';
import type { ResolvedRaftOptions } from './options.ts';
import type { Progress } from './progress.ts';
import type { ConfirmedRead, Leadership, Role, VoteRefusal } from './ready.ts';

export interface RaftState {
  readonly id: NodeId;
  readonly options: ResolvedRaftOptions;
  /**
   * The newest membership in the log, committed or not. `configuration` is a shorthand for
   * `membership.configuration`. Only `adoptConfiguration` changes the two.
   */
  membership: RaftMembership;
  configuration: Configuration;

  /** Invariant: the term never decreases. Only `raiseTerm` changes it. */
  currentTerm: number;
  /** Invariant: the vote is set at most once per term, and cleared only when the term increases. */
  votedFor: NodeId | undefined;
  role: Role;
  /** The leader of `currentTerm`, if known. Invariant: there is at most one per term. */
  leaderId: NodeId | undefined;

  readonly log: Log;
  /** Invariant: lastApplied <= commitIndex <= log.lastIndex, and neither of the two decreases. */
  commitIndex: number;
  lastApplied: number;
  /**
   * An index that another node knows to be committed, as reported to `Raft.leaderEnded`. This node
   * does not campaign while its log is shorter.
   */
  committedElsewhere: number;
  /** Follower: the last index known to match the log of the current term's leader. */
  verifiedIndex: number;
  /** The index up to which all members have stored the log. */
  replicatedByAll: number;
  /** The newest snapshot that the caller has. Its index and term are 0 if there is none. */
  snapshot: SavedSnapshot;
  /** Follower: the snapshot that is being received. */
  incoming: IncomingSnapshot | undefined;

  readonly timers: Timers;
  /** Whether the last tick found a calm cluster, in which peers may be spare (`spare-peers.ts`). */
  maySpare: boolean;
  /** Candidate or pre-candidate: the votes of this campaign. A node's first response is final. */
  readonly votes: Map<NodeId, boolean>;
  /** The most recent vote requests that this node rejected. They are kept for diagnostics only. */
  refusals: readonly VoteRefusal[];
  /** The leader's state. Set exactly while `role` is `leader`. */
  leadership: LeaderState | undefined;
  readonly reads: ReadQueue;
  /**
   * The next id for a read or a ReadIndex request, which share one sequence
   * (`reads/read-index.ts`). No id is used twice.
   */
  nextReadId: number;

  outbox: Outbox;
  readonly handed: HandedOut;
}

/** The index and term of the last log entry that a snapshot covers. */
export interface SnapshotPosition {
  /** The index of the last entry that the snapshot covers. */
  readonly index: number;
  /** The term of the last entry that the snapshot covers. */
  readonly term: number;
}

/** A snapshot's position, and the membership in effect there. */
export interface SavedSnapshot extends SnapshotPosition {
  readonly membership: RaftMembership;
}

/**
 * The linearizable reads that await confirmation: from a quorum if this node is the leader, and
 * from the leader otherwise. One ReadIndex request at a time covers all reads queued before it.
 */
interface ReadQueue {
  /** The unconfirmed reads, oldest first. */
  readonly waiting: WaitingRead[];
  /** The id of the ReadIndex request in flight, or 0 if there is none. */
  pendingReadId: number;
  /** The tick at which the pending request was sent. */
  requestedAt: number;
  /**
   * The commit index when the pending request was sent. A leader confirms the reads at this index.
   */
  index: number;
}

/** The part of the state that the core's caller may read directly. */
export interface RaftView
  extends Readonly<
    Pick<
      RaftState,
      | 'role'
      | 'currentTerm'
      | 'leaderId'
      | 'votedFor'
      | 'membership'
      | 'commitIndex'
      | 'replicatedByAll'
    >
  > {
  readonly log: Readonly<Pick<Log, 'lastIndex' | 'lastTerm'>>;
  readonly timers: Readonly<Pick<Timers, 'leaseNow'>>;
}

interface WaitingRead {
  readonly readId: number;
  /** The follower that requested the read, or undefined for a read by a local client. */
  readonly from: NodeId | undefined;
  /** The read is covered by any ReadIndex request whose id is at least this value. */
  readonly minRequestId: number;
}

interface IncomingSnapshot extends SnapshotPosition {
  readonly from: NodeId;
  /** The number of bytes received so far, which is the offset of the next part. */
  readonly nextOffset: number;
  readonly membership: RaftMembership | undefined;
}

/**
 * The node's two clocks and its timers. All values are in ticks, and times count from the node's
 * creation.
 */
interface Timers {
  /**
   * The clock for election and heartbeat timers. It excludes the time in which the node was stalled
   * or quiescent, that is, idle with its timers paused (`quiescence.ts`).
   */
  now: number;
  /** The lease clock, which counts every tick that has passed. Read leases are measured on it. */
  leaseNow: number;
  /** The value of `now` at the last `tick`. */
  tickedAt: number;
  /** When the election timer was last reset. */
  electionResetAt: number;
  /** The current randomized election timeout, counted from `electionResetAt`. */
  electionTicks: number;
  /** The election timer does not fire before this time, which the `startTicks` option sets. */
  electionNotBefore: number;
  heartbeatSentAt: number;
  /**
   * When this node last heard from a leader, or undefined if it need not protect one. For
   * `electionTicksMin` from then, `hasRecentLeaderContact` is true.
   */
  leaderContactAt: number | undefined;
  /** Follower: whether the leader's latest heartbeat announced quiescence. */
  isLeaderQuiescent: boolean;
  /** Follower: whether the leader sends it entries sooner than to others (`spare-peers.ts`). */
  isQuick: boolean;
}

/** The volatile state of a leader, which is reinitialized after each election. */
export interface LeaderState {
  /**
   * The replication state of every other member, and of nodes whose removal is not committed yet.
   */
  readonly progress: Map<NodeId, Progress>;
  /**
   * The index of the no-op that started the term. Until that entry is committed, the leader's
   * commit index may be stale.
   */
  readonly termStartIndex: number;
  /** The target of the leadership transfer in progress. Proposals are rejected while it is set. */
  transferee: NodeId | undefined;
  transferStartedAt: number;
  /** When a client last waited for the cluster or a node campaigned, on the lease clock. */
  lastBusyAt: number;
  /**
   * When the leader's heartbeats began to announce quiescence, on the lease clock. Sending an
   * AppendEntries resets this to undefined.
   */
  quiescenceAnnouncedAt: number | undefined;
  /**
   * Whether TimeoutNow was sent in this term. That message may arrive at any later time and lets
   * its recipient win an election immediately, so the leader cannot hold a read lease for the rest
   * of the term.
   */
  isLeaseForfeited: boolean;
  /** Whether a membership change is in progress (`membership/reconfiguration.ts`). */
  isChanging: boolean;
  /**
   * Whether a configuration in which this leader is not a voter is committed. If so, the leader is
   * about to step down.
   */
  isLeaving: boolean;
  /** The commit index at the last heartbeat. */
  heartbeatCommitIndex: number;
  /** The commit index one heartbeat earlier. A peer that has reached it counts as caught up. */
  catchUpIndex: number;
  /** Whether any peer is spare. This and the following fields belong to `spare-peers.ts`. */
  hasSpares: boolean;
  /** When the last proposal was appended, and when streaming ends, on the lease clock. */
  proposedAt: number;
  streamsUntil: number;
  /** The end of the log at the last tick. */
  tickedIndex: number;
}

/** The output collected for the next `Ready`, other than entries and hard state. */
export interface Outbox {
  messages: OutboundMessage[];
  messagesAfterDurable: OutboundMessage[];
  snapshotParts: SnapshotPart[];
  reads: ConfirmedRead[];
  readsAborted: number[];
}

/**
 * What earlier `Ready` batches handed to the caller, so that the next one reports only changes.
 * Also tracks which of those batches are not yet durable.
 */
interface HandedOut {
  batch: number;
  hardState: HardState;
  commitIndex: number;
  leadership: Leadership;
  membership: RaftMembership;
  /**
   * The writes not yet reported as durable, oldest first. There is at most one for each batch that
   * the caller has in progress.
   */
  readonly writes: PendingWrite[];
  durableHardState: HardState;
}

interface PendingWrite {
  readonly batch: number;
  /** The first index that the batch writes, or undefined if it has no entries. */
  readonly firstIndex: number | undefined;
  readonly hardState: HardState | undefined;
}

/** The size of the range of read ids that is reserved for each start (incarnation) of a node. */
const readIdsPerIncarnation = 2 ** 32;

/** Creates the state of a starting node. It is always a follower, whatever it was before (§5.2). */
export function createState(options: ResolvedRaftOptions): RaftState {
  const { id, hardState, applied, electionTicksMin, electionTicksMax } = options;
  const log = createLog(options.log, options.membership);
  const membership = newestMembership(log);
  const { currentTerm } = hardState;
  return {
    id,
    options,
    membership,
    configuration: membership.configuration,
    currentTerm,
    votedFor: hardState.votedFor,
    role: 'follower',
    leaderId: undefined,
    log,
    commitIndex: applied,
    committedElsewhere: 0,
    lastApplied: applied,
    verifiedIndex: applied,
    replicatedByAll: 0,
    snapshot: savedSnapshot(log, {
      index: options.log.snapshotIndex,
      term: options.log.snapshotTerm,
    }),
    incoming: undefined,
    timers: {
      now: 0,
      leaseNow: 0,
      tickedAt: 0,
      electionResetAt: 0,
      electionTicks: options.drawElectionTicks(electionTicksMin, electionTicksMax),
      electionNotBefore: options.startTicks,
      heartbeatSentAt: 0,
      // A restarted node may have acknowledged a heartbeat just before it crashed. The leader's
      // lease relies on that, so the node behaves as if it had just heard from a leader.
      leaderContactAt: options.mayHavePromised ? 0 : undefined,
      isLeaderQuiescent: false,
      isQuick: false,
    },
    maySpare: false,
    votes: new Map(),
    refusals: [],
    leadership: undefined,
    reads: { waiting: [], pendingReadId: 0, requestedAt: 0, index: 0 },
    nextReadId: options.incarnation * readIdsPerIncarnation + 1,
    outbox: createOutbox(),
    handed: {
      batch: 0,
      hardState,
      commitIndex: applied,
      leadership: { role: 'follower', currentTerm },
      membership,
      writes: [],
      durableHardState: hardState,
    },
  };
}

/** Adds the membership to a snapshot position, which must be within the log or at its base. */
export function savedSnapshot(log: Log, { index, term }: SnapshotPosition): SavedSnapshot {
  const membership = membershipAt(log, index);
  assert(
    membership !== undefined,
    "The cluster membership at a snapshot's index must be known.",
    'caller',
  );
  return { index, term, membership };
}

export function createOutbox(): Outbox {
  return { messages: [], messagesAfterDurable: [], snapshotParts: [], reads: [], readsAborted: [] };
}

/**
 * Records that a peer responded, and returns its replication state. Returns undefined if this node
 * is not the leader, or no longer replicates to that peer.
 */
export function recordPeerContact(
  { leadership, timers }: RaftState,
  from: NodeId,
): Progress | undefined {
  const peer = leadership?.progress.get(from);
  if (peer !== undefined) peer.lastContactAt = timers.now;
  return peer;
}

/** Returns the term and vote in the form in which they are persisted. */
export function hardStateOf({ currentTerm, votedFor }: RaftState): HardState {
  return votedFor === undefined ? { currentTerm } : { currentTerm, votedFor };
}

/**
 * Whether this node is the leader, or has heard from one within the minimum election timeout. With
 * CheckQuorum, a node does not help to elect another leader during that time. Read leases depend on
 * this promise (dissertation 6.4.1).
 */
export function hasRecentLeaderContact({ role, timers, options }: RaftState): boolean {
  if (role === 'leader') return true;
  const { leaderContactAt, now } = timers;
  return leaderContactAt !== undefined && now - leaderContactAt < options.electionTicksMin;
}

/**
 * Returns the last index known to match the log of the current term's leader.
 *
 * An entry of the current term can only have come from that leader, and by Log Matching all entries
 * before it match too. This is how a node that restarts in the middle of a term knows how much of
 * its log is verified.
 */
export function verifiedThrough({
  log,
  currentTerm,
  verifiedIndex,
  commitIndex,
}: RaftState): number {
  if (log.lastTerm === currentTerm) return log.lastIndex;
  return Math.max(verifiedIndex, commitIndex);
}

/** Follower: adopts the leader's commit index, but only as far as the logs are known to match. */
export function advanceCommitTo(state: RaftState, leaderCommit: number): void {
  const index = Math.min(leaderCommit, verifiedThrough(state));
  state.commitIndex = Math.max(state.commitIndex, index);
}
