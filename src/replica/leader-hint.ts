/** Tells the clients of a node who leads. */
import type { ActorId } from '../actor/space.js';
import { clientFrame, leaderHintBytes, noActor } from '../protocol/frames.js';
import type { Replies } from './replies.js';

export interface Leadership {
  readonly leader: ActorId | undefined;
  readonly term: number;
  /** The clock of the node. */
  readonly ticks: number;
}

/** A client is reminded no more often than this. */
const reminderTicks = 50;

export class LeaderHints {
  readonly #replies: Replies;
  readonly #leadership: () => Leadership;
  /** Each client, with the tick of its last hint. */
  readonly #toldAt = new Map<ActorId, number>();

  constructor(replies: Replies, leadership: () => Leadership) {
    this.#replies = replies;
    this.#leadership = leadership;
  }

  /** From now on, the client hears of each change. */
  tell(client: ActorId): void {
    const { leader, term, ticks } = this.#leadership();
    const body = Buffer.alloc(leaderHintBytes);
    body.writeUInt32LE(leader ?? noActor, 0);
    body.writeDoubleLE(term, 8);
    const origin = { actor: client, incarnation: 0, requestId: 0 };
    this.#replies.send(origin, 'control', clientFrame.leaderHint, body);
    this.#toldAt.set(client, ticks);
  }

  tellAll(): void {
    for (const client of this.#toldAt.keys()) this.tell(client);
  }

  /**
   * A fault can lose a hint. A request then gets a refusal, or is forwarded. But a watch would wait
   * at the old leader for ever, so a node that does not lead reminds the clients that watch.
   */
  remind(client: ActorId): void {
    const toldAt = this.#toldAt.get(client) ?? Number.POSITIVE_INFINITY;
    if (this.#leadership().ticks - toldAt >= reminderTicks) this.tell(client);
  }

  forget(client: ActorId): void {
    this.#toldAt.delete(client);
  }
}
