/**
 * Raft: one node's core behind one door. `index.ts` tells the contract.
 */

import { assert } from './assert.js';
import type { Configuration, RaftMembership } from './configuration.js';
import { confirmDurable, isReadyDue, takeReady } from './leadership-transfer.js';
import { compactThrough, indexLeaving, lastIndex, lastTerm, membershipAt, termAt } from './log.js';
import type { MemberChange } from './membership/change.js';
import { type ChangeOptions, isCaughtUp, proposeChange } from './membership/reconfiguration.js';
import type { Message, NodeId } from './message.js';
import { type RaftOptions, resolveOptions } from './options.js';
import { dueTicks, elapse, endQuiescence } from './quiescence.js';
import { holdsLease } from './reads/lease.js';
import { askReadIndex } from './reads/read-index.js';
import type {
  ElectionStatus,
  ProposeChangeResult,
  ProposeResult,
  RaftStatus,
  ReadIndexResult,
  Ready,
  Role,
  TransferResult,
} from './ready.js';
import { handleUnreachable } from './replication.js';
import { campaign, succeed } from './roles/candidate.js';
import { tickElection } from './roles/follower.js';
import { hasRecentQuorumContact, propose, tickLeader, transferLeadership } from './roles/leader.js';
import { becomeFollower } from './roles/transition.js';
import { completeInstall, oldestTransfer, refuseInstall, restartTransfer } from './snapshot.js';
import {
  createState,
  hasRecentLeaderContact,
  type RaftState,
  type SnapshotPosition,
  savedSnapshot,
} from './state.js';
import { electionOf, heardPeers, statusOf } from './status.js';
import { step } from './step.js';

/** What the caller knows of the cluster at a tick. */
export interface TickOptions {
  /** Whether a client waits for the cluster, or a node is down, paused or cut off. Default true. */
  readonly isAwaited?: boolean;
}

/** One node of Raft. Calls change its state, and `ready()` says what the caller has to do. */
export class Raft {
  readonly #state: RaftState;

  /** Throws TypeError or RangeError when an option is out of range. Starts as a follower. */
  constructor(options: RaftOptions) {
    this.#state = createState(resolveOptions(options));
  }

