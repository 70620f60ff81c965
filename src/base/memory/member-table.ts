/**
 * The table of members: which nodes belong to a cluster, and which of them vote. It is in shared
 * memory, so nodes and clients in all threads ask the same table, and nobody keeps a list. Its
 * owner is `cluster/members.ts`.
 *
 *     0         4          8          12
 *     | version | length 0 | length 1 | text 0 … | text 1 … |
 *
 * The table is JSON, in the text whose number is the last bit of the version. The owner writes the
 * other text and then raises the version. So a reader never waits, even for a writer that has died.
 *
 * The table tells whom to talk to. It may lag behind the log, so no decision about safety may
 * depend on it: a node counts the configuration of its core, and a reader that of the leader.
 */

import type { ActorId } from '../../actor/space.js';
import type { Configuration, NodeId } from '../../raft/index.js';
import { RaftError } from '../errors.js';
import { advanceSequence, isSequenceKept } from './fences.js';

/** A node, and the actor that plays it. */
export interface Member {
  readonly id: NodeId;
  readonly actor: ActorId;
}

export interface MemberRow extends Member {
  /** From 0: the node's row in other shared memory. A later node may get it after a removal. */
  readonly slot: number;
  /** How many incarnations the actor had before it became this node. Default 0. */
  readonly incarnationsBefore?: number;
}

/** One version of the table. */
export interface Membership {
  readonly members: readonly MemberRow[];
  readonly configuration: Configuration;
}

/** A `Configuration` that names its nodes by their slots. */
export interface SlotConfiguration {
  readonly voters: readonly number[];
  readonly outgoing?: readonly number[];
  readonly learners?: readonly number[];
}

const versionWord = 0;
const lengthsWord = 1;
const headerBytes = 12;
/** Room for 16 new nodes with the longest names, each in its row and in both lists of voters. */
const spareBytes = 2 ** 14;

/** A new table in which all of these nodes vote. Their slots are their positions. */
export function createMemberTable(
  nodes: readonly Member[],
  availableBytes: number = spareBytes,
): MemberTable {
  const membership = {
    members: nodes.map(({ id, actor }, slot) => ({ id, actor, slot })),
    configuration: { voters: nodes.map(({ id }) => id), learners: [] },
  };
  // A joint configuration names the first nodes once more.
  const textBytes = 2 * Buffer.byteLength(JSON.stringify(membership)) + availableBytes;
  const memory = new SharedArrayBuffer(headerBytes + 2 * textBytes);
  publishMembership(memory, membership);
  return new MemberTable(memory);
}

/** How often a node was started, given the incarnation of its actor. 0 stays 0. */
export function startsOf({ incarnationsBefore = 0 }: MemberRow, incarnation: number): number {
  return Math.max(0, incarnation - incarnationsBefore);
}

/** Writes the next version. Only the owner of the table may call this. */
export function publishMembership(memory: SharedArrayBuffer, membership: Membership): void {
  const words = headerOf(memory);
  const version = Atomics.load(words, versionWord) + 1;
  const text = Buffer.from(JSON.stringify(membership));
  const target = textOf(memory, version);
  if (text.length > target.length) {
    const sizes = `${text.length} bytes, and its table has ${target.length}`;
    throw new RaftError('RAFT_OVERLOADED', `the list of members needs ${sizes}; use shorter names`);
  }
  text.copy(target);
  words[lengthsWord + (version & 1)] = text.length;
  advanceSequence(words, versionWord);
}

/** One version, ready for look-ups. */
interface Copy extends Membership {
  readonly version: number;
  readonly ids: readonly NodeId[];
  readonly actors: readonly ActorId[];
  readonly bySlot: readonly (MemberRow | undefined)[];
  readonly byId: ReadonlyMap<NodeId, MemberRow>;
  readonly byActor: ReadonlyMap<ActorId, MemberRow>;
}

/** The view of one thread. Every answer is from the newest version. A look-up allocates nothing. */
export class MemberTable {
  /** Another thread makes its own view of this. */
  readonly memory: SharedArrayBuffer;
  readonly #words: Int32Array;
  #copy: Copy;

  constructor(memory: SharedArrayBuffer) {
    this.memory = memory;
    this.#words = headerOf(memory);
    this.#copy = copyOf(memory);
  }

  /** From 1. It grows with every change. */
  get version(): number {
    return this.#newest.version;
  }

  /** Voters and learners. */
  get all(): readonly MemberRow[] {
    return this.#newest.members;
  }

  get ids(): readonly NodeId[] {
    return this.#newest.ids;
  }

  get actors(): readonly ActorId[] {
    return this.#newest.actors;
  }

  /** Who votes. `raft/quorum.ts` counts in it. */
  get configuration(): Configuration {
    return this.#newest.configuration;
  }

  /** The highest slot plus 1. Lower slots may be free. */
  get slotCount(): number {
    return this.#newest.bySlot.length;
  }

  atSlot(slot: number): MemberRow | undefined {
    return slot < 0 ? undefined : this.#newest.bySlot[slot];
  }

  withId(id: NodeId): MemberRow | undefined {
    return this.#newest.byId.get(id);
  }

  /** `undefined`: the actor is no node, so it is a client. */
  withActor(actor: ActorId): MemberRow | undefined {
    return this.#newest.byActor.get(actor);
  }

  /** -1 for a node that is no member. */
  slotOf(id: NodeId): number {
    return this.withId(id)?.slot ?? -1;
  }

  bySlots({ voters, outgoing = [], learners }: Configuration): SlotConfiguration {
    const slotsOf = (ids: readonly NodeId[]): number[] => ids.map((id) => this.slotOf(id));
    return { voters: slotsOf(voters), outgoing: slotsOf(outgoing), learners: slotsOf(learners) };
  }

  get #newest(): Copy {
    // A plain read is enough: whoever hears of a new member has read a ring with atomics since.
    if (this.#words[versionWord] !== this.#copy.version) this.#copy = copyOf(this.memory);
    return this.#copy;
  }
}

function copyOf(memory: SharedArrayBuffer): Copy {
  const words = headerOf(memory);
  for (;;) {
    const version = Atomics.load(words, versionWord);
    const text = textOf(memory, version).toString('utf8', 0, words[lengthsWord + (version & 1)]);
    if (isSequenceKept(words, versionWord, version)) return indexed(version, JSON.parse(text));
  }
}

function indexed(version: number, { members, configuration }: Membership): Copy {
  const bySlot: (MemberRow | undefined)[] = [];
  for (const member of members) bySlot[member.slot] = member;
  return {
    version,
    members,
    configuration,
    ids: members.map(({ id }) => id),
    actors: members.map(({ actor }) => actor),
    bySlot,
    byId: new Map(members.map((member) => [member.id, member])),
    byActor: new Map(members.map((member) => [member.actor, member])),
  };
}

function headerOf(memory: SharedArrayBuffer): Int32Array {
  return new Int32Array(memory, 0, headerBytes / 4);
}

function textOf(memory: SharedArrayBuffer, version: number): Buffer {
  const textBytes = (memory.byteLength - headerBytes) / 2;
  return Buffer.from(memory, headerBytes + (version & 1) * textBytes, textBytes);
}
