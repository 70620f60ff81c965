/**
 * Carries out the faults that one operator requests, and later undoes them without touching those
 * of the application or of other operators.
 *
 * An operator is a dashboard or `balsa top` in this process, or a connection to the cluster's
 * socket. The faults are always tracked here, in the cluster's process, because an operator in
 * another process cannot undo them if it is killed, and does not see who else injects faults.
 */
import { allSettled } from '../../base/runtime/promises.ts';
import type { NodeId } from '../../raft/index.ts';
import type { ClusterEvent } from '../../status/event.ts';
import type { NodeStatus } from '../../status/status.ts';
import type { LeaderWaitParts } from '../faults/leader-wait.ts';
import type { Fault } from '../faults/network-faults.ts';
import {
  type AppliedOrder,
  applyFault,
  type OperatorOrder,
  type OrderOptions,
} from './apply-fault.ts';

export class OperatorFaults {
  readonly #parts: LeaderWaitParts;
  readonly #ending = new AbortController();
  readonly #inFlight = new Map<Promise<unknown>, OperatorOrder>();
  /** The restarts in progress. A second restart of the same node would interrupt the first. */
  readonly #restarts = new Map<NodeId, Promise<unknown>>();
  readonly #paused = new Set<NodeId>();
  readonly #crashed = new Set<NodeId>();
  /** The injected disk faults as JSON, to recognize whether somebody has replaced them. */
  readonly #disks = new Map<NodeId, string>();
  #faults: Fault[] = [];
  /** Ends this operator's slow motion, unless somebody has replaced it. */
  #slowMotion: Disposable | undefined;
  #listener: Disposable | undefined;

  constructor(parts: LeaderWaitParts) {
    this.#parts = parts;
  }

  /**
   * Carries out a request, and resolves to the network fault that it installed, if any. Rejects as
   * the matching method of `Cluster` does.
   */
  async carryOut(order: OperatorOrder, options: OrderOptions = {}): Promise<Fault | undefined> {
    this.#listener ??= this.#parts.assembly.events.onAny((event) => this.#forgetHealed(event));
    const doing = this.#applyAndRemember(order, options);
    this.#inFlight.set(doing, order);
    try {
      return await doing;
    } finally {
      this.#inFlight.delete(doing);
    }
  }

  /**
   * Undoes this operator's faults that are still active. Never rejects. The instance must not be
   * used afterwards.
   */
  async undo(): Promise<void> {
    this.#ending.abort();
    // A pending request may be waiting for a paused or unreachable node, so unblock it first. The
    // second call undoes what the pending requests have added.
    await this.#unblock();
    await allSettled([...this.#inFlight].map(this.#finish));
    this.#listener?.[Symbol.dispose]();
    await this.#unblock();
    await allSettled([...new Set([...this.#crashed, ...this.#disks.keys()])].map(this.#repair));
  }

  async #applyAndRemember(order: OperatorOrder, options: OrderOptions): Promise<Fault | undefined> {
    if (order.kind === 'restart') return await this.#restart(order.node);
    if (order.kind === 'pace') return this.#slowDown(order.hopMs);
    const before = 'node' in order ? this.#statusOf(order.node) : undefined;
    // Record a pause before applying it, because the call may not return until the node is resumed.
    if (order.kind === 'pause' && before?.state !== 'paused') this.#paused.add(order.node);
    if (order.kind === 'resume') this.#paused.delete(order.node);
    const fault = await this.#apply(order, options);
    if (fault !== undefined) this.#faults = [...this.#activeFaults(), fault];
    const after = before && this.#statusOf(before.id);
    if (order.kind === 'disk' && after) this.#disks.set(after.id, JSON.stringify(after.diskFaults));
    if (order.kind === 'crash' && before?.state !== 'down') this.#crashed.add(order.node);
    return fault;
  }

  #slowDown(hopMs: number): undefined {
    const { assembly } = this.#parts;
    assembly.assertOpen();
    this.#slowMotion = assembly.networkFaults.slowMotion({ hopMs });
  }

  /**
   * Forgets a fault that has ended, so that `undo` does not heal a later fault that somebody else
   * injects on that node.
   */
  #forgetHealed(event: ClusterEvent): void {
    if (event.kind === 'node-resumed') this.#paused.delete(event.nodeId);
    if (event.kind !== 'node-started') return;
    this.#crashed.delete(event.nodeId);
    // A restart ends a pause, unless the node was paused while it was starting.
    if (this.#statusOf(event.nodeId)?.state !== 'paused') this.#paused.delete(event.nodeId);
  }

  async #restart(node: NodeId): Promise<undefined> {
    for (const affected of [this.#paused, this.#crashed, this.#disks]) affected.delete(node);
    await this.#restarts.getOrInsertComputed(node, () =>
      this.#apply({ kind: 'restart', node }).finally(() => this.#restarts.delete(node)),
    );
  }

  /** Ends this operator's slow motion, network faults and pauses. */
  async #unblock(): Promise<void> {
    this.#slowMotion?.[Symbol.dispose]();
    for (const fault of this.#activeFaults()) fault.release();
    const healing = [...this.#paused].map((node) => this.#apply({ kind: 'resume', node }));
    this.#paused.clear();
    await allSettled(healing);
  }

  /**
   * Waits for a request in progress. A disk fault for a node that somebody else has paused may wait
   * indefinitely, so it is instead undone whenever it takes effect.
   */
  readonly #finish = async ([doing, order]: [Promise<unknown>, OperatorOrder]): Promise<void> => {
    if (order.kind === 'disk' && this.#statusOf(order.node)?.state === 'paused') {
      void allSettled([doing.then(() => this.#repair(order.node))]);
    } else {
      await doing;
    }
  };

  /** Undoes this operator's crash or disk fault on a node. A restart also heals the disk. */
  readonly #repair = async (node: NodeId): Promise<void> => {
    const { state, diskFaults, failure } = this.#statusOf(node) ?? {};
    const hasBadDisk = diskFaults && this.#disks.get(node) === JSON.stringify(diskFaults);
    if (state === 'down') {
      // Restart the node only if this operator stopped it, by a crash or by a disk fault that led
      // to a storage failure.
      if ((hasBadDisk && failure) || this.#crashed.has(node)) await this.#restart(node);
    } else if (hasBadDisk) {
      const healing = allSettled([this.#apply({ kind: 'disk', node, faults: {} })]);
      // A node that somebody else has paused handles the request only once it is resumed.
      if (state !== 'paused') await healing;
    }
  };

  async #apply(order: AppliedOrder, options: OrderOptions = {}): Promise<Fault | undefined> {
    return await applyFault(this.#parts, order, { ...options, signal: this.#ending.signal });
  }

  #activeFaults(): Fault[] {
    return this.#faults.filter(({ isInstalled }) => isInstalled);
  }

  #statusOf(node: NodeId): NodeStatus | undefined {
    return this.#parts.observer.status().nodes.find(({ id }) => id === node);
  }
}
