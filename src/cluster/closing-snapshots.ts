/** Nodes stop one after the other, each with little time to save. First they save together. */
import type { Supervisor } from '../actor/supervisor/supervisor.js';
import { savingMsMax } from '../replica/node/saving-limit.js';
import type { ClusterMembers, MemberNode } from './members.js';
import type { ResolvedOptions } from './options.js';

interface ClosingCluster {
  readonly supervisor: Supervisor;
  readonly members: ClusterMembers;
  readonly options: ResolvedOptions;
}

/** A node saves a smaller state in the time that it gets when it stops. */
const largeStateBytes = 2 ** 23;

/** Never rejects: a node that is down, or does not answer, has it all in its log. */
export async function saveBeforeClose({
  supervisor,
  members,
  options,
}: ClosingCluster): Promise<void> {
  if (options.dataDir === undefined) return;
  const ask = (
    some: readonly MemberNode[],
    method: string,
    args: unknown[] = [],
    timeoutMs = savingMsMax,
  ): Promise<unknown[]> => {
    const answers = some.map(async ({ id }) =>
      supervisor.child(id).call(method, args, { timeoutMs }),
    );
    return Promise.all(answers.map((answer) => answer.catch(() => undefined)));
  };
  const nodes = members.nodes.filter(({ actor }) => !supervisor.space.isPaused(actor));
  const hasMachines = Object.keys(options.machines).length > 0;
  const ends = hasMachines ? await ask(nodes, 'seal') : [];
  const indexes = ends.filter((end) => typeof end === 'number');
  if (indexes.length > 0) {
    // The next version of a machine can restore a snapshot, but may not replay the log.
    await ask(nodes, 'saveThrough', [Math.max(...indexes)], options.startTimeoutMs);
    return;
  }
  const large = nodes.filter(({ gauges }) => gauges().storeBytes >= largeStateBytes);
  await ask(large, 'saveLargeState');
}
