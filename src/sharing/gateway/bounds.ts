/** The internal bounds of a gateway. No option changes them, and the simulator makes them tiny. */
import { clientBounds } from '../../client/bounds.js';

export interface GatewayBounds {
  /** Requests of all connections at the nodes. */
  readonly relayedMax: number;
  /** Reads of one connection at the nodes. Each may bring 2 MiB that its client is slow to take. */
  readonly relayedReadsMax: number;
  /** Calls of one connection that have no result yet. Its further notices wait. */
  readonly openCallsMax: number;
  /** While so many bytes of answers wait for a client, its requests are not read. */
  readonly unsentBytesWanted: number;
  /** Bytes that wait in all connections. Beyond that, the one that holds most is closed. */
  readonly bufferedBytesMax: number;
  /** After so many bytes of an answer from memory, the client has to ask again for the other keys. */
  readonly memoryBytesWanted: number;
  /** A node answers a longer list, which would keep other clients waiting. */
  readonly memoryKeysMax: number;
  /** So many ends are remembered, for commands that reach the log after the end of their owner. */
  readonly ownerEndsMax: number;
  /** Revisions that it holds for all its clients. A lower bound stands for all later ones. */
  readonly sharedRevisionsMax: number;
}

export const gatewayBounds: GatewayBounds = {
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
