/** The changes of members that a test makes. `SimCluster` describes the methods. */
import type { FaultResolver } from '../../cluster/faults/fault-resolver.js';
import { refuseNobody } from '../../cluster/faults/fault-scope.js';
import { newNodeName } from '../../cluster/membership/options.js';
import { RaftError } from '../../errors.js';
import { needsLeader, type Selector } from '../../network/selector.js';
import {
  checkOption,
  checkOptions,
  flag,
  invalidOption,
  invalidValue,
} from '../../options/options.js';
import { hasQuorum } from '../../raft/quorum.js';
import { votersMax } from '../faults/change.js';
import type { Goal } from '../sim/members/goal.js';
import type { NodesByHand } from './faults/nodes-by-hand.js';
import type { TestBed } from './test-bed.js';

const rejected = { details: { outcome: 'rejected' } } as const;

export class MembersByHand {
  readonly #bed: TestBed;
  readonly #nodes: NodesByHand;
  readonly #resolver: FaultResolver;
  #isChanging = false;

  constructor(bed: TestBed, nodes: NodesByHand, resolver: FaultResolver) {
    this.#bed = bed;
    this.#nodes = nodes;
    this.#resolver = resolver;
  }

  async addNode(name?: string, options = {}): Promise<string> {
    const { learner } = checkOptions({ learner: flag(false) }, options);
    const id = this.#newName(name);
    await this.#change(learner ? { learners: [id] } : { voters: [id] }, id);
    return id;
  }

  async promoteNode(name: string): Promise<void> {
    this.#resolver.nodes(name);
    if (!this.#configuration.learners.includes(name)) throw invalidValue('name', name, 'a learner');
    await this.#change({ voters: [name] });
  }

  async removeNode(who: Selector): Promise<string[]> {
    const gone = await this.#select(who);
    await this.#change({ gone });
    return gone;
  }

  async replaceNode(who: Selector, options = {}): Promise<string> {
    const { name } = checkOptions({ name: newNodeName }, options);
    const gone = await this.#select(who);
    if (gone.length !== 1) throw invalidValue('who', who, 'exactly one node');
    const id = this.#newName(name);
    const isVoter = gone.some((old) => this.#configuration.voters.includes(old));
    await this.#change(isVoter ? { voters: [id], gone } : { learners: [id], gone }, id);
    return id;
  }

  get #configuration() {
    return this.#bed.world.invariants.configurations.committed.configuration;
  }

  async #select(who: Selector): Promise<string[]> {
    refuseNobody('who', who);
    if (needsLeader(who, this.#bed.world.members.ids)) await this.#nodes.waitForLeader();
    return this.#resolver.nodes(who);
  }

  #newName(given: string | undefined): string {
    const bed = this.#bed;
    const name = checkOption(newNodeName, 'name', given);
    if (name !== undefined) {
      if (!bed.isReserved(name) && !bed.named.has(name)) return name;
      throw invalidValue('name', name, 'a name that no node, client, role or group has had');
    }
    let number = bed.world.slots.ever.length + 1;
    while (bed.isReserved(`n${number}`) || bed.named.has(`n${number}`)) number += 1;
    return `n${number}`;
  }

  async #change(wanted: Partial<Goal>, newId?: string): Promise<void> {
    const { world, test } = this.#bed;
    const goal = { voters: [], learners: [], gone: [], isHasty: false, ...wanted };
    this.#check(goal, newId);
    this.#isChanging = true;
    if (newId !== undefined) world.addNode(newId);
    const attempt = world.operators.begin(goal);
    await new Promise<void>((resolve) => {
      const watch = world.afterEachTurn(() => {
        if (!attempt.isDone) return;
        watch[Symbol.dispose]();
        test.clock.setTimer(0, resolve);
      });
    });
    for (const node of world.nodes.filter(({ id }) => goal.gone.includes(id))) {
      world.retireNode(node);
    }
    this.#isChanging = false;
  }

  /** Drawn faults heal, so only the nodes that the test has crashed or paused count as away. */
  #check(goal: Goal, newId: string | undefined): void {
    const { world, held } = this.#bed;
    this.#bed.assertRunning();
    if (this.#isChanging) {
      const text = 'another change of members is under way';
      throw new RaftError('RAFT_CHANGE_IN_PROGRESS', text, rejected);
    }
    const outgoing = this.#configuration.voters;
    const voters = [...outgoing, ...goal.voters].filter((id) => !goal.gone.includes(id));
    if (voters.length === 0) throw invalidOption('who', 'names every voter', 'that one stays');
    if (voters.length > votersMax) {
      throw invalidOption('size', `would be ${voters.length}`, `at most ${votersMax} voters`);
    }
    const { length } = world.nodes;
    if (newId !== undefined && world.slots.free === 0) {
      throw invalidOption('size', `would be ${length + 1}`, `at most ${length} nodes`);
    }
    if (hasQuorum({ voters, outgoing, learners: [] }, (id) => !held.has(id))) return;
    const away = world.members.ids.filter((id) => held.has(id)).join(', ');
    const text = `the old or the new voters have no majority without ${away}`;
    throw new RaftError('RAFT_NO_QUORUM', text, rejected);
  }
}
