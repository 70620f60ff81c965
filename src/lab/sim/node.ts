/**
 * A Raft node in the simulator. `SimNode` runs a real replica (Raft core, storage and state
 * machine) under virtual time, doing the job that `replica/node/node.ts` does on a worker thread.
 *
 * The node runs in loop iterations, called _turns_ in the code. In each one it advances its clock,
 * reads its mailbox, does the resulting work and sends its messages. It then sleeps until a frame
 * arrives or a timer is due. Any other event, including a crash, can occur between two iterations.
 *
 * A `SimNode` and its disk outlive crashes. Each `start` boots a new _incarnation_ of the replica
 * from what the disk retained.
 */

import type { ActorId, Space } from '../../actor/space.ts';
import type { MemberRow, MemberTable } from '../../base/memory/member-table.ts';
import type { Prng } from '../../base/prng.ts';
import type { Timer } from '../../base/time/clock.ts';
import type { RaftMembership } from '../../raft/index.ts';
import { type BootedReplica, bootReplica, type ReplicaRecord } from '../../replica/boot.ts';
import type { DigestReport } from '../../replica/corruption/digest-tally.ts';
import { isStorageFailure } from '../../replica/node/node-storage.ts';
import { Timekeeper } from '../../replica/node/timekeeper.ts';
import { MachineHost } from '../../state-machine/machine-host.ts';
import { reserveStoreMemory } from '../../state-machine/memory/memory.ts';
import type { Storage } from '../../storage/storage.ts';
import type { Disk } from './disk/disk.ts';
import type { SimEnvironment } from './environment.ts';
import { Inbox, type SimFrame } from './inbox.ts';
import { recordOf } from './scenario.ts';
import { LocalClock } from './virtual-time.ts';

/**
 * The default address space for a node's keys. It is small, because runs are short and numerous.
 */
const memoryBytesMax = 2 ** 28;
/** The longest time, in ms, between waking a node and the node running. */
const wakeMsMax = 0.1;

/**
 * Zeroed store memory from finished runs, kept for reuse. Mapping new memory would account for a
 * large part of a short run.
 */
const memoryPool: SharedArrayBuffer[] = [];

/**
 * The parts of the simulated `World` that a node depends on, and the events that it reports there.
 */
export interface NodeWorld extends SimEnvironment {
  readonly members: MemberTable;
  readonly slots: {
    readonly shortages: SharedArrayBuffer;
    report(membership: RaftMembership): void;
  };
  readonly onMembership?: ((reported: RaftMembership & { term: number }) => void) | undefined;
  /**
   * The gateway through which other processes reach a shared store, if the run has one. `drained`
   * is called when a node has read its mailbox but has not applied the contents yet.
   */
  readonly gateway?: (ReplicaRecord['gateway'] & { drained(node: SimNode): void }) | undefined;
  turned(node: SimNode): void;
  digested(node: SimNode, report: DigestReport): void;
  /**
   * Reports that the node stopped because of a storage error that the injected disk faults explain.
   */
  storageFailed(node: SimNode, error: unknown): void;
  /** Reports that the node threw an unexpected error. */
  failed(node: SimNode, error: unknown): void;
  /**
   * Announces that a node has died. `endedTerm` is its term, if it was the leader and the other
   * nodes are to be notified too.
   */
  announceDeath(endedTerm: number | undefined): void;
  /** Counts a rare event, so that tests can verify that some runs cover it. */
  countCoverage(what: string): void;
}

export class SimNode {
  readonly id: string;
  readonly actor: ActorId;
  readonly row: MemberRow;
  readonly disk: Disk;
  readonly clock: LocalClock;
  /** The shared memory that holds the node's keys. Clients read from it directly. */
  readonly memory: SharedArrayBuffer;
  /**
   * How many times this node's actor has been started, including as an earlier node in the same
   * slot.
   */
  incarnation: number;
  /** Whether the node is down because its storage failed, is damaged or was lost. */
  isRefused = false;
  /** Whether the node has been stopped until the simulated process restarts. Its disk is kept. */
  isStoppedUntilRestart = false;
  readonly #firstBytes: number;
  readonly #world: NodeWorld;
  /** Generates the node's wake-up delays. */
  readonly #prng: Prng;
  readonly #inbox = new Inbox();
  #booted: BootedReplica | undefined;
  #storage: Storage | undefined;
  #time: Timekeeper | undefined;
  #timer: Timer | undefined;
  #isWoken = false;
  #isLost = false;
  #isDiscarded = false;
  /** The virtual time until which the node is blocked on its disk. */
  #stalledUntilMs = 0;

  /** `clockRate` is the speed of the node's clock relative to virtual time; 1 is accurate. */
  constructor(world: NodeWorld, self: MemberRow, disk: Disk, clockRate: number) {
    const { storeMemoryBytes = memoryBytesMax } = world.setup.options;
    const used = memoryPool.pop();
    this.memory =
      used?.maxByteLength === storeMemoryBytes ? used : reserveStoreMemory(storeMemoryBytes);
    this.#firstBytes = this.memory.byteLength;
    this.#world = world;
    this.row = self;
    this.incarnation = self.incarnationsBefore ?? 0;
    this.#prng = world.prng.fork(self.id).fork('wake');
    this.id = self.id;
    this.actor = self.actor;
    this.disk = disk;
    this.clock = new LocalClock(world.time, clockRate);
  }

