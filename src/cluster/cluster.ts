/**
 * The live cluster: nodes on worker threads, the network between them, and a client beside them.
 */

import type { Store } from '../api/store.js';
import type { Client } from '../client/client.js';
import { openClusters } from '../client/open-clusters.js';
import { type ClientPort, openClient } from '../client/port.js';
import { systemClock } from '../clock.js';
import { isRaftError, RaftError } from '../errors.js';
import type { EventOf, EventSource, Listener, OnceOptions } from '../events.js';
import type { PartitionOptions, ReleaseOptions } from '../network/installed.js';
import type { PartitionShape } from '../network/partition.js';
import type { LinkOptions, Rule } from '../network/rule.js';
import type { Selector } from '../network/selector.js';
import { callback, checkOption, checkOptions, flag, type OptionTable } from '../options.js';
import type { NodeId, TransferResult } from '../raft/index.js';
import type { ExportedSnapshot } from '../replica/snapshots/export-job.js';
import { type WaitOptions, waitOptions } from '../waiting.js';
import { Assembly, stopped } from './assembly.js';
import { type BackupOptions, exportSnapshot } from './backups/backup.js';
import { type ImportedSnapshot, importSnapshot } from './backups/import.js';
import { type ClusterEvent, publishEvent } from './event.js';
import { checkFaults, type DiskFaults } from './faults/disk-faults.js';
import type { Fault, HeldMessage, InjectedMessage, SeenMessage } from './faults/network-faults.js';
import { type SlowMotionOptions, slowMotionOptions } from './faults/slow-motion.js';
import { openWith } from './opening.js';
import type { ClusterOptions, ResolvedOptions } from './options.js';
import { ClusterView } from './view.js';

/**
 * Starts a cluster and resolves when all of its nodes run; the first leader is elected soon after
 * (`waitForLeader`), and requests made before wait for it.
 *
 * Rejects with `RAFT_INVALID_OPTION` for a bad option, `RAFT_MACHINE_FAILED` for a state machine
 * that cannot be loaded and `RAFT_WORKER_FAILED` when a thread cannot start; then nothing is left
 * behind. It rejects with `RAFT_STORAGE_NEWER` for a `dataDir` of a later version, and changes
 * nothing in it. For a bad file in `restoreFrom` it rejects with `RAFT_SNAPSHOT_FOREIGN`,
 * `RAFT_SNAPSHOT_NEWER`, `RAFT_STORAGE_CORRUPT` or `RAFT_WRONG_MACHINE`, and makes no directory.
 *
 * @example
 * await using cluster = await createCluster({ size: 3 });
 * await cluster.set('answer', 42);
 */
export async function createCluster(options: ClusterOptions = {}): Promise<Cluster> {
  return openWith(options, Cluster.open);
}

export interface CrashOptions {
  /** Whether the nodes restart by themselves. Default true. */
  readonly restart?: boolean;
}

export const crashOptions: OptionTable<Required<CrashOptions>> = { restart: flag(true) };

