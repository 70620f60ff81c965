/**
 * Sends the waiting batches: which batch may go, to which node, under which serial numbers.
 *
 * A batch that may not go waits in its outbox: for the end of a back-off, for its session, for room
 * in the serial window, for a node that lives, or for room in a ring. Whatever ends the wait (an
 * answer, a bell, the next pass) calls `pump` again.
 */
import type { Lane, Refusal } from '../actor/mailbox/link.js';
import type { Mailbox } from '../actor/mailbox/mailbox.js';
import type { ActorId, Space } from '../actor/space.js';
import type { Clock } from '../clock.js';
import type { FailedOutcome } from '../errors.js';
import { BatchWriter } from '../protocol/batch-writer.js';
import { bytesIn, viewOf } from '../protocol/bytes.js';
import { batchHeaderBytes, op, stampBatch } from '../protocol/command.js';
import { clientFrame, readHeaderBytes } from '../protocol/frames.js';
import { Batch, type ClientRoute, type ClientSession, type WaitingBatches } from './batch.js';
import { nodeDown, tooLarge } from './failure.js';
import type { Routing } from './routing.js';

/** What a client needs from the actor that it lives in. */
export interface ClientActor {
  readonly id: ActorId;
  readonly space: Pick<Space, 'incarnation' | 'setWaiting'>;
  readonly mailbox: Pick<Mailbox, 'drain' | 'release'>;
  link(peer: ActorId): ClientLink | undefined;
}

/** How a client writes to a node. `LinkWriter` of the actor runtime is one. */
export interface ClientLink {
  /** For the last frame: which incarnation of the node will see it. */
  readonly destinationIncarnation: number;
  /** For the last frame: whether it takes a way on which a network may lose or copy it. */
  readonly isDetoured: boolean;
  /** After a refused `send`: why. */
  readonly refusal: Refusal;
  send(lane: Lane, kind: number, body: Uint8Array, correlationId: number): boolean;
}

/** The owner of the batches that are under way. */
export interface Keeper {
  readonly routing: Routing;
  readonly clock: Clock;
  /** Takes over a batch that the sender has made: a registration. */
  adopt(batch: Batch): void;
  fail(batch: Batch, reason: unknown, outcome?: FailedOutcome): void;
}

const requestIdMax = 0x7fffffff;
/** The shortest time in which a node that is not too busy can answer. */
const lastAttemptMs = 25;
/** Registrations under way. A longer burst would evict its own sessions before they are used. */
const registrationsMax = 256;

export class Sender {
  /** Routes that `pumpAll` looks at. That of a named session is here only while it has work. */
  readonly routes: Set<ClientRoute> = new Set();
  /** Attempts that may still get an answer, by request id. Refused ones are not among them. */
  readonly awaited: Map<number, Batch> = new Map();
  /** Batches sent, each attempt counted, and times that a batch found its ring full. */
  readonly counts: { attempts: number; blocked: number } = { attempts: 0, blocked: 0 };
  readonly #actor: ClientActor;
  readonly #keeper: Keeper;
  #lastId = 0;
  #registrations = 0;
  /** Routes that wait until they may register, in their order. */
  readonly #unregistered = new Set<ClientRoute>();

  constructor(actor: ClientActor, keeper: Keeper) {
    this.#actor = actor;
    this.#keeper = keeper;
  }

  forgetAttempts(batch: Batch): void {
    if (batch.attempts === 0) return;
    this.awaited.delete(batch.requestId);
    if (batch.attempts > 1) for (const id of batch.earlierIds.splice(0)) this.awaited.delete(id);
  }

  /** A registration has ended, with a session or without one. Its writes may go on. */
  registered(route: ClientRoute, session: ClientSession): void {
    session.registration = undefined;
    this.#registrations -= 1;
    this.routes.add(route);
  }

  /** There is a new node to ask: no batch waits for the end of a back-off. */
  endBackOffs(): void {
    for (const { writes, reads } of this.routes) {
      writes.endBackOff();
      reads.endBackOff();
    }
  }

