/**
 * A node as an actor: what its worker thread runs. It opens the storage that its predecessor left,
 * and joins mailbox, time and replica.
 */

import { runActor } from '../../actor/actor.js';
import type { ActorContext, Behavior } from '../../actor/behavior.js';
import { nodeDown } from '../../actor/failure.js';
import type { Frame } from '../../actor/mailbox/mailbox.js';
import { actorRef } from '../../actor/messages/message.js';
import { supervisorId } from '../../actor/space.js';
import { isRaftError } from '../../base/errors.js';
import { collector } from '../../base/memory/collection.js';
import { MemberTable } from '../../base/memory/member-table.js';
import { SizeBoard } from '../../base/memory/size-board.js';
import { nextTurn, systemClock } from '../../base/time/clock.js';
import type { Machine } from '../../protocol/custom-machine.js';
import type { MemberChange, RaftMembership, Ready } from '../../raft/index.js';
import { MachineHost } from '../../state-machine/machine-host.js';
import type { Work } from '../../state-machine/work.js';
import type { MachineNames } from '../../storage/descriptions.js';
import type { DiskFaults } from '../../storage/file-system/faulty.js';
import { readAhead } from '../../storage/file-system/queued-file-system.js';
import type { Storage } from '../../storage/storage.js';
import { storageFailure } from '../../storage/storage-error.js';
import { bootReplica, type Incarnation, type ReplicaRecord } from '../boot.js';
import type { Exchange } from '../channel.js';
import type { DigestReport } from '../corruption/digest-tally.js';
import { GaugeBoard, type Gauges } from '../gauges.js';
import {
  bootWithInputLog,
  type InputLogDestination,
  type LoggedReplica,
} from '../input-log/logged-boot.js';
import { tailOf } from '../log-tail.js';
import type { ChangeCondition } from '../membership/leader-changes.js';
import { costOf } from '../snapshots/pace.js';
import type { OnceNotice, UsageNotice } from '../usage-warning.js';
import { isAbsentMachine } from './absent-machine.js';
import { type ClosingOrder, saveAtClose } from './closing-save.js';
import { loadMachine } from './machine-module.js';
import { answerCall, type NodeCalls } from './node-calls.js';
import { NodeExports } from './node-exports.js';
import { reportOf } from './node-reports.js';
import {
  isStorageFailure,
  type OpenedStorage,
  openNodeStorage,
  type StorageRecord,
} from './node-storage.js';
import { packRefusal, RefusedNode, type StorageNotice } from './refused-node.js';
import { RevisionTimeline } from './revision-timeline.js';
import { filesFreed, stoppingMsMax } from './saving-limit.js';
import { Timekeeper } from './timekeeper.js';
import { TurnMeter } from './turn-meter.js';
import { WriteLatency } from './write-latency.js';

/** What a node is started with. Structured-cloneable. */
export interface NodeRecord extends ReplicaRecord, StorageRecord {
  /** The memory of the `MemberTable`. */
  readonly members: SharedArrayBuffer;
  readonly gauges: SharedArrayBuffer;
  /** The memory of the `SizeBoard`. */
  readonly storeSize?: SharedArrayBuffer;
  /** The cluster is new, and this node is the one that campaigns at once. */
  readonly isFirst?: boolean;
  /** Where an input log of each incarnation goes. Default: none is made. */
  readonly recordTo?: InputLogDestination;
  /** The URLs of the modules with custom state machines, by their slot in the cluster. */
  readonly machines: Readonly<Record<string, string>>;
  /** Where the store keeps its keys. */
  readonly memory: SharedArrayBuffer;
  /** The memory of its `RevisionTimeline`, if there is a gateway. */
  readonly timeline?: SharedArrayBuffer;
}

/** What a node tells its supervisor when role, leader or term changed. */
export interface LeadershipNotice extends NonNullable<Ready['leadership']> {
  readonly kind: 'leadership';
  readonly nodeId: string;
}

