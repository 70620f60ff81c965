/**
 * Defines a cluster's Prometheus metrics, and renders them from its status and counters.
 * Cluster-wide metrics have the prefix `balsa_`. Per-node metrics have the prefix `balsa_node_` and
 * a `node` label.
 */
import { formatMetricFamily, type MetricDefinition, quoted } from './prometheus-text.js';
import type { ClusterMetrics, ClusterStatus, NodeMetrics, NodeStatus } from './status.js';

type Node = NodeMetrics & Pick<NodeStatus, 'state' | 'id' | 'isLearner' | 'isDiverged'>;

const nodeMetricDefinitions: readonly MetricDefinition<Node>[] = [
  ['up', 'Whether the node runs: 1 or 0.', ({ state }) => Number(state === 'running')],
  ['is_learner', 'Whether the node has no vote: 1 or 0.', (node) => Number(node.isLearner)],
  ['diverged', 'Whether its state differs: 1 or 0.', (node) => Number(node.isDiverged === true)],
  ['threads_started_total', 'How often the node was started.', (node) => node.incarnation],
  ['term', 'Newest term that the node knows.', (node) => node.currentTerm],
  ['commit_index', 'Last log index that is committed.', (node) => node.commitIndex],
  ['applied_index', 'Last log index that the node has applied.', (node) => node.lastApplied],
  ['log_bytes', 'Size of the log.', (node) => node.logBytes],
  ['store_bytes', 'Size of the store.', (node) => node.storeBytes],
  ['once_records', 'Records of idempotency keys in the store.', (node) => node.onceRecords],
  ['once_bytes', 'Their part of the size of the store.', (node) => node.onceBytes],
  ['used_ratio', 'Use of the fullest resource; 1 refuses new data.', (node) => node.usedRatio],
  ['nearly_full', 'Whether that use is 0.8 or more.', (node) => Number(node.usedRatio >= 0.8)],
  ['commands_applied_total', 'Commands applied.', (node) => node.commandsApplied],
  ['reads_served_total', 'Reads answered.', (node) => node.readsServed],
  ['requests_pending', 'Requests without an answer.', (node) => node.pending],
  ['requests_forwarded_total', 'Batches passed on to the leader.', (node) => node.forwarded],
  ['campaigns_total', 'Elections that the node has started.', (node) => node.campaigns],
  ['frames_received_total', 'Messages received.', (node) => node.mailbox?.frames],
  ['received_bytes_total', 'Size of the messages received.', (node) => node.mailbox?.bytes],
  ['frames_refused_total', 'Messages refused by a full mailbox.', (node) => node.refusedFull],
];

const clusterMetricDefinitions: readonly MetricDefinition<
  ClusterMetrics & Omit<ClusterStatus, 'nodes'>
>[] = [
  ['uptime_seconds', 'Time since the cluster was created.', ({ uptimeMs }) => uptimeMs / 1_000],
  ['has_leader', 'Whether a node leads: 1 or 0.', ({ leaderId }) => Number(leaderId !== undefined)],
  ['voters', 'Nodes that vote.', ({ voters }) => voters],
  ['learners', 'Nodes that get the log, and have no vote.', ({ learners }) => learners],
  [
    'is_joint',
    'Whether old and new voters decide together: 1 or 0.',
    ({ configuration }) => Number(configuration.outgoing !== undefined),
  ],
  ['elections_total', 'Elections won.', ({ elections }) => elections],
  ['corruption_checks_total', 'Comparisons of the states.', (all) => all.corruptionChecks],
  ['restarts_total', 'Nodes that were started again.', ({ restarts }) => restarts],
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
