/**
 * The store client's send scheduler. `Sender` decides when each batch (a group of calls sent as one
 * request) may be sent, to which node, and under which session serial numbers. The nodes use those
 * numbers to recognize retries (`client-session.ts`).
 *
 * Every batch belongs to a _route_, which leads to the leader or to one specific node and has one
 * _outbox_ for reads and one for writes. A batch waits in its outbox for a back-off to finish, for
 * its session to be registered, for space in the serial number window, for a live node, for that
 * node to catch up (`backlog.ts`), or for space in the ring buffer or socket that leads to it.
 * Whenever a wait may be over (a response arrives, the thread is woken, or a timer fires),
 * `Requests` calls `pumpAll` to send what it can.
 *
 * The sender owns the outboxes, and has two components: `SerialAssigner` registers sessions and
 * assigns serial numbers, and `Transmitter` writes each attempt to a node. Only these three change
 * a batch's `BatchDelivery`. They never settle a call and never call `Requests`. Instead, `send`
 * and `pumpAll` return reports for `Requests` to act on.
 */

import type { RejectionReason } from '../../protocol/frames.ts';
import { nodeDown } from '../failure.ts';
import type { AttemptFailure, Batch, BatchOutbox, ClientRoute } from './batch.ts';
import { deliveryOf, type SenderParts, type SenderReport } from './sender-parts.ts';
import { SerialAssigner } from './serial-assigner.ts';
import { Transmitter } from './transmitter.ts';

const noReports: readonly SenderReport[] = [];
/** The shortest time in which a node that is not overloaded can be expected to respond. */
const lastAttemptMs = 25;

export class Sender {
  readonly transmitter: Transmitter;
  readonly #serials: SerialAssigner;
  readonly #parts: SenderParts;
  /**
   * The routes that `pumpAll` visits. The route of a named session (one whose serial numbers the
   * application chooses) is included only while it has work.
   */
  readonly #routes = new Set<ClientRoute>();
  #sequence = 0;
  readonly #reports: SenderReport[] = [];

  constructor(parts: SenderParts) {
    this.#parts = parts;
    this.transmitter = new Transmitter(parts, this.#reports);
    this.#serials = new SerialAssigner(parts, this.transmitter, this.#reports);
  }

  addRoute(route: ClientRoute): void {
    this.#routes.add(route);
  }

  // ── sending ──

  /** Queues a new batch, and sends it immediately if possible. */
  send(batch: Batch): readonly SenderReport[] {
    const { route } = batch.options;
    this.#sequence += 1;
    deliveryOf(batch).sequence = this.#sequence;
    batch.state = 'queued';
    // A settlement claim, which finds out whether a failed write was applied (`settlement.ts`),
    // reuses that write's serial numbers. It need not wait behind batches that still need theirs.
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
      if (route.writes.inFlight === 0) this.transmitter.confirm(route);
      if (isRemoved) this.#routes.delete(route);
      if (route.session.name !== '' && this.#hasNoWork(route)) this.#routes.delete(route);
    }
    for (const route of this.#serials.unregistered) {
      if (this.#serials.isAtRegistrationLimit) break;
      this.#serials.unregistered.delete(route);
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
   * Goes back to the predecessor of a batch that the leader rejected as out of order. The leader has
   * not received that predecessor, and will reject all later batches too, so they are queued without
   * waiting for their rejections. Otherwise new batches would be sent behind attempts that are bound
   * to fail, and a steady client would never get back in order.
   */
  goBack(batch: Batch): void {
    const { session, number } = batch.delivery;
    if (session === undefined) return;
    const before = session.predecessorOf(batch);
    if (before && before.delivery.number < number) this.#queue(before, 'repeats');
    for (const later of session.successorsOf(batch)) this.retry(later, 'out-of-order');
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
    this.transmitter.forgetAttempts(batch);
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
    this.transmitter.forgetAttempt(requestId);
    if (reason !== 'in-doubt') clearDoubt(batch);
  }

  /**
   * Records the response to a registration. `clientId` is 0 if the nodes did not open a session.
   */
  registered({ registers }: Batch, clientId: number): void {
    if (registers) registers.clientId = clientId;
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
    this.transmitter.forgetAttempts(batch);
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
    this.transmitter.forget(batch);
    this.#serials.forget(batch);
    if (batch.registers === undefined) return;
    // Move the route to the end of the iteration order, or it would overtake routes whose sessions
    // opened earlier.
    this.#routes.delete(batch.options.route);
    this.#routes.add(batch.options.route);
  }

  #queue(batch: Batch, queue: 'repeats' | 'fresh'): void {
    // A batch that is already queued for a retry stays where it is.
    if (batch.state !== 'sent') return;
    batch.state = 'queued';
    batch.outbox[queue].push(batch);
    this.#routes.add(batch.options.route);
  }

  /**
   * Whether the route of a named session has nothing to send until a response or another call
   * arrives.
   */
  #hasNoWork(route: ClientRoute): boolean {
    const { writes, session } = route;
    if (writes.repeats.peek() !== undefined) return false;
    const isWaiting = session.registration !== undefined || this.#serials.unregistered.has(route);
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
      else if (isTooLate(batch, nowMs)) batch.state = 'given-up';
      else if (!this.transmitter.attempt(batch, nowMs)) return false;
      repeats.shift();
    }
    return true;
  }

  #pumpFresh(route: ClientRoute, outbox: BatchOutbox, nowMs: number): void {
    const { fresh, repeats } = outbox;
    const { underWayMax } = this.#parts.bounds;
    for (let batch = fresh.peek(); batch; batch = fresh.peek()) {
      if (batch.delivery.attempts === 0 && outbox.inFlight >= underWayMax) return;
      if (wantsSerials(batch) && !this.#serials.assign(route, batch, nowMs)) return;
      fresh.shift();
      if (this.transmitter.attempt(batch, nowMs)) continue;
      repeats.push(batch);
      return;
    }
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
 * deadline would only make the outcome unknown, so the write gives up and waits for its deadline.
 */
function isTooLate({ options, delivery, deadlineMs }: Batch, nowMs: number): boolean {
  const { attempts, doubts } = delivery;
  const isRejected = !options.isRead && attempts > 0 && doubts.outcome === 'rejected';
  return isRejected && deadlineMs - nowMs < Math.min(lastAttemptMs, options.timeoutMs / 10);
}

function wantsSerials({ delivery, options, registers }: Batch): boolean {
  return delivery.session === undefined && !options.isRead && registers === undefined;
}
