/**
 * One node of the cluster, and the central file of `src/replica/`. A `Replica` connects the pure
 * Raft core to the node's storage, its state machine, and the frames that it exchanges with clients
 * and other nodes. It contains no threads or timers, so the same code runs on a worker thread
 * (`node/node.ts`) and in the simulator. `boot.ts` creates it.
 *
 * The caller drives the replica in loop iterations. In each one, it reports elapsed time with
 * `tick`, passes every frame in the mailbox to `receive`, and calls `flush` before it releases the
 * memory of those frames:
 *
 *     mailbox ──receive──> raft.step / proposals / reads
 *     flush, on a leader:    propose ─> send ─> append ─> apply committed ─> respond ─> sync
 *            on a follower:  append ─> sync ─> acknowledge ─> apply committed
 *
 * This file decides what runs in an iteration, and in which order. `FrameRouter` passes each frame
 * to the component that handles it, and `ReadyProcessor` stores and sends the Raft core's output.
 * `components.ts` lists and creates the components for writes, reads, responses and housekeeping.
 *
 * Most iterations bring only writes, entries or acknowledgements, and these skip maintenance.
 * Leases and reads are checked after any other frame and at each tick. Storage maintenance runs at
 * each tick, or just before a follower becomes quiescent (idle, with its timers stopped).
 *
 * Nothing here awaits. Between two calls, every client request that still needs a response is held
 * in exactly one of four places: `Proposals`, `Forwards`, `Reads` or `Responses`.
 */

import type { Frame } from '../actor/mailbox/mailbox.ts';
import type { ClientSilence } from '../actor/silences.ts';
import type { ActorId } from '../actor/space.ts';
import { RaftError } from '../base/errors.ts';
import { clientFrame } from '../protocol/frames.ts';
import type { Raft, TickOptions } from '../raft/index.ts';
import type { RaftView } from '../raft/state.ts';
import type { Work } from '../state-machine/work.ts';
import type { Storage } from '../storage/storage.ts';
import type { Applier } from './applier.ts';
import { createComponents } from './components.ts';
import type { DuplicateFilter } from './duplicate-filter.ts';
import type { Forwards } from './forwards.ts';
import { FrameRouter } from './frame-router.ts';
import type { Gauges } from './gauges.ts';
import type { KnownLeader } from './known-leader.ts';
import type { LeaderHints } from './leader-hint.ts';
import type { LeaseExpiry } from './leases/lease-expiry.ts';
import type { LockNotifier } from './leases/lock-notifier.ts';
import type { LeaderChanges } from './membership/leader-changes.ts';
import type { NodeClock } from './node-clock.ts';
import type { PeerSender } from './peer-sender.ts';
import type { PendingNotices } from './pending-notices.ts';
import type { Proposals } from './proposals.ts';
import type { Proposer } from './proposer.ts';
import type { ReadGate } from './read-gate.ts';
import type { Reads } from './reads.ts';
import { ReadyProcessor } from './ready-processor.ts';
import type { ReplicaOptions } from './replica-options.ts';
import type { Responses } from './responses.ts';
import type { Checkpoint } from './snapshots/checkpoint.ts';
import type { ExportStream } from './snapshots/export-stream.ts';
import type { IdleEntries } from './snapshots/idle-entries.ts';
import type { LogSpace } from './snapshots/log-space.ts';
import { costOf, type Pace } from './snapshots/pace.ts';
import type { StorageMaintenance } from './storage-maintenance.ts';
import type { UsageMonitor } from './usage-monitor.ts';
import type { Watches } from './watches/watches.ts';
import { messageCode } from './wire.ts';
import type { WriteHold } from './write-hold.ts';

/** The kinds of frames on the normal write path. Receiving them does not trigger maintenance. */
const writePathKinds: ReadonlySet<number> = new Set([
  clientFrame.write,
  messageCode['append-entries'],
  messageCode['append-entries-response'],
  messageCode['heartbeat-response'],
]);

/** A follower leaves this share of a full entry unapplied at most. More would delay its next ack. */
const unappliedShare = 1 / 16;

