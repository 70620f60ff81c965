/**
 * Carries out the faults that one operator requests, and later undoes them without touching those
 * of the application or of other operators.
 *
 * An operator is a dashboard, `balsa top` or a connection to the cluster's socket. A dashboard that
 * is attached to another process has an instance on each side of the socket. Its own undoes the
 * faults when the page closes, and the one in the cluster's process does so if the dashboard is
 * killed.
 */
import { allSettled } from '../../base/runtime/promises.js';
import type { NodeId } from '../../raft/index.js';
import type { FaultOrder } from '../../sharing/socket/operator-messages.js';
import type { ClusterEvent } from '../../status/event.js';
import type { NodeStatus } from '../../status/status.js';

/** Any `FaultOrder` but `release`, for which a network fault has its own method. */
export type OperatorOrder = Exclude<FaultOrder, { readonly kind: 'release' }>;

export interface ApplyOptions {
  /**
   * Whether the other nodes are notified of a crash. A cluster in another process always notifies
   * them. Default: true.
   */
  readonly announce?: boolean;
  /** Ends the wait for a leadership transfer. */
  readonly signal: AbortSignal;
}

interface NetworkFault {
  release(): unknown;
}

/** A cluster in this process or in another one. */
export interface FaultTarget<Fault extends NetworkFault> {
  /** The active network faults. Each keeps its object identity for as long as it is active. */
  readonly faults: readonly Fault[];
  readonly hopMs: number;
  onAny(listener: (event: ClusterEvent) => void): Disposable;
  status(): { readonly nodes: readonly NodeStatus[] };
  /**
   * Resolves to the network fault that the order installed, if any, once the other members of this
   * interface show its effect.
   */
  applyFault(order: OperatorOrder, options: ApplyOptions): Promise<Fault | undefined>;
}

export class OperatorFaults<Fault extends NetworkFault> {
  readonly #target: FaultTarget<Fault>;
  readonly #ending = new AbortController();
  readonly #inFlight = new Set<Promise<unknown>>();
  /** The restarts in progress. A second restart of the same node would interrupt the first. */
  readonly #restarts = new Map<NodeId, Promise<unknown>>();
  readonly #paused = new Set<NodeId>();
  readonly #crashed = new Set<NodeId>();
  /** The injected disk faults as JSON, to recognize whether somebody has replaced them. */
  readonly #disks = new Map<NodeId, string>();
  #faults: Fault[] = [];
  /** The slow-motion delay per message that this operator has set, or 0 for none. */
  #hopMs = 0;
  #listener: Disposable | undefined;

  constructor(target: FaultTarget<Fault>) {
    this.#target = target;
  }

  /**
   * Carries out a request, and resolves to the network fault that it installed, if any. Rejects as
   * the matching method of `Cluster` does.
   */
  async carryOut(
    order: OperatorOrder,
    options: Omit<ApplyOptions, 'signal'> = {},
  ): Promise<Fault | undefined> {
    this.#listener ??= this.#target.onAny((event) => this.#forgetHealed(event));
    const doing = this.#applyAndRemember(order, options);
    this.#inFlight.add(doing);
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
    await allSettled([...this.#inFlight]);
    this.#listener?.[Symbol.dispose]();
    await this.#unblock();
    await allSettled([...new Set([...this.#crashed, ...this.#disks.keys()])].map(this.#repair));
  }

  async #applyAndRemember(
    order: OperatorOrder,
    options: Omit<ApplyOptions, 'signal'>,
  ): Promise<Fault | undefined> {
    if (order.kind === 'restart') return await this.#restart(order.node);
    const before = 'node' in order ? this.#statusOf(order.node) : undefined;
    // A pause is remembered first, because it may take until the node is resumed.
    if (order.kind === 'pause' && before?.state !== 'paused') this.#paused.add(order.node);
    if (order.kind === 'resume') this.#paused.delete(order.node);
    const fault = await this.#apply(order, options);
    if (fault !== undefined) this.#faults = [...this.#activeFaults(), fault];
    if (order.kind === 'pace') this.#hopMs = order.hopMs;
    const after = before && this.#statusOf(before.id);
    if (order.kind === 'disk' && after) this.#disks.set(after.id, JSON.stringify(after.diskFaults));
    if (order.kind === 'crash' && before?.state !== 'down') this.#crashed.add(order.node);
    return fault;
  }

  /** Forgets a fault that has ended, so that the next one on that node is not taken for it. */
  #forgetHealed(event: ClusterEvent): void {
    if (event.kind === 'node-resumed') this.#paused.delete(event.nodeId);
    if (event.kind === 'node-started') this.#crashed.delete(event.nodeId);
  }

  async #restart(node: NodeId): Promise<undefined> {
    for (const affected of [this.#paused, this.#crashed, this.#disks]) affected.delete(node);
    const restart =
      this.#restarts.get(node) ??
      this.#apply({ kind: 'restart', node }).finally(() => this.#restarts.delete(node));
    this.#restarts.set(node, restart);
    await restart;
  }

  /** Ends this operator's slow motion, network faults and pauses. */
  async #unblock(): Promise<void> {
    const isSlow = this.#hopMs > 0 && this.#target.hopMs === this.#hopMs;
    const healing = [
      ...(isSlow ? [this.#apply({ kind: 'pace', hopMs: 0 })] : []),
      ...this.#activeFaults().map(async (fault) => await fault.release()),
      ...[...this.#paused].map((node) => this.#apply({ kind: 'resume', node })),
    ];
    this.#paused.clear();
    await allSettled(healing);
  }

  /** Undoes this operator's crash or disk fault on a node. A restart also heals the disk. */
  readonly #repair = async (node: NodeId): Promise<void> => {
    const { state, diskFaults } = this.#statusOf(node) ?? {};
    const hasBadDisk = diskFaults && this.#disks.get(node) === JSON.stringify(diskFaults);
    if (state === 'down') {
      if (hasBadDisk || this.#crashed.has(node)) await this.#restart(node);
    } else if (hasBadDisk) {
      await this.#apply({ kind: 'disk', node, faults: {} });
    }
  };

  async #apply(
    order: OperatorOrder,
    options: Omit<ApplyOptions, 'signal'> = {},
  ): Promise<Fault | undefined> {
    return await this.#target.applyFault(order, { ...options, signal: this.#ending.signal });
  }

  #activeFaults(): Fault[] {
    return this.#faults.filter((fault) => this.#target.faults.includes(fault));
  }

  #statusOf(node: NodeId): NodeStatus | undefined {
    return this.#target.status().nodes.find(({ id }) => id === node);
  }
}
