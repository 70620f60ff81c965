/**
 * A node's queue of client read requests. Each read waits here until the state machine is recent
 * enough for its consistency level.
 *
 * Linearizable reads use ReadIndex (dissertation §6.4), and all reads from one loop iteration share
 * one request. Lease reads skip that step while the leader's lease is valid, and stale reads always
 * do:
 *
 *     received ──> leadership confirmed ──> read index applied ──> response sent
 *         └────────── lease, stale ──────────────┘
 *
 * Unless it is stale, a read that touches an expired key also waits until that key has been
 * deleted.
 */
import type { Frame } from '../actor/mailbox/mailbox.ts';
import { consistencyCode, readHeaderBytes } from '../protocol/frames.ts';
import { scannedKeyCount } from '../state-machine/queries/range-read.ts';
import type { NodeClock } from './node-clock.ts';
import type { ReadGate } from './read-gate.ts';
import { type ReadRequest, respondToRead } from './read-response.ts';
import type { ReplicaOptions } from './replica-options.ts';
import type { Origin, Responses } from './responses.ts';

interface Read extends ReadRequest {
  /** One of `consistencyCode`. */
  readonly consistency: number;
  /**
   * Whether the client may retry at the leader. False for stale reads and reads pinned to this
   * node.
   */
  readonly mayRetryAtLeader: boolean;
  /** When the read arrived, on the node's monotonic clock. */
  readonly receivedMs: number;
}

export class Reads {
  readonly #parts: ReplicaOptions;
  readonly #responses: Responses;
  readonly #clock: NodeClock;
  /** Reads that have arrived since the last call of `requestReadIndex`. */
  #received: Read[] = [];
  /**
   * Reads that are waiting for ReadIndex confirmation, by the read id that the Raft core assigned.
   */
  readonly #unconfirmed = new Map<
    number,
    { readonly reads: readonly Read[]; readonly sinceTick: number }
  >();
  /** Reads that can be served once their `index` has been applied. */
  readonly #confirmed: { readonly index: number; readonly read: Read }[] = [];
  /** The number of read requests (frames) served. */
  served = 0;

  constructor(parts: ReplicaOptions, responses: Responses, clock: NodeClock) {
    this.#clock = clock;
    this.#parts = parts;
    this.#responses = responses;
  }

  get pending(): number {
    let count = this.#received.length + this.#confirmed.length;
    if (this.#unconfirmed.size === 0) return count;
    for (const { reads } of this.#unconfirmed.values()) count += reads.length;
    return count;
  }

  get isEmpty(): boolean {
    return this.#received.length + this.#unconfirmed.size + this.#confirmed.length === 0;
  }

  /**
   * Queues a `read` frame. Its header has two 32-bit words: the consistency code, and a flag that
   * pins the read to this node.
   */
  receive({ bytes, start, end }: Frame, origin: Origin): void {
    const from = start + readHeaderBytes;
    if (end < from) {
      this.#responses.reject(origin, 'malformed');
      return;
    }
    const copy = Buffer.from(bytes.subarray(from, end));
    const batch = { bytes: copy, start: 0, end: copy.length };
    const consistency = bytes.readUInt32LE(start);
    const mayRetryAtLeader =
      consistency !== consistencyCode.stale && bytes.readUInt32LE(start + 4) === 0;
    const askedMs = this.#clock.nowMs;
    this.#received.push({ ...origin, consistency, mayRetryAtLeader, receivedMs: askedMs, batch });
  }

  /**
   * Determines the read index of the newly received reads, with one ReadIndex request for all that
   * need it.
   */
  requestReadIndex(tick: number): void {
    if (this.#received.length === 0) return;
    const reads: Read[] = [];
    for (const read of this.#received) {
      const index = this.#indexFor(read.consistency);
      if (index === undefined) reads.push(read);
      else this.#confirmed.push({ index, read });
    }
    this.#received = [];
    if (reads.length === 0) return;
    const result = this.#parts.raft.readIndex();
    if (result.accepted) this.#unconfirmed.set(result.readId, { reads, sinceTick: tick });
    else
      this.#responses.rejectAll(reads, result.reason === 'no-leader' ? 'no-leader' : 'overloaded');
  }

  /** Handles a ReadIndex result: the reads can be served once `index` has been applied. */
  confirm(readId: number, index: number): void {
    for (const read of this.#take(readId)) this.#confirmed.push({ index, read });
  }

  abort(readIds: readonly number[]): void {
    for (const readId of readIds) {
      this.#responses.rejectAll(this.#take(readId), 'read-aborted');
    }
  }

  /** Aborts ReadIndex requests made before `tick`. The request or its response is presumed lost. */
  abortOlderThan(tick: number): void {
    for (const [readId, { sinceTick }] of this.#unconfirmed) {
      if (sinceTick < tick) this.abort([readId]);
    }
  }

  /**
   * Serves the reads whose index has been applied, up to the limits for one loop iteration. Returns
   * true if more are ready.
   */
  serve(
    lastApplied: number,
    gate: Pick<ReadGate, 'mayHaveExpiredData' | 'canWaitForExpiry'>,
  ): boolean {
    if (this.#confirmed.length === 0) return false;
    const { machine, limits, bounds, clock } = this.#parts;
    const { entryBytesMax, patienceTicks } = limits;
    const { nowMs } = this.#clock;
    // The node's clock is comparable to the store's time only after a leader of the current run
    // (since the cluster was opened) has logged its clock.
    const hasClock = machine.time.run === clock.run;
    const scanLimit = scannedKeyCount() + bounds.pageLooksMax;
    let bytesLeft = bounds.turnReadBytesMax;
    let hasMore = false;
    for (const one of this.#confirmed.splice(0)) {
      const { read } = one;
      const askedMs = hasClock && gate.canWaitForExpiry ? read.receivedMs : undefined;
      if (one.index > lastApplied || bytesLeft <= 0 || scannedKeyCount() >= scanLimit) {
        this.#confirmed.push(one);
        hasMore ||= one.index <= lastApplied;
      } else if (gate.mayHaveExpiredData && read.mayRetryAtLeader) {
        this.#responses.reject(read, 'read-aborted');
      } else if (askedMs !== undefined && this.#mustWait(read, askedMs)) {
        // Wait for the expired key to be deleted, but not forever. This node may be partitioned,
        // and another node may already have applied the delete.
        if (nowMs - askedMs < patienceTicks * clock.tickMs) this.#confirmed.push(one);
        else this.#responses.reject(read, 'read-aborted');
      } else {
        const time = hasClock ? { nowMs, receivedMs: askedMs } : undefined;
        const options = { index: lastApplied, entryBytesMax, clock: time, bounds };
        bytesLeft -= respondToRead(machine, read, options, this.#responses);
        this.served += 1;
      }
    }
    return hasMore;
  }

  /** Rejects all pending reads because the node is stopping. */
  close(): void {
    const reads = [
      ...this.#received,
      ...this.#confirmed.map(({ read }) => read),
      ...[...this.#unconfirmed.keys()].flatMap((readId) => this.#take(readId)),
    ];
    this.#responses.rejectAll(reads, 'stopping');
  }

  #mustWait({ consistency, batch }: Read, askedMs: number): boolean {
    return consistency !== consistencyCode.stale && this.#parts.machine.mustWait(batch, askedMs);
  }

  /**
   * Returns the index that must be applied before such a read, or `undefined` if it needs
   * ReadIndex.
   */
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
