/**
 * Sends the waiting batches: which batch may go, to which node, under which serial numbers.
 *
 * A batch that may not go waits in its outbox: for the end of a back-off, for its session, for room
 * in the serial window, for a node that is alive, or for room in a ring. Whatever ends the wait (an
 * answer, a bell, the next pass) makes `Requests` call `pumpAll`.
 *
 * The sender owns the outboxes, the sessions and the `BatchDelivery` of each batch. It settles no
 * call, and never calls `Requests`. Instead, `send` and `pumpAll` return reports.
 */

import { tooLarge } from '../../api/write-limits.js';
import type { Prng } from '../../base/prng.js';
import type { Clock } from '../../base/time/clock.js';
import { bytesIn, viewOf } from '../../protocol/bytes.js';
import { commandFlag, firstFlagsOffset, op, stampBatch } from '../../protocol/command.js';
import { clientFrame, type RefusalReason, readHeaderBytes } from '../../protocol/frames.js';
import type { NodeId } from '../../raft/index.js';
import { deferringRules } from '../../state-machine/sessions/answer-limits.js';
import type { ClientBounds } from '../bounds.js';
import type { ClientActor, ClientLink } from '../client-actor.js';
import { nodeDown } from '../failure.js';
import type { Routing } from '../routing/routing.js';
import {
  type Batch,
  type BatchDelivery,
  batchOfOne,
  type ClientRoute,
  emptyBatch,
  type LastWord,
  unstamped,
  type WaitingBatches,
} from './batch.js';
import type { ClientSession } from './client-session.js';

export interface SenderParts {
  readonly actor: ClientActor;
  readonly routing: Routing;
  readonly clock: Clock;
  readonly bounds: ClientBounds;
  /** For the jitter of back-offs. */
  readonly prng: Prng;
  /** See `Requests`, for both. */
  readonly hostFormat: () => number;
  readonly owner: string;
}

/** Something that happened while batches were sent. */
export type SenderReport =
  /** The sender has made a batch that opens a session. It has a deadline like any other. */
  | { readonly kind: 'registering'; readonly batch: Batch }
  /** The outcome of this failed batch is unknown, and the nodes are about to forget it. */
  | { readonly kind: 'in-doubt'; readonly batch: Batch }
  /** The batch can never be sent, and has left its outbox. */
  | { readonly kind: 'undeliverable'; readonly batch: Batch; readonly reason: unknown };

const noReports: readonly SenderReport[] = [];
const requestIdMax = 0x7fffffff;
/** The shortest time in which a node that is not too busy can answer. */
const lastAttemptMs = 25;

export class Sender {
  /** Of the batches that were sent, and are not settled. */
  sentBytes = 0;
  readonly #parts: SenderParts;
  /** Routes that `pumpAll` looks at. That of a named session is here only while it has work. */
  readonly #routes = new Set<ClientRoute>();
  /** Attempts that may still get an answer, by request id. Refused ones are not among them. */
  readonly #awaited = new Map<number, Batch>();
  readonly #counts = { attempts: 0, blocked: 0 };
  #lastId = 0;
  #sequence = 0;
  #registrations = 0;
  #movedBytes = 0;
  /** Routes that wait until they may register, in their order. */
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

  /** The batch whose attempt has this request id, if an answer to it still counts. */
  batchOf(requestId: number): Batch | undefined {
    return this.#awaited.get(requestId);
  }

  // ── sending ──

  /** Queues a new batch, and sends it at once if it may go. */
  send(batch: Batch): readonly SenderReport[] {
    const { route } = batch.options;
    this.#sequence += 1;
    deliveryOf(batch).sequence = this.#sequence;
    // A claim has its serial numbers, so it need not wait behind batches that lack theirs.
    batch.outbox[batch.delivery.session ? 'repeats' : 'fresh'].push(batch);
    this.#routes.add(route);
    this.#pump(route, batch.outbox);
    return this.#takeReports();
  }

