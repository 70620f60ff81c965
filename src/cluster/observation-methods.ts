/**
 * Declares and documents the methods of `Cluster` that report its state, or wait for the state to
 * change. `ClusterObserver` and `Waits` do the work.
 */

import type { LeaseId } from '../api/store.ts';
import type { WaitOptions } from '../base/time/waiting.ts';
import type { NodeId } from '../raft/index.ts';
import type {
  ClusterMetrics,
  ClusterStatus,
  Inspection,
  LinkTraffic,
  LogTail,
  TurnReport,
} from '../status/status.ts';
import type { Fault } from './faults/network-faults.ts';
import type { LeaderOptions } from './waits.ts';

/** The methods that report the state of a cluster's nodes, or wait for it to change. */
export interface ObservationMethods {
  /** The names of all nodes, including those that are down. */
  readonly nodes: readonly NodeId[];

  /** The name of the running leader with the highest term, or `undefined` if there is none. */
  readonly leaderId: NodeId | undefined;

  /**
   * Returns the current state of all nodes. The state is read from shared memory, so the call puts
   * no load on the nodes and also works for nodes that are paused or down.
   */
  status(): ClusterStatus;

  /** The network faults that are currently installed, oldest first. */
  readonly faults: readonly Fault[];

  /**
   * Returns the number of messages and bytes sent so far between each pair of nodes. The call puts
   * no load on the nodes.
   */
  traffic(): LinkTraffic[];

  /**
   * Collects the metrics of the cluster and its nodes. If a node does not respond promptly, the
   * metrics that only it can report are omitted.
   */
  metrics(): Promise<ClusterMetrics>;

  /**
   * Returns the metrics in the Prometheus text format. Serve them as `text/plain; version=0.0.4`.
   */
  prometheus(): Promise<string>;

  /**
   * Returns a hash of a node's replicated state, with its last applied index and number of keys.
   * Rejects with `RAFT_NODE_DOWN` if the node is down.
   */
  inspect(node: NodeId, options?: WaitOptions): Promise<Inspection>;

  /**
   * Lists the leases known to a node, each with its remaining TTL in milliseconds.
   *
   * A lease from `store.lease()` is renewed while its thread is running, so it reports its full
   * TTL. Keys that were set with `ttlMs` are listed too, as one lease for all keys with the same
   * expiry time. Rejects with `RAFT_NODE_DOWN` if the node is down.
   */
  leases(node: NodeId, options?: WaitOptions): Promise<ReadonlyMap<LeaseId, number>>;

  /**
   * Reads the last entries of a node's Raft log (20 by default), and returns a short summary of
   * each. Rejects with `RAFT_NODE_DOWN` if the node is down.
   */
  log(
    node: NodeId,
    options?: WaitOptions & { readonly entriesMax?: number | undefined },
  ): Promise<LogTail>;

  /**
   * Reports how long a node's event-loop iterations ("turns") took since the previous call.
   *
   * The first call starts the measurement, whose timer then wakes the node's thread every
   * millisecond. Rejects with `RAFT_NODE_DOWN` if the node is down.
   */
  turns(node: NodeId, options?: WaitOptions): Promise<TurnReport>;

  /**
   * Waits until the cluster has a leader, and resolves to its name.
   *
   * Rejects with `RAFT_TIMEOUT` after `timeoutMs` (default 10,000), and with `RAFT_UNKNOWN_NODE` if
   * `options.among`, the list of acceptable leaders, contains an unknown node.
   */
  waitForLeader(options?: LeaderOptions): Promise<NodeId>;

  /**
   * Waits until the nodes have applied the Raft log up to `index`, which must be 0 or more. The
   * call waits for all running nodes, or for those that you list in `options.nodes`.
   *
   * Rejects with `RAFT_TIMEOUT` after `timeoutMs` (default 10,000), and with `RAFT_UNKNOWN_NODE` if
   * a listed node is unknown.
   */
  waitForApplied(
    index: number,
    options?: WaitOptions & { readonly nodes?: readonly NodeId[] | undefined },
  ): Promise<void>;

  /**
   * Waits until all running nodes have applied the same log, and resolves to their common index and
   * state hash. Nodes that are still starting are waited for too.
   *
   * Rejects with `RAFT_TIMEOUT` after `timeoutMs` (default 10,000), and with
   * `RAFT_BROKEN_INVARIANT` if the nodes have different states at the same index.
   */
  waitForConverged(options?: WaitOptions): Promise<Pick<Inspection, 'lastApplied' | 'digest'>>;
}
