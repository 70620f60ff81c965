/**
 * A node of the simulator. It does under virtual time what `replica/node/node.ts` does on a thread.
 * Anything may happen between two of its turns.
 */

import type { ActorId, Space } from '../../actor/space.js';
import type { MemberRow, MemberTable } from '../../base/memory/member-table.js';
import type { Prng } from '../../base/prng.js';
import type { Timer } from '../../base/time/clock.js';
import type { RaftMembership } from '../../raft/index.js';
import { type BootedReplica, bootReplica, type ReplicaRecord } from '../../replica/boot.js';
import type { DigestReport } from '../../replica/corruption/digest-tally.js';
import { isStorageFailure } from '../../replica/node/node-storage.js';
import { Timekeeper } from '../../replica/node/timekeeper.js';
import { MachineHost } from '../../state-machine/machine-host.js';
import { reserveStoreMemory } from '../../state-machine/memory/memory.js';
import type { Storage } from '../../storage/storage.js';
import type { Disk } from './disk/disk.js';
import type { SimEnvironment } from './environment.js';
import { Inbox, type SimFrame } from './inbox.js';
import { recordOf } from './scenario.js';
import { LocalClock } from './virtual-time.js';

/** Runs are short, and there are many of them. */
const memoryBytesMax = 2 ** 28;
/** How long a thread that was woken may take to run, in ms. */
const wakeMsMax = 0.1;

/** Memory of ended runs, zeroed. Mapping new memory is a good part of a short run. */
const spare: SharedArrayBuffer[] = [];

/** What a node tells the world in which it runs. */
export interface NodeWorld extends SimEnvironment {
  readonly members: MemberTable;
  readonly slots: {
    readonly shortages: SharedArrayBuffer;
    report(membership: RaftMembership): void;
  };
  readonly onMembership?: ((reported: RaftMembership & { term: number }) => void) | undefined;
  /** Of a shared store. `drained` is called when a node has read its mail, and not applied it. */
  readonly gateway?: (ReplicaRecord['gateway'] & { drained(node: SimNode): void }) | undefined;
  turned(node: SimNode): void;
  digested(node: SimNode, report: DigestReport): void;
  refused(node: SimNode, error: unknown): void;
  failed(node: SimNode, error: unknown): void;
  tellDeath(endedTerm: number | undefined): void;
  reach(what: string): void;
}

export class SimNode {
  readonly id: string;
  readonly actor: ActorId;
  readonly row: MemberRow;
  readonly disk: Disk;
  readonly clock: LocalClock;
  /** The keys of its store, which clients read. */
  readonly memory: SharedArrayBuffer;
  /** How often its actor was started, also as an earlier node. */
  incarnation: number;
  /** Whether the node is down because of its storage. */
  isRefused = false;
  /** Whether it has ended for this run of its process. Its disk stays. */
  isShelved = false;
  readonly #firstBytes: number;
  readonly #world: NodeWorld;
  /** Draws how long it takes until a node that was woken runs. */
  readonly #prng: Prng;
  readonly #inbox = new Inbox();
  #booted: BootedReplica | undefined;
  #storage: Storage | undefined;
  #time: Timekeeper | undefined;
  #timer: Timer | undefined;
  #isWoken = false;
  #isLost = false;
  #isDiscarded = false;
  /** The node waits for its disk until then. */
  #stalledUntilMs = 0;

  /** `clockRate` says how fast its clock runs, 1 being right. */
  constructor(world: NodeWorld, self: MemberRow, disk: Disk, clockRate: number) {
    const { storeMemoryBytes = memoryBytesMax } = world.setup.options;
    const used = spare.pop();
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

  /** What runs; `undefined` while the node is down. */
  get booted(): BootedReplica | undefined {
    return this.#booted;
  }

  get isUp(): boolean {
    return this.#booted !== undefined;
  }

  /** The storage of the current incarnation, or of the last one. */
  get storage(): Storage | undefined {
    return this.#storage;
  }

  get isPaused(): boolean {
    return this.#space.isPaused(this.actor);
  }

  get #space(): Space {
    return this.#world.wiring.space;
  }

  /** Frames read since the beginning. */
  get frames(): number {
    return this.#inbox.frames;
  }

