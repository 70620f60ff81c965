/**
 * The store client's send scheduler. `Sender` decides when each batch (a group of calls sent as one
 * request) may be sent, to which node, and under which session serial numbers.
 *
 * Every batch belongs to a _route_, which leads to the leader or to one specific node and has one
 * _outbox_ for reads and one for writes. A batch waits in its outbox for a back-off to finish, for
 * its session to be registered, for space in the serial number window, for a live node, or for
 * space in the ring buffer to that node. Whenever a wait may be over (a response arrives, the
 * thread is woken, or a timer fires), `Requests` calls `pumpAll` to send what it can.
 *
 * The sender owns the outboxes, the sessions and each batch's `BatchDelivery`. It never settles a
 * call and never calls `Requests`. Instead, `send` and `pumpAll` return reports for `Requests` to
 * act on.
 */

import { tooLarge } from '../../api/write-limits.js';
import type { Prng } from '../../base/prng.js';
import type { Clock } from '../../base/time/clock.js';
import { bytesIn, viewOf } from '../../protocol/bytes.js';
import { commandFlag, firstFlagsOffset, op, stampBatch } from '../../protocol/command.js';
import { clientFrame, type RejectionReason, readHeaderBytes } from '../../protocol/frames.js';
import type { NodeId } from '../../raft/index.js';
import { deferringRules } from '../../state-machine/sessions/response-limits.js';
import type { ClientBounds } from '../bounds.js';
import type { ClientActor, ClientLink } from '../client-actor.js';
import { nodeDown } from '../failure.js';
import type { Routing } from '../routing/routing.js';
import {
  type AttemptFailure,
  type Batch,
  type BatchDelivery,
  type BatchOutbox,
  batchOfOne,
  type ClientRoute,
  emptyBatch,
  unstamped,
} from './batch.js';
import type { ClientSession } from './client-session.js';

export interface SenderParts {
  readonly actor: ClientActor;
  readonly routing: Routing;
  readonly clock: Clock;
  readonly bounds: ClientBounds;
  /** Provides the jitter for back-off delays. */
  readonly prng: Prng;
  /** `hostFormat` and `owner` are documented on `Requests`. */
  readonly hostFormat: () => number;
  readonly owner: string;
}

/** An event that occurred during sending, and that `Requests` must handle. */
export type SenderReport =
  /**
   * The sender created a batch that registers a session. Its deadline must be tracked like any
   * other.
   */
  | { readonly kind: 'registering'; readonly batch: Batch }
  /**
   * The outcome of this failed batch is unknown, and the nodes are about to discard its response.
   */
  | { readonly kind: 'in-doubt'; readonly batch: Batch }
  /** The batch can never be sent, and was removed from its outbox. */
  | { readonly kind: 'undeliverable'; readonly batch: Batch; readonly reason: unknown };

const noReports: readonly SenderReport[] = [];
const requestIdMax = 0x7fffffff;
/** The shortest time in which a node that is not overloaded can be expected to respond. */
const lastAttemptMs = 25;

export class Sender {
  /** The total size of the batches that have been sent and are not settled. */
  sentBytes = 0;
  readonly #parts: SenderParts;
  /**
   * The routes that `pumpAll` visits. The route of a named session is included only while it has
   * work.
   */
  readonly #routes = new Set<ClientRoute>();
  /** The attempts that may still get a response, by request id. Rejected attempts are removed. */
  readonly #awaited = new Map<number, Batch>();
  readonly #counts = { attempts: 0, blocked: 0 };
  #lastId = 0;
  #sequence = 0;
  #registrations = 0;
  #movedBytes = 0;
  /**
   * Routes that are waiting to register a session because `registrationsMax` was reached, oldest
   * first.
   */
  readonly #unregistered = new Set<ClientRoute>();
  readonly #reports: SenderReport[] = [];

  constructor(parts: SenderParts) {
    this.#parts = parts;
  }

