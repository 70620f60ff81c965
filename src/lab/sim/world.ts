/**
 * The world of a simulated cluster: real replicas and real clients on one thread, under virtual
 * time, with the invariants that watch them.
 *
 * It does one thing at a time and lets promises settle after each that may have settled one; no
 * other work of the thread can come in between.
 */

import type { MemberRow, MemberTable } from '../../base/memory/member-table.js';
import { Prng } from '../../base/prng.js';
import type { ReportedMembership } from '../../cluster/membership/member-list.js';
import type { Machine } from '../../protocol/custom-machine.js';
import type { MemberChange } from '../../raft/index.js';
import { type DigestReport, DigestTally } from '../../replica/corruption/digest-tally.js';
import { failoverCandidate } from '../../replica/failover.js';
import { boundsOf } from './bounds.js';
import type { Report } from './checks/cluster-history.js';
import { Invariants } from './checks/invariants.js';
import { type ClientWorld, SimClient } from './client.js';
import { BlockingDisk } from './disk/blocking-disk.js';
import { type Disk, MemoryDisk } from './disk/disk.js';
import { FileDisk } from './disk/file-disk.js';
import type { StorageWatch } from './disk/storage-incarnation.js';
import type { SimFrame } from './inbox.js';
import { Operators } from './members/operators.js';
import { NodeSlots } from './members/slots.js';
import { type NodeWorld, SimNode } from './node.js';
import { ProcessHost } from './process-host.js';
import type { Probe } from './recording/probe.js';
import { diskSizesOf, type ScenarioOptions } from './scenario.js';
import { nodeText, Trace } from './trace.js';
import { untilSettled, VirtualTime } from './virtual-time.js';
import { type End, Wiring } from './wire.js';

/** An invariant that did not hold. */
export interface Violation {
  readonly invariant: string;
  readonly text: string;
  /** Virtual time. */
  readonly atMs: number;
  /** What a node has thrown. */
  readonly error?: unknown;
}

export interface WorldOptions {
  readonly seed: number;
  /** The voters that the cluster begins with. */
  readonly nodes: readonly string[];
  readonly clients: number;
  /** How many there may be with those of `addClient`. Default: no more. */
  readonly clientsMax?: number;
  /** What makes each custom machine, by its name. Default: none. */
  readonly machines?: ReadonlyMap<string, (nodeId: string) => Machine>;
  readonly options: ScenarioOptions;
  /** How fast the clock of the node in each slot runs; default: right. */
  readonly clockRates?: readonly number[];
  /** Whether the first client watches the calendar. Its timer never ends. Default false. */
  readonly hasWallClock?: boolean;
  /** Default: one of its own, at 0. */
  readonly time?: VirtualTime;
  /** Gets a line for everything that happens. */
  readonly trace?: ((line: string) => void) | undefined;
  /** Whether to check invariants at each step, which keeps a record of every entry. Default true. */
  readonly checksInvariants?: boolean;
  /** Records everything. */
  readonly probe?: Probe | undefined;
}

/** Actor ids of clients begin after those of all nodes. */
export const firstClientActor = 100;

/** An actor beside the nodes that is no `SimClient`. */
interface Guest {
  receive(frame: SimFrame): void;
  peerDown(): void;
  /** Frees the room of the frames that it has not read. */
  discard(): void;
}

export class World implements NodeWorld, ClientWorld {
  readonly time: VirtualTime;
  readonly host: ProcessHost;
  readonly trace: Trace;
  readonly wiring: Wiring;
  /** The nodes that exist now. The founders do not run before they are started. */
  readonly nodes: readonly SimNode[];
  readonly slots: NodeSlots;
  readonly operators: Operators;
  readonly clients: SimClient[];
  readonly invariants: Invariants;
  /** Draws everything that is random during the run. */
  readonly prng: Prng;
  /** Draws when each node hears that a leader has ended. */
  readonly #news: Prng;
  /** How often each rare event happened that some runs should have. */
  readonly reached: Map<string, number> = new Map();
  readonly setup: WorldOptions;
  /** See `EndedCalls`. */
  forgottenAfterMs: number = Number.POSITIVE_INFINITY;
  readonly members: MemberTable;
  readonly ends: { readonly clients: End[] };
  /** Hears of each frame that a client sends, before the network judges it. */
  onClientFrame: ((frame: SimFrame) => void) | undefined;
  /** Hears of each configuration that a leader counts with. */
  onMembership: ((reported: ReportedMembership) => void) | undefined;
  /** By actor: the gateway of a shared store, and the client in its process. */
  readonly guests: Map<number, Guest> = new Map();
  gateway: NodeWorld['gateway'];
  readonly #digests = new DigestTally();
  #deliveries = 0;
  #violation: Violation | undefined;
  #isStirred = false;
  /** For the trace. */
  readonly #leading = new Set<string>();
  readonly #afterTurns = new Set<() => void>();

