/**
 * Runs one cluster node as an actor: code with a mailbox, which a supervisor starts on a worker
 * thread and restarts if it crashes. Each start is a new incarnation, which reopens the storage of
 * the previous one.
 *
 * `startNode` loads any custom state machines and creates a `Node` from its `NodeRecord`. The node
 * boots the synchronous `Replica` (`node-boot.ts`) and connects it to the mailbox and the real
 * clock. The actor runtime then calls `Node.turn` for each loop iteration. An iteration advances
 * time, passes the incoming frames to the replica, flushes it, and publishes the node's status in
 * shared memory. `Node.control` implements the administrative calls (`NodeCalls`), and events such
 * as leader changes are sent to the supervisor as notices (`node-notices.ts`).
 *
 * If the storage or a custom state machine fails, or an option is invalid, a restart would not
 * help. The node then does not crash, but becomes a `FailedNode`, which only reports the error.
 */

import { runActor } from '../../actor/actor.ts';
import type { ActorContext, Behavior, InternalBehavior } from '../../actor/behavior.ts';
import type { Frame } from '../../actor/mailbox/mailbox.ts';
import type { Delivered } from '../../actor/messages/messenger.ts';
import { nodeDown } from '../../actor/request-errors.ts';
import { isRaftError } from '../../base/errors.ts';
import { collector } from '../../base/memory/collection.ts';
import { MemberTable } from '../../base/memory/member-table.ts';
import { SizeBoard } from '../../base/memory/size-board.ts';
import { nextTurn, systemClock } from '../../base/time/clock.ts';
import type { MemberChange } from '../../raft/index.ts';
import type { Work } from '../../state-machine/work.ts';
import type { MachineNames } from '../../storage/descriptions.ts';
import type { DiskFaults } from '../../storage/file-system/faulty.ts';
import { readAhead } from '../../storage/file-system/queued-file-system.ts';
import { storageFailure } from '../../storage/storage-error.ts';
import { GaugeBoard, type Gauges } from '../gauges.ts';
import type { LoggedReplica } from '../input-log/logged-boot.ts';
import { tailOf } from '../log-tail.ts';
import type { ChangeCondition } from '../membership/leader-changes.ts';
import { costOf } from '../snapshots/pace.ts';
import { type ClosingSaveOptions, saveAtClose } from './closing-save.ts';
import { FailedNode, packFailure } from './failed-node.ts';
import { bootNode } from './node-boot.ts';
import { handleCall, type NodeCalls } from './node-calls.ts';
import { NodeExports } from './node-exports.ts';
import { loadMachines, type Machines } from './node-machines.ts';
import type { NodeRecord } from './node-record.ts';
import { reportOf } from './node-reports.ts';
import { isStorageFailure, type OpenedStorage, openNodeStorage } from './node-storage.ts';
import { RevisionTimeline } from './revision-timeline.ts';
import { stoppingMsMax, waitForFilesFreed } from './saving-limit.ts';
import { Timekeeper } from './timekeeper.ts';
import { TurnMeter } from './turn-meter.ts';
import { WriteLatency } from './write-latency.ts';

/**
 * Runs a node as the actor of the current worker thread. Resolves once the actor has started, and
 * the actor keeps running after that.
 */
export function runNode(): Promise<void> {
  return runActor<NodeRecord>(startNode);
}

/** Creates a node on the current thread, which it may share with other actors. */
export async function startNode(context: ActorContext<NodeRecord>): Promise<Behavior> {
  const { storage, isShared } = context.data;
  if (isShared && storage.kind === 'file') await readAhead(storage.options.directory);
  if (Object.keys(context.data.machines).length === 0) return openNode(context, new Map());
  return loadMachines(context.data, context.incarnation).then(
    (machines) => openNode(context, machines),
    (error: unknown) => new FailedNode(context, packFailure(error)),
  );
}

/**
 * Opens the storage and boots the node. If the storage or a state machine cannot be opened, or an
 * option is invalid, returns a `FailedNode`, which stays alive only to report the error.
 */
function openNode(context: ActorContext<NodeRecord>, machines: Machines): Behavior {
  // A node on a shared thread can be killed while it is starting. In that case its next incarnation
  // may already own the storage, so this one must not touch it.
  if (context.space.incarnation(context.id) !== context.incarnation) return { turn: () => false };
  try {
    return new Node(context, machines);
  } catch (error) {
    if (isPermanentFailure(error)) return new FailedNode(context, packFailure(error));
    throw error;
  }
}

