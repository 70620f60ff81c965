/**
 * Injects the faults that one operator (another process, such as a CLI command) requests, and
 * undoes them when the operator's session ends.
 *
 * The faults are tracked here, in the cluster's process, because an operator that is killed cannot
 * undo them itself.
 */
import { assertNever } from '../../base/errors.js';
import { checkOptions } from '../../base/options/options.js';
import type { NodeId } from '../../raft/index.js';
import type { FaultOrder } from '../../sharing/socket/operator-messages.js';
import type { Assembly } from '../assembly.js';
import type { Fault } from '../faults/network-faults.js';
import { NodeFaults } from '../faults/node-faults.js';
import { slowMotionOptions } from '../faults/slow-motion.js';
import { transferLeadership } from '../leadership-transfer.js';
import type { ClusterObserver } from '../observer.js';
import { Waits } from '../waits.js';

export interface OperatorFaultParts {
  readonly assembly: Assembly;
  readonly observer: ClusterObserver;
  /** Returns the network fault with this number, if it is still installed. */
  readonly faultOf: (number: number) => Fault | undefined;
}

export class OperatorFaults {
  readonly #parts: OperatorFaultParts;
  readonly #waits: Waits;
  readonly #nodes: NodeFaults;
  readonly #inFlight = new Set<Promise<unknown>>();
  readonly #paused = new Set<NodeId>();
  readonly #crashed = new Set<NodeId>();
  readonly #disks = new Set<NodeId>();
  #faults: Fault[] = [];
  /** The slow-motion delay per message that this operator has set, or 0 for none. */
  #hopMs = 0;

  constructor(parts: OperatorFaultParts) {
    this.#parts = parts;
    this.#waits = new Waits(parts.assembly, parts.observer);
    this.#nodes = new NodeFaults({ ...parts, waits: this.#waits });
  }

  /**
   * Carries out a request, and resolves to the network fault that it installed, if any. Rejects as
   * the matching method of `Cluster` does.
   */
  async carryOut(order: FaultOrder): Promise<Fault | undefined> {
    const doing = this.#do(order);
    this.#inFlight.add(doing);
    try {
      return await doing;
    } finally {
      this.#inFlight.delete(doing);
    }
  }

  /** Undoes this operator's faults that are still active. Never rejects. */
  async undo(): Promise<void> {
    const { assembly, observer } = this.#parts;
    if (assembly.closing.aborted) return;
    const { networkFaults } = assembly;
    if (this.#hopMs > 0 && networkFaults.hopMs === this.#hopMs) networkFaults.hopMs = 0;
    for (const fault of this.#faults) if (fault.isInstalled) fault.release();
    // Resume first, because a pending request may be waiting for a paused node. Skip nodes that
    // have been removed.
    for (const id of assembly.members.table.ids) if (this.#paused.has(id)) this.#nodes.resume([id]);
    await Promise.allSettled(this.#inFlight);
    const healing = observer.status().nodes.map(async ({ id, state, diskFaults }) => {
      const hasBadDisk = this.#disks.has(id) && diskFaults !== undefined;
      if (state !== 'down') return hasBadDisk && this.#nodes.disk([id], {});
      return (hasBadDisk || this.#crashed.has(id)) && this.#nodes.restart([id]);
    });
    await Promise.allSettled(healing);
  }

  async #do(order: FaultOrder): Promise<Fault | undefined> {
    const { assembly, faultOf } = this.#parts;
    const { networkFaults } = assembly;
    switch (order.kind) {
      case 'isolate': {
        const shape = { kind: 'isolate', nodes: [order.node] } as const;
        return this.#track(networkFaults.partition(shape, undefined, 'isolate'));
      }
      case 'partition':
        return this.#track(networkFaults.partition(order.shape));
      case 'link':
        return this.#track(networkFaults.link(order.options));
      case 'release':
        faultOf(order.fault)?.release();
        return undefined;
      case 'heal':
        networkFaults.heal();
        return undefined;
      case 'pace':
        this.#hopMs = checkOptions(slowMotionOptions, { hopMs: order.hopMs }).hopMs;
        networkFaults.hopMs = this.#hopMs;
        return undefined;
      default:
        await this.#doToNode(order);
        return undefined;
    }
  }

  #doToNode(order: Extract<FaultOrder, { readonly node: NodeId }>): unknown {
    const { assembly, observer } = this.#parts;
    const { id } = assembly.members.node(order.node);
    switch (order.kind) {
      case 'pause':
        this.#paused.add(id);
        return this.#nodes.pause([id]);
      case 'resume':
        this.#paused.delete(id);
        return this.#nodes.resume([id]);
      case 'crash':
        this.#crashed.add(id);
        return this.#nodes.crash([id], { restart: false });
      case 'restart':
        for (const affected of [this.#paused, this.#crashed, this.#disks]) affected.delete(id);
        return this.#nodes.restart([id]);
      case 'disk':
        this.#disks.add(id);
        return this.#nodes.disk([id], order.faults);
      case 'lead': {
        const parts = { assembly, observer, waits: this.#waits };
        return transferLeadership(parts, id, { timeoutMs: order.timeoutMs });
      }
      default:
        return assertNever(order as never);
    }
  }

  /** Remembers a network fault for `undo`, and forgets those that are already healed. */
  #track(fault: Fault): Fault {
    this.#faults = [...this.#faults.filter(({ isInstalled }) => isInstalled), fault];
    return fault;
  }
}