  constructor(options: WorldOptions) {
    this.setup = options;
    this.time = options.time ?? new VirtualTime();
    this.host = new ProcessHost(this.time, options.seed);
    this.prng = new Prng(options.seed).fork('run');
    this.#news = this.prng.fork('news');
    this.trace = new Trace(options.trace);
    const clients = Array.from({ length: options.clients }, (_, position) => ({
      id: `client ${position + 1}`,
      actor: firstClientActor + position,
    }));
    this.ends = { clients };
    this.slots = new NodeSlots(options.nodes);
    this.members = this.slots.table;
    this.nodes = this.slots.nodes;
    this.wiring = this.#connect();
    for (const row of this.members.all) this.#createNode(row);
    this.clients = clients.map((self, position) => {
      return new SimClient(this, self, { isMain: position === 0 && options.hasWallClock === true });
    });
    this.invariants = new Invariants({
      initialMembers: options.nodes,
      nodes: this.nodes,
      report: (invariant, text) => this.report(invariant, text),
      reach: (what) => this.reach(what),
      stepsMax: options.options.applyStepsMax,
    });
    this.operators = new Operators(this);
  }

  /** The first invariant that broke. Nothing is done any more once one has. */
  get violation(): Violation | undefined {
    return this.#violation;
  }

  /** Frames that arrived at a living actor. */
  get deliveries(): number {
    return this.#deliveries;
  }

  /** Connects one more client while the nodes run. */
  addClient<Client extends SimClient>(id: string, make: (self: End) => Client): Client {
    const self = { id, actor: firstClientActor + this.clients.length };
    this.wiring.addClient(self);
    this.ends.clients.push(self);
    const client = make(self);
    this.clients.push(client);
    for (const node of this.nodes) node.tell(({ replica }) => replica.attachClient(self.actor, 1));
    return client;
  }

  /** Starts a new node. It is no member until a leader adds it. */
  addNode(name?: string): SimNode {
    const node = this.makeNode(name);
    node.start();
    return node;
  }

  /** Makes a new node that is down. */
  makeNode(name?: string): SimNode {
    const row = this.slots.nextRow(name);
    if (row.incarnationsBefore) this.reach('slot used again');
    this.wiring.addNode(row);
    const node = this.#createNode(row);
    // The machine may have rebooted.
    node.clock.jump(this.host.clockMs - this.time.nowMs());
    this.note(`${row.id} is made in slot ${row.slot}`);
    return node;
  }

  /** A leader has just accepted a change that is to end with these voters. */
  proposed(node: SimNode, steps: readonly MemberChange[], voters: readonly string[]): void {
    const text = steps.map(({ kind, id }) => `${kind} ${id}`).join(', ');
    this.note(`${node.id} begins change ${node.booted?.raft.membership.index}: ${text}`);
    this.invariants.proposed(node, voters);
  }

  /** Ends a node for good. No configuration that counts may have it. */
  retireNode(node: SimNode): void {
    if (!this.nodes.includes(node)) return;
    node.lose();
    this.wiring.space.resume(node.actor);
    this.note(`${node.id} is retired`);
    this.slots.vacate(node);
    this.wiring.network.removeEnd(node.id);
    for (const other of [...this.nodes, ...this.clients]) other.forget(node.actor);
    this.tellDeath(undefined);
  }