  /** Sends what may go, on all routes. */
  pumpAll(): readonly SenderReport[] {
    for (const route of this.#routes) {
      // The pumps give up all batches for a node that was removed before them.
      const isRemoved = route.pin !== undefined && !this.#parts.routing.has(route.pin);
      this.#pump(route, route.writes);
      this.#pump(route, route.reads);
      if (route.writes.underWay === 0) this.#confirm(route);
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

  /** Queues a batch again whose current attempt has come to nothing. */
  repeat(batch: Batch, reason: LastWord['reason']): void {
    const delivery = deliveryOf(batch);
    delivery.lastWord = { nodeId: delivery.nodeId, reason };
    batch.outbox.lastWord = delivery.lastWord;
    this.#queue(batch, 'repeats');
  }

  /** The leader has not got the batch before this one. So that was lost, or is late. */
  repeatBefore(batch: Batch): void {
    const { session, requestId } = batch.delivery;
    const before = session?.before(batch);
    if (before && before.delivery.requestId < requestId) this.#queue(before, 'repeats');
  }

  /** The current attempt was refused. `hasOther`: the refusal has named another node. */
  backOff(batch: Batch, { hasOther }: { readonly hasOther: boolean }): void {
    const delivery = deliveryOf(batch);
    delivery.refusals += 1;
    // The client follows the first refusal that names another node at once, but no chain of them.
    if (hasOther && batch.options.route.pin === undefined && delivery.refusals === 1) return;
    batch.outbox.backOff(this.#parts.clock.nowMs(), this.#parts.prng);
  }

  /** There is a new node to ask: no batch waits for the end of a back-off. */
  endBackOffs(): void {
    for (const { writes, reads } of this.#routes) {
      writes.endBackOff();
      reads.endBackOff();
    }
  }

  /** The batch has become shorter. No answer to an earlier attempt fits it any more. */
  sendRemainder(batch: Batch): void {
    this.#forgetAttempts(batch);
    this.#queue(batch, 'repeats');
  }

  /** Lets a claim travel under the serial numbers of the batch that it asks about. */
  shareSerials(claim: Batch, { delivery: { session, firstSerial } }: Batch): void {
    Object.assign(deliveryOf(claim), { session, firstSerial });
  }

  // ── what the nodes have said ──

  accepted(batch: Batch, answerBytes: number): void {
    batch.outbox.accepted();
    batch.delivery.session?.answered(batch, answerBytes);
  }

  /** No attempt has applied the batch, or ever will. It waits for new serial numbers. */
  deferred(batch: Batch): void {
    const delivery = deliveryOf(batch);
    delivery.session?.defer();
    delivery.doubts.refusedAll();
    delivery.lastWord = { nodeId: delivery.nodeId, reason: 'deferred' };
    batch.outbox.lastWord = delivery.lastWord;
    batch.outbox.backOff(this.#parts.clock.nowMs(), this.#parts.prng);
    this.#renumber(batch);
  }

  /** Restarts the resend timer, because a node is still working on the batch. */
  postponeResend(batch: Batch): void {
    deliveryOf(batch).sentAtMs = this.#parts.clock.nowMs();
  }

  /** A long answer may take longer than the time after which a node counts as silent. */
  answeredInPart(batch: Batch, answerBytes: number): void {
    const { outbox, options } = batch;
    this.postponeResend(batch);
    if (options.isRead) return;
    outbox.partAtMs = batch.delivery.sentAtMs;
    outbox.longestAnswer = Math.max(outbox.longestAnswer, answerBytes);
  }

  /** A node has refused the attempt that has this request id. */
  refused(batch: Batch, requestId: number, reason: RefusalReason): void {
    this.#awaited.delete(requestId);
    if (reason !== 'in-doubt') clearDoubt(batch);
  }

  /** The nodes have answered a registration. `clientId` is 0 if they have opened no session. */
  registered({ registers }: Batch, clientId: number): void {
    registers?.registered(clientId);
  }

  /**
   * The nodes do not know the session. If the commands were surely not applied, they go into the
   * next one. False if they may have been.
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

  // ── the end of a batch ──

  /** Takes out the writes that wait for their session, because the nodes do not open it. */
  takeWaiting({ writes }: ClientRoute): Batch[] {
    return writes.fresh.takeAll();
  }

  /** The batch is settled. If it was a registration, the writes of its route may go on. */
  forget(batch: Batch): void {
    this.#forgetAttempts(batch);
    this.sentBytes -= batch.delivery.sentBytes;
    this.#movedBytes -= batch.delivery.movedBytesMax;
    if (batch.delivery.attempts > 0) batch.outbox.underWay -= 1;
    if (batch.outbox.underWay === 0) batch.outbox.longestAnswer = 0;
    batch.delivery.session?.before(batch);
    if (batch.registers === undefined) return;
    batch.registers.registration = undefined;
    this.#registrations -= 1;
    // To the end of the line, or it would overtake routes whose sessions have opened before.
    this.#routes.delete(batch.options.route);
    this.#routes.add(batch.options.route);
  }

  /** Has the nodes keep the answer of a batch that has failed, so that `settle()` can ask. */
  keepAnswer(batch: Batch): void {
    deliveryOf(batch).isInDoubt = true;
  }

  dropAnswer(batch: Batch): void {
    deliveryOf(batch).isInDoubt = false;
  }

  #queue(batch: Batch, queue: 'repeats' | 'fresh'): void {
    const delivery = deliveryOf(batch);
    // A batch that already waits for its repeat stays where it is.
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

  /** Whether nothing of a named session can be sent until an answer or another call comes. */
  #hasNoWork(route: ClientRoute): boolean {
    const { writes, session } = route;
    if (writes.repeats.peek() !== undefined) return false;
    const isWaiting = session.registration !== undefined || this.#unregistered.has(route);
    return isWaiting || writes.fresh.peek() === undefined;
  }

  #pump(route: ClientRoute, outbox: WaitingBatches): void {
    if (outbox.repeats.peek() === undefined && outbox.fresh.peek() === undefined) return;
    const { routing, clock } = this.#parts;
    // The link to a new node may still be on its way.
    if (route.pin !== undefined && routing.incarnation(route.pin) === 0) {
      this.#giveUp(outbox, route.pin);
      return;
    }
    const nowMs = clock.nowMs();
    if (nowMs >= outbox.notBeforeMs && this.#pumpRepeats(outbox, nowMs)) {
      this.#pumpFresh(route, outbox, nowMs);
    }
  }

  /** False if one is blocked: then the others are blocked, too. */
  #pumpRepeats({ repeats, fresh }: WaitingBatches, nowMs: number): boolean {
    for (let batch = repeats.peek(); batch; batch = repeats.peek()) {
      if (wantsSerials(batch)) fresh.push(batch);
      else if (!isTooLate(batch, nowMs) && !this.#attempt(batch, nowMs)) return false;
      repeats.shift();
    }
    return true;
  }

  #pumpFresh(route: ClientRoute, outbox: WaitingBatches, nowMs: number): void {
    const { fresh, repeats } = outbox;
    const { underWayMax } = this.#parts.bounds;
    for (let batch = fresh.peek(); batch; batch = fresh.peek()) {
      if (batch.delivery.attempts === 0 && outbox.underWay >= underWayMax) return;
      if (wantsSerials(batch) && !this.#takeSerials(route, batch, nowMs)) return;
      fresh.shift();
      if (this.#attempt(batch, nowMs)) continue;
      repeats.push(batch);
      return;
    }
  }

  /** False while the batch has to wait for its session, or for room in the window. */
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
    delivery.firstSerial = session.number(batch);
    return true;
  }

  /** The numbers of a named session are the caller's, so its batches cannot get new ones. */
  #mayDefer({ name }: ClientSession<Batch>): boolean {
    return name === '' && this.#parts.hostFormat() >= deferringRules;
  }

  /** Lets the nodes forget long answers. If the frame is lost, they only keep them for longer. */
  #confirm({ session, pin }: ClientRoute): void {
    const { actor, routing, bounds } = this.#parts;
    const stamp = session.takeConfirmation(bounds.unconfirmedBytesMax);
    const nodeId = stamp && this.#mayDefer(session) && (pin ?? routing.leaderId);
    if (!stamp || !nodeId || !routing.has(nodeId)) return;
    const link = actor.link(routing.actorOf(nodeId));
    link?.send('bulk', clientFrame.write, emptyBatch(stamp), this.#nextId());
  }

  /**
   * The first write of a session opens it. The registration has the same time limit as that write.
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

  /** False if the batch has to wait, because no node can accept it now. */
  #attempt(batch: Batch, nowMs: number): boolean {
    const { actor, routing } = this.#parts;
    const nodeId = batch.options.route.pin ?? routing.pick(nowMs);
    if (nodeId === undefined) return false;
    const destination = routing.actorOf(nodeId);
    const link = actor.link(destination);
    if (link === undefined) return false;
    const requestId = this.#nextId();
    if (!this.#write(batch, link, requestId)) return this.#refusedBy(link, batch, nodeId);
    const delivery = deliveryOf(batch);
    if (delivery.attempts > 0) {
      delivery.earlierIds ??= [];
      delivery.earlierIds.push(delivery.requestId);
      // With `retry`, the attempts have no end.
      if (delivery.earlierIds.length > this.#parts.bounds.earlierAttemptsMax)
        this.#awaited.delete(delivery.earlierIds.shift() ?? 0);
    }
    delivery.requestId = requestId;
    delivery.nodeId = nodeId;
    delivery.actor = destination;
    delivery.incarnation = link.destinationIncarnation;
    if (link.isDetoured) delivery.isDetoured = true;
    delivery.sentAtMs = nowMs;
    if (delivery.attempts === 0) batch.outbox.underWay += 1;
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

  /** The ring did not accept the batch. True if it never will. */
  #refusedBy(link: ClientLink, batch: Batch, nodeId: NodeId): boolean {
    if (link.refusal === 'too-large') {
      this.#reports.push({ kind: 'undeliverable', batch, reason: tooLarge(batch.byteLength - 1) });
      return true;
    }
    if (link.refusal === 'full') {
      this.#counts.blocked += 1;
      batch.outbox.lastWord = { nodeId, reason: 'full' };
    }
    return false;
  }

  /** The only node that these batches may go to is down. */
  #giveUp({ repeats, fresh }: WaitingBatches, nodeId: string): void {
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

/** Everybody may read the delivery of a batch. Only this file changes it. */
function deliveryOf(batch: Batch): BatchDelivery {
  return batch.delivery;
}

/** A node has said that an attempt had no effect. */
function clearDoubt({ delivery }: Batch): void {
  if (!delivery.isDetoured) delivery.doubts.refused();
}

/**
 * If nodes refused every attempt of a write, it was surely not done. One more attempt that ends
 * after the deadline would only make this uncertain, so the write waits for its deadline instead.
 */
function isTooLate({ options, delivery, deadlineMs }: Batch, nowMs: number): boolean {
  const { attempts, doubts } = delivery;
  const isRefused = !options.isRead && attempts > 0 && doubts.outcome === 'rejected';
  return isRefused && deadlineMs - nowMs < Math.min(lastAttemptMs, options.timeoutMs / 10);
}

function wantsSerials({ delivery, options, registers }: Batch): boolean {
  return delivery.session === undefined && !options.isRead && registers === undefined;
}