  /** The running replica, or `undefined` while the node is down. */
  get booted(): BootedReplica | undefined {
    return this.#booted;
  }

  get isUp(): boolean {
    return this.#booted !== undefined;
  }

  /** The storage of the current incarnation, or of the last one if the node is down. */
  get storage(): Storage | undefined {
    return this.#storage;
  }

  get isPaused(): boolean {
    return this.#space.isPaused(this.actor);
  }

  get #space(): Space {
    return this.#world.wiring.space;
  }

  /** The total number of frames that the node has read so far. */
  get frames(): number {
    return this.#inbox.frames;
  }

  /**
   * Boots a new incarnation from the node's disk. Does nothing if the node is already up or cannot
   * run.
   */
  start(): void {
    const { wiring, ends, host, members, setup } = this.#world;
    if (this.#booted !== undefined || !host.isRunning || this.#isLost || this.#isDiscarded) return;
    if (this.isStoppedUntilRestart) return;
    this.isRefused = false;
    this.incarnation += 1;
    const { incarnation } = this;
    wiring.space.setIncarnation(this.actor, incarnation);
    this.#guard(() => {
      const storage = this.disk.open();
      this.#storage = storage;
      const { run, calendarOffsetMs: wallClockOffsetMs } = host;
      const record = {
        ...this.#nextRecord(),
        startedAtMs: this.clock.nowMs(),
        run,
        calendarOffsetMs: wallClockOffsetMs,
        ...(this.#world.gateway && { gateway: this.#world.gateway }),
      };
      const machines = [...(setup.machines ?? [])];
      const booted = bootReplica(record, {
        members,
        incarnation,
        storage,
        memory: this.memory,
        machines: new Map(machines.map(([name, make]) => [name, new MachineHost(make(this.id))])),
        exchange: {
          channel: (to) => wiring.wire(this.actor, to),
          hold: (source) => this.#inbox.hold(source),
          unhold: (source) => {
            this.#inbox.unhold(source);
            this.wake();
          },
        },
        clients: ends.clients
          .map(({ actor }) => [actor, wiring.space.incarnation(actor)] as const)
          .filter(([, known]) => known > 0),
        onLeadership: () => {},
        onMembership: (membership) => this.#report(membership),
        onDigest: (report) => this.#world.digested(this, report),
        onDurable: () => this.wake(),
      });
      this.#booted = booted;
      this.#time = new Timekeeper({
        ...record,
        members,
        replica: booted.replica,
        clock: this.clock,
        tickMs: this.#world.setup.options.tickMs,
        space: wiring.space,
      });
    });
    this.wake();
  }

  #report(membership: RaftMembership): void {
    this.#world.slots.report(membership);
    this.#world.onMembership?.({ ...membership, term: this.#booted?.raft.currentTerm ?? 0 });
  }

  /**
   * Returns the startup settings for this incarnation. A node that restarts or joins picks a random
   * set of option overrides from the scenario's `restarts`.
   */
  #nextRecord(): ReplicaRecord {
    const { setup, slots, prng } = this.#world;
    const { seed, nodes: initialMembers } = setup;
    const { restarts = [] } = setup.options;
    const isChanged =
      restarts.length > 0 && (this.incarnation > 1 || !initialMembers.includes(this.id));
    const changes = isChanged && prng.fork(`options ${this.id} ${this.incarnation}`).pick(restarts);
    if (isChanged) this.#world.countCoverage('other options');
    const options = { ...setup.options, ...changes };
    return {
      ...recordOf(this.row, { seed, options }),
      founders: initialMembers,
      shortages: slots.shortages,
    };
  }

  /**
   * Stops the node permanently. Its memory is kept for reuse by later runs, unless it has grown.
   */
  discard(): void {
    if (this.#isDiscarded) return;
    this.#isDiscarded = true;
    this.#booted = undefined;
    this.disk.discard();
    if (this.memory.byteLength > this.#firstBytes) return;
    new Uint8Array(this.memory, 0, this.#firstBytes).fill(0);
    memoryPool.push(this.memory);
  }

  /**
   * Kills the node. Clients are always notified of the death. The other nodes are notified only if
   * `announce` is true and this node was the leader.
   */
  crash({ announce = true }: { readonly announce?: boolean } = {}): void {
    if (this.#booted !== undefined) this.#die({ announce });
  }

  /** Kills the node and keeps it down until the simulated process restarts. */
  stopUntilRestart(): void {
    this.crash();
    this.isStoppedUntilRestart = true;
  }

  /** Kills the node and treats its disk as lost. The node never runs again. */
  lose(): void {
    this.crash();
    this.#isLost = true;
    this.isRefused = true;
  }

  /** Drops the unread frames from another node that was removed permanently. */
  forget(node: ActorId): void {
    this.#inbox.forget(node);
  }

  #die({ announce } = { announce: true }): void {
    const { role, currentTerm } = this.#booted?.raft ?? {};
    this.#booted = undefined;
    this.#timer?.[Symbol.dispose]();
    this.#stalledUntilMs = 0;
    this.#space.resume(this.actor);
    this.#space.setIncarnation(this.actor, 0);
    new Int32Array(this.#world.slots.shortages)[this.row.slot] = 0;
    this.#inbox.clear();
    this.disk.crash();
    this.#world.announceDeath(announce && role === 'leader' ? currentTerm : undefined);
  }

  pause(): void {
    this.#space.pause(this.actor);
  }

  resume(): void {
    // The actor id of a lost node may belong to another node by now.
    if (this.#isLost) return;
    this.#space.resume(this.actor);
    this.wake();
  }

  receive(frame: SimFrame): void {
    this.#inbox.put(frame);
    this.wake();
  }

  /** Schedules the node's next loop iteration after a short wake-up delay. */
  wake(): void {
    if (this.#isWoken || this.isPaused || this.#booted === undefined) return;
    this.#isWoken = true;
    const { time, setup } = this.#world;
    time.setTimer(setup.options.wakeMs ?? wakeMsMax * this.#prng.next(), this.#wokenTurn);
  }

  /**
   * Runs `action` on the replica and wakes the node. Does nothing if the node is down or blocked on
   * its disk. An error thrown by `action` is handled as a failure of the node.
   */
  act(action: (booted: BootedReplica) => void): void {
    if (!this.isStalled) this.notify(action);
  }

  /**
   * Like `act`, but also runs `action` while the node is blocked on its disk. Use it for
   * notifications that the node must not miss.
   */
  notify(action: (booted: BootedReplica) => void): void {
    const booted = this.#booted;
    if (booted === undefined) return;
    this.#guard(() => action(booted));
    this.wake();
  }

  readonly #wokenTurn = (): void => {
    this.#isWoken = false;
    this.#turn();
  };

  #turn(): void {
    const booted = this.#booted;
    const time = this.#time;
    if (this.isPaused || this.isStalled || booted === undefined || time === undefined) return;
    this.#guard(() => this.#run(booted, time));
  }

  #run({ replica, raft }: BootedReplica, time: Timekeeper): void {
    const { hasMore, holdsWrites } = time.turn(() => {
      this.#inbox.drain((frame) => replica.receive(frame, time.readClock()));
      this.#world.gateway?.drained(this);
    });
    if (holdsWrites) this.#world.countCoverage('writes held');
    if (raft.heldAfter < raft.lastLogIndex) this.#world.countCoverage('spare follower');
    this.#world.turned(this);
    if (hasMore) this.wake();
    else this.#sleep(time.dueMs());
  }

  #sleep(untilMs: number): void {
    this.#timer?.[Symbol.dispose]();
    if (untilMs === Number.POSITIVE_INFINITY) {
      this.#world.countCoverage('quiescence');
      return;
    }
    // Without a minimum delay, a rounding error could keep virtual time from advancing.
    const delayMs = this.clock.trueMs(Math.max(0.001, untilMs - this.clock.nowMs()));
    this.#timer = this.#world.time.setTimer(delayMs, () => this.#turn());
  }

  /**
   * Runs replica code, and then blocks the node for as long as its disk operations took. A storage
   * error that the injected disk faults explain stops the node instead. Any other error is reported
   * as a violation, without blocking the node.
   */
  #guard(action: () => void): void {
    try {
      action();
    } catch (error) {
      if (!isStorageFailure(error) || !this.disk.isExpectedError(error)) {
        this.#world.failed(this, error);
        return;
      }
      this.#stopOnStorageFailure(error);
    }
    this.#stall(this.disk.takeStalledMs());
  }

  /**
   * Stops the node after a storage failure. As on a real thread, closing the replica notifies
   * waiting clients that their outcome is unknown, and responds to nobody else. After a power loss
   * the replica is not closed.
   */
  #stopOnStorageFailure(error: unknown): void {
    if (!this.disk.isPowerless) {
      this.isRefused = true;
      this.#booted?.replica.close();
    }
    this.#die();
    this.#world.storageFailed(this, error);
  }

  /** Whether the node is blocked on its disk, and therefore cannot do anything else. */
  get isStalled(): boolean {
    return this.#world.time.nowMs() < this.#stalledUntilMs;
  }

  /** Blocks the node for `ms`, as a synchronous disk operation blocks a real thread. */
  #stall(ms: number): void {
    if (ms === 0 || this.#booted === undefined) return;
    const { time } = this.#world;
    this.#stalledUntilMs = Math.max(this.#stalledUntilMs, time.nowMs()) + ms;
    time.setTimer(this.#stalledUntilMs - time.nowMs(), () => this.wake());
  }
}
