/**
 * What a replica shows of itself in shared memory, so that anybody may look at any time: also
 * when the replica's thread is paused, busy or dead.
 *
 * One thread writes, and any may read. There are two copies, and a sequence word says which one is
 * whole. The writer fills the other, and then moves the word. So a writer that stalls or dies hides
 * nothing. A reader that saw the word move reads again, so it never sees half of an update.
 */
import { advanceSequence, isSequenceKept } from '../base/memory/fences.js';
import type { MemberTable } from '../base/memory/member-table.js';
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
  /** Commands applied since the node last started. */
  commandsApplied: 0,
  /** Entries proposed as leader since that start. */
  entriesProposed: 0,
  /** Reads answered since that start, except those from shared memory. */
  readsServed: 0,
  /** Election campaigns since that start. */
  campaigns: 0,
  /** Elections won since that start. */
  electionsWon: 0,
  /** Client batches that were passed on to the leader. */
  forwarded: 0,
  /** Messages that a full or dead link refused; the core treats them as lost. */
  messagesRefused: 0,
  /** Requests of clients that have not been answered yet. */
  pending: 0,
  /** Bytes of the store that count against `storeBytesMax`. */
  storeBytes: 0,
  /** The highest usage of bytes, keys, memory and disk, as a ratio. At 1, new data is refused. */
  usedRatio: 0,
};

export interface Gauges extends Readonly<typeof counts> {
  /** Its Raft role. */
  readonly role: Role;
  /** `undefined` while this replica knows of no leader. */
  readonly leaderId: NodeId | undefined;
  /** Whom it has voted for in its term. */
  readonly votedFor: NodeId | undefined;
  /**
   * The number of idempotency records (`once`). Absent if the host is of release 0.3.0 or earlier.
   */
  readonly onceRecords?: number;
  /** Their part of `storeBytes`. Absent as `onceRecords` is. */
  readonly onceBytes?: number;
  /** Writes that this incarnation has answered; a transaction is one. Absent as `onceRecords` is. */
  readonly writesServed?: number;
  /** How far `storeBytes` may still grow. Absent if the host is of release 0.4.0 or earlier. */
  readonly storeFreeBytes?: number;
}

const fields = Object.keys(counts) as readonly (keyof typeof counts)[];

const sequenceBytes = 8;
const f64 = 8;
const roleAt = fields.length;
const leaderAt = fields.length + 1;
const votedForAt = fields.length + 2;
const onceAt = fields.length + 3;
const writesAt = fields.length + 5;
const freeAt = fields.length + 6;
const copyLength = fields.length + 7;

export function allocateGauges(): SharedArrayBuffer {
  return new SharedArrayBuffer(sequenceBytes + 2 * copyLength * f64);
}

/** Both ends of one replica's gauges. */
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

  /** The verdict of the corruption check, after the sequence word. The supervisor sets it. */
  get isDiverged(): boolean {
    return Atomics.load(this.#sequence, 1) === 1;
  }

  set isDiverged(isDiverged: boolean) {
    Atomics.store(this.#sequence, 1, Number(isDiverged));
  }

  write(gauges: Gauges): void {
    const values = this.#valuesAt(Atomics.load(this.#sequence, 0) + 1);
    // In the order of `counts`. Every turn writes them, and a loop over the names is slow.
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
    values[onceAt] = gauges.onceRecords ?? 0;
    values[onceAt + 1] = gauges.onceBytes ?? 0;
    values[writesAt] = gauges.writesServed ?? 0;
    values[freeAt] = gauges.storeFreeBytes ?? 0;
    values[roleAt] = roles.indexOf(gauges.role);
    const leader = this.#numberOf(gauges.leaderId);
    values[leaderAt] = leader;
    values[votedForAt] =
      gauges.votedFor === gauges.leaderId ? leader : this.#numberOf(gauges.votedFor);
    advanceSequence(this.#sequence, 0);
  }

  /** `undefined` if the writer has overtaken every attempt to read. */
  read(): Gauges | undefined {
    const triesMax = 64;
    for (let tries = 0; tries < triesMax; tries += 1) {
      const before = Atomics.load(this.#sequence, 0);
      const gauges = this.#copy(this.#valuesAt(before));
      if (isSequenceKept(this.#sequence, 0, before)) return gauges;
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
      onceRecords: values[onceAt] ?? 0,
      onceBytes: values[onceAt + 1] ?? 0,
      writesServed: values[writesAt] ?? 0,
      storeFreeBytes: values[freeAt] ?? 0,
      role: roles[values[roleAt] ?? 0] ?? 'follower',
      leaderId: this.#memberOf(values[leaderAt]),
      votedFor: this.#memberOf(values[votedForAt]),
    };
  }

  /** The slot plus 1. So memory that nobody has written to names nobody. */
  #numberOf(member: NodeId | undefined): number {
    return member === undefined ? 0 : this.#members.slotOf(member) + 1;
  }

  #memberOf(number = 0): NodeId | undefined {
    return this.#members.atSlot(number - 1)?.id;
  }
}
