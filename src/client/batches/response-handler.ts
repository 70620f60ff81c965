/**
 * Handles the frames (binary messages) with which a node responds to a batch (a group of calls that
 * the store client sent as one request). A frame is a complete response, one part of a large
 * response, a notice that the node is still working on the batch, or a rejection.
 *
 * `ResponseHandler` finds the batch by the frame's request id, and decides what becomes of it: the
 * batch is completed, fails, or is queued to be sent again, in whole or in part. `responses.ts`
 * decodes the results of the individual calls.
 */

import type { Frame } from '../../actor/mailbox/mailbox.ts';
import type { Codec } from '../../api/codec.ts';
import type { FailedOutcome } from '../../base/errors.ts';
import type { Clock } from '../../base/time/clock.ts';
import type { ByteRange } from '../../protocol/bytes.ts';
import { op } from '../../protocol/command.ts';
import {
  clientFrame,
  partHeaderBytes,
  rejectionBytes,
  rejectionReason,
} from '../../protocol/frames.ts';
import { ResponseReader } from '../../protocol/response.ts';
import type { NodeId } from '../../raft/index.ts';
import { namesFull, noSpace, permanentRejection, sessionExpired } from '../failure.ts';
import type { Routing } from '../routing/routing.ts';
import { type AttemptFailure, type Batch, Fragments } from './batch.ts';
import { dropCompleted, hasRemainder } from './remainder.ts';
import { registeredClientId, settleReads, settleWrites } from './responses.ts';
import type { Sender } from './sender.ts';

/** What the handler needs from the request loop, `Requests`, where these members are documented. */
export interface RequestLoop {
  readonly routing: Routing;
  readonly clock: Clock;
  newestRevision: number;
  countCalls(count: number): void;
  retry(batch: Batch, reason: AttemptFailure['reason']): void;
  fail(batch: Batch, reason: unknown, outcome?: FailedOutcome): void;
  retire(batch: Batch): void;
}

export class ResponseHandler {
  /** The number of attempts that the nodes have rejected. */
  rejections = 0;
  readonly #loop: RequestLoop;
  readonly #sender: Sender;
  readonly #codec: Codec;
  #reader = new ResponseReader();

  constructor(loop: RequestLoop, sender: Sender, codec: Codec) {
    this.#loop = loop;
    this.#sender = sender;
    this.#codec = codec;
  }

  /** Handles a frame from `nodeId`. If no batch is waiting for it, it only counts as progress. */
  receive(nodeId: NodeId, frame: Frame): void {
    const { transmitter } = this.#sender;
    if (frame.kind !== clientFrame.writePending) {
      transmitter.recordResponse(frame.source, frame.correlationId);
    }
    const batch = transmitter.batchOf(frame.correlationId);
    if (batch === undefined) return;
    this.#loop.routing.recordContact(nodeId);
    try {
      if (frame.kind === clientFrame.writeResponse) this.#handleResponse(batch, frame);
      else if (frame.kind === clientFrame.partOfResponse) this.#handleResponsePart(batch, frame);
      else if (frame.kind === clientFrame.writePending) this.#sender.postponeResend(batch);
      else if (frame.kind === clientFrame.refusal) this.#handleRejection(batch, nodeId, frame);
    } catch (error) {
      // A malformed response fails only its own batch, not the whole client.
      this.#loop.fail(batch, permanentRejection(batch, 'malformed', error));
    }
  }

  /** Drops the last response, whose bytes may be part of a ring buffer. */
  releaseResponse(): void {
    this.#reader = new ResponseReader();
  }

