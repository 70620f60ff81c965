/**
 * Injects the fault that an _operator_ (a tool such as the dashboard or `balsa top`) has requested
 * into the cluster in this process. The request is called an order (`FaultOrder`), and is carried
 * out by the code behind the matching method of `Cluster`. `OperatorFaults` keeps track of what
 * must be undone later.
 */
import { assertNever } from '../../base/errors.ts';
import type { NodeId } from '../../raft/index.ts';
import type { FaultOrder } from '../../sharing/socket/operator-messages.ts';
import type { LeaderWaitParts } from '../faults/leader-wait.ts';
import type { Fault } from '../faults/network-faults.ts';
import { NodeFaults } from '../faults/node-faults.ts';
import { transferLeadership } from '../leadership-transfer.ts';

/** Any `FaultOrder` except `release`. To release a network fault, call its `release` method. */
export type OperatorOrder = Exclude<FaultOrder, { readonly kind: 'release' }>;

export interface OrderOptions {
  /**
   * Whether the other nodes are notified of a crash. A cluster in another process always notifies
   * them. Default: true.
   */
  readonly announce?: boolean;
}

/** `OperatorFaults` starts slow motion itself, because it needs the handle that ends it. */
export type AppliedOrder = Exclude<OperatorOrder, { readonly kind: 'pace' }>;

interface ApplyOptions extends OrderOptions {
  /** Ends the wait for a leadership transfer. */
  readonly signal: AbortSignal;
}

/**
 * Resolves to the network fault that the order installed, if any. Rejects as the matching method of
 * `Cluster` does.
 */
export async function applyFault(
  parts: LeaderWaitParts,
  order: AppliedOrder,
  options: ApplyOptions,
): Promise<Fault | undefined> {
  const { networkFaults } = parts.assembly;
  parts.assembly.assertOpen();
  switch (order.kind) {
    case 'isolate':
      return networkFaults.partition({ kind: 'isolate', nodes: [order.node] }, {}, 'isolate');
    case 'partition':
      return networkFaults.partition(order.shape);
    case 'link':
      return networkFaults.link(order.options);
    case 'heal':
      networkFaults.heal();
      return undefined;
    default:
      await applyToNode(parts, order, options);
      return undefined;
  }
}

function applyToNode(
  parts: LeaderWaitParts,
  order: Extract<OperatorOrder, { readonly node: NodeId }>,
  { announce = true, signal }: ApplyOptions,
): unknown {
  const { id } = parts.assembly.members.node(order.node);
  const nodes = new NodeFaults(parts);
  switch (order.kind) {
    case 'pause':
      return nodes.pause([id]);
    case 'resume':
      return nodes.resume([id]);
    case 'crash':
      return nodes.crash([id], { restart: false, announce });
    case 'restart':
      return nodes.restart([id]);
    case 'disk':
      return nodes.disk([id], order.faults);
    case 'lead':
      return transferLeadership(parts, id, { timeoutMs: order.timeoutMs, signal });
    default:
      return assertNever(order as never);
  }
}
