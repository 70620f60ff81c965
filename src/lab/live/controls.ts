/**
 * Executes the commands (`Order`s) that the dashboard page sends: injecting and healing faults,
 * slow motion, membership changes, data changes, console lines, and the demo clients. Each command
 * is validated and checked against the access level first, and its result is a sentence for the
 * user.
 *
 * `Controls` remembers which faults it injected, and `undo` heals them when the last viewer has
 * left. Closing the page must not leave the application with a degraded cluster.
 */

import { assertNever, RaftError } from '../../base/errors.js';
import { allSettled } from '../../base/runtime/promises.js';
import type { LinkOptions } from '../../network/rule.js';
import type { DiskFaults } from '../../storage/file-system/faulty.js';
import type { Order, OrderResult } from '../recording/live.js';
import type { Access } from '../recording/store-view.js';
import { checkAccess, isStoreOrder } from './access.js';
import { type ActiveFault, faultsOf, nameOfFault } from './active-faults.js';
import type { Broadcaster } from './broadcaster.js';
import { Console } from './console.js';
import { DemoClients } from './demo-clients.js';
import type { LiveCluster, LiveFault } from './live-cluster.js';
import { changeMembers } from './member-orders.js';
import { type NodeOrder, readOrder } from './orders.js';
import { changeStore } from './store/store-orders.js';

type OrderOf<Name> = Extract<Order, { readonly order: Name }>;

const disks: Readonly<Record<OrderOf<'disk'>['fault'], DiskFaults>> = {
  full: { fullChance: 1 },
  failing: { errorChance: 1 },
  slow: { stallChance: 1, stallMs: 20 },
  sound: {},
};

const lossRate = 0.3;
/** The extra delay on a slow link. In slow motion, one more hop time is added. */
const delayMs = 50;
/** The timeout for a leadership transfer. */
const transferTimeoutMs = 10_000;

export interface ControlOptions {
  /** Which commands are allowed. Default: `control`. */
  readonly access?: Access;
  /**
   * For a dashboard that opened a data directory itself. `signal` aborts when an application's
   * process runs the cluster instead. From then on this `access` applies, and the demo clients
   * stop.
   */
  readonly handover?: { readonly signal: AbortSignal; readonly access: Access } | undefined;
  /**
   * If true, nodes detect a crash by election timeout, as in the Raft paper. By default they are
   * notified immediately, except in slow motion, whose purpose is to show the election.
   */
  readonly isDemonstration?: boolean | undefined;
}

export class Controls implements AsyncDisposable {
  readonly #cluster: LiveCluster;
  readonly #broadcaster: Broadcaster;
  readonly #clients: DemoClients;
  readonly #console: Console;
  readonly access: () => Access;
  readonly #handover: ControlOptions['handover'];
  readonly #isDemonstration: boolean;
  readonly #ending = new AbortController();
  /** The names of the faults that this dashboard injected. */
  readonly #ownFaults = new Set<string>();
  /** The restarts in progress, by node. */
  readonly #restarts = new Map<string, Promise<unknown>>();
  #slowMotion: Disposable | undefined;

