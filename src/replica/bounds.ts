/**
 * The internal limits of a node: batch sizes, windows, and how much work one iteration of its loop
 * may do. No user option changes them. They are collected in one object so that the simulator can
 * substitute tiny values and reach the edge cases.
 */
import { type StoreBounds, storeBounds } from '../state-machine/bounds.ts';
import { pieceLimits } from '../state-machine/snapshot/contents-snapshot.ts';

export interface NodeBounds extends StoreBounds {
  /**
   * The maximum number of keys that the state machine changes in one loop iteration, which takes 1
   * to 4 ms. It then pauses, even in the middle of an entry (`state-machine/work.ts`).
   */
  readonly applyStepsMax: number;
  /**
   * The target size of a log entry. No more batches are added to an entry of this size, so that the
   * records that it changes fit into a CPU cache.
   */
  readonly entryBytesWanted: number;
  /**
   * The size of the duplicate filter's window: how many ids a request may be behind its sender's
   * newest one. Must be a power of two, at least 32.
   */
  readonly windowIds: number;
  /** The number of clients whose last batch the leader remembers (`write-order.ts`). */
  readonly orderedClientsMax: number;
  /** The target size of the response to one batch of reads. Building it takes a few ms. */
  readonly readBytesWanted: number;
  /** After this many bytes of read responses, further reads wait for the next loop iteration. */
  readonly turnReadBytesMax: number;
  /**
   * The maximum size of one part of a response or watch report. A larger part would delay other
   * frames.
   */
  readonly responsePartBytesMax: number;
  /**
   * The largest write response that is sent on the control lane, the small ring buffer for urgent
   * messages. This is well below that lane's maximum frame size, which is half of 64 KiB.
   */
  readonly controlResponseBytesMax: number;
  /**
   * The number of changes, ranges and watches that one loop iteration examines to serve watches.
   */
  readonly watchLooksMax: number;
  /**
   * The number of watches of closed feeds (clients' change streams) that one loop iteration
   * removes.
   */
  readonly watchRemovalsMax: number;
  /** A watch report (a message with changes) is sent once it has reached this size. */
  readonly reportBytesWanted: number;
  /**
   * The bytes of watch reports that a client may leave unacknowledged. Every ring buffer can hold
   * this much.
   */
  readonly reportWindowBytes: number;
  /**
   * Above this many unacknowledged bytes, a watch report requests an acknowledgement. Must be less
   * than `reportWindowBytes`.
   */
  readonly confirmBytes: number;
  /**
   * After this many bytes of changes, a client is notified of how far its watches have progressed.
   */
  readonly milestoneBytes: number;
  /**
   * The number of lock updates in one frame. They fit into the smallest allowed entry size, and
   * therefore into every ring buffer.
   */
  readonly lockUpdatesMax: number;
  /**
   * The maximum number of commands in a batch that releases leases. Each command releases either
   * the leases of one exited thread, or one lease of a client that an injected fault has cut off.
   * The limit keeps the batch within the smallest allowed entry size.
   */
  readonly endedOwnersMax: number;
  /**
   * The maximum number of batches that the leader proposes in one loop iteration to release the
   * leases of clients that an injected fault has cut off.
   */
  readonly silentBatchesMax: number;
  /**
   * The maximum number of expired or revoked leases that the leader collects in one scan of the
   * clients that an injected fault has cut off. The next scan runs once their release is proposed.
   */
  readonly silentLeasesMax: number;
  /**
   * The size limit of a node's cache of lease owners in other processes. At this size, the node
   * evicts the owners that are dead or whose state is unknown. If it needs one again, it queries
   * the gateway, the actor that serves those processes.
   */
  readonly knownOwnersMax: number;
  /** The size of the pieces in which a snapshot is written. */
  readonly pieceBytes: number;
  /**
   * The maximum number of keys, including deleted ones, that are scanned to write one piece of a
   * snapshot.
   */
  readonly pieceLooksMax: number;
  /**
   * The minimum size of an InstallSnapshot part. A smaller one would not be worth the round trip.
   */
  readonly snapshotPartBytesMin: number;
  /** The number of snapshot bytes that a starting node reads at a time. */
  readonly restoreBytes: number;
  /**
   * The size of the pieces that the corruption check reads. A new leader reads the first piece
   * before it responds to any write, while its code is still unoptimized.
   */
  readonly digestPieceBytes: number;
  /**
   * The maximum amount of background work in one loop iteration, in bytes. This takes several ms.
   */
  readonly turnBytesMax: number;
  /**
   * The amount of background work in one loop iteration while clients are writing, in bytes. This
   * takes less time than a disk sync.
   */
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
  responsePartBytesMax: 2 ** 18,
  controlResponseBytesMax: 2 ** 14,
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
  pieceLooksMax: pieceLimits.pieceLooksMax,
  snapshotPartBytesMin: 2 ** 14,
  restoreBytes: 2 ** 20,
  digestPieceBytes: 2 ** 13,
  turnBytesMax: 2 ** 20,
  busyTurnBytes: 2 ** 16,
};
