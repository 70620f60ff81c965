/**
 * The interfaces through which the dashboard and `balsa top` observe and control a running cluster.
 * `ObservedCluster` is the read-only part, and `LiveCluster` adds store access, fault injection and
 * membership changes.
 *
 * A `Cluster` in this process satisfies them directly. `attached-cluster.ts` implements them for a
 * cluster in another process.
 */
import type { Store } from '../../api/store.ts';
import type { WaitOptions } from '../../base/time/waiting.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import type { Fault } from '../../cluster/faults/network-faults.ts';
import type { OperatorOrder, OrderOptions } from '../../cluster/operators/apply-fault.ts';
import type { Presence } from '../../sharing/socket/presence.ts';
import type { ClusterStatus, NodeStatus, ReportQuery, Reports } from '../../status/status.ts';

type MaybePromise<T> = T | Promise<T>;

export interface OrderLimit {
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

export type LiveStore = Pick<Cluster, 'get' | 'set' | 'delete' | 'increment' | 'entries' | 'watch'>;

export interface LiveFault extends Pick<Fault, 'name' | 'effect'> {
  release(): MaybePromise<void>;
}

/**
 * Injects and undoes the faults of one operator, such as a dashboard. `OperatorFaults` implements
 * this in the cluster's process.
 */
export interface OwnFaults {
  /** Resolves to the network fault that the order installed, if any. */
  carryOut(order: OperatorOrder, options?: OrderOptions): Promise<LiveFault | undefined>;
  /** Undoes those faults that are still active. Never rejects. */
  undo(): Promise<void>;
}

export type ObservedStatus = Pick<ClusterStatus, 'nodes' | 'configuration'>;

/** The read-only view of a cluster. */
export interface ObservedCluster
  extends Pick<Cluster, 'nodes' | 'hopMs' | 'traffic' | 'onMessage' | 'onAny'> {
  /** The active network faults. Each keeps its object identity for as long as it is active. */
  readonly faults: readonly LiveFault[];
  /** A sentence that says why the cluster is unreachable, or `undefined` if it is reachable. */
  readonly absence?: string | undefined;
  /**
   * The latency of recent writes as measured by the leader. Provided when the application's calls
   * cannot be observed from this thread.
   */
  readonly latency?: Reports['latency'] | undefined;
  readonly reports: {
    report<Name extends keyof Reports>(
      node: string,
      call: readonly [Name, ReportQuery],
      limit: WaitOptions,
    ): Promise<Reports[Name]>;
  };
  status(): ObservedStatus;
  log(node: string, limit: WaitOptions): ReturnType<Cluster['log']>;
}

/**
 * A cluster that can also be controlled. The methods mirror those of `Cluster`. Once a method has
 * completed, its effect is visible through the read-only view.
 */
export interface LiveCluster extends ObservedCluster, LiveStore {
  readonly options: { readonly name?: string | undefined; readonly dataDir?: unknown };
  readonly client: Store;
  /** Lists the processes that use the store. Absent if the cluster runs in this process. */
  presence?(): Promise<Presence>;
  operatorFaults(): OwnFaults;
  addNode(name: undefined, options: OrderLimit & { readonly learner: boolean }): Promise<string>;
  promoteNode(name: string, limit: OrderLimit): Promise<void>;
  replaceNode(nodes: [string], limit: OrderLimit): Promise<string>;
  removeNode(nodes: [string], limit: OrderLimit): Promise<unknown>;
}

/**
 * Whether a node is the leader and has finished replaying its log, so that any entries it has not
 * yet applied are ones that it proposed itself.
 */
export function isSettledLeader(node: NodeStatus): boolean {
  return node.role === 'leader' && node.lastLogIndex - node.lastApplied <= node.entriesProposed + 1;
}