/** The inputs of `Replica.flush` that come from outside the replica. */
export interface FlushOptions {
  /** The clients that an injected fault has cut off, whose leases may have to expire. */
  readonly silences?: readonly ClientSilence[] | undefined;
  /** Whether the leader keeps its buffered writes for a later iteration. See `WriteHold`. */
  readonly holdsWrites?: boolean;
}

export class Replica {
  readonly clock: NodeClock;
  readonly watches: Watches;
  readonly changes: LeaderChanges;
  readonly usage: UsageMonitor;
  readonly pace: Pace;
  readonly writeHold: WriteHold | undefined;
  readonly #options: ReplicaOptions;
  readonly #raft: Raft;
  readonly #view: RaftView;
  readonly #storage: Storage;
  readonly #router: FrameRouter;
  readonly #ready: ReadyProcessor;
  readonly #leader: KnownLeader;
  readonly #proposals: Proposals;
  readonly #duplicateFilter: DuplicateFilter;
  readonly #responses: Responses;
  readonly #hints: LeaderHints;
  readonly #forwards: Forwards;
  readonly #reads: Reads;
  readonly #space: LogSpace;
  readonly #checkpoint: Checkpoint;
  readonly #idleEntries: IdleEntries;
  readonly #storageMaintenance: StorageMaintenance;
  readonly #notices: PendingNotices;
  readonly #applier: Applier;
  readonly #leases: LeaseExpiry;
  readonly #proposer: Proposer;
  readonly #gate: ReadGate;
  readonly #lockNotifier: LockNotifier;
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
  /** The end of the log in the previous `flush`. */
  #flushedIndex = 0;
  /** The size of the frames that have arrived since entries were last applied. */
  #receivedBytes = 0;
  /** The index up to which all members have stored the log. Set by `shrinkAtClose`. */
  #storedByAll: number | undefined;

