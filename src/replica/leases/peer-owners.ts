/**
 * What a node knows of the owners of leases in other processes. Their leases outlive a run of the
 * cluster. The gateway sees whether they live (`sharing/gateway/owners.ts`), and the leader asks it.
 */
import type { Frame } from '../../actor/mailbox/mailbox.js';
import type { ActorId } from '../../actor/space.js';
import { gatewayFrame, type OwnerState, ownerState } from '../../protocol/frames.js';
import type { NodeBounds } from '../bounds.js';
import type { Replies } from '../replies.js';

export class PeerOwners {
  readonly #replies: Pick<Replies, 'send'>;
  readonly #gateway: ActorId;
  readonly #knownMax: number;
  readonly #known = new Map<string, OwnerState>();

  constructor(replies: Pick<Replies, 'send'>, gateway: ActorId, bounds: NodeBounds) {
    this.#knownMax = bounds.knownOwnersMax;
    this.#replies = replies;
    this.#gateway = gateway;
  }

  /** The first call asks. From then on, the gateway tells of each change. */
  stateOf(owner: string): OwnerState {
    const known = this.#known.get(owner);
    if (known !== undefined) return known;
    this.#known.set(owner, ownerState.asked);
    const origin = { actor: this.#gateway, incarnation: 0, requestId: 0 };
    this.#replies.send(origin, 'control', gatewayFrame.owner, Buffer.from(owner));
    return ownerState.asked;
  }

  /** Reads an `owner` frame of the gateway. */
  hear({ bytes, start, end, correlationId }: Frame): void {
    const owner = bytes.toString('latin1', start, end);
    if (this.#known.size >= this.#knownMax) {
      for (const [name, state] of this.#known)
        if (state > ownerState.alive) this.#known.delete(name);
    }
    this.#known.set(owner, correlationId as OwnerState);
  }

  /** The gateway has started, and knows of no question. */
  forget(): void {
    this.#known.clear();
  }
}
