/**
 * The leader's write path: turns batches of commands into Raft log entries.
 *
 * `addClientBatch` checks a client's batch for space (`Admission`) and order (`WriteOrder`), and
 * buffers it in `Proposals`. `propose` passes the buffered batches to the Raft core as one entry. A
 * batch that cannot be proposed is rejected with a reason.
 *
 * The leader also adds its own batches, whose origin is `nobody`: lease expiries, changes of the
 * store size limit, and deferral markers. Its first batch in each term is a clock batch, which
 * contains its time and settings, and lets replicas interpret the timestamps of later batches.
 */

import { isOneBatch } from '../protocol/batch-check.ts';
import { type ByteRange, viewOf } from '../protocol/bytes.ts';
import type { RejectionReason } from '../protocol/frames.ts';
import type { StoreSettings } from '../state-machine/settings.ts';
import type { Admission } from './admission.ts';
import type { LeaseExpiry } from './leases/lease-expiry.ts';
import type { Proposals } from './proposals.ts';
import type { ReplicaParts } from './replica-options.ts';
import { nobody, type Origin, type Responses } from './responses.ts';
import type { LogSpace } from './snapshots/log-space.ts';
import { WriteOrder } from './write-order.ts';

export interface ProposerParts extends ReplicaParts {
  readonly settings: StoreSettings;
  readonly proposals: Proposals;
  readonly responses: Responses;
  readonly space: LogSpace;
  readonly expiry: LeaseExpiry;
  readonly admission: Admission;
  /** Stores and sends the entries that have been proposed. */
  readonly processReady: () => void;
}

export class Proposer {
  /** The number of entries proposed since the node last started. */
  proposed = 0;
  /**
   * Whether one of the leader's own batches was rejected in this term, typically for lack of space.
   */
  wasRejected = false;
  /** The tick since which the log has had no space for any entry, or `Infinity` if it has space. */
  fullSinceTick: number = Number.POSITIVE_INFINITY;
  /**
   * True while the cluster is closing. Writes are rejected, and clients in other processes retry
   * them at the next host process.
   */
  isSealed = false;
  readonly #parts: ProposerParts;
  readonly #order: WriteOrder;
  /**
   * Whether the clock batch (`LeaseExpiry.clockBatch`), which must precede all others, has been
   * added.
   */
  #hasClockBatch = false;

  constructor(parts: ProposerParts) {
    this.#parts = parts;
    this.#order = new WriteOrder(parts.bounds.orderedClientsMax);
  }

  /**
   * Resets the per-term state. Called when leadership changes or one of the leader's own batches is
   * rejected.
   */
  reset(): void {
    this.#hasClockBatch = false;
    this.wasRejected = false;
    this.#order.clear();
    this.#parts.expiry.reset();
    this.#parts.machine.deferrals.putBack();
  }

