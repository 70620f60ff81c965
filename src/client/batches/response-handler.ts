/**
 * Decides what becomes of a batch when a node responds to it. `Requests` passes each such frame to
 * `receive`, and afterwards sends whatever was queued. `batch.ts` shows the states of a batch.
 *
 * | The node sends                       | The batch is                                        |
 * | ------------------------------------ | --------------------------------------------------- |
 * | The results of all calls             | Completed                                           |
 * | The results of the first calls       | Shortened to the other calls, and queued again      |
 * | A deferral (`client-session.ts`)     | Queued again, to get new serial numbers             |
 * | That the session has expired         | Queued for a new session, or failed if it may have  |
 * |                                      | been applied                                        |
 * | A part of a response                 | Kept waiting until all parts have arrived           |
 * | That the write is in the log         | Kept waiting, with a new resend timeout             |
 * | A rejection that a retry can fix     | Queued again, usually after a back-off              |
 * | Any other rejection, or invalid data | Failed                                              |
 *
 * A batch may have been sent several times. Each of these _attempts_ has its own request id, and a
 * response to any of them counts.
 */

import type { Frame } from '../../actor/mailbox/mailbox.ts';
import type { Codec } from '../../api/codec.ts';
import type { Clock } from '../../base/time/clock.ts';
import type { ByteRange } from '../../protocol/bytes.ts';
import { op } from '../../protocol/command.ts';
import {
  clientFrame,
  type RejectionReason,
  rejectionBytes,
  rejectionReason,
} from '../../protocol/frames.ts';
import { ResponseReader } from '../../protocol/response.ts';
import type { NodeId } from '../../raft/index.ts';
import { namesFull, noSpace, permanentRejection, sessionExpired } from '../failure.ts';
import type { Routing } from '../routing/routing.ts';
import type { Batch } from './batch.ts';
import type { PassTimer } from './pass-timer.ts';
import type { PendingBatches } from './pending-batches.ts';
import { dropCompleted, hasRemainder } from './remainder.ts';
import { isWholeResponse, ResponseParts, readPart } from './response-parts.ts';
import { registeredClientId, settleReads, settleWrites } from './responses.ts';
import type { Sender } from './sender.ts';

export interface HandlerParts {
  readonly pending: PendingBatches;
  readonly sender: Sender;
  readonly routing: Routing;
  readonly passTimer: PassTimer;
  readonly clock: Clock;
  readonly codec: Codec;
}

interface Rejection {
  readonly nodeId: NodeId;
  readonly requestId: number;
  readonly reason: RejectionReason;
  /** The actor id of the leader as far as the node knows, or `noActor`. */
  readonly leader: number;
}

export class ResponseHandler {
  /** The number of attempts that the nodes have rejected. */
  rejections = 0;
  /** The newest store revision seen in any response. */
  newestRevision = 0;
  readonly #parts: HandlerParts;
  /** Reused for every response that fits into one frame. It keeps the last one's memory alive. */
  #reader = new ResponseReader();

  constructor(parts: HandlerParts) {
    this.#parts = parts;
  }

  /** Handles a frame from `nodeId`. If no batch is waiting for it, it only counts as progress. */
  receive(nodeId: NodeId, frame: Frame): void {
    const { pending, sender, routing } = this.#parts;
    const { kind, source, correlationId: requestId } = frame;
    if (kind !== clientFrame.writePending) sender.transmitter.recordResponse(source, requestId);
    const batch = sender.transmitter.batchOf(requestId);
    if (batch === undefined) return;
    routing.recordContact(nodeId);
    try {
      if (kind === clientFrame.writeResponse) this.#handleResponse(batch, frame, this.#reader);
      else if (kind === clientFrame.partOfResponse) this.#handlePart(batch, frame);
      else if (kind === clientFrame.writePending) sender.postponeResend(batch);
      else if (kind === clientFrame.refusal) {
        const rejection = readRejection(nodeId, frame);
        if (rejection) this.#handleRejection(batch, rejection);
      }
    } catch (error) {
      // A malformed response fails only its own batch, not the whole client.
      pending.fail(batch, permanentRejection(batch, 'malformed', error));
    }
  }

  /** Drops the last response, whose bytes may be part of a ring buffer. */
  releaseResponse(): void {
    this.#reader = new ResponseReader();
  }

