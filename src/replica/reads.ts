/**
 * Reads on their way to an answer. Those of one drain ask the core together (ReadIndex,
 * dissertation §6.4).
 *
 *     asked ──> the leader is confirmed ──> that much is applied ──> answered
 *        └────────── lease, stale ──────────────┘
 */
import type { Frame } from '../actor/mailbox/mailbox.js';
import { consistencyCode, readHeaderBytes } from '../protocol/frames.js';
import { looksMax, pageLooks } from '../store/queries/range-read.js';
import type { ReplicaOptions } from './parts.js';
import { answerRead, type ReadRequest } from './read-answer.js';
import type { Origin, Replies } from './replies.js';

interface Read extends ReadRequest {
  /** One of `consistencyCode`. */
  readonly consistency: number;
  /** Whether its client may ask the leader instead. */
  readonly mayMove: boolean;
}

/** Bytes of answers after which further reads wait for the next turn. */
const answerBytesMax = 2 ** 22;

export class Reads {
  readonly #parts: ReplicaOptions;
  readonly #replies: Replies;
  #asked: Read[] = [];
  /** Reads that wait for the leader to be confirmed, by the number that the core gave them. */
  readonly #unconfirmed = new Map<
    number,
    { readonly reads: readonly Read[]; readonly sinceTick: number }
  >();
  /** Each may be answered once its index is applied. */
  readonly #confirmed: { readonly index: number; readonly read: Read }[] = [];
  /** Read frames answered. */
  served = 0;

  constructor(parts: ReplicaOptions, replies: Replies) {
    this.#parts = parts;
    this.#replies = replies;
  }

  get pending(): number {
    let count = this.#asked.length + this.#confirmed.length;
    if (this.#unconfirmed.size === 0) return count;
    for (const { reads } of this.#unconfirmed.values()) count += reads.length;
    return count;
  }

  get isEmpty(): boolean {
    return this.#asked.length + this.#unconfirmed.size + this.#confirmed.length === 0;
  }

  receive({ bytes, start, end }: Frame, origin: Origin): void {
    const from = start + readHeaderBytes;
    if (end < from) {
      this.#replies.refuse(origin, 'malformed');
      return;
    }
    const copy = Buffer.from(bytes.subarray(from, end));
    const batch = { bytes: copy, start: 0, end: copy.length };
    const consistency = bytes.readUInt32LE(start);
    const mayMove = consistency !== consistencyCode.stale && bytes.readUInt32LE(start + 4) === 0;
    this.#asked.push({ ...origin, consistency, mayMove, batch });
  }

  /** Asks the core about all reads of a drain that need it. */
  ask(tick: number): void {
    if (this.#asked.length === 0) return;
    const reads: Read[] = [];
    for (const read of this.#asked) {
      const index = this.#indexFor(read.consistency);
      if (index === undefined) reads.push(read);
      else this.#confirmed.push({ index, read });
    }
    this.#asked = [];
    if (reads.length === 0) return;
    const result = this.#parts.raft.readIndex();
    if (result.accepted) this.#unconfirmed.set(result.readId, { reads, sinceTick: tick });
    else this.#replies.refuseAll(reads, result.reason === 'no-leader' ? 'no-leader' : 'overloaded');
  }

  /** The core has confirmed the leader: the reads may see the state from `index` on. */
  confirm(readId: number, index: number): void {
    for (const read of this.#take(readId)) this.#confirmed.push({ index, read });
  }

  abort(readIds: readonly number[]): void {
    for (const readId of readIds) {
      this.#replies.refuseAll(this.#take(readId), 'read-aborted');
    }
  }

  /** Gives up what has waited since before `tick`: the question or its answer was lost. */
  giveUpOlderThan(tick: number): void {
    for (const [readId, { sinceTick }] of this.#unconfirmed) {
      if (sinceTick < tick) this.abort([readId]);
    }
  }

  /**
   * Answers reads whose index is applied, as many as fit into a turn. True if more are due.
   * `isUnsure`: only the leader can tell whether this state may be read, so clients should ask it.
   */
  serve(lastApplied: number, isUnsure: boolean): boolean {
    if (this.#confirmed.length === 0) return false;
    const { machine, limits, clock, raft } = this.#parts;
    const { run, startedAtMs, tickMs } = clock;
    // The clock of another run says nothing about the time of the store.
    const clockMs = machine.time.run === run ? startedAtMs + raft.ticks * tickMs : undefined;
    const options = { index: lastApplied, entryBytesMax: limits.entryBytesMax, clockMs };
    const lastLook = pageLooks() + looksMax;
    let bytesLeft = answerBytesMax;
    const due = this.#confirmed.splice(0);
    for (const one of due) {
      if (one.index > lastApplied || bytesLeft <= 0 || pageLooks() >= lastLook) {
        this.#confirmed.push(one);
      } else if (isUnsure && one.read.mayMove) {
        this.#replies.refuse(one.read, 'read-aborted');
      } else {
        bytesLeft -= answerRead(machine, one.read, options, this.#replies);
        this.served += 1;
      }
    }
    return this.#confirmed.some(({ index }) => index <= lastApplied);
  }

  /** The node is about to stop. */
  close(): void {
    const reads = [
      ...this.#asked,
      ...this.#confirmed.map(({ read }) => read),
      ...[...this.#unconfirmed.keys()].flatMap((readId) => this.#take(readId)),
    ];
    this.#replies.refuseAll(reads, 'stopping');
  }

  /** From where on such a read may see the state; undefined if the core has to be asked. */
  #indexFor(consistency: number): number | undefined {
    if (consistency === consistencyCode.stale) return 0;
    if (consistency !== consistencyCode.lease) return undefined;
    return this.#parts.raft.leaseReadIndex();
  }

  #take(readId: number): readonly Read[] {
    const reads = this.#unconfirmed.get(readId)?.reads ?? [];
    this.#unconfirmed.delete(readId);
    return reads;
  }
}
