/**
 * The members of a cluster: its nodes, with everything that outlives their threads, and its
 * clients. This is the owner of the table of members, which all threads read (`memory/member-table.ts`).
 */

import { clientName, isGeneratedName } from '../client/client-name.js';
import { allocateFailures } from '../client/routing/failure-board.js';
import { RaftError } from '../errors.js';
import { collector } from '../memory/collection.js';
import {
  createMemberTable,
  type MemberRow,
  type MemberTable,
  publishMembership,
} from '../memory/member-table.js';
import { isRole } from '../network/selector.js';
import { describe, invalidValue, unknownNode } from '../options/options.js';
import { isVoter } from '../raft/configuration.js';
import type { NodeId, RaftMembership } from '../raft/index.js';
import { allocateGauges, GaugeBoard, type Gauges } from '../replica/gauges.js';
import { createMemory, type MemoryStorageBuffers } from '../storage/index.js';
import { reserveStoreMemory } from '../store/memory/memory.js';
import { slotsMax } from '../store/memory/published.js';
import type { Roster } from './membership/roster.js';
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

/** A configuration, with the term of the leader that counts with it. */
export interface ReportedMembership extends RaftMembership {
  readonly term: number;
}

/** What a new node needs of the supervisor. */
interface ActorSource {
  allocateActor(): number;
  incarnationsOf(actor: number): number;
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
  /** See `Roster`. */
  readonly founders: readonly NodeId[];
  readonly tentative: Set<NodeId>;
  isSettled: boolean;
  /** Nodes whose threads are being ended, because they are no members any longer. */
  readonly leaving: Set<NodeId> = new Set();
  readonly #options: ResolvedOptions;
  readonly #nodes = new Map<NodeId, MemberNode>();
  readonly #former: Set<NodeId>;
  readonly #clients = new Map<number, string>();
  readonly #clientActors = new Map<string, number>();
  /** The newest configuration that a leader has reported. */
  #reported: ReportedMembership;
  /** The voters after the last change that is known to be complete. */
  #voters: readonly NodeId[];

  /** `roster` is what an earlier run has left. Without it, all nodes are founders. */
  constructor(options: ResolvedOptions, allocateActor: () => number, roster?: Roster) {
    this.#options = options;
    this.table = createMemberTable(options.nodes.map((id) => ({ id, actor: allocateActor() })));
    for (const row of this.table.all) this.#nodes.set(row.id, createNode(row, this.table, options));
    this.stores = new StoreMemories(this.nodes.map(({ storeMemory }) => storeMemory));
    this.founders = roster?.founders ?? options.nodes;
    this.tentative = new Set(roster?.tentative);
    this.#former = new Set(roster?.former);
    this.isSettled = roster?.isSettled ?? true;
    const { configuration } = roster ?? this.table;
    this.#reported = { term: 0, index: 0, configuration };
    this.#voters = configuration.outgoing ?? configuration.voters;
    if (roster !== undefined) this.#publish();
  }

  /** Voters and learners, the oldest first. */
  get nodes(): readonly MemberNode[] {
    return [...this.#nodes.values()];
  }

  get roster(): Roster {
    const { founders, isSettled, table } = this;
    const names = { nodes: table.ids, tentative: [...this.tentative], former: [...this.#former] };
    return { founders, ...names, configuration: table.configuration, isSettled };
  }

  /** Throws `RAFT_UNKNOWN_NODE`. */
  node(id: NodeId): MemberNode {
    const node = this.#nodes.get(id);
    if (node !== undefined) return node;
    throw unknownNode(id, this.table.ids);
  }

  /** `n` and a number above those of all nodes that are or were there, and of `others`. */
  nextName(others: readonly NodeId[] = []): NodeId {
    let last = 0;
    for (const id of [...this.#former, ...this.#nodes.keys(), ...others]) {
      last = Math.max(last, Number(/^n(\d{1,9})$/.exec(id)?.[1] ?? 0));
    }
    for (let number = last + 1; ; number += 1) {
      const id = `n${number}`;
      if (!others.includes(id) && this.#objectionTo(id) === undefined) return id;
    }
  }

  /** Throws `RAFT_INVALID_OPTION` unless a new node may have this name. */
  checkNodeName(id: NodeId): void {
    const objection = this.#objectionTo(id);
    if (objection !== undefined) throw invalidValue('name', id, `a name that is not ${objection}`);
  }

  #objectionTo(id: NodeId): string | undefined {
    if (this.#nodes.has(id)) return 'that of a node';
    if (this.#former.has(id)) return 'that of a removed node, whose old votes must not count again';
    if (isRole(id) || groups.includes(id)) return 'that of a role or a group';
    return this.#clientActors.has(id) || isGeneratedName(id) ? 'that of a client' : undefined;
  }

  /** Gives a tentative node the lowest free slot, its memory and its actor. */
  add(id: NodeId, actors: ActorSource): MemberNode {
    this.checkNodeName(id);
    let slot = 0;
    while (this.table.atSlot(slot) !== undefined) slot += 1;
    // The memory comes first, because the process may lack the address space for it.
    const unborn = createNode({ id, slot, actor: -1 }, this.table, this.#options);
    const actor = actors.allocateActor();
    const node = { ...unborn, actor, incarnationsBefore: actors.incarnationsOf(actor) };
    this.#nodes.set(id, node);
    this.tentative.add(id);
    this.stores.occupy(slot, node.storeMemory);
    this.#publish();
    return node;
  }

  /** Call it when the thread of the node has ended. */
  remove(id: NodeId, { mayHaveVoted }: { readonly mayHaveVoted: boolean }): void {
    const node = this.node(id);
    for (const names of [this.#nodes, this.tentative, this.leaving]) names.delete(id);
    if (mayHaveVoted) this.#former.add(id);
    Atomics.store(new Int32Array(this.shortages), node.slot, 0);
    this.#publish();
    this.stores.vacate(node.slot);
    collector.atRest(releaseMemoryOf(node));
  }

  /** True if the table shows another configuration now. An older report is ignored. */
  noteConfiguration({ term, index, configuration }: ReportedMembership): boolean {
    const known = this.#reported;
    if (term < known.term || (term === known.term && index <= known.index)) return false;
    this.#reported = { term, index, configuration };
    if (JSON.stringify(configuration) === JSON.stringify(known.configuration)) return false;
    this.#publish();
    return true;
  }

  /** These voters are committed. Returns those of them that are new. */
  notePromotions(voters: readonly NodeId[]): NodeId[] {
    const promoted = voters.filter((id) => !this.#voters.includes(id));
    this.#voters = voters;
    for (const id of voters) this.tentative.delete(id);
    return promoted;
  }

  /** A new node is shown as a learner before the leader knows it, and none that has ended is. */
  #publish(): void {
    const { configuration } = this.#reported;
    const members = this.nodes.map(({ id, actor, slot, incarnationsBefore }) => {
      return { id, actor, slot, ...(incarnationsBefore && { incarnationsBefore }) };
    });
    const learners = [...this.#nodes.keys()].filter((id) => {
      const isNew = this.tentative.has(id) && !isVoter(configuration, id);
      return isNew || configuration.learners.includes(id);
    });
    publishMembership(this.table.memory, {
      members,
      configuration: { ...configuration, learners },
    });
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
