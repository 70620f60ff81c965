/**
 * The members of a cluster: its nodes, with everything that outlives their threads, and its
 * clients. This is the owner of the table of members, which all threads read (`member-table.ts`).
 */

import { clientName, isGeneratedName } from '../client/client-name.js';
import { allocateFailures } from '../client/routing/failure-board.js';
import { RaftError } from '../errors.js';
import { promptCollection } from '../lazy-memory.js';
import { createMemberTable, type MemberRow, type MemberTable } from '../member-table.js';
import { isRole } from '../network/selector.js';
import { describe, invalidValue, unknownNode } from '../options.js';
import type { NodeId } from '../raft/index.js';
import { allocateGauges, GaugeBoard, type Gauges } from '../replica/gauges.js';
import { createMemory, type MemoryStorageBuffers } from '../storage/index.js';
import { reserveStoreMemory } from '../store/memory/memory.js';
import { slotsMax } from '../store/memory/published.js';
import type { ResolvedOptions } from './options.js';
import { reservationOf } from './reservation.js';
import { StoreMemories } from './store-memories.js';

/** One node: its name, its actor, and the shared memory that all its incarnations use. */
export interface MemberNode extends MemberRow {
  /** Absent where the node keeps its data on disk. */
  memory: MemoryStorageBuffers | undefined;
  readonly gaugeMemory: SharedArrayBuffer;
  /** The keys of its store. Every thread may read them. */
  storeMemory: SharedArrayBuffer;
  /** The newest gauges that could be read. */
  gauges(): Gauges;
}

/** What `between` calls many ends at once. */
const groups: readonly string[] = ['nodes', 'clients', 'everyone'];

/** The names of actors: nodes have their own names, clients have theirs, or `c` and a number. */
export class ClusterMembers {
  readonly table: MemberTable;
  /** The memory of the store of each slot, for readers in all threads. */
  readonly stores: StoreMemories;
  /** Where each node tells the others that it is short of space: a word for each slot. */
  readonly shortages: SharedArrayBuffer = new SharedArrayBuffer(4 * slotsMax);
  /** Which nodes are down for good, as `FailureBoard` reads it: a row for each slot. */
  readonly failures: SharedArrayBuffer = allocateFailures(slotsMax);
  readonly #bySlot: readonly MemberNode[];
  readonly #clients = new Map<number, string>();
  readonly #clientActors = new Map<string, number>();

  constructor(options: ResolvedOptions, allocateActor: () => number) {
    this.table = createMemberTable(options.nodes.map((id) => ({ id, actor: allocateActor() })));
    this.#bySlot = this.table.all.map((member) => createNode(member, this.table, options));
    this.stores = new StoreMemories(this.#bySlot.map(({ storeMemory }) => storeMemory));
  }

  /** Voters and learners, in the order of the table. */
  get nodes(): readonly MemberNode[] {
    return this.table.all.map(({ id }) => this.node(id));
  }

  /** The memory of the store of each slot, for `StoreReader`. */
  get storeMemories(): readonly SharedArrayBuffer[] {
    return this.stores.memories;
  }

  /** Throws `RAFT_UNKNOWN_NODE`. */
  node(id: NodeId): MemberNode {
    const node = this.#bySlot[this.table.slotOf(id)];
    if (node !== undefined) return node;
    throw unknownNode(id, this.table.ids);
  }

  /** Lets go of logs, snapshots and keys, once no node runs. The gauges stay. */
  release(): void {
    let usedBytes = 0;
    for (const node of this.#bySlot) {
      const { log, snapshots = [] } = node.memory ?? {};
      const memories = [node.storeMemory, log, ...snapshots];
      for (const memory of memories) usedBytes += memory?.byteLength ?? 0;
      node.memory = undefined;
      node.storeMemory = new SharedArrayBuffer(0);
    }
    this.stores.release();
    promptCollection(usedBytes);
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
    if (isRole(name) || groups.includes(name)) throw refuse('that of a role or a group');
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
    storeMemory: reserveStoreMemory(memoryBytes),
    gauges: () => {
      last = board.read() ?? last;
      return last;
    },
  };
}
