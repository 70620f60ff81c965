/** The state of a cluster at one moment. */
import type { MailboxCounters } from '../actor/mailbox/mailbox.js';
import type { Link } from '../network/link.js';
import type { Configuration, NodeId } from '../raft/index.js';
import type { Gauges } from '../replica/gauges.js';
import type { DiskFaults } from '../storage/file-system/faulty.js';

export type { LogTail } from '../replica/log-tail.js';
export type { ReportQuery, Reports } from '../replica/node/node-reports.js';
export type { TurnReport } from '../replica/node/turn-meter.js';

/** `starting` includes the wait for a restart. A node that is `down` stays so until `restart`. */
export type NodeState = 'starting' | 'running' | 'paused' | 'down';

/** The state of one node, read from shared memory, even if it is paused or down. */
export interface NodeStatus extends Gauges {
  /** The name of the node. */
  readonly id: NodeId;
  /** Whether it runs. */
  readonly state: NodeState;
  /** Whether it only gets the log, and has no vote. */
  readonly isLearner: boolean;
  /** How often this node was started. 0 while it is down. */
  readonly incarnation: number;
  /** Why the node's storage keeps it down, if it does. */
  readonly failure?: { readonly code: string; readonly message: string };
  /** Present if the corruption check has found that its state differs from that of others. */
  readonly isDiverged?: true;
  /** How its disk was told to fail, until the node starts again. Absent for a sound disk. */
  readonly diskFaults?: DiskFaults;
}

/** The state of all nodes at one moment. */
export interface ClusterStatus {
  /** The running leader of the newest term, if there is one. */
  readonly leaderId: NodeId | undefined;
  /** The newest term that any node knows. */
  readonly currentTerm: number;
  /** The voters and the learners. In the joint phase of a change, `outgoing` has the old voters. */
  readonly configuration: Configuration;
  /** Each node, whether it runs or not. */
  readonly nodes: readonly NodeStatus[];
}

/** What a link between two nodes has carried since the cluster began. */
export interface LinkTraffic extends Link {
  /** How many messages were sent. */
  readonly messages: number;
  /** Their size, as `bytesPerSecond` of a link counts it. `cluster.traffic()` always gives it. */
  readonly bytes?: number;
}

/** What `inspect` resolves to: the state of a node at one moment. */
export interface Inspection {
  /** The index of the last entry that it has applied. */
  readonly lastApplied: number;
  /** A hash of the state, equal on all nodes that have applied the same entries. */
  readonly digest: string;
  /** The number of keys. */
  readonly keys: number;
}

/** Counters since the cluster began, or since the last start of a node where a field says so. */
export interface ClusterMetrics {
  /** The time since the cluster was created. */
  readonly uptimeMs: number;
  /** Elections won, over all nodes and restarts. */
  readonly elections: number;
  /** Starts of nodes after their first one. */
  readonly restarts: number;
  /** How often the states of the nodes were compared. */
  readonly corruptionChecks: number;
  /** Nodes whose state differs from that of others. */
  readonly divergedNodes: number;
  /** Nodes that vote now, in a joint phase the old ones and the new ones. */
  readonly voters: number;
  /** Nodes that get the log now, and have no vote. */
  readonly learners: number;
  /** The counters of each node, by its name. */
  readonly nodes: Readonly<Record<NodeId, NodeMetrics>>;
  /** Counters of what injected faults did to messages. */
  readonly network: Readonly<Record<string, number>>;
  /** Resident memory of the process, in bytes. */
  readonly rssBytes: number;
}

/** The counters of one node. */
export interface NodeMetrics extends Gauges {
  /** How often this node was started. */
  readonly incarnation: number;
  /** Absent while the node cannot answer. */
  readonly mailbox?: MailboxCounters;
  /** Messages refused by a full ring buffer, over all links of the node. */
  readonly refusedFull: number;
}
