/**
 * Simulated operators, which change the cluster's membership during a simulator run to test Raft's
 * reconfiguration. They create nodes, propose changes directly to a leader, and stop the nodes that
 * no configuration needs any more.
 *
 * They are deliberately less careful than a real cluster's coordinator (the component behind
 * `addNode` and `removeNode`), so that they reach Raft's rare cases. Several work concurrently, and
 * none waits for a leader to be ready: each retries after every loop iteration of its leader, and
 * keeps using that leader even after it has been deposed.
 */

import { RaftError } from '../../../base/errors.ts';
import type { Prng } from '../../../base/prng.ts';
import { votersAfter, votersMax } from '../../../cluster/membership/plan.ts';
import type { MemberChange } from '../../../raft/index.ts';
import { hasQuorum } from '../../../raft/quorum.ts';
import { slotsMax } from '../../../state-machine/memory/published.ts';
import type { ChangeFault } from '../../faults/change.ts';
import { leaderOf } from '../checks/agreement.ts';
import type { Invariants } from '../checks/invariants.ts';
import type { SimEnvironment } from '../environment.ts';
import type { SimNode } from '../node.ts';
import { type Goal, stepsTo } from './goal.ts';
import type { NodeSlots } from './slots.ts';

/**
 * An actor id that no node or client uses. Marking it as waiting keeps the nodes sending heartbeats
 * instead of going quiescent.
 */
const operatorActor = slotsMax + 1;
/** Possible times, in ms, for which a node keeps running after it has ceased to be a member. */
const lingerMs = [0, 0, 5, 50, 400];

/** The parts of the simulated `World` that operators depend on. */
export interface OperatorWorld extends SimEnvironment {
  readonly nodes: readonly SimNode[];
  readonly slots: NodeSlots;
  readonly invariants: Invariants;
  addNode(): SimNode;
  retireNode(node: SimNode): void;
  proposed(node: SimNode, steps: readonly MemberChange[], voters: readonly string[]): void;
}

/** One operator's ongoing attempt to reach a goal. */
export interface Attempt {
  readonly goal: Goal;
  /** Whether a committed configuration satisfies the goal. */
  isDone: boolean;
  /**
   * The node that the operator proposes to, for as long as that node believes that it is the
   * leader.
   */
  leader?: SimNode | undefined;
}

export class Operators {
  readonly #world: OperatorWorld;
  readonly #prng: Prng;
  readonly #attempts = new Set<Attempt>();
  readonly #leaving = new Set<SimNode>();
  /** The number of configuration entries that had been committed or discarded at the last check. */
  #decided = 0;
  /**
   * Whether any operator has started. Until then, the nodes may be managed by a coordinator, which
   * stops them itself.
   */
  #hasBegun = false;

  constructor(world: OperatorWorld) {
    this.#world = world;
    this.#prng = world.prng.fork('operators');
  }

