/**
 * Messages for everybody: any value that can be cloned, told or asked, over the same rings.
 *
 * One messenger stands in each actor. It numbers its questions, knows which incarnation was asked,
 * and settles every question exactly once: by the answer, a time limit, an abort, or a death.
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
import { nodeDown, rejected } from '../failure.js';
import type { LinkWriter } from '../mailbox/link.js';
import type { Frame } from '../mailbox/mailbox.js';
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

/** A message that arrived. `answer` or `fail` is called once for an `ask`, never for a `tell`. */
export interface Delivered {
  /** What was sent. */
  readonly message: unknown;
  /** The actor that sent it. */
  readonly sender: ActorId;
  /** Whether the sender waits for an answer. */
  readonly isAsked: boolean;
  /** Resolves the sender's `ask` to this value. */
  answer(value: unknown): void;
  /** Rejects the sender's `ask` with this error. */
  fail(error: unknown): void;
}

/** What a messenger holds now, and what it has dropped. */
export interface MessengerCounters {
  /** Requests that wait for their answer. */
  readonly asksPending: number;
  /** Answers that wait for room in a full ring. */
  readonly answersWaiting: number;
  /** Answers dropped because too many waited; their requests time out. */
  readonly answersDropped: number;
  /** Frames that a message actor dropped because they held no message. */
  readonly unhandled: number;
}

interface PendingRequest {
  readonly peer: ActorId;
  readonly incarnation: number;
  readonly wait: Wait;
}

interface Answer {
  readonly peer: ActorId;
  readonly incarnation: number;
  readonly kind: number;
  readonly correlationId: number;
  readonly body: Buffer;
}

/** This many questions of one actor may be open. */
const asksMax = 65_536;
/** This many answers of one actor may wait for room. */
const answersWaitingMax = 4_096;

export const askOptions: OptionTable<{ timeoutMs: number; signal: AbortSignal | undefined }> = {
  timeoutMs: decimal({ min: Number.MIN_VALUE, default: 5_000 }),
  signal: optional(abortSignal),
};

/** Sends and receives the messages of one actor, and matches answers to requests. */
export class Messenger {
  readonly #clock: Clock;
  readonly #linkTo: (peer: ActorId) => LinkWriter | undefined;
  readonly #pendingRequests = new Map<number, PendingRequest>();
  readonly #waiting = new Map<ActorId, Answer[]>();
  #receive: ((delivered: Delivered) => void) | undefined;
  #answersWaiting = 0;
  #answersDropped = 0;
  #unhandled = 0;
  #lastId = 0;
  #closed: RaftError | undefined;

  constructor(clock: Clock, linkTo: (peer: ActorId) => LinkWriter | undefined) {
    this.#clock = clock;
    this.#linkTo = linkTo;
  }

  /** Sets the receiver of `tell` and `ask` messages. Without one, `ask` is refused. */
  onReceive(receive: (delivered: Delivered) => void): void {
    this.#receive = receive;
  }

  /** What it has counted. */
  get counters(): MessengerCounters {
    return {
      asksPending: this.#pendingRequests.size,
      answersWaiting: this.#answersWaiting,
      answersDropped: this.#answersDropped,
      unhandled: this.#unhandled,
    };
  }

