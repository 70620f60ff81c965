/**
 * Implements the actor runtime's `tell` (send and forget) and `ask` (request and response) on top
 * of frames. A message can be any cloneable value.
 *
 * Every actor has one `Messenger`. It gives each request a correlation id, and remembers which
 * incarnation (run) of the peer the request went to. Each request settles exactly once: by its
 * response, a timeout, an abort, or the peer's death or disconnection.
 *
 * If the peer's ring buffer is full, a new message is rejected immediately. A response instead
 * waits in the `Outbox`. The errors are in `failure.ts`.
 */

import { serialize } from 'node:v8';
import type { RaftError } from '../../base/errors.ts';
import {
  abortSignal,
  checkOptions,
  decimal,
  type OptionTable,
  optional,
} from '../../base/options/options.ts';
import { inMicrotask, isThenable } from '../../base/runtime/promises.ts';
import { type Clock, nextTick } from '../../base/time/clock.ts';
import type { DownNotice } from '../down-notice.ts';
import { messageKinds } from '../mailbox/envelope.ts';
import type { LinkWriter } from '../mailbox/link-writer.ts';
import type { Frame, Mailbox } from '../mailbox/mailbox.ts';
import { nodeDown, rejected } from '../request-errors.ts';
import type { ActorId } from '../space.ts';
import {
  type Failure,
  failureError,
  problemError,
  refusalError,
  unreachableError,
} from './failure.ts';
import { type ActorRef, type AnswerTo, decode, type MessageTo } from './message.ts';
import { asksMax, Outbox } from './outbox.ts';
import { packThrown } from './thrown.ts';
import { type AskOptions, Wait } from './wait.ts';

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
  /**
   * Responds to this request, so that the sender's call to `ask` rejects with `error`. If that is a
   * `RaftError`, the sender sees the outcome `unknown`, because the request has been delivered.
   */
  fail(error: unknown): void;
  /** @internal Like `fail`, but keeps the error's outcome, which must describe this request. */
  relay(error: unknown): void;
}

/** The counts of an actor's pending `ask` requests, and of its queued and dropped messages. */
export interface MessengerCounters {
  /** The number of this actor's `ask` requests that are awaiting a response. */
  readonly asksPending: number;
  /** The number of responses to `ask` that are queued because the recipient's buffer is full. */
  readonly answersWaiting: number;
  /**
   * The number of responses to `ask` requests that this actor dropped, because the requester had
   * died, been disconnected or stopped reading.
   */
  readonly answersDropped: number;
  /**
   * The number of incoming messages that the actor dropped because it could not handle them. For
   * example, an actor defined with `messageActor` handles only messages sent with `tell` or `ask`,
   * and drops raw frames.
   */
  readonly unhandled: number;
}

interface PendingRequest {
  readonly peer: ActorId;
  readonly incarnation: number;
  readonly wait: Wait;
}

/** What a messenger needs from its actor. */
export interface MessengerSetup {
  readonly clock: Clock;
  readonly mailbox: Mailbox;
  readonly linkTo: (peer: ActorId) => LinkWriter | undefined;
  /** Terminates the actor because of an error that no sender is waiting for. */
  readonly crash: (error: unknown) => void;
}

export const askOptions: OptionTable<{ timeoutMs: number; signal: AbortSignal | undefined }> = {
  timeoutMs: decimal({ min: Number.MIN_VALUE, default: 5_000 }),
  signal: optional(abortSignal),
};

/**
 * Sends and receives messages for one actor (a message-driven worker). It supports one-way messages
 * (`tell`) and requests (`ask`), and matches each response to its request.
 */
export class Messenger {
  readonly #setup: MessengerSetup;
  readonly #outbox: Outbox;
  readonly #pendingRequests = new Map<number, PendingRequest>();
  #receive: ((delivered: Delivered) => unknown) | undefined;
  #unhandled = 0;
  #lastId = 0;
  /** The error for messages that are sent after `close`. */
  #closed: RaftError | undefined;

  /** @internal */
  constructor(setup: MessengerSetup) {
    this.#setup = setup;
    this.#outbox = new Outbox(setup.linkTo);
  }

  /**
   * Sets the callback for incoming `tell` and `ask` messages. Without one, every `ask` is rejected.
   *
   * If the callback throws or returns a promise that rejects, an `ask` rejects with the error, and
   * a `tell` terminates the actor.
   */
  onReceive(receive: (delivered: Delivered) => void): void {
    this.#receive = receive;
  }

