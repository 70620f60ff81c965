/**
 * Defines `ChangeHost`, the interface through which the coordinator of membership changes
 * (`coordinator.ts`) observes and controls a cluster: reading its status, calling nodes, creating
 * and deleting nodes, and storing the membership record (the on-disk list of nodes). The name is
 * unrelated to the host of a shared store.
 *
 * `LiveHost` implements it for a real cluster, and the simulator has its own implementation, so
 * that the same coordinator runs in both.
 */

import type { Clock } from '../../base/time/clock.ts';
import type { Selector } from '../../network/selector.ts';
import type { NodeId } from '../../raft/index.ts';
import type { NodeCall, NodeCallResult } from '../../replica/node/node-calls.ts';
import type { NodeState } from '../../status/status.ts';
import type { MemberList, ReportedMembership } from './member-list.ts';
import type { MembershipRecord } from './membership-record.ts';

export interface HostedNode {
  readonly id: NodeId;
  readonly state: NodeState;
  readonly lastApplied: number;
}

/** The state of each node, and which links between nodes are cut. */
export interface Connectivity {
  readonly nodes: readonly Pick<HostedNode, 'id' | 'state'>[];
  isCut(source: NodeId, destination: NodeId): boolean;
}

export interface HostStatus extends Connectivity {
  /** The running leader with the highest term. */
  readonly leaderId: NodeId | undefined;
  readonly nodes: readonly HostedNode[];
}

/**
 * Stores the membership record, and creates and deletes node files. See `NodeDirectories` for the
 * methods.
 */
export interface MemberDirectories {
  checkNew(nodeId: NodeId, dataDir: string | undefined): void;
  add(
    nodeId: NodeId,
    dataDir: string | undefined,
    membershipRecord: MembershipRecord,
  ): Promise<void>;
  record(membershipRecord: MembershipRecord): Promise<void>;
  remove(nodeId: NodeId, membershipRecord: MembershipRecord): Promise<void>;
}

export type ChangeCallName = 'leaderView' | 'proposeChange' | 'checkStorage';

export interface CallLimit {
  readonly signal: AbortSignal;
  /** Default: none. */
  readonly timeoutMs?: number;
}

export interface ChangeHost {
  readonly clock: Clock;
  /** Aborted when the cluster closes. */
  readonly closing: AbortSignal;
  readonly options: { readonly requestTimeoutMs: number; readonly startTimeoutMs: number };
  readonly list: MemberList;
  /** The nodes' directories, or `undefined` for an in-memory cluster. */
  readonly directories: MemberDirectories | undefined;
  status(): HostStatus;
  /** Returns the storage error that keeps a node down, if any. */
  failureOf(id: NodeId): Error | undefined;
  /**
   * Returns the nodes that a selector refers to. `leaderId` is a leader that the caller has just
   * observed.
   */
  resolve(who: Selector, leaderId: NodeId | undefined): NodeId[];
  /**
   * Throws unless this cluster supports membership changes and has the memory for `count` more
   * nodes.
   */
  checkCapacity(count: number): void;
  /**
   * Calls a method on a node. Calls to one node are handled in order, and a call that has timed out
   * may still be carried out. Rejects with a `RaftError` if the node does not respond.
   */
  call<Name extends ChangeCallName>(
    id: NodeId,
    call: NodeCall<Name>,
    limit: CallLimit,
  ): Promise<NodeCallResult<Name>>;
  /**
   * Records a leader's configuration in `list`, after processing all earlier reports from the
   * nodes.
   */
  recordConfiguration(reported: ReportedMembership): void;
  /**
   * Creates a node without starting it and adds it to `list`, or throws synchronously. In an
   * existing partition, the node is placed on the side of `leaderId`. The promise resolves once the
   * whole cluster knows about the node.
   */
  create(id: NodeId, leaderId: NodeId): Promise<void>;
  /** Starts the nodes. Rejects if one of them cannot serve. */
  start(ids: readonly NodeId[]): Promise<void>;
  /** Stops a node permanently and removes it from `list`. Its files are not deleted. */
  end(id: NodeId, options: { readonly mayHaveVoted: boolean }): Promise<void>;
  emit(kind: 'node-added' | 'node-promoted' | 'node-removed', nodeId: NodeId): void;
}
