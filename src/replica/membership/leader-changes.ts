/** The leader's side of a change of members: what a coordinator may ask and order. */
import { encodeConfiguration } from '../../protocol/configuration-entry.js';
import { membersOf } from '../../raft/configuration.js';
import type {
  Configuration,
  MemberChange,
  NodeId,
  ProposeChangeResult,
  RaftMembership,
} from '../../raft/index.js';
import { changeConfiguration } from '../../raft/membership/change.js';
import type { ReplicaOptions } from '../parts.js';
import type { LogSpace } from '../snapshots/log-space.js';

/** The members as a leader sees them that has committed an entry of its term. */
export interface LeaderView extends RaftMembership {
  readonly leaderId: NodeId;
  readonly term: number;
  /** Whether the last change is complete. Then no other configuration is in any later log. */
  readonly isStable: boolean;
  /** The leader, and the members that answer it and lack almost nothing. */
  readonly caughtUp: readonly NodeId[];
}

/** A change that is made only by the leader of `term`, and only to the configuration it names. */
export interface ChangeCondition {
  readonly term: number;
  readonly expectedIndex: number;
}

/** `log-full`: try again soon. `too-long`: the names do not fit into an entry. */
export type ChangeAnswer =
  | ProposeChangeResult
  | { readonly accepted: false; readonly reason: 'log-full' | 'too-long' };

export class LeaderChanges {
  readonly #options: ReplicaOptions;
  readonly #space: LogSpace;

  constructor(options: ReplicaOptions, space: LogSpace) {
    this.#options = options;
    this.#space = space;
  }

  /** Undefined unless this node leads, and has committed an entry of its term. */
  get view(): LeaderView | undefined {
    const { raft, self } = this.#options;
    const { role, currentTerm: term, commitIndex, membership, configuration } = raft;
    if (role !== 'leader' || raft.termAt(commitIndex) !== term) return undefined;
    return {
      ...membership,
      leaderId: self.id,
      term,
      isStable: isFinal(configuration, self.id) && membership.index <= commitIndex,
      caughtUp: membersOf(configuration).filter((id) => id === self.id || raft.isCaughtUp(id)),
    };
  }

  /** Call it between two turns, and make sure that `Replica.flush` runs soon. */
  propose(steps: readonly MemberChange[], { term, expectedIndex }: ChangeCondition): ChangeAnswer {
    const { raft, limits } = this.#options;
    if (raft.currentTerm !== term) return { accepted: false, reason: 'not-leader' };
    const next = changeConfiguration(raft.configuration, steps);
    if (next.accepted) {
      const { byteLength } = encodeConfiguration(next.configuration);
      if (byteLength > limits.entryBytesMax) return { accepted: false, reason: 'too-long' };
      // The final entry follows by itself, so it needs its room now.
      if (!this.#space.hasSpaceFor(2 * byteLength, 'propose')) {
        return { accepted: false, reason: 'log-full' };
      }
    }
    return raft.proposeChange(steps, { expectedIndex });
  }

  /**
   * Tells readers in other threads whose majority to count. A leader calls it before it publishes
   * its term, and before any node can hear of another configuration.
   */
  publish(): void {
    const { raft, machine, members, onMembership } = this.#options;
    if (raft.role !== 'leader') return;
    const slots = members.bySlots(raft.configuration);
    // The learner of a change that has failed is ended before it is removed.
    const learners = slots.learners?.filter((slot) => slot >= 0) ?? [];
    machine.configuration = { ...slots, learners };
    if (raft.membership.index > 0) onMembership?.(raft.membership);
  }
}

/** A leader that is no voter is still handing over. */
function isFinal({ voters, outgoing }: Configuration, leaderId: NodeId): boolean {
  return outgoing === undefined && voters.includes(leaderId);
}
