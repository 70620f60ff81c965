/**
 * Describes, as plain data, the membership changes that a simulator scenario requests from the
 * cluster's real coordinator (`balsa sim --coordinator`). The coordinator is the component that
 * carries out those changes.
 *
 * An _order_ is one call such as `addNode` or `resize`. It can come with faults that start at a
 * given _step_ of the coordinator, which is a point where the coordinator waits for a node or a
 * disk.
 */

import { assertNever } from '../../../base/errors.ts';
import type { MemberChanges } from '../../../cluster/membership/member-changes.ts';
import type { ChangeLimit } from '../../../cluster/membership/options.ts';
import type { Selector } from '../../../network/selector.ts';
import { membersOf } from '../../../raft/configuration.ts';
import type { Configuration } from '../../../raft/index.ts';
import type { FaultSpec } from '../../faults/fault.ts';

/** One call to a membership method of `Cluster`. `promote` applies to the oldest learner. */
export type Order =
  | { readonly kind: 'add'; readonly learner: boolean }
  | { readonly kind: 'promote' }
  | { readonly kind: 'remove' | 'replace'; readonly who: Selector }
  | { readonly kind: 'resize'; readonly size: number };

/**
 * An order with its timing and faults. Orders are issued one at a time, and the next one waits
 * while the simulated process is down.
 */
export interface PlannedOrder {
  readonly order: Order;
  /** The delay after the previous order has completed. */
  readonly pauseMs: number;
  readonly timeoutMs: number;
  /**
   * The nodes that get a bit flipped in their files before the call. They keep running. Default:
   * none.
   */
  readonly damages?: Selector;
  readonly faults: readonly StepFault[];
}

/**
 * A fault that starts at the coordinator's step number `step`, counted from the start of the call.
 */
export interface StepFault {
  readonly step: number;
  readonly forMs: number;
  readonly fault:
    | FaultSpec
    /** The coordinator's thread is suspended. With `isProcess`, all nodes are suspended too. */
    | { readonly kind: 'freeze'; readonly isProcess: boolean }
    /** The caller aborts its signal. */
    | { readonly kind: 'abort' }
    /** Reads and writes of membership records and identity files fail with this probability. */
    | { readonly kind: 'roster-errors'; readonly errorChance: number }
    /** These nodes lose their directories, unless a majority needs them. */
    | { readonly kind: 'lose'; readonly nodes: Selector };
}

/** Calls the membership method that corresponds to an order. */
export function carryOut(
  changes: MemberChanges,
  order: Order,
  { learners }: Configuration,
  limit: ChangeLimit,
): Promise<unknown> {
  switch (order.kind) {
    case 'add':
      return changes.addNode(undefined, { ...limit, learner: order.learner });
    case 'promote':
      return changes.promoteNode(learners[0] ?? 'nobody', limit);
    case 'remove':
      return changes.removeNode(order.who, limit);
    case 'replace':
      return changes.replaceNode(order.who, limit);
    case 'resize':
      return changes.resize(order.size, limit);
    default:
      return assertNever(order);
  }
}

/** Whether applying `order` completely explains the change from `before` to `after`. */
export function leadsTo(order: Order, before: Configuration, after: Configuration): boolean {
  const [old, now] = [membersOf(before), membersOf(after)];
  const added = now.filter((id) => !old.includes(id)).length;
  const removed = old.filter((id) => !now.includes(id)).length;
  const moreVoters = after.voters.length - before.voters.length;
  switch (order.kind) {
    case 'add':
      return added === 1 && removed === 0 && moreVoters === Number(!order.learner);
    case 'promote':
      return added === 0 && removed === 0 && moreVoters === 1;
    case 'remove':
      return added === 0 && removed > 0;
    case 'replace':
      return added === 1 && removed === 1 && moreVoters === 0;
    case 'resize':
      return after.voters.length === order.size && added - removed === moreVoters;
    default:
      return assertNever(order);
  }
}
