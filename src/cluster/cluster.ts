/**
 * The live cluster: nodes on worker threads, the network between them, and a client beside them.
 */

import { inspect } from 'node:util';
import type { BalsaStore } from '../api/balsa-store.js';
import type { LeaseId } from '../api/store.js';
import type { PassedOn } from '../base/options/callback-options.js';
import { callback, checkOption } from '../base/options/options.js';
import type { EventOf, EventSource, Listener, OnceOptions } from '../base/runtime/events.js';
import type { WaitLimit, WaitOptions } from '../base/time/waiting.js';
import type { Client } from '../client/client.js';
import type { EmbeddedClient } from '../client/embedded-client.js';
import { openClusters } from '../client/open-clusters.js';
import type { ClientPort, PortOptions } from '../client/port.js';
import type { PartitionOptions, ReleaseOptions } from '../network/installed.js';
import type { PartitionShape } from '../network/partition.js';
import type { LinkOptions, Rule } from '../network/rule.js';
import type { Selector } from '../network/selector.js';
import type { NodeId } from '../raft/index.js';
import type { Access } from '../sharing/gateway/record.js';
import type { ClusterEvent } from '../status/event.js';
import type { HeldMessage, SeenMessage } from '../status/network-status.js';
import type {
  ClusterMetrics,
  ClusterStatus,
  Inspection,
  LinkTraffic,
  LogTail,
  TurnReport,
} from '../status/status.js';
import type { Assembly } from './assembly.js';
import { type BackupOptions, type ExportedSnapshot, exportSnapshot } from './backups/backup.js';
import { type ImportedSnapshot, importSnapshot } from './backups/import.js';
import type { OrClient, WithClients } from './faults/client-objects.js';
import type { DiskFaults } from './faults/disk-faults.js';
import { endLeases } from './faults/lease-revocation.js';
import type { Fault, InjectedMessage } from './faults/network-faults.js';
import { type CrashOptions, NodeFaults } from './faults/node-faults.js';
import type { SlowMotionOptions } from './faults/slow-motion.js';
import { transferLeadership } from './leadership-transfer.js';
import type { AddNodeOptions, ChangeLimit, ReplaceNodeOptions } from './membership/options.js';
import type { ClusterObserver } from './observer.js';
import { type ClusterParts, type Listing, startParts } from './opening.js';
import type { ResolvedOptions } from './options.js';
import { type LeaderOptions, Waits } from './waits.js';

/** A running cluster. Closing it settles every request, stops every thread and frees everything. */
export class Cluster implements BalsaStore, EventSource<ClusterEvent>, AsyncDisposable {
  readonly #assembly: Assembly;
  readonly #client: EmbeddedClient;
  readonly #observer: ClusterObserver;
  readonly #changes: ClusterParts['changes'];
  readonly #waits: Waits;
  readonly #nodeFaults: NodeFaults;

  private constructor({ assembly, client, observer, changes }: ClusterParts) {
    this.#changes = changes;
    this.#assembly = assembly;
    this.#client = client;
    this.#observer = observer;
    this.#waits = new Waits(assembly, observer);
    this.#nodeFaults = new NodeFaults({ assembly, observer, waits: this.#waits });
  }

  /** @internal Programs use `createCluster`. */
  static async open(
    options: ResolvedOptions,
    access: Access = 'private',
    listing: Listing = { isListed: true },
  ): Promise<Cluster> {
    return new Cluster(await startParts(options, access, listing));
  }

  // ── the store ──

