/**
 * Waits for a running cluster to reach a state: a leader exists, an index is applied, or all nodes
 * have converged.
 *
 * The waits poll the cluster's status, and reject on a timeout, an abort signal or the closing of
 * the cluster. The public methods of the same names in `Cluster` delegate to this class and
 * document the results.
 */
import { isRaftError, RaftError } from '../base/errors.ts';
import {
  checkOption,
  checkOptions,
  integer,
  listOf,
  type OptionTable,
  optional,
  text,
} from '../base/options/options.ts';
import {
  timedOut,
  type WaitLimit,
  type WaitOptions,
  waitOptions,
  waitUntil,
} from '../base/time/waiting.ts';
import type { NodeId } from '../raft/index.ts';
import type { Inspection, NodeStatus } from '../status/status.ts';
import type { Assembly } from './assembly.ts';
import type { ClusterObserver } from './observer.ts';

/** The options of `waitForLeader`: which leader to wait for, and for how long. */
export interface LeaderOptions extends WaitOptions {
  /** Wait for a leader whose term is higher than this one. Default 0. */
  readonly afterTerm?: number | undefined;
  /** The nodes to accept as leader. The call waits until one of them leads. Default: all. */
  readonly among?: readonly NodeId[] | undefined;
}

const nodeList = optional(listOf(text('a node name'), 'node names'));

export const leaderOptions: OptionTable<
  WaitLimit & { readonly afterTerm: number; readonly among: readonly NodeId[] | undefined }
> = { ...waitOptions, afterTerm: integer({ min: 0, default: 0 }), among: nodeList };

export const appliedOptions: OptionTable<
  WaitLimit & { readonly nodes: readonly NodeId[] | undefined }
> = {
  ...waitOptions,
  nodes: nodeList,
};

const logIndex = integer({ min: 0 });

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
      // Compare the leader's own term, because another node may be campaigning in a later one.
      return isWanted && leader.currentTerm > afterTerm ? leader.id : undefined;
    });
  }

  async waitForApplied(
    index: number,
    options: WaitOptions & { readonly nodes?: readonly NodeId[] | undefined } = {},
  ): Promise<void> {
    checkOption(logIndex, 'index', index);
    const { nodes: ids, ...limit } = checkOptions(appliedOptions, options);
    for (const id of ids ?? []) this.#assembly.members.node(id);
    await this.until(`log index ${index} to be applied`, limit, () => {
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
    const convergence = 'all nodes to converge, that is, to apply the same log entries';
    for (;;) {
      const timeoutMs = Math.max(1, deadlineMs - clock.nowMs());
      await this.until(convergence, { ...limit, timeoutMs }, () => {
        const { nodes } = this.#observer.status();
        // Wait for starting nodes too. One of them may have the longest log, and may be running by
        // the time the caller checks.
        if (nodes.some(({ state }) => state === 'starting')) return undefined;
        return haveConverged(running(nodes)) || undefined;
      });
      const ids = running(this.#observer.status().nodes).map(({ id }) => id);
      const seen = await Promise.all(ids.map((id) => this.#inspectIfUp(id, { timeoutMs })));
      const [first] = seen;
      if (first === undefined || seen.some((one) => one?.lastApplied !== first.lastApplied)) {
        // Under constant writes, the nodes may never be at the same index when they are inspected.
        if (clock.nowMs() < deadlineMs) continue;
        throw timedOut(convergence, limit.timeoutMs);
      }
      if (seen.every((one) => one?.digest === first.digest)) return first;
      const found = ids.map((id, at) => `${id} has ${seen[at]?.digest}`).join(', ');
      throw new RaftError(
        'RAFT_BROKEN_INVARIANT',
        `The nodes have different states after applying log index ${first.lastApplied}. Their ` +
          `state hashes differ: ${found}. If you use a custom state machine, check that it is ` +
          "deterministic. Otherwise, either a node's data is damaged or this is a bug in balsa.",
      );
    }
  }

  /**
   * Polls `look` every few ms until it returns a value. `what` describes the wait in a timeout
   * error.
   */
  until<T>(what: string, limit: WaitLimit, look: () => T | undefined): Promise<T> {
    const { closing, clock } = this.#assembly;
    return waitUntil({ clock, what, check: look, closing, ...limit });
  }

  /**
   * Inspects a node. Returns `undefined` if it went down, was removed or did not respond in time.
   */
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
function haveConverged(nodes: readonly NodeStatus[]): boolean {
  const end = Math.max(...nodes.map(({ lastLogIndex }) => lastLogIndex));
  return nodes.length > 0 && nodes.every(({ lastApplied }) => lastApplied === end);
}
