/**
 * The interface between the store client's request loop (`Requests`) and its long-running work that
 * is not tied to a single call: watches, and the _holds_ that ask the nodes to keep old revisions
 * for scans and transactions. `ClientWatches` implements it.
 */
import type { Frame } from '../../actor/mailbox/mailbox.ts';
import type { NodeId } from '../../raft/index.ts';

/** `Requests` calls these methods to deliver frames and to report changes among the nodes. */
export interface Background {
  /** The number of open watches, scans and transactions. */
  readonly size: number;
  /** Handles a `watch` or `hold` frame from a node. */
  receive(nodeId: NodeId, frame: Frame): void;
  /**
   * Re-examines the nodes, because one may have died or restarted, or the leader may have changed.
   */
  review(): void;
  /** Called when a node has joined or was removed. */
  nodesChanged(): void;
  /**
   * Called periodically while no call is pending. Requests any changes that have already happened
   * but that a waiting watch has not received, and returns true while there may be such changes.
   */
  pollPendingChanges(nowMs: number): boolean;
  close(): void;
}