  constructor(cluster: LiveCluster, broadcaster: Broadcaster, options: ControlOptions = {}) {
    const { access = 'control', handover } = options;
    this.access = () => (handover?.signal.aborted ? handover.access : access);
    this.#handover = handover;
    this.#isDemonstration = options.isDemonstration === true;
    handover?.signal.addEventListener('abort', () => this.#clients.stop());
    this.#cluster = cluster;
    this.#broadcaster = broadcaster;
    this.#clients = new DemoClients(cluster, (areRunning) => {
      broadcaster.add({ kind: 'clients', areRunning });
    });
    const onChange = (client: string, text: string): void => {
      const now = broadcaster.nowMs;
      broadcaster.add({ kind: 'call', client, text, begunAt: now, outcome: 'ok' });
    };
    this.#console = new Console(cluster, onChange, { isReadOnly: () => this.access() === 'read' });
  }

  /** Validates and executes one command. Never rejects: a failure is reported in the result. */
  async execute(given: unknown): Promise<OrderResult> {
    try {
      const text = await this.#dispatch(readOrder(given, this.#cluster.nodes));
      return { isDone: true, text };
    } catch (error) {
      // Even a bug must not crash the application that hosts the cluster. The page shows the error.
      return { isDone: false, text: error instanceof Error ? error.message : String(error) };
    }
  }

  /**
   * Heals the faults injected here, and stops slow motion, watches and the demo clients. Changes to
   * the membership and to the data are not undone.
   */
  async undo(): Promise<void> {
    this.#console[Symbol.dispose]();
    this.#slowMotion?.[Symbol.dispose]();
    this.#slowMotion = undefined;
    const own = [...this.#ownFaults].filter((fault) => this.#faults.has(fault));
    this.#ownFaults.clear();
    await Promise.allSettled(own.map((fault) => this.#heal(fault)));
    await this.#clients[Symbol.asyncDispose]();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#ending.abort();
    await this.undo();
  }

  #dispatch(order: Order): Promise<string> | string {
    checkAccess(order, { now: this.access(), granted: this.#handover?.access });
    if (isStoreOrder(order)) return changeStore(this.#cluster.client, order, this.#ending.signal);
    switch (order.order) {
      case 'pause':
      case 'resume':
      case 'crash':
      case 'restart':
      case 'isolate':
      case 'lead':
        return this.#applyToNode(order.node, order.order);
      case 'add':
      case 'promote':
      case 'replace':
      case 'remove':
        return changeMembers(this.#cluster, order, this.#ending.signal);
      case 'link':
        return this.#failLink(order);
      case 'disk':
        return this.#failDisk(order);
      case 'heal':
        return order.fault === undefined ? this.#healAll() : this.#heal(order.fault);
      case 'pace':
        return this.#setPace(order.hopMs);
      case 'call':
        return this.#console.run(order.node, order.line);
      case 'load':
        return this.#setLoad(order.isOn);
      case 'check':
        return this.#check();
      default:
        return assertNever(order);
    }
  }

  async #applyToNode(node: string, order: NodeOrder): Promise<string> {
    const cluster = this.#cluster;
    switch (order) {
      case 'pause':
        await cluster.pause([node]);
        return this.#recordFault(`pause ${node}`);
      case 'resume':
        await cluster.resume([node]);
        return `Resumed ${node}.`;
      case 'crash': {
        const announce = !this.#isDemonstration && cluster.hopMs === 0;
        await cluster.crash([node], { restart: false, announce });
        return this.#recordFault(`crash ${node}`);
      }
      case 'restart':
        await this.#restart(node);
        return `Restarted ${node}.`;
      case 'isolate':
        return this.#recordFault(nameOfFault(await cluster.isolate([node])));
      case 'lead': {
        const { signal } = this.#ending;
        this.#broadcaster.addFault(`transfer ${node}`, `Leadership transfer to ${node} requested`);
        await cluster.transferLeadership(node, { timeoutMs: transferTimeoutMs, signal });
        return `${node} is now the leader.`;
      }
      default:
        return assertNever(order);
    }
  }

  /** Restarts a node, or joins a restart in progress, which a second restart would interrupt. */
  #restart(node: string): Promise<unknown> {
    const start =
      this.#restarts.get(node) ??
      this.#cluster.restart([node]).finally(() => this.#restarts.delete(node));
    this.#restarts.set(node, start);
    return start;
  }

  async #failLink({ between, fault }: OrderOf<'link'>): Promise<string> {
    return this.#recordFault(nameOfFault(await this.#installOn(between, fault)));
  }

  async #installOn(
    [a, b]: OrderOf<'link'>['between'],
    fault: OrderOf<'link'>['fault'],
  ): Promise<LiveFault> {
    const links = [
      { source: a, destination: b },
      { source: b, destination: a },
    ];
    if (fault === 'cut') return this.#cluster.partition({ kind: 'links', links });
    const effect: LinkOptions =
      fault === 'lossy' ? { lossRate } : { delayMs: delayMs + this.#cluster.hopMs };
    return this.#cluster.link({ between: links, ...effect });
  }

  async #failDisk({ node, fault }: OrderOf<'disk'>): Promise<string> {
    if (this.#cluster.options.dataDir === undefined) {
      throw new RaftError(
        'RAFT_INVALID_OPTION',
        `Cannot inject a disk fault, because ${node} keeps its data in memory.`,
      );
    }
    if (fault === 'sound') return this.#heal(`disk ${node}`);
    await this.#cluster.disk([node], disks[fault]);
    return this.#recordFault(`disk ${node}`);
  }

  /** Records a fault as injected by this dashboard, and returns a sentence that describes it. */
  #recordFault(fault: string): string {
    this.#ownFaults.add(fault);
    const { text = 'The fault was injected' } = this.#faults.get(fault) ?? {};
    return `${text}.`;
  }

  get #faults(): ReadonlyMap<string, ActiveFault> {
    return faultsOf(this.#cluster.faults, this.#cluster.status());
  }

  async #heal(name: string): Promise<string> {
    const fault = this.#cluster.faults.find((each) => nameOfFault(each) === name);
    if (fault !== undefined) {
      await fault.release();
      return 'The fault was healed.';
    }
    const [, what, node = ''] = /^(pause|crash|disk) (.*)$/s.exec(name) ?? [];
    if (!this.#cluster.nodes.includes(node)) return 'The fault is no longer active.';
    if (what === 'pause') return this.#applyToNode(node, 'resume');
    if (what === 'crash') return this.#applyToNode(node, 'restart');
    const { state } = this.#cluster.status().nodes.find(({ id }) => id === node) ?? {};
    // A node that stopped because of a disk fault gets a healthy disk when it restarts.
    if (state === 'down') return this.#applyToNode(node, 'restart');
    await this.#cluster.disk([node], {});
    return `${node}'s disk is healthy again.`;
  }

  async #healAll(): Promise<string> {
    await this.#cluster.heal();
    const rest = [...this.#faults.keys()];
    const healed = await allSettled(rest.map((fault) => this.#heal(fault)));
    for (const result of healed) if (result.status === 'rejected') throw result.reason;
    return 'All faults were healed.';
  }

  #setLoad(isOn: boolean): string {
    if (isOn) this.#clients.start();
    else this.#clients.stop();
    return isOn ? 'Started the demo clients.' : 'Stopped the demo clients.';
  }

  async #setPace(hopMs: number): Promise<string> {
    // The new setting replaces the previous one, so the old handle needs no disposal.
    this.#slowMotion = await this.#cluster.slowMotion({ hopMs });
    return hopMs === 0 ? 'The cluster runs at normal speed.' : `Each message takes ${hopMs} ms.`;
  }

  async #check(): Promise<string> {
    const checkResult = await this.#clients.check(this.#ending.signal);
    if (checkResult === undefined) {
      throw new RaftError(
        'RAFT_INVALID_OPTION',
        'Cannot check linearizability, because there are no recent calls to check. ' +
          'Start the clients first.',
      );
    }
    const { sinceMs, ...verdict } = checkResult;
    const since = Math.max(0, sinceMs - this.#broadcaster.startedMs);
    this.#broadcaster.add({ kind: 'verdict', ...verdict, since });
    return `${verdict.verdict}: ${verdict.operations} operations`;
  }
}
