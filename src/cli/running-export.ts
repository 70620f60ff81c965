/**
 * Exports a cluster that another process runs. A node makes the snapshot, and this process fetches
 * it and writes the file. So the file is this user's, and lies where this user sees it.
 */

import { isRaftError, RaftError } from '../base/errors.js';
import { sleep, systemClock } from '../base/time/clock.js';
import { writeExport } from '../cluster/backups/export-file.js';
import type { Operator } from '../cluster/shared/operator.js';
import type { ExportPart } from '../replica/snapshots/export-stream.js';
import { callGateway } from '../sharing/socket/operator-messages.js';
import type { NodeStatus } from '../status/status.js';
import type { BackupDescription } from '../storage/descriptions.js';
import { hasMajority, type Limit } from './running-cluster.js';
import { refuseOlder } from './stale-export.js';

export interface ExportTarget extends Pick<BackupDescription, 'codec'> {
  readonly file: string;
  /** Whether the state of one node will do if no majority answers. Default: false. */
  readonly allowStale?: boolean;
}

export interface RunningExport {
  /** The last entry that is in the file. */
  readonly index: number;
  /** Whether a majority has confirmed that nothing later was acknowledged. */
  readonly isWhole: boolean;
}

/** How often a node may die or be removed under the export. */
const deathsMax = 2;
const retryMs = 100;

/**
 * `timeoutMs` counts for each step, so a large state needs no longer one. Rejects with
 * `RAFT_NO_QUORUM` if too few nodes answer.
 */
export async function exportRunning(
  operator: Operator,
  target: ExportTarget,
  limit: Limit,
): Promise<RunningExport> {
  const minIndex = await confirmedIndex(operator, limit);
  if (minIndex === undefined && !target.allowStale) {
    throw new RaftError('RAFT_NO_QUORUM', 'no majority of its nodes answers');
  }
  const endMs = systemClock.nowMs() + limit.timeoutMs;
  for (let deaths = 0; ; ) {
    const source = sourceAmong(await callGateway(operator, ['nodes'], limit), minIndex ?? Infinity);
    if (minIndex === undefined) refuseOlder(target.file, source.lastApplied);
    try {
      const wanted = { node: source.id, minIndex: minIndex ?? source.lastApplied };
      const index = await fetchInto(target, { operator, limit, ...wanted });
      return { index, isWhole: minIndex !== undefined };
    } catch (error) {
      // The node may run other exports.
      const mayWait = isRaftError(error, 'RAFT_OVERLOADED') && systemClock.nowMs() < endMs;
      if (!mayWait) deaths += 1;
      const isGone =
        isRaftError(error, 'RAFT_NODE_DOWN') || isRaftError(error, 'RAFT_UNKNOWN_NODE');
      if (!mayWait && (deaths > deathsMax || !isGone)) throw error;
    }
    await sleep(systemClock, retryMs, limit);
  }
}

/** `undefined` if so many nodes are down or cut off that there is no majority. */
async function confirmedIndex(operator: Operator, limit: Limit): Promise<number | undefined> {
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

/** A follower that has all that is needed spares the leader. Otherwise the node that has most. */
function sourceAmong(nodes: readonly NodeStatus[], minIndex: number): NodeStatus {
  const running = nodes
    .filter(({ state }) => state === 'running')
    .sort((a, b) => b.lastApplied - a.lastApplied);
  const follower = running.find((node) => node.role !== 'leader' && node.lastApplied >= minIndex);
  const source = follower ?? running[0];
  if (source === undefined) throw new RaftError('RAFT_NO_QUORUM', 'none of its nodes runs');
  return source;
}

interface Source {
  readonly operator: Operator;
  readonly limit: Limit;
  readonly node: string;
  readonly minIndex: number;
}

/** Resolves to the last entry that is in the file. */
async function fetchInto({ file, codec }: ExportTarget, source: Source): Promise<number> {
  const { operator, limit, node, minIndex } = source;
  const machines = await callGateway(operator, ['beginExport', node, minIndex], limit);
  const read = async (): Promise<ExportPart> => {
    const { base64, ...part } = await callGateway(operator, ['readExport'], limit);
    return { ...part, bytes: Buffer.from(base64, 'base64') };
  };
  const { signal } = limit;
  return (await writeExport(file, { description: { machines, codec }, read, signal })).index;
}
