/** The internal bounds of a node. No option changes them, and the simulator makes them tiny. */
import { type StoreBounds, storeBounds } from '../state-machine/bounds.js';
import { pieceBounds } from '../state-machine/snapshot/contents-snapshot.js';

export interface NodeBounds extends StoreBounds {
  /** Keys that one flush may change, even within an entry (`state-machine/work.ts`). They take 1 to 4 ms. */
  readonly applyStepsMax: number;
  /** An entry of this size gets no further batch. The records that it changes must fit into a cache. */
  readonly entryBytesWanted: number;
  /** How far a request may be behind the newest of its sender, in ids. A power of two, from 32. */
  readonly windowIds: number;
  /** Clients whose last batch the leader remembers (`write-order.ts`). */
  readonly orderedClientsMax: number;
  /** An answer to reads of this length takes a few ms. */
  readonly readBytesWanted: number;
  /** Bytes of answers after which further reads wait for the next turn. */
  readonly turnReadBytesMax: number;
  /** Of a part of an answer or a report. A longer one would keep other frames waiting. */
  readonly answerPartBytesMax: number;
  /** Well below the largest frame of a control ring, which is half of 64 KiB. */
  readonly controlAnswerBytesMax: number;
  /** Changes, ranges and watches that one turn looks at. */
  readonly watchLooksMax: number;
  /** Watches of ended feeds that one turn removes. */
  readonly watchRemovalsMax: number;
  /** A report of changes that has so many bytes is full. */
  readonly reportBytesWanted: number;
  /** Bytes of reports that may be unconfirmed. Every ring has room for them. */
  readonly reportWindowBytes: number;
  /** With more unconfirmed bytes, a report asks for a confirmation. Less than the window. */
  readonly confirmBytes: number;
  /** After changes of so many bytes, the client hears how far its watches have come. */
  readonly milestoneBytes: number;
  /** Updates in one frame. They fit into the smallest entry, and so into every ring. */
  readonly lockUpdatesMax: number;
  /** Threads, or single leases, that one batch ends. It fits into the smallest entry. */
  readonly endedOwnersMax: number;
  /** Batches for silent clients that one turn gathers. */
  readonly silentBatchesMax: number;
  /** Leases that one search finds. The next search follows when they are proposed. */
  readonly silentLeasesMax: number;
  /** From so many peers on, those that have ended are forgotten. The gateway can be asked again. */
  readonly knownOwnersMax: number;
  /** Of the pieces in which a checkpoint is written. */
  readonly pieceBytes: number;
  readonly pieceLooksMax: number;
  /** A shorter part of a snapshot would not be worth the answer of its follower. */
  readonly snapshotPartBytesMin: number;
  /** Bytes of a snapshot that a start reads at once. */
  readonly restoreBytes: number;
  /** A new leader reads the first piece before it answers a write, with code that is still cold. */
  readonly digestPieceBytes: number;
  /** The most work in the background that one turn does. It takes several ms. */
  readonly turnBytesMax: number;
  /** The same while clients write. It takes less time than a sync. */
  readonly busyTurnBytes: number;
}

export const nodeBounds: NodeBounds = {
  ...storeBounds,
  applyStepsMax: 2_048,
  entryBytesWanted: 2 ** 18,
  windowIds: 4_096,
  orderedClientsMax: 4_096,
  readBytesWanted: 2 ** 21,
  turnReadBytesMax: 2 ** 22,
  answerPartBytesMax: 2 ** 18,
  controlAnswerBytesMax: 2 ** 14,
  watchLooksMax: 40_000,
  watchRemovalsMax: 1_000,
  reportBytesWanted: 2 ** 18,
  reportWindowBytes: 2 ** 20,
  confirmBytes: 2 ** 15,
  milestoneBytes: 2 ** 18,
  lockUpdatesMax: 128,
  endedOwnersMax: 16,
  silentBatchesMax: 32,
  silentLeasesMax: 4_096,
  knownOwnersMax: 4_096,
  pieceBytes: 2 ** 15,
  pieceLooksMax: pieceBounds.pieceLooksMax,
  snapshotPartBytesMin: 2 ** 14,
  restoreBytes: 2 ** 20,
  digestPieceBytes: 2 ** 13,
  turnBytesMax: 2 ** 20,
  busyTurnBytes: 2 ** 16,
};
