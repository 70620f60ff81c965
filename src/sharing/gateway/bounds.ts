/**
 * Internal limits of the gateway, the actor that serves clients in other processes over a socket
 * and relays their requests to the Raft nodes. No option changes them. The simulator sets tiny
 * values to reach the code that handles each limit.
 */
import { clientBounds } from '../../client/bounds.ts';

export interface GatewayLimits {
  /** The maximum number of requests in flight to the nodes, across all connections. */
  readonly relayedMax: number;
  /**
   * The maximum number of reads in flight to the nodes per connection. Each can return 2 MiB, which
   * a slow client leaves in the gateway's buffers.
   */
  readonly relayedReadsMax: number;
  /**
   * The maximum number of pending calls to the gateway itself per connection. At the limit, the
   * connection's further messages wait.
   */
  readonly openCallsMax: number;
  /**
   * The gateway stops reading a client's requests while more than this many response bytes are
   * waiting to be sent to it.
   */
  readonly unsentBytesWanted: number;
  /**
   * The limit on buffered bytes across all connections. Above it, the connections with the largest
   * buffers are closed.
   */
  readonly bufferedBytesMax: number;
  /**
   * A response served from shared memory stops at this size, and the client must request the
   * remaining keys again.
   */
  readonly memoryBytesWanted: number;
  /**
   * The maximum number of keys in a read served from shared memory. A longer read would delay other
   * clients, so it is relayed to a node.
   */
  readonly memoryKeysMax: number;
  /**
   * The number of dead or lost lease owners to remember, for commands that reach the log after
   * their owner is gone.
   */
  readonly ownerEndsMax: number;
  /**
   * The maximum number of old revisions that the gateway lists individually when it asks the nodes
   * to keep history for its clients. Any later revisions are covered by a single lower bound.
   */
  readonly sharedRevisionsMax: number;
}

export const gatewayLimits: GatewayLimits = {
  relayedMax: 2 ** 17,
  relayedReadsMax: 32,
  openCallsMax: 256,
  unsentBytesWanted: 2 ** 20,
  bufferedBytesMax: 2 ** 27,
  memoryBytesWanted: 2 ** 20,
  memoryKeysMax: 5_000,
  ownerEndsMax: 4_096,
  sharedRevisionsMax: clientBounds.heldRevisionsMax,
};
