/**
 * Implements the actor runtime's `tell` (send and forget) and `ask` (request and response) on top
 * of the binary frames that links carry. A message can be any cloneable value.
 *
 * Every actor has one `Messenger`. It gives each request a correlation id, and remembers which
 * incarnation (run) of the peer the request went to. Each request settles exactly once: by its
 * response, a timeout, an abort, or the peer's death.
 *
 * If the peer's ring buffer is full, a new message is rejected immediately. A response is instead
 * queued, up to a limit, and `flush` sends it on a later turn.
 */

import { type ErrorRecord, type RaftError, unpackError } from '../../base/errors.js';
import {
  abortSignal,
  checkOptions,
  decimal,
  type OptionTable,
  optional,
} from '../../base/options/options.js';
import type { Clock } from '../../base/time/clock.js';
import type { DownNotice } from '../down-notice.js';
import type { LinkWriter } from '../mailbox/link.js';
import type { Frame } from '../mailbox/mailbox.js';
import { nodeDown, rejected } from '../request-errors.js';
import type { ActorId } from '../space.js';
import {
  type ActorRef,
  type AnswerTo,
  decode,
  encode,
  encodeFailure,
  type MessageTo,
  messageKinds,
} from './message.js';
import { type AskOptions, Wait } from './wait.js';

/**
 * A message that an actor has received, as passed to the callback of `Messenger.onReceive`. If it
 * is a request (sent with `ask`), respond by calling either `answer` or `fail` once. If it is a
 * one-way message (sent with `tell`), call neither.
 */
export interface Delivered {
  /** A copy of the value that the sender passed to `tell` or `ask`. */
  readonly message: unknown;
  /** The id of the actor that sent the message. */
  readonly sender: ActorId;
  /** Whether the message was sent with `ask`, so that its sender is waiting for a response. */
  readonly isAsked: boolean;
  /** Responds to this request, so that the sender's call to `ask` resolves to `value`. */
  answer(value: unknown): void;
  /** Responds to this request, so that the sender's call to `ask` rejects with `error`. */
  fail(error: unknown): void;
}

/** The counts of an actor's pending `ask` requests, and of its queued and dropped messages. */
export interface MessengerCounters {
  /** The number of this actor's `ask` requests that are awaiting a response. */
  readonly asksPending: number;
  /** The number of responses to `ask` that are queued because the recipient's buffer is full. */
  readonly answersWaiting: number;
  /**
   * The number of responses to `ask` requests that this actor dropped instead of sending. A
   * response is dropped if too many are already waiting to be sent. Its request then times out.
   */
  readonly answersDropped: number;
  /**
   * The number of incoming messages that the actor dropped because it could not handle them. For
   * example, an actor defined with `messageActor` handles only messages sent with `tell` or `ask`,
   * and drops raw binary messages.
   */
  readonly unhandled: number;
}

interface PendingRequest {
  readonly peer: ActorId;
  readonly incarnation: number;
  readonly wait: Wait;
}

interface OutgoingResponse {
  readonly peer: ActorId;
  readonly incarnation: number;
  readonly kind: number;
  readonly correlationId: number;
  readonly body: Buffer;
}

/** The maximum number of pending requests per actor. */
const asksMax = 65_536;
/** The maximum number of responses per actor that can wait for space in a full ring. */
const responsesWaitingMax = 4_096;

export const askOptions: OptionTable<{ timeoutMs: number; signal: AbortSignal | undefined }> = {
  timeoutMs: decimal({ min: Number.MIN_VALUE, default: 5_000 }),
  signal: optional(abortSignal),
};

/**
 * Sends and receives messages for one actor (a message-driven worker). It supports one-way messages
 * (`tell`) and requests (`ask`), and matches each response to its request.
 */
export class Messenger {
  readonly #clock: Clock;
  readonly #linkTo: (peer: ActorId) => LinkWriter | undefined;
  readonly #pendingRequests = new Map<number, PendingRequest>();
  readonly #waiting = new Map<ActorId, OutgoingResponse[]>();
  #receive: ((delivered: Delivered) => void) | undefined;
  #responsesWaiting = 0;
  #responsesDropped = 0;
  #unhandled = 0;
  #lastId = 0;
  #closed: RaftError | undefined;

  constructor(clock: Clock, linkTo: (peer: ActorId) => LinkWriter | undefined) {
    this.#clock = clock;
    this.#linkTo = linkTo;
  }

  /**
   * Sets the callback for incoming `tell` and `ask` messages. Without one, every `ask` is rejected.
   */
  onReceive(receive: (delivered: Delivered) => void): void {
    this.#receive = receive;
  }

