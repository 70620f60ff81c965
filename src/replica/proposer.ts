/** The leader's side of writes: batches of clients and its own become entries of the log. */

import { isOneBatch } from '../protocol/batch-check.js';
import { type ByteRange, viewOf } from '../protocol/bytes.js';
import type { RefusalReason } from '../protocol/frames.js';
import type { StoreSettings } from '../state-machine/settings.js';
import type { Admission } from './admission.js';
import type { LeaseExpiry } from './leases/lease-expiry.js';
import type { ReplicaParts } from './parts.js';
import type { Proposals } from './proposals.js';
import { nobody, type Origin, type Replies } from './replies.js';
import type { LogSpace } from './snapshots/log-space.js';
import { WriteOrder } from './write-order.js';

export interface ProposerParts extends ReplicaParts {
  readonly settings: StoreSettings;
  readonly proposals: Proposals;
  readonly replies: Replies;
  readonly space: LogSpace;
  readonly expiry: LeaseExpiry;
  readonly admission: Admission;
  /** Stores and sends what was proposed. */
  readonly pump: () => void;
}

export class Proposer {
  /** Entries since this incarnation of the node began. */
  proposed = 0;
  /** Whether a batch of the leader itself found no room in this term. */
  wasRefused = false;
  /** The tick since which the log has had no room for any entry; Infinity if it has room. */
  fullSinceTick: number = Number.POSITIVE_INFINITY;
  /** The cluster closes. Clients of other processes repeat their writes at the next host. */
  isSealed = false;
  readonly #parts: ProposerParts;
  readonly #order: WriteOrder;
  /** Whether the time in the next batch will be understood (`LeaseExpiry.clockBatch`). */
  #hasClock = false;

  constructor(parts: ProposerParts) {
    this.#parts = parts;
    this.#order = new WriteOrder(parts.bounds.orderedClientsMax);
  }

  /** Another term has begun. */
  reset(): void {
    this.#hasClock = false;
    this.wasRefused = false;
    this.#order.forget();
    this.#parts.expiry.look();
    this.#parts.machine.deferrals.putBack();
  }

  /** The batch of a client becomes part of the next entry, if there is room for its data. */
  gather(batch: ByteRange, origin: Origin): void {
    const { proposals, replies, admission, limits } = this.#parts;
    // What is no batch must not even bring the clock into the log.
    const isSound = this.#hasClock || isOneBatch(viewOf(batch.bytes), batch.start, batch.end);
    if (!isSound || batch.end - batch.start > limits.entryBytesMax) {
      replies.refuse(origin, 'malformed');
      return;
    }
    const admitted = this.isSealed ? 'no-leader' : admission.admit(batch, proposals.unstoredBytes);
    if (typeof admitted === 'string') {
      replies.refuse(origin, admitted);
      return;
    }
    if (!this.#hasClock) this.#addClock();
    const limit = admission.takeLimit();
    if (limit !== undefined) this.#add(limit, nobody);
    this.#add(admitted, origin);
  }

  #add(batch: ByteRange, origin: Origin): void {
    const { proposals, replies, expiry } = this.#parts;
    if (!this.#hasClock) this.#addClock();
    const refusal = this.#makeSpace(batch.end - batch.start);
    if (refusal !== undefined && !this.#hasClock) this.#refuse([origin], refusal);
    else if (!this.#order.take(batch)) replies.refuse(origin, 'out-of-order');
    else if (!proposals.add(batch, origin, expiry.timeMs)) {
      replies.refuse(origin, 'malformed');
    }
  }

  /** Gathers what the leader has to do for leases and deadlines. */
  expireLeases(): void {
    const { expiry, raft, bounds } = this.#parts;
    const batch = expiry.batch(raft.ticks);
    if (batch !== undefined) this.#add(batch, nobody);
    for (let count = 0; count < bounds.silentBatchesMax; count += 1) {
      const releases = expiry.silentBatch();
      if (releases === undefined) return;
      this.#add(releases, nobody);
      // After a refusal, the same leases would be found again at once.
      if (!this.#hasClock) return;
    }
  }

  /** Logs the `DeferralNotes` that are due. False if they have to wait. */
  noteDeferrals(): boolean {
    const { machine } = this.#parts;
    for (const batch of machine.deferrals.take()) this.#add(batch, nobody);
    this.#flush();
    return !machine.deferrals.areDue;
  }

  /** What was gathered becomes an entry. Returns why not, if it does not. */
  propose(): RefusalReason | undefined {
    const { proposals, space, raft } = this.#parts;
    if (proposals.isEmpty) return undefined;
    const { payload, origins, unstoredBytes } = proposals.takePayload();
    if (!space.hasSpaceFor(unstoredBytes, 'propose')) {
      this.fullSinceTick = Math.min(this.fullSinceTick, raft.ticks);
      return this.#refuse(origins, 'log-full');
    }
    this.fullSinceTick = Number.POSITIVE_INFINITY;
    const result = raft.propose(payload);
    if (!result.accepted) {
      const { reason } = result;
      return this.#refuse(origins, reason === 'uncommitted-limit' ? 'overloaded' : reason);
    }
    this.proposed += 1;
    proposals.expect(result.index, result.term, origins);
    return undefined;
  }

  /** Nothing is gathered at this point: the term is new, or the last entry was refused. */
  #addClock(): void {
    const { proposals, expiry, settings } = this.#parts;
    const batch = expiry.clockBatch(settings);
    this.#makeSpace(batch.end - batch.start);
    this.#hasClock = proposals.add(batch, nobody, 0);
    this.#parts.admission.forgetLimit();
  }

  #makeSpace(byteLength: number): RefusalReason | undefined {
    const { proposals } = this.#parts;
    if (proposals.hasSpace(byteLength)) return proposals.isFull ? this.propose() : undefined;
    return this.#flush();
  }

  /** Proposes and stores what was gathered, so that its memory can be used again. */
  #flush(): RefusalReason | undefined {
    const { proposals, pump } = this.#parts;
    const refusal = this.propose();
    pump();
    proposals.release();
    return refusal;
  }

  #refuse(origins: readonly Origin[], reason: RefusalReason): RefusalReason {
    this.#parts.replies.refuseAll(origins, reason);
    this.#order.forget();
    if (origins.includes(nobody)) {
      // Nobody else repeats what the leader has asked for.
      this.reset();
      this.wasRefused = true;
    }
    return reason;
  }
}
