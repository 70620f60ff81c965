/**
 * Notifies a node's clients of the current leader and term, so that they can send their requests to
 * the leader directly. A client gets such a hint when it connects and whenever the leader changes.
 */
import type { ActorId } from '../actor/space.ts';
import { clientFrame, leaderHintBytes, noActor } from '../protocol/frames.ts';
import type { Responses } from './responses.ts';

export interface Leadership {
  readonly leader: ActorId | undefined;
  readonly term: number;
  /** The node's current time in ticks. */
  readonly ticks: number;
}

/** The minimum number of ticks between a hint and a reminder to the same client. */
const reminderTicks = 50;

export class LeaderHints {
  readonly #responses: Responses;
  readonly #leadership: () => Leadership;
  /** The connected clients, each with the tick at which it was last sent a hint. */
  readonly #notifiedAt = new Map<ActorId, number>();

  constructor(responses: Responses, leadership: () => Leadership) {
    this.#responses = responses;
    this.#leadership = leadership;
  }

  /** Sends the client a hint, and subscribes it to future leader changes. */
  notify(client: ActorId): void {
    const { leader, term, ticks } = this.#leadership();
    const body = Buffer.alloc(leaderHintBytes);
    body.writeUInt32LE(leader ?? noActor, 0);
    body.writeDoubleLE(term, 8);
    const origin = { actor: client, incarnation: 0, requestId: 0 };
    this.#responses.send(origin, 'control', clientFrame.leaderHint, body);
    this.#notifiedAt.set(client, ticks);
  }

  notifyAll(): void {
    for (const client of this.#notifiedAt.keys()) this.notify(client);
  }

  /**
   * Sends the hint again, unless the client got one recently.
   *
   * A network fault can drop a hint. Ordinary requests recover because they are rejected or
   * forwarded, but a watch would wait at the old leader forever. Nodes other than the leader
   * therefore remind the clients that have watches.
   */
  remind(client: ActorId): void {
    const notifiedAt = this.#notifiedAt.get(client) ?? Number.POSITIVE_INFINITY;
    if (this.#leadership().ticks - notifiedAt >= reminderTicks) this.notify(client);
  }

  forget(client: ActorId): void {
    this.#notifiedAt.delete(client);
  }
}
