/**
 * The state of one node, as plain data, in the names of Figure 2.
 *
 * It is changed by `roles/transition.ts` and by the handler that owns the field, nowhere else.
 */
import { assert } from './assert.js';
import type { Configuration, RaftMembership } from './configuration.js';
import { createLog, type Log, lastIndex, lastTerm, membershipAt, newestMembership } from './log.js';
import type { HardState, NodeId, OutboundMessage, SnapshotPart } from './message.js';
import type { ResolvedRaftOptions } from './options.js';
import type { Progress } from './progress.js';
import type { ConfirmedRead, Leadership, Role, VoteRefusal } from './ready.js';

export interface RaftState {
  readonly id: NodeId;
  readonly options: ResolvedRaftOptions;
  /** The newest of the log, and its configuration. Changed by `adoptConfiguration` only. */
  membership: RaftMembership;
  configuration: Configuration;

  /** Invariant: never decreases. Changed by `raiseTerm` only. */
  currentTerm: number;
  /** Invariant: set at most once a term, and cleared only when the term rises. */
  votedFor: NodeId | undefined;
  role: Role;
  /** The leader of `currentTerm`, once heard. Invariant: at most one per term. */
  leaderId: NodeId | undefined;

  readonly log: Log;
  /** Invariant: lastApplied <= commitIndex <= last index; neither decreases. */
  commitIndex: number;
  lastApplied: number;
  /** With a shorter log it does not campaign (`Raft.leaderEnded`). */
  committedElsewhere: number;
  /** Follower: last index that the leader of this term has shown to equal its own log. */
  verifiedIndex: number;
  /** Every member has stored the log up to here. */
  replicatedByAll: number;
  /** The newest snapshot that the caller has; 0 and 0 if none. */
  snapshot: SavedSnapshot;
  /** Follower: the snapshot that is being received. */
  incoming: IncomingSnapshot | undefined;

  readonly timers: Timers;
  /** Candidate: the answers of this campaign; the first answer of a node stands. */
  readonly votes: Map<NodeId, boolean>;
  /** They decide nothing. */
  refusals: readonly VoteRefusal[];
  /** Set exactly while `role` is leader. */
  leadership: LeaderState | undefined;
  readonly reads: ReadQueue;
  /**
   * Reads and questions draw their numbers from here (`reads/read-index.ts`); none is used twice.
   */
  nextReadId: number;

  outbox: Outbox;
  readonly handed: Handed;
}

/** What a snapshot stands for: all entries up to this one. */
export interface SnapshotPosition {
  /** The index of the last entry that it contains. */
  readonly index: number;
  /** The term of that entry. */
  readonly term: number;
}

/** A snapshot, and the members at its index. */
export interface SavedSnapshot extends SnapshotPosition {
  readonly membership: RaftMembership;
}

/** Reads that wait: at a leader for its quorum, elsewhere for the leader. */
interface ReadQueue {
  /** Oldest first. */
  readonly waiting: WaitingRead[];
  /** Number of the question under way; 0 if there is none. */
  pendingReadId: number;
  /** Tick in which it was asked, and the commit index of that moment. */
  askedAt: number;
  index: number;
}

interface WaitingRead {
  readonly readId: number;
  /** The follower that asked; absent for this node's own clients. */
  readonly from: NodeId | undefined;
  /** A question asks for this read if its number is not below this one. */
  readonly since: number;
}

interface IncomingSnapshot extends SnapshotPosition {
  readonly from: NodeId;
  /** Bytes that are here. */
  readonly nextOffset: number;
  readonly membership: RaftMembership | undefined;
}

/** All in ticks since the node was created. */
interface Timers {
  /** Ticks in which this node could act: stalls and quiescence (`quiescence.ts`) are left out. */
  now: number;
  /** All ticks that have passed; leases are measured in these. */
  leaseNow: number;
  /** The value of `now` at the last `tick`. */
  tickedAt: number;
  /** When the election timer was last reset, and when it fires after that. */
  electionResetAt: number;
  electionTicks: number;
  /** It does not fire before this (`startTicks`). */
  electionNotBefore: number;
  heartbeatSentAt: number;
  /**
   * When a leader was last heard; absent: never. A voter's promise to that leader runs from here.
   */
  leaderContactAt: number | undefined;
  /** Follower: whether the leader's newest heartbeat said that it is quiescent. */
  isLeaderQuiescent: boolean;
}

