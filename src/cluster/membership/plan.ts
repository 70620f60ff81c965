/**
 * Defines `Plan`, the description of one membership change (the nodes to add, promote and remove),
 * and validates it before anything is changed. `checkPlan` checks the size limits, the new nodes'
 * names and directories, the available memory, and that both the old and the new voters can form a
 * majority.
 */
import { RaftError } from '../../base/errors.ts';
import { optionError } from '../../base/options/options.ts';
import { isMember } from '../../raft/configuration.ts';
import type { Configuration, MemberChange, NodeId } from '../../raft/index.ts';
import { slotsMax } from '../../state-machine/memory/published.ts';
import type { ChangeHost } from './host.ts';
import { electable, obstaclesOf } from './majority.ts';

export interface NewNode {
  readonly id: NodeId;
  readonly dataDir?: string | undefined;
}

/**
 * A membership change. The nodes in `add` first join as learners. A single Raft configuration
 * change then applies `promote` and `remove`.
 */
export interface Plan {
  readonly add: readonly NewNode[];
  readonly promote: readonly NodeId[];
  readonly remove: readonly NodeId[];
}

export const emptyPlan: Plan = { add: [], promote: [], remove: [] };

/** The maximum number of voters, both at startup and after any change. */
export const votersMax = 9;

/** Returns the Raft steps for a plan's promotions and removals. Learners are added separately. */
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

/** Whether a configuration reflects everything in the plan. */
export function isCarriedOut({ add, promote, remove }: Plan, found: Configuration): boolean {
  return (
    add.every(({ id }) => isMember(found, id)) &&
    promote.every((id) => found.voters.includes(id)) &&
    remove.every((id) => !isMember(found, id))
  );
}

/**
 * Throws `RAFT_INVALID_OPTION`, `RAFT_OVERLOADED` or `RAFT_NO_QUORUM` if the plan cannot be carried
 * out now.
 */
export function checkPlan(plan: Plan, host: ChangeHost): void {
  const { list, directories } = host;
  const { configuration } = list;
  const voters = votersAfter(configuration, stepsOf(plan));
  if (voters.length === 0) {
    throw optionError(
      'who',
      'Cannot remove every voter: at least one must remain. To stop the cluster, call close().',
    );
  }
  if (voters.length > votersMax) throw tooMany(voters.length, votersMax, 'voters');
  const count = list.ids.length + plan.add.length;
  // Each node, voter or learner, needs one of a fixed number of slots in shared memory.
  if (count > slotsMax) throw tooMany(count, slotsMax, 'nodes including learners');
  for (const { id, dataDir } of plan.add) {
    list.checkName(id);
    if (directories === undefined && dataDir !== undefined) {
      throw optionError(
        'dataDir',
        "A new node cannot have a 'dataDir', because this cluster keeps its data in memory. " +
          'Omit the option.',
      );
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
      ? 'The membership change was not applied. The resulting voters ' +
        `(${voters.join(', ')}) would be unable to form a majority, because ${why}.`
      : 'A membership change needs a majority of the voters ' +
        `${configuration.voters.join(', ')}, but ${why}.`;
  const advice = 'Make enough of these nodes available, and try again.';
  throw new RaftError('RAFT_NO_QUORUM', `${message} ${advice}`, {
    details: { outcome: 'rejected' },
  });
}

function tooMany(count: number, most: number, what: string): RaftError {
  return optionError('size', `The cluster would have ${count} ${what}, but the limit is ${most}.`);
}