  #handlePart(batch: Batch, frame: Frame): void {
    const part = readPart(frame);
    if (part === undefined) return;
    if (isWholeResponse(part)) {
      this.#handleResponse(batch, part, this.#reader);
      return;
    }
    const parts = partsFor(batch, frame.correlationId, part.totalBytes);
    if (parts === undefined) return;
    this.#parts.sender.recordResponsePart(batch, part.totalBytes);
    const response = parts.add(part);
    // The shared reader would keep this large response alive.
    if (response) this.#handleResponse(batch, response, new ResponseReader());
  }

  #handleResponse(batch: Batch, response: ByteRange, reader: ResponseReader): void {
    const { pending, sender } = this.#parts;
    reader.reset(response);
    this.#recordRevision(reader);
    if (isDeferred(batch, reader)) {
      sender.deferred(batch);
      return;
    }
    sender.accepted(batch, reader.byteLength);
    if (this.#deliverResults(batch, reader) === 'session-expired') {
      const isQueued = sender.expired(batch);
      if (!isQueued) pending.fail(batch, sessionExpired(batch));
      return;
    }
    // The reader has advanced to the revision of the last command.
    this.#recordRevision(reader);
    if (hasRemainder(batch, reader.count)) this.#queueRemainder(batch, reader.count);
    else pending.complete(batch);
  }

  /** Resolves or rejects each call for which the response has a result. */
  #deliverResults(batch: Batch, reader: ResponseReader): 'delivered' | 'session-expired' {
    if (batch.registers) this.#openSession(batch, registeredClientId(batch, reader));
    else if (batch.options.isRead) settleReads(batch, reader, this.#parts.codec);
    else if (!settleWrites(batch, reader)) return 'session-expired';
    return 'delivered';
  }

  /** `clientId` is 0 if the nodes have no space for the name of another session. */
  #openSession(registration: Batch, clientId: number): void {
    const { pending, sender } = this.#parts;
    sender.registered(registration, clientId);
    if (clientId !== 0) return;
    const reason = namesFull();
    for (const batch of sender.takeWaiting(registration.options.route)) {
      // The nodes do not know the session's name, so no earlier call can have applied this write.
      pending.fail(batch, reason, batch.delivery.doubts.outcome);
    }
  }

  /** Queues the calls that follow the first `completedCommands` commands of the batch. */
  #queueRemainder(batch: Batch, completedCommands: number): void {
    const { pending, sender } = this.#parts;
    pending.calls -= dropCompleted(batch, completedCommands);
    // A response ends early if the results of reads do not fit, or if the nodes defer writes.
    if (batch.options.isRead) sender.sendRemainder(batch);
    else sender.deferred(batch);
  }

  #handleRejection(batch: Batch, { nodeId, requestId, reason, leader }: Rejection): void {
    const { pending, sender, routing, passTimer, clock } = this.#parts;
    this.rejections += 1;
    sender.recordRejection(batch, requestId, reason);
    if (reason === 'malformed' || reason === 'wrong-machine' || reason === 'response-too-large') {
      // Every attempt would get this rejection.
      pending.fail(batch, permanentRejection(batch, reason));
      return;
    }
    if (reason === 'stopping') routing.suspect(nodeId, clock.nowMs());
    const hasOther = routing.handleRejection(nodeId, leader);
    // The rejection of an earlier attempt says nothing about the current one.
    if (batch.state !== 'sent' || requestId !== batch.delivery.requestId) return;
    if (reason === 'disk-full' || reason === 'memory-full') {
      pending.fail(batch, noSpace(batch, reason));
      return;
    }
    if (reason === 'out-of-order') sender.goBack(batch);
    sender.backOff(batch, { hasOther });
    sender.retry(batch, reason);
    passTimer.schedule();
  }

  #recordRevision({ revision }: ResponseReader): void {
    this.newestRevision = Math.max(this.newestRevision, revision);
  }
}

/**
 * Whether the nodes left the batch unapplied for now. The request behind `error.settle()` gets the
 * response of the batch that it asks about (`settlement.ts`), so a deferral in it is only a result.
 */
function isDeferred(batch: Batch, reader: ResponseReader): boolean {
  return reader.isDeferral && batch.codes[0] !== op.claim;
}

/**
 * Returns where to collect the response to an attempt, or `undefined` if it is to be ignored. A
 * batch collects one response at a time, and that to its current attempt is never displaced.
 */
function partsFor(batch: Batch, requestId: number, totalBytes: number): ResponseParts | undefined {
  const collectedId = batch.responseParts?.requestId;
  if (collectedId === requestId) return batch.responseParts;
  if (collectedId === batch.delivery.requestId) return undefined;
  batch.responseParts = new ResponseParts(requestId, totalBytes);
  return batch.responseParts;
}

/** Decodes a `refusal` frame. Returns `undefined` if it is too short. */
function readRejection(nodeId: NodeId, frame: Frame): Rejection | undefined {
  const { bytes, start, end, correlationId: requestId } = frame;
  if (end - start < rejectionBytes) return undefined;
  const reason = rejectionReason(bytes.readUInt32LE(start));
  return { nodeId, requestId, reason, leader: bytes.readUInt32LE(start + 4) };
}
