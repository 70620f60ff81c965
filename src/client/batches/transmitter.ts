/**
 * Writes the store client's batches (groups of calls sent as one request) to the nodes, and tracks
 * the attempts that may still get a response. `Sender` decides when a batch is sent.
 *
 * An _attempt_ is one transmission of a batch, as one frame to a node, through a ring buffer in
 * shared memory or, from another process, a socket. Each attempt has its own request id, which the
 * node repeats in its response. A resent batch keeps the ids of its earlier attempts, because a
 * late response to any of them settles it too.
 *
 * A request id is the low 31 bits of the attempt's _number_, which only increases. Reads have odd
 * numbers and writes even ones, so that even a response that nobody waits for can be credited to the
 * right `Backlog`.
 */

import type { ActorId } from '../../actor/space.ts';
import { tooLarge } from '../../api/write-limits.ts';
import { bytesIn, viewOf } from '../../protocol/bytes.ts';
import { commandFlag, firstFlagsOffset, op, stampBatch } from '../../protocol/command.ts';
import { clientFrame, readHeaderBytes } from '../../protocol/frames.ts';
import type { NodeId } from '../../raft/index.ts';
import type { ClientLink } from '../client-actor.ts';
import { Backlog } from './backlog.ts';
import { type Batch, type ClientRoute, emptyBatch, unstamped } from './batch.ts';
import { resendTimeoutMsMax } from './resend-timeout.ts';
import { deliveryOf, type SenderParts, type SenderReport } from './sender-parts.ts';

const requestIdMask = 0x7fffffff;

export class Transmitter {
  /** The total size of the batches that have been sent and are not settled. */
  sentBytes = 0;
  readonly #parts: SenderParts;
  readonly #reports: SenderReport[];
  /** The attempts that may still get a response, by request id. Rejected attempts are removed. */
  readonly #awaited = new Map<number, Batch>();
  readonly #counts = { attempts: 0, blocked: 0 };
  /** The backlogs of the nodes, by `backlogKey`. */
  readonly #backlogs = new Map<number, Backlog>();
  #lastNumber = 0;

  constructor(parts: SenderParts, reports: SenderReport[]) {
    this.#parts = parts;
    this.#reports = reports;
  }