  /** See `ClientCounters`. */
  get counters(): { attempts: number; blocked: number; awaited: number } {
    return { ...this.#counts, awaited: this.#awaited.size };
  }

  addRoute(route: ClientRoute): void {
    this.#routes.add(route);
  }

  /**
   * Returns the batch that was sent with this request id, if a response to that attempt is still
   * accepted.
   */
  batchOf(requestId: number): Batch | undefined {
    return this.#awaited.get(requestId);
  }

  // ── sending ──

  /** Queues a new batch, and sends it immediately if possible. */
  send(batch: Batch): readonly SenderReport[] {
    const { route } = batch.options;
    this.#sequence += 1;
    deliveryOf(batch).sequence = this.#sequence;
    // A settlement claim (`settlement.ts`) already has its serial numbers, so it need not wait
    // behind batches that still need theirs.
    batch.outbox[batch.delivery.session ? 'repeats' : 'fresh'].push(batch);
    this.#routes.add(route);
    this.#pump(route, batch.outbox);
    return this.#takeReports();
  }

  /** Sends every batch that can be sent now, on all routes. */
  pumpAll(): readonly SenderReport[] {
    for (const route of this.#routes) {
      // Check for removal first, so that the pumps below have failed all of a removed node's
      // batches before its route is dropped.
      const isRemoved = route.pin !== undefined && !this.#parts.routing.has(route.pin);
      this.#pump(route, route.writes);
      this.#pump(route, route.reads);
      if (route.writes.inFlight === 0) this.#confirm(route);
      if (isRemoved) this.#routes.delete(route);
      if (route.session.name !== '' && this.#hasNoWork(route)) this.#routes.delete(route);
    }
    for (const route of this.#unregistered) {
      if (this.#registrations >= this.#parts.bounds.registrationsMax) break;
      this.#unregistered.delete(route);
      this.#routes.add(route);
      this.#pump(route, route.writes);
    }
    return this.#takeReports();
  }

  /** Queues a batch for a retry after its current attempt failed. */
  retry(batch: Batch, reason: AttemptFailure['reason']): void {
    const delivery = deliveryOf(batch);
    delivery.lastFailure = { nodeId: delivery.nodeId, reason };
    batch.outbox.lastFailure = delivery.lastFailure;
    this.#queue(batch, 'repeats');
  }

  /**
   * Resends the batch that precedes this one in its session. The leader reported that it has not
   * received that batch, so it was lost or delayed.
   */
  retryPredecessor(batch: Batch): void {
    const { session, requestId } = batch.delivery;
    const before = session?.predecessorOf(batch);
    if (before && before.delivery.requestId < requestId) this.#queue(before, 'repeats');
  }

  /**
   * Starts a back-off after the current attempt was rejected. `hasOther` says whether there is
   * another node to try.
   */
  backOff(batch: Batch, { hasOther }: { readonly hasOther: boolean }): void {
    const delivery = deliveryOf(batch);
    delivery.rejections += 1;
    // The first redirect to another node is followed immediately, but a chain of redirects is not.
    if (hasOther && batch.options.route.pin === undefined && delivery.rejections === 1) return;
    batch.outbox.backOff(this.#parts.clock.nowMs(), this.#parts.prng);
  }

  /** Cancels all back-offs, because there is a new leader to try. */
  endBackOffs(): void {
    for (const { writes, reads } of this.#routes) {
      writes.endBackOff();
      reads.endBackOff();
    }
  }

  /**
   * Queues what is left of a batch after a partial response. Responses to earlier attempts no
   * longer match the shortened batch, so they are ignored.
   */
  sendRemainder(batch: Batch): void {
    this.#forgetAttempts(batch);
    this.#queue(batch, 'repeats');
  }

  /** Gives a settlement claim the session and serial numbers of the batch that it asks about. */
  shareSerials(claim: Batch, { delivery: { session, firstSerial } }: Batch): void {
    Object.assign(deliveryOf(claim), { session, firstSerial });
  }

  // ── responses from the nodes ──

  accepted(batch: Batch, responseBytes: number): void {
    batch.outbox.accepted();
    batch.delivery.session?.recordResponse(batch, responseBytes);
  }

  /**
   * Handles a batch that the nodes deferred because they hold too many unconfirmed responses. No
   * attempt has applied it or ever will, so it is queued to get new serial numbers.
   */
  deferred(batch: Batch): void {
    const delivery = deliveryOf(batch);
    delivery.session?.defer();
    delivery.doubts.rejectedAll();
    delivery.lastFailure = { nodeId: delivery.nodeId, reason: 'deferred' };
    batch.outbox.lastFailure = delivery.lastFailure;
    batch.outbox.backOff(this.#parts.clock.nowMs(), this.#parts.prng);
    this.#renumber(batch);
  }

  /** Restarts the resend timer, because a node is still working on the batch. */
  postponeResend(batch: Batch): void {
    deliveryOf(batch).sentAtMs = this.#parts.clock.nowMs();
  }

  /**
   * Records the arrival of one frame of a multi-frame response. This restarts the resend timer,
   * because a large response may take longer than the resend timeout.
   */
  recordResponsePart(batch: Batch, responseBytes: number): void {
    const { outbox, options } = batch;
    this.postponeResend(batch);
    if (options.isRead) return;
    outbox.partAtMs = batch.delivery.sentAtMs;
    outbox.largestResponseBytes = Math.max(outbox.largestResponseBytes, responseBytes);
  }

  /** Records that a node rejected the attempt with this request id. */
  recordRejection(batch: Batch, requestId: number, reason: RejectionReason): void {
    this.#awaited.delete(requestId);
    if (reason !== 'in-doubt') clearDoubt(batch);
  }

  /**
   * Records the response to a registration. `clientId` is 0 if the nodes did not open a session.
   */
  registered({ registers }: Batch, clientId: number): void {
    registers?.registered(clientId);
  }

  /**
   * Handles a batch whose session the nodes no longer know. If its commands certainly were not
   * applied, it is queued for a new session. Returns false if they may have been applied.
   */
  expired(batch: Batch): boolean {
    const delivery = deliveryOf(batch);
    if (delivery.session) batch.options.route.renewSession(delivery.session);
    clearDoubt(batch);
    if (delivery.doubts.outcome === 'unknown') return false;
    this.#renumber(batch);
    return true;
  }

  #renumber(batch: Batch): void {
    this.#forgetAttempts(batch);
    deliveryOf(batch).session = undefined;
    this.#queue(batch, 'fresh');
  }

  // ── finished batches ──

  /**
   * Removes and returns the writes that are waiting for a session, after the nodes declined to open
   * it.
   */
  takeWaiting({ writes }: ClientRoute): Batch[] {
    return writes.fresh.takeAll();
  }

  /**
   * Drops all state for a settled batch. If the batch was a registration, the writes of its route
   * can proceed.
   */
  forget(batch: Batch): void {
    this.#forgetAttempts(batch);
    this.sentBytes -= batch.delivery.sentBytes;
    this.#movedBytes -= batch.delivery.movedBytesMax;
    if (batch.delivery.attempts > 0) batch.outbox.inFlight -= 1;
    if (batch.outbox.inFlight === 0) batch.outbox.largestResponseBytes = 0;
    batch.delivery.session?.predecessorOf(batch);
    if (batch.registers === undefined) return;
    batch.registers.registration = undefined;
    this.#registrations -= 1;
    // Move the route to the end of the iteration order, or it would overtake routes whose sessions
    // opened earlier.
    this.#routes.delete(batch.options.route);
    this.#routes.add(batch.options.route);
  }

  /**
   * Makes the nodes keep the response to a failed batch, by not confirming it, so that
   * `error.settle()` can request it.
   */
  keepResponse(batch: Batch): void {
    deliveryOf(batch).isInDoubt = true;
  }

  dropResponse(batch: Batch): void {
    deliveryOf(batch).isInDoubt = false;
  }

  #queue(batch: Batch, queue: 'repeats' | 'fresh'): void {
    const delivery = deliveryOf(batch);
    // A batch that is already queued for a retry stays where it is.
    if (!delivery.isSent) return;
    delivery.isSent = false;
    batch.outbox[queue].push(batch);
    this.#routes.add(batch.options.route);
  }

  #forgetAttempts(batch: Batch): void {
    const delivery = deliveryOf(batch);
    if (delivery.attempts === 0) return;
    this.#awaited.delete(delivery.requestId);
    if (delivery.earlierIds === undefined) return;
    for (const id of delivery.earlierIds) this.#awaited.delete(id);
    delivery.earlierIds = undefined;
  }

  /**
   * Whether the route of a named session has nothing to send until a response or another call
   * arrives.
   */
  #hasNoWork(route: ClientRoute): boolean {
    const { writes, session } = route;
    if (writes.repeats.peek() !== undefined) return false;
    const isWaiting = session.registration !== undefined || this.#unregistered.has(route);
    return isWaiting || writes.fresh.peek() === undefined;
  }

  /** Sends as many batches from an outbox as possible, retries first. */
  #pump(route: ClientRoute, outbox: BatchOutbox): void {
    if (outbox.repeats.peek() === undefined && outbox.fresh.peek() === undefined) return;
    const { routing, clock } = this.#parts;
    // Test whether the node is running rather than whether it is linked, because the link to a new
    // node may not have arrived yet.
    if (route.pin !== undefined && routing.incarnation(route.pin) === 0) {
      this.#failOutbox(outbox, route.pin);
      return;
    }
    const nowMs = clock.nowMs();
    if (nowMs >= outbox.notBeforeMs && this.#pumpRepeats(outbox, nowMs)) {
      this.#pumpFresh(route, outbox, nowMs);
    }
  }

