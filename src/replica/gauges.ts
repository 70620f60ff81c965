/**
 * Publishes a node's status (role, term, indexes and counters) in shared memory. Any thread can
 * read these gauges at any time, even while the node's thread is paused, busy or dead.
 *
 * Only the node writes. The memory holds two copies of the gauges, and a sequence number selects
 * the complete one. The writer fills the other copy and then increments the number, so a writer
 * that stalls or dies never blocks readers. A reader retries if the number changed while it was
 * reading, so it never sees a partial update.
 */
import { advanceSequence, isSequenceUnchanged } from '../base/memory/fences.ts';
import type { MemberTable } from '../base/memory/member-table.ts';
import type { NodeId, Role } from '../raft/index.ts';

const roles: readonly Role[] = ['follower', 'pre-candidate', 'candidate', 'leader'];

/**
 * The numeric gauges with their initial values. Their order here is their order in shared memory.
 */
const counts = {
  /** The latest term that the node has seen. */
  currentTerm: 0,
  /** The highest log index that the node knows to be committed. */
  commitIndex: 0,
  /** The index of the last entry that the node has applied. */
  lastApplied: 0,
  /** The index of the last entry in the node's log. */
  lastLogIndex: 0,
  /** The term of the last entry in the node's log. */
  lastLogTerm: 0,
  /** The index of the oldest entry that is still in the node's log. */
  firstLogIndex: 0,
  /** The index up to which every node has stored the log. */
  replicatedByAll: 0,
  /** The size of the node's log in bytes. */
  logBytes: 0,
  /** The number of commands that the node has applied since it last started. */
  commandsApplied: 0,
  /** The number of log entries that the node has proposed as leader since it last started. */
  entriesProposed: 0,
  /**
   * The number of read requests that the node has served since it last started. A client can also
   * read directly from shared memory without sending a request, and those reads are not counted.
   */
  readsServed: 0,
  /** The number of elections that the node has initiated since it last started. */
  campaigns: 0,
  /** The number of elections that the node has won since it last started. */
  electionsWon: 0,
  /** The number of client request batches that the node has forwarded to the leader. */
  forwarded: 0,
  /**
   * The number of Raft messages that the node could not send. This happens when the link is full or
   * the peer is down, and Raft treats such messages as lost.
   */
  messagesRefused: 0,
  /** The number of client requests that are waiting for a response from the node. */
  pending: 0,
  /** The size of the store in bytes, as counted against the cluster's `storeBytesMax` limit. */
  storeBytes: 0,
  /**
   * How close the node is to running out of space, from 0 to 1. This is the highest usage among
   * four limits: store size, number of keys, memory and disk. At 1, writes that add data are
   * rejected.
   */
  usedRatio: 0,
  /**
   * The number of records that the store keeps to recognize retried writes. Writes that pass an
   * idempotency key in the `once` option create them.
   */
  onceRecords: 0,
  /**
   * The bytes that the store uses to recognize retried writes (those with the `once` option). They
   * are included in `storeBytes`.
   */
  onceBytes: 0,
  /**
   * The number of writes that the node has responded to since it last started. A transaction counts
   * as one.
   */
  writesServed: 0,
  /** How many more bytes the store can hold. */
  storeFreeBytes: 0,
};

export interface Gauges extends Readonly<typeof counts> {
  /** The node's Raft role. */
  readonly role: Role;
  /** The current leader, or `undefined` if the node knows of none. */
  readonly leaderId: NodeId | undefined;
  /** The candidate that the node voted for in its current term. */
  readonly votedFor: NodeId | undefined;
}

const fields = Object.keys(counts) as readonly (keyof typeof counts)[];

const sequenceBytes = 8;
const f64 = 8;
// The positions of the remaining gauges in a copy.
const roleAt = fields.length;
const leaderAt = fields.length + 1;
const votedForAt = fields.length + 2;
const copyLength = fields.length + 3;

