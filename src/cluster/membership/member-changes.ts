/**
 * Implements the membership methods of `Cluster`, where they are documented: `addNode`,
 * `promoteNode`, `removeNode`, `replaceNode` and `resize`.
 *
 * Each method validates its arguments and describes the change as a `Plan`: the nodes to add,
 * promote and remove. The `Coordinator` carries out one plan at a time, within the call's timeout
 * and abort signal (`ChangeLimit`). Plans are built in a callback, so that they see the membership
 * after the previous change has finished. The callback also gets `copies`, a `CopyCheck` that asks
 * nodes whether their files on disk are intact.
 *
 * `ChangeHost` is the cluster being changed, and its `list` is the current membership.
 */
import { RaftError, tryOrUndefined } from '../../base/errors.ts';
import { isRecord } from '../../base/options/fields.ts';
import {
  checkOption,
  checkOptions,
  describe,
  integer,
  optionError,
  text,
  unknownNode,
} from '../../base/options/options.ts';
import { needsLeader, type Selector } from '../../network/selector.ts';
import type { NodeId } from '../../raft/index.ts';
import { rejectEmptyList } from '../faults/fault-scope.ts';
import { Coordinator } from './coordinator.ts';
import type { CopyCheck } from './copy-check.ts';
import type { ChangeHost, HostedNode } from './host.ts';
import { electable } from './majority.ts';
import {
  type AddNodeOptions,
  addNodeOptions,
  type ChangeLimit,
  changeLimit,
  newNodeName,
  type ReplaceNodeOptions,
  replaceNodeOptions,
} from './options.ts';
import { emptyPlan, votersMax } from './plan.ts';

const nameTriesMax = 32;

export class MemberChanges {
  readonly coordinator: Coordinator;
  readonly #host: ChangeHost;

  constructor(host: ChangeHost) {
    this.#host = host;
    this.coordinator = new Coordinator(host);
  }

  async addNode(
    nameOrOptions?: string | AddNodeOptions,
    options?: AddNodeOptions,
  ): Promise<NodeId> {
    // Anything that cannot be read as options is validated, and rejected, as a name.
    const isOptions = tryOrUndefined(() => isRecord(nameOrOptions, Object.keys(addNodeOptions)));
    if (isOptions && options !== undefined) {
      throw optionError(
        'name',
        'addNode() was given two options objects. Call it as addNode(options) or ' +
          'addNode(name, options).',
      );
    }
    const [name, settings = {}] = isOptions ? [undefined, nameOrOptions] : [nameOrOptions, options];
    const given = checkOption(newNodeName, 'name', name);
    const { learner, dataDir, ...limit } = checkOptions(addNodeOptions, settings);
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
      const { list } = this.#host;
      const node = this.#host.status().nodes.find((one) => one.id === id);
      if (node === undefined) throw unknownNode(id, list.ids);
      if (!list.configuration.learners.includes(id)) {
        throw optionError('name', `Cannot promote ${describe(id)}, because it is already a voter.`);
      }
      if (node.state !== 'down') return { ...emptyPlan, promote: [id] };
      throw new RaftError(
        'RAFT_NODE_DOWN',
        `Cannot promote ${id}, because it is down and cannot catch up. Restart it first.`,
        {
          details: { outcome: 'rejected', nodeId: id },
        },
      );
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
    const { list } = this.#host;
    let id = '';
    await this.coordinator.run(limit, async (signal) => {
      const remove = await this.#select(who, signal);
      if (remove.length !== 1) {
        const found = `${describe(who)} selects ${remove.length} nodes`;
        throw optionError('who', `replaceNode() replaces exactly one node, but ${found}.`);
      }
      id = name ?? this.#nextName(dataDir);
      const isVoter = remove.some((old) => list.configuration.voters.includes(old));
      return { add: [{ id, dataDir }], promote: isVoter ? [id] : [], remove };
    });
    return id;
  }

  async resize(size: number, options: ChangeLimit = {}): Promise<NodeId[]> {
    const wanted = checkOption(integer({ min: 1, max: votersMax }), 'size', size);
    const { list } = this.#host;
    await this.coordinator.run(checkOptions(changeLimit, options), async (signal, copies) => {
      const { length } = list.configuration.voters;
      if (wanted < length) {
        await copies.check(list.configuration.voters, signal);
        return { ...emptyPlan, remove: this.#votersByPriority(copies).slice(wanted) };
      }
      const ids: NodeId[] = [];
      while (length + ids.length < wanted) ids.push(this.#nextName(undefined, ids));
      return { add: ids.map((id) => ({ id })), promote: ids, remove: [] };
    });
    return [...list.configuration.voters];
  }

  /**
   * Picks a name for a new node, skipping names whose directories are taken. If all tried names
   * are, returns the first, and the validation of the plan reports the problem.
   */
  #nextName(dataDir: string | undefined, others: readonly NodeId[] = []): NodeId {
    const { list, directories } = this.#host;
    const passed = [...others];
    for (let tries = 0; tries < nameTriesMax; tries += 1) {
      const id = list.nextName(passed);
      try {
        directories?.checkNew(id, dataDir);
        return id;
      } catch {
        passed.push(id);
      }
    }
    return list.nextName(others);
  }

  /**
   * Sorts the voters by how desirable they are to keep when the cluster shrinks. The criteria, in
   * order, are: intact files, reaching a majority, running, and being the leader. The sort is
   * stable, so on a tie the node that joined first is kept. A voter that has no node comes last.
   */
  #votersByPriority(copies: CopyCheck): NodeId[] {
    const { configuration } = this.#host.list;
    const status = this.#host.status();
    const connected = electable(status, configuration);
    const priority = ({ id, state }: HostedNode): number =>
      8 * Number(copies.isSound(id)) +
      4 * Number(connected.includes(id)) +
      2 * Number(state === 'running') +
      Number(id === status.leaderId);
    const nodes = status.nodes.toSorted((a, b) => priority(b) - priority(a)).map(({ id }) => id);
    const { voters } = configuration;
    return [...new Set([...nodes.filter((id) => voters.includes(id)), ...voters])];
  }

  async #select(who: Selector, signal: AbortSignal): Promise<NodeId[]> {
    const { list } = this.#host;
    rejectEmptyList('who', who);
    // A voter may have no node if its directory was not found at startup. It can still be selected
    // by name.
    if (typeof who === 'string' && list.configuration.voters.includes(who)) return [who];
    const leaderId = needsLeader(who, list.ids) ? await this.coordinator.leader(signal) : undefined;
    return this.#host.resolve(who, leaderId);
  }
}