  /**
   * Lets time pass. Call it before you handle the messages that came in that time. The lease clock
   * advances by all of it. From one call of `tick` to the next, the timers advance by at most one
   * heartbeat interval. So a stall of this node deposes nobody.
   *
   * Lease reads are safe only if every node passes all elapsed ticks to `elapse` or `tick`
   * before each `step`.
   */
  elapse(ticks: number): void {
    elapse(this.#state, ticks);
  }

  /**
   * Lets time pass and does what is due. Call it with 0 if `elapse` has counted the ticks. With
   * `isAwaited: false`, the cluster may be quiescent (`quiescence.ts`).
   */
  tick(elapsedTicks: number = 1, { isAwaited = true }: TickOptions = {}): void {
    const state = this.#state;
    elapse(state, elapsedTicks);
    state.timers.tickedAt = state.timers.now;
    if (isAwaited) endQuiescence(state);
    if (state.leadership !== undefined) tickLeader(state, state.leadership);
    else tickElection(state);
  }

  /** After how many ticks `tick` has something to do. Infinity: only when somebody waits. */
  get dueTicks(): number {
    return dueTicks(this.#state);
  }

  /** All ticks that have passed since this node started. */
  get ticks(): number {
    return this.#state.timers.leaseNow;
  }

  /** Handles a message from a peer; one for another node is ignored. */
  step(message: Message): void {
    step(this.#state, message);
  }

  /**
   * Appends a command at the leader; elsewhere names the leader. Committed once `commitIndex` says
   * so.
   */
  propose(payload: Uint8Array): ProposeResult {
    return propose(this.#state, payload);
  }

  /**
   * Begins a membership change at the leader. All steps are one change, and only one can be in
   * progress. It is complete when `membership` has no outgoing voters and is committed.
   */
  proposeChange(
    changes: readonly MemberChange[],
    options: ChangeOptions = {},
  ): ProposeChangeResult {
    return proposeChange(this.#state, changes, options);
  }

  /**
   * Whether a peer of this leader answers, and has what was committed up to two heartbeats ago.
   * Wait for that before you promote a learner. False if this node does not lead.
   */
  isCaughtUp(id: NodeId): boolean {
    return isCaughtUp(this.#state, id);
  }

  /**
   * Starts an election now, as a timeout would. Does nothing at a leader and at a learner, nor
   * under CheckQuorum while a leader is heard: this node has promised that leader not to (see
   * `reads/lease.ts`); `transferLeadership` is the way to replace it.
   */
  campaign(): void {
    const state = this.#state;
    const isBound = state.options.checkQuorum && hasRecentLeaderContact(state);
    if (state.role !== 'leader' && !isBound) campaign(state);
  }

  /**
   * Reports that the leader of this term has stopped permanently. So this node no longer has to
   * protect it from an election. It no longer protects earlier leaders either: that ended when this
   * one was elected. A report that comes after the next election is ignored, so it never harms the
   * successor. If `campaigns` is true, this node campaigns at once.
   *
   * `committed` is an index that another node knows to be committed. This node does not campaign
   * until its log is that long. It could only win if a majority had lost entries, as old copies have.
   */
  leaderEnded(
    term: number,
    options: { readonly campaigns?: boolean; readonly committed?: number } = {},
  ): void {
    const state = this.#state;
    const { campaigns = false, committed = 0 } = options;
    state.committedElsewhere = Math.max(state.committedElsewhere, committed);
    const { timers } = state;
    const latest = timers.now + 3 * state.options.electionTicksMax;
    timers.electionNotBefore = Math.min(timers.electionNotBefore, latest);
    if (state.currentTerm > term) return;
    becomeFollower(state, term);
    state.timers.leaderContactAt = undefined;
    if (campaigns) succeed(state);
  }

  /**
   * Asks the leader to hand over to a voter. Accepted means begun; it ends after electionTicksMin.
   */
  transferLeadership(to: NodeId): TransferResult {
    return transferLeadership(this.#state, to);
  }

  /**
   * Asks up to which index this node must have applied to serve a linearizable read. The answer
   * comes as `reads` or `readsAborted` of a later `ready()`, under the id returned.
   */
  readIndex(): ReadIndexResult {
    return askReadIndex(this.#state);
  }

  /**
   * The index to serve a read at right now, when this leader's lease holds; otherwise undefined.
   * `elapsedTicks` have passed since `elapse` or `tick`.
   */
  leaseReadIndex(elapsedTicks: number = 0): number | undefined {
    const state = this.#state;
    const { leadership, commitIndex } = state;
    if (leadership === undefined || !holdsLease(state, leadership, elapsedTicks)) return undefined;
    return commitIndex;
  }

  /** True when `ready()` would ask for something. */
  hasReady(): boolean {
    return isReadyDue(this.#state);
  }

  /** Takes the batch of everything that is to be done. */
  ready(): Ready {
    return takeReady(this.#state);
  }

  /**
   * Reports that everything handed out up to entry (index, term) and the hard state are on stable
   * storage. Without `batch` this speaks of all batches taken so far; with it of those up to that
   * one.
   */
  durable(index: number, term: number, batch: number = this.#state.handed.batch): void {
    confirmDurable(this.#state, { index, term, batch });
  }

  /**
   * Reports that a message to the peer could not be sent; appends to it pause until it is heard.
   */
  reportUnreachable(id: NodeId): void {
    const { leadership } = this.#state;
    if (leadership !== undefined) handleUnreachable(leadership, id);
  }

  /** Reports that the state machine has applied everything up to the index. */
  applied(index: number): void {
    const state = this.#state;
    assert(index <= state.commitIndex, 'only committed entries are applied');
    assert(index >= state.lastApplied, 'lastApplied never decreases');
    state.lastApplied = index;
  }

  /**
   * Forgets the metadata of entries up to the index, which must be applied, durable and in a
   * snapshot. A follower that needs one of them gets the snapshot.
   */
  compact(index: number): void {
    assert(index <= this.#state.lastApplied, 'only applied entries are compacted');
    assert(index <= this.#state.snapshot.index, 'only what is in a snapshot is compacted');
    compactThrough(this.#state.log, index);
  }

  /** Reports that the caller has a snapshot of everything up to entry (index, term). */
  snapshotTaken(index: number, term: number): void {
    const state = this.#state;
    assert(index <= state.lastApplied, 'only what was applied is in a snapshot');
    if (index > state.snapshot.index) state.snapshot = savedSnapshot(state.log, { index, term });
  }

  /**
   * Reports that the parts of a snapshot were put together, stored, and taken for the state of the
   * state machine, which has now applied everything up to `index`. `membership` is that of the
   * parts. It is needed if messages were handled since the batch with the last part.
   */
  installed(index: number, term: number, membership?: RaftMembership): void {
    completeInstall(this.#state, { index, term }, membership);
  }

  /** Reports that the received snapshot is unusable. The leader is asked to send it again. */
  installRefused(): void {
    refuseInstall(this.#state);
  }

  /** Reports that the snapshot that a peer is being sent is gone. */
  snapshotGone(to: NodeId): void {
    const state = this.#state;
    const peer = state.leadership?.progress.get(to);
    if (peer !== undefined) restartTransfer(state, peer);
  }

  /**
   * The oldest snapshot that is being sent to a responsive peer. Keep it until it has been sent,
   * and also the entries after it.
   */
  get transfer(): SnapshotPosition | undefined {
    return oldestTransfer(this.#state);
  }

  /** The voters and learners in force at this node. */
  get configuration(): Configuration {
    return this.#state.configuration;
  }

  /** That configuration, and the index of its entry. */
  get membership(): RaftMembership {
    return this.#state.membership;
  }

  /**
   * The membership that holds at the index, to be stored with a snapshot of that index. Undefined
   * after the end of the log, and where compaction has forgotten it.
   */
  configurationAt(index: number): RaftMembership | undefined {
    return membershipAt(this.#state.log, index);
  }

  /** The peers that a leader has heard from recently. None if this node does not lead. */
  get heardPeers(): NodeId[] {
    return heardPeers(this.#state);
  }

  /** @internal Whether this node leads and a quorum has responded within an election timeout. */
  get hasActiveQuorum(): boolean {
    const { leadership } = this.#state;
    return leadership !== undefined && hasRecentQuorumContact(this.#state, leadership);
  }

  /** The newest index after which the log still holds at least `byteLength` payload bytes. */
  indexLeaving(byteLength: number): number {
    return indexLeaving(this.#state.log, byteLength);
  }

  /** The state of this node, as plain data. */
  status(): RaftStatus {
    return statusOf(this.#state);
  }

  /** The election timer, and why this node has refused votes. */
  get election(): ElectionStatus {
    return electionOf(this.#state);
  }

  /** Term of the entry at the index; undefined outside what is held. */
  termAt(index: number): number | undefined {
    return termAt(this.#state.log, index);
  }

  /** What this node is in `currentTerm`. */
  get role(): Role {
    return this.#state.role;
  }

  /** The latest term that this node has seen. */
  get currentTerm(): number {
    return this.#state.currentTerm;
  }

  /** Whom this node has voted for in `currentTerm`. */
  get votedFor(): NodeId | undefined {
    return this.#state.votedFor;
  }

  /** The leader of `currentTerm`, if this node knows it. */
  get leaderId(): NodeId | undefined {
    return this.#state.leaderId;
  }

  /** The highest index that is known to be committed. */
  get commitIndex(): number {
    return this.#state.commitIndex;
  }

  /** The index of the last entry in the log. */
  get lastLogIndex(): number {
    return lastIndex(this.#state.log);
  }

  /** The term of that entry. */
  get lastLogTerm(): number {
    return lastTerm(this.#state.log);
  }

  /** Everything up to here is on stable storage at this node. */
  get stableIndex(): number {
    return this.#state.log.stableIndex;
  }

  /** Every member has stored the log up to here. It goes back to 0 when a member is added. */
  get replicatedByAll(): number {
    return this.#state.replicatedByAll;
  }
}
