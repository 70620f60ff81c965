/** What the coordinator needs of a cluster. A live cluster provides it, and so does the simulator. */

import type { Clock } from '../../base/time/clock.js';
import type { Selector } from '../../network/selector.js';
import type { NodeId } from '../../raft/index.js';
import type { NodeAnswer, NodeCall } from '../../replica/node/node-calls.js';
import type { NodeState } from '../../status/status.js';
import type { MemberList, ReportedMembership } from './member-list.js';
import type { MembershipRecord } from './membership-record.js';

export interface HostedNode {
  readonly id: NodeId;
  readonly state: NodeState;
  readonly lastApplied: number;
}

/** Which nodes run, and which of them can hear each other. */
export interface Reach {
  readonly nodes: readonly Pick<HostedNode, 'id' | 'state'>[];
  isCut(source: NodeId, destination: NodeId): boolean;
}

export interface HostStatus extends Reach {
  /** The running leader of the newest term. */
  readonly leaderId: NodeId | undefined;
  readonly nodes: readonly HostedNode[];
}

/** The roster on disk, and the files of the nodes. `NodeDirectories` describes the methods. */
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
  /** Undefined in memory. */
  readonly directories: MemberDirectories | undefined;
  status(): HostStatus;
  /** Why the storage of a node keeps it down. */
  failureOf(id: NodeId): Error | undefined;
  /** The nodes that a selector means. `leaderId`: the caller has just seen it. */
  resolve(who: Selector, leaderId: NodeId | undefined): NodeId[];
  /** Throws unless this cluster can change, and has room for so many more nodes. */
  checkCapacity(count: number): void;
  /**
   * Calls to one node keep their order, and one that has timed out may still be carried out.
   * Rejects with a `RaftError` if the node does not answer.
   */
  call<Name extends ChangeCallName>(
    id: NodeId,
    call: NodeCall<Name>,
    limit: CallLimit,
  ): Promise<NodeAnswer<Name>>;
  /** Passes the word of a leader on to the list, after all that nodes have reported before. */
  noteConfiguration(reported: ReportedMembership): void;
  /**
   * Makes a node that is down, and adds it to the list, or throws. In a partition, it is on the
   * side of `leaderId`. The promise resolves when everybody knows the node.
   */
  create(id: NodeId, leaderId: NodeId): Promise<void>;
  /** Rejects if one of the nodes cannot serve. */
  start(ids: readonly NodeId[]): Promise<void>;
  /** Ends a node for good, and removes it from the list. Its files stay. */
  end(id: NodeId, options: { readonly mayHaveVoted: boolean }): Promise<void>;
  emit(kind: 'node-added' | 'node-promoted' | 'node-removed', nodeId: NodeId): void;
}