  constructor(options: ReplicaOptions) {
    const components = createComponents(options, () => this.#ready.process());
    this.#options = options;
    this.#raft = options.raft;
    this.#view = options.raft.view;
    this.#storage = options.storage;
    this.#router = new FrameRouter(options, components);
    this.#ready = new ReadyProcessor(options, components, () => {
      this.#needsMaintenance = true;
    });
    this.clock = components.clock;
    this.watches = components.watches;
    this.changes = components.changes;
    this.usage = components.usage;
    this.pace = components.pace;
    this.writeHold = components.writeHold;
    this.#leader = components.leader;
    this.#proposals = components.proposals;
    this.#duplicateFilter = components.duplicateFilter;
    this.#responses = components.responses;
    this.#hints = components.hints;
    this.#forwards = components.forwards;
    this.#reads = components.reads;
    this.#space = components.space;
    this.#checkpoint = components.checkpoint;
    this.#idleEntries = components.idleEntries;
    this.#storageMaintenance = components.storageMaintenance;
    this.#notices = components.notices;
    this.#applier = components.applier;
    this.#leases = components.leases;
    this.#proposer = components.proposer;
    this.#gate = components.gate;
    this.#lockNotifier = components.lockNotifier;
    this.#sender = components.sender;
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
    this.#receivedBytes += frame.end - frame.start;
    if (!writePathKinds.has(frame.kind)) this.#needsMaintenance = true;
    this.#router.route(frame);
  };

  /**
   * Registers a client that has connected, and sends it the current leader. `incarnation` counts
   * the starts of the client's actor. Does nothing if the actor is a node.
   */
  attachClient(actor: ActorId, incarnation: number): void {
    if (this.#options.members.withActor(actor) !== undefined) return;
    this.#leases.handleClientConnected(actor, incarnation);
    this.#hints.notify(actor);
  }

  /**
   * Discards the state of a client that has disconnected, so that the leader can release its
   * leases.
   */
  detachClient(actor: ActorId): void {
    this.#hints.forget(actor);
    this.#responses.forget(actor);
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
    this.#pendingTick = options;
    this.#needsMaintenance = true;
  }

  /**
   * The number of ticks after which the node needs a loop iteration even if no frame arrives.
   * `Infinity` if it can sleep indefinitely.
   */
  get dueTicks(): number {
    // A streaming leader leaves a storage in memory to the next tick that it has anyway.
    if (this.#storageMaintenance.isDue && (this.#storage.disk || !this.#raft.isStreaming)) return 1;
    const waiting = this.#forwards.size + this.#reads.pending + this.#responses.size;
    if (waiting > 0 || this.#waitsForBudget) return 1;
    const raftDueTicks = this.#raft.dueTicks;
    const dueTicks = Number.isFinite(raftDueTicks)
      ? raftDueTicks
      : Math.min(this.#checkpoint.dueTicks, this.#idleEntries.dueTicks);
    if (!this.#leader.isSelf) return dueTicks;
    return Math.min(dueTicks, this.#leases.dueTicks(this.#raft.ticks));
  }

  /** Whether the Raft core's timers are stopped because the cluster is idle. */
  get isQuiescent(): boolean {
    return this.#raft.isQuiescent;
  }

  /**
   * Completes a loop iteration: proposes the received writes, stores and sends the Raft core's
   * output, applies committed entries, and sends responses. Returns true if work remains, in which
   * case the caller should run another iteration immediately.
   */
  flush({ silences, holdsWrites = false }: FlushOptions = {}): boolean {
    const view = this.#view;
    const needsMaintenance =
      this.#needsMaintenance || !this.#hasReceivedFrames || silences !== undefined;
    this.#needsMaintenance = false;
    this.#hasReceivedFrames = false;
    const needsStorageMaintenance =
      this.#pendingTick !== undefined ||
      (needsMaintenance && this.#storageMaintenance.isDueBeforeQuiescence);
    if (needsMaintenance) this.#beginMaintenance(silences);
    if (needsStorageMaintenance) this.#checkpoint.tick();
    if (!holdsWrites && (this.#leader.isSelf || needsMaintenance)) this.#proposer.propose();
    if (needsMaintenance) this.#reads.requestReadIndex(this.#raft.ticks);
    this.#ready.processBeforeResponses();
    this.#proposals.releaseIfEmpty();
    this.#space.recordStored();
    const isMaintaining = needsMaintenance || this.#needsMaintenance;
    // New entries are followed by a commit or a tick, so the state can wait for that iteration.
    const mayWait = !isMaintaining && view.log.lastIndex > this.#flushedIndex && !this.#isApplyDue;
    this.#flushedIndex = view.log.lastIndex;
    const hasStateWork = !mayWait && this.#advanceState(isMaintaining);
    const committedBeforeSync = view.commitIndex;
    if (needsMaintenance || this.#ready.hasPostponedSync) this.#ready.process();
    this.#responses.flush();
    if (this.#leader.isSelf && this.#raft.releaseIfIdle()) this.#ready.process();
    if (needsStorageMaintenance) this.#storageMaintenance.run(this.#applier.lastApplied);
    this.#pendingTick = undefined;
    const isUnfinished = hasStateWork || view.commitIndex > committedBeforeSync;
    if (isUnfinished || silences !== undefined || (isMaintaining && this.#hasWaitingReads))
      this.#needsMaintenance = true;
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
      const { lastApplied } = this;
      const keys = machine.size;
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
    const { role, currentTerm, leaderId, votedFor, commitIndex, replicatedByAll, log } = this.#view;
    const { usage } = this;
    return {
      role,
      currentTerm,
      leaderId,
      votedFor,
      commitIndex,
      replicatedByAll,
      lastApplied: this.#applier.lastApplied,
      lastLogIndex: log.lastIndex,
      lastLogTerm: log.lastTerm,
      firstLogIndex: this.#storage.log.firstIndex,
      logBytes: this.#storage.usage.logBytes,
      storeBytes: usage.storeBytes,
      storeFreeBytes: usage.storeFreeBytes,
      onceRecords: usage.onceRecords,
      onceBytes: usage.onceBytes,
      usedRatio: usage.usedRatio,
      commandsApplied: this.#applier.commandsApplied,
      writesServed: this.#applier.writesServed,
      entriesProposed: this.#proposer.proposed,
      readsServed: this.#reads.served,
      campaigns: this.#ready.campaigns,
      electionsWon: this.#ready.electionsWon,
      forwarded: this.#forwards.count,
      messagesRefused: this.#sender.droppedCount,
      pending:
        this.#proposals.pending + this.#forwards.size + this.#reads.pending + this.#responses.size,
    };
  }

  /**
   * The progress of the snapshot that `prepareClose` writes, from 0 to 1, or `undefined` if none is
   * needed.
   */
  get closingProgress(): number | undefined {
    return this.#options.receipts?.isChecking ? undefined : this.#checkpoint.closingProgress;
  }

  /**
   * Rejects further client writes, and makes `prepareClose` save every applied entry in a snapshot.
   * Writes that were being held back enter the log first, so that the snapshot can include them.
   */
  seal(): void {
    this.#proposer.propose();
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
    this.#responses.rejectAll(this.#proposals.takeAll(), 'in-doubt');
    this.#forwards.failUnlessSentTo(undefined);
    this.#reads.close();
    const { id } = this.#options.self;
    const message = `Node '${id}' stopped while it was exporting a snapshot. Try the export again.`;
    this.#checkpoint.cancelExports(new RaftError('RAFT_NODE_DOWN', message));
    this.#responses.flush();
    try {
      if (this.#storedByAll !== undefined) this.#space.shrink(this.#storedByAll);
    } finally {
      this.#storage.close();
    }
  }

  /** Whether any background work is waiting for the budget that `Pace` grants. */
  get #waitsForBudget(): boolean {
    const isTransferring = this.#leader.isSelf && this.#raft.transfer !== undefined;
    const isSending = isTransferring || this.#sender.waitingParts.size > 0;
    const isFreeing = this.#storage.disk?.hasLeftovers === true;
    return isSending || isFreeing || this.#checkpoint.isSaving || this.#applier.isPaced;
  }

  #beginMaintenance(silences: readonly ClientSilence[] | undefined): void {
    this.#leases.silent.clients = silences;
    if (this.#pendingTick !== undefined) this.#runTimers(this.#pendingTick);
    if (!this.#gate.hasCaughtUp || this.#options.machine.isBusy) return;
    this.#proposer.claimReplay();
    this.#proposer.expireLeases();
  }

  /**
   * Whether committed entries must be applied now. Nobody waits for a follower without watches, so
   * it applies small entries together, at its next tick.
   */
  get #isApplyDue(): boolean {
    if (this.#view.commitIndex === this.#applier.lastApplied) return false;
    const isLarge = this.#receivedBytes >= this.#options.bounds.entryBytesWanted * unappliedShare;
    return this.#leader.isSelf || isLarge || this.watches.isServing;
  }

  /** Whether reads are pending, or a new leader is not ready for them yet. */
  get #hasWaitingReads(): boolean {
    const { stage } = this.#gate;
    return stage === 'elected' || stage === 'caught-up' || !this.#reads.isEmpty;
  }

  /** Applies committed entries, and does all that depends on them. Returns true if work remains. */
  #advanceState(needsMaintenance: boolean): boolean {
    const { machine } = this.#options;
    this.#receivedBytes = 0;
    const hasEntries = this.#applier.apply();
    const { isBusy } = machine;
    const hasStateWork = !isBusy && this.#serveFromState(needsMaintenance);
    const hasDeferralMarkers =
      machine.deferrals.hasPending &&
      this.#gate.hasCaughtUp &&
      this.#proposer.proposeDeferralMarkers();
    const hasChanges = this.watches.serve(isBusy);
    return hasEntries || hasStateWork || hasDeferralMarkers || hasChanges;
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
    this.#idleEntries.tick();
    this.watches.retryHoldRequests(this.#raft.ticks);
    const { pace } = this;
    pace.tick(this.#raft, this.#waitsForBudget);
    pace.spend(this.#storage.disk?.free(pace.leftBytes / costOf.freeing) ?? 0, costOf.freeing);
    this.#sender.sendParts();
  }
}
