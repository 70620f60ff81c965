/**
 * The members of a cluster: its nodes, with everything that outlives their threads, and its
 * clients. This is the owner of the table of members, which all threads read (`base/memory/member-table.ts`).
 */

import { RaftError } from '../base/errors.js';
import { collector } from '../base/memory/collection.js';
import {
  createMemberTable,
  type MemberRow,
  type MemberTable,
  publishMembership,
} from '../base/memory/member-table.js';
import { allocateSize } from '../base/memory/size-board.js';
import { describe, invalidValue, unknownNode } from '../base/options/options.js';
import { clientName, isGeneratedName } from '../client/client-name.js';
import { allocateFailures } from '../client/routing/failure-board.js';
import type { NodeId } from '../raft/index.js';
import { allocateGauges, GaugeBoard, type Gauges } from '../replica/gauges.js';
import { reserveStoreMemory } from '../state-machine/memory/memory.js';
import { slotsMax } from '../state-machine/memory/published.js';
import { createMemory, type MemoryStorageBuffers } from '../storage/index.js';
import { isRoleOrGroup, MemberList, type ReportedMembership } from './membership/member-list.js';
import type { MembershipRecord } from './membership/membership-record.js';
import type { ResolvedOptions } from './options.js';
import { reservationOf } from './reservation.js';
import { StoreMemories } from './store-memories.js';

/** One node: its name, its actor, and the shared memory that all its incarnations use. */
export interface MemberNode extends MemberRow {
  /** Absent where the node keeps its data on disk. */
  memory: MemoryStorageBuffers | undefined;
  readonly gaugeMemory: SharedArrayBuffer;
  readonly board: Pick<GaugeBoard, 'isDiverged'>;
  /** The keys of its store. Every thread may read them. */
  storeMemory: SharedArrayBuffer;
  /** The newest gauges that could be read. */
  gauges(): Gauges;
}

/** What a new node needs of the supervisor. */
interface ActorSource {
  allocateActor(): number;
  incarnationsOf(actor: number): number;
}

/** The names of actors: nodes have their own names, clients have theirs, or `c` and a number. */
export class ClusterMembers {
  readonly table: MemberTable;
  /** The memory of the store of each slot, for readers in all threads. */
  readonly stores: StoreMemories;
  /** Where each node tells the others that it is short of space: a word for each slot. */
  readonly shortages: SharedArrayBuffer = new SharedArrayBuffer(4 * slotsMax);
  /** Which nodes are down for good, as `FailureBoard` reads it: a row for each slot. */
  readonly failures: SharedArrayBuffer = allocateFailures(slotsMax);
  /** The memory of the `SizeBoard`. */
  readonly storeSize: SharedArrayBuffer = allocateSize();
  /** Change it through this class, so that the table follows. */
  readonly list: MemberList;
  /** Nodes whose threads are being ended, because they are no members any longer. */
  readonly leaving: Set<NodeId> = new Set();
  readonly #options: ResolvedOptions;
  readonly #nodes = new Map<NodeId, MemberNode>();
  readonly #clients = new Map<number, string>();
  readonly #clientActors = new Map<string, number>();

  /** `membershipRecord` is what an earlier run has left. Without it, all nodes are founders. */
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

  /** Voters and learners, the oldest first. */
  get nodes(): readonly MemberNode[] {
    return [...this.#nodes.values()];
  }

  /** Throws `RAFT_UNKNOWN_NODE`. */
  node(id: NodeId): MemberNode {
    const node = this.#nodes.get(id);
    if (node !== undefined) return node;
    throw unknownNode(id, this.table.ids);
  }

  /** Gives a tentative node the lowest free slot, its memory and its actor. */
  add(id: NodeId, actors: ActorSource): MemberNode {
    let slot = 0;
    while (this.table.atSlot(slot) !== undefined) slot += 1;
    // The memory comes first, because the process may lack the address space for it.
    const unborn = createNode({ id, slot, actor: -1 }, this.table, this.#options);
    const actor = actors.allocateActor();
    const node = { ...unborn, actor, incarnationsBefore: actors.incarnationsOf(actor) };
    this.#nodes.set(id, node);
    this.list.add(id);
    this.stores.occupy(slot, node.storeMemory);
    this.#publish();
    return node;
  }

  /** Clears the shortage that a node has reported. Call it whenever the node's thread has ended. */
  clearShortage({ slot }: MemberRow): void {
    Atomics.store(new Int32Array(this.shortages), slot, 0);
  }

  /** Call it when the thread of the node has ended. */
  remove(id: NodeId, options: { readonly mayHaveVoted: boolean }): void {
    const node = this.node(id);
    for (const names of [this.#nodes, this.leaving]) names.delete(id);
    this.list.remove(id, options);
    this.#publish();
    this.stores.vacate(node.slot);
    collector.atRest(releaseMemoryOf(node));
  }

  /** True if the table shows another configuration now. An older report is ignored. */
  noteConfiguration(reported: ReportedMembership): boolean {
    if (!this.list.noteConfiguration(reported)) return false;
    this.#publish();
    return true;
  }

  #publish(): void {
    const members = this.nodes.map(({ id, actor, slot, incarnationsBefore }) => {
      return { id, actor, slot, ...(incarnationsBefore && { incarnationsBefore }) };
    });
    publishMembership(this.table.memory, { members, configuration: this.list.configuration });
  }

  /** Lets go of logs, snapshots and keys, once no node runs. The gauges stay. */
  release(): void {
    let usedBytes = 0;
    for (const node of this.#nodes.values()) usedBytes += releaseMemoryOf(node);
    this.stores.release();
    collector.now(usedBytes);
  }

  /** The actor of each client, by its name. */
  get clients(): ReadonlyMap<string, number> {
    return this.#clientActors;
  }

  /** Throws `RAFT_INVALID_OPTION` for a name that means somebody else in a fault. */
  checkClientName(name: string): void {
    const refuse = (what: string): RaftError =>
      invalidValue('id', name, `a name that is not ${what}`);
    if (this.table.withId(name) !== undefined) throw refuse('that of a node');
    if (isRoleOrGroup(name)) throw refuse('that of a role or a group');
    if (isGeneratedName(name)) throw refuse('of the form that clients without an id get');
    if (!this.#clientActors.has(name)) return;
    const message = `id ${describe(name)} belongs to an open client; close it, or choose another`;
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

  /** The name of an actor, for the network's rules. */
  endOf(actor: number): string {
    return this.table.withActor(actor)?.id ?? this.#clients.get(actor) ?? `actor ${actor}`;
  }

  /** Every name and its actor. */
  ends(): ReadonlyMap<string, number> {
    const ends = new Map<string, number>(this.nodes.map(({ id, actor }) => [id, actor]));
    for (const [actor, name] of this.#clients) ends.set(name, actor);
    return ends;
  }

  isNode(actor: number): boolean {
    return this.table.withActor(actor) !== undefined;
  }
}

/** Returns how many bytes the node had in use. */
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
