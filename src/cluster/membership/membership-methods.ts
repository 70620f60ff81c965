/**
 * Declares and documents the methods of `Cluster` that change its members. The other files of this
 * folder plan and carry out the changes.
 */

import type { Selector } from '../../network/selector.ts';
import type { NodeId } from '../../raft/index.ts';
import type { AddNodeOptions, ChangeLimit, ReplaceNodeOptions } from './options.ts';

/** The methods that add, promote, remove and replace the nodes of a running cluster. */
export interface MembershipMethods {
  /**
   * Adds a node, and resolves to its name once it has caught up and become a voter.
   *
   * Pass a name, options, or a name followed by options. The default name is `n` followed by the
   * next number, such as `n4`. With `learner: true`, the node does not vote, and the call does not
   * wait for it to catch up.
   *
   * Rejects with `RAFT_CHANGE_IN_PROGRESS` while another membership change is running, with
   * `RAFT_NO_QUORUM` if the old or the new voters cannot form a majority, with
   * `RAFT_INVALID_OPTION` for invalid arguments, and with `RAFT_TIMEOUT` after `timeoutMs` (default
   * 60,000). The error's `details.outcome` is `rejected` if the change was not made, and `unknown`
   * if it may still be.
   *
   * @example
   * await cluster.addNode(); // 'n4'
   * await cluster.addNode({ learner: true }); // 'n5'
   * await cluster.addNode('standby', { learner: true });
   */
  addNode(nameOrOptions?: string | AddNodeOptions, options?: AddNodeOptions): Promise<NodeId>;

  /**
   * Promotes a learner to a voter, once it has caught up with the leader.
   *
   * Rejects with `RAFT_UNKNOWN_NODE`, with `RAFT_NODE_DOWN` if the learner is down, and with
   * `RAFT_INVALID_OPTION` if the node is already a voter. Like every membership change, it can also
   * reject with `RAFT_CHANGE_IN_PROGRESS`, `RAFT_NO_QUORUM` or `RAFT_TIMEOUT`.
   */
  promoteNode(name: NodeId, options?: ChangeLimit): Promise<void>;

  /**
   * Removes nodes permanently, deletes their data, and resolves to their names. `who` is a node
   * name, a role such as `'leader'`, or a list of these. A leader transfers leadership before it is
   * removed.
   *
   * Rejects with `RAFT_UNKNOWN_NODE`, and with `RAFT_INVALID_OPTION` if no voter would remain. Like
   * every membership change, it can also reject with `RAFT_CHANGE_IN_PROGRESS`, `RAFT_NO_QUORUM` or
   * `RAFT_TIMEOUT`.
   */
  removeNode(who: Selector, options?: ChangeLimit): Promise<NodeId[]>;

  /**
   * Replaces one node with a new one, and resolves to the new node's name. The old node may be down
   * or have lost its disk. If the old node is a learner, the new node is a learner too.
   *
   * Rejects with `RAFT_UNKNOWN_NODE`, and with `RAFT_INVALID_OPTION` unless `who` selects exactly
   * one node. Like every membership change, it can also reject with `RAFT_CHANGE_IN_PROGRESS`,
   * `RAFT_NO_QUORUM` or `RAFT_TIMEOUT`.
   */
  replaceNode(who: Selector, options?: ReplaceNodeOptions): Promise<NodeId>;

  /**
   * Adds or removes voters in a single membership change until there are `size` of them, 1 to 9.
   * Resolves to the resulting voters. Nodes that are damaged or down are removed first, and the
   * leader last.
   *
   * Rejects with `RAFT_INVALID_OPTION`, `RAFT_CHANGE_IN_PROGRESS`, `RAFT_NO_QUORUM` or
   * `RAFT_TIMEOUT`.
   */
  resize(size: number, options?: ChangeLimit): Promise<NodeId[]>;
}
