/**
 * Makes the nodes of an on-disk cluster save their snapshots just before the cluster closes.
 *
 * A recent snapshot shortens the next start. However, the supervisor (which manages the nodes'
 * threads) stops nodes one at a time, and gives each very little time to save. The steps below
 * therefore run first, so that all nodes can save concurrently. Paused nodes are skipped, and count
 * as not having responded.
 *
 * 1. Nodes with a custom state machine are sealed: they stop accepting writes and report
 *    where their log ends.
 * 2. Each node saves a snapshot, if that is worthwhile.
 * 3. If all nodes responded, each is told the index that all of them have committed, so that it can
 *    drop the files that no node needs any more.
 */
import type { Supervisor } from '../actor/supervisor/supervisor.ts';
import { allSettled } from '../base/runtime/promises.ts';
import type { NodeCall, NodeCallResult, NodeCalls } from '../replica/node/node-calls.ts';
import { savingMsMax } from '../replica/node/saving-limit.ts';
import type { ClusterMembers } from './members.ts';
import type { ResolvedOptions } from './options.ts';

interface ClosingCluster {
  readonly supervisor: Supervisor;
  readonly members: ClusterMembers;
  readonly options: ResolvedOptions;
}

/**
 * Runs the steps above. Never rejects, because a node that is down or does not respond can still
 * recover its state from its log.
 */
export async function saveBeforeClose(cluster: ClosingCluster): Promise<void> {
  const { members, options } = cluster;
  if (options.dataDir === undefined) return;
  const commitIndexes = (): number[] => members.nodes.map(({ gauges }) => gauges().commitIndex);
  const hasMachines = Object.keys(options.machines).length > 0;
  const logEnds = hasMachines ? await callAllNodes(cluster, ['seal']) : [];
  const sealed = logEnds.filter((end) => end !== undefined);
  // The next version of a custom state machine can restore a snapshot, but may be unable to replay
  // this log. A sealed node must therefore save everything, and gets a longer timeout. If no node
  // is sealed, saving has a time limit (`limitMs`).
  const [order, timeoutMs] =
    sealed.length > 0
      ? [{ index: Math.max(...sealed) }, options.startTimeoutMs]
      : [{ index: Math.max(...commitIndexes()), limitMs: savingMsMax }, savingMsMax];
  const responses = await callAllNodes(cluster, ['saveAtClose', order], timeoutMs);
  // If a node is missing, the others keep all the files that it may need to catch up.
  if (responses.length < members.nodes.length) return;
  await callAllNodes(cluster, ['shrinkAtClose', Math.min(...commitIndexes())]);
}

/**
 * Calls a method on every node that is not paused, and returns the results of the calls that
 * succeed.
 */
async function callAllNodes<Name extends keyof NodeCalls>(
  { supervisor, members }: ClosingCluster,
  [name, ...args]: NodeCall<Name>,
  timeoutMs: number = savingMsMax,
): Promise<NodeCallResult<Name>[]> {
  const awake = members.nodes.filter(({ actor }) => !supervisor.space.isPaused(actor));
  const calls = awake.map(async ({ id }) => supervisor.child(id).call(name, args, { timeoutMs }));
  const results = await allSettled(calls);
  return results.flatMap((one) =>
    one.status === 'fulfilled' ? [one.value as NodeCallResult<Name>] : [],
  );
}
