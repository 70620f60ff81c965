/** What an operator of the simulator wants, and the steps that lead there. */
import { isMember } from '../../../raft/configuration.js';
import type { Configuration, MemberChange } from '../../../raft/index.js';

/** Other nodes stay what they are. No node is in two lists. */
export interface Goal {
  readonly voters: readonly string[];
  readonly learners: readonly string[];
  readonly gone: readonly string[];
  /** All steps are one change, and nobody waits until a learner has caught up. */
  readonly isHasty: boolean;
}

/** A node among `everMembers` that somebody else has removed does not come back. */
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
