/**
 * A node's cache of which peers are alive. A peer is a client in another process, not a Raft node.
 * Its leases can outlive a restart of the cluster, so the leader has to find out when to release
 * them.
 *
 * The gateway, the actor that serves other processes, monitors the peers
 * (`sharing/gateway/owners.ts`). The leader queries it once for each lease owner, and is notified
 * of changes from then on.
 */
import type { Frame } from '../../actor/mailbox/mailbox.ts';
import type { ActorId } from '../../actor/space.ts';
import { gatewayFrame, type OwnerState, ownerState } from '../../protocol/frames.ts';
import type { NodeBounds } from '../bounds.ts';
import type { Responses } from '../responses.ts';

export class PeerOwners {
  readonly #responses: Pick<Responses, 'send'>;
  readonly #gateway: ActorId;
  readonly #knownMax: number;
  readonly #known = new Map<string, OwnerState>();

  constructor(responses: Pick<Responses, 'send'>, gateway: ActorId, bounds: NodeBounds) {
    this.#knownMax = bounds.knownOwnersMax;
    this.#responses = responses;
    this.#gateway = gateway;
  }

  /**
   * Returns the cached state of an owner, the peer that holds a lease. The first call queries the
   * gateway and returns `ownerState.asked`. The states above `alive` are `dead` and `lost`
   * (unknown).
   */
  stateOf(owner: string): OwnerState {
    const known = this.#known.get(owner);
    if (known !== undefined) return known;
    this.#known.set(owner, ownerState.asked);
    const origin = { actor: this.#gateway, incarnation: 0, requestId: 0 };
    this.#responses.send(origin, 'control', gatewayFrame.owner, Buffer.from(owner));
    return ownerState.asked;
  }

  /**
   * Updates the cache from the gateway's `owner` frame, whose correlation id is the owner's state.
   */
  handleOwnerFrame({ bytes, start, end, correlationId }: Frame): void {
    const owner = bytes.toString('latin1', start, end);
    if (this.#known.size >= this.#knownMax) {
      for (const [name, state] of this.#known)
        if (state > ownerState.alive) this.#known.delete(name);
    }
    this.#known.set(owner, correlationId as OwnerState);
  }

  /** Clears the cache when the gateway has started, because it knows nothing of earlier queries. */
  clear(): void {
    this.#known.clear();
  }
}
