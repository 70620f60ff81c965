/**
 * A change of members as a pure function from one configuration to the next (dissertation 4.3).
 *
 *     C_old ── changeConfiguration ──> C_old,new ── leaveJoint ──> C_new
 *
 * A change that leaves the voters as they are needs no joint configuration.
 */
import { type Configuration, createConfiguration } from '../configuration.js';
import type { NodeId } from '../message.js';

/** One step of a change. A new voter takes two: `add-learner`, and `promote`. */
export interface MemberChange {
  /** `promote` makes a learner a voter, and `demote` a voter a learner. `remove` takes either. */
  readonly kind: 'add-learner' | 'promote' | 'demote' | 'remove';
  /** The node that the step is about. */
  readonly id: NodeId;
}

/** Why a list of steps cannot be applied to a configuration. */
export interface ChangeRefusal {
  /** Nothing has changed. */
  readonly accepted: false;
  /**
   * Why it was refused.
   * - `invalid-change`: it is not a list, or a step has no known kind or no id.
   * - `change-in-progress`: the last change is not complete.
   * - `already-member`, `unknown-node`, `already-voter`, `already-learner`: a step does not fit
   *   what its node is after the steps before it.
   * - `no-voters`: no voter would be left.
   * - `no-change`: every node would be what it is now.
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
  /** The node of the step that does not fit. */
  readonly id?: NodeId;
}

/** The answer of `changeConfiguration`. */
export type ChangeResult =
  | { readonly accepted: true; readonly configuration: Configuration }
  | ChangeRefusal;

type Members = Map<NodeId, 'voter' | 'learner'>;

const kinds: readonly unknown[] = ['add-learner', 'promote', 'demote', 'remove'];

/**
 * Applies the steps in order, as one change. The result is joint if the voters differ, and
 * `leaveJoint` tells what it ends in. Only that end must have a voter.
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

/** The configuration that a joint one ends in. Any other stays as it is. */
export function leaveJoint({ voters, learners, demoted = [] }: Configuration): Configuration {
  return { voters, learners: [...learners, ...demoted] };
}

/** Does one step, or says why it does not fit. */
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
