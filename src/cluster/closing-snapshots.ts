/**
 * Nodes stop one after the other, each with little time to save. First they save together, and
 * learn which of their files none of them needs any more.
 */
import type { Supervisor } from '../actor/supervisor/supervisor.js';
import { allSettled } from '../base/runtime/promises.js';
import type { NodeAnswer, NodeCall, NodeCalls } from '../replica/node/node-calls.js';
import { savingMsMax } from '../replica/node/saving-limit.js';
import type { ClusterMembers } from './members.js';
import type { ResolvedOptions } from './options.js';

interface ClosingCluster {
  readonly supervisor: Supervisor;
  readonly members: ClusterMembers;
  readonly options: ResolvedOptions;
}

/** Never rejects: a node that is down, or does not answer, has it all in its log. */
export async function saveBeforeClose(cluster: ClosingCluster): Promise<void> {
  const { members, options } = cluster;
  if (options.dataDir === undefined) return;
  const commitIndexes = (): number[] => members.nodes.map(({ gauges }) => gauges().commitIndex);
  const hasMachines = Object.keys(options.machines).length > 0;
  const ends = hasMachines ? await askAll(cluster, ['seal']) : [];
  const sealed = ends.filter((end) => end !== undefined);
  // The next version of a machine can restore a snapshot, but may not replay the log.
  const [order, timeoutMs] =
    sealed.length > 0
      ? [{ index: Math.max(...sealed) }, options.startTimeoutMs]
      : [{ index: Math.max(...commitIndexes()), limitMs: savingMsMax }, savingMsMax];
  const answers = await askAll(cluster, ['saveAtClose', order], timeoutMs);
  // A cluster that lacks a node keeps all that could help it back.
  if (answers.length < members.nodes.length) return;
  await askAll(cluster, ['shrinkAtClose', Math.min(...commitIndexes())]);
}

/** The answers of the nodes that give one. */
async function askAll<Name extends keyof NodeCalls>(
  { supervisor, members }: ClosingCluster,
  [name, ...args]: NodeCall<Name>,
  timeoutMs: number = savingMsMax,
): Promise<NodeAnswer<Name>[]> {
  const awake = members.nodes.filter(({ actor }) => !supervisor.space.isPaused(actor));
  const calls = awake.map(async ({ id }) => supervisor.child(id).call(name, args, { timeoutMs }));
  const results = await allSettled(calls);
  return results.flatMap((one) =>
    one.status === 'fulfilled' ? [one.value as NodeAnswer<Name>] : [],
  );
}
