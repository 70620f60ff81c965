/**
 * Observes a cluster: status, counters and digests of its nodes, and waits for leaders and
 * progress.
 */

import { inspect } from 'node:util';
import type { ChildState } from '../actor/supervisor/child.js';
import type { LeaseId } from '../api/store.js';
import { nextTurn, systemClock } from '../clock.js';
import { isRaftError, RaftError } from '../errors.js';
import {
  checkOption,
  checkOptions,
  listOf,
  type Option,
  type OptionTable,
  optional,
  text,
  whole,
} from '../options.js';
import type { NodeId } from '../raft/index.js';
import { timedOut, type WaitLimit, type WaitOptions, waitOptions, waitUntil } from '../waiting.js';
import type { Assembly } from './assembly.js';
import type { Fault } from './faults/network-faults.js';
import type { ResolvedOptions } from './options.js';
import { prometheusText } from './prometheus.js';
import type {
  ClusterMetrics,
  ClusterStatus,
  Inspection,
  LinkTraffic,
  LogTail,
  NodeState,
  NodeStatus,
  TurnReport,
} from './status.js';
import { StoreAccess } from './store-access.js';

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
export const logLength: Option<number> = whole({ min: 1, max: 1_000, default: 20 });

/** The part of a cluster that observes and changes nothing. */
export abstract class ClusterView extends StoreAccess {
  protected abstract readonly assembly: Assembly;

  /** The options that the cluster runs with. Its random choices repeat with the seed among them. */
  get options(): ResolvedOptions {
    return this.assembly.options;
  }

  get nodes(): readonly NodeId[] {
    return this.options.nodes;
  }

  /** The running leader of the newest term; `undefined` while there is none. */
  get leaderId(): NodeId | undefined {
    return this.status().leaderId;
  }

  /** The state of all nodes. It costs them nothing, and works for nodes that are paused or dead. */
  status(): ClusterStatus {
    const nodes = this.assembly.roster.nodes.map((node): NodeStatus => {
      const { incarnation, state } = this.assembly.supervisor.child(node.id);
      const failure = this.assembly.failures.get(node.id);
      const diskFaults = this.assembly.diskFaults.get(node.id);
      return {
        ...node.gauges(),
        id: node.id,
        incarnation,
        ...(failure && { failure: { code: failure.code, message: failure.message } }),
        ...(diskFaults && { diskFaults }),
        state: stateOf(state, this.assembly.supervisor.space.isPaused(node.actor)),
      };
    });
    const leaders = nodes.filter(({ role, state }) => role === 'leader' && state === 'running');
    const newest = leaders.sort((a, b) => b.currentTerm - a.currentTerm)[0];
    return {
      leaderId: newest?.id,
      currentTerm: Math.max(...nodes.map(({ currentTerm }) => currentTerm)),
      nodes,
    };
  }

  /** The faults of the network that are in force, oldest first. */
  get faults(): readonly Fault[] {
    return this.assembly.networkFaults.all;
  }

  /** How many messages went from node to node so far. It costs the nodes nothing. */
  traffic(): LinkTraffic[] {
    const { roster, supervisor } = this.assembly;
    return roster.nodes.flatMap((source) =>
      roster.nodes.flatMap((destination) => {
        const memory = supervisor.linkMemory(source.actor, destination.actor);
        const link = { source: source.id, destination: destination.id };
        return memory === undefined ? [] : { ...link, messages: memory.counters.sent };
      }),
    );
  }

  /** All counters. Nodes that do not answer at once have none of their own in the result. */
  async metrics(): Promise<ClusterMetrics> {
    this.assembly.assertOpen();
    const { links } = this.assembly.supervisor.counters();
    const nodes = this.assembly.roster.nodes.map(async (node) => {
      const child = this.assembly.supervisor.child(node.id);
      const counters = await child.counters({ timeoutMs: 200 }).catch(() => undefined);
      const own = links.filter(({ source }) => source === node.actor);
      const refusedFull = own.reduce((sum, link) => sum + link.refusedFull, 0);
      const mailbox = counters === undefined ? {} : { mailbox: counters.mailbox };
      const { incarnation } = child;
      return [node.id, { ...node.gauges(), incarnation, refusedFull, ...mailbox }] as const;
    });
    const { droppedBy, ...network } = this.assembly.networkFaults.totals;
    return {
      uptimeMs: systemClock.nowMs() - this.assembly.startedMs,
      elections: this.assembly.counts.elections,
      restarts: this.assembly.counts.restarts,
      nodes: Object.fromEntries(await Promise.all(nodes)),
      network: { ...network, ...prefixed('dropped', droppedBy) },
      rssBytes: process.memoryUsage.rss(),
    };
  }