  start(): void {
    const { wiring, ends, host, members, setup } = this.#world;
    if (this.#booted !== undefined || !host.isRunning || this.#isLost || this.#isDiscarded) return;
    if (this.isShelved) return;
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

  /** What this incarnation is started with. */
  #nextRecord(): ReplicaRecord {
    const { setup, slots, prng } = this.#world;
    const { seed, nodes: initialMembers } = setup;
    const { restarts = [] } = setup.options;
    const isChanged =
      restarts.length > 0 && (this.incarnation > 1 || !initialMembers.includes(this.id));
    const changes = isChanged && prng.fork(`options ${this.id} ${this.incarnation}`).pick(restarts);
    if (isChanged) this.#world.reach('other options');
    const options = { ...setup.options, ...changes };
    return {
      ...recordOf(this.row, { seed, options }),
      founders: initialMembers,
      shortages: slots.shortages,
    };
  }

  /** Gives the memory back. The node never runs again. */
  discard(): void {
    if (this.#isDiscarded) return;
    this.#isDiscarded = true;
    this.#booted = undefined;
    this.disk.discard();
    if (this.memory.byteLength > this.#firstBytes) return;
    new Uint8Array(this.memory, 0, this.#firstBytes).fill(0);
    spare.push(this.memory);
  }

  /** Unless `announce` is true, only the clients are told. */
  crash({ announce = true }: { readonly announce?: boolean } = {}): void {
    if (this.#booted !== undefined) this.#die({ announce });
  }

  shelve(): void {
    this.crash();
    this.isShelved = true;
  }

  /** The node dies, and its disk is gone. It never runs again. */
  lose(): void {
    this.crash();
    this.#isLost = true;
    this.isRefused = true;
  }

  /** Another node is gone for good. */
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
    this.#world.tellDeath(announce && role === 'leader' ? currentTerm : undefined);
  }

  pause(): void {
    this.#space.pause(this.actor);
  }

  resume(): void {
    // Its actor may be another node by now.
    if (this.#isLost) return;
    this.#space.resume(this.actor);
    this.wake();
  }

  receive(frame: SimFrame): void {
    this.#inbox.put(frame);
    this.wake();
  }

  /** Makes the node run soon. */
  wake(): void {
    if (this.#isWoken || this.isPaused || this.#booted === undefined) return;
    this.#isWoken = true;
    const { time, setup } = this.#world;
    time.setTimer(setup.options.wakeMs ?? wakeMsMax * this.#prng.next(), this.#wokenTurn);
  }

  /** Does something with the running node, which throws when it breaks. */
  act(action: (booted: BootedReplica) => void): void {
    if (!this.isStalled) this.tell(action);
  }

  /** The same for news that the node must not miss, even if it waits for its disk. */
  tell(action: (booted: BootedReplica) => void): void {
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

  #run({ replica }: BootedReplica, time: Timekeeper): void {
    const { hasMore } = time.turn(() => {
      this.#inbox.drain((frame) => replica.receive(frame, time.readClock()));
      this.#world.gateway?.drained(this);
    });
    this.#world.turned(this);
    if (hasMore) this.wake();
    else this.#sleep(time.dueMs());
  }

  #sleep(untilMs: number): void {
    this.#timer?.[Symbol.dispose]();
    if (untilMs === Number.POSITIVE_INFINITY) {
      this.#world.reach('quiescence');
      return;
    }
    // Without a minimum, a rounding error could make virtual time stand still.
    const delayMs = this.clock.trueMs(Math.max(0.001, untilMs - this.clock.nowMs()));
    this.#timer = this.#world.time.setTimer(delayMs, () => this.#turn());
  }

  #guard(action: () => void): void {
    try {
      action();
    } catch (error) {
      if (!isStorageFailure(error) || !this.disk.mayRefuse(error)) {
        this.#world.failed(this, error);
        return;
      }
      this.#refuse(error);
    }
    this.#stall(this.disk.takeStalledMs());
  }

  /** As on a thread: clients that wait hear that the outcome is unknown. Nobody else hears. */
  #refuse(error: unknown): void {
    if (!this.disk.isPowerless) {
      this.isRefused = true;
      this.#booted?.replica.close();
    }
    this.#die();
    this.#world.refused(this, error);
  }

  /** Whether it waits for its disk, and does nothing else. */
  get isStalled(): boolean {
    return this.#world.time.nowMs() < this.#stalledUntilMs;
  }

  /** A thread that waits for its disk does nothing else. */
  #stall(ms: number): void {
    if (ms === 0 || this.#booted === undefined) return;
    const { time } = this.#world;
    this.#stalledUntilMs = Math.max(this.#stalledUntilMs, time.nowMs()) + ms;
    time.setTimer(this.#stalledUntilMs - time.nowMs(), () => this.wake());
  }
}