  /** A copy of the messenger's counts of pending requests, and of queued and dropped messages. */
  get counters(): MessengerCounters {
    return {
      asksPending: this.#pendingRequests.size,
      answersWaiting: this.#outbox.waiting,
      answersDropped: this.#outbox.dropped,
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
    if (link.send('bulk', messageKinds.tell, encode(message, link))) return true;
    if (link.refusal === 'too-large') throw refusalError(link);
    return false;
  }

  /**
   * Sends a request to an actor, and resolves to its response.
   *
   * Rejects with a copy of the handler's error, including its name, code, cause and own fields.
   * Also rejects with the signal's reason on abort, or with one of the following codes. The outcome
   * of a `RaftError` is `rejected` only if the handler did not run.
   *
   * - `RAFT_NODE_DOWN` as soon as the recipient is down, dies or is disconnected.
   * - `RAFT_OVERLOADED` if its message buffer is full, too many requests await a response, or too
   *   many of its responses are waiting to be read.
   * - `RAFT_TIMEOUT` after `timeoutMs` (default 5,000).
   * - `RAFT_STOPPED` if the sender is disposed.
   * - `RAFT_VALUE_NOT_CLONEABLE` or `RAFT_VALUE_TOO_LARGE` if the message or the response cannot be
   *   sent.
   * - `RAFT_CONTROL_FAILED` if the recipient has no handler for the message.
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
    if (!link.send('bulk', messageKinds.ask, encode(message, link), id)) throw refusalError(link);
    const wait = new Wait({
      ...options,
      timeoutMs,
      clock: this.#setup.clock,
      name: `actor ${peer}`,
      onEnd: () => this.#pendingRequests.delete(id),
    });
    this.#pendingRequests.set(id, { peer, incarnation: link.destinationIncarnation, wait });
    return (await wait.promise) as AnswerTo<H, M>;
  }

  /**
   * Passes an incoming frame to the messenger, and returns whether the messenger handled it.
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
      case messageKinds.response:
      case messageKinds.failure:
        this.#settle(frame);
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
   * true if any was sent. The runtime calls this method before each turn of the actor.
   */
  flush(): boolean {
    return this.#outbox.waiting > 0 && this.#outbox.flush();
  }

  /** Rejects the pending `ask` requests to an actor that has died, with `RAFT_NODE_DOWN`. */
  peerDown({ actor, incarnation }: DownNotice): void {
    this.#giveUp(actor, incarnation, () => nodeDown(`actor ${actor}`));
  }

  /** @internal Rejects the pending requests to an actor. Call it before detaching the link. */
  peerDetached(actor: ActorId): void {
    this.#giveUp(actor, Number.POSITIVE_INFINITY, () => problemError('disconnected', actor));
  }

  /** Closes the messenger, so that pending and future `ask` requests reject with `error`. */
  close(error: RaftError): void {
    if (this.#closed) return;
    this.#closed = rejected(error.code, error.message, { ...error.details, outcome: 'rejected' });
    for (const { wait } of [...this.#pendingRequests.values()]) wait.reject(error);
    this.#outbox.clear();
  }

  /** Rejects the requests to a peer's incarnations up to `last`, unless it has responded. */
  #giveUp(actor: ActorId, last: number, errorOf: () => RaftError): void {
    if (this.#pendingRequests.size === 0) return;
    // The notice of a death or disconnection comes through the control channel, so it can overtake
    // the peer's last responses. Settle those first.
    this.#setup.mailbox.peekResponses(actor, (frame) => this.#settle(frame));
    for (const { peer, incarnation, wait } of [...this.#pendingRequests.values()]) {
      if (peer === actor && incarnation <= last) wait.reject(errorOf());
    }
  }

  #connectedTo(peer: ActorId): LinkWriter {
    const link = this.#setup.linkTo(peer);
    if (link) return link;
    throw unreachableError(peer, this.#setup.mailbox.owner);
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

  /** Settles the request that a response belongs to, unless it has already been settled. */
  #settle(frame: Frame): void {
    const { correlationId, source, kind } = frame;
    const request = this.#pendingRequests.get(correlationId);
    if (request?.peer !== source) return;
    try {
      if (kind === messageKinds.response) request.wait.resolve(decode(frame));
      else request.wait.reject(failureError(decode(frame) as Failure, source));
    } catch (error) {
      // Decoding can fail even though encoding succeeded. For example, a worker thread has a larger
      // stack, so it can encode more deeply nested values.
      request.wait.reject(problemError('response-not-cloneable', source, error));
    }
  }

  #deliver(frame: Frame): void {
    const { source: sender, sourceIncarnation: incarnation, correlationId } = frame;
    const isAsked = frame.kind === messageKinds.ask;
    const to = { peer: sender, incarnation, correlationId };
    const outbox = this.#outbox;
    const { mailbox, crash } = this.#setup;
    const receive = this.#receive;
    if (isAsked && outbox.isBacklogged(sender)) {
      outbox.refuse(to);
      return;
    }
    if (receive === undefined) {
      if (isAsked) outbox.fail(to, { kind: 'no-handlers' });
      else this.countUnhandled();
      return;
    }
    let message: unknown;
    try {
      message = decode(frame);
    } catch (error) {
      if (isAsked) outbox.fail(to, { kind: 'not-cloneable', error: packThrown(error) });
      else crash(problemError('not-cloneable', mailbox.owner, error));
      return;
    }
    const failAs = (kind: 'thrown' | 'relayed') => (error: unknown) => {
      if (isAsked) outbox.fail(to, { kind, error: packThrown(error) });
    };
    const answer = (value: unknown): void => {
      if (isAsked) outbox.respond(to, value);
    };
    const fail = failAs('thrown');
    const onError = isAsked ? fail : crash;
    try {
      const result = receive({ message, sender, isAsked, answer, fail, relay: failAs('relayed') });
      if (!isThenable(result)) return;
      result.then(undefined, onError);
      // Run the microtasks before the next message, as a `MessagePort` does. An async handler that
      // does not wait for anything external then finishes or fails like a synchronous one.
      const resume = mailbox.suspend();
      void inMicrotask(() => void nextTick(resume));
    } catch (error) {
      onError(error);
    }
  }
}

function encode(message: unknown, { destination }: LinkWriter): Buffer {
  try {
    return serialize(message);
  } catch (error) {
    throw problemError('not-cloneable', destination, error);
  }
}