/** Volatile state of a leader; begins afresh with each term. */
export interface LeaderState {
  /** All members but the leader itself, and those whose removal it has yet to commit. */
  readonly progress: Map<NodeId, Progress>;
  /**
   * Index of the noop that opened the term. Until it is committed the commit index may be stale.
   */
  readonly termStartIndex: number;
  /** Who shall take over; proposals are refused meanwhile. */
  transferee: NodeId | undefined;
  transferStartedAt: number;
  /** When somebody last waited or campaigned, on the lease clock. */
  busyAt: number;
  /** Since when its heartbeats say that it is quiescent, on the same clock. An append ends that. */
  announcedAt: number | undefined;
  /**
   * TimeoutNow went out in this term. It may arrive at any later time and lets its receiver win an
   * election at once, so no lease holds for the rest of the term.
   */
  isLeaseForfeited: boolean;
  /** A change of members has steps left (`membership/reconfiguration.ts`). */
  isChanging: boolean;
  /** It is committed that this leader is no voter. It steps down soon. */
  isLeaving: boolean;
  /** The commit index at the last heartbeat, and at the one before it. */
  heartbeatCommitIndex: number;
  catchUpIndex: number;
}

/** What the next `ready()` will hand out besides entries and hard state. */
export interface Outbox {
  messages: OutboundMessage[];
  messagesAfterDurable: OutboundMessage[];
  snapshotParts: SnapshotPart[];
  reads: ConfirmedRead[];
  readsAborted: number[];
}

/** What was handed out so far, and what of it is still on its way to stable storage. */
interface Handed {
  batch: number;
  hardState: HardState;
  commitIndex: number;
  leadership: Leadership;
  membership: RaftMembership;
  /** Oldest first; bounded by the batches that the caller has under way. */
  readonly writes: PendingWrite[];
  durableHardState: HardState;
}

interface PendingWrite {
  readonly batch: number;
  /** First index that the batch writes; absent when it has no entries. */
  readonly firstIndex: number | undefined;
  readonly hardState: HardState | undefined;
}

/** How many read ids one incarnation has. */
const readIdsPerIncarnation = 2 ** 32;

/** A node that has just started: a follower, whatever it was before (§5.2). */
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
      // A node that ran before may have promised a leader just before it crashed to depose nobody.
      leaderContactAt: options.mayHavePromised ? 0 : undefined,
      isLeaderQuiescent: false,
    },
    votes: new Map(),
    refusals: [],
    leadership: undefined,
    reads: { waiting: [], pendingReadId: 0, askedAt: 0, index: 0 },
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

/** The snapshot at a position that the log holds or begins at. */
export function savedSnapshot(log: Log, { index, term }: SnapshotPosition): SavedSnapshot {
  const membership = membershipAt(log, index);
  assert(membership !== undefined, 'the members at a snapshot are known');
  return { index, term, membership };
}

export function createOutbox(): Outbox {
  return { messages: [], messagesAfterDurable: [], snapshotParts: [], reads: [], readsAborted: [] };
}

/** A peer has answered: it lives. Undefined when this node does not lead it any longer. */
export function recordPeerContact(
  { leadership, timers }: RaftState,
  from: NodeId,
): Progress | undefined {
  const peer = leadership?.progress.get(from);
  if (peer !== undefined) peer.lastContactAt = timers.now;
  return peer;
}

/** Term and vote as they must be stored. */
export function hardStateOf({ currentTerm, votedFor }: RaftState): HardState {
  return votedFor === undefined ? { currentTerm } : { currentTerm, votedFor };
}

/**
 * True while this node hears a leader: it leads itself, or a leader spoke within the shortest
 * election timeout. A voter deposes no leader that it hears; leases depend on this promise
 * (dissertation 6.4.1).
 */
export function hasRecentLeaderContact({ role, timers, options }: RaftState): boolean {
  if (role === 'leader') return true;
  const { leaderContactAt, now } = timers;
  return leaderContactAt !== undefined && now - leaderContactAt < options.electionTicksMin;
}

/**
 * The last index up to which the leader of this term has shown its log to equal ours. An entry of
 * the current term can only have come from that leader, and Log Matching vouches for all before it:
 * by this a node that restarts in the middle of a term knows what is verified.
 */
export function verifiedThrough({
  log,
  currentTerm,
  verifiedIndex,
  commitIndex,
}: RaftState): number {
  if (lastTerm(log) === currentTerm) return lastIndex(log);
  return Math.max(verifiedIndex, commitIndex);
}

/** Follows the leader's commit index, but never into a tail that this leader has not verified. */
export function advanceCommitTo(state: RaftState, leaderCommit: number): void {
  const index = Math.min(leaderCommit, verifiedThrough(state));
  state.commitIndex = Math.max(state.commitIndex, index);
}
