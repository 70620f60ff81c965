/**
 * The `Cluster` class, which `createCluster` returns: a Raft cluster inside this process, with its
 * nodes on worker threads and a client on the application's thread.
 *
 * `Cluster` is the facade of this module, and delegates every method to one of these parts:
 *
 * - `EmbeddedClient` sends reads and writes directly to the nodes, through shared memory.
 * - `Assembly` (`assembly.ts`) owns the supervisor, the nodes' threads and the events.
 * - `ClusterObserver` and `Waits` report the state of the nodes and wait for it to change.
 * - `membership/` adds and removes nodes, `faults/` injects faults, and `backups/` exports and
 *   restores the state.
 *
 * To start a cluster, `createCluster` validates the options (`options.ts`), completes them from the
 * data directory (`directories/`), and builds the parts (`opening.ts`). The nodes then publish
 * their state in shared memory, and report events such as elections to the `Assembly`.
 *
 * Other processes reach the cluster through a gateway thread. `shared/` opens a store that several
 * processes share, and `operators/` serves CLI commands that inspect or change a running cluster.
 */

import { inspect } from 'node:util';
import type { LeaseId, Store } from '../api/store.js';
import type { PassedOn } from '../base/options/callback-options.js';
import { callback, checkOption } from '../base/options/options.js';
import type { EventOf, EventSource, Listener, OnceOptions } from '../base/runtime/events.js';
import { holdThread } from '../base/runtime/keep-alive.js';
import type { WaitOptions } from '../base/time/waiting.js';
import type { Client } from '../client/client.js';
import type { EmbeddedClient } from '../client/embedded-client.js';
import { openClusters } from '../client/open-clusters.js';
import type { ClientPort, PortOptions } from '../client/port.js';
import type { PartitionOptions, ReleaseOptions } from '../network/installed.js';
import type { PartitionShape } from '../network/partition.js';
import type { LinkOptions, Rule } from '../network/rule.js';
import type { Selector } from '../network/selector.js';
import type { NodeId } from '../raft/index.js';
import type { Access } from '../sharing/gateway/startup-record.js';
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
import { applyFault } from './operators/apply-fault.js';
import type { ApplyOptions, OperatorOrder } from './operators/operator-faults.js';
import type { ResolvedOptions } from './options.js';
import { type LeaderOptions, Waits } from './waits.js';

/**
 * A running Raft cluster, with methods to use, inspect and reconfigure its store.
 *
 * Create one with `createCluster`. Closing the cluster settles every pending request, stops every
 * thread and frees all resources.
 *
 * @example
 * await using cluster = await createCluster({ size: 3 });
 * await cluster.set('greeting', 'hello');
 * await cluster.crash('leader');
 * console.log(await cluster.get('greeting')); // 'hello'
 */
export class Cluster implements Store, EventSource<ClusterEvent>, AsyncDisposable {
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

  /** @internal Applications use `createCluster` instead. */
  static async open(
    options: ResolvedOptions,
    access: Access = 'private',
    listing: Listing = { isListed: true },
  ): Promise<Cluster> {
    return new Cluster(await startParts(options, access, listing));
  }

  // ── the store ──

  // `get` and `set` forward directly, because the generic `#method` wrapper slows down the fastest
  // calls.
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
   * Returns a custom state machine by its name in `createCluster({ machines })`. Throws
   * `RAFT_WRONG_MACHINE` if the cluster has none of that name. The `stateMachine` option has the
   * name `''`.
   *
   * With a type argument, as in `machine<typeof import('./ledger.js')>('ledger')`, commands,
   * queries and results have the types of that state machine.
   */
  readonly machine: Client['machine'] = this.#method('machine');
  /** Submits a command to the state machine set by the `stateMachine` option. */
  readonly submit: Client['submit'] = this.#method('submit');
  /** Queries the state machine set by the `stateMachine` option. */
  readonly query: Client['query'] = this.#method('query');