  /**
   * Whether a majority has usable storage in the committed configuration and in every pending one,
   * not counting the nodes in `without`.
   */
  hasDisks(without: readonly string[] = []): boolean {
    return this.#world.invariants.configurations.possible.every((configuration) => {
      return hasQuorum(configuration, (id) => this.#hasDisk(id) && !without.includes(id));
    });
  }

  /**
   * Starts an operator for a `change` fault. `ids` are the nodes that the fault removes or demotes.
   * Throws `RAFT_INVALID_OPTION` if there are not enough free slots for the new nodes.
   */
  beginFault(fault: ChangeFault, ids: readonly string[]): Attempt {
    if (fault.size !== undefined) return this.resize(fault.size, []);
    const { add = 0, addLearners = 0, promotes, demotes, isLost, isHasty = false } = fault;
    const { learners } = this.#world.invariants.configurations.committed.configuration;
    const made = this.#makeNodes(add + addLearners);
    if (isLost && this.hasDisks(ids)) for (const id of ids) this.#world.slots.withId(id)?.lose();
    const promoted = promotes ? learners.filter((id) => !ids.includes(id)) : [];
    return this.begin({
      voters: [...made.slice(0, add), ...promoted],
      learners: [...made.slice(add), ...(demotes ? ids : [])],
      gone: demotes ? [] : ids,
      isHasty,
    });
  }

  /**
   * Starts an operator that removes `gone`, and adds or removes other voters until there are
   * `size`.
   */
  resize(size: number, gone: readonly string[]): Attempt {
    const { voters } = this.#world.invariants.configurations.committed.configuration;
    const staying = this.#prng.shuffle(voters.filter((id) => !gone.includes(id)));
    return this.begin({
      voters: this.#makeNodes(Math.max(0, size - staying.length)),
      learners: [],
      gone: [...gone, ...staying.slice(size)],
      isHasty: false,
    });
  }

  /** Starts an operator with the given goal. All nodes that the goal names must already exist. */
  begin(goal: Goal): Attempt {
    const attempt = { goal, isDone: false, leader: leaderOf(this.#world.nodes) };
    this.#attempts.add(attempt);
    this.#hasBegun = true;
    this.#world.wiring.space.setWaiting(operatorActor, true);
    attempt.leader?.wake();
    return attempt;
  }

  /** Stops an operator. A change that it has already proposed may still be committed. */
  end(attempt: Attempt): void {
    if (!this.#attempts.delete(attempt)) return;
    if (this.#attempts.size === 0) this.#world.wiring.space.setWaiting(operatorActor, false);
    this.#retireUnneeded();
  }

  /** Advances the operators after a node's loop iteration. Call this after the invariant checks. */
  turned(node: SimNode): void {
    const { decided } = this.#world.invariants.configurations;
    if (this.#hasBegun && decided > this.#decided) this.#retireUnneeded();
    this.#decided = decided;
    if (this.#attempts.size === 0 || node.booted?.raft.role !== 'leader') return;
    for (const attempt of this.#attempts) {
      if (attempt.leader?.booted?.raft.role !== 'leader') attempt.leader = node;
      if (this.#isReached(attempt.goal)) {
        attempt.isDone = true;
        this.end(attempt);
      } else if (attempt.leader === node) {
        this.#propose(node, attempt.goal);
      }
    }
  }

  #isReached(goal: Goal): boolean {
    const { committed, everMembers } = this.#world.invariants.configurations;
    const { configuration } = committed;
    return !configuration.outgoing && stepsTo(goal, configuration, everMembers).length === 0;
  }

  #propose(node: SimNode, goal: Goal): void {
    const { booted } = node;
    if (booted === undefined) return;
    const { raft, replica } = booted;
    const { configurations } = this.#world.invariants;
    const all = stepsTo(goal, raft.configuration, configurations.everMembers);
    const additions = all.filter(({ kind }) => kind === 'add-learner');
    const steps = goal.isHasty || additions.length === 0 ? all : additions;
    const isEarly = steps.some(({ kind, id }) => kind === 'promote' && !raft.isCaughtUp(id));
    if (steps.length === 0 || (isEarly && !goal.isHasty)) return;
    const voters = votersAfter(raft.configuration, steps);
    const isViable = hasQuorum({ voters, learners: [] }, (id) => this.#hasDisk(id));
    if (!isViable || voters.length > votersMax) return;
    const condition = { term: raft.currentTerm, expectedIndex: raft.membership.index };
    if (!replica.changes.propose(steps, condition).accepted) return;
    this.#world.proposed(node, steps, voters);
    node.wake();
  }

  #hasDisk(id: string): boolean {
    return this.#world.slots.withId(id)?.isRefused === false;
  }

  #makeNodes(count: number): string[] {
    if (count > this.#world.slots.free) {
      throw new RaftError('RAFT_INVALID_OPTION', `A cluster can have at most ${slotsMax} nodes.`);
    }
    return Array.from({ length: count }, () => this.#world.addNode().id);
  }

  #retireUnneeded(): void {
    const world = this.#world;
    for (const node of world.nodes) {
      if (this.#leaving.has(node) || this.#isNeeded(node.id)) continue;
      this.#leaving.add(node);
      world.time.setTimer(this.#prng.pick(lingerMs), () => {
        this.#leaving.delete(node);
        if (!this.#isNeeded(node.id)) world.retireNode(node);
      });
    }
  }

  #isNeeded(id: string): boolean {
    const { configurations } = this.#world.invariants;
    if (configurations.mayBeMember(id)) return true;
    if (configurations.everMembers.has(id)) return false;
    const goals = [...this.#attempts].map(({ goal }) => goal);
    return goals.some(({ voters, learners }) => voters.includes(id) || learners.includes(id));
  }
}