  pumpAll(): void {
    for (const route of this.routes) {
      this.pump(route, route.writes);
      this.pump(route, route.reads);
      if (route.session.name !== '' && this.#hasNoWork(route)) this.routes.delete(route);
    }
    for (const route of this.#unregistered) {
      if (this.#registrations >= registrationsMax) break;
      this.#unregistered.delete(route);
      this.routes.add(route);
      this.pump(route, route.writes);
    }
  }

  /** Whether nothing of a named session can be sent until an answer or another call comes. */
  #hasNoWork(route: ClientRoute): boolean {
    const { writes, session } = route;
    if (writes.repeats.peek() !== undefined) return false;
    const isWaiting = session.registration !== undefined || this.#unregistered.has(route);
    return isWaiting || writes.fresh.peek() === undefined;
  }

  /** Sends what may go. */
  pump(route: ClientRoute, outbox: WaitingBatches): void {
    if (outbox.repeats.peek() === undefined && outbox.fresh.peek() === undefined) return;
    const { routing, clock } = this.#keeper;
    if (route.pin !== undefined && !routing.isAlive(route.pin)) {
      this.#failAll(outbox, routing.node(route.pin).id);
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

  #pumpFresh(route: ClientRoute, { fresh }: WaitingBatches, nowMs: number): void {
    for (let batch = fresh.peek(); batch; batch = fresh.peek()) {
      if (wantsSerials(batch) && !this.#takeSerials(route, batch, nowMs)) return;
      if (!this.#attempt(batch, nowMs)) return;
      fresh.shift();
    }
  }

  /** False while the batch has to wait for its session, or for room in the window. */
  #takeSerials(route: ClientRoute, batch: Batch, nowMs: number): boolean {
    const { session } = route;
    if (session.clientId === 0) {
      if (session.registration === undefined) this.#register(route, batch, nowMs);
      return false;
    }
    if (!session.admits(batch.commands)) return false;
    session.number(batch);
    return true;
  }

  /**
   * The first write of a session opens it. The registration has the same time limit as that write.
   */
  #register(route: ClientRoute, waiting: Batch, nowMs: number): void {
    const { name } = route.session;
    if (name !== '' && this.#registrations >= registrationsMax) {
      this.#unregistered.add(route);
      return;
    }
    this.#registrations += 1;
    const memory = Buffer.allocUnsafeSlow(batchHeaderBytes + 24 + 3 * name.length);
    const writer = new BatchWriter();
    writer.reset(memory);
    writer.add(op.register, name, undefined, name === '' ? undefined : []);
    const options = { ...waiting.options, signal: undefined };
    const batch = new Batch(options, memory, waiting.deadlineMs);
    batch.byteLength = writer.finish(sessionless);
    batch.commands = 1;
    batch.registers = route.session;
    batch.state = 'queued';
    route.session.registration = batch;
    this.#keeper.adopt(batch);
    if (!this.#attempt(batch, nowMs)) route.writes.repeats.push(batch);
  }

  /** False if the batch has to wait, because no node can accept it now. */
  #attempt(batch: Batch, nowMs: number): boolean {
    const { routing } = this.#keeper;
    const slot = batch.options.route.pin ?? routing.pick(nowMs);
    const link = slot < 0 ? undefined : this.#actor.link(routing.node(slot).actor);
    if (link === undefined) return false;
    const requestId = this.#nextId();
    if (!this.#write(batch, link, requestId)) return this.#refusedBy(link, batch, slot);
    if (batch.attempts > 0) batch.earlierIds.push(batch.requestId);
    batch.requestId = requestId;
    batch.slot = slot;
    batch.nodeId = routing.node(slot).id;
    batch.incarnation = link.destinationIncarnation;
    if (link.isDetoured) batch.isDetoured = true;
    batch.sentAtMs = nowMs;
    batch.attempts += 1;
    batch.doubts.sent();
    batch.state = 'sent';
    this.awaited.set(requestId, batch);
    this.counts.attempts += 1;
    return true;
  }

  #write(batch: Batch, link: ClientLink, requestId: number): boolean {
    const { memory, session, firstSerial, byteLength } = batch;
    const { isRead } = batch.options;
    const stamp = session
      ? { clientId: session.clientId, firstSerial, lowestSerial: session.lowestSerial }
      : { ...sessionless, firstSerial: batch.firstSerial };
    stampBatch(viewOf(memory), isRead ? readHeaderBytes : 0, stamp);
    const kind = isRead ? clientFrame.read : clientFrame.write;
    const body = bytesIn({ bytes: memory, start: 0, end: byteLength });
    return link.send('bulk', kind, body, requestId);
  }

  /** The ring did not accept the batch. True if it never will. */
  #refusedBy(link: ClientLink, batch: Batch, slot: number): boolean {
    if (link.refusal === 'too-large') {
      this.#keeper.fail(batch, tooLarge(batch.byteLength - 1));
      return true;
    }
    if (link.refusal === 'full') {
      this.counts.blocked += 1;
      const nodeId = this.#keeper.routing.node(slot).id;
      batch.outbox.lastWord = { nodeId, reason: 'full' };
    }
    return false;
  }

  /** Ends the batches that wait for their session, because the nodes do not open it. */
  failWaiting({ writes }: ClientRoute, reason: unknown): void {
    for (let batch = writes.fresh.peek(); batch; batch = writes.fresh.peek()) {
      // The nodes have never heard of its name.
      this.#keeper.fail(batch, reason, batch.doubts.outcome);
    }
  }

  #failAll({ repeats, fresh }: WaitingBatches, nodeId: string): void {
    for (const queue of [repeats, fresh]) {
      for (let batch = queue.peek(); batch; batch = queue.peek()) {
        this.#keeper.fail(batch, nodeDown(batch, nodeId));
      }
    }
  }

  #nextId(): number {
    do this.#lastId = this.#lastId >= requestIdMax ? 1 : this.#lastId + 1;
    while (this.awaited.has(this.#lastId));
    return this.#lastId;
  }
}

const sessionless = { clientId: 0, firstSerial: 0, lowestSerial: 0 };

/**
 * If nodes refused every attempt of a write, it was surely not done. One more attempt that ends
 * after the deadline would only make this uncertain, so the write waits for its deadline instead.
 */
function isTooLate({ options, attempts, doubts, deadlineMs }: Batch, nowMs: number): boolean {
  const isRefused = !options.isRead && attempts > 0 && doubts.outcome === 'rejected';
  return isRefused && deadlineMs - nowMs < Math.min(lastAttemptMs, options.timeoutMs / 10);
}

function wantsSerials({ session, options, registers }: Batch): boolean {
  return session === undefined && !options.isRead && registers === undefined;
}
