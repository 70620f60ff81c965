/**
 * Waits until a cluster is quiescent (idle, without heartbeats). There is no event for this, so it
 * polls how often each node has read its mailbox.
 */
import { setTimeout as delay } from 'node:timers/promises';
import type { Cluster } from '../../src/index.ts';

/** Several heartbeats, also at the default `heartbeatMs`. */
const silenceMs = 300;
/** 90 s or more: far more than a busy machine needs, and less than the time limit of ava. */
const looksMax = 300;

async function turnsOf(cluster: Cluster): Promise<number[]> {
  const { nodes } = await cluster.metrics();
  return Object.values(nodes).map(({ mailbox }) => mailbox?.drains ?? Number.NaN);
}

/**
 * Resolves once no node has done any work for several heartbeat intervals, apart from responding to
 * the poll. Rejects if that never happens.
 */
export async function quiescence(cluster: Cluster): Promise<void> {
  let turns = await turnsOf(cluster);
  let added: number[] = [];
  for (let looks = 0; looks < looksMax; looks += 1) {
    // Only time can show that nothing happens.
    await delay(silenceMs);
    const before = turns;
    turns = await turnsOf(cluster);
    added = turns.map((count, at) => count - (before[at] ?? 0));
    if (added.every((count) => count <= 1)) return;
  }
  throw new Error(
    `the cluster never became quiescent: its nodes made ${added.join(', ')} turns in ${silenceMs} ms`,
  );
}
