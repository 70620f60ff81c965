/** What a client does beside its calls: watches, and holds of the history. */
import type { Frame } from '../../actor/mailbox/mailbox.js';
import type { NodeId } from '../../raft/index.js';

/** `Requests` gives it its frames, and tells it of changes among the nodes. */
export interface Background {
  /** Watches, scans and transactions that have not ended. */
  readonly size: number;
  /** Handles a `watch` or a `hold`. */
  receive(nodeId: NodeId, frame: Frame): void;
  /** A node may have died or come back, or another one may lead. */
  review(): void;
  /** A node has joined, or was removed. */
  nodesChanged(): void;
  /** No call is pending. True if the program still waits for changes that have happened. */
  pursue(nowMs: number): boolean;
  close(): void;
}
