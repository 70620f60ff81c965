/**
 * The simulator's event loop, and the owner of everything in a simulated cluster: real replicas and
 * real clients on one thread, their network and disks, the virtual clock, and the invariant checks.
 * `SimulatedCluster` adds fault injection on top. The options are in `world-options.ts`.
 *
 * The world processes one event at a time, either a timer or a frame that the network releases. An
 * event that may have settled a promise calls `requestFlush`, and the world then lets all promise
 * callbacks run before the next event. No other work on the thread can interleave, so a run is
 * deterministic.
 *
 * The first invariant violation passed to `report` stops the loop.
 */

import type { MemberRow, MemberTable } from '../../base/memory/member-table.ts';
import { Prng } from '../../base/prng.ts';
import { untilSettled } from '../../base/time/microtasks.ts';
import type { ReportedMembership } from '../../cluster/membership/member-list.ts';
import type { MemberChange } from '../../raft/index.ts';
import { type DigestReport, DigestTally } from '../../replica/corruption/digest-tally.ts';
import type { Report } from './checks/cluster-history.ts';
import { Invariants } from './checks/invariants.ts';
import { type ClientWorld, SimClient } from './client.ts';
import { createDisk } from './disk/create-disk.ts';
import type { Disk } from './disk/disk.ts';
import type { StorageObserver } from './disk/storage-incarnation.ts';
import type { SimFrame } from './inbox.ts';
import { notifyOfLeaderDeath } from './leader-death.ts';
import { Operators } from './members/operators.ts';
import { NodeSlots } from './members/slots.ts';
import { type NodeWorld, SimNode } from './node.ts';
import { NodeRecorder } from './node-recorder.ts';
import { ProcessHost } from './process-host.ts';
import { nodeText, Trace } from './trace.ts';
import { VirtualTime } from './virtual-time.ts';
import { type Endpoint, Wiring } from './wire.ts';
import type { WorldOptions } from './world-options.ts';

/** A violated invariant. */
export interface Violation {
  readonly invariant: string;
  readonly text: string;
  /** The virtual time of the violation. */
  readonly atMs: number;
  /** The error that was thrown, if the violation is an exception. */
  readonly error?: unknown;
}

/** The actor id of the first client. All nodes have lower ids. */
export const firstClientActor = 100;

/** An actor that is neither a node nor a `SimClient`. */
interface ExtraActor {
  receive(frame: SimFrame): void;
  peerDown(): void;
  /** Drops the actor's unread frames, which frees their capacity on the links. */
  discard(): void;
}

export class World implements NodeWorld, ClientWorld {
  readonly time: VirtualTime;
  readonly host: ProcessHost;
  readonly trace: Trace;
  readonly wiring: Wiring;
  /** The nodes that currently exist. The initial members are down until the caller starts them. */
  readonly nodes: readonly SimNode[];
  readonly slots: NodeSlots;
  readonly operators: Operators;
  readonly clients: SimClient[];
  readonly invariants: Invariants;
  /** The source of all randomness during the run. */
  readonly prng: Prng;
  /** Decides when each node is notified that a leader has died. */
  readonly #notificationPrng: Prng;
  /**
   * Coverage counters: how often each rare event occurred that at least some runs should exercise.
   */
  readonly reached: Map<string, number> = new Map();
  readonly setup: WorldOptions;
  /**
   * The duration of the shortest call that failed with `RAFT_SESSION_EXPIRED`. See `EndedCalls`.
   */
  forgottenAfterMs: number = Number.POSITIVE_INFINITY;
  readonly members: MemberTable;
  readonly ends: { readonly clients: Endpoint[] };
  /** Called for each frame that a client sends, before the network applies any fault to it. */
  onClientFrame: ((frame: SimFrame) => void) | undefined;
  /** Called with each configuration that a leader starts to use. */
  onMembership: ((reported: ReportedMembership) => void) | undefined;
  /**
   * Additional actors by actor id: the gateway of a shared store, and the client in the host
   * process.
   */
  readonly extraActors: Map<number, ExtraActor> = new Map();
  gateway: NodeWorld['gateway'];
  readonly #digests = new DigestTally();
  #deliveries = 0;
  #violation: Violation | undefined;
  #needsFlush = false;
  readonly #recorder: NodeRecorder;
  readonly #afterTurns = new Set<() => void>();
  /** The world that owns the event loop: the parent, or this one. */
  readonly #root: World;
  /** In the root, all worlds that its event loop runs. */
  readonly #worlds: World[] = [];