/** What a leader tells its supervisor when it counts with another configuration. */
export interface MembershipNotice extends RaftMembership {
  readonly kind: 'membership';
  readonly term: number;
}

/** A result of the corruption check. */
export interface DigestNotice extends DigestReport {
  readonly kind: 'digest';
  readonly nodeId: string;
}

/** See `Incarnation.onUnversioned`. */
export interface UnversionedNotice {
  readonly kind: 'unversioned';
  readonly slot: string;
}

/** What the supervisor's side understands. */
export type ClusterHandlers = {
  readonly leadership: (notice: LeadershipNotice) => void;
  readonly membership: (notice: MembershipNotice) => void;
  readonly digest: (notice: DigestNotice) => void;
  readonly unversioned: (notice: UnversionedNotice) => void;
  readonly storage: (notice: StorageNotice) => void;
  readonly 'store-nearly-full': (notice: UsageNotice) => void;
  readonly 'once-records': (notice: OnceNotice) => void;
};

export type NodeNotice = Parameters<ClusterHandlers[keyof ClusterHandlers]>[0];

/** Ends only with the thread. */
export function runNode(): Promise<void> {
  return runActor<NodeRecord>(startNode);
}

/** Makes a node in whatever thread it is to live. */
export async function startNode(context: ActorContext<NodeRecord>): Promise<Behavior> {
  const { storage, isShared } = context.data;
  if (isShared && storage.kind === 'file') await readAhead(storage.options.directory);
  const urls = Object.entries(context.data.machines);
  if (urls.length === 0) return openNode(context, new Map());
  const loading = urls.map(async ([slot, url]) => [slot, await loadMachine(url)] as const);
  return Promise.all(loading).then(
    (machines) => openNode(context, new Map(machines)),
    (error: unknown) => new RefusedNode(context, packRefusal(error)),
  );
}

/** The custom state machines of a node, by their slot in the cluster. */
type Machines = ReadonlyMap<string, Machine>;

/**
 * A node whose storage or state machine cannot be opened lives on to say so, and does nothing else.
 */
function openNode(context: ActorContext<NodeRecord>, machines: Machines): Behavior {
  // A node on a shared thread can be killed while it starts. Its next incarnation may own the
  // storage now.
  if (context.space.incarnation(context.id) !== context.incarnation) return { turn: () => false };
  try {
    return new Node(context, machines);
  } catch (error) {
    if (mustRefuse(error)) return new RefusedNode(context, packRefusal(error));
    throw error;
  }
}

/** True for an error that starting the thread again would not mend. */
function mustRefuse(error: unknown): boolean {
  const codes = ['RAFT_MACHINE_FAILED', 'RAFT_INVALID_OPTION'] as const;
  return isStorageFailure(error) || codes.some((code) => isRaftError(error, code));
}

class Node implements Behavior {
  readonly #context: ActorContext<NodeRecord>;
  readonly #names: MachineNames;
  readonly #booted: LoggedReplica;
  readonly #board: GaugeBoard;
  readonly #size: SizeBoard;
  readonly #time: Timekeeper;
  readonly #timeline: RevisionTimeline | undefined;
  readonly #opened: OpenedStorage;
  readonly #exports: NodeExports;
  /** What the disk has done since the last turn. */
  readonly #late: (() => void)[] = [];
  readonly #latency = new WriteLatency();
  #isAbandoned = false;
  #meter: TurnMeter | undefined;
  /** Takes over when the storage or a custom state machine has failed. */
  #refused: RefusedNode | undefined;

