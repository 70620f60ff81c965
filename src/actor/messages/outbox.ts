/**
 * Sends an actor's responses to requests (`ask`) from other actors. Messages travel through
 * fixed-size ring buffers. If the requester's buffer is full, the response waits here, in order,
 * until `flush` can send it. A response that is too large to ever fit is replaced by a failure that
 * says so.
 *
 * Each requester has its own queue, and two rules limit it once it is full (`isBacklogged`):
 *
 * 1. The actor's `Messenger` rejects new requests before their handlers run. Simply not reading
 *    requests is not an option: responses arrive in the same ring buffer, so two actors that ask
 *    each other would deadlock.
 * 2. If a handler that was already running responds, the thread blocks until the requester has made
 *    room, because nothing else stops the other running handlers from producing their responses. If
 *    the requester has stopped reading, the response is replaced by a short failure. Reserving the
 *    largest possible size for each handler instead would allow only a few dozen of them to run,
 *    and deadlock handlers that wait for each other.
 */
import { deserialize, serialize } from 'node:v8';
import { messageKinds } from '../mailbox/envelope.ts';
import type { LinkWriter } from '../mailbox/link-writer.ts';
import type { ActorId } from '../space.ts';
import { type Failure, summaryOf } from './failure.ts';
import { packThrown } from './thrown.ts';

/** The request that a response belongs to. */
export interface ReturnAddress {
  readonly peer: ActorId;
  readonly incarnation: number;
  readonly correlationId: number;
}

interface Response {
  readonly to: ReturnAddress;
  readonly kind: number;
  readonly body: Buffer;
}

interface Queue {
  readonly responses: Response[];
  bytes: number;
  refusals: number;
  /** How long the thread has blocked for this queue since a response last left it. */
  blockedMs: number;
}

/** How many bytes of responses may wait for one requester before its requests are rejected. */
const backlogBytesMax = 128 * 2 ** 20;
/** The approximate memory that a waiting response needs in addition to its body. */
const overheadBytes = 256;
/** A response of up to this size is kept even in a full queue, because replacing it saves little. */
const smallBytesMax = 256;
/** A requester has stopped reading if it makes no room while the thread blocks for this long. */
const blockedMsMax = 1_000;
const pollMs = 1;

/** The maximum number of pending requests per actor. */
export const asksMax = 65_536;

const refusal = serialize({ kind: 'backlog' } satisfies Failure);
const overflow = serialize({ kind: 'response-overflow' } satisfies Failure);

export class Outbox {
  /** The number of responses that are waiting for space. */
  waiting = 0;
  /** The number of responses whose requester had died, been disconnected or stopped reading. */
  dropped = 0;
  readonly #linkTo: (peer: ActorId) => LinkWriter | undefined;
  readonly #queues = new Map<ActorId, Queue>();

  constructor(linkTo: (peer: ActorId) => LinkWriter | undefined) {
    this.#linkTo = linkTo;
  }

  isBacklogged(peer: ActorId): boolean {
    return (this.#queues.get(peer)?.bytes ?? 0) >= backlogBytesMax;
  }

  respond(to: ReturnAddress, value: unknown): void {
    let body: Buffer;
    try {
      body = serialize(value);
    } catch (error) {
      this.fail(to, { kind: 'response-not-cloneable', error: summaryOf(packThrown(error)) });
      return;
    }
    this.#post({ to, kind: messageKinds.response, body });
  }

  fail(to: ReturnAddress, failure: Failure): void {
    this.#post({ to, kind: messageKinds.failure, body: serialize(failure) });
  }

  /**
   * Rejects a request because of the backlog. If more rejections are queued than a requester can
   * have pending requests, it has stopped reading and lets its requests time out, so further
   * rejections are dropped.
   */
  refuse(to: ReturnAddress): void {
    if ((this.#queues.get(to.peer)?.refusals ?? 0) >= asksMax) this.dropped += 1;
    else this.#post({ to, kind: messageKinds.failure, body: refusal });
  }

  /** Sends as many waiting responses as fit. Returns true if any has left the queue. */
  flush(): boolean {
    const before = this.waiting;
    for (const peer of this.#queues.keys()) this.#flushTo(peer);
    return this.waiting < before;
  }

  clear(): void {
    this.#queues.clear();
    this.waiting = 0;
  }

  #flushTo(peer: ActorId): void {
    const queue = this.#queues.get(peer);
    if (queue === undefined) return;
    const { responses } = queue;
    const left = responses.findIndex((response) => !this.#send(response));
    for (const { body } of responses.splice(0, left < 0 ? responses.length : left)) {
      queue.bytes -= body.length + overheadBytes;
      if (body === refusal) queue.refusals -= 1;
      queue.blockedMs = 0;
      this.waiting -= 1;
    }
    if (left < 0) this.#queues.delete(peer);
  }

  #post(response: Response): void {
    const { to, body } = response;
    const fits = body.length <= smallBytesMax || this.#waitForRoom(to.peer);
    this.#enqueue(fits ? response : { to, kind: messageKinds.failure, body: overflow });
  }

  /** Blocks until a requester's queue is not full. Returns false if it has stopped reading. */
  #waitForRoom(peer: ActorId): boolean {
    for (;;) {
      this.#flushTo(peer);
      const queue = this.#queues.get(peer);
      if (queue === undefined || !this.isBacklogged(peer)) return true;
      if (queue.blockedMs >= blockedMsMax) return false;
      // Count pauses instead of reading a clock, which would advance while the process is frozen.
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, pollMs);
      queue.blockedMs += pollMs;
    }
  }

  /** Sends a response, or queues it if it does not fit or earlier ones are waiting. */
  #enqueue(response: Response): void {
    const { peer } = response.to;
    if (!this.#queues.has(peer) && this.#send(response)) return;
    const queue = this.#queues.get(peer) ?? { responses: [], bytes: 0, refusals: 0, blockedMs: 0 };
    this.#queues.set(peer, queue);
    queue.responses.push(response);
    queue.bytes += response.body.length + overheadBytes;
    if (response.body === refusal) queue.refusals += 1;
    this.waiting += 1;
  }

  /** Tries to send a response. Returns false if the ring is full and it must be retried. */
  #send(response: Response): boolean {
    const { to, kind, body } = response;
    const link = this.#linkTo(to.peer);
    // Pass the incarnation, so that the response is not delivered if the requester has restarted.
    if (link?.begin('bulk', kind, body.length, to.correlationId, to.incarnation)) {
      link.bytes.set(body, link.offset);
      link.end(body.length);
      return true;
    }
    if (link?.refusal === 'full') return false;
    if (link?.refusal === 'too-large') {
      return this.#send({ to, kind: messageKinds.failure, body: serialize(smaller(response)) });
    }
    this.dropped += 1;
    return true;
  }
}

/** Returns the failure to send instead of a response that is too large. */
function smaller({ kind, body }: Response): Failure {
  if (kind === messageKinds.response) return { kind: 'response-too-large' };
  const failure: Failure = deserialize(body);
  return failure.kind === 'thrown' || failure.kind === 'relayed'
    ? { kind: 'error-too-large', error: summaryOf(failure.error) }
    : { kind: failure.kind };
}
