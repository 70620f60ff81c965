/**
 * What the live page and `balsa top` need of a cluster. A `Cluster` of this process has all of it,
 * and `attached-cluster.ts` gives it for one in another process.
 */
import type { BalsaStore } from '../../api/balsa-store.js';
import type { WaitOptions } from '../../base/time/waiting.js';
import type { Cluster } from '../../cluster/cluster.js';
import type { Fault } from '../../cluster/faults/network-faults.js';
import type { PartitionShape } from '../../network/partition.js';
import type { LinkOptions } from '../../network/rule.js';
import type { Presence } from '../../sharing/socket/presence.js';
import type { ClusterStatus, NodeStatus, ReportQuery, Reports } from '../../status/status.js';
import type { DiskFaults } from '../../storage/file-system/faulty.js';

type Soon<T> = T | Promise<T>;

export interface OrderLimit {
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

export type LiveStore = Pick<Cluster, 'get' | 'set' | 'delete' | 'increment' | 'entries' | 'watch'>;

export interface LiveFault extends Pick<Fault, 'name' | 'effect'> {
  release(): Soon<void>;
}

export type SeenStatus = Pick<ClusterStatus, 'nodes' | 'configuration'>;

/** What can be seen. It changes nothing. */
export interface SeenCluster
  extends Pick<Cluster, 'nodes' | 'hopMs' | 'traffic' | 'onMessage' | 'onAny'> {
  /** A fault stays the same object for as long as it is in force. */
  readonly faults: readonly LiveFault[];
  /** Why the cluster cannot be seen now, as a sentence. */
  readonly absence?: string | undefined;
  /** Of recent writes in the leader, if the calls of the program cannot be seen in this thread. */
  readonly latency?: Reports['latency'] | undefined;
  readonly reports: {
    report<Name extends keyof Reports>(
      node: string,
      call: readonly [Name, ReportQuery],
      limit: WaitOptions,
    ): Promise<Reports[Name]>;
  };
  status(): SeenStatus;
  log(node: string, limit: WaitOptions): ReturnType<Cluster['log']>;
}

/** The methods are those of `Cluster`. When one has ended, its effect can be seen. */
export interface LiveCluster extends SeenCluster, LiveStore {
  readonly options: { readonly name?: string | undefined; readonly dataDir?: unknown };
  readonly client: BalsaStore;
  /** Absent if the cluster is of this process. */
  presence?(): Promise<Presence>;
  pause(nodes: [string]): Promise<unknown>;
  resume(nodes: [string]): unknown;
  /** A cluster in another process always announces it. */
  crash(
    nodes: [string],
    options: { readonly restart: false; readonly announce: boolean },
  ): Promise<unknown>;
  restart(nodes: [string]): Promise<unknown>;
  disk(nodes: [string], faults: DiskFaults): Promise<unknown>;
  transferLeadership(to: string, limit: OrderLimit): Promise<void>;
  addNode(name: undefined, options: OrderLimit & { readonly learner: boolean }): Promise<string>;
  promoteNode(name: string, limit: OrderLimit): Promise<void>;
  replaceNode(nodes: [string], limit: OrderLimit): Promise<string>;
  removeNode(nodes: [string], limit: OrderLimit): Promise<unknown>;
  isolate(nodes: [string]): Soon<LiveFault>;
  partition(shape: PartitionShape): Soon<LiveFault>;
  link(options: LinkOptions): Soon<LiveFault>;
  heal(): Soon<void>;
  slowMotion(options: { readonly hopMs: number }): Soon<Disposable>;
}

/** Whether a node leads, and has replayed its log: what it has not applied yet, it has proposed. */
export function isSettledLeader(node: NodeStatus): boolean {
  return node.role === 'leader' && node.lastLogIndex - node.lastApplied <= node.entriesProposed + 1;
}
