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
 * The methods are documented in the interfaces that the class implements: `Store`,
 * `ObservationMethods`, `MembershipMethods` and `FaultMethods`.
 *
 * To start a cluster, `createCluster` validates the options (`options.ts`), completes them from the
 * data directory (`directories/`), and builds the parts (`opening.ts`). The nodes then publish
 * their state in shared memory, and report events such as elections to the `Assembly`.
 *
 * Other processes reach the cluster through a gateway thread. `shared/` opens a store that several
 * processes share, and `operators/` serves CLI commands that inspect or change a running cluster.
 */

import { inspect } from 'node:util';
import type { LeaseId, Store } from '../api/store.ts';
import { callback, checkOption } from '../base/options/options.ts';
import type { EventOf, EventSource, Listener, OnceOptions } from '../base/runtime/events.ts';
import { holdThread } from '../base/runtime/keep-alive.ts';
import type { WaitOptions } from '../base/time/waiting.ts';
import type { Client } from '../client/client.ts';
import type { EmbeddedClient } from '../client/embedded-client.ts';
import { openClusters } from '../client/open-clusters.ts';
import type { ClientPort, PortOptions } from '../client/port.ts';
import type { PartitionOptions, ReleaseOptions } from '../network/installed.ts';
import type { PartitionShape } from '../network/partition.ts';
import type { LinkOptions, Rule } from '../network/rule.ts';
import type { Selector } from '../network/selector.ts';
import type { NodeId } from '../raft/index.ts';
import type { Access } from '../sharing/gateway/startup-record.ts';
import type { ClusterEvent } from '../status/event.ts';
import type { HeldMessage, SeenMessage } from '../status/network-status.ts';
import type {
  ClusterMetrics,
  ClusterStatus,
  Inspection,
  LinkTraffic,
  LogTail,
  TurnReport,
} from '../status/status.ts';
import type { Assembly } from './assembly.ts';
import {
  type BackupOptions,
  type BackupParts,
  type ExportedSnapshot,
  exportFromNode,
  exportSnapshot,
} from './backups/backup.ts';
import type { EmbeddedStore } from './embedded-store.ts';
import type { OrClient, WithClients } from './faults/client-objects.ts';
import type { DiskFaults } from './faults/disk-faults.ts';
import type { FaultMethods } from './faults/fault-methods.ts';
import { endLeases } from './faults/lease-revocation.ts';
import type { Fault, InjectedMessage } from './faults/network-faults.ts';
import { type CrashOptions, NodeFaults } from './faults/node-faults.ts';
import type { SlowMotionOptions } from './faults/slow-motion.ts';
import { transferLeadership } from './leadership-transfer.ts';
import type { MembershipMethods } from './membership/membership-methods.ts';
import type { AddNodeOptions, ChangeLimit, ReplaceNodeOptions } from './membership/options.ts';
import type { ObservationMethods } from './observation-methods.ts';
import type { ClusterObserver } from './observer.ts';
import { type ClusterParts, type Listing, startParts } from './opening.ts';
import { OperatorFaults } from './operators/operator-faults.ts';
import type { ResolvedOptions } from './options.ts';
import { type LeaderOptions, Waits } from './waits.ts';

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
export class Cluster
  implements
    Store,
    EmbeddedStore,
    ObservationMethods,
    MembershipMethods,
    FaultMethods,
    EventSource<ClusterEvent>,
    AsyncDisposable
{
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

  /** @internal Returns how full the store is. This costs much less than `status`. */
  readonly storeSize: EmbeddedClient['storeSize'] = () => this.#client.storeSize();

  /** The cluster's built-in client, for use on the thread that created the cluster. */
  get client(): Client {
    return this.#client;
  }

  /** @hidden Makes the method assignable to the callback type of `names.map`. No direct call matches `never`. */
  // biome-ignore lint/suspicious/noExplicitAny: A wrapper's arguments are inferred from all overloads.
  port(this: never, ignored?: any): Promise<ClientPort>;
  /**
   * Resolves to the cluster's connection details, which another thread passes to `connect` to get a
   * client of this cluster.
   *
   * The result is a plain object, not a `MessagePort`. You can send it to any number of threads,
   * and it uses no resources until one of them connects.
   *
   * You can use the method as a callback, as in `names.map(cluster.port, cluster)`. It ignores
   * a string or a number, and validates any other argument as its options.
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

  get nodes(): readonly NodeId[] {
    return [...this.#assembly.members.table.ids];
  }

  get leaderId(): NodeId | undefined {
    return this.status().leaderId;
  }

  status(): ClusterStatus {
    return this.#observer.status();
  }

  get faults(): readonly Fault[] {
    return this.#assembly.networkFaults.all;
  }

  traffic(): LinkTraffic[] {
    return this.#observer.traffic();
  }

  metrics(): Promise<ClusterMetrics> {
    return this.#observer.metrics();
  }

  prometheus(): Promise<string> {
    return this.#observer.prometheus();
  }

  /** Returns the summary that `console.log(cluster)` prints. */
  toString(): string {
    return this.#observer.describe();
  }

  inspect(node: NodeId, options: WaitOptions = {}): Promise<Inspection> {
    return this.#observer.inspect(node, options);
  }

  leases(node: NodeId, options: WaitOptions = {}): Promise<ReadonlyMap<LeaseId, number>> {
    return this.#observer.leases(node, options);
  }

  log(
    node: NodeId,
    options: WaitOptions & {
      /** The maximum number of log entries to return. 1 to 1,000, default 20. */
      readonly entriesMax?: number | undefined;
    } = {},
  ): Promise<LogTail> {
    return this.#observer.log(node, options);
  }

  turns(node: NodeId, options: WaitOptions = {}): Promise<TurnReport> {
    return this.#observer.turns(node, options);
  }

  /** @internal Lets a dashboard in this process inject faults, and later undo them. */
  readonly operatorFaults = (): OperatorFaults => {
    const parts = { assembly: this.#assembly, observer: this.#observer, waits: this.#waits };
    return new OperatorFaults(parts);
  };

  /** @internal Gives the dashboard access to the nodes' reports. */
  get reports(): Pick<ClusterObserver, 'report'> {
    return this.#observer;
  }

  // ── waits ──

  waitForLeader(options: LeaderOptions = {}): Promise<NodeId> {
    return this.#waits.waitForLeader(options);
  }

  waitForApplied(
    index: number,
    options: WaitOptions & {
      /** The nodes to wait for. Default: all running nodes, at least one. */
      readonly nodes?: readonly NodeId[] | undefined;
    } = {},
  ): Promise<void> {
    return this.#waits.waitForApplied(index, options);
  }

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
    const parts: BackupParts = {
      client: this.client,
      findLeader: (limit) => this.waitForLeader(limit),
      exportFrom: (request, signal) => exportFromNode(this.#assembly, request, signal),
      failures: this.#assembly.failures,
    };
    return exportSnapshot(parts, path, options);
  }

  // ── members ──

  addNode(nameOrOptions?: string | AddNodeOptions, options?: AddNodeOptions): Promise<NodeId> {
    return this.#changes.addNode(nameOrOptions, options);
  }

  promoteNode(name: NodeId, options?: ChangeLimit): Promise<void> {
    return this.#changes.promoteNode(name, options);
  }

  removeNode(who: Selector, options?: ChangeLimit): Promise<NodeId[]> {
    return this.#changes.removeNode(who, options);
  }

  replaceNode(who: Selector, options?: ReplaceNodeOptions): Promise<NodeId> {
    return this.#changes.replaceNode(who, options);
  }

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

  crash(who: Selector, options: CrashOptions = {}): Promise<NodeId[]> {
    return this.#nodeFaults.crash(who, options);
  }

  restart(who: Selector): Promise<NodeId[]> {
    return this.#nodeFaults.restart(who);
  }

  pause(who: Selector): Promise<NodeId[]> {
    return this.#nodeFaults.pause(who);
  }

  resume(who: Selector): NodeId[] {
    return this.#nodeFaults.resume(who);
  }

  partition(shape: WithClients<PartitionShape>, options?: PartitionOptions): Fault {
    this.#assembly.assertOpen();
    return this.#assembly.networkFaults.partition(shape, options);
  }

  isolate(who: OrClient<Selector>, options?: PartitionOptions): Fault {
    this.#assembly.assertOpen();
    const shape = { kind: 'isolate', nodes: who } as const;
    return this.#assembly.networkFaults.partition(shape, options, 'isolate');
  }

  link(options: WithClients<LinkOptions>): Fault {
    this.#assembly.assertOpen();
    return this.#assembly.networkFaults.link(options);
  }

  rule(rule: WithClients<Rule>): Fault {
    this.#assembly.assertOpen();
    return this.#assembly.networkFaults.rule(rule);
  }

  endLeases(client: Client | string, options: WaitOptions = {}): Promise<void> {
    return endLeases({ assembly: this.#assembly, observer: this.#observer }, client, options);
  }

  slowMotion(options: SlowMotionOptions): Disposable {
    this.#assembly.assertOpen();
    return this.#assembly.networkFaults.slowMotion(options);
  }

  get hopMs(): number {
    return this.#assembly.networkFaults.hopMs;
  }

  onMessage(viewer: (message: SeenMessage) => void): Disposable {
    this.#assembly.assertOpen();
    checkOption(callback, 'viewer', viewer);
    return this.#assembly.networkFaults.onMessage(viewer);
  }

  held(): HeldMessage[] {
    return this.#assembly.networkFaults.held();
  }

  inject(message: InjectedMessage): boolean {
    this.#assembly.assertOpen();
    return this.#assembly.networkFaults.inject(message);
  }

  heal(options?: ReleaseOptions): void {
    this.#assembly.assertOpen();
    this.#assembly.networkFaults.heal(options);
  }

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
