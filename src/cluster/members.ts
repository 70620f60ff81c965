/**
 * The registry of a running cluster's nodes and clients, kept on the thread that created the
 * cluster.
 *
 * For each node it allocates the shared memory that survives restarts of the node's thread: the
 * keys and values, the gauges (status counters), and the log and snapshots if there is no
 * `dataDir`. Each node also has an actor id, which addresses its mailbox, and a slot, which is its
 * index in per-node shared arrays. Slots of removed nodes are reused.
 *
 * `ClusterMembers` is the only writer of the member table (`base/memory/member-table.ts`), the copy
 * of the membership in shared memory that all threads read. It also maps client names to actor ids,
 * so that faults can refer to clients by name.
 */

import { RaftError } from '../base/errors.ts';
import { collector } from '../base/memory/collection.ts';
import {
  createMemberTable,
  type MemberRow,
  type MemberTable,
  publishMembership,
} from '../base/memory/member-table.ts';
import { allocateSize } from '../base/memory/size-board.ts';
import { describe, optionError, unknownNode } from '../base/options/options.ts';
import { clientName, isGeneratedName } from '../client/client-name.ts';
import { allocateFailures } from '../client/routing/failure-board.ts';
import type { NodeId } from '../raft/index.ts';
import { allocateGauges, GaugeBoard, type Gauges } from '../replica/gauges.ts';
import { reserveStoreMemory } from '../state-machine/memory/memory.ts';
import { slotsMax } from '../state-machine/memory/published.ts';
import { createMemory, type MemoryStorageBuffers } from '../storage/index.ts';
import { reservationOf } from './address-space.ts';
import { isRoleOrGroup, MemberList, type ReportedMembership } from './membership/member-list.ts';
import type { MembershipRecord } from './membership/membership-record.ts';
import type { ResolvedOptions } from './options.ts';
import { StoreMemories } from './store-memories.ts';

/** A node's name and actor id, and the shared memory that it keeps across restarts. */
export interface MemberNode extends MemberRow {
  /** The buffers for the node's log and snapshots, or `undefined` if it keeps them on disk. */
  memory: MemoryStorageBuffers | undefined;
  readonly gaugeMemory: SharedArrayBuffer;
  readonly board: Pick<GaugeBoard, 'isDiverged'>;
  /** The node's keys and values. Any thread may read them. */
  storeMemory: SharedArrayBuffer;
  /** Reads the node's gauges. Returns the previous values if no consistent read is possible. */
  gauges(): Gauges;
}

/** The part of the supervisor that assigns an actor id to a new node. */
interface ActorSource {
  allocateActor(): number;
  /** Returns how often this actor id has been started, including by its earlier holders. */
  incarnationsOf(actor: number): number;
}

/**
 * Tracks the nodes and clients of a cluster by name. A client that does not specify an id is named
 * `c` followed by a number.
 */
export class ClusterMembers {
  readonly table: MemberTable;
  /** The keys and values of the node in each slot, for readers in all threads. */
  readonly stores: StoreMemories;
  /** One 32-bit word per slot, in which a node signals to the others that it is short of space. */
  readonly shortages: SharedArrayBuffer = new SharedArrayBuffer(4 * slotsMax);
  /**
   * The shared memory of the `FailureBoard`: one row per slot, set if that node is down and will
   * not restart automatically.
   */
  readonly failures: SharedArrayBuffer = allocateFailures(slotsMax);
  /** The shared memory in which the leader publishes the size of the store for clients. */
  readonly storeSize: SharedArrayBuffer = allocateSize();
  /**
   * The membership. Change its nodes and configuration through this class, which keeps `table` in
   * sync.
   */
  readonly list: MemberList;
  /** Nodes that are being stopped because they were removed from the cluster. */
  readonly leaving: Set<NodeId> = new Set();
  readonly #options: ResolvedOptions;
  readonly #nodes = new Map<NodeId, MemberNode>();
  readonly #clients = new Map<number, string>();
  readonly #clientActors = new Map<string, number>();

  /**
   * `membershipRecord` is the membership stored by an earlier run. Without it, all nodes are
   * initial members.
   */
  constructor(
    options: ResolvedOptions,
    allocateActor: () => number,
    membershipRecord?: MembershipRecord,
  ) {
    this.#options = options;
    this.table = createMemberTable(options.nodes.map((id) => ({ id, actor: allocateActor() })));
    for (const row of this.table.all) this.#nodes.set(row.id, createNode(row, this.table, options));
    this.stores = new StoreMemories(this.nodes.map(({ storeMemory }) => storeMemory));
    const isClient = (name: string): boolean =>
      this.#clientActors.has(name) || isGeneratedName(name);
    this.list = new MemberList({ nodes: options.nodes, membershipRecord, isClient });
    if (membershipRecord !== undefined) this.#publish();
  }

