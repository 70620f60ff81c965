/**
 * Defines a cluster's Prometheus metrics, and renders them from its status and counters.
 * Cluster-wide metrics have the prefix `balsa_`. Per-node metrics have the prefix `balsa_node_` and
 * a `node` label.
 */
import { formatMetricFamily, type MetricDefinition, quoted } from './prometheus-text.ts';
import type { ClusterMetrics, ClusterStatus, NodeMetrics, NodeStatus } from './status.ts';

type Node = NodeMetrics & Pick<NodeStatus, 'state' | 'id' | 'isLearner' | 'isDiverged'>;

const nodeMetricDefinitions: readonly MetricDefinition<Node>[] = [
  ['up', 'Whether the node is running (1) or not (0).', ({ state }) => Number(state === 'running')],
  [
    'is_learner',
    'Whether the node is a non-voting learner (1) or not (0).',
    (node) => Number(node.isLearner),
  ],
  [
    'diverged',
    "Whether the node's state differs from that of other nodes (1) or not (0).",
    (node) => Number(node.isDiverged === true),
  ],
  ['threads_started_total', 'Number of times the node was started.', (node) => node.incarnation],
  ['term', 'Current Raft term of the node.', (node) => node.currentTerm],
  [
    'commit_index',
    'Highest log index that the node knows to be committed.',
    (node) => node.commitIndex,
  ],
  ['applied_index', 'Highest log index that the node has applied.', (node) => node.lastApplied],
  ['log_bytes', "Size of the node's Raft log in bytes.", (node) => node.logBytes],
  ['store_bytes', "Size of the node's copy of the store in bytes.", (node) => node.storeBytes],
  ['once_records', 'Number of idempotency records in the store.', (node) => node.onceRecords],
  ['once_bytes', 'Bytes of the store used by idempotency records.', (node) => node.onceBytes],
  [
    'used_ratio',
    "Used fraction of the node's fullest resource (bytes, keys, memory or disk). At 1, new data is rejected.",
    (node) => node.usedRatio,
  ],
  [
    'nearly_full',
    "Whether the node's bytes, keys, memory or disk are at least 80% used (1) or not (0).",
    (node) => Number(node.usedRatio >= 0.8),
  ],
  [
    'commands_applied_total',
    'Number of commands that the node has applied since it last started.',
    (node) => node.commandsApplied,
  ],
  [
    'reads_served_total',
    'Number of read requests that the node has served since it last started.',
    (node) => node.readsServed,
  ],
  [
    'requests_pending',
    'Number of client requests waiting for a response from the node.',
    (node) => node.pending,
  ],
  [
    'requests_forwarded_total',
    'Number of client request batches that the node has forwarded to the leader.',
    (node) => node.forwarded,
  ],
  ['campaigns_total', 'Number of elections that the node has started.', (node) => node.campaigns],
  [
    'frames_received_total',
    'Number of messages that the node has received.',
    (node) => node.mailbox?.frames,
  ],
  [
    'received_bytes_total',
    'Total size of the messages that the node has received, in bytes.',
    (node) => node.mailbox?.bytes,
  ],
  [
    'frames_refused_total',
    "Number of messages rejected because a queue on one of the node's links was full.",
    (node) => node.refusedFull,
  ],
];

const clusterMetricDefinitions: readonly MetricDefinition<
  ClusterMetrics & Omit<ClusterStatus, 'nodes'>
>[] = [
  [
    'uptime_seconds',
    'Time since the cluster was created, in seconds.',
    ({ uptimeMs }) => uptimeMs / 1_000,
  ],
  [
    'has_leader',
    'Whether the cluster has a leader (1) or not (0).',
    ({ leaderId }) => Number(leaderId !== undefined),
  ],
  ['voters', 'Number of voting nodes in the cluster.', ({ voters }) => voters],
  [
    'learners',
    'Number of learners, which replicate the log but do not vote.',
    ({ learners }) => learners,
  ],
  [
    'is_joint',
    'Whether a membership change has the cluster in joint consensus (1) or not (0).',
    ({ configuration }) => Number(configuration.outgoing !== undefined),
  ],
  ['elections_total', 'Number of leader elections won by any node.', ({ elections }) => elections],
  [
    'corruption_checks_total',
    "Number of corruption checks, which compare the nodes' states.",
    (all) => all.corruptionChecks,
  ],
  ['restarts_total', 'Number of node restarts.', ({ restarts }) => restarts],
];

/**
 * Renders all metrics in the Prometheus text format. If the cluster has a `name`, every sample gets
 * it as the label `cluster`.
 */
export function prometheusText(
  name: string | undefined,
  status: ClusterStatus,
  metrics: ClusterMetrics,
): string {
  const own = name === undefined ? [] : [`cluster=${quoted(name)}`];
  const whole = { labels: own, subject: { ...status, ...metrics } };
  const nodes = status.nodes.flatMap((node) => {
    const counted = metrics.nodes[node.id];
    const labels = [...own, `node=${quoted(node.id)}`];
    return counted === undefined ? [] : [{ labels, subject: { ...counted, ...node } }];
  });
  return [
    ...clusterMetricDefinitions.map((definition) =>
      formatMetricFamily('balsa_', definition, [whole]),
    ),
    ...nodeMetricDefinitions.map((definition) =>
      formatMetricFamily('balsa_node_', definition, nodes),
    ),
  ].join('');
}
