/**
 * Computes the configurations of a Raft membership change, using joint consensus (dissertation
 * 4.3). These are pure functions from one configuration to the next. `reconfiguration.ts` calls
 * them on the leader and appends the results to the log.
 *
 *     C_old ── changeConfiguration ──> C_old,new ── leaveJoint ──> C_new
 *
 * A change that affects only learners needs no joint configuration, and yields C_new directly.
 */
import { type Configuration, createConfiguration } from '../configuration.ts';
import type { NodeId } from '../message.ts';

/**
 * One step of a membership change. Adding a voter takes two steps: `add-learner`, then `promote`.
 */
export interface MemberChange {
  /**
   * The operation to perform. `promote` turns a learner into a voter, and `demote` turns a voter
   * into a learner. `remove` accepts either.
   */
  readonly kind: 'add-learner' | 'promote' | 'demote' | 'remove';
  /** The id of the node to add, promote, demote or remove. */
  readonly id: NodeId;
}

/**
 * The result of `Raft.proposeChange` or `changeConfiguration` if the membership change is rejected.
 * It has `accepted: false` and a `reason`.
 */
export interface ChangeRefusal {
  /** Always false, because the membership change was rejected. The configuration is unchanged. */
  readonly accepted: false;
  /**
   * Why the change was rejected.
   * - `invalid-change`: the change is not an array, or a step has an unknown kind or no id.
   * - `change-in-progress`: the previous change is not complete.
   * - `already-member`, `unknown-node`, `already-voter`, `already-learner`: a step is not valid for
   *   its node, given the steps before it.
   * - `no-voters`: the change would leave no voters.
   * - `no-change`: the resulting configuration would be the same as the current one.
   */
  readonly reason:
    | 'invalid-change'
    | 'change-in-progress'
    | 'already-member'
    | 'unknown-node'
    | 'already-voter'
    | 'already-learner'
    | 'no-voters'
    | 'no-change';
  /**
   * The id of the node that could not be added, promoted, demoted or removed. Absent if the
   * rejection does not concern a particular node.
   */
  readonly id?: NodeId;
}

/** The result of `changeConfiguration`: the next configuration, or a rejection. */
export type ChangeResult =
  { readonly accepted: true; readonly configuration: Configuration } | ChangeRefusal;

type Members = Map<NodeId, 'voter' | 'learner'>;

const kinds: readonly unknown[] = ['add-learner', 'promote', 'demote', 'remove'];

/**
 * Computes the configuration that results from a membership change, without proposing it.
 *
 * The steps in `changes` are applied in order, as one change. If the voters change, the result is a
 * joint configuration, which you can pass to `leaveJoint` to get the final configuration. At least
 * one voter must remain after the last step, but there may be none between steps. An invalid change
 * returns `accepted: false` with a reason.
 */
export function changeConfiguration(
  configuration: Configuration,
  changes: readonly MemberChange[],
): ChangeResult {
  if (!Array.isArray(changes)) return { accepted: false, reason: 'invalid-change' };
  if (configuration.outgoing !== undefined)
    return { accepted: false, reason: 'change-in-progress' };
  const members: Members = new Map();
  for (const id of configuration.voters) members.set(id, 'voter');
  for (const id of configuration.learners) members.set(id, 'learner');
  for (const change of changes) {
    if (!isChange(change)) return { accepted: false, reason: 'invalid-change' };
    const reason = applyStep(members, change);
    if (reason !== undefined) return { accepted: false, reason, id: change.id };
  }
  const voters = [...members.keys()].filter((id) => members.get(id) === 'voter');
  const learners = [...members.keys()].filter((id) => members.get(id) === 'learner');
  if (voters.length === 0) return { accepted: false, reason: 'no-voters' };
  const outgoing = configuration.voters;
  if (haveSameIds(voters, outgoing)) {
    if (haveSameIds(learners, configuration.learners))
      return { accepted: false, reason: 'no-change' };
    return { accepted: true, configuration: createConfiguration({ voters, learners }) };
  }
  const joint = createConfiguration({
    voters,
    outgoing,
    learners: learners.filter((id) => !outgoing.includes(id)),
    demoted: learners.filter((id) => outgoing.includes(id)),
  });
  return { accepted: true, configuration: joint };
}

/**
 * Returns the final configuration that follows a joint configuration. If `configuration` is not
 * joint, the result has the same voters and learners.
 */
export function leaveJoint({ voters, learners, demoted = [] }: Configuration): Configuration {
  return { voters, learners: [...learners, ...demoted] };
}

/** Applies one step to `members`. Returns the reason if the step is invalid. */
function applyStep(
  members: Members,
  { kind, id }: MemberChange,
): ChangeRefusal['reason'] | undefined {
  const was = members.get(id);
  if (was === undefined && kind !== 'add-learner') return 'unknown-node';
  switch (kind) {
    case 'add-learner':
      if (was !== undefined) return 'already-member';
      members.set(id, 'learner');
      return undefined;
    case 'promote':
      if (was === 'voter') return 'already-voter';
      members.set(id, 'voter');
      return undefined;
    case 'demote':
      if (was === 'learner') return 'already-learner';
      members.set(id, 'learner');
      return undefined;
    case 'remove':
      members.delete(id);
      return undefined;
    default:
      return kind satisfies never;
  }
}

function isChange(change: Partial<MemberChange> | undefined): change is MemberChange {
  return kinds.includes(change?.kind) && typeof change?.id === 'string' && change.id !== '';
}

function haveSameIds(some: readonly NodeId[], others: readonly NodeId[]): boolean {
  return some.length === others.length && some.every((id) => others.includes(id));
}