  /**
   * `parent` is another world whose clock and event loop this one shares, so that one program can
   * use both clusters.
   */
  constructor(options: WorldOptions, parent?: World) {
    this.setup = options;
    this.#root = parent ?? this;
    this.time = parent?.time ?? options.time ?? new VirtualTime();
    this.host = new ProcessHost(this.time, options.seed);
    this.prng = new Prng(options.seed).fork('run');
    this.#notificationPrng = this.prng.fork('news');
    this.trace = new Trace(options.trace);
    this.#recorder = new NodeRecorder(this.time, this.trace, options.probe);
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
      countCoverage: (what) => this.countCoverage(what),
      stepsMax: options.options.applyStepsMax,
    });
    this.operators = new Operators(this);
    this.#root.#worlds.push(this);
  }

  /** The first invariant violation. Once there is one, no further events are processed. */
  get violation(): Violation | undefined {
    return this.#root.#violation;
  }

  /** The number of frames delivered to a running actor. */
  get deliveries(): number {
    return this.#deliveries;
  }

  /** Connects an additional client to the running nodes. */
  addClient<Client extends SimClient>(id: string, make: (self: Endpoint) => Client): Client {
    const self = { id, actor: firstClientActor + this.clients.length };
    this.wiring.addClient(self);
    this.ends.clients.push(self);
    const client = make(self);
    this.clients.push(client);
    for (const node of this.nodes)
      node.notify(({ replica }) => replica.attachClient(self.actor, 1));
    return client;
  }

  /** Creates and starts a new node. The node is not a member until a leader adds it. */
  addNode(name?: string): SimNode {
    const node = this.makeNode(name);
    node.start();
    return node;
  }

  /** Creates a new node without starting it. */
  makeNode(name?: string): SimNode {
    const row = this.slots.nextRow(name);
    if (row.incarnationsBefore) this.countCoverage('slot used again');
    this.wiring.addNode(row);
    const node = this.#createNode(row);
    // Align the node's clock with the machine's monotonic clock, which a reboot may have reset.
    node.clock.jump(this.host.clockMs - this.time.nowMs());
    this.traceEvent(`${row.id} is made in slot ${row.slot}`);
    return node;
  }

  /** Records that a leader has just accepted a membership change that should result in `voters`. */
  proposed(node: SimNode, steps: readonly MemberChange[], voters: readonly string[]): void {
    const text = steps.map(({ kind, id }) => `${kind} ${id}`).join(', ');
    this.traceEvent(`${node.id} begins change ${node.booted?.raft.membership.index}: ${text}`);
    this.invariants.proposed(node, voters);
  }

  /**
   * Stops a node permanently and frees its slot. The node must not be a member of any configuration
   * that can still take effect.
   */
  retireNode(node: SimNode): void {
    if (!this.nodes.includes(node)) return;
    node.lose();
    this.wiring.space.resume(node.actor);
    this.traceEvent(`${node.id} is retired`);
    this.slots.vacate(node);
    this.wiring.network.removeEnd(node.id);
    for (const other of [...this.nodes, ...this.clients]) other.forget(node.actor);
    this.announceDeath(undefined);
  }

  /** Reports an invariant violation. The first one ends the run, and later ones are ignored. */
  report(invariant: string, text: string, error?: unknown): void {
    if (this.#root !== this) this.#root.report(invariant, text, error);
    if (this.#violation !== undefined) return;
    this.#violation = { invariant, text, atMs: this.time.nowMs() };
    if (error !== undefined) Object.defineProperty(this.#violation, 'error', { value: error });
    this.traceEvent(`violation: ${invariant}: ${text}`);
    if (this.setup.trace === undefined) return;
    for (const node of this.nodes) this.trace.remark(this.time.nowMs(), `then ${nodeText(node)}`);
  }

  /** Counts a rare event, so that tests can verify that some runs cover it. */
  countCoverage(what: string): void {
    this.reached.set(what, (this.reached.get(what) ?? 0) + 1);
  }

  /** Records that a call which started at `begunMs` has just failed with `code`. */
  callFailed(code: string, begunMs: number): void {
    if (code !== 'RAFT_SESSION_EXPIRED') return;
    this.forgottenAfterMs = Math.min(this.forgottenAfterMs, this.time.nowMs() - begunMs);
  }

  /** Adds an event to the trace, and lets the probe record the current state of every node. */
  traceEvent(text: string): void {
    this.trace.record(this.time.nowMs(), text);
    for (const node of this.nodes) this.#recorder.record(node);
  }

  /**
   * Simulates the supervisor's notification that a node has died. All clients receive it 1 ms
   * later. If the node was the leader of `endedTerm`, the other nodes are notified too, so that
   * they can hold an election early (`leader-death.ts`).
   */
  announceDeath(endedTerm: number | undefined): void {
    const { run } = this.host;
    this.time.setTimer(1, () => {
      if (this.host.run !== run) return;
      for (const client of [...this.clients, ...this.extraActors.values()]) client.peerDown();
      if (endedTerm !== undefined) notifyOfLeaderDeath(this, endedTerm, this.#notificationPrng);
    });
  }

  /** Processes all events that are due up to the time `ms`, and then advances the clock to `ms`. */
  async runUntil(ms: number): Promise<void> {
    if (this.#root !== this) return await this.#root.runUntil(ms);
    while (this.#processNextEvent(ms)) if (this.#needsFlush) await this.flushPromises();
    if (this.#violation === undefined) this.time.advanceTo(ms);
  }

  /**
   * Processes events while `shouldContinue` returns true, calling it before each one. Also returns
   * when no event is left or an invariant is violated.
   */
  async runWhile(shouldContinue: () => boolean): Promise<void> {
    do if (this.#needsFlush) await this.flushPromises();
    while (shouldContinue() && this.#processNextEvent(Number.MAX_VALUE));
  }

  /** Processes the next event. Returns false if there is none or an invariant has been violated. */
  async step(): Promise<boolean> {
    // Send any call that was made between two steps before time advances.
    if (this.#needsFlush) await this.flushPromises();
    if (!this.#processNextEvent(Number.MAX_VALUE)) return false;
    if (this.#needsFlush) await this.flushPromises();
    return true;
  }

  /**
   * Signals that promises may have been settled, so that their callbacks run before the next event.
   */
  requestFlush(): void {
    this.#root.#needsFlush = true;
  }

  /**
   * Runs pending promise callbacks and lets every client send the calls that they made, until
   * nothing is left to do at the current time.
   */
  async flushPromises(): Promise<void> {
    while (this.#needsFlush) {
      this.#needsFlush = false;
      await untilSettled();
      for (const { clients } of this.#worlds)
        for (const client of clients) if (client.endTick()) this.#needsFlush = true;
    }
  }

  /** Releases the memory of all nodes for reuse by later runs. */
  discard(): void {
    for (const { slots } of this.#worlds) for (const node of slots.ever) node.discard();
  }

  /** Processes the next event if it is due by `untilMs`. Returns whether it did. */
  #processNextEvent(untilMs: number): boolean {
    if (this.#violation !== undefined) return false;
    const { time } = this;
    let { wiring } = this;
    let arrivalMs = Number.POSITIVE_INFINITY;
    for (const world of this.#worlds) {
      const dueMs = world.wiring.network.nextDueMs() ?? arrivalMs;
      if (dueMs >= arrivalMs) continue;
      arrivalMs = dueMs;
      ({ wiring } = world);
    }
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

  /** Called after each loop iteration of a node, to trace it and check the invariants. */
  turned(node: SimNode): void {
    const { booted } = node;
    if (booted === undefined) return;
    this.#recorder.record(node);
    const { commitIndex, currentTerm } = booted.raft;
    this.trace.turned(this.time.nowMs(), node.actor, commitIndex, currentTerm);
    if (this.setup.trace !== undefined) this.#recorder.traceLeadership(node);
    this.#checks?.turned(node);
    this.operators.turned(node);
    for (const callback of this.#afterTurns) callback();
  }

  /**
   * Called when a node has computed a state digest for the corruption check. All digests must
   * agree.
   */
  digested({ id }: SimNode, report: DigestReport): void {
    const { agreeing, outvoted, disputed } = this.#digests.add(
      id,
      report,
      this.members.configuration,
    );
    if (agreeing.length > 1) this.countCoverage('corruption check');
    const found = [...outvoted, ...disputed].join(', ');
    if (found)
      this.report(
        'the corruption check finds nothing',
        `The nodes' state digests differ at log index ${report.index}. Affected nodes: ${found}.`,
      );
  }

  /**
   * Calls `callback` after every loop iteration of any node, until the returned object is disposed.
   */
  afterEachTurn(callback: () => void): Disposable {
    this.#afterTurns.add(callback);
    return { [Symbol.dispose]: () => void this.#afterTurns.delete(callback) };
  }

  /**
   * Called when a node has stopped because of an injected storage fault. It may be started again.
   */
  storageFailed(node: SimNode, error: unknown): void {
    this.traceEvent(`${node.id} stops: ${node.isRefused ? textOf(error) : 'its power is lost'}`);
  }

  /**
   * Called when a node has thrown an unexpected error, which would have killed a real node's actor.
   */
  failed(node: SimNode, error: unknown): void {
    this.report(
      'a node never fails',
      `${node.id} threw an unexpected error: ${textOf(error)}`,
      error,
    );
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
      blockedMs: (actor) => this.slots.withActor(actor)?.disk.blockedMs ?? 0,
      deliver: (frame) => {
        this.#deliveries += 1;
        this.trace.arrived(this.time.nowMs(), frame, nameOf);
        this.setup.probe?.arrived(this.time.nowMs(), frame);
        const node = this.slots.withActor(frame.destination);
        if (node !== undefined) node.receive(frame);
        else if (this.extraActors.size > 0) this.extraActors.get(frame.destination)?.receive(frame);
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

  #createNode(row: MemberRow): SimNode {
    const clockRate = this.setup.clockRates?.[row.slot] ?? 1;
    const node = new SimNode(this, row, this.#createDisk(row.id), clockRate);
    this.slots.occupy(node);
    return node;
  }

  #createDisk(nodeId: string): Disk {
    const prng = this.prng.fork(nodeId).fork('disk');
    const watch: StorageObserver = {
      append: (entries, storage) => this.#checks?.append(nodeId, entries, storage),
      recovered: (storage) => this.#checks?.clusterHistory.recovered(nodeId, storage),
      countCoverage: (what) => this.countCoverage(what),
    };
    const report: Report = (invariant, text) => this.report(invariant, text);
    return createDisk(this.setup.options, { nodeId, time: this.time, prng, watch, report });
  }
}

function textOf(error: unknown): string {
  return error instanceof Error ? `${error.name}: ${error.message}` : String(error);
}
