/**
 * The membership record: what a cluster knows about its nodes outside of their Raft logs.
 *
 * With a `dataDir`, it is stored as `members.json`. It tells a start which nodes to open before any
 * log is read, and whether an interrupted membership change still needs cleaning up. The logs
 * remain authoritative for who votes.
 */
import type { Configuration, NodeId } from '../../raft/index.ts';

export interface MembershipRecord {
  /** The initial members: the voters that the cluster was bootstrapped with. */
  readonly founders: readonly NodeId[];
  /**
   * The nodes that exist. This includes every voter of any configuration that may still be in
   * effect.
   */
  readonly nodes: readonly NodeId[];
  /**
   * The nodes added by a change that is not yet complete. If the change fails, they are removed
   * again.
   */
  readonly tentative: readonly NodeId[];
  /** Removed nodes that may have voted. Their names must never be reused. */
  readonly former: readonly NodeId[];
  /** The newest configuration that a leader has reported. The logs may have a newer one. */
  readonly configuration: Configuration;
  /** False from before a change is proposed until its outcome is known. */
  readonly isSettled: boolean;
}
