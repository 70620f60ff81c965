/**
 * The public types that describe a cluster at one point in time, and the entry file of
 * `src/status/`. `ClusterStatus` and `NodeStatus` give roles, terms and membership, and
 * `ClusterMetrics` and `NodeMetrics` give counters.
 *
 * Each node publishes its current values (`Gauges`) in shared memory. `status-builder.ts` assembles
 * them into a status, and `prometheus.ts` renders status and metrics for Prometheus. `event.ts` and
 * `shared-event.ts` define the events that report changes, and `network-status.ts` describes
 * injected network faults.
 */
import type { MailboxCounters } from '../actor/mailbox/mailbox.ts';
import type { Link } from '../network/link.ts';
import type { Configuration, NodeId } from '../raft/index.ts';
import type { Gauges } from '../replica/gauges.ts';
import type { DiskFaults } from '../storage/file-system/faulty.ts';

export type { LogTail } from '../replica/log-tail.ts';
export type { ReportQuery, Reports } from '../replica/node/node-reports.ts';
export type { TurnReport } from '../replica/node/turn-meter.ts';

/**
 * The lifecycle state of a node. A node that is waiting for an automatic restart counts as
 * `starting`. A node that is `down` stays down until you call `cluster.restart`.
 */
export type NodeState = 'starting' | 'running' | 'paused' | 'down';

/**
 * The status of one node. The status is read from shared memory, so it is available even if the
 * node is paused or down.
 */
export interface NodeStatus extends Gauges {
  /** The name of the node. */
  readonly id: NodeId;
  /** Whether the node is starting, running, paused or down. */
  readonly state: NodeState;
  /** Whether the node is a learner, which receives the log but does not vote. */
  readonly isLearner: boolean;
  /** The number of times that this node has been started, or 0 while the node is down. */
  readonly incarnation: number;
  /** The storage error that keeps the node down, if any. */
  readonly failure?: { readonly code: string; readonly message: string };
  /**
   * Present if the node's state differs from that of the other nodes. The nodes compare their
   * states periodically to detect corruption.
   */
  readonly isDiverged?: true;
  /**
   * The disk faults that have been injected into this node with `cluster.disk`. They last until the
   * node is restarted. Absent if there are none.
   */
  readonly diskFaults?: DiskFaults;
}

/**
 * The result of `cluster.status()`: the leader, the membership and the status of every node at one
 * point in time.
 */
export interface ClusterStatus {
  /** The name of the running leader with the highest term, or `undefined` if there is none. */
  readonly leaderId: NodeId | undefined;
  /** The newest term that any node knows. */
  readonly currentTerm: number;
  /**
   * The cluster's voters and learners. During a membership change that uses joint consensus,
   * `configuration.outgoing` lists the old voters.
   */
  readonly configuration: Configuration;
  /** All nodes, whether or not they are running. */
  readonly nodes: readonly NodeStatus[];
}

/** The traffic on a link between two nodes since the cluster was created. */
export interface LinkTraffic extends Link {
  /** The number of messages sent on the link. */
  readonly messages: number;
  /**
   * The total size of the messages sent on the link, in bytes. Although the field is declared
   * optional, it is always present in the result of `cluster.traffic()`.
   */
  readonly bytes?: number;
}

/**
 * The result of `cluster.inspect(node)`: a summary of one node's replicated state, with a hash for
 * comparing it with other nodes.
 */
export interface Inspection {
  /** The index of the last log entry that the node has applied. */
  readonly lastApplied: number;
  /**
   * A hash of the node's replicated state. Nodes that have applied the same log entries have the
   * same hash.
   */
  readonly digest: string;
  /** The number of keys in the node's copy of the store. */
  readonly keys: number;
}

/**
 * The metrics of a cluster and its nodes. Counters start when the cluster is created, except for
 * those documented as counting from a node's last start.
 */
export interface ClusterMetrics {
  /** The time since the cluster was created, in ms. */
  readonly uptimeMs: number;
  /** The number of elections won, across all nodes and restarts. */
  readonly elections: number;
  /** The number of node restarts, not counting each node's first start. */
  readonly restarts: number;
  /**
   * The number of corruption checks so far. In each check, the cluster compares the nodes'
   * replicated states, which should be identical.
   */
  readonly corruptionChecks: number;
  /**
   * The number of nodes whose replicated state differs from that of the other nodes. The nodes
   * compare their states periodically to detect corruption.
   */
  readonly divergedNodes: number;
  /** The current number of voters, both old and new during joint consensus. */
  readonly voters: number;
  /** The current number of learners, which receive the log but do not vote. */
  readonly learners: number;
  /** The counters of each node, by node id. */
  readonly nodes: Readonly<Record<NodeId, NodeMetrics>>;
  /**
   * Message counts that show the effects of injected network faults. Each key is an outcome, such
   * as `dropped`, `delayed` or `delivered`. Only messages that were routed through fault injection
   * are counted.
   */
  readonly network: Readonly<Record<string, number>>;
  /** Resident memory of the process, in bytes. */
  readonly rssBytes: number;
}

/** The counters of one node. */
export interface NodeMetrics extends Gauges {
  /** How many times this node was started. */
  readonly incarnation: number;
  /**
   * The counters of the node's incoming message queue. Absent if the node cannot respond to the
   * request for its metrics, for example because it is down.
   */
  readonly mailbox?: MailboxCounters;
  /** The number of messages that the node could not send because an outgoing queue was full. */
  readonly refusedFull: number;
}