/** A running cluster. Closing it settles every request, stops every thread and frees everything. */
export class Cluster
  extends ClusterView
  implements Store, EventSource<ClusterEvent>, AsyncDisposable
{
  protected readonly assembly: Assembly;
  #client: Client | undefined;
  /** What the last call of `slowMotion` returned. */
  #slowMotion: Disposable | undefined;

  private constructor(options: ResolvedOptions) {
    super();
    this.assembly = new Assembly(options, () => this.leaderId);
    this.onAny((event) => publishEvent(options.name, event));
  }

  /** Use `createCluster`. */
  static async open(options: ResolvedOptions): Promise<Cluster> {
    const cluster = new Cluster(options);
    openClusters().join();
    try {
      const port = cluster.assembly.openPort();
      const [, client] = await Promise.all([cluster.assembly.start(), openClient(port)]);
      cluster.#client = client;
      // Only a later run and custom machines look at the calendar.
      const hasMachines = Object.keys(options.machines).length > 0;
      if (options.dataDir !== undefined || hasMachines) client.watchCalendar();
      openClusters().announce({ name: options.name, port, client });
      return cluster;
    } catch (error) {
      cluster.assembly.refuse(error);
      await cluster.close();
      throw error;
    }
  }

  // ── the store ──

  /** The client on the thread that created the cluster. */
  get client(): Client {
    if (this.#client === undefined) throw stopped();
    return this.#client;
  }

  /**
   * A port for `connect` in any thread of the process. It is plain data: send it as often as you
   * like, it costs nothing until a thread opens it.
   */
  async port(): Promise<ClientPort> {
    return this.assembly.openPort();
  }

  // ── backup ──

  /**
   * Writes the state of the running cluster to a file. It contains every write that was
   * acknowledged before the call. `createCluster({ restoreFrom })` begins a new cluster of any size
   * with it.
   *
   * The file gets its name once it is complete and durable, and replaces an older file of that
   * name. Resolves to the last entry that it contains. Rejects with `RAFT_STORAGE_FAILED` if it
   * cannot be written. No partial file remains. Can also reject with `RAFT_INVALID_OPTION`, or as
   * a read does.
   */
  exportSnapshot(path: string, options: BackupOptions = {}): Promise<ExportedSnapshot> {
    const waitForLeader = (limit: WaitOptions): Promise<NodeId> => this.waitForLeader(limit);
    const parts = { assembly: this.assembly, client: this.client, waitForLeader };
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
    return await importSnapshot(this, path, options);
  }

  // ── verbs ──

  /**
   * Hands leadership over and resolves when `to` leads. Rejects with `RAFT_UNKNOWN_NODE`, and as
   * `WaitOptions` say.
   */
  async transferLeadership(to: NodeId, options: WaitOptions = {}): Promise<void> {
    this.assembly.roster.node(to);
    const limit = checkOptions(waitOptions, options);
    const { signal } = limit;
    const { clock } = this.assembly;
    const deadlineMs = clock.nowMs() + limit.timeoutMs;
    while (this.leaderId !== to) {
      const timeoutMs = Math.max(1, deadlineMs - clock.nowMs());
      const left = { timeoutMs, ...(signal && { signal }) };
      const leader = await this.waitForLeader(left);
      if (leader === to) return;
      const isAsked = await this.#orderTransfer(leader, to, left);
      if (!isAsked) continue;
      const { electionTimeout } = this.options;
      // A transfer that has failed is over after an election timeout. Then the leader is asked
      // again.
      const patienceMs = Math.min(timeoutMs, 2 * electionTimeout.maxMs);
      const isDone = await this.waitUntil(`${to} to lead`, { signal, timeoutMs: patienceMs }, () =>
        this.leaderId === to ? true : undefined,
      ).catch((error: unknown) => {
        if (isRaftError(error, 'RAFT_TIMEOUT') && clock.nowMs() < deadlineMs) return false;
        throw error;
      });
      if (isDone) return;
    }
  }

  /** Asks the leader to hand over; false if it cannot be asked. */
  async #orderTransfer(leader: NodeId, to: NodeId, limit: WaitOptions): Promise<boolean> {
    const child = this.assembly.supervisor.child(leader);
    try {
      const result = (await child.call('transferLeadership', [to], limit)) as TransferResult;
      return result.accepted || result.reason === 'not-leader';
    } catch (error) {
      if (!isRaftError(error, 'RAFT_NODE_DOWN')) throw error;
      // It no longer leads. The caller waits for the next leader as if this one had agreed.
      return true;
    }
  }

  /**
   * Ends the threads of these nodes at any instruction, and resolves to the names of the nodes when
   * the threads are gone.
   */
  async crash(who: Selector, options: CrashOptions = {}): Promise<NodeId[]> {
    const { restart } = checkOptions(crashOptions, options);
    const ids = this.#victims(who);
    await Promise.all(ids.map((id) => this.assembly.supervisor.crash(id, { restart })));
    return ids;
  }

  /**
   * Starts the nodes that are down, and restarts those that run. Resolves when all are ready.
   *
   * Rejects with `RAFT_STORAGE_LOST`, `RAFT_STORAGE_CORRUPT`, `RAFT_STORAGE_FAILED`,
   * `RAFT_WRONG_MACHINE` or `RAFT_MACHINE_FAILED` if one of them cannot serve; the others run then.
   */
  async restart(who: Selector): Promise<NodeId[]> {
    const ids = this.#resolve(who);
    for (const id of ids) this.assembly.supervisor.resume(id);
    await this.assembly.restart(ids);
    return ids;
  }

  /**
   * Stops these nodes as SIGSTOP would, and resolves when they stand still. Their messages wait.
   */
  async pause(who: Selector): Promise<NodeId[]> {
    const ids = this.#victims(who);
    await Promise.all(ids.map((id) => this.assembly.supervisor.pause(id)));
    for (const nodeId of ids)
      this.assembly.emit({ kind: 'node-paused', nodeId, at: systemClock.nowMs() });
    return ids;
  }

  resume(who: Selector): NodeId[] {
    const ids = this.#resolve(who);
    for (const nodeId of ids) {
      this.assembly.supervisor.resume(nodeId);
      this.assembly.emit({ kind: 'node-resumed', nodeId, at: systemClock.nowMs() });
    }
    return ids;
  }

  /** Cuts links between nodes; clients still reach every node. */
  partition(shape: PartitionShape, options?: PartitionOptions): Fault {
    this.assembly.assertOpen();
    return this.assembly.networkFaults.partition(shape, options);
  }

  /** Cuts these nodes off from all others, each by itself. `client.id` cuts a client off. */
  isolate(who: Selector, options?: PartitionOptions): Fault {
    this.assembly.assertOpen();
    return this.assembly.networkFaults.partition(
      { kind: 'isolate', nodes: who },
      options,
      'isolate',
    );
  }

  /** Makes links slow, lossy, …; see `LinkOptions`. */
  link(options: LinkOptions): Fault {
    this.assembly.assertOpen();
    return this.assembly.networkFaults.link(options);
  }

  /** Installs one rule of the network. */
  rule(rule: Rule): Fault {
    this.assembly.assertOpen();
    return this.assembly.networkFaults.rule(rule);
  }

  /**
   * Shows the cluster in slow motion, until the result is disposed: each message between two nodes
   * takes `hopMs`, from 0 to 60,000. All clocks of the cluster run slower, too, also those of its
   * clients. So the leader stays, and time limits and leases last longer. Another call replaces
   * this one. `heal` does not end it.
   */
  slowMotion(options: SlowMotionOptions): Disposable {
    this.assembly.assertOpen();
    const { hopMs } = checkOptions(slowMotionOptions, options);
    const { networkFaults } = this.assembly;
    networkFaults.hopMs = hopMs;
    const end = (): void => {
      if (this.#slowMotion === handle && !this.assembly.closing.aborted) networkFaults.hopMs = 0;
    };
    const handle = { [Symbol.dispose]: end };
    this.#slowMotion = handle;
    return handle;
  }

  /** How long a message needs in slow motion. 0: the cluster runs in real time. */
  get hopMs(): number {
    return this.assembly.networkFaults.hopMs;
  }

  /**
   * Calls `viewer` with each message between two nodes whose link has a fault or is in slow motion,
   * until disposed. `record` must be read before `viewer` returns. Other messages go from thread to
   * thread, and nobody sees them.
   */
  onMessage(viewer: (message: SeenMessage) => void): Disposable {
    this.assembly.assertOpen();
    checkOption(callback, 'viewer', viewer);
    return this.assembly.networkFaults.onMessage(viewer);
  }

  /** The messages between nodes that are held back now, oldest first. */
  held(): HeldMessage[] {
    return this.assembly.networkFaults.held();
  }

  /**
   * Hands a message that was written by hand to a node, past every rule and partition. It may break
   * guarantees that hold between honest nodes. Returns false, and does nothing, for a type that
   * nodes do not know and for a node that is down. Throws `RAFT_INVALID_OPTION` for invalid fields,
   * `RAFT_UNKNOWN_NODE`, and `RAFT_OVERLOADED` when the node's mailbox is full.
   */
  inject(message: InjectedMessage): boolean {
    this.assembly.assertOpen();
    return this.assembly.networkFaults.inject(message);
  }

  /** Heals every network fault. Held messages are delivered, unless `options` say otherwise. */
  heal(options?: ReleaseOptions): void {
    this.assembly.assertOpen();
    this.assembly.networkFaults.heal(options);
  }

  /**
   * Makes the disks of these nodes fail: `EIO`, a full disk, flipped bits, misdirected writes,
   * stalls. `{}` repairs them. A fault lasts until the node starts again. Resolves to the nodes.
   *
   * Rejects with `RAFT_INVALID_OPTION` if the cluster keeps its data in memory and for invalid
   * faults, and with `RAFT_NODE_DOWN` for a node that is down.
   */
  async disk(who: Selector, faults: DiskFaults): Promise<NodeId[]> {
    const { seed = this.options.seed, ...checked } = checkFaults(faults);
    const ids = this.#victims(who);
    for (const [at, nodeId] of ids.entries()) {
      // With the same seed, all disks would fail at the same moment.
      const own = { ...checked, seed: seed + at };
      if (await this.assembly.failDisk(nodeId, own)) continue;
      throw new RaftError('RAFT_INVALID_OPTION', `${nodeId} has no disk; expected a dataDir`, {
        details: { option: 'dataDir', nodeId },
      });
    }
    return ids;
  }

  // ── events ──

  on<K extends ClusterEvent['kind']>(
    kind: K,
    listener: Listener<EventOf<ClusterEvent, K>>,
  ): Disposable {
    return this.assembly.events.on(kind, listener);
  }

  onAny(listener: Listener<ClusterEvent>): Disposable {
    return this.assembly.events.onAny(listener);
  }

  once<K extends ClusterEvent['kind']>(
    kind: K,
    options?: OnceOptions<EventOf<ClusterEvent, K>>,
  ): Promise<EventOf<ClusterEvent, K>> {
    return this.assembly.events.once(kind, options);
  }

  // ── the end ──

  /** Idempotent. Pending calls reject with `RAFT_STOPPED`. */
  async close(): Promise<void> {
    await this.assembly.close(this.#client);
    openClusters().forget();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #victims(who: Selector): NodeId[] {
    this.assembly.assertOpen();
    return this.assembly.networkFaults.victims(who);
  }

  #resolve(who: Selector): NodeId[] {
    this.assembly.assertOpen();
    return this.assembly.networkFaults.resolve(who);
  }
}
