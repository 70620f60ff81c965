/**
 * The invariants for simulator runs that exercise the membership coordinator, the component behind
 * `addNode`, `removeNode` and the like. An _order_ is one such call.
 *
 * The checks compare the coordinator's member list, in memory and on disk, with the configurations
 * in the Raft logs. Every possible voter must be listed, a change must be applied completely or not
 * at all, and the outcome reported to the caller must be true. The list is _settled_ when no change
 * is in progress or waiting for cleanup.
 */
import type { MemberList } from '../../../cluster/membership/member-list.ts';
import type { MembershipRecord } from '../../../cluster/membership/membership-record.ts';
import { membersOf, votersOf } from '../../../raft/configuration.ts';
import type { Configuration } from '../../../raft/index.ts';
import { leadsTo, type Order } from '../coordinator/order.ts';
import type { World } from '../world.ts';

/** One membership call, with its actual and its reported outcome. */
export interface OrderRecord {
  readonly order: Order;
  /** Whether the call actually changed the membership. Undefined until the change is settled. */
  hasHappened: boolean | undefined;
  /** The outcome that was reported to the caller, and whether the call or `settle` reported it. */
  claim?: { readonly isDone: boolean; readonly by: string };
}

export class OrderChecks {
  /** The simulated cluster, to which violations are reported. */
  readonly #world: World;
  readonly #records: OrderRecord[] = [];
  /** The committed configuration at the time when the member list was last settled. */
  #settled: Configuration;
  /** The call whose change is not settled yet. */
  #open: OrderRecord | undefined;

  constructor(world: World) {
    this.#world = world;
    this.#settled = this.#committed;
  }

  get #committed(): Configuration {
    return this.#world.invariants.configurations.committed.configuration;
  }

  /** Whether the latest call is known to have changed the membership. */
  get hasLastHappened(): boolean {
    return this.#records.at(-1)?.hasHappened === true;
  }

  begin(order: Order): OrderRecord {
    const record = { order, hasHappened: false };
    this.#records.push(record);
    return record;
  }

  /**
   * Checks the member list and the `stored` membership record against the logs. Call this at each
   * step of the coordinator, and whenever the simulated process starts.
   */
  check(list: MemberList, stored: Pick<MembershipRecord, 'nodes'> | undefined): void {
    const world = this.#world;
    const membershipRecords = { memory: list.ids, disk: stored?.nodes ?? world.setup.nodes };
    for (const id of world.invariants.configurations.possible.flatMap(votersOf)) {
      for (const [where, nodes] of Object.entries(membershipRecords)) {
        if (nodes.includes(id)) continue;
        const text =
          `${id} may be a voter, but the member list ` +
          `${where === 'disk' ? 'on disk' : 'in memory'} contains only ${nodes.join(', ')}.`;
        world.report('every voter is a node of the roster', text);
      }
    }
    if (list.isSettled) this.#checkSettled(list);
    else if (this.#open === undefined) {
      this.#open = this.#records.at(-1);
      if (this.#open !== undefined) this.#open.hasHappened = undefined;
    }
  }

  /**
   * Checks that every reported outcome matches what happened. Call this once all changes are
   * settled.
   */
  checkReportedOutcomes(): void {
    for (const { order, claim, hasHappened } of this.#records) {
      if (claim === undefined || claim.isDone === hasHappened) continue;
      const text =
        `${claim.by} wrongly reported that the membership change ` +
        `${JSON.stringify(order)} was ${claim.isDone ? '' : 'not '}applied.`;
      this.#world.report('the outcome of a change is true', text);
    }
  }

  #checkSettled(list: MemberList): void {
    const world = this.#world;
    const [before, after, open] = [this.#settled, this.#committed, this.#open];
    const isFinal = world.invariants.configurations.possible.length === 1 && !after.outgoing;
    if (
      !isFinal ||
      textOf(list.configuration) !== textOf(after) ||
      list.ids.length !== membersOf(after).length
    ) {
      const text =
        `The member list (${list.ids.join(' ')}) does not match ` +
        `the final configuration in the logs (${textOf(after)}).`;
      world.report('a settled roster has the members of the logs', text);
    }
    const hasHappened = textOf(before) !== textOf(after);
    if (hasHappened && !(open && leadsTo(open.order, before, after))) {
      const text =
        `The configuration changed from (${textOf(before)}) to (${textOf(after)}), ` +
        `but the requested change was ${JSON.stringify(open?.order) ?? 'none'}.`;
      world.report('a change is made whole or not at all', text);
    }
    if (open !== undefined) open.hasHappened = hasHappened;
    this.#settled = after;
    this.#open = undefined;
  }
}

function textOf({ voters, learners }: Configuration): string {
  return `voters ${voters.toSorted().join(' ')}; learners ${learners.toSorted().join(' ')}`;
}
