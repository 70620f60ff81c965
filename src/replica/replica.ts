/**
 * One node of the cluster, and the central file of `src/replica/`. A `Replica` connects the pure
 * Raft core to the node's storage, its state machine, and the frames (binary messages) that it
 * exchanges with clients and other nodes. It contains no threads or timers, so the same code runs
 * on a worker thread (`node/node.ts`) and in the simulator. `boot.ts` creates it.
 *
 * The caller drives the replica in loop iterations. In each one, it reports elapsed time with
 * `tick`, passes every frame in the mailbox to `receive`, and calls `flush` before it releases the
 * memory of those frames:
 *
 *     mailbox ──receive──> raft.step / proposals / reads
 *     flush: propose ─> ready ─┬─> send ─> storage.append ─> sync ─> send after durable
 *                              └─> apply committed ─> respond
 *
 * The work is delegated to these components:
 *
 * - Writes: on the leader, `Admission` checks for space, `Proposer` packs client batches into log
 *   entries, and `Proposals` tracks who is waiting for them. On other nodes, `Forwards` relays the
 *   batches to the leader. `Applier` applies committed entries.
 * - Reads: `Reads` serves ReadIndex, lease and stale reads when `ReadGate` allows it. `Watches`
 *   streams changes to clients.
 * - Output: `PeerSender` sends Raft messages, and `Replies` sends responses to clients.
 * - Housekeeping: `LeaseExpiry` expires leases and TTLs, `Checkpoint` saves snapshots, `LogSpace`
 *   trims the log, `UsageMonitor` tracks free space, and `Pace` throttles background work.
 *
 * Most iterations bring only writes, entries or acknowledgements, and these skip maintenance.
 * Leases and reads are checked after any other frame and at each tick. Storage maintenance runs at
 * each tick, or just before a follower becomes quiescent (idle, with its timers stopped).
 *
 * Nothing here awaits. Between two calls, every client request that is still owed a response is
 * held in exactly one of four places: `Proposals`, `Forwards`, `Reads` or `Replies`.
 */

import type { Frame } from '../actor/mailbox/mailbox.js';
import type { ClientSilence } from '../actor/silences.js';
import type { ActorId } from '../actor/space.js';
import { RaftError } from '../base/errors.js';
import type { MemberTable } from '../base/memory/member-table.js';
import { clientFrame, gatewayFrame } from '../protocol/frames.js';
import type { NodeId, Raft, Ready, TickOptions } from '../raft/index.js';
import { isResponse } from '../raft/message.js';
import type { Work } from '../state-machine/work.js';
import type { Storage } from '../storage/storage.js';
import { Admission } from './admission.js';
import { Applier } from './applier.js';
import { DuplicateFilter } from './duplicate-filter.js';
import { Forwards } from './forwards.js';
import type { Gauges } from './gauges.js';
import { LeaderHints } from './leader-hint.js';
import { LeaseExpiry } from './leases/lease-expiry.js';
import { LockNotifier } from './leases/lock-notifier.js';
import { PeerOwners } from './leases/peer-owners.js';
import { LeaderChanges } from './membership/leader-changes.js';
import { NodeClock } from './node-clock.js';
import { PeerSender } from './peer-sender.js';
import { PendingNotices } from './pending-notices.js';
import { Proposals } from './proposals.js';
import { Proposer } from './proposer.js';
import { ReadGate } from './read-gate.js';
import { Reads } from './reads.js';
import type { ReplicaOptions } from './replica-options.js';
import { type Origin, originOf, Replies } from './replies.js';
import { Checkpoint } from './snapshots/checkpoint.js';
import type { ExportStream } from './snapshots/export-stream.js';
import { LogSpace } from './snapshots/log-space.js';
import { costOf, Pace } from './snapshots/pace.js';
import { StorageMaintenance } from './storage-maintenance.js';
import { UsageMonitor } from './usage-monitor.js';
import { Wakes } from './wakes.js';
import { Watches } from './watches/watches.js';
import { decodeMessage, messageCode } from './wire.js';

/** The kinds of frames on the normal write path. Receiving them does not trigger maintenance. */
const writePathKinds: ReadonlySet<number> = new Set([
  clientFrame.write,
  messageCode['append-entries'],
  messageCode['append-entries-response'],
  messageCode['heartbeat-response'],
]);

export class Replica {
  readonly #options: ReplicaOptions;
  readonly #raft: Raft;
  readonly #storage: Storage;
  readonly #members: MemberTable;
  readonly #hints: LeaderHints;