/** Whether an error is permanent, so that restarting the thread would not fix it. */
function isPermanentFailure(error: unknown): boolean {
  const codes = ['RAFT_MACHINE_FAILED', 'RAFT_INVALID_OPTION'] as const;
  return isStorageFailure(error) || codes.some((code) => isRaftError(error, code));
}

/** The actor behavior of a running node. */
class Node implements InternalBehavior {
  readonly relaysOutcomes = true;
  readonly #context: ActorContext<NodeRecord>;
  readonly #names: MachineNames;
  readonly #booted: LoggedReplica;
  readonly #gaugeBoard: GaugeBoard;
  readonly #sizeBoard: SizeBoard;
  readonly #time: Timekeeper;
  readonly #timeline: RevisionTimeline | undefined;
  readonly #opened: OpenedStorage;
  readonly #exports: NodeExports;
  /**
   * Callbacks to run at the start of the next loop iteration, such as completions of disk
   * operations.
   */
  readonly #pendingCallbacks: (() => void)[] = [];
  readonly #latency = new WriteLatency();
  /** Whether the node has files or custom state machines, which may use the event loop. */
  readonly #hasAsyncParts: boolean;
  /** The calls from the mailbox that have not been responded to yet. */
  #pendingCalls = 0;
  #isAbandoned = false;
  #meter: TurnMeter | undefined;
  /** Replaces the normal behavior after a permanent failure (`isPermanentFailure`). */
  #failed: FailedNode | undefined;

