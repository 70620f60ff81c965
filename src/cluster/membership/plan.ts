/** What one call wants to change, and whether the cluster can bear it. */
import { RaftError } from '../../errors.js';
import { invalidOption } from '../../options/options.js';
import { isMember } from '../../raft/configuration.js';
import type { Configuration, MemberChange, NodeId } from '../../raft/index.js';
import { slotsMax } from '../../store/memory/published.js';
import type { Assembly } from '../assembly.js';
import { electable } from '../faults/leader-wait.js';
import { assertSpaceForNodes } from '../reservation.js';
import type { NodeStatus } from '../status.js';

export interface NewNode {
  readonly id: NodeId;
  readonly dataDir?: string | undefined;
}

/** The new nodes begin as learners. Then one change of Raft promotes and removes. */
export interface Plan {
  readonly add: readonly NewNode[];
  readonly promote: readonly NodeId[];
  readonly remove: readonly NodeId[];
}

export const emptyPlan: Plan = { add: [], promote: [], remove: [] };

/** As many as `createCluster` allows. */
export const votersMax = 9;

export function stepsOf({ promote, remove }: Plan): MemberChange[] {
  return [
    ...promote.map((id) => ({ kind: 'promote', id }) as const),
    ...remove.map((id) => ({ kind: 'remove', id }) as const),
  ];
}

export function votersAfter({ promote, remove }: Plan, { voters }: Configuration): NodeId[] {
  return [...voters, ...promote].filter((id) => !remove.includes(id));
}

export function isCarriedOut({ add, promote, remove }: Plan, found: Configuration): boolean {
  return (
    add.every(({ id }) => isMember(found, id)) &&
    promote.every((id) => found.voters.includes(id)) &&
    remove.every((id) => !isMember(found, id))
  );
}

/** Throws `RAFT_INVALID_OPTION`, `RAFT_OVERLOADED` or `RAFT_NO_QUORUM`. */
export function checkPlan(plan: Plan, assembly: Assembly, nodes: readonly NodeStatus[]): void {
  const { members, options, data } = assembly;
  const { configuration } = members.table;
  const voters = votersAfter(plan, configuration);
  if (voters.length === 0) {
    throw invalidOption('who', 'names every voter', 'that one stays; `close` ends a cluster');
  }
  if (voters.length > votersMax) throw tooMany(voters.length, votersMax, 'voters');
  const count = nodes.length + plan.add.length;
  if (count > slotsMax) throw tooMany(count, slotsMax, 'nodes, with its learners');
  for (const { id, dataDir } of plan.add) {
    members.checkNodeName(id);
    if (data === undefined && dataDir !== undefined) {
      throw invalidOption('dataDir', 'is given', 'none, because this cluster is in memory');
    }
    data?.checkNew(id, dataDir);
  }
  if (plan.add.length > 0) assertSpaceForNodes(options, plan.add.length);

  const coming = plan.add.map(({ id }) => id);
  const joint = { voters, outgoing: configuration.voters, learners: [] };
  if (electable(assembly, nodes, { configuration: joint, coming }).length > 0) return;
  const away = nodes.filter(({ state }) => state === 'down' || state === 'paused');
  const why = away.map(({ id, state }) => `${id} is ${state}`).join(', ') || 'links are cut';
  const message =
    electable(assembly, nodes).length > 0
      ? `the voters ${voters.join(', ')} would have no majority, because ${why}`
      : `a change needs a majority of ${configuration.voters.join(', ')}, but ${why}`;
  throw new RaftError('RAFT_NO_QUORUM', message, { details: { outcome: 'rejected' } });
}

function tooMany(count: number, most: number, what: string): RaftError {
  return invalidOption('size', `would be ${count}`, `at most ${most} ${what}`);
}