  /**
   * Sends the batches that are queued for a retry. Returns false if one is blocked, in which case
   * all later batches are blocked too.
   */
  #pumpRepeats({ repeats, fresh }: BatchOutbox, nowMs: number): boolean {
    for (let batch = repeats.peek(); batch; batch = repeats.peek()) {
      if (wantsSerials(batch)) fresh.push(batch);
      else if (!isTooLate(batch, nowMs) && !this.#attempt(batch, nowMs)) return false;
      repeats.shift();
    }
    return true;
  }

  #pumpFresh(route: ClientRoute, outbox: BatchOutbox, nowMs: number): void {
    const { fresh, repeats } = outbox;
    const { underWayMax } = this.#parts.bounds;
    for (let batch = fresh.peek(); batch; batch = fresh.peek()) {
      if (batch.delivery.attempts === 0 && outbox.inFlight >= underWayMax) return;
      if (wantsSerials(batch) && !this.#takeSerials(route, batch, nowMs)) return;
      fresh.shift();
      if (this.#attempt(batch, nowMs)) continue;
      repeats.push(batch);
      return;
    }
  }

  /**
   * Assigns serial numbers to a write batch. Returns false while the batch must wait for its
   * session, or for space in the window.
   */
  #takeSerials(route: ClientRoute, batch: Batch, nowMs: number): boolean {
    const { session } = route;
    if (session.mustRegister(this.#parts.hostFormat())) {
      if (session.registration === undefined) this.#register(route, batch, nowMs);
      return false;
    }
    for (const one of session.takeDoubts()) this.#reports.push({ kind: 'in-doubt', batch: one });
    if (route.expired?.lastOpen() || !session.admits(batch.commands)) return false;
    const delivery = deliveryOf(batch);
    if (batch.movedBytesMax > delivery.movedBytesMax && !this.#mayDefer(session)) {
      const wanted = this.#movedBytes + batch.movedBytesMax;
      if (this.#movedBytes > 0 && wanted > this.#parts.bounds.movedBytesMax) return false;
      this.#movedBytes = wanted;
      delivery.movedBytesMax = batch.movedBytesMax;
    }
    route.expired = undefined;
    delivery.session = session;
    delivery.firstSerial = session.assignSerials(batch);
    return true;
  }

  /**
   * Whether the nodes may defer this session's batches. Deferral requires new serial numbers, which
   * is impossible in a named session because the caller chooses them.
   */
  #mayDefer({ name }: ClientSession<Batch>): boolean {
    return name === '' && this.#parts.hostFormat() >= deferringRules;
  }

  /**
   * Confirms the responses received so far with an empty batch, so that the nodes can discard large
   * ones. If this frame is lost, the nodes merely keep them longer.
   */
  #confirm({ session, pin }: ClientRoute): void {
    const { actor, routing, bounds } = this.#parts;
    const stamp = session.takeConfirmation(bounds.unconfirmedBytesMax);
    const nodeId = stamp && this.#mayDefer(session) && (pin ?? routing.leaderId);
    if (!stamp || !nodeId || !routing.has(nodeId)) return;
    const link = actor.link(routing.actorOf(nodeId));
    link?.send('bulk', clientFrame.write, emptyBatch(stamp), this.#nextId());
  }

  /**
   * Registers the route's session on behalf of its first write, `waiting`. The registration has the
   * same deadline as that write.
   */
  #register(route: ClientRoute, waiting: Batch, nowMs: number): void {
    const { name } = route.session;
    if (name !== '' && this.#registrations >= this.#parts.bounds.registrationsMax) {
      this.#unregistered.add(route);
      return;
    }
    this.#registrations += 1;
    const options = { ...waiting.options, signal: undefined };
    const command = route.session.beginRegistration(this.#parts.owner, this.#parts.hostFormat());
    const batch = batchOfOne(options, waiting.deadlineMs, command);
    batch.registers = route.session;
    route.session.registration = batch;
    this.#reports.push({ kind: 'registering', batch });
    if (!this.#attempt(batch, nowMs)) route.writes.repeats.push(batch);
  }

  /**
   * Sends one attempt of a batch. Returns false if the batch must wait, because no node can accept
   * it now.
   */
  #attempt(batch: Batch, nowMs: number): boolean {
    const { actor, routing } = this.#parts;
    const nodeId = batch.options.route.pin ?? routing.pick(nowMs);
    if (nodeId === undefined) return false;
    const destination = routing.actorOf(nodeId);
    const link = actor.link(destination);
    if (link === undefined) return false;
    const requestId = this.#nextId();
    if (!this.#write(batch, link, requestId)) return this.#handleSendFailure(link, batch, nodeId);
    const delivery = deliveryOf(batch);
    if (delivery.attempts > 0) {
      delivery.earlierIds ??= [];
      delivery.earlierIds.push(delivery.requestId);
      // With `retry` there is no limit on attempts, so only the most recent ones are tracked.
      if (delivery.earlierIds.length > this.#parts.bounds.earlierAttemptsMax)
        this.#awaited.delete(delivery.earlierIds.shift() ?? 0);
    }
    delivery.requestId = requestId;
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
    delivery.isSent = true;
    this.#awaited.set(requestId, batch);
    this.#counts.attempts += 1;
    return true;
  }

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
    if (session && batch.codes[0] !== op.claim && this.#mayDefer(session)) {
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

  /**
   * Reports all batches in an outbox as undeliverable, because the node that they are pinned to is
   * down.
   */
  #failOutbox({ repeats, fresh }: BatchOutbox, nodeId: string): void {
    for (const batch of [...repeats.takeAll(), ...fresh.takeAll()]) {
      const reason = nodeDown(batch, nodeId, this.#parts.routing);
      this.#reports.push({ kind: 'undeliverable', batch, reason });
    }
  }

  #takeReports(): readonly SenderReport[] {
    return this.#reports.length === 0 ? noReports : this.#reports.splice(0);
  }

  #nextId(): number {
    do this.#lastId = this.#lastId >= requestIdMax ? 1 : this.#lastId + 1;
    while (this.#awaited.has(this.#lastId));
    return this.#lastId;
  }
}

/** Returns a writable view of `batch.delivery`, which is read-only everywhere outside this file. */
function deliveryOf(batch: Batch): BatchDelivery {
  return batch.delivery;
}

/**
 * Records a node's report that one attempt had no effect. The report proves nothing if the network
 * may have duplicated a frame.
 */
function clearDoubt({ delivery }: Batch): void {
  if (!delivery.isDetoured) delivery.doubts.rejected();
}

/**
 * Whether a write is too close to its deadline for another attempt. If the nodes rejected every
 * attempt so far, the write certainly was not applied. An attempt that is still in flight at the
 * deadline would only make the outcome unknown, so the write waits for its deadline instead.
 */
function isTooLate({ options, delivery, deadlineMs }: Batch, nowMs: number): boolean {
  const { attempts, doubts } = delivery;
  const isRejected = !options.isRead && attempts > 0 && doubts.outcome === 'rejected';
  return isRejected && deadlineMs - nowMs < Math.min(lastAttemptMs, options.timeoutMs / 10);
}

function wantsSerials({ delivery, options, registers }: Batch): boolean {
  return delivery.session === undefined && !options.isRead && registers === undefined;
}
