/** What a cluster knows of its nodes outside their logs. With a `dataDir` it is on disk. */
import type { Configuration, NodeId } from '../../raft/index.js';

export interface MembershipRecord {
  /** The voters that the cluster began with. */
  readonly founders: readonly NodeId[];
  /** The nodes that exist. Every voter of a configuration that may still count is among them. */
  readonly nodes: readonly NodeId[];
  /** The new nodes of a change that is not complete. If it fails, they are removed again. */
  readonly tentative: readonly NodeId[];
  /** Nodes that are gone and may have voted. No other node may get their names. */
  readonly former: readonly NodeId[];
  /** The newest configuration that a leader has reported. The logs may have a newer one. */
  readonly configuration: Configuration;
  /** False from before a change is proposed until its outcome is known. */
  readonly isSettled: boolean;
}