  /** See `ClientCounters`. */
  get counters(): { attempts: number; blocked: number; awaited: number } {
    return { ...this.#counts, awaited: this.#awaited.size };
  }

  /**
   * Returns the batch that was sent with this request id, if a response to that attempt is still
   * accepted.
   */
  batchOf(requestId: number): Batch | undefined {
    return this.#awaited.get(requestId);
  }

  /** Records that a node has finished with an attempt, whether or not the attempt is awaited. */
  recordResponse(node: ActorId, requestId: number): void {
    // The mask takes the difference modulo 2^31, which gives the newest number with this id.
    const number = this.#lastNumber - ((this.#lastNumber - requestId) & requestIdMask);
    const backlog = this.#backlogs.get(backlogKey(node, isReadId(requestId)));
    backlog?.recordResponse(number, this.#parts.clock.nowMs());
  }

  /** Stops waiting for the current attempt of a batch, which the node may still work on. */
  abandon({ state, delivery: { backlog, number, sentAtMs } }: Batch): void {
    if (state === 'sent') backlog?.abandon(number, sentAtMs);
  }

  /**
   * Sends one attempt of a batch. Returns false if the batch must wait, because no node can accept
   * it now.
   */
  attempt(batch: Batch, nowMs: number): boolean {
    const { actor, routing } = this.#parts;
    const nodeId = batch.options.route.pin ?? routing.pick(nowMs);
    if (nodeId === undefined) return false;
    const destination = routing.actorOf(nodeId);
    const link = actor.link(destination);
    if (link === undefined) return false;
    const { isRead } = batch.options;
    const backlog = this.#backlogOf(backlogKey(destination, isRead), link.destinationIncarnation);
    if (!this.#admits(backlog, batch, nodeId, nowMs)) return false;
    const requestId = this.#nextId(isRead);
    if (!this.#write(batch, link, requestId)) return this.#handleSendFailure(link, batch, nodeId);
    const delivery = deliveryOf(batch);
    if (delivery.attempts > 0) this.#keepEarlierId(batch);
    delivery.requestId = requestId;
    delivery.number = this.#lastNumber;
    delivery.backlog = backlog;
    delivery.nodeId = nodeId;
    delivery.actor = destination;
    delivery.incarnation = link.destinationIncarnation;
    if (link.isDetoured) delivery.isDetoured = true;
    delivery.sentAtMs = nowMs;
    if (delivery.attempts === 0) batch.outbox.inFlight += 1;
    delivery.attempts += 1;
    this.sentBytes += batch.byteLength - delivery.sentBytes;
    delivery.sentBytes = batch.byteLength;
    delivery.doubts.sent();
    batch.state = 'sent';
    this.#awaited.set(requestId, batch);
    this.#counts.attempts += 1;
    return true;
  }

  /**
   * Confirms the responses received so far with an empty batch, so that the nodes can discard large
   * ones. If this frame is lost, the nodes merely keep them longer.
   */
  confirm({ session, pin }: ClientRoute): void {
    const { actor, routing, bounds } = this.#parts;
    const stamp = session.takeConfirmation(bounds.unconfirmedBytesMax);
    const nodeId = stamp && session.mayDefer && (pin ?? routing.leaderId);
    if (!stamp || !nodeId || !routing.has(nodeId)) return;
    const link = actor.link(routing.actorOf(nodeId));
    link?.send('bulk', clientFrame.write, emptyBatch(stamp), this.#nextId(false));
  }

  /** Ignores any further response to the attempt with this request id. */
  forgetAttempt(requestId: number): void {
    this.#awaited.delete(requestId);
  }

  /** Ignores any further response to all attempts that were made for a batch so far. */
  forgetAttempts(batch: Batch): void {
    const delivery = deliveryOf(batch);
    if (delivery.attempts === 0) return;
    this.#awaited.delete(delivery.requestId);
    if (delivery.earlierIds === undefined) return;
    for (const id of delivery.earlierIds) this.#awaited.delete(id);
    delivery.earlierIds = undefined;
  }

  /** Drops the attempts of a settled batch, and stops counting the batch as in flight. */
  forget(batch: Batch): void {
    this.forgetAttempts(batch);
    this.sentBytes -= batch.delivery.sentBytes;
    if (batch.delivery.attempts > 0) batch.outbox.inFlight -= 1;
    if (batch.outbox.inFlight === 0) batch.outbox.largestResponseBytes = 0;
  }

  #backlogOf(key: number, incarnation: number): Backlog {
    let backlog = this.#backlogs.get(key);
    if (backlog?.incarnation !== incarnation) {
      backlog = new Backlog(incarnation);
      this.#backlogs.set(key, backlog);
    }
    return backlog;
  }

  /** Whether a node's backlog allows a batch to be sent now, if only as a probe. */
  #admits(backlog: Backlog, batch: Batch, nodeId: NodeId, nowMs: number): boolean {
    const { resendMs } = this.#parts;
    if (!backlog.isCongested(nowMs, resendMs)) return true;
    const intervalMs = Math.min(resendMs, resendTimeoutMsMax(batch));
    const isSilent = backlog.isSilent(nowMs, intervalMs);
    if (isSilent && backlog.takeProbe(nowMs, intervalMs)) return true;
    // Silence says less than a known failure, such as a full ring buffer.
    if (isSilent) batch.outbox.lastFailure ??= { nodeId, reason: 'silent' };
    else batch.outbox.lastFailure = { nodeId, reason: 'behind' };
    return false;
  }

  /** Keeps accepting responses to the current attempt, which a new attempt is about to replace. */
  #keepEarlierId(batch: Batch): void {
    const delivery = deliveryOf(batch);
    delivery.earlierIds ??= [];
    delivery.earlierIds.push(delivery.requestId);
    // With `retry` there is no limit on attempts, so only the most recent ones are tracked.
    if (delivery.earlierIds.length > this.#parts.bounds.earlierAttemptsMax) {
      this.#awaited.delete(delivery.earlierIds.shift() ?? 0);
    }
  }

  /**
   * Fills in the batch's session header, and sends it. Returns false if the link did not accept it.
   */
  #write(batch: Batch, link: ClientLink, requestId: number): boolean {
    const { memory, byteLength } = batch;
    const { session, firstSerial } = batch.delivery;
    const { isRead } = batch.options;
    const stamp = session
      ? {
          clientId: session.clientId,
          firstSerial,
          lowestSerial: session.lowestSerial,
          follows: session.follows(batch),
        }
      : unstamped;
    stampBatch(viewOf(memory), isRead ? readHeaderBytes : 0, stamp);
    if (session && batch.codes[0] !== op.claim && session.mayDefer) {
      memory[firstFlagsOffset] = (memory[firstFlagsOffset] ?? 0) | commandFlag.mayDefer;
    }
    const kind = isRead ? clientFrame.read : clientFrame.write;
    const body = bytesIn({ bytes: memory, start: 0, end: byteLength });
    return link.send('bulk', kind, body, requestId);
  }

  /**
   * Handles a batch that the link's ring buffer did not accept. Returns true if it never will, in
   * which case the batch is reported as undeliverable.
   */
  #handleSendFailure(link: ClientLink, batch: Batch, nodeId: NodeId): boolean {
    if (link.refusal === 'too-large') {
      this.#reports.push({ kind: 'undeliverable', batch, reason: tooLarge(batch.byteLength - 1) });
      return true;
    }
    if (link.refusal === 'full') {
      this.#counts.blocked += 1;
      batch.outbox.lastFailure = { nodeId, reason: 'full' };
    }
    return false;
  }

  #nextId(isRead: boolean): number {
    for (;;) {
      this.#lastNumber += 1;
      const id = this.#lastNumber & requestIdMask;
      if (isReadId(id) === isRead && id !== 0 && !this.#awaited.has(id)) return id;
    }
  }
}

function isReadId(requestId: number): boolean {
  return requestId % 2 === 1;
}

/** Reads and writes have separate backlogs, because a read does not wait for earlier writes. */
function backlogKey(node: ActorId, isRead: boolean): number {
  return 2 * node + (isRead ? 1 : 0);
}