  constructor(context: ActorContext<NodeRecord>, machines: Machines) {
    const { self, gauges, tickMs, timeline } = context.data;
    const members = new MemberTable(context.data.members);
    this.#context = context;
    this.#timeline = timeline && new RevisionTimeline(timeline);
    this.#names = Object.fromEntries(
      Array.from(machines, ([at, { machine }]) => [at, machine.name ?? '']),
    );
    const opened = openNodeStorage(context.data, this.#names, (work) => {
      this.#pendingCallbacks.push(work);
      context.wake();
    });
    this.#opened = opened;
    this.#hasAsyncParts = opened.storage.disk !== undefined || machines.size > 0;
    try {
      const onSpaceFreed = (): void => void this.#publishGauges();
      this.#booted = bootNode(context, opened, members, machines, onSpaceFreed);
    } catch (error) {
      // A shared thread outlives this node, so the files would otherwise stay open.
      opened.storage.abandon?.();
      throw error;
    }
    this.#gaugeBoard = new GaugeBoard(gauges, members);
    this.#sizeBoard = new SizeBoard(context.data.storeSize);
    // Overwrite the gauges of the previous incarnation, which may still show it as the leader.
    this.#gaugeBoard.write(this.#booted.replica.gauges);
    const { replica, startedAtMs: sinceMs } = this.#booted;
    const { space } = context;
    this.#exports = new NodeExports(context, replica);
    context.messenger.onReceive((delivered) => this.#handleCall(delivered));
    this.#time = new Timekeeper({
      raft: context.data.raft,
      replica,
      clock: space.clock,
      tickMs,
      sinceMs,
      space,
      self,
      members,
    });
    // Campaign immediately. Nodes that are not running yet will find the vote request when they
    // start.
    if (context.data.isFirst && context.incarnation === 1) this.control.leaderEnded(0, true);
  }

  /** Runs one loop iteration. Returns true if another one should follow immediately. */
  turn(): boolean {
    if (this.#failed) return this.#failed.turn();
    try {
      return this.#meter === undefined ? this.#work() : this.#workMetered(this.#meter);
    } catch (error) {
      if (!isPermanentFailure(error)) throw error;
      this.#fail(error);
      return true;
    }
  }

  /** Returns the time at which the node needs its next loop iteration, even if no frame arrives. */
  dueMs(): number {
    try {
      return this.#failed ? Number.POSITIVE_INFINITY : this.#time.dueMs();
    } catch (error) {
      // A control call may have hit a storage failure. Only `turn` can take the node out of
      // service, so rethrow the error there.
      this.#pendingCallbacks.push(() => {
        throw error;
      });
      return 0;
    }
  }

  needsEventLoop(): boolean {
    const hasTimers = this.#meter !== undefined || this.#exports.isRunning;
    return this.#hasAsyncParts || hasTimers || this.#pendingCalls > 0;
  }

  #handleCall(delivered: Delivered): void {
    const responding = handleCall(this.control, delivered);
    if (responding === undefined) return;
    this.#pendingCalls += 1;
    void responding.then(() => {
      this.#pendingCalls -= 1;
    });
  }

  #workMetered(meter: TurnMeter): boolean {
    const { saves } = this.#booted.replica;
    const { isSaving: wasSaving, startedCount } = saves;
    meter.begin();
    const beganMs = systemClock.nowMs();
    const hasMore = this.#work();
    meter.record(systemClock.nowMs() - beganMs, wasSaving || saves.startedCount > startedCount);
    return hasMore;
  }

  #work(): boolean {
    const { mailbox } = this.#context;
    const beganMs = this.#latency.isMeasuring ? systemClock.nowMs() : undefined;
    if (this.#pendingCallbacks.length > 0)
      for (const work of this.#pendingCallbacks.splice(0)) work();
    const time = this.#time.turn(this.#drain);
    mailbox.release();
    this.#booted.inputLog?.turn(time, this.#booted);
    const gauges = this.#publishGauges();
    if (beganMs) this.#latency.recordTurn(gauges, { beganMs, endedMs: systemClock.nowMs() });
    return time.hasMore;
  }

  #publishGauges(): Gauges {
    const { gauges } = this.#booted.replica;
    this.#gaugeBoard.write(gauges);
    if (gauges.role === 'leader') this.#sizeBoard.write(gauges);
    return gauges;
  }

  readonly #drain = (): void => {
    const { mailbox, data } = this.#context;
    mailbox.drain(this.#receive);
    this.#timeline?.recordTurn(systemClock.nowMs(), this.#booted.machine, data.run);
  };

  readonly #receive = (frame: Frame): void => {
    if (this.#context.messenger.accept(frame)) return;
    const { inputLog, replica } = this.#booted;
    const lateTicks = this.#time.readClock();
    inputLog?.frame(frame, { lateTicks, restMs: replica.clock.restMs });
    replica.receive(frame, lateTicks);
  };

  readonly control: NodeCalls & Record<string, (...args: never[]) => unknown> = {
    ping: () => {},
    inspect: () => this.#inPieces(this.#booted.replica.inspect()),
    leases: () => this.#inPieces(this.#booted.machine.timesLeft()),
    hasLeases: (owner: string, lastLocalLeaseId: number) => {
      const { leases } = this.#booted.machine;
      for (const { ticket: localLeaseId = 0 } of leases.of(owner))
        if (localLeaseId <= lastLocalLeaseId) return true;
      return false;
    },
    report: (name, query) => {
      const { machine, replica, raft } = this.#booted;
      const { clock } = this.#context.space;
      const nowMs = clock.nowMs();
      const msUntil = (ticks: number): number => (this.#time.msAt(ticks) - nowMs) * clock.slowness;
      const bytesMax = this.#context.data.limits.entryBytesMax;
      const { log } = this.#opened.storage;
      return this.#inPieces(
        reportOf(
          { machine, replica, raft, log, msUntil, latency: this.#latency, bytesMax },
          name,
          query,
        ),
      );
    },
    logTail: (entriesMax: number) => tailOf(this.#opened.storage.log, entriesMax),
    turns: () => {
      this.#meter ??= new TurnMeter();
      return this.#meter.take();
    },
    refusal: () => undefined,
    checkStorage: () => this.#checkStorage(),
    seal: () => {
      const { machine, replica, raft } = this.#booted;
      if (![...machine.machines.values()].some((host) => !host.isPlaceholder)) return undefined;
      replica.seal();
      return raft.lastLogIndex;
    },
    saveAtClose: (options: ClosingSaveOptions) => this.#save(options),
    shrinkAtClose: (index: number) => this.#booted.replica.shrinkAtClose(index),
    failDisk: (faults: DiskFaults) => {
      if (this.#opened.disk === undefined) return false;
      this.#opened.disk.faults = faults;
      return true;
    },
    beginExport: (options, partBytesMax) => {
      this.#exports.begin(options, partBytesMax);
      return this.#names;
    },
    readExport: (id) => this.#exports.read(id),
    endExport: (id) => this.#exports.end(id),
    transferLeadership: (to: string) => {
      const result = this.#booted.raft.transferLeadership(to);
      this.#booted.inputLog?.call({ kind: 'transfer', to });
      this.#context.wake();
      return result;
    },
    leaderView: () => (this.#failed ? undefined : this.#booted.replica.changes.view),
    proposeChange: (steps: readonly MemberChange[], condition: ChangeCondition) => {
      this.#context.wake();
      return this.#booted.replica.changes.propose(steps, condition);
    },
    leaderEnded: (term: number, campaigns: boolean, committed = 0) => {
      this.#booted.raft.leaderEnded(term, { campaigns, committed });
      this.#booted.inputLog?.call({ kind: 'leader-ended', term, campaigns, committed });
      this.#context.wake();
    },
  };

  linkAttached(peer: number): void {
    const incarnation = this.#context.space.incarnation(peer);
    this.#booted.replica.attachClient(peer, incarnation);
    this.#booted.inputLog?.call({ kind: 'attach', peer, incarnation });
  }

  linkDetached(peer: number): void {
    this.#booted.replica.detachClient(peer);
    this.#booted.inputLog?.call({ kind: 'detach', peer });
  }

  /** Shuts down gracefully, saving a snapshot first if there is time. */
  async close(): Promise<void> {
    this.#meter?.close();
    this.#exports.close();
    using _receipts = this.#opened.receipts;
    if (this.#failed !== undefined) return;
    if (this.#opened.disk !== undefined) await this.#save({ limitMs: stoppingMsMax });
    if (this.#isAbandoned) return;
    try {
      this.#booted.replica.close();
      this.#booted.inputLog?.end();
      await this.#opened.queue?.flush();
      await waitForFilesFreed();
    } catch (error) {
      if (this.#isAbandoned) return;
      // Files may have been removed since the last write. Report the failure so that it is not
      // lost.
      const { storage, self } = this.#context.data;
      const place = storage.kind === 'file' ? storage.options.directory : self.id;
      const failure = storageFailure(error, 'closing the log', place);
      this.#failed = new FailedNode(this.#context, packFailure(failure));
    }
  }

  /** Stops the node as if it had crashed: drops queued disk operations and saves nothing. */
  async abandon(): Promise<void> {
    this.#meter?.close();
    this.#exports.close();
    this.#isAbandoned = true;
    this.#opened.receipts?.[Symbol.dispose]();
    this.#opened.queue?.drop();
    this.#opened.storage.abandon?.();
    await this.#opened.queue?.settled();
    // Schedule a garbage collection, because this thread may still hold the shared memory of nodes
    // that were removed before this one.
    collector.collectWhenIdle(this.#context.data.memory?.byteLength ?? 0);
  }

  /**
   * Runs long work one piece at a time, between loop iterations. Rejects if the node stops
   * meanwhile.
   */
  async #inPieces<Result>(work: Work<Result>): Promise<Result> {
    for (let step = work.next(); ; step = work.next()) {
      if (step.done) return step.value;
      await nextTurn();
      if (this.#isAbandoned || this.#failed) work.throw(nodeDown(this.#context.data.self.id));
    }
  }

  async #checkStorage(): Promise<void> {
    const work = this.#opened.storage.verify?.();
    if (work === undefined) return;
    const paced = this.#booted.replica.pace.run(work, costOf.reading);
    // If the check's write has failed, the next loop iteration takes the node out of service.
    await this.#inPieces(paced).finally(() => this.#context.wake());
  }

  async #save(options: ClosingSaveOptions): Promise<void> {
    const node = {
      replica: this.#booted.replica,
      hasEnded: () => this.#isAbandoned || this.#failed !== undefined,
      settled: () => this.#opened.queue?.settled(),
      wake: () => this.#context.wake(),
    };
    try {
      await saveAtClose(node, options);
    } catch (error) {
      // A failed snapshot loses no data, because the log still contains all entries.
      if (!isPermanentFailure(error)) throw error;
    }
  }

  /**
   * Takes the node out of service after a permanent failure (`isPermanentFailure`). Pending writes
   * are reported as having an unknown outcome, and no further requests are served.
   */
  #fail(error: unknown): void {
    this.#context.mailbox.release();
    this.#booted.replica.close();
    this.#failed = new FailedNode(this.#context, packFailure(error));
  }
}