  /** The cluster's built-in client, for use on the thread that created the cluster. */
  get client(): Client {
    return this.#client;
  }

  /** @hidden Makes the method assignable to any callback type. No direct call matches `never`. */
  port(this: never, ignored?: PassedOn): Promise<ClientPort>;
  /**
   * Resolves to the cluster's connection details, which another thread passes to `connect` to get a
   * client of this cluster.
   *
   * The result is a plain object, not a `MessagePort`. You can send it to any number of threads,
   * and it uses no resources until one of them connects.
   *
   * You can use the method as a callback, as in `names.map(cluster.port, cluster)`. It ignores its
   * argument unless the argument contains an option or a misspelled option.
   */
  port(options?: PortOptions): Promise<ClientPort>;
  async port(options?: PortOptions): Promise<ClientPort> {
    return this.#assembly.openPort(options);
  }

  // ── observation ──

  /**
   * The options that the cluster runs with, including defaults. Pass `options.seed` to
   * `createCluster` to repeat this cluster's random choices, such as its election timeouts.
   */
  get options(): ResolvedOptions {
    return this.#assembly.options;
  }

  /** The names of all nodes, including those that are down. */
  get nodes(): readonly NodeId[] {
    return [...this.#assembly.members.table.ids];
  }

  /** The name of the running leader with the highest term, or `undefined` if there is none. */
  get leaderId(): NodeId | undefined {
    return this.status().leaderId;
  }

  /**
   * Returns the current state of all nodes. The state is read from shared memory, so the call puts
   * no load on the nodes and also works for nodes that are paused or down.
   */
  status(): ClusterStatus {
    return this.#observer.status();
  }

  /** The network faults that are currently installed, oldest first. */
  get faults(): readonly Fault[] {
    return this.#assembly.networkFaults.all;
  }

  /**
   * Returns the number of messages and bytes sent so far between each pair of nodes. The call puts
   * no load on the nodes.
   */
  traffic(): LinkTraffic[] {
    return this.#observer.traffic();
  }

  /**
   * Collects the metrics of the cluster and its nodes. If a node does not respond promptly, the
   * metrics that only it can report are omitted.
   */
  metrics(): Promise<ClusterMetrics> {
    return this.#observer.metrics();
  }

  /**
   * Returns the metrics in the Prometheus text format. Serve them as `text/plain; version=0.0.4`.
   */
  prometheus(): Promise<string> {
    return this.#observer.prometheus();
  }

  /** Returns the summary that `console.log(cluster)` prints. */
  toString(): string {
    return this.#observer.describe();
  }

  /**
   * Returns a hash of a node's replicated state, with its last applied index and number of keys.
   * Rejects with `RAFT_NODE_DOWN` if the node is down.
   */
  inspect(node: NodeId, options: WaitOptions = {}): Promise<Inspection> {
    return this.#observer.inspect(node, options);
  }

  /**
   * Lists the leases known to a node, each with its remaining TTL in milliseconds.
   *
   * A lease from `store.lease()` is renewed while its thread is running, so it reports its full
   * TTL. Keys that were set with `ttlMs` are listed too, as one lease for all keys with the same
   * expiry time. Rejects with `RAFT_NODE_DOWN` if the node is down.
   */
  leases(node: NodeId, options: WaitOptions = {}): Promise<ReadonlyMap<LeaseId, number>> {
    return this.#observer.leases(node, options);
  }

  /**
   * Reads the last entries of a node's Raft log (20 by default), and returns a short summary of
   * each. Rejects with `RAFT_NODE_DOWN` if the node is down.
   */
  log(
    node: NodeId,
    options: WaitOptions & {
      /** The maximum number of log entries to return. 1 to 1,000, default 20. */
      readonly entriesMax?: number;
    } = {},
  ): Promise<LogTail> {
    return this.#observer.log(node, options);
  }

  /**
   * Reports how long a node's event-loop iterations ("turns") took since the previous call.
   *
   * The first call starts the measurement, whose timer then wakes the node's thread every
   * millisecond. Rejects with `RAFT_NODE_DOWN` if the node is down.
   */
  turns(node: NodeId, options: WaitOptions = {}): Promise<TurnReport> {
    return this.#observer.turns(node, options);
  }

  /** @internal Lets the dashboard inject faults in the same way as a CLI command. */
  applyFault(order: OperatorOrder, options: ApplyOptions): Promise<Fault | undefined> {
    const parts = { assembly: this.#assembly, observer: this.#observer, waits: this.#waits };
    return applyFault(parts, order, options);
  }

  /** @internal Gives the dashboard access to the nodes' reports. */
  get reports(): Pick<ClusterObserver, 'report'> {
    return this.#observer;
  }

  // ── waits ──

  /**
   * Waits until the cluster has a leader, and resolves to its name.
   *
   * Rejects with `RAFT_TIMEOUT` after `timeoutMs` (default 10,000), and with `RAFT_UNKNOWN_NODE` if
   * `options.among`, the list of acceptable leaders, contains an unknown node.
   */
  waitForLeader(options: LeaderOptions = {}): Promise<NodeId> {
    return this.#waits.waitForLeader(options);
  }

  /**
   * Waits until the nodes have applied the Raft log up to `index`, which must be 0 or more. The
   * call waits for all running nodes, or for those that you list in `options.nodes`.
   *
   * Rejects with `RAFT_TIMEOUT` after `timeoutMs` (default 10,000), and with `RAFT_UNKNOWN_NODE` if
   * a listed node is unknown.
   */
  waitForApplied(
    index: number,
    options: WaitOptions & {
      /** The nodes to wait for. Default: all running nodes, at least one. */
      readonly nodes?: readonly NodeId[];
    } = {},
  ): Promise<void> {
    return this.#waits.waitForApplied(index, options);
  }

  /**
   * Waits until all running nodes have applied the same log, and resolves to their common index and
   * state hash. Nodes that are still starting are waited for too.
   *
   * Rejects with `RAFT_TIMEOUT` after `timeoutMs` (default 10,000), and with
   * `RAFT_BROKEN_INVARIANT` if the nodes have different states at the same index.
   */
  waitForConverged(options: WaitOptions = {}): Promise<Pick<Inspection, 'lastApplied' | 'digest'>> {
    return this.#waits.waitForConverged(options);
  }

  // ── backup ──

  /**
   * Writes the state of the running cluster to a backup file. The file contains every write that
   * was acknowledged before the call. Pass it to `createCluster({ restoreFrom })` to start a new
   * cluster of any size from it.
   *
   * The file appears atomically once it is complete and durable, and replaces an existing one. The
   * result identifies the last log entry that it contains. Rejects with `RAFT_STORAGE_FAILED` if
   * the file cannot be written, and leaves no partial file behind. Can also reject with
   * `RAFT_INVALID_OPTION`, or for the same reasons as a read.
   *
   * The export is written to a temporary file next to `path`, synced and then renamed, so it needs
   * no space in the data directory. If `path` is a symbolic link, the link is replaced, not its
   * target. If `path` is a device, a FIFO or one of a node's files, the call rejects with
   * `RAFT_INVALID_OPTION`.
   */
  exportSnapshot(path: string, options: BackupOptions = {}): Promise<ExportedSnapshot> {
    const waitForLeader = (limit: WaitOptions): Promise<NodeId> => this.waitForLeader(limit);
    const parts = { assembly: this.#assembly, client: this.client, waitForLeader };
    return exportSnapshot(parts, path, options);
  }

  // ── members ──

  /**
   * Adds a node, and resolves to its name once it has caught up and become a voter.
   *
   * Pass a name, options, or a name followed by options. The default name is `n` followed by the
   * next number, such as `n4`. With `learner: true`, the node does not vote, and the call does not
   * wait for it to catch up.
   *
   * Rejects with `RAFT_CHANGE_IN_PROGRESS` while another membership change is running, with
   * `RAFT_NO_QUORUM` if the old or the new voters cannot form a majority, with
   * `RAFT_INVALID_OPTION` for invalid arguments, and with `RAFT_TIMEOUT` after `timeoutMs` (default
   * 60,000). The error's `details.outcome` is `rejected` if the change was not made, and `unknown`
   * if it may still be.
   *
   * @example
   * await cluster.addNode(); // 'n4'
   * await cluster.addNode({ learner: true }); // 'n5'
   * await cluster.addNode('standby', { learner: true });
   */
  addNode(nameOrOptions?: string | AddNodeOptions, options?: AddNodeOptions): Promise<NodeId> {
    return this.#changes.addNode(nameOrOptions, options);
  }

  /**
   * Promotes a learner to a voter, once it has caught up with the leader.
   *
   * Rejects with `RAFT_UNKNOWN_NODE`, with `RAFT_NODE_DOWN` if the learner is down, and with
   * `RAFT_INVALID_OPTION` if the node is already a voter. Like every membership change, it can also
   * reject with `RAFT_CHANGE_IN_PROGRESS`, `RAFT_NO_QUORUM` or `RAFT_TIMEOUT`.
   */
  promoteNode(name: NodeId, options?: ChangeLimit): Promise<void> {
    return this.#changes.promoteNode(name, options);
  }

  /**
   * Removes nodes permanently, deletes their data, and resolves to their names. `who` is a node
   * name, a role such as `'leader'`, or a list of these. A leader transfers leadership before it is
   * removed.
   *
   * Rejects with `RAFT_UNKNOWN_NODE`, and with `RAFT_INVALID_OPTION` if no voter would remain. Like
   * every membership change, it can also reject with `RAFT_CHANGE_IN_PROGRESS`, `RAFT_NO_QUORUM` or
   * `RAFT_TIMEOUT`.
   */
  removeNode(who: Selector, options?: ChangeLimit): Promise<NodeId[]> {
    return this.#changes.removeNode(who, options);
  }

  /**
   * Replaces one node with a new one, and resolves to the new node's name. The old node may be down
   * or have lost its disk. If the old node is a learner, the new node is a learner too.
   *
   * Rejects with `RAFT_UNKNOWN_NODE`, and with `RAFT_INVALID_OPTION` unless `who` selects exactly
   * one node. Like every membership change, it can also reject with `RAFT_CHANGE_IN_PROGRESS`,
   * `RAFT_NO_QUORUM` or `RAFT_TIMEOUT`.
   */
  replaceNode(who: Selector, options?: ReplaceNodeOptions): Promise<NodeId> {
    return this.#changes.replaceNode(who, options);
  }

  /**
   * Adds or removes voters in a single membership change until there are `size` of them, 1 to 9.
   * Resolves to the resulting voters. Nodes that are damaged or down are removed first, and the
   * leader last.
   *
   * Rejects with `RAFT_INVALID_OPTION`, `RAFT_CHANGE_IN_PROGRESS`, `RAFT_NO_QUORUM` or
   * `RAFT_TIMEOUT`.
   */
  resize(size: number, options?: ChangeLimit): Promise<NodeId[]> {
    return this.#changes.resize(size, options);
  }

  // ── leadership and faults ──

  /**
   * Transfers leadership to the node `to`, and resolves when that node is the leader.
   *
   * The call first waits for a node that is starting or catching up. Writes then wait during the
   * transfer, which the leader abandons after one election timeout.
   *
   * Rejects with `RAFT_UNKNOWN_NODE`, with `RAFT_INVALID_OPTION` if the node is a learner, and with
   * `RAFT_NODE_DOWN` if it is down. Rejects with `RAFT_TIMEOUT` if the transfer is abandoned, or
   * after `timeoutMs` (default 10,000).
   */
  transferLeadership(to: NodeId, options: WaitOptions = {}): Promise<void> {
    const parts = { assembly: this.#assembly, observer: this.#observer, waits: this.#waits };
    return transferLeadership(parts, to, options);
  }

  /**
   * Kills the threads of the selected nodes, at whatever instruction they are executing. `who` is a
   * node name, a role such as `'leader'`, or a list of these. Resolves to the names of the nodes
   * once the threads have exited.
   *
   * If `who` refers to the leader during an election, the call waits for the new leader. It rejects
   * with `RAFT_NO_LEADER` if no leader can be elected, or if the wait exceeds the cluster's
   * `requestTimeoutMs`. The cluster's `restart`, `pause` and `disk` methods wait for a leader in
   * the same way.
   */
  crash(who: Selector, options: CrashOptions = {}): Promise<NodeId[]> {
    return this.#nodeFaults.crash(who, options);
  }

  /**
   * Starts the selected nodes that are down, and restarts those that are running. Resolves when all
   * of them are ready.
   *
   * Rejects with `RAFT_STORAGE_LOST`, `RAFT_STORAGE_CORRUPT`, `RAFT_STORAGE_FAILED`,
   * `RAFT_WRONG_MACHINE` or `RAFT_MACHINE_FAILED` if a node cannot load its data or its state
   * machines. The other selected nodes are still started.
   */
  restart(who: Selector): Promise<NodeId[]> {
    return this.#nodeFaults.restart(who);
  }

  /**
   * Pauses the selected nodes as SIGSTOP would, and resolves when they have stopped. Messages to a
   * paused node are queued.
   */
  pause(who: Selector): Promise<NodeId[]> {
    return this.#nodeFaults.pause(who);
  }

  /** Resumes paused nodes, and returns the names of the selected nodes. */
  resume(who: Selector): NodeId[] {
    return this.#nodeFaults.resume(who);
  }

  /**
   * Partitions the network, and returns a `Fault` that heals the partition when it is disposed.
   * `shape` says which links to cut, as in `{ kind: 'halves' }`. A client can still reach every
   * node, unless `shape` names that client.
   */
  partition(shape: WithClients<PartitionShape>, options?: PartitionOptions): Fault {
    this.#assembly.assertOpen();
    return this.#assembly.networkFaults.partition(shape, options);
  }

  /**
   * Disconnects each of the selected nodes and clients from all other nodes. Returns a `Fault` that
   * reconnects them when it is disposed.
   */
  isolate(who: OrClient<Selector>, options?: PartitionOptions): Fault {
    this.#assembly.assertOpen();
    const shape = { kind: 'isolate', nodes: who } as const;
    return this.#assembly.networkFaults.partition(shape, options, 'isolate');
  }

  /**
   * Makes network links lose, delay, duplicate, corrupt, reorder or throttle their messages.
   * Returns a `Fault` that restores the links when it is disposed.
   */
  link(options: WithClients<LinkOptions>): Fault {
    this.#assembly.assertOpen();
    return this.#assembly.networkFaults.link(options);
  }

  /**
   * Installs a network fault rule, which applies one effect, such as a delay, to the messages that
   * match it. Returns a `Fault` that removes the rule when it is disposed.
   */
  rule(rule: WithClients<Rule>): Fault {
    this.#assembly.assertOpen();
    return this.#assembly.networkFaults.rule(rule);
  }

  /**
   * Revokes all leases and locks of a client, and cancels its pending lock requests. Resolves when
   * the nodes have done so. The client is notified that it has lost its leases and locks.
   *
   * Rejects with `RAFT_UNKNOWN_NODE` for an unknown client, and with `RAFT_TIMEOUT` after
   * `timeoutMs` (default 10,000). After a timeout, the leases are still revoked as soon as there is
   * a leader.
   */
  endLeases(client: Client | string, options: WaitOptions = {}): Promise<void> {
    return endLeases({ assembly: this.#assembly, observer: this.#observer }, client, options);
  }

  /**
   * Runs the cluster in slow motion until the returned handle is disposed. Each message between two
   * nodes takes `options.hopMs` milliseconds, from 0 to 60,000. All clocks of the cluster and its
   * clients slow down too, so the delay causes no elections, and timeouts and leases last longer.
   * Calling `slowMotion` again replaces the previous setting. `cluster.heal()`, which removes
   * network faults, does not end slow motion.
   */
  slowMotion(options: SlowMotionOptions): Disposable {
    this.#assembly.assertOpen();
    return this.#assembly.networkFaults.slowMotion(options);
  }

  /**
   * How long a message between two nodes takes while `cluster.slowMotion()` is in effect, in ms. 0
   * if the cluster runs in real time.
   */
  get hopMs(): number {
    return this.#assembly.networkFaults.hopMs;
  }

  /**
   * Calls `viewer` for each message that two nodes exchange over a faulty or slowed link. Messages
   * are visible only if their link has an injected network fault, or while `cluster.slowMotion()`
   * is in effect. All other messages go directly from thread to thread and cannot be observed.
   * Dispose the returned handle to stop observing.
   *
   * `message.record` holds the Raft message, such as an AppendEntries. It is decoded on access, so
   * read it before `viewer` returns.
   */
  onMessage(viewer: (message: SeenMessage) => void): Disposable {
    this.#assembly.assertOpen();
    checkOption(callback, 'viewer', viewer);
    return this.#assembly.networkFaults.onMessage(viewer);
  }

  /**
   * Returns the messages between nodes that are being held back, oldest first. An injected network
   * fault, such as a partition with `mode: 'hold'`, holds messages until it is removed.
   */
  held(): HeldMessage[] {
    return this.#assembly.networkFaults.held();
  }

  /**
   * Delivers a handcrafted Raft message, such as a RequestVote, to a node, bypassing all injected
   * network faults. A message that no correct node would send can break Raft's guarantees. Returns
   * false, and does nothing, if the message type is unknown or the node is down. Throws
   * `RAFT_INVALID_OPTION` for invalid fields, `RAFT_UNKNOWN_NODE` for an unknown node, and
   * `RAFT_OVERLOADED` if the node's queue of incoming messages is full.
   */
  inject(message: InjectedMessage): boolean {
    this.#assembly.assertOpen();
    return this.#assembly.networkFaults.inject(message);
  }

  /**
   * Removes every network fault. Messages that the faults held back are delivered, unless you pass
   * `deliver: false`.
   */
  heal(options?: ReleaseOptions): void {
    this.#assembly.assertOpen();
    this.#assembly.networkFaults.heal(options);
  }

  /**
   * Injects faults into the disks of the selected nodes, and resolves to the nodes' names. The
   * possible faults are `EIO` errors, a full disk, flipped bits, misdirected writes and stalls.
   * Pass `{}` as `faults` to repair the disks. Otherwise a fault lasts until the node is restarted.
   *
   * Rejects with `RAFT_INVALID_OPTION` if the cluster keeps its data in memory or the faults are
   * invalid, and with `RAFT_NODE_DOWN` for a node that is down.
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
    return this.#assembly.events.once(kind, options).finally(holdThread());
  }

  // ── lifecycle ──

  unref(): this {
    this.#client.unref();
    return this;
  }

  ref(): this {
    this.#client.ref();
    return this;
  }

  /**
   * Closes the cluster and stops all nodes. Pending calls reject with `RAFT_STOPPED`. Closing twice
   * is allowed.
   */
  async close(): Promise<void> {
    await this.#assembly.close(this.#client.ref());
    openClusters().forget();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Creates a function that forwards calls to the client's method of this name. */
  #method<Name extends keyof Client>(name: Name): Client[Name] {
    const call = (...args: unknown[]): unknown => {
      const client = this.#client;
      return (client[name] as (...all: unknown[]) => unknown).apply(client, args);
    };
    return call as Client[Name];
  }
}

Object.defineProperty(Cluster.prototype, inspect.custom, { value: Cluster.prototype.toString });
