/** What one call wants to change, and whether the cluster can bear it. */
import { RaftError } from '../../base/errors.js';
import { invalidOption } from '../../base/options/options.js';
import { isMember } from '../../raft/configuration.js';
import type { Configuration, MemberChange, NodeId } from '../../raft/index.js';
import { slotsMax } from '../../state-machine/memory/published.js';
import type { ChangeHost } from './host.js';
import { electable, obstaclesOf } from './majority.js';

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

/** The most voters of a cluster, at its start and after any change. */
export const votersMax = 9;

export function stepsOf({ promote, remove }: Plan): MemberChange[] {
  return [
    ...promote.map((id) => ({ kind: 'promote', id }) as const),
    ...remove.map((id) => ({ kind: 'remove', id }) as const),
  ];
}

export function votersAfter({ voters }: Configuration, steps: readonly MemberChange[]): NodeId[] {
  const after = new Set(voters);
  for (const { kind, id } of steps) {
    if (kind === 'promote') after.add(id);
    else after.delete(id);
  }
  return [...after];
}

export function isCarriedOut({ add, promote, remove }: Plan, found: Configuration): boolean {
  return (
    add.every(({ id }) => isMember(found, id)) &&
    promote.every((id) => found.voters.includes(id)) &&
    remove.every((id) => !isMember(found, id))
  );
}

/** Throws `RAFT_INVALID_OPTION`, `RAFT_OVERLOADED` or `RAFT_NO_QUORUM`. */
export function checkPlan(plan: Plan, host: ChangeHost): void {
  const { list, directories } = host;
  const { configuration } = list;
  const voters = votersAfter(configuration, stepsOf(plan));
  if (voters.length === 0) {
    throw invalidOption('who', 'names every voter', 'that one stays; `close` ends a cluster');
  }
  if (voters.length > votersMax) throw tooMany(voters.length, votersMax, 'voters');
  const count = list.ids.length + plan.add.length;
  if (count > slotsMax) throw tooMany(count, slotsMax, 'nodes, with its learners');
  for (const { id, dataDir } of plan.add) {
    list.checkName(id);
    if (directories === undefined && dataDir !== undefined) {
      throw invalidOption('dataDir', 'is given', 'none, because this cluster is in memory');
    }
    directories?.checkNew(id, dataDir);
  }
  host.checkCapacity(plan.add.length);

  const coming = plan.add.map(({ id }) => id);
  const joint = { voters, outgoing: configuration.voters, learners: [] };
  const status = host.status();
  if (electable(status, joint, coming).length > 0) return;
  const why = obstaclesOf(status, joint, coming);
  const message =
    electable(status, configuration).length > 0
      ? `the voters ${voters.join(', ')} would have no majority, because ${why}`
      : `a change needs a majority of ${configuration.voters.join(', ')}, but ${why}`;
  throw new RaftError('RAFT_NO_QUORUM', message, { details: { outcome: 'rejected' } });
}

function tooMany(count: number, most: number, what: string): RaftError {
  return invalidOption('size', `would be ${count}`, `at most ${most} ${what}`);
}
