/**
 * Waits for a leader, and for the progress of nodes. The methods of the same names in `Cluster`
 * describe the results.
 */
import { isRaftError, RaftError } from '../base/errors.js';
import {
  checkOption,
  checkOptions,
  listOf,
  type OptionTable,
  optional,
  text,
  whole,
} from '../base/options/options.js';
import {
  timedOut,
  type WaitLimit,
  type WaitOptions,
  waitOptions,
  waitUntil,
} from '../base/time/waiting.js';
import type { NodeId } from '../raft/index.js';
import type { Inspection, NodeStatus } from '../status/status.js';
import type { Assembly } from './assembly.js';
import type { ClusterObserver } from './observer.js';

/** Which leader to wait for, and how long. */
export interface LeaderOptions extends WaitOptions {
  /** A leader of this term, or of an earlier one, does not count. Default 0. */
  readonly afterTerm?: number;
  /** Only these nodes count. Default: all. */
  readonly among?: readonly NodeId[];
}

const nodeList = optional(listOf(text('the name of a node'), 'names of nodes'));

export const leaderOptions: OptionTable<
  WaitLimit & { readonly afterTerm: number; readonly among: readonly NodeId[] | undefined }
> = { ...waitOptions, afterTerm: whole({ min: 0, default: 0 }), among: nodeList };

export const appliedOptions: OptionTable<
  WaitLimit & { readonly nodes: readonly NodeId[] | undefined }
> = {
  ...waitOptions,
  nodes: nodeList,
};

const logIndex = whole({ min: 0 });

type WaitAssembly = Pick<Assembly, 'clock' | 'closing' | 'members'>;
type WaitObserver = Pick<ClusterObserver, 'status' | 'inspect'>;

export class Waits {
  readonly #assembly: WaitAssembly;
  readonly #observer: WaitObserver;

  constructor(assembly: WaitAssembly, observer: WaitObserver) {
    this.#assembly = assembly;
    this.#observer = observer;
  }

  async waitForLeader(options: LeaderOptions = {}): Promise<NodeId> {
    const { afterTerm, among, ...limit } = checkOptions(leaderOptions, options);
    for (const id of among ?? []) this.#assembly.members.node(id);
    return await this.until('a leader', limit, () => {
      const { leaderId, nodes } = this.#observer.status();
      const leader = nodes.find(({ id }) => id === leaderId);
      const isWanted = leader !== undefined && (among?.includes(leader.id) ?? true);
      // The leader's own term, because another node may campaign in a later one.
      return isWanted && leader.currentTerm > afterTerm ? leader.id : undefined;
    });
  }

  async waitForApplied(
    index: number,
    options: WaitOptions & { readonly nodes?: readonly NodeId[] } = {},
  ): Promise<void> {
    checkOption(logIndex, 'index', index);
    const { nodes: ids, ...limit } = checkOptions(appliedOptions, options);
    for (const id of ids ?? []) this.#assembly.members.node(id);
    await this.until(`index ${index} to be applied`, limit, () => {
      const { nodes } = this.#observer.status();
      const wanted = ids ? nodes.filter(({ id }) => ids.includes(id)) : running(nodes);
      const isDone = wanted.every(({ lastApplied }) => lastApplied >= index);
      return (isDone && (ids ?? wanted).length > 0) || undefined;
    });
  }

  async waitForConverged(
    options: WaitOptions = {},
  ): Promise<Pick<Inspection, 'lastApplied' | 'digest'>> {
    const limit = checkOptions(waitOptions, options);
    const { clock } = this.#assembly;
    const deadlineMs = clock.nowMs() + limit.timeoutMs;
    for (;;) {
      const timeoutMs = Math.max(1, deadlineMs - clock.nowMs());
      await this.until('all nodes to converge', { ...limit, timeoutMs }, () => {
        const { nodes } = this.#observer.status();
        // A node that is starting may have the longest log, and runs when the caller looks.
        if (nodes.some(({ state }) => state === 'starting')) return undefined;
        return isLevel(running(nodes)) || undefined;
      });
      const ids = running(this.#observer.status().nodes).map(({ id }) => id);
      const seen = await Promise.all(ids.map((id) => this.#inspectIfUp(id, { timeoutMs })));
      const [first] = seen;
      if (first === undefined || seen.some((one) => one?.lastApplied !== first.lastApplied)) {
        // Under constant writes the nodes may never be at one index when they are asked.
        if (clock.nowMs() < deadlineMs) continue;
        throw timedOut('all nodes to converge', limit.timeoutMs);
      }
      if (seen.every((one) => one?.digest === first.digest)) return first;
      const found = ids.map((id, at) => `${id} has ${seen[at]?.digest}`).join(', ');
      throw new RaftError('RAFT_BROKEN_INVARIANT', `at index ${first.lastApplied} ${found}`);
    }
  }

  /** Checks every few ms until `look` returns a value. */
  until<T>(what: string, limit: WaitLimit, look: () => T | undefined): Promise<T> {
    const { closing, clock } = this.#assembly;
    return waitUntil({ clock, what, look, closing, ...limit });
  }

  /** `undefined` for a node that went down, was removed, or did not answer in time. */
  async #inspectIfUp(node: NodeId, options: WaitOptions): Promise<Inspection | undefined> {
    try {
      return await this.#observer.inspect(node, options);
    } catch (error) {
      const codes = ['RAFT_NODE_DOWN', 'RAFT_UNKNOWN_NODE', 'RAFT_TIMEOUT'] as const;
      if (codes.some((code) => isRaftError(error, code))) return undefined;
      throw error;
    }
  }
}

function running(nodes: readonly NodeStatus[]): NodeStatus[] {
  return nodes.filter(({ state }) => state === 'running');
}

/** Whether all nodes have applied everything that any of them has in its log. */
function isLevel(nodes: readonly NodeStatus[]): boolean {
  const end = Math.max(...nodes.map(({ lastLogIndex }) => lastLogIndex));
  return nodes.length > 0 && nodes.every(({ lastApplied }) => lastApplied === end);
}