  /** The first violation ends the run. */
  report(invariant: string, text: string, error?: unknown): void {
    if (this.#violation !== undefined) return;
    this.#violation = { invariant, text, atMs: this.time.nowMs() };
    if (error !== undefined) Object.defineProperty(this.#violation, 'error', { value: error });
    this.note(`violation: ${invariant}: ${text}`);
    if (this.setup.trace === undefined) return;
    for (const node of this.nodes) this.trace.remark(this.time.nowMs(), `then ${nodeText(node)}`);
  }

  /** Counts a rare event that some runs should have. */
  reach(what: string): void {
    this.reached.set(what, (this.reached.get(what) ?? 0) + 1);
  }

  /** A call that began at `begunMs` has just ended with this code. */
  callFailed(code: string, begunMs: number): void {
    if (code !== 'RAFT_SESSION_EXPIRED') return;
    this.forgottenAfterMs = Math.min(this.forgottenAfterMs, this.time.nowMs() - begunMs);
  }

  /** A line for the trace. */
  note(text: string): void {
    this.trace.note(this.time.nowMs(), text);
    for (const node of this.nodes) this.#record(node);
  }

  /**
   * Tells all clients, a little later, that a node has died. If it was the leader of a term, the
   * nodes are told, too. Some hear it late, as if the program was busy, and some never.
   */
  tellDeath(endedTerm: number | undefined): void {
    const { run } = this.host;
    this.time.setTimer(1, () => {
      if (this.host.run !== run) return;
      for (const client of [...this.clients, ...this.guests.values()]) client.peerDown();
      if (endedTerm !== undefined) this.#callElection(endedTerm);
    });
  }

  #callElection(endedTerm: number): void {
    const prng = this.#news;
    const living = this.nodes.flatMap(({ booted }) => (booted ? [booted.raft.status()] : []));
    // On threads, the supervisor may know only an older state of the logs.
    const isKnown = prng.chance(0.8);
    const successor = isKnown ? failoverCandidate(living) : prng.pick(this.nodes).id;
    for (const node of this.nodes) {
      const delayMs = prng.pick([0, 0, 0, 0, 10, 300, 2_000, Number.POSITIVE_INFINITY]);
      if (delayMs === Number.POSITIVE_INFINITY) continue;
      this.time.setTimer(delayMs, () => {
        const campaigns = node.id === successor;
        this.reach(delayMs > 0 ? 'late news of a death' : 'news of a death');
        if (!node.isPaused) node.act(({ raft }) => raft.leaderEnded(endedTerm, { campaigns }));
      });
    }
  }

  /** Does everything that is due before `ms`, and stops there. */
  async runUntil(ms: number): Promise<void> {
    while (this.#do(ms)) if (this.#isStirred) await this.settle();
    if (this.#violation === undefined) this.time.advanceTo(ms);
  }

  /** Asks before each thing that it does. Also ends if nothing is due, or an invariant broke. */
  async runWhile(isGoingOn: () => boolean): Promise<void> {
    do if (this.#isStirred) await this.settle();
    while (isGoingOn() && this.#do(Number.MAX_VALUE));
  }

  /** Does the one thing that is due next. False if there is nothing, or an invariant broke. */
  async step(): Promise<boolean> {
    // A call that was made between two steps is sent before time passes.
    if (this.#isStirred) await this.settle();
    if (!this.#do(Number.MAX_VALUE)) return false;
    if (this.#isStirred) await this.settle();
    return true;
  }

  /** Says that something was done that may settle promises. */
  stir(): void {
    this.#isStirred = true;
  }

  /** Runs the callbacks of settled promises, and ends the tick of every client. */
  async settle(): Promise<void> {
    while (this.#isStirred) {
      this.#isStirred = false;
      await untilSettled();
      for (const client of this.clients) if (client.endTick()) this.#isStirred = true;
    }
  }

  /** Gives the memory back. */
  discard(): void {
    for (const node of this.slots.ever) node.discard();
  }

  #do(untilMs: number): boolean {
    if (this.#violation !== undefined) return false;
    const { time, wiring } = this;
    const arrivalMs = wiring.network.nextDueMs() ?? Number.POSITIVE_INFINITY;
    const { nextMs } = time;
    if (Math.min(arrivalMs, nextMs) > untilMs) return false;
    if (arrivalMs <= nextMs) {
      time.advanceTo(arrivalMs);
      wiring.takeDue();
    } else {
      time.runNext();
    }
    return true;
  }

  /** A node has done a turn. */
  turned(node: SimNode): void {
    const { booted } = node;
    if (booted === undefined) return;
    this.#record(node);
    const { commitIndex, currentTerm } = booted.raft;
    this.trace.turned(this.time.nowMs(), node.actor, commitIndex, currentTerm);
    if (this.setup.trace !== undefined) this.#remarkLeadership(node);
    this.#checks?.turned(node);
    this.operators.turned(node);
    for (const look of this.#afterTurns) look();
  }

  /** A node has finished a digest of the corruption check. */
  digested({ id }: SimNode, report: DigestReport): void {
    const { agreeing, outvoted, disputed } = this.#digests.add(
      id,
      report,
      this.members.configuration,
    );
    if (agreeing.length > 1) this.reach('corruption check');
    const found = [...outvoted, ...disputed].join(', ');
    if (found) this.report('the corruption check finds nothing', `${found} at ${report.index}`);
  }

  /** Calls `look` between any two turns of nodes, until the result is disposed. */
  afterEachTurn(look: () => void): Disposable {
    this.#afterTurns.add(look);
    return { [Symbol.dispose]: () => void this.#afterTurns.delete(look) };
  }

  /** The storage of a node let it down, and it has stopped: it may be started again. */
  refused(node: SimNode, error: unknown): void {
    this.note(`${node.id} stops: ${node.isRefused ? textOf(error) : 'its power is lost'}`);
  }

  /** A node threw: on a thread its actor would have died. */
  failed(node: SimNode, error: unknown): void {
    this.report('a node never fails', `${node.id}: ${textOf(error)}`, error);
  }

  get #checks(): Invariants | undefined {
    return this.setup.checksInvariants === false ? undefined : this.invariants;
  }

  #connect(): Wiring {
    const { options, seed, clientsMax } = this.setup;
    const { minMs, maxMs } = options.latencyMs;
    const prng = this.prng.fork('latency');
    const nameOf = (actor: number): string => this.wiring.nameOf(actor);
    return new Wiring({
      nodes: this.members.all,
      clients: this.ends.clients,
      actorsMax: firstClientActor + (clientsMax ?? this.ends.clients.length),
      time: this.time,
      seed,
      drawLatencyMs: () => minMs + (maxMs - minMs) * prng.next(),
      capacity: options,
      deliver: (frame) => {
        this.#deliveries += 1;
        this.trace.arrived(this.time.nowMs(), frame, nameOf);
        this.setup.probe?.arrived(this.time.nowMs(), frame);
        const node = this.slots.withActor(frame.destination);
        if (node !== undefined) node.receive(frame);
        else if (this.guests.size > 0) this.guests.get(frame.destination)?.receive(frame);
        else this.clients[frame.destination - firstClientActor]?.receive(frame);
      },
      sent: (frame) => {
        const node = this.slots.withActor(frame.source);
        if (node === undefined) return this.onClientFrame?.(frame);
        this.#checks?.sent(node, frame, nameOf);
        if (frame.destination >= firstClientActor) return;
        const ends = [node.id, nameOf(frame.destination)] as const;
        this.setup.probe?.sent(this.time.nowMs(), frame, frame, ends);
      },
      ring: (actor) => this.slots.withActor(actor)?.wake(),
    });
  }

  #record({ id, booted, isPaused, isRefused, storage }: SimNode): void {
    const { probe } = this.setup;
    if (probe === undefined) return;
    const state = booted === undefined ? 'down' : isPaused ? 'paused' : 'running';
    const failure = isRefused ? 'its storage lets it down' : undefined;
    const log = booted && storage?.log;
    probe.look(this.time.nowMs(), { id, state, booted, log, failure });
  }

  #remarkLeadership({ id, booted }: SimNode): void {
    const { role, currentTerm } = booted?.raft ?? {};
    const isLeading = role === 'leader';
    if (isLeading === this.#leading.has(id)) return;
    if (isLeading) this.#leading.add(id);
    else this.#leading.delete(id);
    const text = isLeading ? `${id} leads term ${currentTerm}` : `${id} leads no more`;
    this.trace.remark(this.time.nowMs(), text);
  }

  #createNode(row: MemberRow): SimNode {
    const clockRate = this.setup.clockRates?.[row.slot] ?? 1;
    const node = new SimNode(this, row, this.#createDisk(row.id), clockRate);
    this.slots.occupy(node);
    return node;
  }

  #createDisk(nodeId: string): Disk {
    const { options } = this.setup;
    const prng = this.prng.fork(nodeId).fork('disk');
    const { minMs, maxMs } = options.syncMs ?? { minMs: 0, maxMs: 0 };
    const sizes = diskSizesOf(options);
    const watch: StorageWatch = {
      append: (entries, storage) => this.#checks?.append(nodeId, entries, storage),
      recovered: (storage) => this.#checks?.clusterHistory.recovered(nodeId, storage),
      reached: (what) => this.reach(what),
    };
    if (options.disk !== undefined) {
      const report: Report = (invariant, text) => this.report(invariant, text);
      const bounds = boundsOf(options);
      return new FileDisk({ nodeId, sizes, bounds, ...options.disk, watch, prng, report });
    }
    return new (options.hasBlockingDisk ? BlockingDisk : MemoryDisk)({
      sizes,
      time: this.time,
      watch,
      isDelayed: options.syncMs !== undefined,
      drawSyncMs: () => minMs + (maxMs - minMs) * prng.next(),
      drawKept: (writes) => prng.int(0, writes),
    });
  }
}

function textOf(error: unknown): string {
  return error instanceof Error ? `${error.name}: ${error.message}` : String(error);
}
