/**
 * A proxy for a cluster that runs in another process (the *host*), used by the dashboard and
 * `balsa top`. It implements `LiveCluster` over the socket in the cluster's data directory.
 *
 * The proxy polls the host ten times per second and caches the result, so that `status()`,
 * `traffic()` and `faults` can be read synchronously. Events and messages that arrive with a poll
 * are passed to listeners. Fault injection, membership changes and store calls are forwarded to the
 * host.
 *
 * If the host exits or stops responding, all nodes are shown as down and `absence` gives the
 * reason. The proxy keeps reconnecting until a process runs the cluster again.
 */

import type { Store } from '../../api/store.ts';
import { isRaftError, RaftError } from '../../base/errors.ts';
import { sleep, systemClock } from '../../base/time/clock.ts';
import {
  type ChangeOrder,
  type ChangeOutcome,
  type ClusterUpdates,
  callGateway,
  changeMembers,
  type FaultCondition,
  type FaultOrder,
  type MembersView,
  type NumberedFault,
  type OperatorConnection,
  type OrderOutcome,
} from '../../sharing/socket/operator-messages.ts';
import { type HostRun, mergeHosts, type Presence } from '../../sharing/socket/presence.ts';
import type { ClusterEvent } from '../../status/event.ts';
import type { SeenMessage } from '../../status/network-status.ts';
import type { LinkTraffic, LogTail, NodeStatus, Reports } from '../../status/status.ts';
import { clusterStatusOf } from '../../status/status-builder.ts';
import type {
  LiveCluster,
  LiveFault,
  LiveStore,
  ObservedStatus,
  OrderLimit,
  OwnFaults,
} from './live-cluster.ts';

/** A connection to the process that runs the cluster. */
export interface Attachment extends OperatorConnection, AsyncDisposable {
  readonly store: LiveStore & Store;
  hosts(): readonly HostRun[];
}

const pollEveryMs = 100;
const retryMs = 500;
/** The host is shown as unresponsive once a poll has been pending for this long. */
const silenceMs = 2_000;
/** The connection is dropped once a poll has been pending for this long. */
const pollMsMax = 5_000;
/** The timeout for a fault command. It is long because a node with a large state starts slowly. */
const orderMsMax = 120_000;

const latencyEveryMs = 250;
const latencyMsMax = 500;

const unresponsiveMessage = 'The process that runs this cluster is not responding';
/** The fault state of a healthy cluster. */
const healthy: FaultCondition = { atMs: 0, hopMs: 0, faults: [], starting: [], disks: [] };

export class AttachedCluster implements LiveCluster, AsyncDisposable {
  readonly options: LiveCluster['options'];
  faults: readonly LiveFault[] = [];
  absence: string | undefined;
  latency: Reports['latency'] | undefined;
  readonly #connect: () => Promise<Attachment>;
  readonly #ending = new AbortController();
  readonly #listeners = new Set<(event: ClusterEvent) => void>();
  readonly #viewers = new Set<(message: SeenMessage) => void>();
  #attachment: Attachment | undefined;
  #polling: Promise<void> | undefined;
  #seen: MembersView = { nodes: [], configuration: { voters: [], learners: [] } };
  #seenAtMs = 0;
  #condition = healthy;
  #traffic: LinkTraffic[] = [];
  /**
   * The active faults, keyed by their JSON. A fault's number alone is not unique, because the next
   * host uses the same numbers again.
   */
  #known = new Map<string, LiveFault>();
  /**
   * The hosts seen so far. Kept here because a single-process application loses this history when
   * it restarts.
   */
  #hosts: readonly HostRun[] = [];
  #measuring: Promise<void> | undefined;

  /**
   * Creates the proxy and takes ownership of the connection `first`. Rejects if the first poll
   * fails. `connect` is used to reconnect later.
   */
  static async open(
    dataDir: string,
    first: Attachment,
    connect: () => Promise<Attachment>,
  ): Promise<AttachedCluster> {
    const cluster = new AttachedCluster(dataDir, connect);
    cluster.#attachment = first;
    try {
      await cluster.#poll();
    } catch (error) {
      await cluster[Symbol.asyncDispose]();
      throw error;
    }
    cluster.#polling = cluster.#pollLoop();
    return cluster;
  }

  private constructor(dataDir: string, connect: () => Promise<Attachment>) {
    this.options = { name: dataDir, dataDir };
    this.#connect = connect;
  }

  readonly get: LiveStore['get'] = this.#method('get');
  readonly set: LiveStore['set'] = this.#method('set');
  readonly delete: LiveStore['delete'] = this.#method('delete');
  readonly increment: LiveStore['increment'] = this.#method('increment');
  readonly entries: LiveStore['entries'] = this.#method('entries');
  readonly watch: LiveStore['watch'] = this.#method('watch');

