/**
 * The cluster's member table, which lists the nodes and says which of them vote. The table lives in
 * shared memory, so nodes and clients in every thread read the same list instead of maintaining
 * their own. Its only writer (the owner) is `cluster/members.ts`.
 *
 *     0         4          8          12
 *     | version | length 0 | length 1 | text 0 … | text 1 … |
 *
 * The table is stored as JSON and double-buffered: the lowest bit of the version selects the
 * current text. The owner writes the other text and then increments the version, and a reader
 * retries if the version changed while it was copying. A reader therefore never blocks, even if the
 * writer has died.
 *
 * The table is only for routing messages. It may lag behind the Raft log, so no safety decision may
 * depend on it. To count a quorum, a node uses the configuration in its Raft core, and a client
 * that reads a node's memory directly uses the leader's configuration.
 */

import type { ActorId } from '../../actor/space.ts';
import type { Configuration, NodeId } from '../../raft/index.ts';
import { RaftError } from '../errors.ts';
import { advanceSequence, isSequenceUnchanged } from './fences.ts';

/** A Raft node and the actor (the addressable owner of a mailbox) that runs it. */
export interface Member {
  readonly id: NodeId;
  readonly actor: ActorId;
}

export interface MemberRow extends Member {
  /**
   * The node's zero-based index in other shared-memory tables. A removed node's slot may be reused.
   */
  readonly slot: number;
  /**
   * The number of incarnations (starts) that the actor had before it became this node. Default 0.
   */
  readonly incarnationsBefore?: number;
}

/** The contents of one version of the table. */
export interface Membership {
  readonly members: readonly MemberRow[];
  readonly configuration: Configuration;
}

/** A Raft `Configuration` that identifies nodes by slot instead of by id. */
export interface SlotConfiguration {
  readonly voters: readonly number[];
  readonly outgoing?: readonly number[];
  readonly learners?: readonly number[];
}

const versionWord = 0;
const lengthsWord = 1;
const headerBytes = 12;
/**
 * Spare capacity for 16 additional nodes with maximum-length names, each of which appears in its
 * own row and in both voter lists of a joint configuration.
 */
const spareBytes = 2 ** 14;

/**
 * Creates a table in which all of the given nodes are voters. Each node's slot is its index in
 * `nodes`.
 */
export function createMemberTable(
  nodes: readonly Member[],
  extraBytes: number = spareBytes,
): MemberTable {
  const membership = {
    members: nodes.map(({ id, actor }, slot) => ({ id, actor, slot })),
    configuration: { voters: nodes.map(({ id }) => id), learners: [] },
  };
  // Double the size, because a joint configuration lists the initial nodes a second time.
  const textBytes = 2 * Buffer.byteLength(JSON.stringify(membership)) + extraBytes;
  const memory = new SharedArrayBuffer(headerBytes + 2 * textBytes);
  publishMembership(memory, membership);
  return new MemberTable(memory);
}

/**
 * Returns how many times a node has been started, given its actor's incarnation number. Incarnation
 * 0 yields 0.
 */
export function startsOf({ incarnationsBefore = 0 }: MemberRow, incarnation: number): number {
  return Math.max(0, incarnation - incarnationsBefore);
}

/** Publishes a new version of the table. Only the table's owner may call this. */
export function publishMembership(memory: SharedArrayBuffer, membership: Membership): void {
  const words = headerOf(memory);
  const version = Atomics.load(words, versionWord) + 1;
  const text = Buffer.from(JSON.stringify(membership));
  const target = textOf(memory, version);
  if (text.length > target.length) {
    const message =
      `The list of cluster members needs ${text.length} bytes, but the limit is ` +
      `${target.length}. Use shorter node names.`;
    throw new RaftError('RAFT_OVERLOADED', message);
  }
  text.copy(target);
  words[lengthsWord + (version & 1)] = text.length;
  advanceSequence(words, versionWord);
}

/** A parsed version of the table, indexed for lookups. */
interface ParsedTable extends Membership {
  readonly version: number;
  readonly ids: readonly NodeId[];
  readonly actors: readonly ActorId[];
  readonly bySlot: readonly (MemberRow | undefined)[];
  readonly byId: ReadonlyMap<NodeId, MemberRow>;
  readonly byActor: ReadonlyMap<ActorId, MemberRow>;
}

/**
 * One thread's read-only view of the member table. Every lookup reflects the latest version, and
 * allocates nothing unless the version has changed.
 */
export class MemberTable {
  /** The underlying shared memory, from which another thread can create its own `MemberTable`. */
  readonly memory: SharedArrayBuffer;
  readonly #words: Int32Array;
  #copy: ParsedTable;

  constructor(memory: SharedArrayBuffer) {
    this.memory = memory;
    this.#words = headerOf(memory);
    this.#copy = copyOf(memory);
  }

  /** The version number, which starts at 1 and increases with every change. */
  get version(): number {
    return this.#newest.version;
  }

  /** All members, both voters and learners. */
  get all(): readonly MemberRow[] {
    return this.#newest.members;
  }

  get ids(): readonly NodeId[] {
    return this.#newest.ids;
  }

  get actors(): readonly ActorId[] {
    return this.#newest.actors;
  }

  /** The voters and learners, in the form that `raft/quorum.ts` uses to count majorities. */
  get configuration(): Configuration {
    return this.#newest.configuration;
  }

  /** The highest slot in use plus 1. Lower slots may be vacant. */
  get slotCount(): number {
    return this.#newest.bySlot.length;
  }

  atSlot(slot: number): MemberRow | undefined {
    return slot < 0 ? undefined : this.#newest.bySlot[slot];
  }

  withId(id: NodeId): MemberRow | undefined {
    // This and `withActor` run for every frame, so they call `#newest` only after a change.
    const isCurrent = this.#words[versionWord] === this.#copy.version;
    return (isCurrent ? this.#copy : this.#newest).byId.get(id);
  }

  /**
   * Returns the member that an actor runs, or `undefined` if the actor is a client rather than a
   * node.
   */
  withActor(actor: ActorId): MemberRow | undefined {
    const isCurrent = this.#words[versionWord] === this.#copy.version;
    return (isCurrent ? this.#copy : this.#newest).byActor.get(actor);
  }

  /** Returns a node's slot, or -1 if the node is not a member. */
  slotOf(id: NodeId): number {
    return this.withId(id)?.slot ?? -1;
  }

  bySlots({ voters, outgoing = [], learners }: Configuration): SlotConfiguration {
    const slotsOf = (ids: readonly NodeId[]): number[] => ids.map((id) => this.slotOf(id));
    return { voters: slotsOf(voters), outgoing: slotsOf(outgoing), learners: slotsOf(learners) };
  }

  get #newest(): ParsedTable {
    // A non-atomic read is sufficient: a thread learns of a new member through a message, and
    // receiving that message involved atomic reads of a ring buffer.
    if (this.#words[versionWord] !== this.#copy.version) this.#copy = copyOf(this.memory);
    return this.#copy;
  }
}

function copyOf(memory: SharedArrayBuffer): ParsedTable {
  const words = headerOf(memory);
  for (;;) {
    const version = Atomics.load(words, versionWord);
    const text = textOf(memory, version).toString('utf8', 0, words[lengthsWord + (version & 1)]);
    if (isSequenceUnchanged(words, versionWord, version)) return indexed(version, JSON.parse(text));
  }
}

function indexed(version: number, { members, configuration }: Membership): ParsedTable {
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
