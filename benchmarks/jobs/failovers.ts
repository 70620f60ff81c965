/**
 * Times leader failovers by repeatedly killing the leader of a cluster that is under a fixed-rate
 * write load. The `failover`, `downtime` and `ratios` benchmarks share this code.
 */
import type { Cluster } from '../../src/cluster/cluster.ts';
import { killLeader } from '../../src/lab/load/kill-leader.ts';
import type { SteadyLoad } from '../../src/lab/load/steady-load.ts';

/** A cluster and the fixed-rate write load that is running on it. */
export interface Trial {
  readonly cluster: Cluster;
  readonly load: SteadyLoad;
  readonly signal: AbortSignal;
}

/**
 * Kills the current leader `kills` times. Returns, for each kill, the ms until a write sent after
 * it was acknowledged. With `announce`, the other nodes are notified of the crash immediately
 * instead of waiting for their election timeout.
 */
export async function timeFailovers(
  trial: Trial,
  { kills, announce = true }: { readonly kills: number; readonly announce?: boolean },
  onKill?: (done: number) => void,
): Promise<number[]> {
  const { cluster, load, signal } = trial;
  await load.nextAcknowledged();
  const resumedAfterMs: number[] = [];
  while (resumedAfterMs.length < kills) {
    onKill?.(resumedAfterMs.length);
    resumedAfterMs.push((await killLeader(cluster, load, { signal, announce })).resumedAfterMs);
    await waitForAllApplied(trial);
  }
  return resumedAfterMs;
}

/**
 * Waits until every node has applied all entries committed so far. The next fault must hit a
 * healthy cluster, because the benchmarks measure the loss of a single node.
 */
export async function waitForAllApplied({ cluster, signal }: Trial): Promise<void> {
  const { nodes } = cluster.status();
  const index = Math.max(...nodes.map(({ commitIndex }) => commitIndex));
  await cluster.waitForApplied(index, { nodes: nodes.map(({ id }) => id), signal });
}