  /** The metrics as text for Prometheus. Send it as `text/plain; version=0.0.4`. */
  async prometheus(): Promise<string> {
    const metrics = await this.metrics();
    return prometheusText(this.options.name, this.status(), metrics);
  }

  /** What `console.log(cluster)` prints. */
  override toString(): string {
    const { leaderId, currentTerm, nodes } = this.status();
    const { options, assembly } = this;
    const name = options.name === undefined ? '' : ` ${options.name}`;
    if (assembly.closing.aborted) return `Cluster${name} (closed)`;
    const faults = assembly.networkFaults.all.map((fault) => fault.name);
    return [
      `Cluster${name}: ${leaderId ?? 'nobody'} leads in term ${currentTerm}`,
      ...nodes.map(({ id, state, role, lastApplied, failure }) => {
        const what = state === 'running' ? `${role}, has applied index ${lastApplied}` : state;
        return `  ${id}: ${what}${failure === undefined ? '' : ` (${failure.code})`}`;
      }),
      ...(faults.length === 0 ? [] : [`  faults: ${faults.join(', ')}`]),
    ].join('\n');
  }

  /** Asks a node for its digest, between two of its turns. Rejects with `RAFT_NODE_DOWN`. */
  async inspect(node: NodeId, options: WaitOptions = {}): Promise<Inspection> {
    return (await this.#call(node, 'inspect', options)) as Inspection;
  }

  /**
   * The leases that a node knows, each with the ms until it ends. A lease whose thread lives has
   * its whole time. Keys with the same deadline count as one lease.
   * Rejects with `RAFT_NODE_DOWN`.
   */
  async leases(node: NodeId, options: WaitOptions = {}): Promise<ReadonlyMap<LeaseId, number>> {
    const leases = new Map<LeaseId, number>();
    for (const piece of (await this.#call(node, 'leases', options)) as Float64Array[]) {
      // Nodes may live in this thread.
      if (leases.size > 0) await nextTurn();
      for (let at = 0; at < piece.length; at += 2) {
        leases.set((piece[at] ?? 0).toString(16), piece[at + 1] ?? 0);
      }
    }
    return leases;
  }

  /**
   * The last entries of a node's log, each in a few words: at most 20, or as many as `entriesMax`
   * says. Rejects with `RAFT_NODE_DOWN`.
   */
  async log(
    node: NodeId,
    { entriesMax, ...limit }: WaitOptions & { readonly entriesMax?: number } = {},
  ): Promise<LogTail> {
    const most = checkOption(logLength, 'entriesMax', entriesMax);
    return (await this.#call(node, 'logTail', limit, [most])) as LogTail;
  }

  /**
   * How long the turns of a node were since the last call. The first call starts the measurement,
   * whose timer then wakes the thread of the node every ms.
   * Rejects with `RAFT_NODE_DOWN`.
   */
  async turns(node: NodeId, options: WaitOptions = {}): Promise<TurnReport> {
    return (await this.#call(node, 'turns', options)) as TurnReport;
  }

  /**
   * Resolves to the leader as soon as there is one. Rejects with `RAFT_UNKNOWN_NODE`, and as
   * `WaitOptions` say.
   */
  async waitForLeader(options: LeaderOptions = {}): Promise<NodeId> {
    const { afterTerm, among, ...limit } = checkOptions(leaderOptions, options);
    for (const id of among ?? []) this.assembly.roster.node(id);
    return await this.waitUntil('a leader', limit, () => {
      const { leaderId, nodes } = this.status();
      const leader = nodes.find(({ id }) => id === leaderId);
      const isWanted = leader !== undefined && (among ?? this.nodes).includes(leader.id);
      // The leader's own term, because another node may campaign in a later one.
      return isWanted && leader.currentTerm > afterTerm ? leader.id : undefined;
    });
  }

  /**
   * Resolves when these nodes have applied the log up to `index`, 0 or more. Default: all nodes
   * that run, at least one. Rejects with `RAFT_UNKNOWN_NODE`, and as `WaitOptions` say.
   */
  async waitForApplied(
    index: number,
    options: WaitOptions & { readonly nodes?: readonly NodeId[] } = {},
  ): Promise<void> {
    checkOption(logIndex, 'index', index);
    const { nodes: ids, ...limit } = checkOptions(appliedOptions, options);
    for (const id of ids ?? []) this.assembly.roster.node(id);
    await this.waitUntil(`index ${index} to be applied`, limit, () => {
      const { nodes } = this.status();
      const wanted = ids ? nodes.filter(({ id }) => ids.includes(id)) : running(nodes);
      const isDone = wanted.every(({ lastApplied }) => lastApplied >= index);
      return (isDone && (ids ?? wanted).length > 0) || undefined;
    });
  }

  /**
   * Resolves when all running nodes have applied the same log, to the state that they share.
   * Rejects with `RAFT_BROKEN_INVARIANT` when equally long logs led to different states, and as
   * `WaitOptions` say.
   */
  async waitForConverged(
    options: WaitOptions = {},
  ): Promise<Pick<Inspection, 'lastApplied' | 'digest'>> {
    const limit = checkOptions(waitOptions, options);
    const { clock } = this.assembly;
    const deadlineMs = clock.nowMs() + limit.timeoutMs;
    for (;;) {
      const timeoutMs = Math.max(1, deadlineMs - clock.nowMs());
      await this.waitUntil('all nodes to converge', { ...limit, timeoutMs }, () => {
        return isLevel(running(this.status().nodes)) || undefined;
      });
      const ids = running(this.status().nodes).map(({ id }) => id);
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

  /** Calls a control method of a node. */
  async #call(
    node: NodeId,
    method: string,
    options: WaitOptions,
    args: readonly unknown[] = [],
  ): Promise<unknown> {
    const { timeoutMs, signal } = checkOptions(waitOptions, options);
    this.assembly.assertOpen();
    this.assembly.roster.node(node);
    const limit = { timeoutMs, ...(signal && { signal }) };
    return await this.assembly.supervisor.child(node).call(method, args, limit);
  }

  /** `undefined` for a node that went down, or did not answer in time. */
  async #inspectIfUp(node: NodeId, options: WaitOptions): Promise<Inspection | undefined> {
    try {
      return await this.inspect(node, options);
    } catch (error) {
      if (isRaftError(error, 'RAFT_NODE_DOWN') || isRaftError(error, 'RAFT_TIMEOUT')) {
        return undefined;
      }
      throw error;
    }
  }

  /** Checks every few ms until `look` returns a value. */
  protected waitUntil<T>(what: string, limit: WaitLimit, look: () => T | undefined): Promise<T> {
    const { closing, clock } = this.assembly;
    return waitUntil({ clock, what, look, closing, ...limit });
  }
}

Object.defineProperty(ClusterView.prototype, inspect.custom, {
  value: ClusterView.prototype.toString,
});

function stateOf(state: ChildState, isPaused: boolean): NodeState {
  if (state === 'ready') return isPaused ? 'paused' : 'running';
  return state === 'starting' || state === 'waiting' ? 'starting' : 'down';
}

function running(nodes: readonly NodeStatus[]): NodeStatus[] {
  return nodes.filter(({ state }) => state === 'running');
}

/** Whether all nodes have applied everything that any of them has in its log. */
function isLevel(nodes: readonly NodeStatus[]): boolean {
  const end = Math.max(...nodes.map(({ lastLogIndex }) => lastLogIndex));
  return nodes.length > 0 && nodes.every(({ lastApplied }) => lastApplied === end);
}

function prefixed(
  prefix: string,
  counters: Readonly<Record<string, number>>,
): Record<string, number> {
  return Object.fromEntries(
    Object.entries(counters).map(([name, count]) => [`${prefix}-${name}`, count]),
  );
}
