/**
 * Read-only inspection of a running cluster: its status and metrics, and the digests, leases and
 * logs of its nodes.
 *
 * `status` and `traffic` are synchronous, because they read only shared memory and state that is
 * kept on the calling thread. The asynchronous methods call into the nodes' threads. The public
 * methods of the same names in `Cluster` delegate to this class and document the results.
 */

import type { ChildState } from '../actor/supervisor/child.ts';
import type { LeaseId } from '../api/store.ts';
import { startsOf } from '../base/memory/member-table.ts';
import {
  checkOption,
  checkOptions,
  copyOptions,
  integer,
  type Option,
} from '../base/options/options.ts';
import { nextTurn, systemClock } from '../base/time/clock.ts';
import { type WaitOptions, waitOptions } from '../base/time/waiting.ts';
import { votersOf } from '../raft/configuration.ts';
import type { NodeId } from '../raft/index.ts';
import { prometheusText } from '../status/prometheus.ts';
import type {
  ClusterMetrics,
  ClusterStatus,
  Inspection,
  LinkTraffic,
  LogTail,
  NodeState,
  NodeStatus,
  ReportQuery,
  Reports,
  TurnReport,
} from '../status/status.ts';
import { clusterStatusOf, type NodeFacts, nodeStatusOf } from '../status/status-builder.ts';
import type { Assembly } from './assembly.ts';

export const logLength: Option<number> = integer({ min: 1, max: 1_000, default: 20 });

export class ClusterObserver {
  readonly #assembly: Assembly;

  constructor(assembly: Assembly) {
    this.#assembly = assembly;
  }