  constructor(context: ActorContext<NodeRecord>, machines: Machines) {
    const { self, gauges, tickMs, timeline } = context.data;
    const members = new MemberTable(context.data.members);
    this.#context = context;
    this.#timeline = timeline && new RevisionTimeline(timeline);
    this.#names = Object.fromEntries(Array.from(machines, ([at, { name }]) => [at, name ?? '']));
    const opened = openNodeStorage(context.data, this.#names, (work) => {
      this.#late.push(work);
      context.wake();
    });
    this.#opened = opened;
    try {
      this.#booted = this.#boot(opened.storage, members, machines);
    } catch (error) {
      // A shared thread outlives this node, and would keep its files open.
      opened.storage.abandon?.();
      throw error;
    }
    this.#board = new GaugeBoard(gauges, members);
    this.#size = new SizeBoard(context.data.storeSize);
    // Until now the gauges show the previous incarnation, which may have led.
    this.#board.write(this.#booted.replica.gauges);
    const { replica, startedAtMs: sinceMs } = this.#booted;
    const { space } = context;
    this.#exports = new NodeExports(context, replica);
    context.messenger.onReceive((delivered) => answerCall(this.control, delivered));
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
    // The others may not run yet. They will find the vote request when they start.
    if (context.data.isFirst && context.incarnation === 1) this.control.leaderEnded(0, true);
  }

  turn(): boolean {
    if (this.#refused) return this.#refused.turn();
    try {
      return this.#meter === undefined ? this.#work() : this.#workMetered(this.#meter);
    } catch (error) {
      if (!mustRefuse(error)) throw error;
      this.#refuse(error);
      return true;
    }
  }

  dueMs(): number {
    try {
      return this.#refused ? Number.POSITIVE_INFINITY : this.#time.dueMs();
    } catch (error) {
      // A call may have met a failure of the storage. Only a turn can end the node for it.
      this.#late.push(() => {
        throw error;
      });
      return 0;
    }
  }

  #workMetered(meter: TurnMeter): boolean {
    const { saves } = this.#booted.replica;
    const { isSaving: wasSaving, begun } = saves;
    meter.begin();
    const beganMs = systemClock.nowMs();
    const hasMore = this.#work();
    meter.note(systemClock.nowMs() - beganMs, wasSaving || saves.begun > begun);
    return hasMore;
  }

  #work(): boolean {
    const { mailbox, messenger } = this.#context;
    const beganMs = this.#latency.isOn ? systemClock.nowMs() : undefined;
    messenger.flush();
    if (this.#late.length > 0) for (const work of this.#late.splice(0)) work();
    const time = this.#time.turn(this.#drain);
    mailbox.release();
    this.#booted.inputLog?.turn(time, this.#booted);
    const gauges = this.#publishGauges();
    if (beganMs) this.#latency.note(gauges, { beganMs, endedMs: systemClock.nowMs() });
    return time.hasMore;
  }

  #publishGauges(): Gauges {
    const { gauges } = this.#booted.replica;
    this.#board.write(gauges);
    if (gauges.role === 'leader') this.#size.write(gauges);
    return gauges;
  }

  readonly #drain = (): void => {
    const { mailbox, data } = this.#context;
    mailbox.drain(this.#receive);
    this.#timeline?.noteTurn(systemClock.nowMs(), this.#booted.machine, data.run);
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
      return this.#inPieces(
        reportOf(
          { machine, replica, raft, msUntil, latency: this.#latency, bytesMax },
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
      if (![...machine.machines.values()].some(({ version }) => version)) return undefined;
      replica.seal();
      return raft.lastLogIndex;
    },
    saveAtClose: (order: ClosingOrder) => this.#save(order),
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
    leaderView: () => (this.#refused ? undefined : this.#booted.replica.changes.view),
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

  async close(): Promise<void> {
    this.#meter?.close();
    this.#exports.close();
    if (this.#refused !== undefined) return;
    if (this.#opened.disk !== undefined) await this.#save({ limitMs: stoppingMsMax });
    if (this.#isAbandoned) return;
    try {
      this.#booted.replica.close();
      this.#booted.inputLog?.end();
      await this.#opened.queue?.flush();
      await filesFreed();
    } catch (error) {
      if (this.#isAbandoned) return;
      // Files may have been removed since the last write. Somebody must hear of it.
      const failure = storageFailure(error, 'closing its log', this.#context.data.self.id);
      this.#refused = new RefusedNode(this.#context, packRefusal(failure));
    }
  }

  async abandon(): Promise<void> {
    this.#meter?.close();
    this.#exports.close();
    this.#isAbandoned = true;
    this.#opened.queue?.drop();
    this.#opened.storage.abandon?.();
    await this.#opened.queue?.settled();
    // This thread may still keep the stores of nodes that were removed before this one.
    collector.atRest(this.#context.data.memory?.byteLength ?? 0);
  }

  /** A large state is read a piece at a time, between the turns. */
  async #inPieces<Result>(work: Work<Result>): Promise<Result> {
    for (let step = work.next(); ; step = work.next()) {
      if (step.done) return step.value;
      await nextTurn();
      if (this.#isAbandoned || this.#refused) work.throw(nodeDown(this.#context.data.self.id));
    }
  }

  async #checkStorage(): Promise<void> {
    const work = this.#opened.storage.verify?.();
    if (work === undefined) return;
    const paced = this.#booted.replica.pace.run(work, costOf.reading);
    // If the write has failed, the next turn ends the node.
    await this.#inPieces(paced).finally(() => this.#context.wake());
  }

  async #save(order: ClosingOrder): Promise<void> {
    const node = {
      replica: this.#booted.replica,
      hasEnded: () => this.#isAbandoned || this.#refused !== undefined,
      settled: () => this.#opened.queue?.settled(),
      wake: () => this.#context.wake(),
    };
    try {
      await saveAtClose(node, order);
    } catch (error) {
      // Nothing is lost: the log has all of it.
      if (!mustRefuse(error)) throw error;
    }
  }

  /** Disk or machine failed. Who waits is told that the outcome is open; nobody else is served. */
  #refuse(error: unknown): void {
    this.#context.mailbox.release();
    this.#booted.replica.close();
    this.#refused = new RefusedNode(this.#context, packRefusal(error));
  }

  #boot(storage: Storage, members: MemberTable, machines: Machines): LoggedReplica {
    const { data, incarnation, mailbox, space } = this.#context;
    const clients = Array.from(
      this.#context.peers(),
      (peer) => [peer, space.incarnation(peer)] as const,
    );
    const exchange: Exchange = {
      channel: (to) => this.#context.link(to),
      hold: (source) => mailbox.hold(source),
      unhold: (source) => mailbox.unhold(source),
      wake: (to) => this.#context.space.ring(to),
      hasFaults: () => this.#context.space.isWaiting(supervisorId),
    };
    const hosts = Array.from(machines, ([slot, machine]) => {
      const isPlaceholder = isAbsentMachine(data.machines[slot] ?? '');
      return [slot, new MachineHost(machine, { isPlaceholder })] as const;
    });
    const nodeId = data.self.id;
    const own: Incarnation = {
      members,
      incarnation,
      nowMs: () => space.clock.nowMs(),
      storage,
      exchange,
      clients,
      onLeadership: (leadership) => this.#tell({ kind: 'leadership', nodeId, ...leadership }),
      onMembership: (membership) => this.#report(membership),
      onWarning: (notice) => this.#tell(notice),
      onDigest: (report) => this.#tell({ kind: 'digest', nodeId, ...report }),
      onUnversioned: (slot) => this.#tell({ kind: 'unversioned', slot }),
      onDurable: () => this.#context.wake(),
      onSpaceFreed: () => void this.#publishGauges(),
      machines: new Map(hosts),
      memory: data.memory,
    };
    const { recordTo } = data;
    return recordTo ? bootWithInputLog(data, own, recordTo) : bootReplica(data, own);
  }

  #report(membership: RaftMembership): void {
    const { currentTerm: term } = this.#booted.raft;
    this.#tell({ kind: 'membership', term, ...membership });
  }

  #tell(notice: NodeNotice): void {
    this.#context.tell(actorRef<ClusterHandlers>(supervisorId), notice);
  }
}
