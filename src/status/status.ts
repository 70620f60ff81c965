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
import type { MailboxCounters } from '../actor/mailbox/mailbox.js';
import type { Link } from '../network/link.js';
import type { Configuration, NodeId } from '../raft/index.js';
import type { Gauges } from '../replica/gauges.js';
import type { DiskFaults } from '../storage/file-system/faulty.js';

export type { LogTail } from '../replica/log-tail.js';
export type { ReportQuery, Reports } from '../replica/node/node-reports.js';
export type { TurnReport } from '../replica/node/turn-meter.js';

/**
 * The lifecycle state of a node. `starting` includes waiting for an automatic restart. A node that
 * is `down` stays down until `restart` is called.
 */
export type NodeState = 'starting' | 'running' | 'paused' | 'down';

/**
 * The status of one node. It is read from shared memory, so it is available even if the node is
 * paused or down.
 */
export interface NodeStatus extends Gauges {
  /** The name of the node. */
  readonly id: NodeId;
  /** Whether the node is starting, running, paused or down. */
  readonly state: NodeState;
  /** Whether the node is a learner, which receives the log but does not vote. */
  readonly isLearner: boolean;
  /** How many times this node was started. 0 while it is down. */
  readonly incarnation: number;
  /** The storage error that keeps the node down, if any. */
  readonly failure?: { readonly code: string; readonly message: string };
  /** Present if the corruption check found that the node's state differs from the others. */
  readonly isDiverged?: true;
  /** The disk faults that are injected until the node next starts. Absent if there are none. */
  readonly diskFaults?: DiskFaults;
}

/** The status of all nodes at one point in time. */
export interface ClusterStatus {
  /** The running leader of the newest term, if there is one. */
  readonly leaderId: NodeId | undefined;
  /** The newest term that any node knows. */
  readonly currentTerm: number;
  /** The voters and the learners. During joint consensus, `outgoing` lists the old voters. */
  readonly configuration: Configuration;
  /** All nodes, whether or not they are running. */
  readonly nodes: readonly NodeStatus[];
}

/** The traffic on a link between two nodes since the cluster was created. */
export interface LinkTraffic extends Link {
  /** How many messages were sent. */
  readonly messages: number;
  /**
   * The total size of the messages, as a link's `bytesPerSecond` counts it. `cluster.traffic()`
   * always includes it.
   */
  readonly bytes?: number;
}

/** The result of `inspect`: a summary of one node's replicated state. */
export interface Inspection {
  /** The index of the last log entry that the node has applied. */
  readonly lastApplied: number;
  /** A hash of the state, equal on all nodes that have applied the same entries. */
  readonly digest: string;
  /** The number of keys. */
  readonly keys: number;
}

/**
 * Counters since the cluster was created. Some fields count since a node's last start instead, and
 * say so.
 */
export interface ClusterMetrics {
  /** The time since the cluster was created. */
  readonly uptimeMs: number;
  /** Elections won, across all nodes and restarts. */
  readonly elections: number;
  /** Node restarts, not counting each node's first start. */
  readonly restarts: number;
  /** How many times the states of the nodes were compared. */
  readonly corruptionChecks: number;
  /** The number of nodes whose state differs from the others. */
  readonly divergedNodes: number;
  /** The current number of voters, both old and new during joint consensus. */
  readonly voters: number;
  /** The current number of learners, which receive the log but do not vote. */
  readonly learners: number;
  /** The counters of each node, by node id. */
  readonly nodes: Readonly<Record<NodeId, NodeMetrics>>;
  /** Counters of what injected faults did to messages. */
  readonly network: Readonly<Record<string, number>>;
  /** Resident memory of the process, in bytes. */
  readonly rssBytes: number;
}

/** The counters of one node. */
export interface NodeMetrics extends Gauges {
  /** How many times this node was started. */
  readonly incarnation: number;
  /** The counters of the node's mailbox. Absent while the node cannot respond. */
  readonly mailbox?: MailboxCounters;
  /** Messages rejected because a ring buffer was full, across all links of the node. */
  readonly refusedFull: number;
}
