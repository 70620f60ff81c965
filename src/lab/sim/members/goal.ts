/**
 * The target membership of a simulated operator (an agent that changes the cluster's members during
 * a simulator run), and the Raft membership changes that are still needed to reach it.
 */
import { isMember } from '../../../raft/configuration.ts';
import type { Configuration, MemberChange } from '../../../raft/index.ts';

/**
 * The desired roles of some nodes; `gone` lists those to remove. Nodes that are not listed keep
 * their role, and no node appears in two lists.
 */
export interface Goal {
  readonly voters: readonly string[];
  readonly learners: readonly string[];
  readonly gone: readonly string[];
  /** Whether to propose all steps as one change, without waiting for new learners to catch up. */
  readonly isHasty: boolean;
}

/**
 * Returns the steps that lead from `configuration` to `goal`, or none if the goal is reached. A
 * former member (one in `everMembers`) that another operator has removed is not added again.
 */
export function stepsTo(
  goal: Goal,
  configuration: Configuration,
  everMembers: ReadonlySet<string>,
): MemberChange[] {
  const steps: MemberChange[] = [];
  for (const id of [...goal.voters, ...goal.learners]) {
    if (!isMember(configuration, id)) {
      if (everMembers.has(id)) continue;
      steps.push({ kind: 'add-learner', id });
    }
    const [votes, shallVote] = [configuration.voters.includes(id), goal.voters.includes(id)];
    if (votes !== shallVote) steps.push({ kind: shallVote ? 'promote' : 'demote', id });
  }
  for (const id of goal.gone) if (isMember(configuration, id)) steps.push({ kind: 'remove', id });
  return steps;
}
