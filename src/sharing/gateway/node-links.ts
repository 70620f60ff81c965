/**
 * Sends the Raft nodes the notifications of the gateway, the actor that represents clients in other
 * processes. They say, for example, which old revisions those clients still need, and whether the
 * holder of a lease is alive. These frames must not be lost, so if a node's ring buffer is full
 * they are queued until `flush`. Each frame has a subject, and only the latest frame per subject
 * stays queued.
 */
import type { ActorContext } from '../../actor/behavior.ts';
import type { Lane } from '../../actor/mailbox/link.ts';
import type { ActorId } from '../../actor/space.ts';
import type { MemberTable } from '../../base/memory/member-table.ts';

export interface NodeFrame {
  readonly lane: Lane;
  readonly kind: number;
  readonly body?: Uint8Array;
  readonly correlationId?: number;
}

const empty = new Uint8Array(0);

export class NodeLinks {
  readonly #context: Pick<ActorContext, 'link'>;
  readonly #members: MemberTable;
  /** Frames that are waiting for space in a ring buffer, by node and subject. */
  readonly #waiting = new Map<ActorId, Map<string, NodeFrame>>();

  constructor(context: Pick<ActorContext, 'link'>, members: MemberTable) {
    this.#context = context;
    this.#members = members;
  }

  /** Sends a frame to all nodes. It replaces any queued frame with the same subject. */
  broadcast(subject: string, frame: NodeFrame): void {
    for (const actor of this.#members.actors) this.send(actor, subject, frame);
  }

  send(actor: ActorId, subject: string, frame: NodeFrame): void {
    const waiting = this.#waiting.get(actor);
    if (waiting !== undefined) waiting.set(subject, frame);
    else if (!this.#trySend(actor, frame)) this.#waiting.set(actor, new Map([[subject, frame]]));
  }

  /** Drops the frames queued for a removed node, whose actor id may be reused for another node. */
  forget(actor: ActorId): void {
    this.#waiting.delete(actor);
  }

  /** Sends as many queued frames as now fit. */
  flush(): void {
    for (const [actor, waiting] of this.#waiting) {
      for (const [subject, frame] of waiting) {
        if (!this.#trySend(actor, frame)) break;
        waiting.delete(subject);
      }
      if (waiting.size === 0) this.#waiting.delete(actor);
    }
  }

  /**
   * Returns false only if the ring buffer is full. A frame for a node that is down can be dropped,
   * because the node requests what it needs when it restarts.
   */
  #trySend(actor: ActorId, { lane, kind, body = empty, correlationId }: NodeFrame): boolean {
    const link = this.#context.link(actor);
    return (
      link === undefined || link.send(lane, kind, body, correlationId) || link.refusal !== 'full'
    );
  }
}
