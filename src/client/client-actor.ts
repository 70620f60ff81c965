/** How a client reaches the nodes: by the rings of its thread, or by the socket of a host. */
import type { Lane, Refusal } from '../actor/mailbox/link.js';
import type { Mailbox } from '../actor/mailbox/mailbox.js';
import type { Silences } from '../actor/silences.js';
import type { ActorId, Space } from '../actor/space.js';

/** What a client needs from the actor that it lives in. */
export interface ClientActor {
  readonly id: ActorId;
  readonly space: Pick<Space, 'incarnation' | 'setWaiting'> & {
    readonly silences?: Silences;
    quietMs?(): number;
  };
  readonly mailbox: Pick<Mailbox, 'drain' | 'release'>;
  link(peer: ActorId): ClientLink | undefined;
}

/** How a client writes to a node. `LinkWriter` of the actor runtime is one. */
export interface ClientLink {
  /** For the last frame: which incarnation of the node will see it. */
  readonly destinationIncarnation: number;
  /** For the last frame: whether it takes a way on which a network may lose or copy it. */
  readonly isDetoured: boolean;
  /** After a refused `send`: why. */
  readonly refusal: Refusal;
  send(lane: Lane, kind: number, body: Uint8Array, correlationId: number): boolean;
}