export function allocateGauges(): SharedArrayBuffer {
  return new SharedArrayBuffer(sequenceBytes + 2 * copyLength * f64);
}

/** Reads and writes one node's gauges in the memory from `allocateGauges`. */
export class GaugeBoard {
  readonly #sequence: Int32Array;
  readonly #even: Float64Array;
  readonly #odd: Float64Array;
  readonly #members: MemberTable;

  constructor(memory: SharedArrayBuffer, members: MemberTable) {
    this.#sequence = new Int32Array(memory, 0, 2);
    this.#even = new Float64Array(memory, sequenceBytes, copyLength);
    this.#odd = new Float64Array(memory, sequenceBytes + copyLength * f64, copyLength);
    this.#members = members;
  }

  /**
   * Whether the corruption check found that this node's state has diverged. The supervisor sets
   * this flag, which is stored in the word after the sequence number.
   */
  get isDiverged(): boolean {
    return Atomics.load(this.#sequence, 1) === 1;
  }

  set isDiverged(isDiverged: boolean) {
    Atomics.store(this.#sequence, 1, Number(isDiverged));
  }

  write(gauges: Gauges): void {
    const values = this.#valuesAt(Atomics.load(this.#sequence, 0) + 1);
    // The order must match `counts`. This runs in every loop iteration, and a loop over the field
    // names is slow.
    values[0] = gauges.currentTerm;
    values[1] = gauges.commitIndex;
    values[2] = gauges.lastApplied;
    values[3] = gauges.lastLogIndex;
    values[4] = gauges.lastLogTerm;
    values[5] = gauges.firstLogIndex;
    values[6] = gauges.replicatedByAll;
    values[7] = gauges.logBytes;
    values[8] = gauges.commandsApplied;
    values[9] = gauges.entriesProposed;
    values[10] = gauges.readsServed;
    values[11] = gauges.campaigns;
    values[12] = gauges.electionsWon;
    values[13] = gauges.forwarded;
    values[14] = gauges.messagesRefused;
    values[15] = gauges.pending;
    values[16] = gauges.storeBytes;
    values[17] = gauges.usedRatio;
    values[18] = gauges.onceRecords;
    values[19] = gauges.onceBytes;
    values[20] = gauges.writesServed;
    values[21] = gauges.storeFreeBytes;
    values[roleAt] = roles.indexOf(gauges.role);
    const leader = this.#numberOf(gauges.leaderId);
    values[leaderAt] = leader;
    values[votedForAt] =
      gauges.votedFor === gauges.leaderId ? leader : this.#numberOf(gauges.votedFor);
    advanceSequence(this.#sequence, 0);
  }

  /**
   * Returns a consistent copy of the gauges, or `undefined` if a write interfered with every
   * attempt.
   */
  read(): Gauges | undefined {
    const triesMax = 64;
    for (let tries = 0; tries < triesMax; tries += 1) {
      const before = Atomics.load(this.#sequence, 0);
      const gauges = this.#copy(this.#valuesAt(before));
      if (isSequenceUnchanged(this.#sequence, 0, before)) return gauges;
    }
    return undefined;
  }

  #valuesAt(sequence: number): Float64Array {
    return (sequence & 1) === 0 ? this.#even : this.#odd;
  }

  #copy(values: Float64Array): Gauges {
    const copy = { ...counts };
    for (const [at, field] of fields.entries()) copy[field] = values[at] ?? 0;
    return {
      ...copy,
      role: roles[values[roleAt] ?? 0] ?? 'follower',
      leaderId: this.#memberOf(values[leaderAt]),
      votedFor: this.#memberOf(values[votedForAt]),
    };
  }

  /**
   * Encodes a node id as its slot in the member table plus 1, so that zeroed memory means "no
   * node".
   */
  #numberOf(member: NodeId | undefined): number {
    return member === undefined ? 0 : this.#members.slotOf(member) + 1;
  }

  #memberOf(number = 0): NodeId | undefined {
    return this.#members.atSlot(number - 1)?.id;
  }
}
