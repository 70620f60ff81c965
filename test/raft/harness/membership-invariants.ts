/**
 * Provides the invariants for membership changes. A node's expected configuration is derived from
 * its log and state machine, independently of what the Raft core saved with a snapshot.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Configuration, NodeId, RaftMembership, Ready } from '../../../src/raft/index.ts';
import type { TestNode } from './node.ts';

export class MembershipInvariants {
  readonly #nodes: ReadonlyMap<NodeId, TestNode>;
  readonly #first: RaftMembership;
  /** `index/term` of each configuration that a leader has appended. */
  readonly #appended: Set<string> = new Set();
  /** The newest membership that each node has reported in a Ready batch. */
  readonly #told: WeakMap<object, RaftMembership> = new WeakMap();

  constructor(nodes: ReadonlyMap<NodeId, TestNode>, voters: readonly NodeId[]) {
    this.#nodes = nodes;
    this.#first = { index: 0, configuration: { voters, learners: [] } };
  }

  /** Checks that a leader appends a configuration only when allowed, and that Ready reports it. */
  noteReady({ id, raft }: TestNode, ready: Ready): void {
    const told = ready.membership ?? this.#told.get(raft) ?? raft.membership;
    check(told === raft.membership, `${id} is told of each configuration`);
    this.#told.set(raft, told);
    for (const { index, term, configuration } of ready.entries) {
      if (configuration === undefined || this.#appended.has(`${index}/${term}`)) continue;
      this.#appended.add(`${index}/${term}`);
      const before = raft.configurationAt(index - 1) as RaftMembership;
      check(raft.termAt(ready.commitIndex) === term, `${id} commits in its term before a change`);
      check(before.index <= ready.commitIndex, `${id} makes one change at a time`);
      const isJoint = configuration.outgoing !== undefined;
      check(!isJoint || before.configuration.outgoing === undefined, 'a joint phase is left');
      const kept = (configuration.outgoing ?? configuration.voters).toSorted();
      const isKept = isDeepStrictEqual(kept, before.configuration.voters.toSorted());
      check(isKept, `the voters change at ${index} through a joint configuration`);
    }
  }

  /** Equal logs mean equal configurations, at the end of the log and at the commit index. */
  check(node: TestNode): void {
    if (this.#appended.size === 0) return;
    const { id, raft } = node;
    const logged = membershipsOf(node);
    for (const [index, actual] of [
      [raft.lastLogIndex, raft.membership],
      [raft.commitIndex, raft.configurationAt(raft.commitIndex)],
    ] as const) {
      const expected = logged.findLast((membership) => membership.index <= index);
      const isSame = expected ? isDeepStrictEqual(actual, expected) : actual?.index === 0;
      check(isSame, `${id} has at ${index} the configuration of its log`);
    }
    if (raft.role !== 'leader') return;
    const { voters, outgoing = [], learners } = raft.configuration;
    for (const member of [...voters, ...outgoing, ...learners]) {
      const disk = this.#nodes.get(member)?.disk;
      const last = (disk?.entries.at(-1) ?? disk?.base)?.index ?? 0;
      check(raft.replicatedByAll <= last, `${member} has what ${id} takes as replicated by all`);
    }
  }

  /**
   * Whether `holders` are a quorum in any configuration the leader has used since entry `index`.
   */
  isQuorum(holders: readonly NodeId[], leader: TestNode, index: number): boolean {
    const all = [this.#first, ...membershipsOf(leader)];
    const since = all.slice(all.findLastIndex((membership) => membership.index <= index));
    return since.some(({ configuration }) => isQuorumOf(configuration, holders));
  }
}

function membershipsOf({ applied, log }: TestNode): RaftMembership[] {
  const first = log[0]?.index ?? Number.POSITIVE_INFINITY;
  return [...applied.filter(({ index }) => index < first), ...log]
    .filter(({ configuration }) => configuration !== undefined)
    .map(({ index, configuration }) => ({ index, configuration }) as RaftMembership);
}

function isQuorumOf({ voters, outgoing = voters }: Configuration, ids: readonly NodeId[]): boolean {
  return [voters, outgoing].every(
    (list) => list.filter((id) => ids.includes(id)).length * 2 > list.length,
  );
}

function check(condition: boolean, invariant: string): void {
  if (!condition) throw new Error(`invariant: ${invariant}`);
}