  // `get` and `set` are written out, because the general form slows down the quickest calls.
  readonly get: Client['get'] = (key, options) => this.#client.get(key, options);
  readonly peek: Client['peek'] = this.#method('peek');
  readonly has: Client['has'] = this.#method('has');
  readonly ttl: Client['ttl'] = this.#method('ttl');
  readonly entry: Client['entry'] = this.#method('entry');
  readonly getMany: Client['getMany'] = this.#method('getMany');
  readonly entries: Client['entries'] = this.#method('entries');
  readonly keys: Client['keys'] = this.#method('keys');
  readonly count: Client['count'] = this.#method('count');
  readonly set: Client['set'] = (key, value, options) => this.#client.set(key, value, options);
  readonly delete: Client['delete'] = this.#method('delete');
  readonly deleteMany: Client['deleteMany'] = this.#method('deleteMany');
  readonly expire: Client['expire'] = this.#method('expire');
  readonly persist: Client['persist'] = this.#method('persist');
  readonly increment: Client['increment'] = this.#method('increment');
  readonly cas: Client['cas'] = this.#method('cas');
  readonly setMany: Client['setMany'] = this.#method('setMany');
  readonly atomic: Client['atomic'] = this.#method('atomic');
  readonly transaction: Client['transaction'] = this.#method('transaction');
  readonly watch: Client['watch'] = this.#method('watch');
  readonly lease: Client['lease'] = this.#method('lease');
  readonly lock: Client['lock'] = this.#method('lock');
  readonly withLock: Client['withLock'] = this.#method('withLock');
  readonly locks: Client['locks'] = this.#method('locks');
  readonly breakLock: Client['breakLock'] = this.#method('breakLock');
  readonly compact: Client['compact'] = this.#method('compact');
  readonly info: Required<Client>['info'] = () => this.#client.info();
  /**
   * A custom state machine, by its name in `createCluster({ machines })`. Throws
   * `RAFT_WRONG_MACHINE` if the cluster has none of that name. The `stateMachine` has the name `''`.
   *
   * With a type argument, as in `machine<typeof import('./ledger.js')>('ledger')`, commands,
   * questions and results have the types of that machine.
   */
  readonly machine: Client['machine'] = this.#method('machine');
  /** Sends a command to the machine of the option `stateMachine`. */
  readonly submit: Client['submit'] = this.#method('submit');
  /** Queries the machine of the option `stateMachine`. */
  readonly query: Client['query'] = this.#method('query');

  /** The client on the thread that created the cluster. */
  get client(): Client {
    return this.#client;
  }

  /** @hidden Makes the method assignable to any callback type. No direct call matches `never`. */
  port(this: never, ignored?: PassedOn): Promise<ClientPort>;
  /**
   * A port for `connect` in any thread of the process. It is plain data: send it as often as you
   * like, it costs nothing until a thread opens it.
   *
   * The method can be used as a callback, as in `names.map(cluster.port, cluster)`. It ignores an
   * argument that contains neither an option nor a misspelling of one.
   */
  port(options?: PortOptions): Promise<ClientPort>;
  async port(options?: PortOptions): Promise<ClientPort> {
    return this.#assembly.openPort(options);
  }

  // ── observation ──

  /** The options that the cluster runs with. Their `seed` reproduces its random choices. */
  get options(): ResolvedOptions {
    return this.#assembly.options;
  }

