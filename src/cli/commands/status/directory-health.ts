/**
 * The health check of `balsa status --data-dir`, for a running or a closed cluster.
 *
 * If a process runs the cluster, this file connects to its gateway, the thread that serves other
 * processes. It checks that each node is up, still has its files, serves a linearizable read, has
 * not diverged and is not full. The result also lists past host failovers (`takeovers`), in which
 * another process took over running the nodes.
 *
 * If the cluster is closed, `stored-health.ts` checks its files instead. If the process does not
 * respond, the cluster is reported as unreachable.
 */

import { isRaftError } from '../../../base/errors.ts';
import { counted, percent } from '../../../base/format/figures.ts';
import type { Operator } from '../../../cluster/shared/operator.ts';
import { isOnceShare } from '../../../protocol/once-keys.ts';
import { callGateway } from '../../../sharing/socket/operator-messages.ts';
import type { NodeStatus } from '../../../status/status.ts';
import { openDirectory } from '../../open-directory.ts';
import { type CallLimit, hasMajority } from '../../running-cluster.ts';
import { membershipStatusOf } from '../member/membership-status.ts';
import {
  type Health,
  healthOf,
  type NodeHealth,
  nodeHealth,
  type Problem,
  problemOf,
} from './health.ts';
import { closedHealth, missingFilesIn } from './stored-health.ts';
import { takeoverRowsOf } from './takeovers.ts';

/**
 * The fill ratio at which a node counts as full. A store that rejects writes stays slightly below
 * 1, because the last write did not fit.
 */
const fullRatio = 0.98;

export async function directoryHealth(dataDir: string, limit: CallLimit): Promise<Health> {
  try {
    await using operator = await openDirectory(dataDir, 'ask', limit);
    if (operator === undefined) return closedHealth(dataDir);
    const health = healthOf('running', await runningNodes(operator, dataDir, limit));
    const takeovers = takeoverRowsOf(operator.hosts());
    return takeovers.length > 0 ? { ...health, takeovers } : health;
  } catch (error) {
    const codes = [
      'RAFT_TIMEOUT',
      'RAFT_NODE_DOWN',
      'RAFT_STOPPED',
      'RAFT_STORAGE_LOCKED',
    ] as const;
    if (!codes.some((code) => isRaftError(error, code))) throw error;
    return healthOf('unreachable', [], [problemOf(error)]);
  }
}

/**
 * Checks all members of a running cluster concurrently. Each gets the first problem that applies.
 */
async function runningNodes(
  operator: Operator,
  dataDir: string,
  limit: CallLimit,
): Promise<NodeHealth[]> {
  const before = await callGateway(operator, ['members'], limit);
  const lossOf = missingFilesIn(dataDir);
  const problems = await Promise.all(
    before.nodes.map(async (node) => {
      if (membershipStatusOf(before.configuration, node.id) === 'outside') return undefined;
      const problem = node.failure ?? lossOf(node.id) ?? absenceOf(node);
      if (problem !== undefined) return problem;
      // Without a majority no read can succeed, so report that immediately instead of waiting for a
      // timeout.
      if (hasMajority(before)) return await probe(operator, node.id, limit);
      return {
        code: 'RAFT_NO_QUORUM',
        message: `${node.id} is running, but too many voters are down to form a quorum.`,
      };
    }),
  );
  // Fetch the status again, because the probes may have waited for an election.
  const { nodes, configuration } = await callGateway(operator, ['members'], limit);
  return nodes.flatMap((node) => {
    const standing = membershipStatusOf(configuration, node.id);
    const at = before.nodes.findIndex(({ id }) => id === node.id);
    // Skip a node that is being added or removed right now. It does not affect the cluster's
    // health.
    if (standing === 'outside' || at === -1) return [];
    const row = rowOf(
      node,
      problems[at] ?? absenceOf(node) ?? divergenceOf(node) ?? fullnessOf(node),
    );
    return standing === 'learner' ? { ...row, role: 'learner' } : row;
  });
}

/**
 * Probes a node with a linearizable read. Success shows that the node reaches a majority and has
 * applied all committed entries.
 */
async function probe(
  operator: Operator,
  node: string,
  limit: CallLimit,
): Promise<Problem | undefined> {
  try {
    await callGateway(operator, ['ping', node, limit.timeoutMs], limit);
    await operator.store.readIndex({ node, ...limit });
    return undefined;
  } catch (error) {
    const { code, message } = problemOf(error);
    return { code, message: `${node} cannot serve a linearizable read: ${message}` };
  }
}

function absenceOf({ id, state }: NodeStatus): Problem | undefined {
  return state === 'running'
    ? undefined
    : { code: 'RAFT_NODE_DOWN', message: `${id} is ${state}.` };
}

function divergenceOf({ id, isDiverged }: NodeStatus): Problem | undefined {
  if (!isDiverged) return undefined;
  const message =
    `The state of ${id} has diverged from other nodes, and no majority agrees on one state. ` +
    'Check that your state machines are deterministic. Then back up the store with "balsa ' +
    'snapshot export" and restore it from that file.';
  return { code: 'RAFT_STORAGE_CORRUPT', message };
}

/**
 * Reports a full store. If `once` records (the stored results that make retried writes idempotent)
 * are a notable share of it, the message says how to free them.
 */
function fullnessOf(node: NodeStatus): Problem | undefined {
  const { id, usedRatio, storeBytes, onceRecords, onceBytes } = node;
  if (usedRatio < fullRatio) return undefined;
  const message = `${id} is ${percent(usedRatio)} full. Writes that do not fit are rejected.`;
  const records =
    ` Idempotency records use ${percent(onceBytes / storeBytes)} of the stored bytes ` +
    `(${counted(onceRecords, 'record')}). "balsa delete --once-records" frees that space, but a ` +
    'retry of an earlier write would then be applied again.';
  const isOfRecords = isOnceShare(onceBytes, storeBytes);
  return { code: 'RAFT_OVERLOADED', message: isOfRecords ? message + records : message };
}

function rowOf(node: NodeStatus, problem: Problem | undefined): NodeHealth {
  const { id, state, role, currentTerm: term, lastLogIndex, commitIndex, lastApplied } = node;
  // A node that is down or still starting is shown as down. Its status figures may be left over
  // from its previous run, so they are omitted.
  if (state === 'down' || state === 'starting') {
    return nodeHealth({ id, state: 'down' }, { problem: problem ?? null });
  }
  const { storeBytes, usedRatio, onceRecords, onceBytes } = node;
  const figures = { role, term, lastLogIndex, commitIndex, lastApplied, storeBytes, usedRatio };
  return nodeHealth(
    { id, state },
    { ...figures, onceRecords, onceBytes, problem: problem ?? null },
  );
}