  /**
   * Handles a complete response. A reader keeps its last response alive, so callers pass a
   * temporary `reader` for a large one.
   */
  #handleResponse(batch: Batch, response: ByteRange, reader: ResponseReader = this.#reader): void {
    reader.reset(response);
    this.#loop.newestRevision = Math.max(this.#loop.newestRevision, reader.revision);
    // A _deferral_ means that the nodes did not apply the batch, and that it must be resent under
    // new serial numbers. A settlement claim (`settlement.ts`) receives the response of the failed
    // batch that it asks about, so a deferral in that response does not apply to the claim.
    if (reader.isDeferral && batch.codes[0] !== op.claim) {
      this.#sender.deferred(batch);
      return;
    }
    this.#sender.accepted(batch, reader.byteLength);
    if (batch.registers) {
      this.#handleRegistration(batch, registeredClientId(batch, reader));
    } else if (batch.options.isRead) {
      settleReads(batch, reader, this.#codec);
    } else if (!settleWrites(batch, reader)) {
      if (!this.#sender.expired(batch)) this.#loop.fail(batch, sessionExpired(batch));
      return;
    }
    this.#loop.newestRevision = Math.max(this.#loop.newestRevision, reader.revision);
    if (hasRemainder(batch, reader.count)) {
      this.#loop.countCalls(-dropCompleted(batch, reader.count));
      if (batch.options.isRead) this.#sender.sendRemainder(batch);
      else this.#sender.deferred(batch);
      return;
    }
    this.#loop.retire(batch);
    batch.dropCalls();
  }

  /**
   * Handles the response to opening a session. `clientId` is 0 if there is no space for its name.
   */
  #handleRegistration(registration: Batch, clientId: number): void {
    this.#sender.registered(registration, clientId);
    if (clientId !== 0) return;
    const reason = namesFull();
    for (const batch of this.#sender.takeWaiting(registration.options.route)) {
      // The nodes do not know the session's name, so no earlier call can have applied this write.
      this.#loop.fail(batch, reason, batch.delivery.doubts.outcome);
    }
  }

  /** Handles one part of a response. The frame starts with the part's offset and the total size. */
  #handleResponsePart(batch: Batch, { bytes, start, end, correlationId }: Frame): void {
    if (end - start < partHeaderBytes) return;
    const offset = bytes.readUInt32LE(start);
    const total = bytes.readUInt32LE(start + 4);
    const partStart = start + partHeaderBytes;
    if (offset === 0 && end - partStart >= total) {
      this.#handleResponse(batch, { bytes, start: partStart, end });
      return;
    }
    if (batch.fragments?.requestId !== correlationId) {
      if (batch.fragments?.requestId === batch.delivery.requestId) return;
      batch.fragments = new Fragments(correlationId, total);
    }
    this.#sender.recordResponsePart(batch, total);
    if (!batch.fragments.add(bytes.subarray(partStart, end), offset)) return;
    this.#handleResponse(
      batch,
      { bytes: batch.fragments.bytes, start: 0, end: total },
      new ResponseReader(),
    );
  }

  /**
   * Handles a rejection. The frame holds the reason and the actor id of the leader, if it is known.
   */
  #handleRejection(
    batch: Batch,
    nodeId: NodeId,
    { bytes, start, end, correlationId }: Frame,
  ): void {
    if (end - start < rejectionBytes) return;
    const reason = rejectionReason(bytes.readUInt32LE(start));
    const isCurrent = correlationId === batch.delivery.requestId && batch.delivery.isSent;
    this.rejections += 1;
    this.#sender.recordRejection(batch, correlationId, reason);
    if (reason === 'malformed' || reason === 'wrong-machine' || reason === 'response-too-large') {
      this.#loop.fail(batch, permanentRejection(batch, reason));
      return;
    }
    if (reason === 'stopping') this.#loop.routing.suspect(nodeId, this.#loop.clock.nowMs());
    const hasOther = this.#loop.routing.handleRejection(nodeId, bytes.readUInt32LE(start + 4));
    // The rejection of an earlier attempt says nothing about the current one.
    if (!isCurrent) return;
    if (reason === 'disk-full' || reason === 'memory-full') {
      this.#loop.fail(batch, noSpace(batch, reason));
      return;
    }
    if (reason === 'out-of-order') this.#sender.goBack(batch);
    this.#sender.backOff(batch, { hasOther });
    this.#loop.retry(batch, reason);
  }
}