  /** All voters and learners, oldest first. */
  get nodes(): readonly MemberNode[] {
    return [...this.#nodes.values()];
  }

  /** Looks up a node. Throws `RAFT_UNKNOWN_NODE`. */
  node(id: NodeId): MemberNode {
    const node = this.#nodes.get(id);
    if (node !== undefined) return node;
    throw unknownNode(id, this.table.ids);
  }

  /**
   * Registers a node that a membership change is adding, and allocates its memory, its actor id and
   * the lowest free slot.
   */
  add(id: NodeId, actors: ActorSource): MemberNode {
    let slot = 0;
    while (this.table.atSlot(slot) !== undefined) slot += 1;
    // Allocate the memory first, because that can fail if the process lacks address space. The
    // actor id -1 is a placeholder until then.
    const draft = createNode({ id, slot, actor: -1 }, this.table, this.#options);
    const actor = actors.allocateActor();
    const node = { ...draft, actor, incarnationsBefore: actors.incarnationsOf(actor) };
    this.#nodes.set(id, node);
    this.list.add(id);
    this.stores.occupy(slot, node.storeMemory);
    this.#publish();
    return node;
  }

  /**
   * Clears the space shortage that a node has reported. Call this whenever the node's thread exits.
   */
  clearShortage({ slot }: MemberRow): void {
    Atomics.store(new Int32Array(this.shortages), slot, 0);
  }

  /** Unregisters a node and releases its memory. Its thread must have exited. */
  remove(id: NodeId, options: { readonly mayHaveVoted: boolean }): void {
    const node = this.node(id);
    for (const names of [this.#nodes, this.leaving]) names.delete(id);
    this.list.remove(id, options);
    this.#publish();
    this.stores.vacate(node.slot);
    collector.collectWhenIdle(releaseMemoryOf(node));
  }

  /**
   * Records and publishes the configuration that a leader reported. Returns true if it has changed.
   * Outdated reports are ignored.
   */
  recordConfiguration(reported: ReportedMembership): boolean {
    if (!this.list.recordConfiguration(reported)) return false;
    this.#publish();
    return true;
  }

  #publish(): void {
    const members = this.nodes.map(({ id, actor, slot, incarnationsBefore }) => {
      return { id, actor, slot, ...(incarnationsBefore && { incarnationsBefore }) };
    });
    publishMembership(this.table.memory, { members, configuration: this.list.configuration });
  }

  /**
   * Releases the memory of all logs, snapshots and keys. Call this once no node is running. The
   * gauges remain readable.
   */
  release(): void {
    let usedBytes = 0;
    for (const node of this.#nodes.values()) usedBytes += releaseMemoryOf(node);
    this.stores.release();
    collector.collectNow(usedBytes);
  }

  /** The actor id of each open client, by name. */
  get clients(): ReadonlyMap<string, number> {
    return this.#clientActors;
  }

  /** Throws `RAFT_INVALID_OPTION` if a client name is taken or would be ambiguous in a fault. */
  checkClientName(name: string): void {
    const invalidName = (why: string): RaftError =>
      optionError(
        'id',
        `Cannot use ${describe(name)} as a client id, because ${why}. Choose a different id.`,
      );
    if (this.table.withId(name) !== undefined) throw invalidName('a node has that name');
    if (isRoleOrGroup(name)) throw invalidName('it is reserved for selecting nodes or clients');
    if (isGeneratedName(name)) throw invalidName('that form is reserved for generated ids');
    if (!this.#clientActors.has(name)) return;
    const message =
      `The client id ${describe(name)} is already in use. Close that client, or choose a ` +
      'different id.';
    throw new RaftError('RAFT_INVALID_OPTION', message, {
      details: { outcome: 'rejected', option: 'id', isTaken: true },
    });
  }

  addClient(actor: number, name: string = clientName(actor, this.table)): string {
    this.#clients.set(actor, name);
    this.#clientActors.set(name, actor);
    return name;
  }

  removeClient(actor: number): string | undefined {
    const name = this.#clients.get(actor);
    this.#clients.delete(actor);
    if (name !== undefined) this.#clientActors.delete(name);
    return name;
  }

  /** Returns the name of an actor, as network fault rules use it for one end of a link. */
  endOf(actor: number): string {
    return this.table.withActor(actor)?.id ?? this.#clients.get(actor) ?? `actor ${actor}`;
  }

  /** Returns the actor id of every node and client, by name. */
  ends(): ReadonlyMap<string, number> {
    const ends = new Map<string, number>(this.nodes.map(({ id, actor }) => [id, actor]));
    for (const [actor, name] of this.#clients) ends.set(name, actor);
    return ends;
  }

  isNode(actor: number): boolean {
    return this.table.withActor(actor) !== undefined;
  }
}

/** Drops the references to a node's shared memory, and returns how many bytes it was using. */
function releaseMemoryOf(node: MemberNode): number {
  const { log, snapshots = [] } = node.memory ?? {};
  const memories = [node.storeMemory, log, ...snapshots];
  node.memory = undefined;
  node.storeMemory = new SharedArrayBuffer(0);
  return memories.reduce((sum, memory) => sum + (memory?.byteLength ?? 0), 0);
}

function createNode(member: MemberRow, table: MemberTable, options: ResolvedOptions): MemberNode {
  const { logBytesMax, entryBytesMax, dataDir } = options;
  const { memoryBytes, snapshotBytes: snapshotBytesMax } = reservationOf(options);
  const gaugeMemory = allocateGauges();
  const board = new GaugeBoard(gaugeMemory, table);
  let last = board.read() as Gauges;
  return {
    ...member,
    memory: dataDir ? undefined : createMemory({ logBytesMax, entryBytesMax, snapshotBytesMax }),
    gaugeMemory,
    board,
    storeMemory: reserveStoreMemory(memoryBytes),
    gauges: () => {
      last = board.read() ?? last;
      return last;
    },
  };
}
