/**
 * The members of a cluster: its nodes, with everything that outlives their threads, and its
 * clients.
 */

import { clientName } from '../client/client-name.js';
import { unknownNode } from '../options.js';
import type { NodeId } from '../raft/index.js';
import { allocateGauges, GaugeBoard, type Gauges } from '../replica/gauges.js';
import type { Member } from '../replica/replica.js';
import { createMemory, type MemoryStorageBuffers } from '../storage/index.js';
import { reserveStoreMemory } from '../store/memory/memory.js';
import type { ResolvedOptions } from './options.js';
import { reservationOf } from './reservation.js';

/** One node: its name, its actor, and the shared memory that all its incarnations use. */
export interface RosterNode extends Member {
  /** Absent where the node keeps its data on disk. */
  memory: MemoryStorageBuffers | undefined;
  readonly gaugeMemory: SharedArrayBuffer;
  /** The keys of its store. Every thread may read them. */
  storeMemory: SharedArrayBuffer;
  /** The newest gauges that could be read. */
  gauges(): Gauges;
}

/** The names of actors: nodes have their own names, clients have `c` and a number. */
export class Roster {
  readonly nodes: readonly RosterNode[];
  /** Where each node tells the others that it is short of room. */
  readonly shortages: SharedArrayBuffer;
  readonly #byId: ReadonlyMap<NodeId, RosterNode>;
  readonly #byActor: ReadonlyMap<number, RosterNode>;
  readonly #clients = new Map<number, string>();

  constructor(options: ResolvedOptions, allocateActor: () => number) {
    const members = options.nodes.map((id) => ({ id, actor: allocateActor() }));
    this.nodes = members.map((member) => createNode(member, options));
    this.shortages = new SharedArrayBuffer(4 * members.length);
    this.#byId = new Map(this.nodes.map((node) => [node.id, node]));
    this.#byActor = new Map(this.nodes.map((node) => [node.actor, node]));
  }

  /** Throws `RAFT_UNKNOWN_NODE`. */
  node(id: NodeId): RosterNode {
    const node = this.#byId.get(id);
    if (node !== undefined) return node;
    throw unknownNode(id, this.#byId.keys());
  }

  /** Lets go of logs, snapshots and keys, once no node runs. The gauges stay. */
  release(): void {
    let usedBytes = 0;
    for (const node of this.nodes) {
      const { log, snapshots = [] } = node.memory ?? {};
      const memories = [node.storeMemory, log, ...snapshots];
      for (const memory of memories) usedBytes += memory?.byteLength ?? 0;
      node.memory = undefined;
      node.storeMemory = new SharedArrayBuffer(0);
    }
    if (usedBytes >= collectFromBytes) promptCollection();
  }

  addClient(actor: number): string {
    const name = clientName(actor, this.nodes);
    this.#clients.set(actor, name);
    return name;
  }

  removeClient(actor: number): string | undefined {
    const name = this.#clients.get(actor);
    this.#clients.delete(actor);
    return name;
  }

  /** The name of an actor, for the network's rules. */
  endOf(actor: number): string {
    return this.#byActor.get(actor)?.id ?? this.#clients.get(actor) ?? `actor ${actor}`;
  }

  /** Every name and its actor. */
  ends(): ReadonlyMap<string, number> {
    const ends = new Map<string, number>(this.nodes.map(({ id, actor }) => [id, actor]));
    for (const [actor, name] of this.#clients) ends.set(name, actor);
    return ends;
  }

  isNode(actor: number): boolean {
    return this.#byActor.has(actor);
  }
}

/** Less than this may wait until the program needs a garbage collection anyway. */
const collectFromBytes = 2 ** 26;

/**
 * V8 does not count shared memory, so it would leave it to a program that allocates little. It does
 * count this buffer, which takes no real memory while nobody touches it.
 */
function promptCollection(): void {
  try {
    for (let count = 0; count < 3; count += 1) Buffer.allocUnsafeSlow(collectFromBytes);
  } catch {
    // The process is short of address space. Then V8 has just collected what it could.
  }
}

function createNode(member: Member, options: ResolvedOptions): RosterNode {
  const { logBytesMax, entryBytesMax, nodes, dataDir } = options;
  const { memoryBytes, snapshotBytes: snapshotBytesMax } = reservationOf(options);
  const gaugeMemory = allocateGauges();
  const board = new GaugeBoard(gaugeMemory, nodes);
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