  /** A copy of the messenger's counts of pending requests, and of queued and dropped messages. */
  get counters(): MessengerCounters {
    return {
      asksPending: this.#pendingRequests.size,
      answersWaiting: this.#responsesWaiting,
      answersDropped: this.#responsesDropped,
      unhandled: this.#unhandled,
    };
  }

  /**
   * Sends a message to an actor without expecting a response. Returns false if the recipient is
   * down or its message buffer is full.
   *
   * Throws `RAFT_VALUE_NOT_CLONEABLE` or `RAFT_VALUE_TOO_LARGE` if the message cannot be sent, and
   * `RAFT_UNKNOWN_NODE` if the two actors are not connected.
   */
  tell<H>(ref: ActorRef<H>, message: MessageTo<H>): boolean {
    if (this.#closed) throw this.#closed;
    const link = this.#connectedTo(ref?.actor);
    if (link.send('bulk', messageKinds.tell, encode(message))) return true;
    if (link.refusal === 'too-large') throw rejectionError(link);
    return false;
  }

  /**
   * Sends a request to an actor, and resolves to its response.
   *
   * Rejects with the handler's error if it throws, with the signal's reason on abort, or with:
   *
   * - `RAFT_NODE_DOWN` as soon as the recipient is down or dies.
   * - `RAFT_OVERLOADED` if its message buffer is full or too many requests are pending.
   * - `RAFT_TIMEOUT` after `timeoutMs` (default 5,000).
   * - `RAFT_STOPPED` if the sender is disposed.
   * - `RAFT_VALUE_NOT_CLONEABLE` or `RAFT_VALUE_TOO_LARGE` if the message cannot be sent.
   * - `RAFT_UNKNOWN_NODE` if the two actors are not connected.
   */
  async ask<H, const M extends MessageTo<H>>(
    ref: ActorRef<H>,
    message: M,
    options: AskOptions = {},
  ): Promise<AnswerTo<H, M>> {
    const { timeoutMs, signal } = checkOptions(askOptions, options);
    if (this.#closed) throw this.#closed;
    signal?.throwIfAborted();
    const link = this.#connectedTo(ref?.actor);
    const peer = link.destination;
    const id = this.#nextId();
    if (!link.send('bulk', messageKinds.ask, encode(message), id)) throw rejectionError(link);
    const wait = new Wait({
      ...options,
      timeoutMs,
      clock: this.#clock,
      name: `actor ${peer}`,
      onEnd: () => this.#pendingRequests.delete(id),
    });
    this.#pendingRequests.set(id, { peer, incarnation: link.destinationIncarnation, wait });
    return (await wait.promise) as AnswerTo<H, M>;
  }

  /**
   * Passes an incoming binary message (a frame) to the messenger, and returns whether the messenger
   * handled it.
   *
   * The messenger handles messages that were sent with `tell` or `ask`, and responses to `ask`.
   * Your own code must handle any other frame. The messenger keeps no reference to the frame.
   */
  accept(frame: Frame): boolean {
    switch (frame.kind) {
      case messageKinds.tell:
      case messageKinds.ask:
        this.#deliver(frame);
        return true;
      case messageKinds.answer:
        this.#waitOf(frame)?.resolve(decode(frame));
        return true;
      case messageKinds.failure:
        this.#waitOf(frame)?.reject(unpackError(decode(frame) as ErrorRecord));
        return true;
      default:
        return false;
    }
  }

  /**
   * Adds one to `counters.unhandled`, the number of incoming messages that were dropped. Call it
   * when you drop a message that neither `Messenger.accept` nor your own code handles.
   */
  countUnhandled(): void {
    this.#unhandled += 1;
  }

  /**
   * Retries sending the responses that were queued because the recipient's buffer was full. Returns
   * true if any was sent.
   */
  flush(): boolean {
    if (this.#responsesWaiting === 0) return false;
    let sent = 0;
    for (const [peer, waiting] of this.#waiting) {
      const left = waiting.findIndex((answer) => !this.#send(answer));
      sent += left < 0 ? waiting.length : left;
      if (left < 0) this.#waiting.delete(peer);
      else waiting.splice(0, left);
    }
    this.#responsesWaiting -= sent;
    return sent > 0;
  }

  /** Rejects the pending `ask` requests to an actor that has died, with `RAFT_NODE_DOWN`. */
  peerDown({ actor, incarnation }: DownNotice): void {
    for (const pendingRequest of [...this.#pendingRequests.values()]) {
      if (pendingRequest.peer !== actor || pendingRequest.incarnation > incarnation) continue;
      pendingRequest.wait.reject(nodeDown(`actor ${actor}`));
    }
  }

  /** Closes the messenger, so that pending and future `ask` requests reject with `error`. */
  close(error: RaftError): void {
    if (this.#closed) return;
    this.#closed = error;
    for (const { wait } of [...this.#pendingRequests.values()]) wait.reject(error);
    this.#waiting.clear();
    this.#responsesWaiting = 0;
  }

  #connectedTo(peer: ActorId): LinkWriter {
    const link = this.#linkTo(peer);
    if (link) return link;
    throw rejected(
      'RAFT_UNKNOWN_NODE',
      `The sender is not connected to actor ${peer}. ` +
        'Connect the two actors with supervisor.connect() first.',
      {
        nodeId: `actor ${peer}`,
      },
    );
  }

  #nextId(): number {
    if (this.#pendingRequests.size >= asksMax) {
      throw rejected(
        'RAFT_OVERLOADED',
        `Too many ask() requests are pending (the limit is ${asksMax}). ` +
          'Await some of them before sending more.',
      );
    }
    do this.#lastId = this.#lastId >= 0x7fffffff ? 1 : this.#lastId + 1;
    while (this.#pendingRequests.has(this.#lastId));
    return this.#lastId;
  }

  /** Finds the pending request that a response belongs to, unless it has already been settled. */
  #waitOf({ correlationId, source }: Frame): Wait | undefined {
    const pendingRequest = this.#pendingRequests.get(correlationId);
    return pendingRequest?.peer === source ? pendingRequest.wait : undefined;
  }

  #deliver(frame: Frame): void {
    const { source: sender, sourceIncarnation: incarnation, correlationId } = frame;
    const isAsked = frame.kind === messageKinds.ask;
    const send = (kind: number, body: Buffer): void => {
      if (isAsked) this.#respond({ peer: sender, incarnation, kind, correlationId, body });
    };
    const fail = (error: unknown): void => send(messageKinds.failure, encodeFailure(error));
    const answer = (value: unknown): void => {
      try {
        send(messageKinds.answer, encode(value));
      } catch (error) {
        fail(error);
      }
    };
    if (this.#receive) this.#receive({ message: decode(frame), sender, isAsked, answer, fail });
    else
      fail(
        rejected(
          'RAFT_CONTROL_FAILED',
          'The receiving actor has no message handlers. ' +
            'Define it with messageActor(), or call messenger.onReceive() in it.',
        ),
      );
  }

  /** Sends a response, or queues it if the ring is full. Responses to one peer keep their order. */
  #respond(answer: OutgoingResponse): void {
    const waiting = this.#waiting.get(answer.peer);
    if (waiting === undefined && this.#send(answer)) return;
    if (this.#responsesWaiting >= responsesWaitingMax) {
      this.#responsesDropped += 1;
      return;
    }
    this.#responsesWaiting += 1;
    if (waiting) waiting.push(answer);
    else this.#waiting.set(answer.peer, [answer]);
  }

  /** Tries to send a response. Returns false if the ring is full and it must be retried. */
  #send(answer: OutgoingResponse): boolean {
    const { peer, incarnation, kind, correlationId, body } = answer;
    const link = this.#linkTo(peer);
    // The requester is gone, so drop the response. Its successor must not receive it.
    if (link === undefined) return true;
    if (link.begin('bulk', kind, body.length, correlationId, incarnation)) {
      link.bytes.set(body, link.offset);
      link.end(body.length);
      return true;
    }
    if (link.refusal === 'too-large' && kind === messageKinds.answer) {
      const failure = encodeFailure(rejectionError(link));
      return this.#send({ ...answer, kind: messageKinds.failure, body: failure });
    }
    return link.refusal !== 'full';
  }
}

/** Creates the error that explains why a link rejected a frame. */
function rejectionError({ refusal, destination }: LinkWriter): RaftError {
  const name = `actor ${destination}`;
  if (refusal === 'dead') {
    const message =
      `The message was not sent because ${name} is down. ` +
      'If the actor is restarted, send the message again.';
    return rejected('RAFT_NODE_DOWN', message, { nodeId: name });
  }
  if (refusal === 'full') {
    return rejected(
      'RAFT_OVERLOADED',
      `The message was not sent because the message buffer for ${name} is full. ` +
        'Try again once the actor has caught up.',
    );
  }
  return rejected(
    'RAFT_VALUE_TOO_LARGE',
    `The message is too large for the buffer of the link to ${name}. ` +
      "Send a smaller message, or raise 'bulkBytes' in the supervisor's 'linkOptions' " +
      'or in connect().',
  );
}
