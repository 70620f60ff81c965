/**
 * Reads on their way to an answer. Those of one drain ask the core together (ReadIndex,
 * dissertation §6.4).
 *
 *     asked ──> the leader is confirmed ──> that much is applied ──> answered
 *        └────────── lease, stale ──────────────┘
 *
 * Unless it is stale, a read that touches a key whose time is over also waits for the delete.
 */
import type { Frame } from '../actor/mailbox/mailbox.js';
import { consistencyCode, readHeaderBytes } from '../protocol/frames.js';
import { pageLooks } from '../state-machine/queries/range-read.js';
import type { NodeClock } from './node-clock.js';
import type { ReplicaOptions } from './parts.js';
import { answerRead, type ReadRequest } from './read-answer.js';
import type { ReadGate } from './read-gate.js';
import type { Origin, Replies } from './replies.js';

interface Read extends ReadRequest {
  /** One of `consistencyCode`. */
  readonly consistency: number;
  /** Whether its client may ask the leader instead. */
  readonly mayMove: boolean;
  /** When it came, if the node knows the exact time. */
  readonly askedMs: number;
}

export class Reads {
  readonly #parts: ReplicaOptions;
  readonly #replies: Replies;
  readonly #clock: NodeClock;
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

  constructor(parts: ReplicaOptions, replies: Replies, clock: NodeClock) {
    this.#clock = clock;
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
    const askedMs = this.#clock.nowMs;
    this.#asked.push({ ...origin, consistency, mayMove, askedMs, batch });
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
   */
  serve(lastApplied: number, gate: Pick<ReadGate, 'isUnsure' | 'canExpire'>): boolean {
    if (this.#confirmed.length === 0) return false;
    const { machine, limits, bounds, clock } = this.#parts;
    const { entryBytesMax, patienceTicks } = limits;
    const { nowMs } = this.#clock;
    // The clock of another run says nothing about the time of the store.
    const hasClock = machine.time.run === clock.run;
    const lastLook = pageLooks() + bounds.pageLooksMax;
    let bytesLeft = bounds.turnReadBytesMax;
    let hasMore = false;
    for (const one of this.#confirmed.splice(0)) {
      const { read } = one;
      const askedMs = hasClock && gate.canExpire ? read.askedMs : undefined;
      if (one.index > lastApplied || bytesLeft <= 0 || pageLooks() >= lastLook) {
        this.#confirmed.push(one);
        hasMore ||= one.index <= lastApplied;
      } else if (gate.isUnsure && read.mayMove) {
        this.#replies.refuse(read, 'read-aborted');
      } else if (askedMs !== undefined && this.#mustWait(read, askedMs)) {
        // This node may be cut off, and another one may have the delete.
        if (nowMs - askedMs < patienceTicks * clock.tickMs) this.#confirmed.push(one);
        else this.#replies.refuse(read, 'read-aborted');
      } else {
        const time = hasClock ? { nowMs, askedMs } : undefined;
        const options = { index: lastApplied, entryBytesMax, clock: time, bounds };
        bytesLeft -= answerRead(machine, read, options, this.#replies);
        this.served += 1;
      }
    }
    return hasMore;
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

  #mustWait({ consistency, batch }: Read, askedMs: number): boolean {
    return consistency !== consistencyCode.stale && this.#parts.machine.mustWait(batch, askedMs);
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
