/** The changes of members that a scenario orders from the coordinator, as plain data. */

import { assertNever } from '../../../base/errors.js';
import type { MemberChanges } from '../../../cluster/membership/member-changes.js';
import type { ChangeLimit } from '../../../cluster/membership/options.js';
import type { Selector } from '../../../network/selector.js';
import { membersOf } from '../../../raft/configuration.js';
import type { Configuration } from '../../../raft/index.js';
import type { FaultSpec } from '../../faults/fault.js';

/** One call of a method of `Cluster`. `promote` means the oldest learner. */
export type Order =
  | { readonly kind: 'add'; readonly learner: boolean }
  | { readonly kind: 'promote' }
  | { readonly kind: 'remove' | 'replace'; readonly who: Selector }
  | { readonly kind: 'resize'; readonly size: number };

/** Orders follow each other. While no process runs, the next one waits for it. */
export interface PlannedOrder {
  readonly order: Order;
  /** The time after the end of the last order. */
  readonly pauseMs: number;
  readonly timeoutMs: number;
  /** The files of these nodes lose a bit before the call, and the nodes run on. Default: none. */
  readonly damages?: Selector;
  readonly faults: readonly StepFault[];
}

/** A fault that begins at a step of the coordinator, counted from the call. */
export interface StepFault {
  readonly step: number;
  readonly forMs: number;
  readonly fault:
    | FaultSpec
    /** The coordinator stands still, and with `isProcess` all nodes do, too. */
    | { readonly kind: 'freeze'; readonly isProcess: boolean }
    /** The caller aborts its signal. */
    | { readonly kind: 'abort' }
    /** Reads and writes of rosters and identities fail with this chance. */
    | { readonly kind: 'roster-errors'; readonly errorChance: number }
    /** These nodes lose their directories, unless a majority needs them. */
    | { readonly kind: 'lose'; readonly nodes: Selector };
}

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

/** Whether the whole of an order leads from one configuration to the other. */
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