  /** Adds a client's batch to the next entry, or sends the client a rejection. */
  addClientBatch(batch: ByteRange, origin: Origin): void {
    const { proposals, responses, admission, limits } = this.#parts;
    // Validate early if the clock batch is still to come, so that malformed input adds nothing to
    // the log.
    const isWellFormed =
      this.#hasClockBatch || isOneBatch(viewOf(batch.bytes), batch.start, batch.end);
    if (!isWellFormed || batch.end - batch.start > limits.entryBytesMax) {
      responses.reject(origin, 'malformed');
      return;
    }
    const isClosed = this.isSealed || this.#parts.receipts?.mayLead === false;
    const admitted = isClosed ? 'no-leader' : admission.admit(batch, proposals.unstoredBytes);
    if (typeof admitted === 'string') {
      responses.reject(origin, admitted);
      return;
    }
    if (!this.#hasClockBatch) this.#addClockBatch();
    const limit = admission.takeLimitBatch();
    if (limit !== undefined) this.#add(limit, nobody);
    this.#add(admitted, origin);
  }

  #add(batch: ByteRange, origin: Origin): void {
    const { proposals, responses, expiry } = this.#parts;
    if (!this.#hasClockBatch) this.#addClockBatch();
    const rejection = this.#makeSpace(batch.end - batch.start);
    if (rejection !== undefined && !this.#hasClockBatch) this.#reject([origin], rejection);
    else if (!this.#order.accept(batch)) responses.reject(origin, 'out-of-order');
    else if (!proposals.add(batch, origin, expiry.timeMs)) {
      responses.reject(origin, 'malformed');
    }
  }

  /** Logs the code that has replayed the state machines' commands, without waiting for a write. */
  claimReplay(): void {
    if (this.#hasClockBatch || this.wasRejected) return;
    if (this.#parts.receipts?.needsStamp) this.#addClockBatch();
  }

  /** Adds the batches that are due to expire keys and to release leases. */
  expireLeases(): void {
    const { expiry, raft, bounds } = this.#parts;
    const batch = expiry.batch(raft.ticks);
    if (batch !== undefined) this.#add(batch, nobody);
    for (let count = 0; count < bounds.silentBatchesMax; count += 1) {
      const releases = expiry.silentBatch();
      if (releases === undefined) return;
      this.#add(releases, nobody);
      // The clock batch is reset by a rejection. Stop then, or the same leases would be found again
      // immediately.
      if (!this.#hasClockBatch) return;
    }
  }

  /**
   * Proposes the pending deferral markers (`DeferralMarkers`). A batch whose results grow too large
   * is applied only in part, and a marker records how much of it was. Returns false if the markers
   * have to be retried later.
   */
  proposeDeferralMarkers(): boolean {
    const { machine } = this.#parts;
    for (const batch of machine.deferrals.take()) this.#add(batch, nobody);
    this.#flush();
    return !machine.deferrals.hasPending;
  }

  /**
   * Proposes the buffered batches as one entry. On failure, rejects all of them and returns the
   * reason.
   */
  propose(): RejectionReason | undefined {
    const { proposals, space, raft } = this.#parts;
    if (proposals.isEmpty) return undefined;
    const { payload, origins, unstoredBytes } = proposals.takePayload();
    if (!space.hasSpaceFor(unstoredBytes, 'propose')) {
      this.fullSinceTick = Math.min(this.fullSinceTick, raft.ticks);
      return this.#reject(origins, 'log-full');
    }
    this.fullSinceTick = Number.POSITIVE_INFINITY;
    const result = raft.propose(payload);
    if (!result.accepted) {
      const { reason } = result;
      return this.#reject(origins, reason === 'uncommitted-limit' ? 'overloaded' : reason);
    }
    this.proposed += 1;
    this.#parts.receipts?.recordProposal(result);
    proposals.trackProposed(result.index, result.term, origins);
    return undefined;
  }

  /** Proposes an entry without commands, unless the cluster is closing or the log is full. */
  proposeNoOp(): void {
    const { space, raft } = this.#parts;
    if (!this.isSealed && space.hasSpaceFor(0, 'add')) raft.propose(new Uint8Array());
  }

  /**
   * Adds the clock batch. The buffer is empty at this point, because the term is new or the last
   * entry was rejected.
   */
  #addClockBatch(): void {
    const { proposals, expiry, settings, receipts } = this.#parts;
    const batch = expiry.clockBatch(receipts?.stamped(settings) ?? settings);
    this.#makeSpace(batch.end - batch.start);
    this.#hasClockBatch = proposals.add(batch, nobody, 0);
    this.#parts.admission.resetLimit();
  }

  #makeSpace(byteLength: number): RejectionReason | undefined {
    const { proposals } = this.#parts;
    if (proposals.hasSpace(byteLength)) return proposals.isFull ? this.propose() : undefined;
    return this.#flush();
  }

  /** Proposes and stores the buffered batches, so that the buffer can be reused. */
  #flush(): RejectionReason | undefined {
    const { proposals, processReady } = this.#parts;
    const rejection = this.propose();
    processReady();
    proposals.releaseIfEmpty();
    return rejection;
  }

  #reject(origins: readonly Origin[], reason: RejectionReason): RejectionReason {
    this.#parts.responses.rejectAll(origins, reason);
    this.#order.clear();
    if (origins.includes(nobody)) {
      // No client will retry the leader's own batches, so reset the state that generates them.
      this.reset();
      this.wasRejected = true;
    }
    return reason;
  }
}
