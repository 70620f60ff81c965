/**
 * The calls that change the members. Each makes a plan for the coordinator. The methods of the same
 * names in `Cluster` describe them.
 */
import { RaftError } from '../../errors.js';
import { needsLeader, type Selector } from '../../network/selector.js';
import { checkOption, checkOptions, invalidValue, text, whole } from '../../options/options.js';
import type { NodeId } from '../../raft/index.js';
import type { Assembly } from '../assembly.js';
import { refuseNobody } from '../faults/fault-scope.js';
import { electable } from '../faults/leader-wait.js';
import type { ClusterObserver } from '../observer.js';
import type { NodeStatus } from '../status.js';
import { Coordinator } from './coordinator.js';
import {
  type AddNodeOptions,
  addNodeOptions,
  type ChangeLimit,
  changeLimit,
  newNodeName,
  type ReplaceNodeOptions,
  replaceNodeOptions,
} from './options.js';
import { emptyPlan, votersMax } from './plan.js';

const nameTriesMax = 32;

export class MemberChanges {
  readonly coordinator: Coordinator;
  readonly #assembly: Assembly;
  readonly #observer: ClusterObserver;

  constructor(assembly: Assembly, observer: ClusterObserver) {
    this.#assembly = assembly;
    this.#observer = observer;
    this.coordinator = new Coordinator(assembly, observer);
  }

  async addNode(name?: string, options: AddNodeOptions = {}): Promise<NodeId> {
    const given = checkOption(newNodeName, 'name', name);
    const { learner, dataDir, ...limit } = checkOptions(addNodeOptions, options);
    let id = '';
    await this.coordinator.run(limit, () => {
      id = given ?? this.#nextName(dataDir);
      return { add: [{ id, dataDir }], promote: learner ? [] : [id], remove: [] };
    });
    return id;
  }

  async promoteNode(name: NodeId, options: ChangeLimit = {}): Promise<void> {
    const id = checkOption(text('the name of a learner'), 'name', name);
    await this.coordinator.run(checkOptions(changeLimit, options), () => {
      this.#assembly.members.node(id);
      const node = this.#observer.status().nodes.find((one) => one.id === id);
      if (!node?.isLearner) throw invalidValue('name', id, 'a learner, but it votes already');
      if (node.state !== 'down') return { ...emptyPlan, promote: [id] };
      throw new RaftError('RAFT_NODE_DOWN', `${id} is down, so it cannot catch up; restart it`, {
        details: { outcome: 'rejected', nodeId: id },
      });
    });
  }

  async removeNode(who: Selector, options: ChangeLimit = {}): Promise<NodeId[]> {
    const plan = await this.coordinator.run(checkOptions(changeLimit, options), async (signal) => ({
      ...emptyPlan,
      remove: await this.#select(who, signal),
    }));
    return [...plan.remove];
  }

  async replaceNode(who: Selector, options: ReplaceNodeOptions = {}): Promise<NodeId> {
    const { name, dataDir, ...limit } = checkOptions(replaceNodeOptions, options);
    const { members } = this.#assembly;
    let id = '';
    await this.coordinator.run(limit, async (signal) => {
      const remove = await this.#select(who, signal);
      if (remove.length !== 1) throw invalidValue('who', who, 'exactly one node');
      id = name ?? this.#nextName(dataDir);
      const isVoter = remove.some((old) => members.table.configuration.voters.includes(old));
      return { add: [{ id, dataDir }], promote: isVoter ? [id] : [], remove };
    });
    return id;
  }

  async resize(size: number, options: ChangeLimit = {}): Promise<NodeId[]> {
    const wanted = checkOption(whole({ min: 1, max: votersMax }), 'size', size);
    const { members } = this.#assembly;
    await this.coordinator.run(checkOptions(changeLimit, options), () => {
      const { length } = members.table.configuration.voters;
      if (wanted <= length) return { ...emptyPlan, remove: this.#votersByWorth().slice(wanted) };
      const ids: NodeId[] = [];
      while (length + ids.length < wanted) ids.push(this.#nextName(undefined, ids));
      return { add: ids.map((id) => ({ id })), promote: ids, remove: [] };
    });
    return [...members.table.configuration.voters];
  }

  /** Passes over names whose directories are taken. If all are, the plan's check says why. */
  #nextName(dataDir: string | undefined, others: readonly NodeId[] = []): NodeId {
    const { members, data } = this.#assembly;
    const passed = [...others];
    for (let tries = 0; tries < nameTriesMax; tries += 1) {
      const id = members.nextName(passed);
      try {
        data?.checkNew(id, dataDir);
        return id;
      } catch {
        passed.push(id);
      }
    }
    return members.nextName(others);
  }

  /** Those that work come first, and the leader before them. Among equals the older one does. */
  #votersByWorth(): NodeId[] {
    const { leaderId, nodes } = this.#observer.status();
    const connected = electable(this.#assembly, nodes);
    const worth = ({ id, state }: NodeStatus): number =>
      4 * Number(connected.includes(id)) +
      2 * Number(state === 'running') +
      Number(id === leaderId);
    const voters = nodes.filter(({ isLearner }) => !isLearner);
    return voters.toSorted((a, b) => worth(b) - worth(a)).map(({ id }) => id);
  }

  async #select(who: Selector, signal: AbortSignal): Promise<NodeId[]> {
    const assembly = this.#assembly;
    refuseNobody('who', who);
    const isLeaderNeeded = needsLeader(who, assembly.members.table.ids);
    const leaderId = isLeaderNeeded ? await this.coordinator.leader(signal) : undefined;
    return assembly.networkFaults.resolve(who, leaderId);
  }
}