  /** The names of all nodes, whether they run or not. */
  get nodes(): readonly NodeId[] {
    return [...this.#assembly.members.table.ids];
  }

  /** The running leader of the newest term; `undefined` while there is none. */
  get leaderId(): NodeId | undefined {
    return this.status().leaderId;
  }

  /** The state of all nodes. It costs them nothing, and works for nodes that are paused or dead. */
  status(): ClusterStatus {
    return this.#observer.status();
  }

  /** The faults of the network that are in force, oldest first. */
  get faults(): readonly Fault[] {
    return this.#assembly.networkFaults.all;
  }

  /** How many messages and bytes went from node to node so far. It costs the nodes nothing. */
  traffic(): LinkTraffic[] {
    return this.#observer.traffic();
  }

  /** All counters. A node that does not answer at once lacks those that only it knows. */
  metrics(): Promise<ClusterMetrics> {
    return this.#observer.metrics();
  }

  /** The metrics as text for Prometheus. Send it as `text/plain; version=0.0.4`. */
  prometheus(): Promise<string> {
    return this.#observer.prometheus();
  }

  /** What `console.log(cluster)` prints. */
  toString(): string {
    return this.#observer.describe();
  }

  /** Asks a node for a hash of its state. Rejects with `RAFT_NODE_DOWN`. */
  inspect(node: NodeId, options: WaitOptions = {}): Promise<Inspection> {
    return this.#observer.inspect(node, options);
  }

  /**
   * The leases that a node knows, each with its remaining TTL in ms. A lease whose thread lives has
   * its full TTL. Keys with the same deadline count as one lease. Rejects with `RAFT_NODE_DOWN`.
   */
  leases(node: NodeId, options: WaitOptions = {}): Promise<ReadonlyMap<LeaseId, number>> {
    return this.#observer.leases(node, options);
  }

  /**
   * The last entries of a node's log, each in a few words. Rejects with `RAFT_NODE_DOWN`.
   */
  log(
    node: NodeId,
    options: WaitOptions & {
      /** The maximum number of entries. 1 to 1,000, default 20. */
      readonly entriesMax?: number;
    } = {},
  ): Promise<LogTail> {
    return this.#observer.log(node, options);
  }

  /**
   * How long the turns of a node took since the last call. A turn is one uninterrupted batch of
   * work. The first call starts the measurement, whose timer then wakes the thread of the node
   * every ms. Rejects with `RAFT_NODE_DOWN`.
   */
  turns(node: NodeId, options: WaitOptions = {}): Promise<TurnReport> {
    return this.#observer.turns(node, options);
  }

  /** @internal For the dashboard. */
  get reports(): Pick<ClusterObserver, 'report'> {
    return this.#observer;
  }

  // ── waits ──

  /**
   * Resolves to the leader as soon as there is one. Rejects with `RAFT_UNKNOWN_NODE`, and as
   * `WaitOptions` say.
   */
  waitForLeader(options: LeaderOptions = {}): Promise<NodeId> {
    return this.#waits.waitForLeader(options);
  }

  /**
   * Resolves when nodes have applied the log up to `index`, 0 or more. Rejects with
   * `RAFT_UNKNOWN_NODE`, and as `WaitOptions` say.
   */
  waitForApplied(
    index: number,
    options: WaitOptions & {
      /** The nodes to wait for. Default: all nodes that run, at least one. */
      readonly nodes?: readonly NodeId[];
    } = {},
  ): Promise<void> {
    return this.#waits.waitForApplied(index, options);
  }

  /**
   * Resolves when all running nodes have applied the same log, to the state that they share.
   * It waits for nodes that are starting.
   * Rejects with `RAFT_BROKEN_INVARIANT` when equally long logs led to different states, and as
   * `WaitOptions` say.
   */
  waitForConverged(options: WaitOptions = {}): Promise<Pick<Inspection, 'lastApplied' | 'digest'>> {
    return this.#waits.waitForConverged(options);
  }

  /** @internal No type has it, but JavaScript programs of earlier releases could call it. */
  waitUntil<T>(what: string, limit: WaitLimit, look: () => T | undefined): Promise<T> {
    return this.#waits.until(what, limit, look);
  }

  // ── backup ──

  /**
   * Writes the state of the running cluster to a file. It contains every write that was
   * acknowledged before the call. `createCluster({ restoreFrom })` begins a new cluster of any size
   * with it.
   *
   * The file appears atomically once it is complete and durable, and replaces an older one.
   * Resolves to the last entry that it contains. Rejects with `RAFT_STORAGE_FAILED` if it cannot be
   * written. No partial file remains. Can also reject with `RAFT_INVALID_OPTION`, or as a read
   * does.
   */
  exportSnapshot(path: string, options: BackupOptions = {}): Promise<ExportedSnapshot> {
    const waitForLeader = (limit: WaitOptions): Promise<NodeId> => this.waitForLeader(limit);
    const parts = { assembly: this.#assembly, client: this.client, waitForLeader };
    return exportSnapshot(parts, path, options);
  }

  /**
   * Replaces all keys and custom machines by those of an exported file: on all nodes in the same
   * revision, or not at all. Sessions stay, and so do keys that belong to a living thread, such as
   * those of locks. The nodes do nothing else during the last step. For a million keys that takes
   * seconds, and may cause an election.
   *
   * Rejects for a bad file as `restoreFrom` does, and with `RAFT_STORAGE_FAILED` if it cannot be
   * read. Rejects with `RAFT_OVERLOADED` if another import begins, or if the state and the file
   * together exceed `storeBytesMax`. Can also reject as a write does.
   *
   * @deprecated Use `createCluster({ restoreFrom })`, which needs no room for two states.
   */
  async importSnapshot(path: string, options: BackupOptions = {}): Promise<ImportedSnapshot> {
    return await importSnapshot({ client: this.#client, options: this.options }, path, options);
  }

  // ── members ──

  /**
   * Starts a new node, and resolves to its name when it has caught up and votes. A `learner` does
   * not have to catch up. The default name is `n` and the next number.
   *
   * A failed membership change has the outcome `rejected` or `unknown`, like a write. It rejects
   * with `RAFT_CHANGE_IN_PROGRESS` during another one, with `RAFT_NO_QUORUM` if the old or the new
   * voters have no majority, with `RAFT_INVALID_OPTION`, and as `ChangeLimit` says.
   */
  addNode(name?: string, options?: AddNodeOptions): Promise<NodeId> {
    return this.#changes.addNode(name, options);
  }

  /** Promotes a learner to a voter, once it has caught up. Rejects as `addNode` does. */
  promoteNode(name: NodeId, options?: ChangeLimit): Promise<void> {
    return this.#changes.promoteNode(name, options);
  }

  /**
   * Removes these nodes permanently, deletes their data, and resolves to their names. A leader
   * hands over first. Rejects with `RAFT_UNKNOWN_NODE`, and as `addNode` does.
   */
  removeNode(who: Selector, options?: ChangeLimit): Promise<NodeId[]> {
    return this.#changes.removeNode(who, options);
  }

  /**
   * Replaces one node by a new one. The old node may be down or have lost its disk. Resolves to the
   * new name. Rejects as `removeNode` does.
   */
  replaceNode(who: Selector, options?: ReplaceNodeOptions): Promise<NodeId> {
    return this.#changes.replaceNode(who, options);
  }

  /**
   * Adds or removes voters in one change until there are `size`, 1 to 9, and resolves to them.
   * Nodes that are down go first, and the leader last. Rejects as `addNode` does.
   */
  resize(size: number, options?: ChangeLimit): Promise<NodeId[]> {
    return this.#changes.resize(size, options);
  }

  // ── leadership and faults ──

  /**
   * Transfers leadership, and resolves when `to` leads. Rejects with `RAFT_UNKNOWN_NODE`, and as
   * `WaitOptions` say.
   */
  transferLeadership(to: NodeId, options: WaitOptions = {}): Promise<void> {
    const parts = { assembly: this.#assembly, observer: this.#observer, waits: this.#waits };
    return transferLeadership(parts, to, options);
  }

  /**
   * Kills the threads of these nodes at any instruction, and resolves to the names of the nodes
   * when the threads are gone.
   *
   * If `who` needs a leader during an election, `crash`, `restart`, `pause` and `disk` wait for it.
   * They reject with `RAFT_NO_LEADER` if none can be elected, or after `requestTimeoutMs`.
   */
  crash(who: Selector, options: CrashOptions = {}): Promise<NodeId[]> {
    return this.#nodeFaults.crash(who, options);
  }

  /**
   * Starts the nodes that are down, and restarts those that run. Resolves when all are ready.
   *
   * Rejects with `RAFT_STORAGE_LOST`, `RAFT_STORAGE_CORRUPT`, `RAFT_STORAGE_FAILED`,
   * `RAFT_WRONG_MACHINE` or `RAFT_MACHINE_FAILED` if one of them cannot serve; the others run then.
   */
  restart(who: Selector): Promise<NodeId[]> {
    return this.#nodeFaults.restart(who);
  }

  /**
   * Pauses these nodes as SIGSTOP would, and resolves when they have stopped. Their messages wait.
   */
  pause(who: Selector): Promise<NodeId[]> {
    return this.#nodeFaults.pause(who);
  }

  /** Resumes paused nodes, and returns the names of the selected nodes. */
  resume(who: Selector): NodeId[] {
    return this.#nodeFaults.resume(who);
  }

  /** Cuts links between nodes. A client still reaches every node, unless the shape names it. */
  partition(shape: WithClients<PartitionShape>, options?: PartitionOptions): Fault {
    this.#assembly.assertOpen();
    return this.#assembly.networkFaults.partition(shape, options);
  }

  /** Cuts these nodes and clients off from all other nodes, each by itself. */
  isolate(who: OrClient<Selector>, options?: PartitionOptions): Fault {
    this.#assembly.assertOpen();
    const shape = { kind: 'isolate', nodes: who } as const;
    return this.#assembly.networkFaults.partition(shape, options, 'isolate');
  }

  /** Makes links lose, delay, duplicate, corrupt, reorder or throttle their messages. */
  link(options: WithClients<LinkOptions>): Fault {
    this.#assembly.assertOpen();
    return this.#assembly.networkFaults.link(options);
  }

  /** Installs one rule of the network. */
  rule(rule: WithClients<Rule>): Fault {
    this.#assembly.assertOpen();
    return this.#assembly.networkFaults.rule(rule);
  }

  /**
   * Revokes all leases and locks of a client, and cancels its waits for locks. Resolves when the
   * nodes have done so. The client finds out by itself. Rejects with `RAFT_UNKNOWN_NODE`, and as
   * `WaitOptions` say; after a timeout they still end as soon as there is a leader.
   */
  endLeases(client: Client | string, options: WaitOptions = {}): Promise<void> {
    return endLeases({ assembly: this.#assembly, observer: this.#observer }, client, options);
  }

  /**
   * Shows the cluster in slow motion, until the result is disposed: each message between two nodes
   * takes `hopMs`, from 0 to 60,000. All clocks of the cluster run slower, too, also those of its
   * clients. So the leader stays, and timeouts and leases last longer. Another call replaces this
   * one. `heal` does not end it.
   */
  slowMotion(options: SlowMotionOptions): Disposable {
    this.#assembly.assertOpen();
    return this.#assembly.networkFaults.slowMotion(options);
  }

  /** How long a message needs in slow motion. 0: the cluster runs in real time. */
  get hopMs(): number {
    return this.#assembly.networkFaults.hopMs;
  }

  /**
   * Calls `viewer` with each message between two nodes whose link has a fault or is in slow motion,
   * until disposed. `record` must be read before `viewer` returns. Other messages go from thread to
   * thread, and nobody sees them.
   */
  onMessage(viewer: (message: SeenMessage) => void): Disposable {
    this.#assembly.assertOpen();
    checkOption(callback, 'viewer', viewer);
    return this.#assembly.networkFaults.onMessage(viewer);
  }

  /** The messages between nodes that are held back now, oldest first. */
  held(): HeldMessage[] {
    return this.#assembly.networkFaults.held();
  }

  /**
   * Delivers a handcrafted message to a node, bypassing every rule and partition. It may break
   * guarantees that hold between honest nodes. Returns false, and does nothing, for a type that
   * nodes do not know and for a node that is down. Throws `RAFT_INVALID_OPTION` for invalid fields,
   * `RAFT_UNKNOWN_NODE`, and `RAFT_OVERLOADED` when the node's mailbox is full.
   */
  inject(message: InjectedMessage): boolean {
    this.#assembly.assertOpen();
    return this.#assembly.networkFaults.inject(message);
  }

  /** Heals every network fault. Held messages are delivered, unless `options` say otherwise. */
  heal(options?: ReleaseOptions): void {
    this.#assembly.assertOpen();
    this.#assembly.networkFaults.heal(options);
  }

  /**
   * Makes the disks of these nodes fail: `EIO`, a full disk, flipped bits, misdirected writes,
   * stalls. `{}` repairs them. A fault lasts until the node starts again. Resolves to the nodes.
   *
   * Rejects with `RAFT_INVALID_OPTION` if the cluster keeps its data in memory and for invalid
   * faults, and with `RAFT_NODE_DOWN` for a node that is down.
   */
  disk(who: Selector, faults: DiskFaults): Promise<NodeId[]> {
    return this.#nodeFaults.disk(who, faults);
  }

  // ── events ──

  on<K extends ClusterEvent['kind']>(
    kind: K,
    listener: Listener<EventOf<ClusterEvent, K>>,
  ): Disposable {
    return this.#assembly.events.on(kind, listener);
  }

  onAny(listener: Listener<ClusterEvent>): Disposable {
    return this.#assembly.events.onAny(listener);
  }

  once<K extends ClusterEvent['kind']>(
    kind: K,
    options?: OnceOptions<EventOf<ClusterEvent, K>>,
  ): Promise<EventOf<ClusterEvent, K>> {
    return this.#assembly.events.once(kind, options);
  }

  // ── the end ──

  unref(): this {
    this.#client.unref();
    return this;
  }

  ref(): this {
    this.#client.ref();
    return this;
  }

  /** Stops all nodes. Pending calls reject with `RAFT_STOPPED`. Closing twice is allowed. */
  async close(): Promise<void> {
    await this.#assembly.close(this.#client.ref());
    openClusters().forget();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Passes a call on to the client. */
  #method<Name extends keyof Client>(name: Name): Client[Name] {
    const call = (...args: unknown[]): unknown => {
      const client = this.#client;
      return (client[name] as (...all: unknown[]) => unknown).apply(client, args);
    };
    return call as Client[Name];
  }
}

Object.defineProperty(Cluster.prototype, inspect.custom, { value: Cluster.prototype.toString });
