/**
 * The leader's side of a cluster membership change. A coordinator outside the nodes drives the
 * change: it reads `view` to see the configuration and which members have caught up, and calls
 * `propose` for each step.
 *
 * `publish` writes the configuration to shared memory, for clients that read the leader's keys
 * directly and must check that it still has a majority.
 */
import { encodeConfiguration } from '../../protocol/configuration-entry.ts';
import { membersOf } from '../../raft/configuration.ts';
import type {
  Configuration,
  MemberChange,
  NodeId,
  ProposeChangeResult,
  RaftMembership,
} from '../../raft/index.ts';
import { changeConfiguration } from '../../raft/membership/change.ts';
import type { ReplicaOptions } from '../replica-options.ts';
import type { LogSpace } from '../snapshots/log-space.ts';

/** The membership as seen by a leader that has committed an entry in its term. */
export interface LeaderView extends RaftMembership {
  readonly leaderId: NodeId;
  readonly term: number;
  /**
   * Whether the last change is complete. If so, no later leader can have a competing configuration.
   */
  readonly isStable: boolean;
  /** The leader, and the members that are responding to it and have almost all of its log. */
  readonly caughtUp: readonly NodeId[];
}

/**
 * The precondition of a change: the leader's term, and the log index of the configuration to be
 * changed.
 */
export interface ChangeCondition {
  readonly term: number;
  readonly expectedIndex: number;
}

/**
 * The result of proposing a change. `log-full` means that it should be retried soon. `too-long`
 * means that the node names do not fit into one entry.
 */
export type ChangeResult =
  ProposeChangeResult | { readonly accepted: false; readonly reason: 'log-full' | 'too-long' };

export class LeaderChanges {
  readonly #options: ReplicaOptions;
  readonly #space: LogSpace;

  constructor(options: ReplicaOptions, space: LogSpace) {
    this.#options = options;
    this.#space = space;
  }

  /**
   * The current membership, or `undefined` unless this node leads and has committed an entry in its
   * term.
   */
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

  /**
   * Proposes a membership change if the condition holds and the log has space. Call it between two
   * loop iterations, and make sure that `Replica.flush` runs soon.
   */
  propose(steps: readonly MemberChange[], { term, expectedIndex }: ChangeCondition): ChangeResult {
    const { raft, limits } = this.#options;
    if (raft.currentTerm !== term) return { accepted: false, reason: 'not-leader' };
    const next = changeConfiguration(raft.configuration, steps);
    if (next.accepted) {
      const { byteLength } = encodeConfiguration(next.configuration);
      if (byteLength > limits.entryBytesMax) return { accepted: false, reason: 'too-long' };
      // The final configuration automatically follows the joint one, so check for space for both
      // now.
      if (!this.#space.hasSpaceFor(2 * byteLength, 'propose')) {
        return { accepted: false, reason: 'log-full' };
      }
    }
    return raft.proposeChange(steps, { expectedIndex });
  }

  /**
   * Publishes the configuration whose majority shared-memory readers must count. A leader calls
   * this before it publishes its term, and before any other node can learn of a new configuration.
   */
  publish(): void {
    const { raft, machine, members, onMembership } = this.#options;
    if (raft.role !== 'leader') return;
    const slots = members.bySlots(raft.configuration);
    // After a failed change, the learner is stopped before it is removed, so it may no longer have
    // a slot in the member table.
    const learners = slots.learners?.filter((slot) => slot >= 0) ?? [];
    machine.configuration = { ...slots, learners };
    if (raft.membership.index > 0) onMembership?.(raft.membership);
  }
}

/**
 * Whether the configuration is not joint and includes the leader. A leader that is not a voter
 * still has to hand over leadership.
 */
function isFinal({ voters, outgoing }: Configuration, leaderId: NodeId): boolean {
  return outgoing === undefined && voters.includes(leaderId);
}