  readonly #proposals: Proposals;
  readonly #notices: PendingNotices;
  readonly #forwards: Forwards;
  readonly #duplicateFilter: DuplicateFilter;
  readonly #replies: Replies;
  readonly #reads: Reads;
  readonly clock: NodeClock;
  readonly watches: Watches;
  readonly changes: LeaderChanges;
  readonly #wakes: Wakes;
  readonly #space: LogSpace;
  readonly #checkpoint: Checkpoint;
  readonly #gate: ReadGate;
  readonly usage: UsageMonitor;
  readonly #storageMaintenance: StorageMaintenance;
  readonly #applier: Applier;
  readonly #leases: LeaseExpiry;
  readonly #peers: PeerOwners | undefined;
  readonly #proposer: Proposer;
  readonly #lockNotifier: LockNotifier;
  readonly pace: Pace;
  readonly #sender: PeerSender;
  /**
   * Ticks that `receive` has already passed to the Raft core. The next `tick` must not count them
   * again.
   */
  #lateTicks = 0;
  /** The options of the last `tick`, or `undefined` if there was no tick since the last `flush`. */
  #pendingTick: TickOptions | undefined;
  /**
   * Whether the next `flush` must do maintenance. An iteration without any frame does it
   * regardless.
   */
  #needsMaintenance = true;
  #hasReceivedFrames = false;
  #leaderId: NodeId | undefined;
  #isLeader = false;
  /** The index up to which all members have stored the log. Set by `shrinkAtClose`. */
  #storedByAll: number | undefined;
  readonly #counts = { campaigns: 0, electionsWon: 0 };