  /**
   * Sends a message that is not answered; false when the actor is down or its ring is full.
   *
   * Throws `RAFT_VALUE_NOT_CLONEABLE`, `RAFT_VALUE_TOO_LARGE`, and `RAFT_UNKNOWN_NODE` when the two
   * are not connected.
   */
  tell<H>(ref: ActorRef<H>, message: MessageTo<H>): boolean {
    if (this.#closed) throw this.#closed;
    const link = this.#connectedTo(ref?.actor);
    if (link.send('bulk', messageKinds.tell, encode(message))) return true;
    if (link.refusal === 'too-large') throw refused(link);
    return false;
  }

  /**
   * Sends a message and resolves to its answer.
   *
   * Rejects with what the handler threw; with `RAFT_NODE_DOWN` at once when the actor is down or
   * dies, `RAFT_OVERLOADED` when its ring is full or too many requests are pending, `RAFT_TIMEOUT`,
   * the signal's reason, `RAFT_STOPPED` when this side is disposed; and like `tell`.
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
    if (!link.send('bulk', messageKinds.ask, encode(message), id)) throw refused(link);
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

  /** Handles a frame; returns false if it holds no message. The frame is not kept. */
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

  /** Counts a frame that `accept` did not take, and that nobody else handles. */
  countUnhandled(): void {
    this.#unhandled += 1;
  }

  /** Sends the answers that found their ring full; true when one could be sent. */
  flush(): boolean {
    if (this.#answersWaiting === 0) return false;
    let sent = 0;
    for (const [peer, waiting] of this.#waiting) {
      const left = waiting.findIndex((answer) => !this.#send(answer));
      sent += left < 0 ? waiting.length : left;
      if (left < 0) this.#waiting.delete(peer);
      else waiting.splice(0, left);
    }
    this.#answersWaiting -= sent;
    return sent > 0;
  }

  /** Rejects the pending requests to an actor that has died. */
  peerDown({ actor, incarnation }: DownNotice): void {
    for (const pendingRequest of [...this.#pendingRequests.values()]) {
      if (pendingRequest.peer !== actor || pendingRequest.incarnation > incarnation) continue;
      pendingRequest.wait.reject(nodeDown(`actor ${actor}`));
    }
  }

  /** Rejects pending and future requests with `error`. */
  close(error: RaftError): void {
    if (this.#closed) return;
    this.#closed = error;
    for (const { wait } of [...this.#pendingRequests.values()]) wait.reject(error);
    this.#waiting.clear();
    this.#answersWaiting = 0;
  }

  #connectedTo(peer: ActorId): LinkWriter {
    const link = this.#linkTo(peer);
    if (link) return link;
    throw rejected('RAFT_UNKNOWN_NODE', `no link leads to actor ${peer}; connect it first`, {
      nodeId: `actor ${peer}`,
    });
  }

  #nextId(): number {
    if (this.#pendingRequests.size >= asksMax) {
      throw rejected('RAFT_OVERLOADED', `${asksMax} questions are open`);
    }
    do this.#lastId = this.#lastId >= 0x7fffffff ? 1 : this.#lastId + 1;
    while (this.#pendingRequests.has(this.#lastId));
    return this.#lastId;
  }

  /** Who waits for this answer, unless the question was settled before. */
  #waitOf({ correlationId, source }: Frame): Wait | undefined {
    const pendingRequest = this.#pendingRequests.get(correlationId);
    return pendingRequest?.peer === source ? pendingRequest.wait : undefined;
  }

  #deliver(frame: Frame): void {
    const { source: sender, sourceIncarnation: incarnation, correlationId } = frame;
    const isAsked = frame.kind === messageKinds.ask;
    const send = (kind: number, body: Buffer): void => {
      if (isAsked) this.#answer({ peer: sender, incarnation, kind, correlationId, body });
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
    else fail(rejected('RAFT_CONTROL_FAILED', 'this actor takes no messages'));
  }

  /** Answers of one link keep their order: none overtakes one that waits. */
  #answer(answer: Answer): void {
    const waiting = this.#waiting.get(answer.peer);
    if (waiting === undefined && this.#send(answer)) return;
    if (this.#answersWaiting >= answersWaitingMax) {
      this.#answersDropped += 1;
      return;
    }
    this.#answersWaiting += 1;
    if (waiting) waiting.push(answer);
    else this.#waiting.set(answer.peer, [answer]);
  }

  /** False while the ring is full. */
  #send(answer: Answer): boolean {
    const { peer, incarnation, kind, correlationId, body } = answer;
    const link = this.#linkTo(peer);
    // Whoever asked is gone, and its questions with it: its successor must not hear the answer.
    if (link === undefined) return true;
    if (link.begin('bulk', kind, body.length, correlationId, incarnation)) {
      link.bytes.set(body, link.offset);
      link.end(body.length);
      return true;
    }
    if (link.refusal === 'too-large' && kind === messageKinds.answer) {
      const failure = encodeFailure(refused(link));
      return this.#send({ ...answer, kind: messageKinds.failure, body: failure });
    }
    return link.refusal !== 'full';
  }
}

/** Why a link did not take a message. */
function refused({ refusal, destination }: LinkWriter): RaftError {
  const name = `actor ${destination}`;
  if (refusal === 'dead') return rejected('RAFT_NODE_DOWN', `${name} is down`, { nodeId: name });
  if (refusal === 'full') return rejected('RAFT_OVERLOADED', `the ring to ${name} is full`);
  return rejected('RAFT_VALUE_TOO_LARGE', `the message does not fit the ring to ${name}`);
}
