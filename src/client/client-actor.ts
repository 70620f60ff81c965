/**
 * The transport interface through which the store client exchanges frames with the nodes. A client
 * in the same process as the nodes is an actor and uses ring buffers in shared memory. A client of
 * a shared store implements the same interface over the socket to the host, the process that runs
 * the nodes.
 */
import type { Lane, Refusal } from '../actor/mailbox/link.ts';
import type { Mailbox } from '../actor/mailbox/mailbox.ts';
import type { Silences } from '../actor/silences.ts';
import type { ActorId, Space } from '../actor/space.ts';

/**
 * The parts of an actor that a client uses: its id, its inbound mailbox, its links to the nodes,
 * and `space`, the state that all actors share, such as which of them are alive.
 */
export interface ClientActor {
  readonly id: ActorId;
  readonly space: Pick<Space, 'incarnation' | 'setWaiting'> & {
    readonly silences?: Silences;
    quietMs?(): number;
  };
  readonly mailbox: Pick<Mailbox, 'drain' | 'release'>;
  link(peer: ActorId): ClientLink | undefined;
}

/**
 * The outbound connection from a client to one node. The actor runtime's `LinkWriter` implements
 * it.
 */
export interface ClientLink {
  /** The incarnation (run) of the node that will receive the most recently sent frame. */
  readonly destinationIncarnation: number;
  /**
   * Whether the most recently sent frame was routed through the fault-injecting network, which may
   * drop or duplicate it.
   */
  readonly isDetoured: boolean;
  /** Why the most recent `send` returned false. */
  readonly refusal: Refusal;
  send(lane: Lane, kind: number, body: Uint8Array, correlationId: number): boolean;
}
