/** Kills one leader after the other. */
import type { Cluster } from '../../src/cluster/cluster.js';
import { endLeader } from '../../src/lab/load/end-leader.js';
import type { SteadyLoad } from '../../src/lab/load/steady-load.js';

/** A cluster under a steady load. */
export interface Trial {
  readonly cluster: Cluster;
  readonly load: SteadyLoad;
  readonly signal: AbortSignal;
}

/** For each kill, the ms until a write that was sent after it is acknowledged. */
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
    resumedAfterMs.push((await endLeader(cluster, load, { signal, announce })).resumedAfterMs);
    await untilWhole(trial);
  }
  return resumedAfterMs;
}

/** The next fault must meet a whole cluster: it is the loss of one node that is measured. */
export async function untilWhole({ cluster, signal }: Trial): Promise<void> {
  const { nodes } = cluster.status();
  const index = Math.max(...nodes.map(({ commitIndex }) => commitIndex));
  await cluster.waitForApplied(index, { nodes: nodes.map(({ id }) => id), signal });
}