  constructor(options: ReplicaOptions) {
    const { members, raft, storage, exchange, limits, bounds, machine, gateway } = options;
    this.#options = options;
    this.#raft = raft;
    this.#storage = storage;
    this.#members = members;
    this.#proposals = new Proposals(limits.entryBytesMax, bounds.entryBytesWanted);
    this.#duplicateFilter = new DuplicateFilter(bounds.windowIds);
    const isClient = (actor: ActorId): boolean => members.withActor(actor) === undefined;
    this.#replies = new Replies(exchange, isClient, () => this.#leaderActor, bounds);
    this.#hints = new LeaderHints(this.#replies, () => {
      return { leader: this.#leaderActor, term: this.#raft.currentTerm, ticks: this.#raft.ticks };
    });
    const { forwardsMax } = limits;
    this.#forwards = new Forwards({ exchange, replies: this.#replies, forwardsMax });
    const clock = new NodeClock(options.clock, raft);
    this.clock = clock;
    this.#reads = new Reads(options, this.#replies, clock);
    this.watches = new Watches(options, this.#replies);
    this.#wakes = new Wakes(options);
    const [space, pace] = [new LogSpace(options), new Pace(options.clock.tickMs, bounds)];
    const checkpoint = new Checkpoint({ ...options, space, pace });
    this.#space = space;
    this.pace = pace;
    this.#checkpoint = checkpoint;
    this.changes = new LeaderChanges(options, space);
    this.usage = new UsageMonitor(options, checkpoint);
    this.#storageMaintenance = new StorageMaintenance(options, this.usage);
    const parts = { ...options, proposals: this.#proposals, replies: this.#replies };
    this.#notices = new PendingNotices(parts);
    // A client that has freed space must see that in the gauges as soon as its call resolves.
    const beforeResponse = (): void => {
      if (this.usage.measureIfShrunk()) options.onSpaceFreed?.();
    };
    this.#applier = new Applier({ ...parts, checkpoint, pace, beforeResponse });
    const peers = gateway === undefined ? gateway : new PeerOwners(this.#replies, gateway, bounds);
    this.#peers = peers;
    this.#leases = new LeaseExpiry({ ...options.clock, clock, machine, peers, bounds });
    const [expiry, admission] = [this.#leases, new Admission(options, this.usage, space)];
    this.#proposer = new Proposer({
      ...parts,
      space,
      expiry,
      admission,
      processReady: () => this.#processReady(),
    });
    const onReadable = (): void => this.changes.publish();
    this.#gate = new ReadGate({ ...options, expiry, proposer: this.#proposer, onReadable });
    this.#lockNotifier = new LockNotifier(this.#replies, options.clock.run, gateway, bounds);
    machine.onLockUpdate = (localLeaseId, state) => {
      if (this.#isLeader) this.#lockNotifier.add(localLeaseId, state);
    };
    this.#sender = new PeerSender(options, this.#wakes, pace);
  }

  /**
   * Handles one incoming frame. The replica may keep views of the frame's memory until the next
   * `flush` returns.
   *
   * `lateTicks` is the number of ticks that have elapsed since the last `tick` call. The caller
   * must keep it and `clock.restMs` current, because a stalled thread could otherwise serve a stale
   * lease read or expire a key early.
   */
  readonly receive = (frame: Frame, lateTicks = 0): void => {
    if (lateTicks > this.#lateTicks) {
      this.#raft.elapse(lateTicks - this.#lateTicks);
      this.#lateTicks = lateTicks;
    }
    this.#hasReceivedFrames = true;
    if (!writePathKinds.has(frame.kind)) this.#needsMaintenance = true;
    const from = this.#members.withActor(frame.source)?.id;
    if (from !== undefined) this.#receiveFromNode(frame, from);
    else this.#receiveFromClient(frame);
  };

  /**
   * Registers a client that has connected, and sends it the current leader. `incarnation` counts
   * the starts of the client's actor. Does nothing if the actor is a node.
   */
  attachClient(actor: ActorId, incarnation: number): void {
    if (this.#members.withActor(actor) !== undefined) return;
    this.#leases.handleClientConnected(actor, incarnation);
    this.#hints.notify(actor);
  }

  /**
   * Discards the state of a client that has disconnected, so that the leader can release its
   * leases.
   */
  detachClient(actor: ActorId): void {
    this.#hints.forget(actor);
    this.#replies.forget(actor);
    this.#duplicateFilter.forget(actor);
    // The gateway represents clients in other processes, which outlive it. Their history holds are
    // kept until the restarted gateway reports which revisions they need.
    if (actor === this.#options.gateway) this.watches.closeChannels(actor, 0);
    else this.watches.forget(actor);
    this.#leases.handleClientDisconnected(actor);
    this.#needsMaintenance = true;
  }

  /**
   * Advances time by `elapsedTicks`. Call it before passing `receive` the frames that arrived
   * during that time. Timers that have become due run in the next `flush`.
   */
  tick(elapsedTicks = 1, options: TickOptions = {}): void {
    this.#raft.elapse(elapsedTicks - this.#lateTicks);
    this.#lateTicks = 0;
    this.#wakes.beginTick();
    this.#pendingTick = options;
    this.#needsMaintenance = true;
  }

  /**
   * The number of ticks after which the node needs a loop iteration even if no frame arrives.
   * `Infinity` if it can sleep indefinitely.
   */
  get dueTicks(): number {
    const waiting = this.#forwards.size + this.#reads.pending + this.#replies.size;
    const isPaced = this.#waitsForBudget;
    if (this.#storageMaintenance.isDue || waiting > 0 || this.#wakes.hasPendingWakes || isPaced)
      return 1;
    const { ticks, dueTicks: raftDueTicks } = this.#raft;
    const dueTicks = Number.isFinite(raftDueTicks) ? raftDueTicks : this.#checkpoint.dueTicks;
    return this.#isLeader ? Math.min(dueTicks, this.#leases.dueTicks(ticks)) : dueTicks;
  }

  /** Whether the Raft core's timers are stopped because the cluster is idle. */
  get isQuiescent(): boolean {
    return this.#raft.dueTicks === Number.POSITIVE_INFINITY;
  }

  /**
   * Completes a loop iteration: proposes the received writes, stores and sends the Raft core's
   * output, applies committed entries, and sends responses. Returns true if work remains, in which
   * case the caller should run another iteration immediately.
   *
   * `silences` lists the clients that an injected fault has cut off, whose leases may have to
   * expire.
   */
  flush(silences?: readonly ClientSilence[]): boolean {
    const { machine } = this.#options;
    const needsMaintenance =
      this.#needsMaintenance || !this.#hasReceivedFrames || silences !== undefined;
    this.#needsMaintenance = false;
    this.#hasReceivedFrames = false;
    const needsStorageMaintenance =
      this.#pendingTick !== undefined ||
      (needsMaintenance && this.#storageMaintenance.isDueBeforeQuiescence);
    if (needsMaintenance) this.#beginMaintenance(silences);
    if (needsStorageMaintenance) this.#checkpoint.tick();
    if (this.#isLeader || needsMaintenance) this.#proposer.propose();
    if (needsMaintenance) this.#reads.requestReadIndex(this.#raft.ticks);
    this.#processReady();
    this.#proposals.release();
    this.#space.recordStored();
    const hasEntries = this.#applier.apply();
    const { isBusy } = machine;
    const hasStateWork =
      !isBusy && this.#serveFromState(needsMaintenance || this.#needsMaintenance);
    const hasDeferralMarkers =
      machine.deferrals.hasPending &&
      this.#gate.hasCaughtUp &&
      this.#proposer.proposeDeferralMarkers();
    const hasChanges = this.watches.serve(isBusy);
    if (needsMaintenance) this.#processReady();
    if (this.#replies.size > 0) this.#replies.flush();
    this.#wakes.endTurn();
    if (needsStorageMaintenance) this.#storageMaintenance.run(this.#applier.lastApplied);
    this.#pendingTick = undefined;
    const { stage } = this.#gate;
    const isUnfinished = hasEntries || hasDeferralMarkers || hasStateWork || hasChanges;
    const isWaiting = stage === 'elected' || stage === 'caught-up' || !this.#reads.isEmpty;
    if (isUnfinished || isWaiting || silences !== undefined) this.#needsMaintenance = true;
    return isUnfinished;
  }

  /** Queues an export of the state (a backup). The caller must make sure that `flush` runs soon. */
  queueExport(job: ExportStream): void {
    this.#checkpoint.queueExport(job);
  }

  /** Cancels the export with this id. */
  cancelExport(id: string, reason: Error): void {
    this.#checkpoint.cancelExports(reason, ({ options }) => options.id === id);
  }

  get lastApplied(): number {
    return this.#applier.lastApplied;
  }

  /**
   * Computes the digest and the key count of the state between two entries. The generator yields
   * regularly, so that the node can keep running its loop.
   */
  *inspect(): Work<{ lastApplied: number; digest: string; keys: number }> {
    const { machine } = this.#options;
    for (; ; yield) {
      if (machine.isBusy) continue;
      const [lastApplied, keys] = [this.lastApplied, machine.size];
      const digest = yield* machine.digesting();
      if (digest !== undefined) return { lastApplied, digest, keys };
    }
  }

  /**
   * Whether a snapshot is being written (one piece per loop iteration), and how many have been
   * started.
   */
  get saves(): Readonly<Pick<Checkpoint, 'isSaving' | 'startedCount'>> {
    return this.#checkpoint;
  }

  get gauges(): Gauges {
    return {
      role: this.#raft.role,
      currentTerm: this.#raft.currentTerm,
      leaderId: this.#raft.leaderId,
      votedFor: this.#raft.votedFor,
      commitIndex: this.#raft.commitIndex,
      lastApplied: this.#applier.lastApplied,
      lastLogIndex: this.#raft.lastLogIndex,
      lastLogTerm: this.#raft.lastLogTerm,
      firstLogIndex: this.#storage.log.firstIndex,
      replicatedByAll: this.#raft.replicatedByAll,
      logBytes: this.#storage.usage.logBytes,
      storeBytes: this.usage.storeBytes,
      storeFreeBytes: this.usage.storeFreeBytes,
      onceRecords: this.usage.onceRecords,
      onceBytes: this.usage.onceBytes,
      usedRatio: this.usage.usedRatio,
      commandsApplied: this.#applier.commandsApplied,
      writesServed: this.#applier.writesServed,
      entriesProposed: this.#proposer.proposed,
      readsServed: this.#reads.served,
      campaigns: this.#counts.campaigns,
      electionsWon: this.#counts.electionsWon,
      forwarded: this.#forwards.count,
      messagesRefused: this.#sender.droppedCount,
      pending:
        this.#proposals.pending + this.#forwards.size + this.#reads.pending + this.#replies.size,
    };
  }

  /**
   * The progress of the snapshot that `prepareClose` writes, from 0 to 1, or `undefined` if none is
   * needed.
   */
  get closingProgress(): number | undefined {
    return this.#checkpoint.closingProgress;
  }

  /**
   * Rejects further client writes, and makes `prepareClose` save every applied entry in a snapshot.
   */
  seal(): void {
    this.#proposer.isSealed = true;
    this.#checkpoint.isSealed = true;
  }

  /** Writes the next piece of the final snapshot, which shortens log replay at the next start. */
  prepareClose(): void {
    if (!this.#options.machine.isBusy) this.#checkpoint.stepBeforeClose(this.#applier.lastApplied);
  }

  /**
   * Records that all members have stored the log up to `index`, so that `close` can delete old
   * files.
   */
  shrinkAtClose(index: number): void {
    this.#storedByAll = index;
  }

  /**
   * Rejects all pending requests and closes the storage. Pending writes get `in-doubt`, which means
   * that their outcome is unknown.
   */
  close(): void {
    this.#replies.rejectAll(this.#proposals.takeAll(), 'in-doubt');
    this.#forwards.failUnlessSentTo(undefined);
    this.#reads.close();
    const message = `${this.#options.self.id} stopped while it exported a snapshot`;
    this.#checkpoint.cancelExports(new RaftError('RAFT_NODE_DOWN', message));
    this.#replies.flush();
    try {
      if (this.#storedByAll !== undefined) this.#space.shrink(this.#storedByAll);
    } finally {
      this.#storage.close();
    }
  }

  /** Whether any background work is waiting for the budget that `Pace` grants. */
  get #waitsForBudget(): boolean {
    const isSending = this.#sender.waitingParts.size > 0 || this.#raft.transfer !== undefined;
    const isFreeing = this.#storage.disk?.hasLeftovers === true;
    return isSending || isFreeing || this.#checkpoint.isSaving || this.#applier.isPaced;
  }

  #beginMaintenance(silences: readonly ClientSilence[] | undefined): void {
    this.#leases.silent.clients = silences;
    if (this.#pendingTick !== undefined) this.#runTimers(this.#pendingTick);
    if (this.#gate.hasCaughtUp && !this.#options.machine.isBusy) this.#proposer.expireLeases();
  }

  /**
   * Does the work that needs a consistent state, with no entry partly applied: snapshots, reads and
   * lock notifications. Returns true if more work is ready immediately.
   */
  #serveFromState(needsMaintenance: boolean): boolean {
    const { lastApplied } = this.#applier;
    const gate = this.#gate;
    const hasCaughtUp = needsMaintenance && gate.advance(lastApplied);
    const isSaving = this.#checkpoint.hasWork && this.#checkpoint.step(lastApplied);
    const hasReads = needsMaintenance && !gate.isBlocked && this.#reads.serve(lastApplied, gate);
    this.#lockNotifier.send();
    return isSaving || hasReads || hasCaughtUp;
  }

  /** Runs the Raft core's timers, times out old requests, and resumes throttled background work. */
  #runTimers(options: TickOptions): void {
    this.#raft.tick(0, options);
    const oldest = this.#raft.ticks - this.#options.limits.patienceTicks;
    this.#forwards.failOlderThan(oldest);
    this.#reads.abortOlderThan(oldest);
    this.#notices.tick(this.clock.tickedMs);
    this.watches.retryHoldRequests(this.#raft.ticks);
    const { pace } = this;
    pace.tick(this.#raft, this.#waitsForBudget);
    pace.spend(this.#storage.disk?.free(pace.leftBytes / costOf.freeing) ?? 0, costOf.freeing);
    this.#sender.sendParts();
  }

  #receiveFromNode(frame: Frame, from: NodeId): void {
    const origin = originOf(frame);
    switch (frame.kind) {
      case clientFrame.redirectWrite:
        if (!this.#duplicateFilter.isFirst(frame)) return;
        if (this.#isLeader) this.#proposer.addClientBatch(frame, origin);
        else this.#replies.reject(origin, 'not-leader');
        return;
      case clientFrame.writeReply:
      case clientFrame.partOfReply:
      case clientFrame.refusal:
        this.#forwards.relayResponse(frame);
        return;
      case clientFrame.writePending:
        this.#forwards.relayPending(frame, this.#raft.ticks);
        return;
      default:
        this.#step(frame, from);
    }
  }

  #step(frame: Frame, from: NodeId): void {
    const message = decodeMessage(frame, from, this.#options.self.id);
    if (message === undefined) return;
    // Drop entries that the log has no space for. The leader will probe this follower again later.
    const isAppend = message.kind === 'append-entries';
    if (isAppend && !this.#space.hasSpaceFor(frame.end - frame.start, 'store')) return;
    if (this.#isLeader && isResponse(message)) this.#wakes.recordResponse(frame.source);
    this.#raft.step(message);
  }

  #receiveFromClient(frame: Frame): void {
    const origin = originOf(frame);
    if (frame.kind === clientFrame.write) {
      if (!this.#duplicateFilter.isFirst(frame)) return;
      if (this.#isLeader) this.#proposer.addClientBatch(frame, origin);
      else this.#forward(frame, origin);
    } else if (frame.kind === clientFrame.read) {
      this.#reads.receive(frame, origin);
    } else if (frame.kind === clientFrame.watch || frame.kind === clientFrame.hold) {
      // Ignore frames from a client that has already exited, because nothing would ever remove its
      // watches and history holds.
      if (!this.#leases.hasLeft(frame.source, frame.sourceIncarnation)) this.watches.receive(frame);
      if (frame.kind === clientFrame.watch && !this.#isLeader) this.#hints.remind(frame.source);
    } else if (frame.source === this.#options.gateway) {
      this.#receiveFromGateway(frame);
    }
  }

  #receiveFromGateway(frame: Frame): void {
    const { kind, source, correlationId } = frame;
    if (kind === gatewayFrame.watchesEnded) this.watches.closeChannels(source, correlationId);
    if (kind === gatewayFrame.owner) this.#peers?.handleOwnerFrame(frame);
    if (kind === gatewayFrame.started) {
      this.watches.closeChannels(source);
      this.#peers?.clear();
      this.#hints.notify(source);
    }
    this.#leases.peersChanged();
  }

  /** Forwards a client's write to the leader, or rejects it if no leader is known. */
  #forward(frame: Frame, origin: Origin): void {
    const leader = this.#leaderActor;
    if (leader === undefined) this.#replies.reject(origin, 'no-leader');
    else this.#forwards.send(frame, { ...origin, leader, sinceTick: this.#raft.ticks });
  }

  /**
   * Processes the Raft core's `Ready` batches (state to store, messages to send) until none is
   * left.
   */
  #processReady(): void {
    while (this.#raft.hasReady()) {
      const ready = this.#raft.ready();
      if (ready.membership) {
        this.changes.publish();
        this.#wakes.resetFastest();
      }
      this.#sendAndStore(ready);
      for (const part of ready.snapshotParts) this.#applier.install(part);
      if (ready.hardState || ready.entries.length > 0 || ready.messagesAfterDurable.length > 0) {
        this.#sync(ready);
      }
      for (const { readId, index } of ready.reads) this.#reads.confirm(readId, index);
      if (ready.readsAborted.length > 0) this.#reads.abort(ready.readsAborted);
      if (ready.leadership) this.#changeLeadership(ready.leadership);
    }
  }

  #sendAndStore({ hardState, entries, messages }: Ready): void {
    if (hardState || entries.length > 0) this.#storageMaintenance.isDue = true;
    if (hardState) {
      // Publish the term before any vote is sent. Clients that read the old leader's shared memory
      // must be able to see that it may have been deposed.
      this.#options.machine.promisedTerm = hardState.currentTerm;
      this.#storage.saveHardState(hardState);
    }
    // Send before appending, so that the followers store the entries in parallel with the leader
    // (dissertation §10.2.1).
    this.#sender.send(messages, entries);
    if (entries.length > 0 && this.#storage.append(entries) === 'full') {
      throw new Error('the log took no entry although there was room for it');
    }
  }

  /**
   * Syncs the storage, and then sends the messages that require durability. The storage may call
   * back synchronously or later. In the latter case, `onDurable` requests another flush.
   */
  #sync({ batch, messagesAfterDurable }: Ready): void {
    const { log } = this.#storage;
    const index = log.lastIndex;
    const term = log.termAt(index) ?? 0;
    let isLate = false;
    this.#storage.sync(() => {
      this.#sender.send(messagesAfterDurable);
      this.#raft.durable(index, term, batch);
      if (isLate) this.#options.onDurable();
    });
    isLate = true;
  }

  #changeLeadership(leadership: NonNullable<Ready['leadership']>): void {
    const { role, leaderId } = leadership;
    if (role === 'candidate' || role === 'pre-candidate') this.#counts.campaigns += 1;
    if (role === 'leader' && !this.#isLeader) this.#counts.electionsWon += 1;
    if (this.#isLeader && role !== 'leader') {
      this.#replies.rejectAll(this.#proposals.takeAll(), 'in-doubt');
    }
    this.#isLeader = role === 'leader';
    this.#needsMaintenance = true;
    this.#gate.reset({ leads: this.#isLeader, isNewLeader: leaderId !== this.#leaderId });
    this.#proposer.reset();
    if (leaderId !== this.#leaderId) {
      this.#leaderId = leaderId;
      this.#forwards.failUnlessSentTo(this.#leaderActor);
      this.#hints.notifyAll();
    }
    this.#options.onLeadership(leadership);
  }

  get #leaderActor(): ActorId | undefined {
    const { leaderId } = this.#raft;
    return leaderId === undefined ? undefined : this.#members.withId(leaderId)?.actor;
  }
}