  status(): ClusterStatus {
    const { configuration } = this.#assembly.members.table;
    const nodes = this.#assembly.members.nodes.map((node): NodeStatus => {
      const { incarnation, state } = this.#assembly.supervisor.child(node.id);
      const failure = this.#assembly.failures.get(node.id);
      const diskFaults = this.#assembly.failures.diskFaults.get(node.id);
      // An incarnation counts the starts of an actor id. `startsOf` counts only those of this node.
      const starts = startsOf(node, this.#assembly.supervisor.incarnationsOf(node.actor));
      // A node that is being added exists briefly before its first start. Show it as starting, not
      // down.
      const isNew = starts === 0 && this.#assembly.members.list.tentative.has(node.id);
      const { space } = this.#assembly.supervisor;
      // A killed node is dead to the others immediately, although its thread exits a little later.
      const isKilled = state === 'ready' && space.incarnation(node.actor) === 0;
      const liveState = isKilled ? 'down' : stateOf(state, space.isPaused(node.actor));
      const facts: NodeFacts = {
        id: node.id,
        incarnation: startsOf(node, incarnation),
        state: isNew && !failure ? 'starting' : liveState,
        isDiverged: node.board.isDiverged,
        failure,
        diskFaults,
      };
      return nodeStatusOf(node.gauges(), facts, configuration);
    });
    return clusterStatusOf(nodes, configuration);
  }

  traffic(): LinkTraffic[] {
    const { members, supervisor } = this.#assembly;
    return members.nodes.flatMap((source) =>
      members.nodes.flatMap((destination) => {
        const memory = supervisor.linkMemory(source.actor, destination.actor);
        const link = { source: source.id, destination: destination.id };
        if (memory === undefined) return [];
        return { ...link, messages: memory.counters.sent, bytes: memory.sentBytes };
      }),
    );
  }

  async metrics(): Promise<ClusterMetrics> {
    this.#assembly.assertOpen();
    const { links } = this.#assembly.supervisor.counters();
    const nodes = this.#assembly.members.nodes.map(async (node) => {
      const child = this.#assembly.supervisor.child(node.id);
      const counters = await child.counters({ timeoutMs: 200 }).catch(() => undefined);
      const own = links.filter(({ source }) => source === node.actor);
      const refusedFull = own.reduce((sum, link) => sum + link.refusedFull, 0);
      const mailbox = counters === undefined ? {} : { mailbox: counters.mailbox };
      const incarnation = startsOf(node, child.incarnation);
      return [node.id, { ...node.gauges(), incarnation, refusedFull, ...mailbox }] as const;
    });
    const { configuration } = this.#assembly.members.table;
    const { droppedBy, ...network } = this.#assembly.networkFaults.totals;
    return {
      uptimeMs: systemClock.nowMs() - this.#assembly.startedMs,
      elections: this.#assembly.counts.elections,
      restarts: this.#assembly.counts.restarts,
      corruptionChecks: this.#assembly.corruption.checks,
      divergedNodes: this.#assembly.members.nodes.filter(({ board }) => board.isDiverged).length,
      voters: votersOf(configuration).length,
      learners: configuration.learners.length,
      nodes: Object.fromEntries(await Promise.all(nodes)),
      network: { ...network, ...prefixed('dropped', droppedBy) },
      rssBytes: process.memoryUsage.rss(),
    };
  }

  async prometheus(): Promise<string> {
    const metrics = await this.metrics();
    return prometheusText(this.#assembly.options.name, this.status(), metrics);
  }

  /** Returns the summary that `console.log(cluster)` prints. */
  describe(): string {
    const { leaderId, currentTerm, nodes } = this.status();
    const assembly = this.#assembly;
    const { options } = assembly;
    const name = options.name === undefined ? '' : ` ${options.name}`;
    if (assembly.closing.aborted) return `Cluster${name} (closed)`;
    const faults = assembly.networkFaults.all.map((fault) => fault.name);
    const leader = leaderId === undefined ? 'no leader' : `leader ${leaderId}`;
    return [
      `Cluster${name}: ${leader}, term ${currentTerm}`,
      ...nodes.map(({ id, state, isLearner, lastApplied, failure, ...node }) => {
        const role = isLearner ? 'learner' : node.role;
        const what = state === 'running' ? `${role}, applied index ${lastApplied}` : state;
        return `  ${id}: ${what}${failure === undefined ? '' : ` (${failure.code})`}`;
      }),
      ...(faults.length === 0 ? [] : [`  faults: ${faults.join(', ')}`]),
    ].join('\n');
  }

  async inspect(node: NodeId, options: WaitOptions = {}): Promise<Inspection> {
    return (await this.#call(node, 'inspect', options)) as Inspection;
  }

  async leases(node: NodeId, options: WaitOptions = {}): Promise<ReadonlyMap<LeaseId, number>> {
    const leases = new Map<LeaseId, number>();
    for (const piece of (await this.#call(node, 'leases', options)) as Float64Array[]) {
      // Yield between chunks, because the nodes may run on this thread.
      if (leases.size > 0) await nextTurn();
      // A chunk consists of pairs: a lease id, and its remaining TTL in ms.
      for (let at = 0; at < piece.length; at += 2) {
        leases.set((piece[at] ?? 0).toString(16), piece[at + 1] ?? 0);
      }
    }
    return leases;
  }

  async log(
    node: NodeId,
    options: WaitOptions & { readonly entriesMax?: number | undefined } = {},
  ): Promise<LogTail> {
    const { entriesMax, ...limit } = copyOptions(options, ['entriesMax', 'timeoutMs', 'signal']);
    const most = checkOption(logLength, 'entriesMax', entriesMax);
    return (await this.#call(node, 'logTail', limit, [most])) as LogTail;
  }

  async turns(node: NodeId, options: WaitOptions = {}): Promise<TurnReport> {
    return (await this.#call(node, 'turns', options)) as TurnReport;
  }

  async report<Name extends keyof Reports>(
    node: NodeId,
    call: readonly [Name, ReportQuery],
    options: WaitOptions,
  ): Promise<Reports[Name]> {
    return (await this.#call(node, 'report', options, call)) as Reports[Name];
  }

  /** Calls a control method on a node's thread. */
  async #call(
    node: NodeId,
    method: string,
    options: WaitOptions,
    args: readonly unknown[] = [],
  ): Promise<unknown> {
    const { timeoutMs, signal } = checkOptions(waitOptions, options);
    this.#assembly.assertOpen();
    this.#assembly.members.node(node);
    const limit = { timeoutMs, ...(signal && { signal }) };
    return await this.#assembly.supervisor.child(node).call(method, args, limit);
  }
}

function stateOf(state: ChildState, isPaused: boolean): NodeState {
  if (state === 'ready') return isPaused ? 'paused' : 'running';
  return state === 'starting' || state === 'waiting' ? 'starting' : 'down';
}

function prefixed(
  prefix: string,
  counters: Readonly<Record<string, number>>,
): Record<string, number> {
  return Object.fromEntries(
    Object.entries(counters).map(([name, count]) => [`${prefix}-${name}`, count]),
  );
}
