/**
 * Exports a backup from a running cluster, for `balsa snapshot export`.
 *
 * One node takes a snapshot, and this process streams it over the socket through which other
 * processes reach the cluster (the gateway), and writes the file. The file therefore belongs to the
 * user who ran the command, and its path is resolved as that user sees it, even if another process
 * runs the cluster. A ReadIndex beforehand ensures that the snapshot contains every acknowledged
 * write. If no majority responds, `allowStale` permits an export without that guarantee.
 */

import { isRaftError, RaftError } from '../base/errors.ts';
import { sleep, systemClock } from '../base/time/clock.ts';
import { exportThroughGateway } from '../cluster/backups/gateway-export.ts';
import type { Operator } from '../cluster/shared/operator.ts';
import { callGateway } from '../sharing/socket/operator-messages.ts';
import type { NodeStatus } from '../status/status.ts';
import type { BackupDescription } from '../storage/descriptions.ts';
import { type CallLimit, hasMajority } from './running-cluster.ts';
import { rejectIfNewerBackup } from './stale-export.ts';

export interface ExportTarget extends Pick<BackupDescription, 'codec'> {
  readonly file: string;
  /** Whether to export one node's possibly stale state if no majority responds. Default: false. */
  readonly allowStale?: boolean;
}

export interface RunningExport {
  /** The index of the last log entry that the backup includes. */
  readonly index: number;
  /**
   * Whether a majority confirmed that the backup includes every write acknowledged before the
   * export began.
   */
  readonly isComplete: boolean;
}

/** How many times the export is retried after its source node crashes or is removed. */
const sourceFailuresMax = 2;
const retryMs = 100;

/**
 * Writes a backup of the connected cluster to `target.file`. `timeoutMs` applies to each step, so a
 * large state does not need a longer timeout. Rejects with `RAFT_NO_QUORUM` if no majority
 * responds, unless `target.allowStale` is set and at least one node is running.
 */
export async function exportRunning(
  operator: Operator,
  target: ExportTarget,
  limit: CallLimit,
): Promise<RunningExport> {
  const minIndex = await confirmedIndex(operator, limit);
  if (minIndex === undefined && !target.allowStale) {
    const message =
      'Cannot export the cluster, because a majority of its nodes is not responding. Restart ' +
      'those nodes, or use --allow-stale to accept an older state.';
    throw new RaftError('RAFT_NO_QUORUM', message);
  }
  const endMs = systemClock.nowMs() + limit.timeoutMs;
  for (let sourceFailures = 0; ;) {
    const source = sourceAmong(await callGateway(operator, ['nodes'], limit), minIndex ?? Infinity);
    if (minIndex === undefined) rejectIfNewerBackup(target.file, source.lastApplied);
    try {
      const wanted = { nodeId: source.id, minIndex: minIndex ?? source.lastApplied };
      const request = { ...wanted, target: target.file, codec: target.codec };
      const { index } = await exportThroughGateway(operator, request, limit);
      return { index, isComplete: minIndex !== undefined };
    } catch (error) {
      // The node may be busy with other exports, so retry until the timeout.
      const mayWait = isRaftError(error, 'RAFT_OVERLOADED') && systemClock.nowMs() < endMs;
      if (!mayWait) sourceFailures += 1;
      const isGone =
        isRaftError(error, 'RAFT_NODE_DOWN') || isRaftError(error, 'RAFT_UNKNOWN_NODE');
      if (!mayWait && (sourceFailures > sourceFailuresMax || !isGone)) throw error;
    }
    await sleep(systemClock, retryMs, limit);
  }
}

/**
 * Returns the commit index as confirmed by ReadIndex, or `undefined` if too many nodes are down or
 * unreachable to form a majority.
 */
async function confirmedIndex(operator: Operator, limit: CallLimit): Promise<number | undefined> {
  const members = await callGateway(operator, ['members'], limit);
  if (!hasMajority(members)) return undefined;
  try {
    return await operator.store.readIndex(limit);
  } catch (error) {
    const codes = ['RAFT_NO_LEADER', 'RAFT_NO_QUORUM', 'RAFT_TIMEOUT'] as const;
    if (!codes.some((code) => isRaftError(error, code))) throw error;
    return undefined;
  }
}

/**
 * Chooses the node to export from. Prefers a follower that has applied `minIndex`, to keep the load
 * off the leader, and otherwise takes the running node that has applied the most.
 */
function sourceAmong(nodes: readonly NodeStatus[], minIndex: number): NodeStatus {
  const running = nodes
    .filter(({ state }) => state === 'running')
    .sort((a, b) => b.lastApplied - a.lastApplied);
  const follower = running.find((node) => node.role !== 'leader' && node.lastApplied >= minIndex);
  const source = follower ?? running[0];
  if (source === undefined) {
    const message =
      'Cannot export the cluster, because none of its nodes is running. Restart the nodes, and ' +
      'try again.';
    throw new RaftError('RAFT_NO_QUORUM', message);
  }
  return source;
}