  readonly reports: LiveCluster['reports'] = {
    report: async (node, [name, query], { timeoutMs = pollMsMax }) => {
      const limit = { timeoutMs, signal: this.#ending.signal };
      const report = await callGateway(this.#attached, ['report', node, name, query], limit);
      return report as Reports[typeof name];
    },
  };

  get client(): Store {
    return this.#attached.store;
  }

  async presence(): Promise<Presence> {
    const limit = { timeoutMs: pollMsMax, signal: this.#ending.signal };
    const { hosts, clients } = await callGateway(this.#attached, ['presence'], limit);
    this.#hosts = mergeHosts(hosts, this.#hosts);
    return { hosts: this.#hosts, clients };
  }

  get nodes(): readonly string[] {
    return this.#seen.nodes.map(({ id }) => id);
  }

  get hopMs(): number {
    return this.#condition.hopMs;
  }

  status(): ObservedStatus {
    const { starting, disks } = this.#condition;
    const nodes = this.#seen.nodes.map((node): NodeStatus => {
      const [, diskFaults] = disks.find(([id]) => id === node.id) ?? [];
      const state = starting.includes(node.id) ? 'starting' : node.state;
      return { ...node, state, ...(diskFaults && { diskFaults }) };
    });
    return { nodes, configuration: this.#seen.configuration };
  }

  traffic(): LinkTraffic[] {
    return this.#traffic;
  }

  async log(node: string, limit: Parameters<LiveCluster['log']>[1]): Promise<LogTail> {
    const { timeoutMs = pollMsMax } = limit;
    return await callGateway(this.#attached, ['log', node, timeoutMs], { ...limit, timeoutMs });
  }

  onMessage(viewer: (message: SeenMessage) => void): Disposable {
    this.#viewers.add(viewer);
    return { [Symbol.dispose]: () => void this.#viewers.delete(viewer) };
  }

  onAny(listener: (event: ClusterEvent) => void): Disposable {
    this.#listeners.add(listener);
    return { [Symbol.dispose]: () => void this.#listeners.delete(listener) };
  }

  /**
   * Returns a handle for injecting faults and undoing them. The host tracks faults by connection,
   * not by handle, so only one handle can be in use at a time.
   */
  operatorFaults(): OwnFaults {
    let isUsed = false;
    return {
      carryOut: async (order) => {
        isUsed = true;
        const { fault } = await this.#order(order);
        return fault && this.#faultOf(fault);
      },
      undo: async () => {
        if (isUsed) await this.#undo();
      },
    };
  }

  readonly addNode: LiveCluster['addNode'] = async (_name, { learner, ...limit }) =>
    String((await this.#change({ kind: 'add', learner }, limit)).added[0]);

  readonly replaceNode: LiveCluster['replaceNode'] = async (node, limit) =>
    String((await this.#change({ kind: 'replace', node }, limit)).added[0]);

  readonly removeNode: LiveCluster['removeNode'] = (node, limit) =>
    this.#change({ kind: 'remove', node }, limit);

  async promoteNode(node: string, limit: OrderLimit): Promise<void> {
    await this.#change({ kind: 'promote', node }, limit);
  }

  /** Disconnects. The host then undoes all faults that were injected through this connection. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#ending.abort();
    await this.#polling;
    await this.#measuring;
    await this.#detach();
  }

  get #attached(): Attachment {
    if (this.#attachment !== undefined) return this.#attachment;
    throw new RaftError('RAFT_NODE_DOWN', `${this.absence ?? 'Not connected to the cluster'}.`, {
      details: { outcome: 'rejected' },
    });
  }

  /** The polling loop. Reconnects whenever the connection is lost. */
  async #pollLoop(): Promise<void> {
    const { signal } = this.#ending;
    for (;;) {
      await sleep(systemClock, this.absence === undefined ? pollEveryMs : retryMs, { signal });
      if (signal.aborted) return;
      try {
        this.#attachment ??= await this.#connect();
        using _silence = systemClock.setTimer(silenceMs, () =>
          this.#markUnreachable(unresponsiveMessage),
        );
        await this.#poll();
        this.#measuring ??= this.#measure();
      } catch (error) {
        if (signal.aborted) return;
        this.#markUnreachable(absenceReasonOf(error));
        await this.#detach();
      }
    }
  }

  /**
   * Fetches the leader's write latency. Polls do not wait for this, as the leader may be paused.
   */
  async #measure(): Promise<void> {
    const { leaderId = '' } = clusterStatusOf(this.#seen.nodes, this.#seen.configuration);
    const request = this.reports.report(leaderId, ['latency', {}], { timeoutMs: latencyMsMax });
    this.latency = await request.catch(() => undefined);
    await sleep(systemClock, latencyEveryMs, { signal: this.#ending.signal });
    this.#measuring = undefined;
  }

  /** Marks the cluster as unreachable: all nodes appear down, with no faults or traffic. */
  #markUnreachable(absence: string): void {
    this.absence = absence;
    const nodes = this.#seen.nodes.map((node): NodeStatus => ({ ...node, state: 'down' }));
    this.#seen = { ...this.#seen, nodes };
    this.#condition = healthy;
    this.#traffic = [];
    this.faults = [];
    this.#known.clear();
  }

  async #detach(): Promise<void> {
    const attachment = this.#attachment;
    this.#attachment = undefined;
    if (attachment) this.#hosts = mergeHosts(attachment.hosts(), this.#hosts);
    // The host may have exited, in which case there is nothing left to close.
    await Promise.allSettled([attachment?.[Symbol.asyncDispose]()]);
  }

  async #poll(): Promise<void> {
    const requestedAtMs = systemClock.nowMs();
    const limit = { timeoutMs: pollMsMax, signal: this.#ending.signal };
    const { nowMs, news: updates, ...members } = await callGateway(this.#attached, ['look'], limit);
    this.absence = undefined;
    this.#storeMembers(members, requestedAtMs);
    if (updates !== undefined) this.#applyUpdates(updates, systemClock.nowMs() - nowMs);
  }

  /**
   * Stores the membership and node status, unless a newer request has already supplied them. The
   * response to a poll can be overtaken by the refresh that follows a command.
   */
  #storeMembers(members: MembersView, requestedAtMs: number): void {
    if (requestedAtMs < this.#seenAtMs) return;
    this.#seenAtMs = requestedAtMs;
    this.#seen = members;
  }

  /**
   * Applies the updates from a poll. `shiftMs` converts the host's clock to this process's clock.
   */
  #applyUpdates({ condition, traffic, events, messages }: ClusterUpdates, shiftMs: number): void {
    this.#applyFaultCondition(condition);
    this.#traffic = traffic.map(([source, destination, count]) => {
      return { source, destination, messages: count };
    });
    for (const event of events) {
      for (const listener of this.#listeners) listener({ ...event, at: event.at + shiftMs });
    }
    for (const { at, arrivesAt, record, ...rest } of messages) {
      const message = {
        ...rest,
        at: at + shiftMs,
        arrivesAt: arrivesAt === undefined ? undefined : arrivesAt + shiftMs,
        record: record ?? { type: rest.kind, fields: { bytes: rest.byteLength } },
      };
      for (const viewer of this.#viewers) viewer(message);
    }
  }

  #applyFaultCondition(condition: FaultCondition): void {
    if (condition.atMs < this.#condition.atMs) return;
    this.#condition = condition;
    const { faults } = condition;
    this.#known = new Map(faults.map((one) => [JSON.stringify(one), this.#faultOf(one)]));
    this.faults = [...this.#known.values()];
  }

  #faultOf(fault: NumberedFault): LiveFault {
    const { number, name, effect } = fault;
    const release = async (): Promise<void> => {
      await this.#order({ kind: 'release', fault: number });
    };
    return this.#known.get(JSON.stringify(fault)) ?? { name, effect, release };
  }

  async #undo(): Promise<void> {
    const limit = { timeoutMs: pollMsMax, signal: this.#ending.signal };
    // A slow host still handles the call, and a host undoes the faults of a connection that closes.
    await callGateway(this.#attached, ['undo'], limit).catch(() => undefined);
  }

  async #order(order: FaultOrder): Promise<OrderOutcome> {
    const attachment = this.#attached;
    const limit = { timeoutMs: orderMsMax, signal: this.#ending.signal };
    const outcome = await callGateway(attachment, ['order', order], limit);
    await this.#refreshMembers(attachment);
    this.#applyFaultCondition(outcome.condition);
    return outcome;
  }

  async #change(order: ChangeOrder, limit: OrderLimit): Promise<ChangeOutcome> {
    const attachment = this.#attached;
    const outcome = await changeMembers(attachment, order, limit);
    await this.#refreshMembers(attachment);
    return outcome;
  }

  /** Refreshes the node status, so that a command's effect is visible as soon as it resolves. */
  async #refreshMembers(attachment: Attachment): Promise<void> {
    const requestedAtMs = systemClock.nowMs();
    const limit = { timeoutMs: orderMsMax, signal: this.#ending.signal };
    this.#storeMembers(await callGateway(attachment, ['members'], limit), requestedAtMs);
  }

  /** Returns a function that forwards a call to the store of the current connection. */
  #method<Name extends keyof LiveStore>(name: Name): LiveStore[Name] {
    const call = (...args: unknown[]): unknown => {
      const { store } = this.#attached;
      return (store[name] as (...all: unknown[]) => unknown).apply(store, args);
    };
    return call as LiveStore[Name];
  }
}

function absenceReasonOf(error: unknown): string {
  if (isRaftError(error, 'RAFT_TIMEOUT')) return unresponsiveMessage;
  const isGone = isRaftError(error, 'RAFT_NODE_DOWN') || isRaftError(error, 'RAFT_STOPPED');
  if (isGone) return 'No process is running this cluster';
  // Drop the final period, to match the descriptions of faults.
  return String((error as Error).message).replace(/\.$/, '');
}
