/**
 * The `Raft` class, the public interface to one node of the Raft core.
 *
 * The core is a deterministic state machine with no I/O, clock or threads. The caller feeds it time
 * (`tick`), messages (`step`) and requests (`propose`, `readIndex`). It then collects the resulting
 * work with `ready()`, carries it out, and reports back with `durable` and `applied`. `index.ts`
 * specifies this contract in full.
 *
 * The class is a thin facade. All state is in one `RaftState` object, and most methods delegate to
 * functions in the neighboring files.
 */

import { compact, recordApplied, recordSnapshot } from './compaction.ts';
import type { Configuration, RaftMembership } from './configuration.ts';
import { indexLeaving, membershipAt, termAt } from './log.ts';
import type { MemberChange } from './membership/change.ts';
import { type ChangeOptions, isCaughtUp, proposeChange } from './membership/reconfiguration.ts';
import type { Message, NodeId } from './message.ts';
import { type RaftOptions, resolveOptions } from './options.ts';
import { dueTicks, elapse, endQuiescence, isQuiescent } from './quiescence.ts';
import { holdsLease } from './reads/lease.ts';
import { queueRead } from './reads/read-index.ts';
import type {
  ElectionStatus,
  ProposeChangeResult,
  ProposeResult,
  RaftStatus,
  ReadIndexResult,
  Ready,
  Role,
  TransferResult,
} from './ready.ts';
import { confirmDurable, isOutputDue, isReadyDue, takeReady } from './ready-builder.ts';
import { handleUnreachable } from './replication.ts';
import { campaign } from './roles/candidate.ts';
import { tickElection } from './roles/follower.ts';
import { hasRecentQuorumContact, propose, tickLeader, transferLeadership } from './roles/leader.ts';
import { handleLeaderEnded } from './roles/succession.ts';
import { completeInstall, oldestTransfer, rejectInstall, restartTransfer } from './snapshot.ts';
import { heldAfter, isStreaming, releaseIfIdle } from './spare-peers.ts';
import {
  createState,
  hasRecentLeaderContact,
  type RaftState,
  type RaftView,
  type SnapshotPosition,
} from './state.ts';
import { electionOf, recentlyActivePeers, statusOf } from './status.ts';
import { step } from './step.ts';

/** The options of `Raft.tick`, which tell the node whether the cluster is idle. */
export interface TickOptions {
  /**
   * Whether anything is waiting for the cluster, such as a client with a pending request. Also pass
   * true while a node is down, paused or cut off. Passing false lets an idle cluster stop sending
   * heartbeats. Default: true.
   */
  readonly isAwaited?: boolean | undefined;
}

/**
 * One Raft node, as a deterministic state machine without I/O or timers.
 *
 * You feed the node time, messages and proposals with `tick`, `step` and `propose`. `ready()` then
 * returns what you must persist, send and apply.
 *
 * @example
 * const raft = new Raft({
 *   id: 'n1',
 *   configuration: { voters: ['n1', 'n2', 'n3'] },
 *   heartbeatTicks: 1,
 *   electionTicksMin: 10,
 *   electionTicksMax: 20,
 *   drawElectionTicks: (min, max) => randomInt(min, max + 1),
 * });
 * raft.tick();
 * while (raft.hasReady()) persistSendAndApply(raft.ready());
 */
export class Raft {
  readonly #state: RaftState;

  /**
   * Creates a node, which starts as a follower. Throws a TypeError or RangeError if an option is
   * invalid.
   */
  constructor(options: RaftOptions) {
    this.#state = createState(resolveOptions(options));
  }

