/**
 * Executes the commands (`Order`s) that the dashboard page sends: injecting and healing faults,
 * slow motion, membership changes, data changes, console lines, and the demo clients. Each command
 * is validated and checked against the access level first, and its result is a sentence for the
 * user.
 *
 * `undo` heals the faults that were injected here when the last viewer has left. Closing the page
 * must not leave the application with a degraded cluster.
 */

import { assertNever, RaftError } from '../../base/errors.ts';
import type { Order, OrderResult } from '../recording/live.ts';
import type { Access } from '../recording/store-view.ts';
import { checkAccess, isStoreOrder } from './access.ts';
import type { Broadcaster } from './broadcaster.ts';
import { Console } from './console.ts';
import { DemoClients } from './demo-clients.ts';
import { errorText } from './error-text.ts';
import { FaultOrders } from './fault-orders.ts';
import type { LiveCluster } from './live-cluster.ts';
import { changeMembers } from './member-orders.ts';
import { readOrder } from './orders.ts';
import { changeStore } from './store/store-orders.ts';
import { WriteTracker } from './write-tracker.ts';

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
  readonly #writes: WriteTracker;
  readonly access: () => Access;
  readonly #handover: ControlOptions['handover'];
  readonly #faults: FaultOrders;
  readonly #ending = new AbortController();

  constructor(cluster: LiveCluster, broadcaster: Broadcaster, options: ControlOptions = {}) {
    const { access = 'control', handover } = options;
    this.access = () => (handover?.signal.aborted ? handover.access : access);
    this.#handover = handover;
    this.#faults = new FaultOrders(cluster, { isDemonstration: options.isDemonstration === true });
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
    this.#writes = new WriteTracker(cluster, (event) => broadcaster.add(event));
    this.#console = new Console(this.#writes.tracking(cluster), onChange, {
      isReadOnly: () => this.access() === 'read',
    });
  }

  /** Validates and executes one command. Never rejects: a failure is reported in the result. */
  async execute(given: unknown): Promise<OrderResult> {
    try {
      const text = await this.#dispatch(readOrder(given, this.#cluster.nodes));
      return { isDone: true, text };
    } catch (error) {
      // Even a bug must not crash the application that hosts the cluster. The page shows the error.
      return { isDone: false, text: errorText(error) };
    }
  }

  /**
   * Heals the faults injected here, and stops slow motion, watches and the demo clients. Changes to
   * the membership and to the data are not undone.
   */
  async undo(): Promise<void> {
    this.#console[Symbol.dispose]();
    await this.#faults.undo();
    await this.#clients[Symbol.asyncDispose]();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#ending.abort();
    this.#writes[Symbol.dispose]();
    await this.undo();
  }

  #dispatch(order: Order): Promise<string> | string {
    checkAccess(order, { now: this.access(), granted: this.#handover?.access });
    if (isStoreOrder(order)) return changeStore(this.#cluster.client, order, this.#ending.signal);
    switch (order.order) {
      case 'lead':
        this.#broadcaster.addFault(
          `transfer ${order.node}`,
          `Leadership transfer to ${order.node} requested`,
        );
        return this.#faults.execute(order);
      case 'pause':
      case 'resume':
      case 'crash':
      case 'restart':
      case 'isolate':
      case 'link':
      case 'disk':
      case 'pace':
        return this.#faults.execute(order);
      case 'heal':
        return order.fault === undefined ? this.#faults.healAll() : this.#faults.heal(order.fault);
      case 'add':
      case 'promote':
      case 'replace':
      case 'remove':
        return changeMembers(this.#cluster, order, this.#ending.signal);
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

  #setLoad(isOn: boolean): string {
    if (isOn) this.#clients.start();
    else this.#clients.stop();
    return isOn ? 'Started the demo clients.' : 'Stopped the demo clients.';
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
