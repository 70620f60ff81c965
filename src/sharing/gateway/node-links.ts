/** The links from the gateway to all nodes, for frames that must not be lost. */
import type { ActorContext } from '../../actor/behavior.js';
import type { Lane } from '../../actor/mailbox/link.js';
import type { ActorId } from '../../actor/space.js';
import type { MemberTable } from '../../base/memory/member-table.js';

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
  /** Frames that found a full ring, by node and by what they are about. */
  readonly #waiting = new Map<ActorId, Map<string, NodeFrame>>();

  constructor(context: Pick<ActorContext, 'link'>, members: MemberTable) {
    this.#context = context;
    this.#members = members;
  }

  /** Tells all nodes. The frame takes the place of a waiting one with the same subject. */
  tellAll(subject: string, frame: NodeFrame): void {
    for (const actor of this.#members.actors) this.tell(actor, subject, frame);
  }

  tell(actor: ActorId, subject: string, frame: NodeFrame): void {
    const waiting = this.#waiting.get(actor);
    if (waiting !== undefined) waiting.set(subject, frame);
    else if (!this.#send(actor, frame)) this.#waiting.set(actor, new Map([[subject, frame]]));
  }

  /** The node was removed. Its actor may come back as another one. */
  forget(actor: ActorId): void {
    this.#waiting.delete(actor);
  }

  /** Sends what has room by now. */
  flush(): void {
    for (const [actor, waiting] of this.#waiting) {
      for (const [subject, frame] of waiting) {
        if (!this.#send(actor, frame)) break;
        waiting.delete(subject);
      }
      if (waiting.size === 0) this.#waiting.delete(actor);
    }
  }

  /** A node that is down needs nothing: its next incarnation asks. */
  #send(actor: ActorId, { lane, kind, body = empty, correlationId }: NodeFrame): boolean {
    const link = this.#context.link(actor);
    return (
      link === undefined || link.send(lane, kind, body, correlationId) || link.refusal !== 'full'
    );
  }
}
