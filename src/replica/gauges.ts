/**
 * What a replica shows of itself in shared memory, so that anybody may look at any time: also
 * when the replica's thread is paused, busy or dead.
 *
 * Written by one thread under a sequence word (odd while a write is under way), read by any:
 * a reader that saw the word move reads again, so it never sees half of an update.
 */
import type { MemberTable } from '../member-table.js';
import type { NodeId, Role } from '../raft/index.js';

const roles: readonly Role[] = ['follower', 'pre-candidate', 'candidate', 'leader'];

/** Counts and indexes of one replica, as they stand before its first turn. */
const counts = {
  /** The latest term that the node has seen. */
  currentTerm: 0,
  /** The highest index that it knows to be committed. */
  commitIndex: 0,
  /** The index of the last entry that it has applied. */
  lastApplied: 0,
  /** The index of the last entry in its log. */
  lastLogIndex: 0,
  /** The term of that entry. */
  lastLogTerm: 0,
  /** The first index that its log still holds. */
  firstLogIndex: 0,
  /** Every node has stored the log up to here. */
  replicatedByAll: 0,
  /** The size of its log. */
  logBytes: 0,
  /** Commands applied since this incarnation began. */
  commandsApplied: 0,
  /** Entries that this incarnation has proposed as a leader. */
  entriesProposed: 0,
  /** Reads that this incarnation has answered. A read from shared memory is not counted. */
  readsServed: 0,
  /** Campaigns that this incarnation began. */
  campaigns: 0,
  /** Elections that this incarnation won. */
  electionsWon: 0,
  /** Client batches that were passed on to the leader. */
  forwarded: 0,
  /** Messages that a full or dead link refused; the core treats them as lost. */
  messagesRefused: 0,
  /** Requests of clients that have not been answered yet. */
  pending: 0,
  /** Bytes of the store that count against `storeBytesMax`. */
  storeBytes: 0,
  /** How full the fullest of these is: bytes, keys, memory, disk. At 1, new data is refused. */
  usedRatio: 0,
};

export interface Gauges extends Readonly<typeof counts> {
  /** What it is in its term. */
  readonly role: Role;
  /** `undefined` while this replica knows of no leader. */
  readonly leaderId: NodeId | undefined;
  /** Whom it has voted for in its term. */
  readonly votedFor: NodeId | undefined;
}

const fields = Object.keys(counts) as readonly (keyof typeof counts)[];

const sequenceBytes = 8;
const f64 = 8;
const roleAt = fields.length;
const leaderAt = fields.length + 1;
const votedForAt = fields.length + 2;

export function allocateGauges(): SharedArrayBuffer {
  return new SharedArrayBuffer(sequenceBytes + (fields.length + 3) * f64);
}

/** Both ends of one replica's gauges. */
export class GaugeBoard {
  readonly #sequence: Int32Array;
  readonly #values: Float64Array;
  readonly #members: MemberTable;

  constructor(memory: SharedArrayBuffer, members: MemberTable) {
    this.#sequence = new Int32Array(memory, 0, 1);
    this.#values = new Float64Array(memory, sequenceBytes);
    this.#members = members;
  }

  write(gauges: Gauges): void {
    // A predecessor that was killed in the middle of a write left the word odd.
    Atomics.or(this.#sequence, 0, 1);
    // In the order of `counts`. Every turn writes them, and a loop over the names is slow.
    this.#values[0] = gauges.currentTerm;
    this.#values[1] = gauges.commitIndex;
    this.#values[2] = gauges.lastApplied;
    this.#values[3] = gauges.lastLogIndex;
    this.#values[4] = gauges.lastLogTerm;
    this.#values[5] = gauges.firstLogIndex;
    this.#values[6] = gauges.replicatedByAll;
    this.#values[7] = gauges.logBytes;
    this.#values[8] = gauges.commandsApplied;
    this.#values[9] = gauges.entriesProposed;
    this.#values[10] = gauges.readsServed;
    this.#values[11] = gauges.campaigns;
    this.#values[12] = gauges.electionsWon;
    this.#values[13] = gauges.forwarded;
    this.#values[14] = gauges.messagesRefused;
    this.#values[15] = gauges.pending;
    this.#values[16] = gauges.storeBytes;
    this.#values[17] = gauges.usedRatio;
    this.#values[roleAt] = roles.indexOf(gauges.role);
    this.#values[leaderAt] = this.#numberOf(gauges.leaderId);
    this.#values[votedForAt] = this.#numberOf(gauges.votedFor);
    Atomics.add(this.#sequence, 0, 1);
  }

  /** `undefined` when the writer was killed, or is being paused, in the middle of a write. */
  read(): Gauges | undefined {
    const triesMax = 64;
    for (let tries = 0; tries < triesMax; tries += 1) {
      const before = Atomics.load(this.#sequence, 0);
      if ((before & 1) === 1) continue;
      const gauges = this.#copy();
      if (Atomics.load(this.#sequence, 0) === before) return gauges;
    }
    return undefined;
  }

  #copy(): Gauges {
    const copy = { ...counts };
    for (const [at, field] of fields.entries()) copy[field] = this.#values[at] ?? 0;
    return {
      ...copy,
      role: roles[this.#values[roleAt] ?? 0] ?? 'follower',
      leaderId: this.#memberAt(leaderAt),
      votedFor: this.#memberAt(votedForAt),
    };
  }

  /** The slot plus 1. So memory that nobody has written to names nobody. */
  #numberOf(member: NodeId | undefined): number {
    return member === undefined ? 0 : this.#members.slotOf(member) + 1;
  }

  #memberAt(at: number): NodeId | undefined {
    return this.#members.atSlot((this.#values[at] ?? 0) - 1)?.id;
  }
}
