/** The internal bounds of a client. No option changes them, and the simulator makes them tiny. */
import { type EngineBounds, engineBounds } from '../api/engine-bounds.js';
import { readerBounds } from '../state-machine/reader.js';

export interface ClientBounds extends EngineBounds {
  /** Of the stored values that one batch copies, or gets in its answer. The nodes allow no more. */
  readonly storedBytesMax: number;
  /** The nodes keep answers until a later batch confirms them. So many are not left to wait for one. */
  readonly unconfirmedBytesMax: number;
  /** The answers to the moves under way that the nodes cannot defer. They keep four times as much. */
  readonly movedBytesMax: number;
  /** Batches of one outbox. More would only wait in the nodes, and delay their heartbeats. */
  readonly underWayMax: number;
  /** Earlier attempts of a batch whose answers still count. */
  readonly earlierAttemptsMax: number;
  /** Registrations under way. A longer burst would evict its own sessions before they are used. */
  readonly registrationsMax: number;
  /** Named sessions that are kept. One that comes again after so many others registers again. */
  readonly namedRoutesMax: number;
  /** Of the memory that batches are encoded in; a longer one gets memory of its own. From 4 KiB. */
  readonly pooledBytes: number;
  /** Free buffers of that length that outlast a collection: 4 MiB. */
  readonly freeBuffersMax: number;
  /** Batches are moved to smaller memory only while more buffers than this are in use. */
  readonly unmovedBuffersMax: number;
  /** Keys that one part of a long `getMany` asks for. */
  readonly partKeysMax: number;
  /** A longer list must fit into a request, because it may have to be asked for. */
  readonly shortListMax: number;
  /** So often a list is begun again in shared memory if the history has moved past its revision. */
  readonly listTriesMax: number;
  /** See `readerBounds`. A read of an older version asks a node. */
  readonly versionsMax: number;
  /** Beyond so many waiting reads, only the results wait. That takes a third of the memory. */
  readonly waitingReadsMax: number;
  /** Tickets in one question. It fits into the smallest entry. */
  readonly askedTicketsMax: number;
  /** Revisions that a frame names. A lower bound stands for all later ones. */
  readonly heldRevisionsMax: number;
  /** A node takes a few ms for a request of this length. Two may be unconfirmed. */
  readonly watchRequestBytesMax: number;
  /** The changes that may arrive in one turn, before even the quickest program can read them. */
  readonly arrivalBytesMax: number;
  /** While so many bytes wait for the gateway, no further frame is sent. */
  readonly unsentBytesMax: number;
}

export const clientBounds: ClientBounds = {
  ...engineBounds,
  ...readerBounds,
  storedBytesMax: 2 ** 24,
  unconfirmedBytesMax: 2 ** 16,
  movedBytesMax: 2 ** 24,
  underWayMax: 1_024,
  earlierAttemptsMax: 128,
  registrationsMax: 256,
  namedRoutesMax: 1_024,
  pooledBytes: 2 ** 16,
  freeBuffersMax: 64,
  unmovedBuffersMax: 4,
  partKeysMax: 4_096,
  shortListMax: 5_000,
  listTriesMax: 3,
  waitingReadsMax: 16_384,
  askedTicketsMax: 128,
  heldRevisionsMax: 24,
  watchRequestBytesMax: 2 ** 14,
  arrivalBytesMax: 2 ** 21,
  unsentBytesMax: 2 ** 22,
};
