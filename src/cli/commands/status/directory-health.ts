/** The health of the cluster in a directory, whether it runs or not. */

import { isRaftError } from '../../../base/errors.js';
import { count, percent } from '../../../base/format/figures.js';
import type { Operator } from '../../../cluster/shared/operator.js';
import { isOnceShare } from '../../../protocol/once-keys.js';
import { callGateway } from '../../../sharing/socket/operator-messages.js';
import type { NodeStatus } from '../../../status/status.js';
import { openDirectory } from '../../open-directory.js';
import { hasMajority, type Limit } from '../../running-cluster.js';
import { standingOf } from '../member/standing.js';
import {
  type Health,
  healthOf,
  type NodeHealth,
  nodeHealth,
  type Problem,
  problemOf,
} from './health.js';
import { closedHealth, lossesIn } from './stored-health.js';
import { takeoverRowsOf } from './takeovers.js';

/** A store that refuses writes is a little below 1, because the last one did not fit. */
const fullRatio = 0.98;

export async function directoryHealth(dataDir: string, limit: Limit): Promise<Health> {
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

async function runningNodes(
  operator: Operator,
  dataDir: string,
  limit: Limit,
): Promise<NodeHealth[]> {
  const before = await callGateway(operator, ['members'], limit);
  const lossOf = lossesIn(dataDir);
  const problems = await Promise.all(
    before.nodes.map(async (node) => {
      if (standingOf(before.configuration, node.id) === 'outside') return undefined;
      const problem = node.failure ?? lossOf(node.id) ?? absenceOf(node);
      if (problem !== undefined) return problem;
      // Without a majority no read is served, and nobody needs to wait to learn that.
      if (hasMajority(before)) return await probe(operator, node.id, limit);
      return { code: 'RAFT_NO_QUORUM', message: `${node.id} runs, but most voters do not` };
    }),
  );
  // The reads have waited for an election, if there was one.
  const { nodes, configuration } = await callGateway(operator, ['members'], limit);
  return nodes.flatMap((node) => {
    const standing = standingOf(configuration, node.id);
    const at = before.nodes.findIndex(({ id }) => id === node.id);
    // A node that comes or goes at this moment says nothing of the health of the cluster.
    if (standing === 'outside' || at === -1) return [];
    const row = rowOf(node, problems[at] ?? absenceOf(node) ?? disputeOf(node) ?? fullnessOf(node));
    return standing === 'learner' ? { ...row, role: 'learner' } : row;
  });
}

/** A node that serves a linearizable read reaches a majority, and has applied what is committed. */
async function probe(operator: Operator, node: string, limit: Limit): Promise<Problem | undefined> {
  try {
    await callGateway(operator, ['ping', node, limit.timeoutMs], limit);
    await operator.store.readIndex({ node, ...limit });
    return undefined;
  } catch (error) {
    const { code, message } = problemOf(error);
    return { code, message: `${node} serves no read: ${message}` };
  }
}

function absenceOf({ id, state }: NodeStatus): Problem | undefined {
  return state === 'running' ? undefined : { code: 'RAFT_NODE_DOWN', message: `${id} is ${state}` };
}

function disputeOf({ id, isDiverged }: NodeStatus): Problem | undefined {
  if (!isDiverged) return undefined;
  const message =
    `${id} has diverged from other nodes, and no state has a majority. Check that the state ` +
    'machines are deterministic. Then export the store, and restore it from that file';
  return { code: 'RAFT_STORAGE_CORRUPT', message };
}

function fullnessOf(node: NodeStatus): Problem | undefined {
  const { id, usedRatio, storeBytes, onceRecords = 0, onceBytes = 0 } = node;
  if (usedRatio < fullRatio) return undefined;
  const message = `${id} is ${percent(usedRatio)} full; new data is refused if it does not fit`;
  const records =
    `. ${count(onceRecords)} records of once are ${percent(onceBytes / storeBytes)} of its bytes. ` +
    '"balsa delete --once-records" frees them; a repeat of an earlier write is then done again';
  const isOfRecords = isOnceShare(onceBytes, storeBytes);
  return { code: 'RAFT_OVERLOADED', message: isOfRecords ? message + records : message };
}

function rowOf(node: NodeStatus, problem: Problem | undefined): NodeHealth {
  const { id, state, role, currentTerm: term, lastLogIndex, commitIndex, lastApplied } = node;
  // The gauges of a dead node still show its last moment.
  if (state === 'down' || state === 'starting') {
    return nodeHealth({ id, state: 'down' }, { problem: problem ?? null });
  }
  const { storeBytes, usedRatio, onceRecords = null, onceBytes = null } = node;
  const figures = { role, term, lastLogIndex, commitIndex, lastApplied, storeBytes, usedRatio };
  return nodeHealth(
    { id, state },
    { ...figures, onceRecords, onceBytes, problem: problem ?? null },
  );
}