  /**
   * Tells the node that time has passed, without firing any timers. If messages arrived during that
   * time, call this method before you pass them to `step`.
   *
   * All of the ticks count toward the expiry of the leader's lease. The lease is the period in
   * which a leader may serve reads without contacting a quorum. Such reads are safe only if every
   * node reports all elapsed ticks, with `elapse` or `tick`, before each `step`.
   *
   * The election and heartbeat timers advance by at most one heartbeat interval between two calls
   * to `tick`. A stall of this node therefore does not depose a leader.
   */
  elapse(ticks: number): void {
    elapse(this.#state, ticks);
  }

  /**
   * Advances the node's time by a number of ticks, and fires any election or heartbeat timer that
   * is due. Pass 0 if you have already reported the ticks with `elapse`. To let an idle cluster
   * stop sending heartbeats, pass `isAwaited: false`. Do so only if no client is waiting and all
   * nodes are reachable.
   */
  tick(elapsedTicks: number = 1, { isAwaited = true }: TickOptions = {}): void {
    const state = this.#state;
    elapse(state, elapsedTicks);
    state.timers.tickedAt = state.timers.now;
    if (isAwaited) endQuiescence(state);
    else state.maySpare = state.options.sparesPeers;
    if (state.leadership !== undefined) tickLeader(state, state.leadership);
    else tickElection(state);
  }

  /**
   * The number of ticks from now until you should call `tick` again. The value is `Infinity` while
   * the cluster is idle and has stopped its heartbeats. In that state, the node needs no tick until
   * a message arrives or a client is waiting.
   */
  get dueTicks(): number {
    return dueTicks(this.#state);
  }

  /** @internal Whether the node's timers are stopped because the cluster is idle. */
  get isQuiescent(): boolean {
    return isQuiescent(this.#state);
  }

  /** @internal The live fields behind the getters, for code that reads many in each iteration. */
  get view(): RaftView {
    return this.#state;
  }

  /** The total number of ticks that have passed since this node started. */
  get ticks(): number {
    return this.#state.timers.leaseNow;
  }

  /** Handles a message from a peer. A message addressed to another node is ignored. */
  step(message: Message): void {
    step(this.#state, message);
  }

  /**
   * Appends a command to the log, if this node is the leader. Otherwise the result is a rejection,
   * which includes the leader's id if it is known. The new entry is committed once `commitIndex`
   * reaches the entry's index, unless a later leader has replaced the entry.
   */
  propose(payload: Uint8Array): ProposeResult {
    return propose(this.#state, payload);
  }

  /**
   * Starts a membership change on the leader. The steps in `changes` are applied as one change, and
   * only one change can be in progress at a time. The change is complete once the configuration in
   * `raft.membership` is committed and is not joint (it has no `outgoing` voters).
   */
  proposeChange(
    changes: readonly MemberChange[],
    options: ChangeOptions = {},
  ): ProposeChangeResult {
    return proposeChange(this.#state, changes, options);
  }

  /**
   * Whether the peer `id` is responsive and has nearly caught up with this leader's log. The peer
   * must have every entry that was committed two heartbeats ago. Wait until this method returns
   * true before you promote a learner. Returns false if this node is not the leader.
   */
  isCaughtUp(id: NodeId): boolean {
    return isCaughtUp(this.#state, id);
  }

  /**
   * Starts an election immediately, as if the election timeout had expired. Does nothing on a
   * leader or a learner.
   *
   * If the `checkQuorum` option is on, the call also does nothing while this node is in contact
   * with a leader. An election would be unsafe then, because that leader may be serving lease reads
   * (reads that do not contact a quorum). Use `transferLeadership` to replace a live leader.
   */
  campaign(): void {
    const state = this.#state;
    const mustProtectLeader = state.options.checkQuorum && hasRecentLeaderContact(state);
    if (state.role !== 'leader' && !mustProtectLeader) campaign(state);
  }

  /**
   * Tells the node that the leader of `term` has stopped permanently, to speed up the next
   * election.
   *
   * A node normally refuses to vote until the leader's lease has expired. The lease is the period
   * in which a leader may serve reads without contacting a quorum. After this call, the node no
   * longer waits for the lease of that leader or any earlier leader. If the node is already in a
   * later term, its role and leader are unaffected, so a late call never harms the new leader.
   *
   * Set `options.campaigns` to make this node start an election immediately.
   *
   * Set `options.committed` to a log index that another node knows to be committed. This node then
   * starts no election until its log reaches that index. With a shorter log, it could win only if a
   * majority had lost entries, for example by being restored from old backups.
   */
  leaderEnded(
    term: number,
    options: {
      readonly campaigns?: boolean | undefined;
      readonly committed?: number | undefined;
    } = {},
  ): void {
    handleLeaderEnded(this.#state, term, options);
  }

  /**
   * Starts transferring leadership from this node to the voter `to`. The leader rejects proposals
   * during the transfer, and abandons it if it has not completed after `electionTicksMin`.
   */
  transferLeadership(to: NodeId): TransferResult {
    return transferLeadership(this.#state, to);
  }

  /**
   * Starts a linearizable read, using the ReadIndex protocol, and returns its `readId`. A later
   * call to `ready()` reports that id: either in `reads`, with the log index to apply before you
   * serve the read, or in `readsAborted` if the read could not be confirmed.
   */
  readIndex(): ReadIndexResult {
    return queueRead(this.#state);
  }

  /**
   * Starts a lease read, which a leader serves without contacting a quorum. Returns the log index
   * that the state machine must have applied before you serve the read.
   *
   * A leader gets a time-limited lease when a quorum acknowledges its heartbeats. Returns
   * `undefined` if this node holds no valid lease, because the read would be unsafe. `elapsedTicks`
   * is the time since the last call to `elapse` or `tick`.
   */
  leaseReadIndex(elapsedTicks: number = 0): number | undefined {
    const state = this.#state;
    const { leadership, commitIndex } = state;
    if (leadership === undefined || !holdsLease(state, leadership, elapsedTicks)) return undefined;
    return commitIndex;
  }

  /**
   * Whether the node has anything for you to persist, send, apply or serve. If so, call `ready()`
   * to get that work.
   */
  hasReady(): boolean {
    return isReadyDue(this.#state);
  }

  /** @internal Like `hasReady`, for a caller that reads `commitIndex` without a `Ready`. */
  hasOutput(): boolean {
    return isOutputDue(this.#state);
  }

  /**
   * Returns the pending work as one batch: what to persist, send and apply, and which reads to
   * serve. Each batch is returned only once, so you must process every one.
   */
  ready(): Ready {
    return takeReady(this.#state);
  }

  /**
   * Tells the node that its term, vote and log are on stable storage. Call this method after you
   * have persisted a batch of work from `ready()`.
   *
   * `index` and `term` identify the last log entry that you persisted. `batch` is the number in the
   * `batch` field of the last batch that you persisted. If you omit `batch`, the call covers all
   * batches returned so far.
   */
  durable(index: number, term: number, batch: number = this.#state.handed.batch): void {
    confirmDurable(this.#state, { index, term, batch });
  }

  /**
   * Reports that a message to a peer could not be sent. The leader pauses replication to that peer
   * until it responds again.
   */
  reportUnreachable(id: NodeId): void {
    const { leadership } = this.#state;
    if (leadership !== undefined) handleUnreachable(leadership, id);
  }

  /**
   * @internal Lets an idle leader send the spare peers their entries (`spare-peers.ts`). Call it
   * after responding to clients, who then do not wait for that. Returns true if a `Ready` is due.
   */
  releaseIfIdle(): boolean {
    return releaseIfIdle(this.#state);
  }

  /** @internal The entries after this index are held back from a peer, so keep them. */
  get heldAfter(): number {
    return heldAfter(this.#state);
  }

  /** @internal Whether this node leads, and proposals follow each other within a heartbeat. */
  get isStreaming(): boolean {
    const { leadership } = this.#state;
    return leadership !== undefined && isStreaming(this.#state, leadership);
  }

  /** Reports that the state machine has applied all entries up to and including `index`. */
  applied(index: number): void {
    recordApplied(this.#state, index);
  }

  /**
   * Discards the log entries up to and including `index` from the node's memory. Those entries must
   * be applied, durable and covered by a snapshot. A follower that needs one of them is sent the
   * snapshot instead.
   *
   * The node keeps only metadata about these entries, such as their terms. Their payloads are in
   * your storage, and this call does not delete them.
   */
  compact(index: number): void {
    compact(this.#state, index);
  }

  /**
   * Tells the node that you have saved a snapshot of the state machine. `index` and `term` identify
   * the last log entry that the snapshot covers.
   */
  snapshotTaken(index: number, term: number): void {
    recordSnapshot(this.#state, { index, term });
  }

  /**
   * Tells the node that you have stored a snapshot from the leader and loaded it into the state
   * machine. `index` and `term` identify the last log entry that the snapshot covers.
   *
   * `membership` is the cluster configuration at that entry. Take it from the snapshot's chunks,
   * which `ready()` returns in `snapshotParts`. You may omit `membership` only if you have not
   * called `step` since `ready()` returned the last chunk.
   */
  installed(index: number, term: number, membership?: RaftMembership): void {
    completeInstall(this.#state, { index, term }, membership);
  }

  /**
   * Tells this follower that the snapshot it received is unusable. The leader then has to send the
   * snapshot again.
   */
  installRefused(): void {
    rejectInstall(this.#state);
  }

  /**
   * Tells this leader that you no longer have the snapshot that it is sending to the peer `to`. The
   * leader restarts the transfer with the newest snapshot.
   */
  snapshotGone(to: NodeId): void {
    const state = this.#state;
    const peer = state.leadership?.progress.get(to);
    if (peer !== undefined) restartTransfer(state, peer);
  }

  /**
   * The oldest snapshot that this leader is sending to a responsive peer, if any. Keep this
   * snapshot and the entries after it until the transfer is complete.
   */
  get transfer(): SnapshotPosition | undefined {
    return oldestTransfer(this.#state);
  }

  /** The voters and learners currently in effect on this node. */
  get configuration(): Configuration {
    return this.#state.configuration;
  }

  /** The current configuration, together with the index of its log entry. */
  get membership(): RaftMembership {
    return this.#state.membership;
  }

  /**
   * Returns the membership in effect at `index`, to be stored with a snapshot at that index.
   * Returns undefined if the index is past the end of the log, or if compaction has discarded that
   * membership.
   */
  configurationAt(index: number): RaftMembership | undefined {
    return membershipAt(this.#state.log, index);
  }

  /**
   * The peers that this leader has heard from recently. Empty if this node is not the leader.
   *
   * Recency is measured from the latest response that any peer sent, not from the current time. A
   * peer is included if it has responded since `electionTicksMax` ticks before that response.
   */
  get heardPeers(): NodeId[] {
    return recentlyActivePeers(this.#state);
  }

  /**
   * @internal Whether this node is the leader and a quorum responded within an election timeout.
   */
  get hasActiveQuorum(): boolean {
    const { leadership } = this.#state;
    return leadership !== undefined && hasRecentQuorumContact(this.#state, leadership);
  }

  /**
   * Returns the highest index up to which you can compact the log and still keep `byteLength` bytes
   * of entry payloads. Pass the result to `compact`.
   */
  indexLeaving(byteLength: number): number {
    return indexLeaving(this.#state.log, byteLength);
  }

  /** Returns a copy of this node's state as plain data. */
  status(): RaftStatus {
    return statusOf(this.#state);
  }

  /**
   * The state of the election timer, and the vote requests that this node recently rejected. For
   * monitoring.
   */
  get election(): ElectionStatus {
    return electionOf(this.#state);
  }

  /** Returns the term of the entry at `index`, or undefined if the index is outside the log. */
  termAt(index: number): number | undefined {
    return termAt(this.#state.log, index);
  }

  /** This node's role in `currentTerm`. */
  get role(): Role {
    return this.#state.role;
  }

  /** The latest term that this node has seen. */
  get currentTerm(): number {
    return this.#state.currentTerm;
  }

  /** The candidate that this node voted for in `currentTerm`, if any. */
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
    return this.#state.log.lastIndex;
  }

  /** The term of the last entry in the log. */
  get lastLogTerm(): number {
    return this.#state.log.lastTerm;
  }

  /** The highest index up to which the log is on this node's stable storage. */
  get stableIndex(): number {
    return this.#state.log.stableIndex;
  }

  /**
   * The index up to which all members have stored the log. The value is reset to 0 when a member is
   * added.
   */
  get replicatedByAll(): number {
    return this.#state.replicatedByAll;
  }
}
